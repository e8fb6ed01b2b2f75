"""A partition's timeline: exact where records were read, within 15 seconds in between, and otherwise unknown."""

import random

import pytest

from sluice.plan.group.lag import Lag, PartitionEnds, UnknownLag
from sluice.plan.group.offset_times import MOST_RUNS, RECHECK_MS, WAITING_MS, OffsetRun, Timeline

NOW = 1_000_000_000


def timeline(*runs: OffsetRun, start: int = 0, end: int = 10) -> Timeline:
    made = Timeline(PartitionEnds(start, end), NOW)
    for run in runs:
        made.record_runs([run])
    return made


def record(offset: int, time_ms: int) -> OffsetRun:
    return OffsetRun(offset, offset, offset + 1, time_ms, time_ms)


@pytest.mark.parametrize(
    ("position", "runs", "lag"),
    [
        (10, [], Lag(0, 0.0)),
        (4, [], Lag(6, None)),
        (4, [record(4, NOW - 1000)], Lag(6, 1.0)),
        (4, [record(4, NOW + 9000)], Lag(6, 0.0)),
        (4, [record(4, -1)], Lag(6, None, missing=UnknownLag.TIMESTAMP)),
        (4, [OffsetRun(4, 10, 10)], Lag(0, 0.0)),
        (4, [OffsetRun(4, 6, 6), OffsetRun(6, 10, 10)], Lag(0, 0.0)),
        (4, [OffsetRun(4, 6, 6)], Lag(4, None)),
        (4, [OffsetRun(4, 7, 9, NOW - 1000, NOW - 1000)], Lag(3, 1.0)),
        (None, [record(2, NOW - 1000)], Lag(8, 1.0)),
        (1, [record(2, NOW - 1000)], Lag(8, 1.0, in_range=False)),
        (11, [], Lag(None, None, in_range=False)),
    ],
)
def test_lag(position: int | None, runs: list[OffsetRun], lag: Lag) -> None:
    assert timeline(*runs, start=2).lag(position, NOW) == lag


@pytest.mark.parametrize("time_ms", [NOW - 86_400_000, NOW + 86_400_000, -1], ids=["earlier", "ahead", "undated"])
def test_a_record_whose_timestamp_is_far_from_its_arrival_is_as_old_as_it_has_waited(time_ms: int) -> None:
    known = timeline()
    known.record_ends(PartitionEnds(0, 12), 12, NOW + 15_000)
    known.record_runs([record(10, time_ms)])
    assert known.lag(10, NOW + 20_000) == Lag(2, 20.0, doubt=15.0)
    assert known.lag(10, NOW + 600_000).seconds == 600


def test_an_old_record_that_arrived_in_a_long_gap_between_scans_has_waited_since_it_was_seen() -> None:
    known = timeline()
    known.record_ends(PartitionEnds(0, 12), 12, NOW + 3_600_000)
    known.record_runs([record(10, NOW - 86_400_000)])
    assert known.lag(10, NOW + 3_900_000) == Lag(2, 315.0, doubt=15.0)


def test_a_record_that_was_there_first_and_is_dated_ahead_still_gets_older() -> None:
    assert timeline(record(4, NOW + 86_400_000)).lag(4, NOW + 600_000).seconds == 600


def test_an_age_between_records_that_are_far_apart_is_unknown_until_it_is_read() -> None:
    known = timeline(record(0, NOW - 100_000), record(9, NOW))
    assert known.lag(5, NOW).seconds is None
    assert known.choose_extra_offset([0, 5, 9], NOW, all_stand=False) == 5
    known.record_runs([record(5, NOW - 7000)])
    assert known.lag(5, NOW).seconds == 7
    assert known.choose_extra_offset([0, 5, 7, 9], NOW, all_stand=False) is None


def test_a_group_that_stands_before_unknown_offsets_is_read_although_its_age_is_known_well() -> None:
    known = timeline(record(8, NOW - 1000))
    assert known.choose_extra_offset([9], NOW, all_stand=False) is None
    known.finish_scan({9}, NOW)
    assert known.choose_offset({9, 10}, NOW) == known.choose_extra_offset([9], NOW, all_stand=False) == 9


def test_inside_an_open_transaction_only_a_group_that_stands_still_waits_for_it() -> None:
    known = timeline()
    known.record_ends(PartitionEnds(0, 10), 4, NOW)
    known.finish_scan({5, 6}, NOW)
    known.finish_scan({5, 7}, later := NOW + WAITING_MS)
    assert [known.lag(position, later).blocked for position in (5, 7)] == [True, False]
    known.record_ends(PartitionEnds(0, 11), 11, later)
    assert not known.lag(5, later).blocked


def test_records_of_an_open_transaction_are_read_again_when_it_has_ended() -> None:
    known = timeline()
    known.record_ends(PartitionEnds(0, 10), 4, NOW)
    known.record_runs([OffsetRun(4, 4, 10, NOW - 5000, NOW - 5000)])
    assert known.lag(4, NOW) == Lag(6, 5.0, blocked=True)
    assert not known.lag(5, NOW).blocked
    known.record_ends(PartitionEnds(0, 11), 11, NOW)
    assert known.choose_extra_offset([4], NOW, all_stand=True) == 4


def test_a_position_that_stands_still_is_read_again_for_compaction_after_ten_minutes() -> None:
    known = timeline(record(4, NOW))
    known.finish_scan({4}, NOW)
    assert known.choose_offset({4}, NOW) == 10
    known.finish_scan({4}, NOW + RECHECK_MS)
    assert known.choose_offset({4}, NOW) == 4
    known.record_runs([OffsetRun(4, 10, 10)])
    assert known.lag(4, NOW) == Lag(0, 0.0)


def test_reading_again_leaves_the_lag_of_two_idle_groups_behind_markers_as_it_is() -> None:
    # The offsets 3, 5 and 7 are markers of transactions.
    fetched = {at: [OffsetRun(at, at + 1, 7, NOW, NOW), OffsetRun(7, 8, 8)] for at in (3, 5)}
    known = timeline(*fetched[3], end=8)
    known.finish_scan({3, 5}, NOW + RECHECK_MS)
    known.record_runs(fetched[known.choose_offset({3, 5}, NOW)])
    assert [known.lag(position, NOW).records for position in (3, 5)] == [4, 3]
    assert known.choose_offset({3, 5}, NOW) == 8


def test_a_partition_that_lost_records_forgets_their_times() -> None:
    known = timeline(record(4, NOW))
    known.record_ends(PartitionEnds(0, 6), 6, NOW)
    assert known.lag(4, NOW).seconds is None


def test_memory_is_bounded_and_keeps_the_records_at_which_groups_stand() -> None:
    known = timeline(*(record(2 * at, NOW - 1000 * (500 - at)) for at in range(500)), end=1000)
    known.finish_scan({0, 402}, NOW)
    assert len(known._runs) <= MOST_RUNS
    assert known.lag(402, NOW) == Lag(598, 299.0)


@pytest.mark.parametrize("shift_ms", [0, 86_400_000], ids=["punctual", "backfill"])
@pytest.mark.parametrize("seed", range(3))
def test_ages_of_many_groups_behind_a_bursting_producer_are_within_15_seconds(seed: int, shift_ms: int) -> None:
    chance, times = random.Random(seed), [NOW - shift_ms]  # noqa: S311 - test data
    delays = [chance.randrange(300) for _ in range(30)]
    known, ends, more = timeline(end=1), [1], 0
    for second in range(1, 900):
        now = NOW + 1000 * second
        times += [now - shift_ms] * chance.choice((0,) * 12 + (1, 1, 200))
        ends.append(len(times))
        if second % 15:
            continue
        positions = {max(0, ends[max(0, second - delay)] - chance.randrange(3)) for delay in delays}
        offset: int | None = known.choose_offset(positions, now)
        known.record_ends(PartitionEnds(0, len(times)), len(times), now)
        while offset is not None:
            if offset < len(times):
                known.record_runs([record(offset, times[offset])])
            offset = known.choose_extra_offset(positions, now, all_stand=False)
            more += offset is not None and second > 400
        for position in positions - {len(times)}:
            lag = known.lag(position, now)
            truth = (now - times[position] - (shift_ms if position else 0)) / 1000
            assert lag.seconds == pytest.approx(truth, abs=15)
            assert lag.seconds is not None
            assert lag.seconds - lag.doubt <= truth + 0.001
        known.finish_scan(positions, now)
    assert shift_ms or more == 0
