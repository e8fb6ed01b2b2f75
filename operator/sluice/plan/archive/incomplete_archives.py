"""The confirmations with which an archive is read although it is missing objects, and the messages about them.

A copy or a replica of a live archive isn't a snapshot. Any recent object may be missing while later ones are present.
An entry has an effect only while its objects are missing, so it can remain in a manifest. An object can be
missing for ever while the archive grows, so an entry for commits also has a last commit that it gives up.
"""

import re
from collections.abc import Iterable, Sequence
from datetime import timedelta
from typing import Final, NamedTuple

from sluice.plan.text import join_some
from sluice.plan.times import describe_duration, format_ms

COMMITS_FROM: Final = "commits-from"
"""Read the archive as if it ended before this commit. All amendments and keyrings still apply."""
LOST_AMENDMENT: Final = "lost-amendment"
"""Read the archive without this amendment."""
ENTRY: Final = re.compile(rf"({COMMITS_FROM}|{LOST_AMENDMENT})/(\d{{1,18}})(?:-(\d{{1,21}}))?", re.ASCII)
COMMITS_OF_A_DAY: Final = 10_000
"""An entry remains valid for at least so many more commits, because a replica grows while the user confirms."""
_NEW_PREFIX: Final = "delete the Archive object, and apply it again with a new prefix in spec.storage.url"
NOT_CONTINUED: Final = f"A cluster that is restored from this archive isn't archived until you {_NEW_PREFIX}"
NOT_ARCHIVED: Final = (
    f"this cluster isn't archived, because Sluice doesn't continue an incomplete archive. To archive it, {_NEW_PREFIX}"
)
REPEAT_REQUESTS: Final = (
    "repeat the Erasures, revocations and holds that were requested after the restore point or shortly before it,"
    " because an archive that is missing objects may be missing them too"
)
_WHERE: Final = "to spec.restoreFrom.allowMissing or archive read --allow-missing"


class ConfirmedCommits(NamedTuple):
    """An ``entry`` that gives up the commits from ``first`` on, unless the archive has any after ``last``."""

    first: int
    last: int
    entry: str


def name_lost_amendment(number: int) -> str:
    """The entry of ``allowMissing`` for an amendment."""
    return f"{LOST_AMENDMENT}/{number}"


def name_ignored_commits(first_missing: int, newest: int) -> str:
    """The entry of ``allowMissing`` that gives up the commits from ``first_missing`` to ``newest``."""
    if newest - first_missing < COMMITS_OF_A_DAY:
        return f"{COMMITS_FROM}/{first_missing}"
    last = newest - newest % COMMITS_OF_A_DAY + 2 * COMMITS_OF_A_DAY
    return f"{COMMITS_FROM}/{first_missing}-{last}"


def parse_lost_amendments(entries: Iterable[str]) -> set[int]:
    """The numbers of the amendments that these entries give up."""
    return {int(match[2]) for match in _match_entries(LOST_AMENDMENT, entries)}


def parse_ignored_commits(entries: Iterable[str]) -> list[ConfirmedCommits]:
    """The entries for commits, in ascending order."""
    found = []
    for match in _match_entries(COMMITS_FROM, entries):
        first = int(match[2])
        last = int(match[3]) if match[3] else first + 2 * COMMITS_OF_A_DAY
        found.append(ConfirmedCommits(first, last, match[0]))
    return sorted(found)


def _match_entries(kind: str, entries: Iterable[str]) -> list[re.Match[str]]:
    return [match for match in map(ENTRY.fullmatch, entries) if match and match[1] == kind]


def offer_earlier_point(entry: str, point_ms: int) -> str:
    """The sentence that offers the last restore point before a commit that is missing or incomplete."""
    return (
        f"To use the archive up to its last restore point before the loss, from {format_ms(point_ms)}, add"
        f' "{entry}" {_WHERE}'
    )


def offer_earlier_failover(first_missing: int, newest: int) -> str:
    """The sentence that offers a standby to end before a missing commit, instead of skipping it."""
    return (
        "To fail over to the last restore point before the loss instead, and leave out all later records, add"
        f' "{name_ignored_commits(first_missing, newest)}"'
    )


def refuse_switchover(entries: Sequence[str]) -> str:
    """The reason why a standby that reads its archive with these entries can only fail over."""
    named = join_some([f'"{entry}"' for entry in entries])
    return (
        f"the standby reads an incomplete archive, as spec.restoreFrom.allowMissing permits with {named}. Put the"
        " missing objects back from a copy of the bucket"
    )


def offer_to_skip_amendments(numbers: Sequence[int]) -> str:
    """The sentences that offer to read an archive without these amendments."""
    entries = join_some([f'"{name_lost_amendment(number)}"' for number in numbers])
    return (
        "Amendments record Erasures and expiry, so erased or expired records may reappear if one is missing. To use the"
        f" archive nevertheless, add {entries} {_WHERE}. {NOT_CONTINUED}"
    )


def describe_point_age(point_ms: int, now_ms: int) -> str:
    """The start of the message of a restore that waits for a confirmation. It changes only once a minute."""
    age = timedelta(minutes=max(1, round((now_ms - point_ms) / 60_000)))
    return (
        f"the archive is incomplete, and the newest restore point that Sluice can offer is about"
        f" {describe_duration(age)} old ({format_ms(point_ms)})"
    )


def warn_of_ignored_commits(first_missing: int) -> str:
    """The warning of a reader that ends before a commit."""
    return (
        f"archive commit {first_missing} is missing or incomplete, so its records and all later records and restore"
        " points are left out"
    )


def warn_of_lost_amendment(number: int) -> str:
    """The warning of a reader that does without an amendment."""
    return f"amendment {number} of the archive is missing, so erased or expired records may reappear"


def refuse_to_continue(missing: str) -> str:
    """The message of an Archive that doesn't start a new generation in an incomplete archive."""
    return (
        f"this cluster isn't archived, because Sluice doesn't continue an incomplete archive: {missing} is missing or"
        f" damaged. To archive this cluster, {_NEW_PREFIX}"
    )
