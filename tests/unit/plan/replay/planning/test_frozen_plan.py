"""Plans of replays: the frozen range, who copies what, what is refused, and what one should know."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.replay import ReplayJobSpec
from sluice.plan.kafka_types import TopicPartition, TransactionDescription
from sluice.plan.records.record_expiry import TopicExpiry
from sluice.plan.replay.ledger_key import ledger_key, run_name
from sluice.plan.replay.parallelism_change import assign_shards
from sluice.plan.replay.planning import target_warnings
from sluice.plan.replay.planning.frozen_plan import empty_plan, lookup_times, plan_replay, requested_range
from sluice.plan.replay.planning.plan_input import OpenTransaction, PlanInput, SourcePartition
from sluice.plan.replay.planning.range_end import RangeTail
from sluice.plan.replay.planning.range_warnings import (
    describe_curtailed_range,
    describe_short_retention,
    warn_of_future_end,
)
from sluice.plan.replay.planning.target_retention import warn_of_short_retention
from sluice.plan.warnings.stored_warnings import with_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from tests.support.plan_warnings import codes_of, warnings_of
from tests.unit.plan.replay.planning.plan_inputs import KEPT, NOW, make_input, ranges, spec

OLD = int(datetime(2013, 2, 1, tzinfo=UTC).timestamp() * 1000)


@pytest.mark.parametrize(
    ("range_", "expected"),
    [
        ({}, (100, 900)),
        ({"from": {"offset": 200}, "to": {"offset": 400}}, (200, 400)),
        ({"from": {"offset": 5}, "to": {"offset": 5000}}, (100, 900)),
        ({"from": {"offset": 950}}, (900, 900)),
        ({"to": {"offset": 50}}, (100, 100)),
        ({"from": {"time": "2013-01-01T00:00:00Z"}, "to": {"time": "2013-02-01T00:00:00Z"}}, (300, 900)),
        ({"from": {"time": "2013-01-01T00:00:00Z"}}, (300, 900)),
    ],
)
def test_the_range_becomes_offsets_that_exist(range_: Mapping[str, Any], expected: tuple[int, int]) -> None:
    assert ranges(plan_replay(spec(range_), [make_input(KEPT)], NOW)) == [expected]


def test_no_record_that_late_means_nothing_from_there_and_all_until_there() -> None:
    late = replace(KEPT, from_time=None, tail=None)
    start = {"from": {"time": "2030-01-01T00:00:00Z"}}
    end = {"to": {"time": "2030-01-01T00:00:00Z"}}
    assert ranges(plan_replay(spec(start), [make_input(late)], NOW)) == [(900, 900)]
    assert ranges(plan_replay(spec(end), [make_input(late)], NOW)) == [(100, 900)]


def test_the_plan_says_from_where_on_nothing_is_read_because_of_a_time() -> None:
    until = {"to": {"time": "2013-02-01T00:00:00Z"}, "readToEnd": False}

    def unread(range_: Mapping[str, Any], partition: SourcePartition = KEPT) -> list[int | None]:
        plan = plan_replay(spec(range_), [make_input(partition)], NOW).plan
        assert plan is not None
        return [p.unread_from for p in plan.partitions]

    assert unread(until) == [700]
    assert unread(until, replace(KEPT, tail=None)) == [None], "it is read to its end"
    assert unread({"to": {"offset": 700}}) == [None], "this is where the spec ends it"


def test_with_read_to_end_no_offset_is_looked_up_for_the_end() -> None:
    said = spec({"to": {"time": "2013-02-01T00:00:00Z"}, "readToEnd": True})
    assert lookup_times(said, requested_range(said, 0, NOW, {})) == (None, None)


def test_read_to_end_is_another_replay_only_where_a_time_ends_the_range() -> None:
    by_time, by_offset = {"to": {"time": "2013-02-01T00:00:00Z"}}, {"to": {"offset": 700}}
    key = {name: ledger_key("ns", "job", spec(range_)) for name, range_ in (("time", by_time), ("offset", by_offset))}
    assert ledger_key("ns", "job", spec({**by_time, "readToEnd": True})) != key["time"]
    assert ledger_key("ns", "job", spec({**by_offset, "readToEnd": True})) == key["offset"]


@given(
    st.integers(0, 50),
    st.integers(0, 50),
    st.integers(0, 50),
    st.none() | st.integers(0, 120),
    st.none() | st.integers(0, 120),
)
def test_ranges_never_turn_around_nor_leave_the_partition(
    earliest: int, kept: int, pending: int, start: int | None, end: int | None
) -> None:
    partition = SourcePartition(earliest=earliest, stable=earliest + kept, latest=earliest + kept + pending)
    asked: dict[str, Any] = {}
    if start is not None:
        asked["from"] = {"offset": start}
    if end is not None and end >= (start or 0):
        asked["to"] = {"offset": end}
    ((low, high),) = ranges(plan_replay(spec(asked), [make_input(partition)], NOW))
    assert partition.earliest <= low <= high <= partition.latest


def test_late_records_are_looked_for_beyond_the_end() -> None:
    late = spec({"to": {"time": "2013-01-01T00:00:00Z"}, "latenessSeconds": 60})
    found = lookup_times(late, requested_range(late, 0, NOW, {}))
    assert found == (None, int(datetime(2013, 1, 1, tzinfo=UTC).timestamp() * 1000) + 60_000)


@given(st.dictionaries(st.integers(0, 50), st.integers(0, 1000), max_size=30), st.integers(1, 10))
def test_shares_are_even_and_nobody_is_idle(sizes: dict[int, int], workers: int) -> None:
    shards = assign_shards(sizes, workers)
    assert set(shards) == set(sizes)
    loads: dict[int, int] = {}
    for number, shard in shards.items():
        loads[shard] = loads.get(shard, 0) + sizes[number]
    busy = [load for load in loads.values() if load]
    assert sorted(loads) == list(range(len(loads)))
    if busy:
        assert len(busy) == min(workers, sum(size > 0 for size in sizes.values()))
        assert max(busy) - min(busy) <= max(sizes.values())


def test_too_few_partitions_in_the_target_are_refused() -> None:
    planned = plan_replay(spec(), [make_input(KEPT, KEPT, target_partitions=1)], NOW)
    assert planned.refusal is not None
    assert "at least 2" in planned.refusal


def test_partitions_that_the_source_has_not_are_refused() -> None:
    planned = plan_replay(spec({"partitions": [0, 9]}), [make_input(KEPT)], NOW)
    assert planned.refusal is not None
    assert "no partition 9" in planned.refusal


@pytest.mark.parametrize("name", ["sluice-replay-ledger", "__consumer_offsets"])
def test_nothing_is_replayed_into_topics_of_kafka_and_sluice(name: str) -> None:
    planned = plan_replay(spec(target={"topic": name}, ordering="AcceptReordering"), [make_input(KEPT)], NOW)
    assert planned.refusal is not None
    assert "another target" in planned.refusal


def test_old_values_never_come_after_those_of_an_active_producer_unasked() -> None:
    seen = replace(make_input(KEPT), target_writers=("producer 5 in partition 0",))
    refused = plan_replay(spec(), [seen], NOW)
    assert refused.plan is None
    assert "AcceptReordering" in (refused.refusal or "")
    assert plan_replay(spec(ordering="AcceptReordering"), [seen], NOW).plan is not None


@pytest.mark.parametrize(
    ("seen", "warning"),
    [
        (
            make_input(replace(KEPT, oldest_ms=OLD), message_timestamp_before_max_ms="1000"),
            target_warnings.warn_of_old_timestamps("target", "2013-02-01", "message.timestamp.before.max.ms"),
        ),
        (
            make_input(replace(KEPT, oldest_ms=OLD), message_timestamp_difference_max_ms="1000"),
            target_warnings.warn_of_old_timestamps("target", "2013-02-01", "message.timestamp.difference.max.ms"),
        ),
        (
            replace(make_input(replace(KEPT, oldest_ms=OLD)), target_keep_ms=1000),
            target_warnings.warn_of_deletion_when_consumed("target", "2013-02-01", 1000),
        ),
        (make_input(KEPT, compression_type="zstd"), target_warnings.warn_of_recompression("target", "zstd")),
        (
            make_input(KEPT, message_timestamp_type="LogAppendTime"),
            target_warnings.warn_of_replaced_timestamps("target"),
        ),
    ],
)
def test_what_to_know_before_it_runs(seen: PlanInput, warning: ReplayWarning) -> None:
    plan = plan_replay(spec(), [seen], NOW).plan
    assert plan is not None
    assert warnings_of(plan) == [warning]


def test_a_plan_stores_its_warnings_in_the_order_of_their_weight() -> None:
    config = {"compression_type": "zstd", "message_timestamp_type": "LogAppendTime"}
    seen = make_input(replace(KEPT, oldest_ms=OLD), message_timestamp_before_max_ms="1000", **config)
    seen = replace(seen, target_keep_ms=1000)
    plan = plan_replay(spec(select={"key": {"exact": ["a"]}}), [seen], NOW).plan
    assert plan is not None
    assert plan.warning_codes == [
        "DeletedWhenConsumed",
        "TimestampsReplaced",
        "TimestampsRejected",
        "KeylessSkipped",
        "Recompressed",
    ]


@pytest.mark.parametrize(
    ("select", "warned"),
    [
        (None, True),
        ({"headers": [{"name": "a"}]}, True),
        ({"key": {"regex": ".*"}}, False),
        ({"latestPerKey": True}, False),
    ],
)
def test_a_compacted_target_refuses_records_without_a_key_unless_they_are_left_out(select: Any, warned: bool) -> None:
    asked = spec(ordering="AcceptReordering", **({} if select is None else {"select": select}))
    plan = plan_replay(asked, [make_input(KEPT, cleanup_policy="compact")], NOW).plan
    assert plan is not None
    assert (WarningCode.KEYS_REQUIRED in codes_of(plan)) is warned


@pytest.mark.parametrize(("first", "warned"), [(100, True), (0, False)])
def test_a_range_that_reaches_further_back_than_retention_says_so(first: int, warned: bool) -> None:
    """A partition that has all that there ever was may begin later than was asked for, too."""
    kept = [replace(KEPT, earliest=first, from_time=first), KEPT]
    plan = plan_replay(spec({"from": {"ago": "720h"}}), [make_input(*kept)], NOW).plan
    assert plan is not None
    assert codes_of(plan) == ([WarningCode.START_DELETED] if warned else [])


def test_a_range_that_ends_in_the_future_ends_now() -> None:
    later = NOW + timedelta(hours=1)
    plan = plan_replay(spec({"to": {"time": later.isoformat()}}), [make_input(KEPT)], NOW).plan
    assert plan is not None
    assert warnings_of(plan) == [warn_of_future_end(later)]


def held_back(*by: OpenTransaction) -> str:
    """What is said of a partition that open transactions hold back."""
    plan = plan_replay(spec(), [replace(make_input(replace(KEPT, latest=950)), open_transactions=by)], NOW).plan
    assert plan is not None
    (warning,) = plan.warnings
    return warning


@pytest.mark.parametrize(
    ("range_", "partition", "told"),
    [
        ({"to": {"offset": 950}}, {}, "past the newest records that existed"),
        ({"to": {"time": "2062-12-01T00:00:00Z"}}, {}, "past the newest records that existed"),
        ({"from": {"offset": 3}}, {"earliest": 5}, "Kafka had already deleted the beginning of the range"),
        ({"from": {"time": "2013-01-01T00:00:00Z"}}, {"earliest": 5, "from_time": 5}, "had already deleted"),
    ],
)
def test_a_replay_of_less_than_was_asked_for_says_so_in_the_end(
    range_: dict[str, Any], partition: dict[str, int], told: str
) -> None:
    plan = plan_replay(spec(range_), [make_input(replace(KEPT, **partition))], NOW).plan
    assert plan is not None
    assert told in (describe_curtailed_range(plan) or "")


@pytest.mark.parametrize("end", [899, 900])
def test_open_transactions_behind_the_range_are_none_of_its_business(end: int) -> None:
    plan = plan_replay(spec({"to": {"offset": end}}), [make_input(replace(KEPT, latest=950))], NOW).plan
    assert plan is not None
    assert (plan.warnings, describe_curtailed_range(plan)) == ([], None)


def test_of_several_open_transactions_the_earliest_is_the_one_that_holds_back() -> None:
    said = held_back(*(OpenTransaction(0, producer, first, OLD) for producer, first in ((1, 940), (2, 900), (3, 930))))
    assert "partition 0 is blocked from offset 900 by producer 2," in said
    assert "producer 1" not in said


def test_a_transaction_that_is_under_way_is_named_with_its_age_and_its_end() -> None:
    begun = int((NOW - timedelta(minutes=4)).timestamp() * 1000)
    known = TransactionDescription("payments-7", 77, begun, 900_000, frozenset({TopicPartition("source", 0)}))
    assert held_back(OpenTransaction(0, 77, 900, OLD, known)) == (
        "a transaction is still open in partition 0, so the replay waits until it ends; "
        "partition 0 is blocked from offset 900 by transactional id payments-7 (producer 77), whose transaction has "
        "been open for 4 minutes. Unless its client ends the transaction, Kafka aborts it 15 minutes after it started"
    )


@pytest.mark.parametrize(("last", "told"), [(OLD, "2013-02-01"), (OLD * 1000, "ms after 1970")])
def test_a_transaction_that_hangs_is_named_with_the_command_that_ends_it(last: int, told: str) -> None:
    said = held_back(OpenTransaction(0, 77, 900, last))
    assert told in said
    assert "kafka-transactions.sh find-hanging --topic source --partition 0 lists the transaction" in said
    assert said.endswith("kafka-transactions.sh abort --topic source --partition 0 --start-offset 900")


def test_records_whose_time_is_beyond_any_calendar_keep_no_plan_from_being_made() -> None:
    seen = make_input(replace(KEPT, oldest_ms=OLD * 1000), retention_ms="1")
    assert plan_replay(spec(), [seen], NOW).plan is not None


@pytest.mark.parametrize(("future", "warned"), [(None, False), (99, False), (100, True), (899, True), (900, False)])
def test_records_of_the_range_that_are_too_far_in_the_future_for_the_target(future: int | None, warned: bool) -> None:
    seen = make_input(replace(KEPT, future=future), message_timestamp_after_max_ms="3600000")
    plan = plan_replay(spec(), [seen], NOW).plan
    assert plan is not None
    rejected = target_warnings.warn_of_future_timestamps("target", [0], "message.timestamp.after.max.ms")
    assert warnings_of(plan) == ([rejected] if warned else [])


def test_a_range_that_ends_before_it_begins_is_empty() -> None:
    """As times may say where timestamps aren't in order."""
    times = {"from": {"time": "2013-01-01T00:00:00Z"}, "to": {"time": "2013-02-01T00:00:00Z"}, "readToEnd": False}
    assert ranges(plan_replay(spec(times), [make_input(replace(KEPT, from_time=700, tail=RangeTail(300)))], NOW)) == [
        (700, 700)
    ]


def test_an_empty_range_has_no_records_to_warn_of() -> None:
    seen = make_input(replace(KEPT, oldest_ms=OLD), message_timestamp_before_max_ms="1000")
    plan = plan_replay(spec({"from": {"offset": 900}}), [seen], NOW).plan
    assert plan is not None
    assert codes_of(plan) == [WarningCode.EMPTY_RANGE]


def test_a_target_that_soon_deletes_the_records_is_told_of_in_the_end_and_with_the_hour_where_days_say_nothing() -> (
    None
):
    three_hours_old = int((NOW - timedelta(hours=3)).timestamp() * 1000)
    expiry = TopicExpiry(3_600_000, int(NOW.timestamp() * 1000))
    plan = with_warnings(empty_plan(NOW), [warn_of_short_retention("target", expiry, three_hours_old)])
    assert "records are dated 2026-11-24T09:00:00Z, but topic target keeps records for 1 hour" in (
        describe_short_retention(plan) or ""
    )


def test_an_ordinary_target_gives_no_warning() -> None:
    seen = make_input(replace(KEPT, oldest_ms=OLD), retention_ms="-1", compression_type="producer")
    plan = plan_replay(spec(), [seen], NOW).plan
    assert plan is not None
    assert plan.warnings == []


def test_a_plan_has_the_same_hash_exactly_if_it_moves_the_same() -> None:
    one, later = (
        plan_replay(spec(), [make_input(KEPT)], NOW).plan,
        plan_replay(spec(), [make_input(KEPT)], datetime.now(UTC)).plan,
    )
    other = plan_replay(spec({"to": {"offset": 500}}), [make_input(KEPT)], NOW).plan
    assert one is not None
    assert later is not None
    assert other is not None
    assert one.hash == later.hash != other.hash


def test_the_ledger_knows_a_replay_by_what_it_moves() -> None:
    key = ledger_key("ns", "job", spec())
    assert ledger_key("ns", "job", spec(runId="2")) != key
    assert ledger_key("ns", "job", spec({"partitions": [1]})) != key
    assert ledger_key("ns", "job", spec({"to": {"offset": 9}})) != key
    assert ledger_key("ns", "job", spec(target={"topic": "other"})) != key
    assert ledger_key("ns", "job", spec(clusterRef={"name": "other"})) != key
    assert run_name(key).startswith("sluice-replay-")
    assert len(run_name(key)) == len("sluice-replay-") + 12


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (spec(parallelism=9, backoffLimit=1, dryRun=True, template={"labels": {"a": "b"}}), spec()),
        # Confirmation of another order doesn't change what is copied, and a completed replay must not run again for it.
        (spec(ordering="AcceptReordering"), spec()),
        # What failed since records were gone goes on when that is accepted.
        (spec(source={"topic": "source", "onExpired": "Skip"}), spec()),
        (spec({"partitions": [3, 1, 3]}), spec({"partitions": [1, 3]})),
        (spec(clusterRef={"name": "demo", "namespace": "ns"}), spec()),
        (spec({"from": {"at": "Earliest"}, "to": {"at": "Latest"}, "latenessSeconds": 3600}), spec()),
        (spec({"to": {"time": "2013-02-01T00:00:00-05:00"}}), spec({"to": {"time": "2013-02-01T05:00:00Z"}})),
    ],
)
def test_what_is_said_in_another_way_is_the_same_replay(one: ReplayJobSpec, other: ReplayJobSpec) -> None:
    assert ledger_key("ns", "job", one) == ledger_key("ns", "job", other)


def test_keys_stay_what_they_are_in_every_release() -> None:
    """These stand in ledgers: with another value, completed replays would run again after an upgrade."""
    whole = spec()
    part = spec(
        {
            "from": {"offset": 7},
            "to": {"time": "2013-02-01T00:00:00-05:00"},
            "partitions": [2, 0],
            "latenessSeconds": 60,
        },
        runId="second/run",
        clusterRef={"name": "demo", "namespace": "kafka"},
    )
    assert ledger_key("ns", "job", whole) == "ns/job/v1/0702e57b50"
    assert ledger_key("ns", "job", part) == "ns/job/v1/728cd861db/second/run"
