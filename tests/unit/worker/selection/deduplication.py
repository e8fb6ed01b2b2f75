"""A selection that skips duplicates, and the first pass in which it learns the records."""

from collections.abc import Callable

from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import RecordRules

LIMIT = 10**6
NO_ONE: frozenset[int] = frozenset()


def selection(rules: RecordRules, end: int, deduplicator: Deduplicator | None = None) -> PartitionSelection:
    return PartitionSelection(
        end=end,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="t-3",
        rules=rules,
        source="t/3",
        deduplicator=deduplicator,
    )


def learn(chosen: PartitionSelection, data: bytes, position: int, take: Callable[..., None]) -> None:
    for batches, before, _ in chosen.groups(memoryview(bytearray(data)), position, (), NO_ONE):
        if batches:
            take(*chosen.opened(batches, before))
