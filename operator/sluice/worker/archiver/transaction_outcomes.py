"""Follows the transaction markers of one partition, behind its oldest open transaction.

Only a ``read_uncommitted`` Fetch returns these records, and it doesn't report which of them were aborted.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from sluice.kafka.records.batch import AbortedTransaction, RecordBatch
from sluice.worker.archiver.batches import is_abort_marker


class _EndedByAbort(NamedTuple):
    transaction: AbortedTransaction
    marker: int


@dataclass(slots=True)
class TransactionOutcomes:
    """The state of the transactions in the offsets below ``scanned``.

    Attributes:
        open: the first offset of each open transaction that the archive doesn't have, by producer id.
        uncopied: the lowest offset from which there may be committed records that the caller hasn't copied.
        committed_end: no committed record is known from this offset on.
    """

    scanned: int
    open: dict[int, int] = field(default_factory=dict)
    uncopied: int | None = None
    committed_end: int = 0
    _aborted: list[_EndedByAbort] = field(default_factory=list)

    def add(self, batch: RecordBatch) -> None:
        """Note the partition's next batch."""
        if batch.next_offset <= self.scanned:
            return
        self.scanned = batch.next_offset
        if batch.control:
            self._end_transaction(batch)
        elif batch.transactional:
            self.open.setdefault(batch.producer_id, batch.base_offset)
        elif batch.records:
            self._note_committed(batch.base_offset)

    def _end_transaction(self, marker: RecordBatch) -> None:
        first = self.open.pop(marker.producer_id, None)
        if first is None:  # Kafka may write a marker more than once
            return
        if is_abort_marker(marker):
            self._aborted.append(_EndedByAbort(AbortedTransaction(marker.producer_id, first), marker.base_offset))
        else:
            self._note_committed(first)

    def _note_committed(self, first: int) -> None:
        self.uncopied = first if self.uncopied is None else min(self.uncopied, first)
        self.committed_end = self.scanned

    def note_copied(self, end: int) -> None:
        """Note that the caller has all committed records below this offset."""
        if self.uncopied is not None:
            self.uncopied = max(self.uncopied, end) if end < self.committed_end else None

    def forget_before(self, start: int) -> None:
        """Forget the offsets that the archive has now."""
        self.note_copied(start)
        self.open = {producer: max(first, start) for producer, first in self.open.items()}
        self._aborted = [ended for ended in self._aborted if ended.marker >= start]

    def list_uncommitted(self, offset: int) -> list[AbortedTransaction]:
        """The transactions whose batches a read from this offset has to leave out."""
        aborted = [ended.transaction for ended in self._aborted if ended.marker >= offset]
        return aborted + [AbortedTransaction(producer, first) for producer, first in self.open.items()]
