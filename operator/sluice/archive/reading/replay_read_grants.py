"""*Grants*: the signed URLs and encryption keys with which a replay's workers read an archive.

A grant covers the next part of the workers' ranges, and is the only access to the archive that they get.
"""

import asyncio
import json
from base64 import b64decode, b64encode
from collections.abc import AsyncIterable, Container, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import cramjam

from sluice.archive.errors import ArchiveError
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.amendments import Amendments, ErasedKey
from sluice.plan.archive.commits import ArchiveCommit, Chunk, KeyId, Pack, PartitionId
from sluice.plan.text import format_count

if TYPE_CHECKING:
    from sluice.archive.repository import ArchiveRepository

URL_SECONDS: Final = 600
MOST_BYTES: Final = 700_000
"""A Secret holds 1 MiB."""
MOST_CHUNKS: Final = 16_000
_MOST_PACKS: Final = 3000
_LONGEST_WINDOW: Final = 1000
"""Chunks of one partition. Each may cost the operator a commit to read and a URL to sign."""
_PASSED_OVER: Final = 32
"""After so many chunks of partitions with full windows, and one for each partition, only the others are asked for."""
_NO_END: Final = 2**63 - 1
"""The catalog would cut a chunk to the range's end, and the chunk would lose its epoch."""
_SIGNED_TOGETHER: Final = 16
_FORMAT: Final = 1
_GrantRanges = Mapping[PartitionId, tuple[int, int]]


class GrantTooLargeError(ArchiveError):
    """The workers need more at once than a grant can hold."""


@dataclass(frozen=True)
class WantedRanges:
    """The offsets ``[start, end)`` that workers have left to read, from their committed positions on.

    ``whole``: the workers scan their ranges before they copy, as for ``latestPerKey``, so that one grant has to hold
    all.
    """

    ranges: Mapping[PartitionId, tuple[int, int]]
    whole: bool = False


class GrantWindow(NamedTuple):
    """The ``chunks`` of a partition's offsets ``[start, end)``. An offset between them is a gap of the archive.

    ``archived_end`` is where the archive or the wanted range ends, whichever is first.
    """

    start: int
    end: int
    archived_end: int
    chunks: Sequence[Chunk] = ()


@dataclass(frozen=True, kw_only=True)
class ArchiveGrant:
    """A window for each partition that has work, with the URLs of its packs by name, and its keys.

    ``amendments`` and ``erasures`` count all that the archive had when the grant was made; ``erased`` has only the keys
    that concern the windows. Of a chunk, a grant keeps only what it takes to open it. ``left_out`` has the ids of the
    wanted topics that are no longer archived, so that neither chunks nor gaps will follow their windows.
    """

    archive_id: str
    windows: Mapping[PartitionId, GrantWindow]
    urls: Mapping[str, str] = field(repr=False)
    keys: Mapping[KeyId, bytes] = field(repr=False)
    erased: Sequence[ErasedKey] = field(default=(), repr=False)
    amendments: int = 0
    erasures: int = 0
    ca_pem: str | None = None
    left_out: frozenset[str] = frozenset()

    def to_bytes(self) -> bytes:
        """Serialize the grant as compressed JSON, with chunks as columns of small numbers."""
        chunks = [chunk for window in self.windows.values() for chunk in window.chunks]
        packs = {pack: number for number, pack in enumerate(dict.fromkeys(chunk.pack for chunk in chunks))}
        keys = {key: number for number, key in enumerate(self.keys)}
        windows = [
            [*place, window.start, window.end, window.archived_end, _encode_chunks(window, keys, packs)]
            for place, window in self.windows.items()
        ]
        value = {
            "format": _FORMAT,
            "archive": self.archive_id,
            "amendments": self.amendments,
            "erasures": self.erasures,
            "ca": self.ca_pem,
            "keys": [[*key, _to_text(secret)] for key, secret in self.keys.items()],
            "packs": [
                [pack.name, pack.version, pack.size, _to_text(pack.salt), self.urls[pack.name]] for pack in packs
            ],
            "erased": [self._encode_erased(key) for key in self.erased],
            "windows": windows,
            "leftOut": sorted(self.left_out),
        }
        return bytes(cramjam.zstd.compress(json.dumps(value, separators=(",", ":")).encode()))

    def _encode_erased(self, key: ErasedKey) -> list[object]:
        ends = [key.ends.get(place, 0) for place in self.windows]
        return [key.erasure, _to_text(key.salt), _to_text(key.digest), ends]

    @classmethod
    def from_bytes(cls, data: bytes) -> ArchiveGrant:
        """Parse a grant. Raises `ValueError`, which quotes none of it, if it is malformed or has another format."""
        try:
            value = json.loads(bytes(cramjam.zstd.decompress(data)))
            if value["format"] == _FORMAT:
                return cls._read(value)
        except cramjam.DecompressionError, ValueError, TypeError, LookupError:
            raise ValueError("its access grant is malformed") from None
        raise ValueError("its access grant was written by another release of Sluice")

    @classmethod
    def _read(cls, value: Mapping[str, Any]) -> ArchiveGrant:
        keys = {KeyId(*key): b64decode(secret) for *key, secret in value["keys"]}
        key_ids = list(keys)
        packs = [Pack(name, version, size, b64decode(salt)) for name, version, size, salt, _ in value["packs"]]
        windows = {}
        for topic_id, partition, start, end, archived_end, columns in value["windows"]:
            place = PartitionId(topic_id, partition)
            chunks = _decode_chunks(place, start, columns, key_ids, packs)
            windows[place] = GrantWindow(start, end, archived_end, chunks)
        erased = [
            ErasedKey(uid, b64decode(salt), b64decode(digest), dict(zip(windows, ends, strict=True)))
            for uid, salt, digest, ends in value["erased"]
        ]
        return cls(
            archive_id=value["archive"],
            windows=windows,
            urls={name: url for name, *_, url in value["packs"]},
            keys=keys,
            erased=erased,
            amendments=value["amendments"],
            erasures=value["erasures"],
            ca_pem=value["ca"],
            left_out=frozenset(value.get("leftOut", ())),
        )

    def is_used_up(self, wanted: WantedRanges, archived_ends: Mapping[PartitionId, int]) -> bool:
        """Whether the workers need a new grant. A *window* is the part of a partition that this grant lets them read.

        They do if a partition has no window for its position, or has read half of its window while the archive contains
        more. They also do if a partition got no chunks because the grant was full, and another has now finished its
        own.
        """
        for place, (start, end) in wanted.ranges.items():
            if start >= end:
                continue
            window = self.windows.get(place)
            if window is None or start < window.start:
                return True
            chunks_left = sum(chunk.end > start for chunk in window.chunks)
            is_half_used = 2 * chunks_left <= len(window.chunks)
            has_more = max(start, window.end) < min(end, archived_ends.get(place, 0))
            # A partition that found no room gets some only when others move on.
            waits_for_room = _found_no_room(window) and start == window.start
            if has_more and is_half_used and not waits_for_room:
                return True
        return any(map(_found_no_room, self.windows.values())) and self._has_finished_window(wanted)

    def _has_finished_window(self, wanted: WantedRanges) -> bool:
        """Whether a partition needs none of its granted chunks any more, so that another one could use their room."""
        for place, window in self.windows.items():
            if not window.chunks:
                continue
            if place not in wanted.ranges or wanted.ranges[place][0] >= window.end:
                return True
        return False


def _found_no_room(window: GrantWindow) -> bool:
    return not window.chunks and window.end < window.archived_end


def _encode_chunks(window: GrantWindow, keys: Mapping[KeyId, int], packs: Mapping[Pack, int]) -> list[tuple[int, ...]]:
    """A window's chunks as columns. Offsets and pack numbers are differences from the previous chunk."""
    rows = []
    previous_end = window.start
    previous_pack = 0
    for chunk in window.chunks:
        pack = packs[chunk.pack]
        skipped = chunk.first - previous_end
        length = chunk.end - chunk.first
        rows.append((skipped, length, chunk.epoch, keys[chunk.key], pack - previous_pack, chunk.at, chunk.size))
        previous_end = chunk.end
        previous_pack = pack
    return list(zip(*rows, strict=True))


def _decode_chunks(
    place: PartitionId, start: int, columns: Sequence[Sequence[int]], keys: Sequence[KeyId], packs: Sequence[Pack]
) -> list[Chunk]:
    """The reverse of `_encode_chunks`. The chunks have no record counts and no timestamps."""
    chunks = []
    end = start
    pack = 0
    for skipped, length, epoch, key, pack_step, at, size in zip(*columns, strict=True):
        first = end + skipped
        end = first + length
        pack += pack_step
        chunks.append(Chunk(place, first, end, 0, -1, -1, epoch, keys[key], packs[pack], at, size))
    return chunks


def _to_text(data: bytes) -> str:
    return b64encode(data).decode()


async def find_archived_ends(repository: ArchiveRepository, wanted: WantedRanges) -> dict[PartitionId, int]:
    """The offset up to which each wanted partition is archived, or known to be lost."""
    ends = {}
    for topic_id in {place.topic_id for place in wanted.ranges}:
        for number, extent in (await repository.catalog.extents(topic_id)).items():
            ends[PartitionId(topic_id, number)] = extent.end
    return ends


async def build_grant(
    repository: ArchiveRepository, wanted: WantedRanges, most_bytes: int = MOST_BYTES
) -> ArchiveGrant:
    """Grant the next chunks of each partition, equally many, from the catalog as it was last refreshed.

    A grant lets workers read these chunks: it contains the signed URLs of their packs, and their keys. The chunks are
    taken from the partitions in turn, so a grant that exceeds ``most_bytes`` is shortened evenly by dropping the last.

    Raises:
        GrantTooLargeError: the ranges are wanted ``whole`` and don't fit, or the erased keys leave no room.
        ArchiveError: the archive can't be read.
    """
    amendments = repository.catalog.amendments  # first, so that a grant never claims more than it has applied
    head = repository.catalog.head  # before the ends, which are then final for the topics that it has left out
    left_out = _find_left_out(wanted, head)
    archived = await find_archived_ends(repository, wanted)
    ranges = _cut_to_archive(wanted, archived)
    listed, unfinished = await _list_chunks(repository, wanted, ranges)
    in_turns = _take_in_turns(listed)
    has_all_chunks = not unfinished and len(in_turns) >= sum(map(len, listed.values()))
    if wanted.whole and not has_all_chunks:
        raise _refuse_whole_range()
    keys = await repository.keyrings.get({chunk.key for chunk in in_turns})
    urls = await _sign(repository, list({chunk.pack for chunk in in_turns}))
    while True:  # with fewer chunks each time, until the grant is small enough
        windows = _make_windows(ranges, in_turns, listed, unfinished)
        erased = _choose_erased(amendments, windows)
        grant = ArchiveGrant(
            archive_id=repository.identity.archive_id,
            windows=windows,
            urls={chunk.pack.name: urls[chunk.pack.name] for chunk in in_turns},
            keys={chunk.key: keys[chunk.key] for chunk in in_turns},
            erased=erased,
            amendments=amendments.count,
            erasures=len(amendments.erased),
            ca_pem=repository.store.ca,
            left_out=left_out,
        )
        if len(grant.to_bytes()) <= most_bytes:
            return grant
        if wanted.whole:
            raise _refuse_whole_range()
        if len(in_turns) <= 1:
            raise GrantTooLargeError(
                f"the workers' Secret has no room for {format_count(len(ranges), 'partition')} with"
                f" {format_count(len(erased), 'erased key')}. Read fewer topics or partitions in one replay"
            )
        del in_turns[len(in_turns) * 2 // 3 :]
        await asyncio.sleep(0)


def _find_left_out(wanted: WantedRanges, head: ArchiveCommit | None) -> frozenset[str]:
    """The ids of the wanted topics that the newest commit no longer includes."""
    if head is None:
        return frozenset()
    return frozenset(place.topic_id for place in wanted.ranges if place.topic_id not in head.names)


def _cut_to_archive(wanted: WantedRanges, archived_ends: Mapping[PartitionId, int]) -> _GrantRanges:
    """The unfinished ranges, each cut off where the archive ends. A range can then end before its start."""
    ranges = {}
    for place, (start, end) in wanted.ranges.items():
        if start < end:
            ranges[place] = start, min(end, archived_ends.get(place, 0))
    return ranges


def _make_windows(
    ranges: _GrantRanges,
    granted: Sequence[Chunk],
    listed: Mapping[PartitionId, Sequence[Chunk]],
    unfinished: Container[PartitionId],
) -> dict[PartitionId, GrantWindow]:
    """Return each partition's window: its ``granted`` chunks, and the offset up to which they let a worker read.

    ``listed`` contains all chunks that were found, and ``unfinished`` the partitions that may have even more.
    """
    by_partition: dict[PartitionId, list[Chunk]] = {place: [] for place in ranges}
    for chunk in granted:
        by_partition[chunk.place].append(chunk)
    windows = {}
    for place, (start, end) in ranges.items():
        chunks = by_partition[place]
        has_all = place not in unfinished and len(chunks) == len(listed.get(place, ()))
        if has_all:
            reached = end
        elif chunks:
            reached = min(chunks[-1].end, end)
        else:
            reached = start
        windows[place] = GrantWindow(start, max(start, reached), end, chunks)
    return windows


async def require_one_grant(repository: ArchiveRepository, ranges: Mapping[PartitionId, tuple[int, int]]) -> None:
    """Check at planning that ranges can be wanted ``whole``, with room for what is archived later.

    Raises:
        GrantTooLargeError: they can't. ArchiveError: the archive can't be read.
    """
    grant = await build_grant(repository, WantedRanges(ranges, whole=True), MOST_BYTES * 3 // 4)
    chunks = sum(len(window.chunks) for window in grant.windows.values())
    if chunks > MOST_CHUNKS * 3 // 4 or len(grant.urls) > _MOST_PACKS * 3 // 4:
        raise _refuse_whole_range()


def _refuse_whole_range() -> GrantTooLargeError:
    return GrantTooLargeError(
        "the workers have to scan the whole range before they copy it, but Sluice can't give them access to that "
        "many archive objects at the same time. Choose a shorter range or fewer partitions. Or copy the range into a "
        "topic first, and replay from that topic"
    )


async def _list_chunks(
    repository: ArchiveRepository, wanted: WantedRanges, ranges: _GrantRanges
) -> tuple[dict[PartitionId, list[Chunk]], set[PartitionId]]:
    """The first chunks of each range that isn't empty, and the partitions that may have more."""
    collector = _ChunkCollector(ranges, whole=wanted.whole)
    while collector.left:
        asked = {place: (start, _NO_END) for place, (start, _) in collector.left.items()}
        async with aclosing(repository.catalog.chunks(asked)) as chunks:
            is_exhausted = await collector.collect(chunks)
        if is_exhausted:
            break
    return collector.listed, collector.full


class _ChunkCollector:
    """Collects the chunks of each range, until the range ends or its window is full.

    Attributes:
        left: the remaining offsets of the partitions that need more chunks.
        full: the partitions whose window became full before their range ended.
    """

    def __init__(self, ranges: _GrantRanges, *, whole: bool) -> None:
        self.left = {place: (start, end) for place, (start, end) in ranges.items() if start < end}
        self.listed: dict[PartitionId, list[Chunk]] = {place: [] for place in self.left}
        self.full: set[PartitionId] = set()
        self._whole = whole
        self._count = 0
        equal_share = MOST_CHUNKS // max(1, len(self.left))
        self._window_size = MOST_CHUNKS if whole else max(1, min(_LONGEST_WINDOW, equal_share))

    async def collect(self, chunks: AsyncIterable[Chunk]) -> bool:
        """Read chunks until none is needed or too many were unneeded. Returns True if they have ended before that."""
        most_passed_over = _PASSED_OVER + len(self.left)
        passed_over = 0
        async for chunk in chunks:
            if chunk.place in self.left:
                self._add(chunk)
            else:
                passed_over += 1
            if not self.left or passed_over > most_passed_over:
                return False
        return True

    def _add(self, chunk: Chunk) -> None:
        """Add a chunk to its partition's window. The partition remains in ``left`` if it needs more and has room."""
        _, end = self.left.pop(chunk.place)
        window = self.listed[chunk.place]
        if chunk.first < end:
            window.append(chunk)
            self._count += 1
        if self._whole and self._count > MOST_CHUNKS:
            raise _refuse_whole_range()
        if chunk.end >= end:
            return
        if len(window) < self._window_size:
            self.left[chunk.place] = chunk.end, end
        else:
            self.full.add(chunk.place)


def _take_in_turns(listed: Mapping[PartitionId, Sequence[Chunk]]) -> list[Chunk]:
    """Each partition's first chunk, then each one's second, and so on, up to the most packs."""
    taken: list[Chunk] = []
    packs: set[str] = set()
    for turn in zip_longest(*listed.values()):
        for chunk in filter(None, turn):
            packs.add(chunk.pack.name)
            if len(packs) > _MOST_PACKS:
                return taken
            taken.append(chunk)
    return taken


async def _sign(repository: ArchiveRepository, packs: Sequence[Pack]) -> dict[str, str]:
    async def sign(some: Sequence[Pack]) -> dict[str, str]:
        return {pack.name: await repository.store.sign(pack.name, pack.version, URL_SECONDS) for pack in some}

    parts = await run_concurrently(*(sign(packs[first::_SIGNED_TOGETHER]) for first in range(_SIGNED_TOGETHER)))
    return {name: url for part in parts for name, url in part.items()}


def _choose_erased(amendments: Amendments, windows: Mapping[PartitionId, GrantWindow]) -> list[ErasedKey]:
    """The erased keys that concern the windows. Ends are cut to these, so that most are equal and take no room."""
    chosen = []
    for key in amendments.erased:
        ends = {p: min(key.ends[p], w.end) for p, w in windows.items() if key.ends.get(p, 0) > w.start}
        if ends:
            chosen.append(ErasedKey(key.erasure, key.salt, key.digest, ends))
    return chosen
