"""Snapshots by name and by time: which one a Rewind or a replay takes, and which it refuses."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.choices import OnExpired
from sluice.api.group_snapshots import GroupSnapshotAt
from sluice.plan.group.snapshot import (
    Snapshot,
    SnapshotCause,
    make_snapshot_name,
    parse_snapshot_stem,
    snapshot_cause,
    snapshot_stem,
    snapshot_time,
)
from sluice.plan.group.snapshot_choice import NoSnapshot, describe_chosen_snapshot, find_snapshot_by_time
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import PlanResult, plan_replay
from sluice.plan.times import format_time
from tests.support.plan_warnings import warnings_of
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, ranges, spec

TEN = datetime(2026, 11, 24, 10, tzinfo=UTC)


def taken(minutes: float, offset: int = 250, group: str = "billing") -> Snapshot:
    time = TEN + timedelta(minutes=minutes)
    positions = {TopicPartition("source", 0): offset}
    return Snapshot(
        name=make_snapshot_name(group, time, SnapshotCause.SCHEDULE),
        group=group,
        taken_at=format_time(time),
        topic_ids={"source": "id-source"},
        positions=positions,
    )


AT_TEN = GroupSnapshotAt(group="billing", time=TEN)


@given(st.text(min_size=1, max_size=1000), st.sampled_from(sorted({*SnapshotCause} - {SnapshotCause.REWIND})))
def test_a_name_tells_group_time_and_cause_whatever_the_group_is_called(group: str, cause: SnapshotCause) -> None:
    name = make_snapshot_name(group, TEN, cause)
    assert (parse_snapshot_stem(name), snapshot_time(name), snapshot_cause(name)) == (snapshot_stem(group), TEN, cause)
    assert len(name) <= 320
    assert not set(name) & set("/@ ")
    assert snapshot_stem(group) != snapshot_stem(f"{group} ")


def test_the_last_one_before_the_time_is_taken_though_a_later_one_is_nearer() -> None:
    candidates = [taken(1), taken(-59), taken(-119), taken(-1, group="audit"), replace(taken(-2), name="a-1234abcd")]
    assert find_snapshot_by_time(AT_TEN, candidates, NOW) == taken(-59)
    assert describe_chosen_snapshot(taken(-59), TEN).text == (
        "snapshot billing-20261124t090100z is used for the offsets of group billing at 2026-11-24T10:00:00Z:"
        " it was taken 59 minutes"
        " earlier"
    )


def test_a_snapshot_from_exactly_the_time_is_taken_and_one_from_a_second_later_is_not() -> None:
    assert find_snapshot_by_time(AT_TEN, [taken(-5), taken(0), taken(1 / 60)], NOW) == taken(0)


def test_a_snapshot_may_be_exactly_as_old_as_within_allows() -> None:
    assert find_snapshot_by_time(AT_TEN, [taken(-120)], NOW) == taken(-120)
    assert isinstance(find_snapshot_by_time(AT_TEN, [taken(-120 - 1 / 60)], NOW), NoSnapshot)


def test_the_present_time_is_not_in_the_future() -> None:
    assert find_snapshot_by_time(AT_TEN, [taken(-5)], TEN) == taken(-5)


def test_the_snapshot_of_a_rewind_counts_and_the_plan_says_that_the_group_was_moved() -> None:
    before = replace(taken(-5), name="back-20261124t095500z-ab12")
    assert find_snapshot_by_time(AT_TEN, [taken(-59), before], NOW) == before
    assert "the Rewind's offsets are used" in describe_chosen_snapshot(replace(before, rewound=True), TEN).text


@pytest.mark.parametrize(
    ("candidates", "now", "why"),
    [
        ([], NOW, "group billing has no snapshot in this namespace"),
        ([taken(5)], NOW, "oldest snapshot of group billing is billing-20261124t100500z, which was taken 5 minutes"),
        ([taken(-121)], NOW, "2 hours 1 minute earlier, but snapshotAt.within allows only 2h"),
        ([taken(-5)], TEN - timedelta(minutes=1), "is in the future"),
    ],
)
def test_a_time_without_a_snapshot_near_is_refused(candidates: list[Snapshot], now: datetime, why: str) -> None:
    found = find_snapshot_by_time(AT_TEN, candidates, now)
    assert isinstance(found, NoSnapshot)
    assert why in found.why


def copy_from(found: Snapshot | NoSnapshot, **source: Any) -> PlanResult:
    asked = spec({"from": {"snapshotAt": AT_TEN.dump_non_defaults()}})
    asked = asked.model_copy(update={"source_": asked.source.model_copy(update=source)})
    return plan_replay(asked, [replace(make_input(KEPT), snapshots={AT_TEN: found})], NOW)


def test_a_copy_starts_where_the_group_was_and_its_plan_names_the_snapshot() -> None:
    planned = copy_from(taken(-1))
    assert ranges(planned) == [(250, 900)]
    assert planned.plan is not None
    assert describe_chosen_snapshot(taken(-1), TEN) in warnings_of(planned.plan)


def test_a_copy_is_refused_where_the_snapshot_would_mislead() -> None:
    assert copy_from(NoSnapshot("none is near")).refusal == "none is near"
    assert "created again" in (copy_from(replace(taken(-1), topic_ids={"source": "former"})).refusal or "")
    assert "(60 offsets in source-0)" in (copy_from(taken(-1, offset=40)).refusal or "")
    assert ranges(copy_from(taken(-1, offset=40), on_expired=OnExpired.SKIP)) == [(100, 900)]


def test_zone_and_tolerance_make_no_other_replay() -> None:
    def key(**at: str) -> str:
        return ledger_key("ns", "job", spec({"from": {"snapshotAt": {"group": "billing", **at}}}))

    assert key(time="2026-11-24T10:00:00Z") == key(time="2026-11-24T11:00:00+01:00", within="1d")
    assert key(time="2026-11-24T10:00:00Z") != key(time="2026-11-24T11:00:00Z")
