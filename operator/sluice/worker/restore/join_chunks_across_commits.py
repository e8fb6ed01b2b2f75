"""Joins a partition's small chunks across commits, so that a request to Kafka carries many commits' records."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from sluice.archive.erased_keys import cut_batches, remove_erased
from sluice.kafka.records.batch import FRAME, make_empty_batch
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.commits import Chunk, PartitionId
from sluice.worker.chunk_batches import find_batches, is_one_batch

JOIN_BYTES: Final = 24 * 1024 * 1024
"""Bytes of all partitions that are gathered before they are passed on."""
_LARGE_BYTES: Final = 256 * 1024
"""Joining more than this saves less than the copy costs."""
_SMALL_BYTES: Final = 16 * 1024
"""Chunks below this size are merged into one batch."""
_FLUSH_BYTES: Final = 512 * 1024
"""Bytes that are merged at once. They stay in the processor's cache, and other tasks don't wait long."""
_PART_BYTES: Final = 64
"""Memory for a chunk besides its bytes."""


class JoinedBatches(NamedTuple):
    """The batches of a partition's offsets ``[first, end)``, in writable memory and without erased records.

    The first batch may begin earlier. The last ends at ``end``, and may be empty for that.
    """

    place: PartitionId
    first: int
    end: int
    data: memoryview


@dataclass(slots=True, kw_only=True)
class _Gathered:
    first: int
    end: int = 0
    epoch: int = 0
    size: int = 0
    reaches_end: bool = False
    parts: list[bytearray] = field(default_factory=list)
    merged: memoryview | None = None

    @property
    def has_small_batches(self) -> bool:
        return len(self.parts) > 1 and self.size < len(self.parts) * _SMALL_BYTES


class ChunkJoiner:
    """Gathers chunks, and passes them to ``deliver`` in their order. ``size`` are the bytes that it holds."""

    def __init__(
        self,
        erased: Sequence[ErasedKey],
        deliver: Callable[[JoinedBatches], None],
        *,
        keeps_erasure_tombstones: bool = False,
    ) -> None:
        self._erased, self._deliver = erased, deliver
        self._keeps_tombstones = keeps_erasure_tombstones
        self._gathered: dict[PartitionId, _Gathered] = {}
        self.size = 0

    def add(self, chunk: Chunk, start: int, data: bytearray) -> None:
        """Add a chunk's offsets from ``start`` on. Unless they follow its partition's last ones, call `flush` first.

        Raises:
            CorruptBatchError: a batch can't be read.
        """
        place = chunk.place
        end = chunk.end
        size = len(data)
        next_offset: int | None = end  # after the last batch, or None if the batches stop before `end`
        if size >= _LARGE_BYTES:
            self.flush(place)
        if not is_one_batch(data, start, end):  # keep only the batches with offsets in [start, end)
            begin, stop, next_offset = find_batches(data, start, end, size)
            if stop - begin < size:
                data = data[begin:stop]
            if next_offset is not None and next_offset > end:  # later offsets come from another chunk
                data = cut_batches(memoryview(data), end)
            # A batch that starts before `start` repeats records. Only the first batch of a read may do that.
            if data and FRAME.unpack_from(data)[0] < start:
                self.flush(place)
        # Add the batches to those that the partition has gathered, and deliver them once they are large enough.
        if (gathered := self._gathered.get(place)) is None:
            gathered = self._gathered[place] = _Gathered(first=start)
        gathered.end, gathered.epoch, gathered.reaches_end = end, chunk.epoch, next_offset is not None
        if data:
            gathered.parts.append(data)
            gathered.size += size + _PART_BYTES
            self.size += size + _PART_BYTES
            if gathered.size >= _LARGE_BYTES:
                self.flush(place)

    def flush(self, *places: PartitionId) -> None:
        """Pass on what these partitions have gathered. Raises as `add`."""
        taken = {place: self._gathered.pop(place) for place in places if place in self._gathered}
        if small := [gathered for gathered in taken.values() if gathered.has_small_batches]:
            from sluice.worker.restore.merge_small_batches import (
                merge_batches,  # with numpy, which large batches do without
            )

            for index, batch in merge_batches([gathered.parts for gathered in small]).items():
                small[index].merged = batch
        for place, gathered in taken.items():
            self.size -= gathered.size
            self._deliver(self._join(place, gathered))

    def divide_places(self) -> list[list[PartitionId]]:
        """The partitions that have gathered anything, in groups of a good size for `flush`."""
        groups: list[list[PartitionId]] = []
        size = _FLUSH_BYTES
        for place, gathered in self._gathered.items():
            if size >= _FLUSH_BYTES:
                groups.append([])
                size = 0
            groups[-1].append(place)
            size += gathered.size
        return groups

    def _join(self, place: PartitionId, gathered: _Gathered) -> JoinedBatches:
        """Join a partition's gathered batches, and remove erased records.

        If the batches stop before the end of the gathered offsets, append an empty batch so that the copy reaches it.
        """
        first, end = gathered.first, gathered.end
        parts: list[bytearray | memoryview] = [*gathered.parts] if gathered.merged is None else [gathered.merged]
        if not gathered.reaches_end:  # markers and removed records take offsets, too
            parts.append(make_empty_batch(end - 1, gathered.epoch))
        data = memoryview(parts[0] if len(parts) == 1 else bytearray().join(parts))
        without_erased = remove_erased(data, place, self._erased, keeps_tombstones=self._keeps_tombstones)
        if without_erased is not data:
            data = without_erased
            if find_batches(data, first, end, len(data))[2] is None:
                data = memoryview(bytearray(data) + make_empty_batch(end - 1, gathered.epoch))
        return JoinedBatches(place, first, end, data)
