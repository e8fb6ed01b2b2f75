"""Turns a Fetch response into the contents of chunks, which are complete and verified batches of committed records."""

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
    """Split the fetched ``data`` into adjoining runs of about `CHUNK_BYTES`, which contain only committed batches.

    The runs cover the offsets from ``offset`` to ``end``, or to the last whole batch if that comes first or ``end`` is
    None. ``where`` identifies the partition in errors. ``epochs``, if given, is updated with the offsets at which
    leader epochs start.

    Raise `CorruptBatchError` if the first batch is damaged, or has an old format.
    """
    builder = _RunBuilder(data, offset, aborted, epochs)
    try:
        for batch in split_batches(data, where):
            run = builder.run
            if end is not None and batch.base_offset >= end:
                run.has_holes |= run.end < end
                run.end = end
                break
            size = len(batch.view)
            if run.size and run.size + size > CHUNK_BYTES:
                yield builder.finish_run()
            builder.add(batch, size)
    except CorruptBatchError:
        if builder.run.end == builder.run.first:  # otherwise the sound batches before it are returned first
            raise
    last_run = builder.finish_run()
    if last_run.end > last_run.first:
        yield last_run


class _RunBuilder:
    """Collects the batches of fetched ``data`` in runs. Adjoining batches that are kept become one part of the run."""

    def __init__(
        self, data: memoryview, offset: int, aborted: Sequence[AbortedTransaction], epochs: LeaderEpochs | None
    ) -> None:
        self.run = BatchRun(offset, offset)
        self._data = data
        self._epochs = epochs
        self._pending = sorted(aborted, key=lambda transaction: transaction.first_offset, reverse=True)
        """The aborted transactions that haven't started yet, with the next one at the end."""
        self._aborting: set[int] = set()
        """The producers whose current transaction will be aborted."""
        self._part_start = 0
        self._part_end = 0

    def add(self, batch: RecordBatch, size: int) -> None:
        """Add the next batch of ``data`` to the run, or only its offsets if it has no committed records."""
        run = self.run
        following = batch.next_offset
        while self._pending and self._pending[-1].first_offset < following:
            self._aborting.add(self._pending.pop().producer_id)
        # The batch lies before the requested offset.
        if following <= run.end:
            self._end_part(skipped=size)
            return
        if _is_committed_data(batch, self._aborting):
            first_ms = batch.first_timestamp
            if first_ms is None:
                first_ms = _find_earliest_time(batch)
            run.count(size, batch.records, first_ms, batch.max_timestamp)
            self._part_end += size
        else:
            self._end_part(skipped=size)
        # Offsets that are missing before or within the batch were removed by compaction.
        run.has_holes |= batch.base_offset > run.end or not batch.dense
        epoch = epoch_of(batch.view)
        if epoch != run.epoch and self._epochs is not None:
            self._epochs.note_batches(batch.view, batch.view, following)
        run.end = following
        run.epoch = epoch

    def finish_run(self) -> BatchRun:
        """Return the current run, and start a new one at its end."""
        self._end_part(skipped=0)
        finished = self.run
        self.run = BatchRun(finished.end, finished.end)
        return finished

    def _end_part(self, skipped: int) -> None:
        """Add the kept bytes to the run, and start the next part after the ``skipped`` bytes."""
        if self._part_end > self._part_start:
            self.run.parts.append(self._data[self._part_start : self._part_end])
        self._part_end += skipped
        self._part_start = self._part_end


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


def _find_earliest_time(batch: RecordBatch) -> int:
    """The earliest timestamp among a batch's records, for a batch whose header doesn't have the first one."""
    earliest = earliest_timestamp(batch)
    return batch.max_timestamp if earliest is None else earliest
