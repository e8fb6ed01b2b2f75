"""How a range is said: back from now, from a snapshot, otherwise in single partitions; frozen once, known as said."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import ValidationError

from sluice.api.duration import milliseconds
from sluice.api.replay import ReplayJobSpec
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import ledger_key
from sluice.plan.replay.planning.frozen_plan import lookup_times, plan_replay, requested_range
from sluice.plan.replay.planning.range import AskedBounds
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, ranges, spec

PARTS = (("h", 3_600_000), ("m", 60_000), ("s", 1000), ("ms", 1))
BEFORE = Snapshot(
    name="before",
    group="g",
    taken_at="then",
    topic_ids={"source": "id-source"},
    positions={TopicPartition("source", 0): 250},
)


@given(st.lists(st.tuples(st.integers(0, 100), st.sampled_from(PARTS)), min_size=1, max_size=5))
def test_durations_are_read_as_go_reads_them(parts: list[tuple[int, tuple[str, int]]]) -> None:
    text = "".join(f"{number}{unit}" for number, (unit, _) in parts)
    assert milliseconds(text) == sum(number * size for number, (_, size) in parts)
    assert spec({"from": {"ago": text}}).source.range.from_.ago == text


@pytest.mark.parametrize("text", ["", "6", "d", "1.5d", "6h1d", "1d1d", "-6h", "6 h", "h", "6h "])
def test_what_is_no_duration_is_refused(text: str) -> None:
    with pytest.raises(ValidationError):
        spec({"from": {"ago": text}})


def test_ago_is_a_time_once_and_the_plan_says_which() -> None:
    asked = spec({"from": {"ago": "6h"}, "to": {"ago": "1h30m"}})
    plan = plan_replay(asked, [make_input(KEPT)], NOW + timedelta(microseconds=7)).plan
    assert plan is not None
    assert plan.from_time == datetime(2026, 11, 24, 6, tzinfo=UTC)
    assert plan.to_time == datetime(2026, 11, 24, 10, 30, tzinfo=UTC)
    assert [(p.start, p.end) for p in plan.partitions] == [(300, 900)]
    assert all(p.from_time is None for p in plan.partitions)


@pytest.mark.parametrize(
    "start",
    [
        {"ago": "999999999999999h"},
        {"time": "1970-01-01T00:00:00Z"},
        {"time": "1970-01-01T00:00:00+01:00"},
        {"time": "1969-12-31T23:59:59.999Z"},
        {"time": "0001-01-01T00:00:00Z"},
        {"time": "0001-01-01T00:00:00+01:00"},
    ],
)
def test_a_start_before_1970_is_the_first_record(start: dict[str, str]) -> None:
    asked = spec({"from": start})
    assert requested_range(asked, 0, NOW, {}) == AskedBounds()
    assert lookup_times(asked, requested_range(asked, 0, NOW, {})) == (None, None)
    assert ledger_key("ns", "job", asked)


def test_an_end_before_1970_is_looked_up_at_1970_before_which_kafka_knows_no_time() -> None:
    asked = spec({"to": {"time": "0001-01-01T00:00:00Z"}})
    assert lookup_times(asked, requested_range(asked, 0, NOW, {})) == (None, 0)


def key(range_: dict[str, Any]) -> str:
    return ledger_key("ns", "job", spec(range_))


def test_the_ledger_knows_a_range_as_it_is_said() -> None:
    assert key({"from": {"ago": "6h"}}) == key({"from": {"ago": "360m"}})
    assert key({"from": {"ago": "7d"}}) == key({"from": {"ago": "168h"}})
    assert key({"from": {"ago": "1d12h"}}) == key({"from": {"ago": "36h"}})
    own = {"overrides": [{"partition": 1, "from": {"offset": 3}}, {"partition": 0, "to": {"ago": "1h"}}]}
    turned = {"overrides": [{"partition": 0, "to": {"ago": "60m"}}, {"partition": 1, "from": {"offset": 3}}]}
    assert key(own) == key(turned)
    said = [{}, {"from": {"ago": "6h"}}, {"from": {"ago": "5h"}}, {"to": {"ago": "6h"}}, own]
    said += [{"from": {"snapshot": "a"}}, {"from": {"snapshot": "b"}}]
    assert len({key(one) for one in said}) == len(said)


def test_partitions_with_bounds_of_their_own() -> None:
    asked = spec(
        {
            "from": {"offset": 200},
            "to": {"offset": 400},
            "overrides": [{"partition": 1, "from": {"offset": 150}}, {"partition": 2, "to": {"at": "Latest"}}],
        }
    )
    planned = plan_replay(asked, [make_input(KEPT, KEPT, KEPT)], NOW)
    assert ranges(planned) == [(200, 400), (150, 400), (200, 900)]


def test_times_of_single_partitions_bind_their_records_alone() -> None:
    asked = spec({"from": {"ago": "6h"}, "overrides": [{"partition": 1, "from": {"offset": 150}}]})
    plan = plan_replay(asked, [make_input(KEPT, KEPT)], NOW).plan
    assert plan is not None
    assert plan.from_time is None
    assert [p.from_time for p in plan.partitions] == [datetime(2026, 11, 24, 6, tzinfo=UTC), None]
    assert [(p.start, p.end) for p in plan.partitions] == [(300, 900), (150, 900)]


def with_snapshot(range_: dict[str, Any], snapshot: Snapshot | None, partitions: int = 1) -> tuple[ReplayJobSpec, Any]:
    from dataclasses import replace

    known = {} if snapshot is None else {snapshot.name: snapshot}
    return spec(range_), [replace(make_input(*[KEPT] * partitions), snapshots=known)]


def test_from_where_a_group_was() -> None:
    assert ranges(plan_replay(*with_snapshot({"from": {"snapshot": "before"}}, BEFORE), NOW)) == [(250, 900)]
    assert ranges(plan_replay(*with_snapshot({"to": {"snapshot": "before"}}, BEFORE), NOW)) == [(100, 250)]


@pytest.mark.parametrize(
    ("range_", "snapshot", "partitions", "why"),
    [
        ({"from": {"snapshot": "before"}}, None, 1, "snapshot before doesn't exist in this namespace"),
        (
            {"from": {"snapshot": "before"}},
            Snapshot(
                name="before", group="g", taken_at="then", topic_ids={"source": "other"}, positions=BEFORE.positions
            ),
            1,
            "created again, or restored from an archive, after snapshot before",
        ),
        ({"from": {"snapshot": "before"}}, BEFORE, 2, "group g had no committed offset in partition 1 of source"),
        ({"overrides": [{"partition": 7, "from": {"offset": 1}}]}, None, 1, "partition 7 isn't replayed"),
    ],
)
def test_what_can_t_be_is_said(range_: dict[str, Any], snapshot: Snapshot | None, partitions: int, why: str) -> None:
    planned = plan_replay(*with_snapshot(range_, snapshot, partitions), NOW)
    assert planned.plan is None
    assert why in (planned.refusal or "")


def test_an_override_gives_a_bound_where_the_snapshot_has_none() -> None:
    asked = {"from": {"snapshot": "before"}, "overrides": [{"partition": 1, "from": {"offset": 500}}]}
    assert ranges(plan_replay(*with_snapshot(asked, BEFORE, 2), NOW)) == [(250, 900), (500, 900)]
