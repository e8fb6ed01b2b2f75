"""The archive's two chains of objects: the writer's commits, and the operator's amendments.

A chain is a sequence of numbered objects (*links*), such as ``commits/00000000000000000042``. It has no pointer to its
newest link (the *head*), and no link is ever overwritten. That gives it two properties:

- A link is created with a request that fails if the name exists. If two processes append at the same time, one of them
  gets `NameTakenError`. This is the only lock that the archive needs.
- Each link contains the SHA-256 of the previous one, so a reader notices if a link was replaced.

The hard part is finding the head (`find_last_link`). Mistaking an older link for the head would restore outdated data,
or forget an erasure. So the search also looks beyond missing links, and `CommitChain.find_head` compares its result
with the highest commit that an amendment or a summary refers to.
"""

import hashlib
import re
from collections.abc import Awaitable, Callable, Container, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError, NameTakenError
from sluice.archive.format.documents import (
    decode_amendment,
    decode_commit,
    encode_amendment,
    encode_commit,
    require_type,
)
from sluice.archive.keys.sealing import RESTORE_OBJECT, SealedObjects, parsing
from sluice.archive.keys.undecryptable_objects import add_ways_out
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.amendments import Amendment, Amendments
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.archive.incomplete_archives import name_lost_amendment, offer_to_skip_amendments

if TYPE_CHECKING:
    from sluice.archive.store.interface import ObjectStore

FAN_OUT: Final = 64
"""The number of parts of a summary. Also, every 64th amendment includes the combined effect of all earlier ones."""
_LOOK_AHEAD: Final = (2, 3, 4, 8)
"""Distances beyond the presumed head that are also tried, in case a link is missing and the listing is outdated."""


def commit_name(number: int) -> str:
    """The name of a commit's object."""
    return f"commits/{number:020}"


def parse_commit_name(name: str) -> int | None:
    """The number of a commit's object; None for any other name."""
    return int(name[-20:]) if re.fullmatch(r"commits/\d{20}", name, re.ASCII) else None


def amendment_name(number: int) -> str:
    """The name of an amendment's object."""
    return f"amendments/{number:020}"


def summary_name(level: int, last: int) -> str:
    """The name of the summary of the 64 ** ``level`` commits that end with ``last``."""
    return f"summaries/{level}/{last:020}"


def digest_of(data: bytes) -> str:
    """Return the hash by which the next link refers to these stored bytes."""
    return hashlib.sha256(data).hexdigest()


def refuse_broken_link(name: str) -> DamagedArchiveError:
    """The error for a link whose hash isn't that of the object before it."""
    return DamagedArchiveError(
        f"the object {name} doesn't match the hash of the previous object, so one of the two was replaced;"
        f" {RESTORE_OBJECT}"
    )


async def list_next_link(store: ObjectStore, folder: str, number: int) -> int | None:
    """Return the lowest number above ``number`` that the store lists in a folder. Other names are ignored."""
    after = f"{folder}/{number:020}"
    while names := await store.list(f"{folder}/", after=after, limit=8):
        for name in names:
            digits = name.removeprefix(f"{folder}/")
            if len(digits) == 20 and digits.isascii() and digits.isdigit():
                return int(digits)
        after = names[-1]
    return None


async def find_last_link(store: ObjectStore, folder: str, known: int, *, thorough: bool = True) -> int:
    """Return the highest number in a chain, or ``known`` if there is none above it.

    The search relies on GET requests, because a listing can be outdated, and some stores read the whole folder for it.
    A final listing only looks for links behind a gap, or behind a delete marker in a bucket with versions.
    A response header could reveal a delete marker more cheaply. But if a store omitted that header, two writers could
    continue the archive in different ways.

    Without ``thorough``, that listing is skipped if the chain has grown. A hidden link is then found by the next call.
    """

    async def exists(number: int) -> bool:
        return await store.get(f"{folder}/{number:020}") is not None

    last = known
    while True:
        last = await _find_link_before_gap(exists, last)
        beyond = await run_concurrently(*(exists(last + distance) for distance in _LOOK_AHEAD))
        if any(beyond):
            last += _LOOK_AHEAD[beyond.index(True)]
            continue
        if last > known and not thorough:
            return last
        hidden = await _find_hidden_link(store, folder, last)
        if hidden is None:
            return last
        # If a plain GET finds the next link, it wasn't hidden: the writer has just added it. Stop listing in that
        # case. If a listing takes longer than the writer's interval, each one would find another new link.
        thorough = thorough and not await exists(last + 1)
        last = hidden


async def _find_link_before_gap(exists: Callable[[int], Awaitable[bool]], last: int) -> int:
    """Double the step from ``last`` until a link is missing, and then halve it to find the last one that exists."""
    step = 1
    while await exists(last + step):
        last += step
        step *= 2
    while step > 1:
        step //= 2
        if await exists(last + step):
            last += step
    return last


async def _find_hidden_link(store: ObjectStore, folder: str, last: int) -> int | None:
    """Return the next link after ``last``, even if it is behind a delete marker or behind a gap."""
    if await store.get_oldest(f"{folder}/{last + 1:020}") is not None:
        return last + 1
    return await list_next_link(store, folder, last)


async def _fetch_last(objects: SealedObjects, name: str) -> bytes | None:
    try:
        return await objects.fetch(name)
    except (DamagedArchiveError, ArchiveKeyError) as error:
        add_ways_out(error, name)
        raise


async def _fetch_head(
    objects: SealedObjects, folder: str, known: int, *, thorough: bool = True
) -> tuple[int, bytes] | None:
    """Return the number and the bytes of a chain's newest link, or None if the chain is empty.

    ``known`` is the number of a link that has existed, or 0.
    """
    last = await find_last_link(objects.store, folder, known, thorough=thorough)
    if last == 0:
        return None
    name = f"{folder}/{last:020}"
    if (data := await _fetch_last(objects, name)) is None:
        raise DamagedArchiveError(
            f"the archive's newest {folder} are missing: the object {name} existed before, but it and all later"
            " objects have been deleted or weren't copied; copy them back from earlier versions or a replica of the"
            " bucket",
            name,
        )
    return last, data


class AmendmentLink(NamedTuple):
    """A stored amendment. In every 64th, ``earlier`` is the combined effect of all amendments before it."""

    amendment: Amendment
    previous: str
    digest: str
    earlier: Amendments | None


class AmendmentChain:
    """The operator's chain, as of the last `refresh` or `append`.

    Attributes:
        amendments: its combined effect.
        digest: the hash of its last link.
        may_skip: the links that the user has confirmed as lost. Of these, the ``skipped`` ones are really lost.
    """

    def __init__(self, store: ObjectStore, archive_id: str, index_keys: Mapping[int, bytes]) -> None:
        self.objects = SealedObjects(store, archive_id, index_keys)
        self.amendments = Amendments()
        self.digest = ""
        self.may_skip: Container[int] = ()
        self.skipped: set[int] = set()

    async def read(self, number: int) -> AmendmentLink:
        """One amendment, which must exist."""
        name = amendment_name(number)
        data = await self.objects.require(name)
        document = self.objects.open(name, data)
        with parsing(name):
            earlier = None
            if number % FAN_OUT == 0:
                earlier = Amendments().add(*(decode_amendment(value, name) for value in document["earlier"]))
                earlier = replace(earlier, count=number - 1)
            amendment = decode_amendment(document["amendment"], name)
            return AmendmentLink(amendment, require_type(str, document["previous"]), digest_of(data), earlier)

    async def contains(self, number: int, digest: str) -> bool:
        """Whether the link with this number has this hash. A link that can't be read doesn't count."""
        if number >= self.amendments.count:
            return (number, digest) == (self.amendments.count, self.digest)
        try:
            return number == 0 or (await self.read(number)).digest == digest
        except DamagedArchiveError:  # readers no longer need it once a later link contains all earlier ones
            return False

    async def refresh(self) -> Amendments:
        """Read the new amendments. This reads at most 64, since it can start at the last one that has ``earlier``."""
        head = await _fetch_head(self.objects, "amendments", self.amendments.count)
        last = head[0] if head else 0
        total, digest = self.amendments, self.digest
        previous = total.count
        new = []
        for number, link in (await self._read_new_links(total.count, last)).items():
            # The hash can't be checked if the link before this one was skipped.
            if link.previous != digest and number == previous + 1:
                raise refuse_broken_link(amendment_name(number))
            # Only the first link can have `earlier`. It replaces the known total, because it may have been shortened.
            total, digest = link.earlier or total, link.digest
            previous = number
            new.append(link.amendment)
        self._advance(replace(total.add(*new), count=last), digest)
        return self.amendments

    async def _read_new_links(self, known: int, last: int) -> dict[int, AmendmentLink]:
        """The links after ``known`` in ascending order, from the last one that has ``earlier`` and isn't lost.

        ``earlier`` is the combined effect of all previous links, and every 64th link contains it. So the links are read
        backwards in groups that start at such a link. Lost links raise an error unless the user has confirmed their
        loss.
        """
        links: dict[int, AmendmentLink] = {}
        lost: dict[int, DamagedArchiveError] = {}

        async def read_link(number: int) -> None:
            try:
                links[number] = await self.read(number)
            except DamagedArchiveError as error:
                lost[number] = error

        while last > known:
            first = max(known + 1, last - last % FAN_OUT)
            await run_concurrently(*map(read_link, range(first, last + 1)))
            if first in links:
                break
            last = first - 1
        if unconfirmed := sorted(number for number in lost if number not in self.may_skip):
            error = lost[unconfirmed[0]]
            error.offer(offer_to_skip_amendments(unconfirmed), *map(name_lost_amendment, unconfirmed))
            raise error
        self.skipped.update(lost)
        return dict(sorted(links.items()))

    async def append(self, amendment: Amendment) -> Amendments:
        """Append an amendment. Raises `NameTakenError` if another process has appended since the last `refresh`."""
        await self._append_to(self.amendments, amendment)
        return self.amendments

    async def shorten(self, shorter: Amendments) -> None:
        """Replace the amendments with a ``shorter`` list that has the same effect. Raises like `append`.

        Only every 64th link can contain such a list. So the links up to the next one are filled by repeating the
        current expiry, which changes nothing.
        """
        for number in range(shorter.count + 1, shorter.count - shorter.count % FAN_OUT + FAN_OUT + 1):
            if self.amendments.count != number - 1:
                raise NameTakenError(f"another process has created {amendment_name(number)}")
            total = self.amendments if number % FAN_OUT else replace(shorter, count=number - 1)
            await self._append_to(total, total.expiry)

    async def _append_to(self, total: Amendments, amendment: Amendment) -> None:
        document: dict[str, object] = {"previous": self.digest, "amendment": encode_amendment(amendment)}
        if (total.count + 1) % FAN_OUT == 0:
            earlier: tuple[Amendment, ...] = (*total.timelines, *total.erased, *total.replaced, total.expiry)
            document["earlier"] = [encode_amendment(each) for each in earlier]
        data = await self.objects.create(amendment_name(total.count + 1), document)
        self._advance(total.add(amendment), digest_of(data))

    def _advance(self, total: Amendments, digest: str) -> None:
        if total.count > self.amendments.count:  # a concurrent task may already have read further
            self.amendments, self.digest = total, digest


def find_named_commit(amendments: Amendments) -> int:
    """The highest commit that amendments prove to have existed, or 0."""
    restored = (timeline.restored_commit or 0 for timeline in amendments.timelines)
    replaced = (key.last_commit for key in amendments.replaced)
    first = amendments.expiry.first_commit
    return max(first if first > 1 else 0, *restored, *replaced, 0)


class CommitChain:
    """The writer's chain. To use new index keys, set ``objects.index_keys``."""

    def __init__(self, store: ObjectStore, archive_id: str, index_keys: Mapping[int, bytes]) -> None:
        self.objects = SealedObjects(store, archive_id, index_keys)
        self._known: int | None = None

    async def find_head(
        self, known: int = 0, *, thorough: bool = True, amendments: Amendments | None = None
    ) -> ArchiveCommit | None:
        """Return the newest commit, or None in an empty archive. ``known`` is a commit that the caller has seen.

        ``thorough`` has the same meaning as in `find_last_link`. The first call is always thorough, and reads the
        ``amendments`` unless the caller has them.

        Raises:
            DamagedArchiveError: the chain ends before a commit that the caller, an amendment or a summary refers to.
        """
        objects = self.objects
        if self._known is None:
            if amendments is None:
                amendments = await AmendmentChain(objects.store, objects.archive_id, objects.index_keys).refresh()
            head = await self._fetch_first_head(max(find_named_commit(amendments), known))
        else:
            head = await _fetch_head(objects, "commits", max(self._known, known), thorough=thorough)
        if head is None:
            self._known = self._known or 0
            return None
        number, data = head
        self._known = max(self._known or 0, number)
        return self.decode(number, data)

    async def _fetch_first_head(self, known: int) -> tuple[int, bytes] | None:
        """Find the head thoroughly. If a summary ends after it, that commit has existed, so search on from there."""
        head = await _fetch_head(self.objects, "commits", known)
        while True:
            summarized = await list_next_link(self.objects.store, "summaries/1", head[0] if head else 0)
            if not summarized:
                return head
            await _fetch_last(self.objects, summary_name(1, summarized))  # a forged summary must not count as proof
            head = await _fetch_head(self.objects, "commits", summarized)

    async def read(self, number: int) -> ArchiveCommit:
        """One commit, which must exist."""
        return self.decode(number, await self.objects.require(commit_name(number)))

    async def find_last_readable(self, first: int, unreadable: int) -> int | None:
        """Search backwards from ``unreadable`` to ``first`` for a commit that can be read while the next one can't.

        Return its number, or None if no commit that was tried is readable. The step doubles after each unreadable
        commit, and is halved after each readable one.
        """

        async def can_read(number: int) -> bool:
            try:
                return await self.objects.fetch(commit_name(number)) is not None
            except DamagedArchiveError, ArchiveKeyError:
                return False

        step = 1
        while unreadable > first:
            readable = max(first, unreadable - step)
            if await can_read(readable):
                if readable == unreadable - 1:
                    return readable
                step //= 2
            else:
                unreadable = readable
                step *= 2
        return None

    async def append(self, commit: ArchiveCommit) -> ArchiveCommit:
        """Store a commit, and return it with its digest. Raises `NameTakenError` if its number is taken.

        The stored bytes differ with each call, because the encryption uses a random salt. To find out whether a failed
        call has stored the commit, `read` that number and compare its ``writer``.
        """
        data = await self.objects.create(commit_name(commit.number), encode_commit(commit))
        self.note_commit(commit.number)
        return replace(commit, digest=digest_of(data), written_bytes=len(data))

    def note_commit(self, number: int) -> None:
        """Remember that a commit exists, so that `find_head` starts there, and notices if it is deleted."""
        if self._known is not None:
            self._known = max(self._known, number)

    def decode(
        self, number: int, data: bytes, wanted: Container[str] | None = None, *, with_positions: bool = True
    ) -> ArchiveCommit:
        """A commit out of its stored bytes. The other arguments are as for `decode_commit`."""
        name = commit_name(number)
        document = self.objects.open(name, data)
        with parsing(name):
            if document["number"] != number:
                raise ValueError("its number doesn't match its name")
            return decode_commit(document, digest_of(data), wanted, with_positions=with_positions)
