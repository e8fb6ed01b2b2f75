"""The batches of a Fetch response that have committed records: no markers, and no aborted transactions."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from sluice.kafka.records.batch import CONTROL, TRANSACTIONAL, AbortedTransaction, RecordBatch
from sluice.kafka.records.records import control_type

_ABORT: Final = 0


def walk_batches(
    batches: Iterable[RecordBatch], position: int, end: int, aborted: Sequence[AbortedTransaction]
) -> Iterator[tuple[RecordBatch, int, bool]]:
    """Yield each batch from ``position`` up to ``end``, the position after it, and whether it has committed records.

    As in Kafka's consumer, a producer's transactional batches count as aborted from the first offset of an
    ``aborted`` transaction until the producer's next abort marker.
    """
    pending = sorted(aborted, key=lambda transaction: transaction.first_offset, reverse=True)
    aborting_producers: set[int] = set()
    for batch in batches:
        next_offset = batch.next_offset
        if batch.base_offset >= end and next_offset > position:
            yield batch, end, False
            return
        while pending and pending[-1].first_offset < next_offset:
            aborting_producers.add(pending.pop().producer_id)
        has_data = batch.records > 0
        if batch.attributes & (CONTROL | TRANSACTIONAL):
            if batch.control and has_data and control_type(batch) == _ABORT:
                aborting_producers.discard(batch.producer_id)
            has_data = has_data and not batch.control and batch.producer_id not in aborting_producers
        # A response may be walked again from a later position, and a marker before that still ends its transaction.
        if next_offset > position:
            yield batch, min(next_offset, end), has_data
