"""A range that comes to less than was asked for, or to nothing, says so in the plan."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from sluice.plan.replay.planning import range_warnings as sentences
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.plan_input import SourcePartition
from sluice.plan.replay.planning.range_end import RangeTail
from sluice.plan.replay.planning.range_warnings import describe_unread_offsets, explain_empty_plan
from sluice.plan.times import round_to_ms
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from tests.support.plan_warnings import warnings_of
from tests.unit.plan.replay.planning.plan_inputs import NOW, make_input, spec

FULL = SourcePartition(earliest=0, stable=1000, latest=1000)
DAY = {"from": {"time": "2026-12-22T00:00:00Z"}, "to": {"time": "2026-12-23T00:00:00Z"}, "readToEnd": False}
END = round_to_ms(datetime(2026, 12, 23, tzinfo=UTC))


def warnings(range_: Mapping[str, Any], *partitions: SourcePartition) -> list[ReplayWarning]:
    plan = plan_replay(spec(range_), [make_input(*partitions)], NOW).plan
    assert plan is not None
    return warnings_of(plan)


@pytest.mark.parametrize(
    ("range_", "partition", "reason"),
    [
        ({"from": {"time": "2062-12-01T00:00:00Z"}}, FULL, "every record is earlier than 2062-12-01T00:00:00Z"),
        (
            {"from": {"ago": "24h"}},
            replace(FULL, first_ms=1_700_000_000),
            "its producer seems to write timestamps in seconds",
        ),
        ({"from": {"offset": 5000}}, FULL, "it starts at offset 5000, but the partition ends at offset 1000"),
        ({"to": {"offset": 5}}, replace(FULL, earliest=10), "it ends at offset 5, but the oldest remaining record"),
        (
            DAY,
            replace(FULL, from_time=10, tail=RangeTail(10, certain=True)),
            "no record has a timestamp at or after 2026-12-22",
        ),
        (
            DAY,
            replace(FULL, from_time=10, tail=RangeTail(10, next_ms=END)),
            "2026-12-23T00:00:00Z, among the records that Sluice checked",
        ),
        ({}, replace(FULL, earliest=1000), "topic source is empty in the selected partitions"),
    ],
)
def test_an_empty_range_says_why(range_: Mapping[str, Any], partition: SourcePartition, reason: str) -> None:
    plan = plan_replay(spec(range_), [make_input(partition)], NOW).plan
    assert plan is not None
    assert reason in (explain_empty_plan(plan) or "")


@pytest.mark.parametrize(
    ("offset", "time"),
    [
        (1_700_000_000_000, "2023-11-14T22:13:20Z"),
        (1_700_000_000, "2023-11-14T22:13:20Z"),
        (20_240_201, "2024-02-01T00:00:00Z"),
    ],
)
def test_a_time_written_as_an_offset_is_told_with_the_way_to_write_it(offset: int, time: str) -> None:
    for bound in ("from", "to"):
        expected = sentences.warn_of_time_as_offset(bound, offset, datetime.fromisoformat(time))
        assert expected in warnings({bound: {"offset": offset}}, FULL)
    there = replace(FULL, stable=offset + 1, latest=offset + 1)
    assert warnings({"from": {"offset": offset}}, there) == []


def test_partitions_that_have_records_and_give_none_are_named() -> None:
    found = warnings(
        {"from": {"offset": 500}},
        FULL,
        replace(FULL, stable=300, latest=300),
        SourcePartition(earliest=0, stable=0, latest=0),
    )
    assert found == [sentences.warn_of_empty_partitions([1])]


def test_an_end_at_a_record_dated_ahead_is_told_and_an_ordinary_one_is_not() -> None:
    ordinary = replace(FULL, from_time=0, tail=RangeTail(10, next_ms=END + 3_600_000))
    assert [warning.code for warning in warnings(DAY, ordinary)] == [WarningCode.END_NOT_REACHED]
    ahead = warnings(DAY, replace(ordinary, tail=RangeTail(10, next_ms=END + 400 * 86_400_000)))
    assert sentences.warn_of_far_next_record(0, 10, timedelta(days=400), more_partitions=0) in ahead


def test_what_was_not_read_is_told_briefly_when_the_replay_is_done() -> None:
    looked_at = replace(FULL, from_time=0, tail=RangeTail(10, next_ms=END))
    plan = plan_replay(spec(DAY), [make_input(looked_at, looked_at, FULL)], NOW).plan
    assert plan is not None
    assert describe_unread_offsets(plan) == (
        "reading stops at offset 10 of partition 0, and before the end of 1 more partition, because the records that "
        "Sluice sampled after that point are all later than 2026-12-23T00:00:00Z. To check every remaining record for "
        "late arrivals, set spec.source.range.readToEnd to true. If the replay has already started, also increase "
        "latenessSeconds"
    )
    whole = plan_replay(spec(DAY), [make_input(replace(looked_at, tail=RangeTail(10, certain=True)))], NOW).plan
    assert whole is not None
    assert describe_unread_offsets(whole) is None


def test_a_long_read_because_of_the_order_of_records_says_so() -> None:
    long = replace(
        FULL, stable=5_000_000, latest=5_000_000, from_time=0, tail=RangeTail(5_000_000, early=(4_000_000, 0))
    )
    assert sentences.warn_of_long_read(0, 5_000_000, 4_000_000, 0, more_partitions=0) in warnings(DAY, long)
