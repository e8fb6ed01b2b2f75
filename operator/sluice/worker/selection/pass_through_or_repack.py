"""Turns fetched batches into batches for the target: unchanged where possible, otherwise opened and repacked."""

import math
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Final

from sluice.kafka.records.batch import NONE_PIPED, RecordBatch, has_small_batches, split_batches
from sluice.kafka.records.committed import walk_batches
from sluice.kafka.records.compression import choose_codec
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.kafka.records.zero_copy import Pipe
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.worker.pace.original_timing import Grain, no_grain
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate
from sluice.worker.selection.record_rules import NO_RULES, RecordRules
from sluice.worker.selection.selected_batches import NOTHING, OutputBatch
from sluice.worker.selection.split_by_rate_limit import set_pace_seconds
from sluice.worker.selection.target_partition_choice import Routing

if TYPE_CHECKING:
    from sluice.kafka.records.codec import Ints, Mask
    from sluice.kafka.records.columns import BatchColumns, RecordColumns
    from sluice.worker.selection.decompress_and_repack import BatchOpener
    from sluice.worker.selection.deduplication import Deduplicator
from sluice.kafka.records.batch import AbortedTransaction

Follow = Callable[[memoryview, int, Sequence[AbortedTransaction]], Awaitable[int]]
"""Reads the originals that fetched dead letters point to, and returns the offset up to which that is done."""

_FEW_BATCHES: Final = 8
"""So many are sent as they are before opening and merging them pays."""
_FEW_RECORDS: Final = 32
_SMALL: Final = 16 * 1024
"""A batch costs about as much, on its way, as opening some fifty records does."""
_OPENED_TOGETHER: Final = 4096
"""Records. The bytes of more leave the processor's caches; for many fewer, numpy's calls aren't worth it."""
_BYTES_TOGETHER: Final = 1024 * 1024
_MOST_SHARES: Final = 8
"""By so many times more may be opened together where records are routed: else each target partition would get
small batches. Beyond that they would take too much of a worker's memory."""
_UNPACKED_TOGETHER: Final = 16 * 1024 * 1024
"""Bytes, after compression is undone: as many as a worker has room for, with what is made of them."""
MOST_TOGETHER: Final = _BYTES_TOGETHER * _MOST_SHARES // 2
"""Bytes that are routed together, about: a single batch may be larger, and so is what is repacked. Without a
`MaximumRate`, all of it goes out in one transaction."""


@dataclass(slots=True)
class _Group:
    """Batches that are opened together; the position before them and after them, and after what follows them.

    ``most_records`` and ``most_bytes`` bound them, unless it is a single batch.
    """

    position: int
    following: int
    codec: int
    most_records: int
    most_bytes: int
    grain_ms: int | None = None
    batches: list[RecordBatch] = field(default_factory=list)
    records: int = 0
    size: int = 0

    def takes(self, batch: RecordBatch) -> bool:
        """Whether ``batch`` can be packed with these."""
        return (
            self.records + batch.records <= self.most_records
            and self.size + len(batch.view) <= self.most_bytes
            and self.codec == batch.codec
            and (self.grain_ms is None or self._spans(batch) <= self.grain_ms)
        )

    def _spans(self, batch: RecordBatch) -> float:
        first = self.batches[0].first_timestamp
        return math.inf if first is None else batch.max_timestamp - first

    def add(self, batch: RecordBatch, following: int) -> None:
        """Add a batch, after which the position is ``following``."""
        self.batches.append(batch)
        self.records += batch.records
        self.size += len(batch.view)
        self.following = following


@dataclass(frozen=True, kw_only=True)
class PartitionSelection:
    """Wanted records of a partition: offsets before ``end``, timestamps in ``[from_ms, to_ms)``, matching ``rules``.

    ``source``: topic/partition, as written in records' marks; ``where`` names the partition in errors; ``routing``:
    distribution of records to target partitions, if any; ``grain_ms`` returns the maximum span of timestamps among
    records that are written together. ``epochs`` notes the leader epochs read.
    """

    end: int
    from_ms: int | None
    to_ms: int | None
    max_batch_bytes: int
    where: str
    rules: RecordRules = NO_RULES
    source: str = ""
    deduplicator: Deduplicator | None = None
    routing: Routing | None = None
    grain_ms: Grain = no_grain
    epochs: LeaderEpochs = field(default_factory=LeaderEpochs, compare=False)
    codecs: Sequence[int | None] = ()
    """By target partition, the codec that its topic stores, if it has one; empty if none has."""
    maximum_rate: MaximumRate | None = None
    """The limits for which batches are split."""
    select: Callable[[Ints], Mask] | None = None
    """Selects records by their offsets. The others count as if the partition didn't have them."""
    lists_offsets: bool = False
    """Whether to set `OutputBatch.offsets`. Routed batches never have them."""
    gaps: OffsetRanges = NO_OFFSETS
    """Offsets whose records count as if the partition didn't have them."""
    lists_passed_over: bool = False
    """Whether to set `OutputBatch.passed_over`. Only routed batches have it."""

    def output_batches(
        self,
        data: memoryview,
        position: int,
        aborted: Sequence[AbortedTransaction],
        piped: Mapping[int, Pipe] = NONE_PIPED,
    ) -> Iterator[OutputBatch]:
        """Batches to write from a Fetch response's ``data``, in order, starting at ``position``.

        ``aborted`` are the transactions that the response names; their records are left out. ``piped``: as in
        `split_batches`.

        Raises:
            CorruptBatchError: the bytes are damaged.
            RefusedError: a record is too large for the target.
        """
        batches = self._select_batches(data, position, aborted, piped)
        return batches if self.maximum_rate is None else set_pace_seconds(self.maximum_rate, batches)

    def _select_batches(
        self, data: memoryview, position: int, aborted: Sequence[AbortedTransaction], piped: Mapping[int, Pipe]
    ) -> Iterator[OutputBatch]:
        """Yield the batches to write. Many small batches take a faster path, which opens them in groups."""
        groups = None if aborted or piped else self._small(data, position)
        if groups is not None:
            for together, before, after in groups:
                yield from self._opener.output_batches(together, before, after)
            return
        batches = list(split_batches(data, self.where, piped))
        if batches:
            self.epochs.note_batches(data, batches[-1].view, self.end)
        yield from self._select_each(batches, position, aborted)

    def _select_each(
        self, batches: Sequence[RecordBatch], position: int, aborted: Sequence[AbortedTransaction]
    ) -> Iterator[OutputBatch]:
        """Decide for each batch whether to skip it, to pass it through, or to open it with its neighbours.

        Batches that have to be opened are collected in ``group``, which is processed when the next wanted batch doesn't
        fit into it or is passed through. A skipped batch only moves the position. With ``merge``, the batches are so
        small that they are repacked even if no rule requires it.
        """
        merge = _badly_batched(batches)
        group: _Group | None = None
        for batch, following, has_data in walk_batches(batches, position, self.end, aborted):
            is_wanted = has_data and not self._out_of_time(batch)
            is_whole = is_wanted and not (merge and len(batch.view) < _SMALL) and self._whole(batch, position)
            if group is not None and is_wanted and (is_whole or not group.takes(batch)):
                yield from self._open(group, merge=merge)
                group = None
            if is_whole:
                yield self._pass_through(batch, following)
            elif is_wanted:
                group = self._add_to_group(group, batch, position, following)
            elif group is None:
                yield OutputBatch(NOTHING, 0, following)
            else:
                group.following = following
            position = following
        if group is not None:
            yield from self._open(group, merge=merge)

    def _pass_through(self, batch: RecordBatch, following: int) -> OutputBatch:
        offsets = range(batch.base_offset, following) if self.lists_offsets else ()
        return OutputBatch(batch.view, batch.records, following, piped=batch.piped, offsets=offsets)

    def _add_to_group(self, group: _Group | None, batch: RecordBatch, position: int, following: int) -> _Group:
        """Add a batch to the group, or to a new one that starts at ``position``, and return that group."""
        if group is None:
            group = _Group(position, following, batch.codec, *self._together, self.grain_ms())
        batch.load(self.where)
        group.add(batch, following)
        return group

    @property
    def keeps_whole(self) -> bool:
        """Whether batches are copied unchanged and unread, except those at the edges of the range."""
        return self._changes_none and self.from_ms is None

    @property
    def _changes_none(self) -> bool:
        return self.rules is NO_RULES and self.routing is None and self.select is None and not self.gaps

    def groups(
        self, data: memoryview, position: int, aborted: Sequence[AbortedTransaction], without: frozenset[int]
    ) -> Iterator[tuple[Sequence[RecordBatch], int, int]]:
        """Yield groups of batches to be opened together, each with the positions before and after it.

        If no batch is needed, one empty group reports the new position. Batches from the producers ``without`` are
        skipped. Raises the same errors as `output_batches`.
        """
        batches = list(split_batches(data, self.where))
        group: _Group | None = None
        for batch, following, has_data in walk_batches(batches, position, self.end, aborted):
            if has_data and not self._out_of_time(batch) and batch.producer_id not in without:
                if group is not None and not group.takes(batch):
                    yield group.batches, group.position, position
                    group = None
                if group is None:
                    group = _Group(position, following, batch.codec, *self._together)
                group.add(batch, following)
            position = following
        yield (group.batches, group.position, position) if group is not None else ((), position, position)

    def opened(self, batches: Sequence[RecordBatch], position: int) -> tuple[RecordColumns, Mask]:
        """Records of batches, and those that are in range and pass the rules. Raises as `BatchOpener.opened`."""
        from sluice.kafka.records.columns import BatchColumns

        columns, _, wanted = self._opener.opened(BatchColumns.of(batches), position)
        return columns, wanted

    def opened_in_parts(self, batches: Sequence[RecordBatch], position: int) -> Iterator[tuple[RecordColumns, Mask]]:
        """Parse and select the records, in parts if they exceed the memory limit. Raises as `output_batches`."""
        from sluice.kafka.records.columns import TooMuchError

        try:
            part = self.opened(batches, position)
        except TooMuchError:
            middle = len(batches) // 2
            for some in (batches[:middle], batches[middle:]):
                yield from self.opened_in_parts(some, position)
        else:
            yield part

    def _out_of_time(self, batch: RecordBatch) -> bool:
        """Whether no record is in time. That is decided without opening the batch, and mostly by its header."""
        if self.lists_passed_over:  # the offsets of records that are out of time are listed when the batch is opened
            return False
        if self.from_ms is not None and batch.max_timestamp < self.from_ms:
            return True
        if self.to_ms is None or batch.max_timestamp < self.to_ms:
            return False
        if batch.records == 1 or batch.log_append_time:
            return True
        from sluice.kafka.records.compiled import has_no_record_before

        # A range by time is read to the end of the partition, so most of its batches may be of this kind.
        return has_no_record_before(batch, self.to_ms, self.where)

    def _whole(self, batch: RecordBatch, position: int) -> bool:
        """Whether the batch goes as it is, which its header shows, and the times of its records."""
        return (
            self._changes_none
            and batch.base_offset >= position
            and batch.next_offset <= self.end
            and batch.intact(self.max_batch_bytes)
            and (not self.codecs or choose_codec(batch.codec, self.codecs[0]) == batch.codec)
            and _fine(batch, self.grain_ms())
            and (self.maximum_rate is None or self.maximum_rate.allows_batch(batch.records, len(batch.view)))
            and self._all_in_time(batch)
        )

    def _all_in_time(self, batch: RecordBatch) -> bool:
        """Whether every record is in time. The header tells the latest; for the earliest, records are unpacked."""
        if self.to_ms is not None and batch.max_timestamp >= self.to_ms:
            return False
        if self.from_ms is None or batch.records == 1:
            return True
        from sluice.kafka.records.compiled import earliest_timestamp

        batch.load(self.where)
        first = earliest_timestamp(batch)
        return first is not None and first >= self.from_ms

    def _open(self, group: _Group, *, merge: bool) -> Iterator[OutputBatch]:
        from sluice.kafka.records.columns import BatchColumns

        together = BatchColumns.of(group.batches, whole=not merge)
        return self._opener.output_batches(together, group.position, group.following)

    def _small(self, data: memoryview, position: int) -> list[tuple[BatchColumns, int, int]] | None:
        """Groups of batches to be opened, if nearly all are small; None: each must be looked at."""
        if self.grain_ms() is not None or not has_small_batches(data, _FEW_BATCHES, _SMALL):
            return None
        from sluice.kafka.records.columns import OpeningLimits, small_batches

        return small_batches(
            data, position, self.end, OpeningLimits(*self._together, _FEW_RECORDS, _SMALL), self.epochs
        )

    @cached_property
    def _opener(self) -> BatchOpener:
        from sluice.worker.selection.decompress_and_repack import BatchOpener  # late, since it loads numpy

        return BatchOpener(
            end=self.end,
            from_ms=self.from_ms,
            to_ms=self.to_ms,
            rules=self.rules,
            limit=self.max_batch_bytes,
            where=self.where,
            source=self.source,
            deduplicator=self.deduplicator,
            routing=self.routing,
            grain_ms=self.grain_ms,
            codecs=self.codecs,
            maximum_rate=self.maximum_rate,
            select=self.select,
            lists_offsets=self.lists_offsets,
            gaps=self.gaps,
            lists_passed_over=self.lists_passed_over,
        )

    @property
    def _together(self) -> tuple[int, int]:
        """Number of records, and of bytes as fetched, that are opened together."""
        shares = min(self.routing.destinations, _MOST_SHARES) if self.routing is not None else 1
        fit = int(_UNPACKED_TOGETHER / self._opener.expansion.factor)
        return _OPENED_TOGETHER * shares, min(_BYTES_TOGETHER * max(1, shares // 2), fit)


def _fine(batch: RecordBatch, grain_ms: int | None) -> bool:
    """Whether its records may be written together."""
    return grain_ms is None or batch.span_ms <= grain_ms


def _badly_batched(batches: Sequence[RecordBatch]) -> bool:
    """Whether these batches are so small that records are better repacked, in larger ones."""
    count = len(batches)
    return (
        count > _FEW_BATCHES
        and sum(batch.records for batch in batches) < _FEW_RECORDS * count
        and sum(len(batch.view) for batch in batches) < _SMALL * count
    )
