"""The two chains of an archive: numbered objects that are only created, each with the hash of the one before."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Container, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from sluice.archive.documents import decode_amendment, decode_commit, encode_amendment, encode_commit, require_type
from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError, NameTakenError
from sluice.archive.left_out_objects import add_ways_out
from sluice.archive.sealing import RESTORE_OBJECT, SealedObjects, parsing
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.amendments import Amendment, Amendments
from sluice.plan.archive.commits import ArchiveCommit

if TYPE_CHECKING:
    from sluice.archive.store import ObjectStore

FAN_OUT: Final = 64
"""A summary has this many parts, and each 64th amendment repeats the sum of those before it."""
_LOOK_AHEAD: Final = (2, 3, 4, 8)
"""Distances from the head at which objects are sought that a store may not list yet."""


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
    """The hash by which the next link names these stored bytes."""
    return hashlib.sha256(data).hexdigest()


def refuse_broken_link(name: str) -> DamagedArchiveError:
    """The error for a link whose hash isn't that of the object before it."""
    return DamagedArchiveError(
        f"the object {name} doesn't follow the one before it, so one of the two was replaced; {RESTORE_OBJECT}"
    )


async def list_next_link(store: ObjectStore, folder: str, number: int) -> int | None:
    """The lowest listed number above ``number``. Names that aren't numbers are passed over."""
    after = f"{folder}/{number:020}"
    while names := await store.list(f"{folder}/", after=after, limit=8):
        for name in names:
            digits = name.removeprefix(f"{folder}/")
            if len(digits) == 20 and digits.isascii() and digits.isdigit():
                return int(digits)
        after = names[-1]
    return None


async def find_last_link(store: ObjectStore, folder: str, known: int, *, thorough: bool = True) -> int:
    """The highest number in a chain, or ``known`` if none is above it. A listing only adds to what GETs find.

    Unless ``thorough``, it lists only if the chain has stood still, since some stores read the whole folder for that.
    A hidden link is then found by the next call.
    """

    async def exists(number: int) -> bool:
        return await store.get(f"{folder}/{number:020}") is not None

    last = known
    while True:
        step = 1
        while await exists(last + step):
            last, step = last + step, step * 2
        while step := step // 2:
            if await exists(last + step):
                last += step
        beyond = await run_concurrently(*(exists(last + distance) for distance in _LOOK_AHEAD))
        if any(beyond):
            last += _LOOK_AHEAD[beyond.index(True)]
        elif last > known and not thorough:
            return last
        else:
            is_there = await store.get_oldest(f"{folder}/{last + 1:020}") is not None
            if (listed := last + 1 if is_there else await list_next_link(store, folder, last)) is None:
                return last
            # If the writer has added it meanwhile, nothing was hidden. It may add another during each listing.
            thorough, last = thorough and not await exists(last + 1), listed


async def _fetch_last(objects: SealedObjects, name: str) -> bytes | None:
    try:
        return await objects.fetch(name)
    except (DamagedArchiveError, ArchiveKeyError) as error:
        add_ways_out(error, name)
        raise


async def _fetch_head(
    objects: SealedObjects, folder: str, known: int, *, thorough: bool = True
) -> tuple[int, bytes] | None:
    last = await find_last_link(objects.store, folder, known, thorough=thorough)
    if last == 0:
        return None
    name = f"{folder}/{last:020}"
    if (data := await _fetch_last(objects, name)) is None:
        raise DamagedArchiveError(
            f"the archive's {folder} were cut off: the object {name} existed, and is gone with all after it; "
            "copy them back from earlier versions or a replica of the bucket"
        )
    return last, data


class AmendmentLink(NamedTuple):
    """A stored amendment. ``earlier`` is the sum of all before it, in each 64th."""

    amendment: Amendment
    previous: str
    digest: str
    earlier: Amendments | None


class AmendmentChain:
    """The operator's chain. ``amendments`` is its sum as of the last `refresh` or `append`."""

    def __init__(self, store: ObjectStore, archive_id: str, index_keys: Mapping[int, bytes]) -> None:
        self.objects = SealedObjects(store, archive_id, index_keys)
        self.amendments = Amendments()
        self._digest = ""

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

    async def refresh(self) -> Amendments:
        """Read the amendments that are new: at most 64, however many there are."""
        head = await _fetch_head(self.objects, "amendments", self.amendments.count)
        last = head[0] if head else 0
        total, digest = self.amendments, self._digest
        numbers = range(max(total.count + 1, last - last % FAN_OUT), last + 1)
        new = []
        for number, link in zip(numbers, await run_concurrently(*map(self.read, numbers)), strict=True):
            if link.previous != digest and (link.earlier is None or number == total.count + 1):
                raise refuse_broken_link(amendment_name(number))
            total, digest = link.earlier or total, link.digest  # only the first can have a sum, and it may be shorter
            new.append(link.amendment)
        self._advance(total.add(*new), digest)
        return self.amendments

    async def append(self, amendment: Amendment) -> Amendments:
        """Add an amendment after those that were read. Raises `NameTakenError` if there are others by now."""
        await self._append_to(self.amendments, amendment)
        return self.amendments

    async def shorten(self, shorter: Amendments) -> None:
        """Give readers a ``shorter`` sum with the same effect as that of the amendments that were read.

        Readers take a sum only from each 64th amendment, so the expiry is repeated until then. Raises as `append`.
        """
        for number in range(shorter.count + 1, shorter.count - shorter.count % FAN_OUT + FAN_OUT + 1):
            if self.amendments.count != number - 1:
                raise NameTakenError(f"another process has created {amendment_name(number)}")
            total = self.amendments if number % FAN_OUT else replace(shorter, count=number - 1)
            await self._append_to(total, total.expiry)

    async def _append_to(self, total: Amendments, amendment: Amendment) -> None:
        document: dict[str, object] = {"previous": self._digest, "amendment": encode_amendment(amendment)}
        if (total.count + 1) % FAN_OUT == 0:
            earlier: tuple[Amendment, ...] = (*total.timelines, *total.erased, *total.replaced, total.expiry)
            document["earlier"] = [encode_amendment(each) for each in earlier]
        data = await self.objects.create(amendment_name(total.count + 1), document)
        self._advance(total.add(amendment), digest_of(data))

    def _advance(self, total: Amendments, digest: str) -> None:
        if total.count > self.amendments.count:  # a concurrent task may be further
            self.amendments, self._digest = total, digest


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

    async def find_head(self, known: int = 0, *, thorough: bool = True) -> ArchiveCommit | None:
        """The newest commit, or None in an empty archive. ``known`` is a commit that the caller has seen.

        ``thorough`` is as for `find_last_link`; the first call always is.

        Raises:
            DamagedArchiveError: the chain ends below a commit that the caller, an amendment or a summary knows.
        """
        objects = self.objects
        if first_time := self._known is None:
            amendments = await AmendmentChain(objects.store, objects.archive_id, objects.index_keys).refresh()
            least = find_named_commit(amendments)
        else:
            least = self._known or 0
        head = await _fetch_head(objects, "commits", max(least, known), thorough=thorough or first_time)
        while first_time and (summarized := await list_next_link(objects.store, "summaries/1", head[0] if head else 0)):
            await _fetch_last(objects, summary_name(1, summarized))  # only an authentic one proves anything
            head = await _fetch_head(objects, "commits", summarized)
        self._known = max(self._known or 0, head[0] if head else 0)
        return self.decode(*head) if head else None

    async def read(self, number: int) -> ArchiveCommit:
        """One commit, which must exist."""
        return self.decode(number, await self.objects.require(commit_name(number)))

    async def append(self, commit: ArchiveCommit) -> ArchiveCommit:
        """Store a commit, and return it with its digest. Raises `NameTakenError` if its number is taken.

        Each call seals it differently. So after a failure, `read` that number and compare its ``writer``.
        """
        data = await self.objects.create(commit_name(commit.number), encode_commit(commit))
        if self._known is not None:
            self._known = max(self._known, commit.number)
        return replace(commit, digest=digest_of(data))

    def decode(
        self, number: int, data: bytes, wanted: Container[str] | None = None, *, with_positions: bool = True
    ) -> ArchiveCommit:
        """A commit out of its stored bytes. The other arguments are as for `decode_commit`."""
        name = commit_name(number)
        document = self.objects.open(name, data)
        with parsing(name):
            if document["number"] != number:
                raise ValueError("it has another number than its name")
            return decode_commit(document, digest_of(data), wanted, with_positions=with_positions)
