"""The batches of a Fetch response that have committed records: no markers, and no aborted transactions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from sluice.kafka.records.batch import CONTROL, TRANSACTIONAL, AbortedTransaction, RecordBatch
from sluice.kafka.records.records import control_type

_ABORT: Final = 0


def walk_batches(
    batches: Iterable[RecordBatch], position: int, end: int, aborted: Sequence[AbortedTransaction]
) -> Iterator[tuple[RecordBatch, int, bool]]:
    """Batches from ``position`` up to ``end``, the position after each, and whether it has committed records."""
    pending = sorted(aborted, key=lambda transaction: transaction.first_offset, reverse=True)
    open_aborted: set[int] = set()
    for batch in batches:
        following = batch.next_offset
        if following <= position:
            continue
        if batch.base_offset >= end:
            yield batch, end, False
            return
        while pending and pending[-1].first_offset < following:
            open_aborted.add(pending.pop().producer_id)
        has_data = batch.records > 0
        if batch.attributes & (CONTROL | TRANSACTIONAL):
            if batch.control and has_data and control_type(batch) == _ABORT:
                open_aborted.discard(batch.producer_id)
            has_data = has_data and not batch.control and batch.producer_id not in open_aborted
        yield batch, min(following, end), has_data
