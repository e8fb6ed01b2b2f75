"""Fetched batches as runs: markers, aborted and compacted records are nothing to read."""

from collections.abc import Sequence

from kafka.record.default_records import DefaultRecordBatchBuilder

from sluice.engine.group.lag_meter import read_runs
from sluice.kafka.admin.samples import PartitionSample
from sluice.kafka.records.batch import CONTROL, TRANSACTIONAL
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.group.offset_times import OffsetRun
from tests.unit.engine.group.batch_headers import header

MARKER = CONTROL | TRANSACTIONAL


def runs(position: int, *batches: bytes, aborted: Sequence[tuple[int, int]] = (), most: int = 9) -> list[OffsetRun]:
    return read_runs(
        PartitionSample(PartitionEnds(0, 99), 99, b"".join(batches), aborted, crowded=False), position, most
    ).runs


def with_records(times: dict[int, int]) -> bytes:
    builder = DefaultRecordBatchBuilder(2, 1, False, -1, -1, -1, 10_000)
    for offset, time_ms in times.items():
        builder.append(offset, time_ms, b"key", b"value", [])
    return bytes(builder.build())


def test_markers_aborted_records_and_emptied_batches_are_nothing_to_read() -> None:
    batches = header(4, 4, 1, MARKER, 7), header(5, 8, 1, TRANSACTIONAL, 7), header(9, 9, 1, MARKER, 7)
    assert runs(4, *batches, header(20, 29, 1, empty=True), aborted=[(7, 5)]) == [OffsetRun(4, 30, 30)]


def test_a_producer_is_read_again_after_its_abort_and_others_meanwhile() -> None:
    aborted, other = header(0, 1, 1000, TRANSACTIONAL, 7), header(2, 2, 5000, TRANSACTIONAL, 8)
    again = header(4, 5, 9000, TRANSACTIONAL, 7)
    assert runs(0, aborted, other, header(3, 3, 1, MARKER, 7), again, aborted=[(7, 0)]) == [
        OffsetRun(0, 2, 3, 5000, 5000),
        OffsetRun(3, 4, 6, 9000, 9000),
    ]


def test_a_batch_that_spans_time_or_was_thinned_is_opened() -> None:
    assert runs(1, with_records({0: 1000, 1: 60_000, 2: 60_500})) == [OffsetRun(1, 1, 3, 60_000, 60_500)]
    assert runs(1, with_records({0: 1000, 5: 1001})) == [OffsetRun(1, 5, 6, 1001, 1001)]


def test_only_some_batches_after_the_wanted_one_are_read() -> None:
    assert len(runs(0, *(header(at, at, 5000 * at) for at in range(50)), most=3)) == 4


def test_a_cut_or_damaged_batch_ends_the_runs() -> None:
    whole = header(0, 0, 1000)
    assert runs(0, whole, header(1, 1, 9000)[:30]) == runs(0, whole, header(1, 1, 9000)[:-1] + b"x") == runs(0, whole)
