"""Where a group starts, and how far it is behind."""

from typing import Any

import pytest

from sluice.api.group import ConsumerGroupSpec, LagObjective
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.plan.group.lag import Lag, LagVerdict, UnknownLag, assess_lag
from sluice.plan.group.start_positions import (
    KnownTopics,
    plan_start,
    read_started_topics,
    update_started_topics,
)
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition

A0, A1, B0 = TopicPartition("a", 0), TopicPartition("a", 1), TopicPartition("b", 0)


def spec(**start: Any) -> ConsumerGroupSpec:
    return ConsumerGroupSpec.model_validate(
        {"clusterRef": {"name": "demo"}, "topics": ["a", "b"], "startPosition": start}
    )


def topics(a: int = 2, **ids: Any) -> dict[str, TopicDescription]:
    """Topic a with so many partitions, and b with one."""
    return {
        name: TopicDescription(
            name,
            ids.get(name, name),
            tuple(PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)) for n in parts),
        )
        for name, parts in (("a", range(a)), ("b", range(1)))
    }


LATEST = spec(**{"from": "Latest"})


NEVER = KnownTopics()
BOTH = KnownTopics({"a": "a", "b": "b"}, {"a": 2, "b": 1})


def plan(
    committed: dict[TopicPartition, int], begun: KnownTopics = NEVER, **changes: Any
) -> tuple[set[TopicPartition], set[TopicPartition]]:
    """Where a group that is to start at the end starts at the beginning, and where at the end."""
    found = plan_start(LATEST, topics(**changes), committed, begun)
    assert found.earliest | found.latest == set(found.places)
    return set(found.earliest), set(found.latest)


def test_a_first_start_is_where_the_spec_says() -> None:
    every = {A0, A1, B0}
    assert plan_start(spec(), topics(), {}, NEVER).earliest == every
    assert plan({}) == (set(), every)
    time = {"from": "Time", "time": "2013-01-01T00:00:00Z"}
    assert plan_start(spec(**time), topics(), {}, NEVER).at_time == every


def test_a_partition_added_later_starts_at_its_beginning() -> None:
    assert plan({A0: 5, B0: 1}, KnownTopics({"a": "a", "b": "b"}, {"a": 1, "b": 1})) == ({A1}, set())


def test_where_offsets_have_expired_the_group_begins_as_for_the_first_time() -> None:
    assert plan({}, BOTH) == (set(), {A0, A1, B0})
    assert plan({A0: 5, A1: 5}, BOTH) == (set(), {B0})
    assert plan({A0: 5, B0: 5}, BOTH) == (set(), {A1}), "an idle partition by itself"
    assert plan({A0: 5, B0: 5}, BOTH, a=3) == ({TopicPartition("a", 2)}, {A1})


def test_what_the_first_release_wrote_lets_nothing_be_missed() -> None:
    assert plan({A0: 5, B0: 5}, KnownTopics({"a": "a", "b": "b"})) == ({A1}, set())


def test_a_topic_that_was_made_anew_is_consumed_from_its_first_record_on() -> None:
    assert plan({A0: 1}, BOTH, a=1, b="other") == ({B0}, set())


def test_committed_offsets_are_left_alone() -> None:
    assert plan({A0: 1, A1: 2, B0: 3}) == (set(), set())


@pytest.mark.parametrize("seen", [False, True])
@pytest.mark.parametrize("numbers", [(), (0,), (3,), (0, 1), (1, 2), (0, 3)])
def test_the_partitions_in_which_clients_have_committed_don_t_decide_where_the_others_start(numbers, seen) -> None:
    committed = {TopicPartition("a", number): 5 for number in numbers}
    begun = update_started_topics(["a", "b"], topics(a=4), committed, NEVER) if seen else NEVER
    assert plan(committed, begun, a=4)[0] == set()
    if seen:
        assert plan(committed, begun, a=5)[0] == {TopicPartition("a", 4)}


def test_what_a_group_has_begun_is_known_while_its_offsets_or_the_topic_are_gone() -> None:
    both, a = ["a", "b"], KnownTopics({"a": "a"}, {"a": 2, "b": 1}, {"b": "b"})
    assert update_started_topics(both, topics(), [A0, A1], NEVER) == a
    assert update_started_topics(both, topics(), [], a) == a
    assert update_started_topics(both, {}, [], a) == a
    again = update_started_topics(both, topics(b="new"), [B0], KnownTopics({"b": "old"}, {"b": 1}))
    assert again == KnownTopics({"b": "new"}, a.partitions, {"a": "a"})


def test_a_topic_that_is_created_again_before_the_first_commit_is_consumed_from_its_first_record_on() -> None:
    begun = update_started_topics(["a", "b"], topics(), [], NEVER)
    assert plan({}, begun, b="other") == ({B0}, {A0, A1})
    assert plan({}, update_started_topics(["a", "b"], topics(b="other"), [], begun), b="other") == ({B0}, {A0, A1})


def test_a_partition_is_new_until_the_group_has_an_offset_there() -> None:
    assert update_started_topics(["a"], topics(a=3), [A0, A1], KnownTopics({"a": "a"}, {"a": 2})).partitions == {"a": 2}


def test_all_partitions_of_a_topic_made_anew_are_new_until_the_group_has_offsets_there() -> None:
    begun = update_started_topics(
        ["a", "b"], topics(a=2), [A0, B0], KnownTopics({"a": "old", "b": "b"}, {"a": 2, "b": 1})
    )
    assert plan({A0: 5, B0: 5}, begun) == ({A1}, set())


@pytest.mark.parametrize(
    ("told", "ids", "known"),
    [
        ("here", {"a": "old"}, True),
        ("elsewhere", {"a": "a"}, False),
        (None, {"a": "a", "b": "old"}, True),
        (None, {"a": "old", "b": "old"}, False),
    ],
)
def test_a_status_tells_nothing_of_another_kafka(told: str | None, ids: dict[str, str], known: bool) -> None:
    metadata = {"name": "g", "namespace": "ns", "uid": "u", "creationTimestamp": "2026-01-10T00:00:00Z"}
    status = {"topicIds": ids} | ({"clusterId": told} if told else {})
    group = parse({"kind": "ConsumerGroup", "metadata": metadata, "spec": LATEST.manifest(), "status": status})
    cluster = parse(
        {"kind": "MessagingCluster", "metadata": metadata, "spec": {"external": {"bootstrapServers": ["a:1"]}}}
    )
    assert read_started_topics(group, cluster, "here", topics()).topic_ids == (ids if known else {})


OBJECTIVE = LagObjective(max_records=100, max_seconds=60)


def assess(*lags: Lag, after: LagVerdict | None = None) -> LagVerdict:
    return assess_lag(OBJECTIVE, dict(zip((A0, A1), lags, strict=False)), after.excesses if after else ())


def list_states(verdict: LagVerdict) -> list[tuple[str, bool]]:
    return [(excess.limit, excess.above) for excess in verdict.excesses]


def test_a_verdict_names_the_limit_the_number_and_the_partition() -> None:
    assert assess(Lag(60, 60.0), Lag(40, 1.0)).within
    missed = assess(Lag(600, 1.0), Lag(410, 1.0))
    assert (missed.within, missed.reason) == (False, Reason.LAGGING)
    assert missed.message == (
        "lag is above lagObjective.maxRecords (100): about 1,010 offsets are not consumed, 600 of them in a-0"
    )
    old = assess(Lag(1, 2.0), Lag(1, 60.5))
    assert old.message == "lag is above lagObjective.maxSeconds (60): the next record is about 61 seconds old in a-1"
    assert assess(Lag(1, 55.0), after=old).message == (
        "lag is still near lagObjective.maxSeconds (60): the next record is about 55 seconds old in a-0"
    )


def test_a_limit_is_missed_at_once_and_kept_again_with_a_margin() -> None:
    both = assess(Lag(1000, 61.0))
    assert list_states(both) == [("maxRecords", True), ("maxSeconds", True)]
    assert both.above
    near = assess(Lag(95, 1.0), after=both)
    assert list_states(near) == [("maxRecords", False)]
    assert (near.within, near.above) == (False, False)
    assert list_states(assess(Lag(90, 55.0), after=both)) == [("maxSeconds", False)]
    assert assess(Lag(90, 54.0), after=both).within
    assert assess_lag(LagObjective(max_records=1001), {A0: Lag(1000, 1.0)}, both.excesses).within


def test_a_verdict_stays_until_its_number_has_doubled_or_another_partition_is_far_worse() -> None:
    first = assess(Lag(101, 50.0))
    for near in (Lag(105, 59.0), Lag(200, 1.0)):
        assert assess(near, after=first) == first
    assert assess(Lag(150, 50.0), Lag(90, 3.0), after=first).excesses[0].lag == 240
    assert assess(Lag(10, 1.0), Lag(95, 1.0), after=first).excesses[0].partition == 1


def test_an_age_that_is_in_doubt_raises_no_false_alarm() -> None:
    assert assess_lag(OBJECTIVE, {A0: Lag(1, 65.0, doubt=8.0)}).within
    assert assess_lag(OBJECTIVE, {A0: Lag(1, 69.0, doubt=8.0)}).within is False


@pytest.mark.parametrize("unknown", [Lag(5, None), Lag(None, None)])
def test_what_is_not_known_is_not_taken_for_kept(unknown: Lag) -> None:
    verdict = assess_lag(OBJECTIVE, {A0: Lag(1, 1.0), A1: unknown})
    assert (verdict.within, verdict.reason) == (None, Reason.LAG_UNKNOWN)
    assert "a-1" in verdict.message
    assert assess_lag(OBJECTIVE, {A0: Lag(101, 1.0), A1: unknown}).within is False


def test_an_age_that_is_missing_for_lack_of_a_timestamp_is_told_so() -> None:
    lags = {A0: Lag(5, None, missing=UnknownLag.TIMESTAMP)}
    assert "the record has no timestamp" in assess_lag(OBJECTIVE, lags).message
    assert assess_lag(LagObjective(max_records=100), lags).within


def test_lag_behind_an_open_transaction_is_told_so_once() -> None:
    first = assess(Lag(500, 1.0, blocked=True))
    assert first.message.endswith("; the group is waiting for a producer's open transaction in topic a")
    assert assess(Lag(600, 1.0, blocked=True), after=first) == first
    assert "transaction" not in assess(Lag(600, 1.0), after=first).message


def test_only_what_the_objective_speaks_of_needs_to_be_known() -> None:
    assert assess_lag(LagObjective(max_records=100), {A0: Lag(5, None)}).within
    assert assess_lag(LagObjective(max_seconds=60), {A0: Lag(None, 1.0)}).within


def test_a_position_out_of_range_is_told_by_a_reason_of_its_own() -> None:
    verdict = assess_lag(OBJECTIVE, {A0: Lag(None, None, in_range=False), A1: Lag(None, None)})
    assert (verdict.within, verdict.reason) == (None, Reason.POSITION_OUT_OF_RANGE)
    assert "topic a" in verdict.message
