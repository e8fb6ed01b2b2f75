"""Where a group starts for a time, on partitions with markers, backfills, undated records and records dated ahead."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from harness.simulated_engine.world import World, spy_on
from harness.simulation.subjects.starts.rules import LogEntry, PartitionLog, list_broken_rules
from sluice.engine.group.start_by_time import starts_by_time
from sluice.kafka import offset_at_time
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.offset_at_time import DISORDER_MS, DeletedRecords, OlderRecords, TimeStart
from sluice.plan.warnings.start_warnings import warn_of_group_starts
from sluice.plan.warnings.warning_codes import list_texts
from tests.unit.engine.replay.planning.timed_logs import PLACE, make_log_world

DAY = 24 * DISORDER_MS
NOW = 400 * DAY
UNDATED = -1


async def find_start(world: World, since_ms: int) -> TimeStart:
    admin = await world.admin()
    return (await starts_by_time(admin, since_ms, {PLACE: world.log.end}, await admin.describe_topics()))[PLACE]


def describe(start: TimeStart, since_ms: int) -> str:
    warnings = warn_of_group_starts({PLACE: start}, datetime.fromtimestamp(since_ms / 1000, UTC), None)
    return "; ".join(list_texts(warnings))


def make_world(*entries: list[int] | None, segment: int) -> World:
    """A fetch ends with its segment, so small segments stand for a partition that is too large to be read at once."""
    world = make_log_world(*entries, now=NOW)
    world.log.segment_starts = [batch.base for batch in world.log.batches[::segment]] or [0]
    return world


SEGMENTS = pytest.mark.parametrize("segment", [1000, 7], ids=["one fetch", "many fetches"])


@SEGMENTS
async def test_markers_of_a_copy_are_passed_over(segment: int) -> None:
    world = make_world(*(entry for day in range(300) for entry in ([day * DAY], None)), segment=segment)
    assert await find_start(world, 200 * DAY) == await find_start(world, 200 * DAY - 1) == TimeStart(400)
    assert await find_start(world, 300 * DAY) == TimeStart(None), "all records are earlier, though the markers aren't"


async def test_where_a_marker_is_too_far_before_the_time_the_group_starts_early_and_learns_the_offset(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(offset_at_time, "_SCANS", 2)
    world = make_world(*(entry for day in range(300) for entry in ([day * DAY], None)), segment=10)
    assert await find_start(world, 200 * DAY) == TimeStart(30, older=OlderRecords(400, None, 0))


@SEGMENTS
async def test_the_group_starts_at_a_record_dated_ahead_and_learns_the_offset_that_avoids_it(segment: int) -> None:
    world = make_world([0], [NOW], *([day * DAY] for day in range(300)), segment=segment)
    start = await find_start(world, 200 * DAY)
    assert start == TimeStart(1, older=OlderRecords(202, NOW, 1))
    assert describe(start, 200 * DAY) == (
        "in orders-0, records aren't in timestamp order: the group starts at offset 1 (dated 1971-02-05T00:00:00Z, "
        "much later than the records that follow it), so it reads 201 offsets that include older records. To avoid "
        "that, rewind this partition to offset 202, which skips all of those offsets, although at least 1 record is "
        "dated at or after the requested time. If the group is before that offset, set spec.rewind.onlyForward"
    )


async def test_live_records_among_a_backfill_are_read_and_the_advice_counts_them() -> None:
    world = make_world(*(entry for _ in range(30) for entry in ([DAY] * 20, [NOW])), [NOW], segment=1000)
    assert await find_start(world, NOW - 1) == TimeStart(20, older=OlderRecords(629, NOW, 29))


@SEGMENTS
async def test_in_order_it_is_the_first_record_of_the_time(segment: int) -> None:
    world = make_world(*([day * DAY, day * DAY + 1] for day in range(300)), segment=segment)
    assert await find_start(world, 200 * DAY) == TimeStart(400)
    assert await find_start(world, 200 * DAY + 1) == TimeStart(401)
    assert await find_start(world, 0) == await find_start(world, -DAY) == TimeStart(0), "no record is earlier than 1970"


@SEGMENTS
async def test_the_group_starts_before_undated_records_that_may_be_of_the_time(segment: int) -> None:
    world = make_world(*[[DAY]] * 50, *[[UNDATED]] * 100, [NOW], segment=segment)
    assert await find_start(world, 2 * DAY) == TimeStart(50, has_undated=True)
    assert await find_start(make_world(*[[UNDATED]] * 20, segment=segment), DAY) == TimeStart(0, has_undated=True)


async def test_a_gap_that_compaction_has_left_is_no_undated_record() -> None:
    world = make_world(*[[DAY]] * 10, [NOW], segment=1000)
    del world.log.batches[5:10]
    assert await find_start(world, 2 * DAY) == TimeStart(10)


async def test_a_deleted_beginning_is_noticed_behind_a_gap_that_compaction_has_left() -> None:
    world = make_world(*[[NOW]] * 10, segment=1000)
    world.log.move_start(2, "DeleteRecords")
    del world.log.batches[:5]
    assert await find_start(world, DAY) == TimeStart(5, DeletedRecords(range(2), DAY))


BATCHES = st.lists(st.sampled_from([UNDATED, DAY, 10 * DAY - 1, 10 * DAY, 20 * DAY]), min_size=1, max_size=3)


@given(st.lists(st.none() | BATCHES, max_size=12), st.integers(0, 6), st.sampled_from([1, 2, 1000]))
async def test_any_partition_follows_the_rule(entries: list[list[int] | None], deleted: int, segment: int) -> None:
    world = make_world(*entries, segment=segment)
    logged = [LogEntry(r.offset, r.timestamp, batch.control) for batch in world.log.batches for r in batch.records]
    world.log.move_start(min(deleted, world.log.end), "DeleteRecords")
    start = await find_start(world, 10 * DAY)
    log, offset = (
        PartitionLog(str(PLACE), logged, world.log.start),
        world.log.end if start.offset is None else start.offset,
    )
    assert list(list_broken_rules(log, 10 * DAY, offset, describe(start, 10 * DAY))) == []


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([[DAY] * 50, [UNDATED] * 50, [NOW] * 50], TimeStart(50, has_undated=True)),
        ([[DAY] * 50, [DAY] * 25 + [NOW] * 25, [NOW] * 50], TimeStart(75)),
        ([[DAY] * 50, [NOW], [DAY] * 50, [NOW] * 50], TimeStart(50, older=OlderRecords(101, NOW, 1))),
    ],
    ids=["undated", "in order", "dated ahead"],
)
async def test_the_headers_of_batches_decide_after_other_partitions_have_used_up_the_records_that_are_read(
    monkeypatch: pytest.MonkeyPatch, entries: list[list[int]], expected: TimeStart
) -> None:
    monkeypatch.setattr(offset_at_time, "_RECORDS", 0)
    assert await find_start(make_world(*entries, segment=1000), 2 * DAY) == expected


async def test_a_start_before_1970_says_that_the_beginning_is_deleted() -> None:
    world = make_world(*[[DAY]] * 5, segment=1000)
    world.log.move_start(2, "DeleteRecords")
    assert await find_start(world, 0) == TimeStart(2, DeletedRecords(range(2)))


@pytest.mark.parametrize("first", [None, [NOW]], ids=["marker", "record dated ahead"])
@pytest.mark.parametrize("partitions", [2, 8])
async def test_partitions_share_the_bytes_that_are_scanned(
    monkeypatch: pytest.MonkeyPatch, first: list[int] | None, partitions: int
) -> None:
    monkeypatch.setattr(offset_at_time, "_SCANS", 4)
    world = make_world(first, [DAY], *[[NOW - 2]] * 20, [NOW], segment=2)
    for log in world.kafka.create_topic("wide", partitions).partitions:
        log.batches, log.end, log.segment_starts = world.log.batches, world.log.end, world.log.segment_starts
    admin = await world.admin()
    reads = spy_on(admin, "read_at")
    ends = {TopicPartition("wide", number): world.log.end for number in range(partitions)}
    await starts_by_time(admin, NOW - 1, ends, await admin.describe_topics())
    scans = [call.args[2] for call in reads.call_args_list if call.args[2] > offset_at_time._SAMPLE_BYTES]
    assert 0 < sum(scans) <= 4 * offset_at_time._SCAN_BYTES
