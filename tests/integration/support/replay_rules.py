"""The records that a replay must copy, derived from the documented rules without using Sluice's code."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from harness.replay_checks.copy_rules import change_headers, choose_partition, is_replayed, is_selected, keep_latest
from harness.scenarios.kafka import Content, Headers
from tests.integration.support.replay_cases import NAMESPACE, Bound, Case, End

SMALL: Final = 900_000
"""What lies behind a range's end is always read where it is no more than this (bytes)."""


@dataclass(frozen=True)
class Written:
    """A record of the source as its producer wrote it, and as the broker acknowledged it."""

    partition: int
    offset: int
    content: Content
    end: End

    @property
    def committed(self) -> bool:
        """Whether consumers get it. A transaction that is open during planning is committed afterwards."""
        return self.end in (End.PLAIN, End.COMMITTED, End.OPEN)

    @property
    def timestamp(self) -> int:
        return self.content[2]

    @property
    def key(self) -> bytes | None:
        return self.content[0]

    @property
    def value(self) -> bytes | None:
        return self.content[1]

    @property
    def headers(self) -> Headers:
        return self.content[3]

    @property
    def size(self) -> int:
        return len(self.content[1] or b"")


@dataclass(frozen=True)
class Source:
    """A source topic as it is when the replay is planned."""

    name: str
    records: Sequence[Written]
    first: Mapping[int, int]
    """First offset that is left, by partition."""
    era_ms: int


def in_range(case: Case, source: Source, record: Written) -> bool:
    """Whether a record belongs to the range."""
    number = record.partition
    if number not in case.wanted or not record.committed or record.offset < source.first.get(number, 0):
        return False
    start, end = case.bounds(number)

    def reached(bound: Bound) -> bool:
        return (record.offset if bound.by == "offset" else record.timestamp - source.era_ms) >= bound.value

    return (start is None or reached(start)) and not (end is not None and reached(end))


def expected(case: Case, source: Source, unread: Mapping[int, int], job: str) -> dict[int, list[Content]]:
    """What the target has to have of each source partition, in this order.

    ``unread``: the offsets by partition from which on the plan says that nothing is read.
    """
    taken: dict[int, list[Written]] = defaultdict(list)
    for record in source.records:
        read = record.offset < unread.get(record.partition, record.offset + 1)
        read = read and not (case.exclude_replayed and is_replayed(record))
        if read and in_range(case, source, record) and is_selected(case.select or {}, record):
            taken[record.partition].append(record)
    if (case.select or {}).get("latestPerKey"):
        taken = {number: keep_latest(records) for number, records in taken.items()}
    return {n: [copied(case, source.name, record, job) for record in records] for n, records in taken.items()}


def copied(case: Case, topic: str, record: Written, job: str) -> Content:
    """A record as it has to be in the target."""
    mark, place = f"{NAMESPACE}/{job}" if case.provenance else None, f"{topic}/{record.partition}/{record.offset}"
    return record.key, record.value, record.timestamp, change_headers(record.headers, case.headers or {}, mark, place)


def destination(case: Case, partition: int, key: bytes | None) -> int:
    """The target's partition of a record."""
    target = {"partition": 0} if case.partitioning == "Explicit" else {"partitioning": case.partitioning}
    return choose_partition(target, case.target_partitions, partition, key)


def unfair(case: Case, source: Source, unread: Mapping[int, int]) -> list[str]:
    """What is wrong with leaving partitions unread from some offsets on."""
    return [
        f"partition {number} is unread from {offset}, {why}"
        for number, offset in unread.items()
        for why in _unfair(case, source, number, offset)
    ]


def _unfair(case: Case, source: Source, number: int, offset: int) -> Iterator[str]:
    _, end = case.bounds(number)
    behind = [r for r in source.records if r.partition == number and r.offset >= offset]
    if end is None or end.by == "offset":
        yield "and its range doesn't end by time"
        return
    if case.read_to_end:
        yield "although readToEnd isn't false"
    if (size := sum(r.size for r in behind)) <= SMALL:
        yield f"with only {size} bytes behind it"
    late = [r for r in behind if r.timestamp - source.era_ms >= end.value + case.lateness * 1000]
    if len(late) < 2:
        yield f"and {len(late)} records there are late enough"
    seen = 0
    for record in behind:
        if seen < SMALL and in_range(case, source, record):
            yield f"and soon after it, at {record.offset}, is a record of the range"
            return
        seen += record.size
