"""Turns what a Fetch returns into the contents of chunks: committed batches, whole and checked."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import CONTROL, TRANSACTIONAL, AbortedTransaction, RecordBatch, split_batches
from sluice.kafka.records.compiled import earliest_timestamp
from sluice.kafka.records.leader_epochs import UNKNOWN, LeaderEpochs, epoch_of
from sluice.kafka.records.records import control_type

CHUNK_BYTES: Final = 1024 * 1024
_ABORT: Final = 0


@dataclass(slots=True)
class BatchRun:
    """The committed batches of the offsets ``[first, end)``, in ``parts``. Other fields are as in a `Chunk`.

    ``has_holes``: compaction has removed some of these offsets.
    """

    first: int
    end: int
    parts: list[memoryview | bytes] = field(default_factory=list)
    size: int = 0
    records: int = 0
    min_ms: int = -1
    max_ms: int = -1
    epoch: int = UNKNOWN
    has_holes: bool = False

    def extend(self, following: BatchRun) -> None:
        """Add the run that begins where this one ends."""
        self.parts += following.parts
        self.end, self.epoch = following.end, following.epoch
        self.count(following.size, following.records, following.min_ms, following.max_ms)

    def count(self, size: int, records: int, min_ms: int, max_ms: int) -> None:
        """Add batches to the totals."""
        self.size += size
        self.records += records
        self.max_ms = max(self.max_ms, max_ms)
        if min_ms >= 0 and not 0 <= self.min_ms <= min_ms:
            self.min_ms = min_ms


def split_runs(
    data: memoryview,
    offset: int,
    end: int | None,
    aborted: Sequence[AbortedTransaction],
    where: str,
    epochs: LeaderEpochs | None,
) -> Iterator[BatchRun]:
    """Yield adjoining runs of about `CHUNK_BYTES`, from ``offset`` to ``end`` or to the last whole batch.

    ``epochs`` notes where leader epochs begin.

    Raises:
        CorruptBatchError: the first batch is damaged, or has an old format.
    """
    pending = sorted(aborted, key=lambda transaction: transaction.first_offset, reverse=True)
    aborting: set[int] = set()
    run = BatchRun(offset, offset)
    at = kept_from = 0

    def cut(until: int) -> None:
        if until > kept_from:
            run.parts.append(data[kept_from:until])

    try:
        for batch in split_batches(data, where):
            size, following = len(batch.view), batch.next_offset
            if end is not None and batch.base_offset >= end:
                run.has_holes |= run.end < end
                run.end = end
                break
            if run.size and run.size + size > CHUNK_BYTES:
                cut(at)
                yield run
                run, kept_from = BatchRun(run.end, run.end), at
            while pending and pending[-1].first_offset < following:
                aborting.add(pending.pop().producer_id)
            if following > run.end and _is_committed_data(batch, aborting):
                run.count(size, batch.records, _find_first_time(batch), batch.max_timestamp)
            else:
                cut(at)
                kept_from = at + size
            if following > run.end:
                run.has_holes |= batch.base_offset > run.end or not batch.dense
                if (epoch := epoch_of(batch.view)) != run.epoch and epochs is not None:
                    epochs.note_batches(batch.view, batch.view, following)
                run.end, run.epoch = following, epoch
            at += size
    except CorruptBatchError:
        if run.end == run.first:  # or else the sound batches before it come first
            raise
    cut(at)
    if run.end > run.first:
        yield run


def _is_committed_data(batch: RecordBatch, aborting: set[int]) -> bool:
    """Whether a batch is kept. A marker that aborts takes its producer out of ``aborting``."""
    if not batch.attributes & (CONTROL | TRANSACTIONAL):
        return batch.records > 0
    if is_abort_marker(batch):
        aborting.discard(batch.producer_id)
    return batch.records > 0 and not batch.control and batch.producer_id not in aborting


def is_abort_marker(batch: RecordBatch) -> bool:
    """Whether a batch aborts its producer's transaction."""
    return batch.control and batch.records > 0 and control_type(batch) == _ABORT


def _find_first_time(batch: RecordBatch) -> int:
    first = batch.first_timestamp
    if first is None:
        first = earliest_timestamp(batch)
    return batch.max_timestamp if first is None else first
