"""The Users whose views a listing combines.

A new User must never hide what the earlier ones showed, although only a few Users can be asked. So Users get their
places in the order of their creation, and lose them only to a User that has the permission wherever they have it.
"""

from collections import deque
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.plan.browse.user_acls import KafkaPermission, NameCoverage, UserAcls, list_sample_names

MOST_USERS: Final = 10
"""Users that are combined for one permission. Each needs its own connections to the brokers."""


@dataclass(frozen=True)
class UserCombination:
    """The Users to ask, with the one that sees most first.

    Attributes:
        relied_on: the Users that had a place at some time. If one of them can't be used, the choice has to be made
            again without it.
        left_out: the number of Users that may see more, and got no place.
        sees_all: whether the chosen Users certainly have the permission on all the names.
    """

    users: tuple[UserAcls, ...]
    relied_on: tuple[str, ...]
    left_out: int
    sees_all: bool


class _Candidate(NamedTuple):
    user: UserAcls
    names: NameCoverage
    topics: NameCoverage

    def includes(self, other: _Candidate) -> bool:
        return self.names.includes(other.names) and self.topics.includes(other.topics)


def combine_users(
    users: Sequence[UserAcls], permission: KafkaPermission, unusable: Collection[str] = (), most: int = MOST_USERS
) -> UserCombination:
    """Choose at most ``most`` Users whose combined views cover as many names of a permission as possible.

    Older Users are preferred, so that a new User never hides what was visible before. Users in ``unusable`` are
    skipped. A group's offsets are only visible with the permission to describe their topics, so that counts too.
    """
    # If the names aren't known, use samples that represent every case that the Users' ACLs distinguish.
    names = list_sample_names(users, permission.resource) if permission.names is None else sorted(set(permission.names))
    topics = list_sample_names(users, "Topic") if permission.resource == "Group" else []
    needed_topics = sorted(set(permission.topics or topics))
    usable = [user for user in sorted(users, key=lambda user: (user.created, user.name)) if user.name not in unusable]
    candidates = []
    for user in usable:
        if permission.topics and not user.cover("Describe", "Topic", needed_topics).possible:
            continue
        covered = user.cover(permission.operation, permission.resource, names)
        if covered.possible:
            candidates.append(_Candidate(user, covered, user.cover("Describe", "Topic", topics)))

    chosen, relied_on, waiting = _give_places(_drop_all_but_widest(candidates), most)
    # The User that may see most comes first. A coverage has one bit for each name.
    chosen.sort(key=lambda candidate: (-candidate.topics.possible.bit_count(), -candidate.names.possible.bit_count()))
    left_out = sum(not any(kept.includes(other) for kept in chosen) for other in waiting)
    covers_all = _count_certain_names(chosen, needed_topics) == len(names)
    return UserCombination(tuple(kept.user for kept in chosen), tuple(relied_on), left_out, covers_all)


def _count_certain_names(chosen: Sequence[_Candidate], topics: Sequence[str]) -> int:
    """The number of names that are certainly covered by a User that can also describe all ``topics``."""
    covered = 0  # one bit for each name
    for member in chosen:
        if member.user.cover("Describe", "Topic", topics).certain.bit_count() == len(topics):
            covered |= member.names.certain
    return covered.bit_count()


def assign_names(
    users: Sequence[UserAcls], permission: KafkaPermission, names: Collection[str]
) -> dict[str | None, list[str]]:
    """The names to ask each User about. Those on which none of the Users has the right are under None.

    One User that certainly has the permission is enough for a topic. Of a group, each User may see other offsets.
    """
    ordered = sorted(names)
    coverages = {user.name: user.cover(permission.operation, permission.resource, ordered) for user in users}
    shares: dict[str | None, list[str]] = {}
    for index, name in enumerate(ordered):
        # In a coverage, the bit at `index` stands for this name.
        certain = [user for user, coverage in coverages.items() if coverage.certain >> index & 1]
        possible = [user for user, coverage in coverages.items() if coverage.possible >> index & 1]
        asked: Sequence[str | None] = certain[:1] if certain and permission.resource != "Group" else possible
        for user in asked or [None]:
            shares.setdefault(user, []).append(name)
    return shares


def _drop_all_but_widest(candidates: list[_Candidate]) -> list[_Candidate]:
    """Only the User that sees all that the others see, if there is one. Then the others' Secrets needn't be read."""
    widest = candidates[:1]
    for candidate in candidates:
        if candidate.includes(widest[0]) and not widest[0].includes(candidate):
            widest = [candidate]
    return widest if all(widest[0].includes(other) for other in candidates) else candidates


def _give_places(candidates: list[_Candidate], most: int) -> tuple[list[_Candidate], list[str], list[_Candidate]]:
    """Choose at most ``most`` Users in the order of ``candidates``, without Users that add nothing to the view.

    A candidate replaces the chosen Users whose permissions it includes. Return the chosen Users, the names of all Users
    that were chosen at some point, and the Users for which there was no room.
    """
    chosen: list[_Candidate] = []
    waiting: list[_Candidate] = []
    queue, placed = deque(candidates), []
    while queue:
        new = queue.popleft()
        if any(member.includes(new) for member in chosen):
            continue
        kept = [member for member in chosen if not new.includes(member)]
        if len(kept) >= most:
            waiting.append(new)
            continue
        if len(kept) + 1 < len(chosen):  # places have become free
            queue.extendleft(reversed(waiting))
            waiting = []
        chosen = [*kept, new]
        placed.append(new.user.name)
    return chosen, placed, waiting
