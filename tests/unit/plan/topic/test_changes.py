"""What is done about a topic."""

import dataclasses
from typing import Any

import pytest

from sluice.api.reasons import Reason
from sluice.api.topic import TopicSpec
from sluice.plan.kafka_types import (
    Broker,
    ConfigValue,
    NewTopic,
    PartitionDescription,
    Reassignment,
    TopicDescription,
)
from sluice.plan.topic.adoption import TopicSize
from sluice.plan.topic.changes import (
    ObservedTopic,
    TopicChanges,
    ignore_broker_swaps,
    is_reserved,
    may_be_moving,
    plan_topic,
    was_written,
)

BROKERS = [Broker(number, "host", 9092) for number in range(3)]


def spec(**values: Any) -> TopicSpec:
    return TopicSpec.model_validate({"clusterRef": {"name": "demo"}, "replicas": 1, **values})


def topic(partitions: int = 1, replicas: int = 1) -> TopicDescription:
    placement = tuple(range(replicas))
    return TopicDescription(
        "orders",
        "id",
        tuple(
            PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=placement, isr=placement)
            for n in range(partitions)
        ),
    )


def plan(wanted: TopicSpec, observed: ObservedTopic, managed: tuple[str, ...] = ()) -> TopicChanges:
    return plan_topic("orders", wanted, managed, observed, BROKERS)


def test_a_topic_that_is_missing_is_made() -> None:
    made = plan(spec(partitions=3, replicas=2, config={"b": "2", "a": "1"}), ObservedTopic())
    assert made.create == NewTopic("orders", 3, 2, (("a", "1"), ("b", "2")))
    assert made.problem is None


def test_unclean_elections_that_an_older_schema_let_in_are_taken_back_and_told() -> None:
    key = "unclean.leader.election.enable"
    stored = spec(config={key: "true", "retention.ms": "1000"})
    found = ObservedTopic(
        topic=topic(), config={key: ConfigValue("true", True), "retention.ms": ConfigValue("1000", True)}
    )
    for planned in (plan(stored, found, (key, "retention.ms")), plan(stored, ObservedTopic())):
        assert planned.problem is not None
        assert planned.problem.reason is Reason.UNCLEAN_ELECTION_REFUSED
        assert "failover.uncleanElection" in planned.problem.message
    assert plan(stored, found, (key, "retention.ms")).config == {key: None}
    assert plan(stored, ObservedTopic()).create == NewTopic("orders", 1, 1, (("retention.ms", "1000"),))
    assert plan(spec(config={key: "false"}), found).config == {key: "false"}


def test_a_topic_that_is_right_is_left_alone() -> None:
    found = ObservedTopic(topic=topic(), config={"retention.ms": ConfigValue("1000", True)})
    assert plan(spec(config={"retention.ms": "1000"}), found, ("retention.ms",)) == TopicChanges()


def test_a_default_that_the_spec_names_is_set_since_defaults_may_change() -> None:
    found = ObservedTopic(topic=topic(), config={"retention.ms": ConfigValue("1000", overridden=False)})
    assert plan(spec(config={"retention.ms": "1000"}), found).config == {"retention.ms": "1000"}


def test_only_keys_that_were_set_by_us_are_reset() -> None:
    found = ObservedTopic(topic=topic(), config={"ours": ConfigValue("1", True), "default": ConfigValue("2", False)})
    assert plan(spec(), found, ("ours", "default")).config == {"ours": None}
    assert plan(spec(), found, ()).config == {}


def test_partitions_are_raised_freely_only_while_nothing_was_written() -> None:
    wanted = spec(partitions=4)
    assert plan(wanted, ObservedTopic(topic=topic(2), written=False)).partitions == 4
    assert plan(wanted, ObservedTopic(topic=topic(2), written=True)).partitions is None
    refused = plan(wanted, ObservedTopic(topic=topic(2), written=True))
    assert refused.partitions is None
    assert refused.problem is not None
    assert refused.problem.reason is Reason.PARTITION_INCREASE_REFUSED
    assert not refused.problem.waiting
    confirmed = spec(partitions=4, allowPartitionIncrease=True)
    assert plan(confirmed, ObservedTopic(topic=topic(2), written=True)).partitions == 4


def test_a_confirmation_that_names_the_number_is_not_for_a_later_typo() -> None:
    found = ObservedTopic(topic=topic(2), written=True)
    assert plan(spec(partitions=6, allowPartitions=6), found).partitions == 6
    typo = plan(spec(partitions=60, allowPartitions=6), found)
    assert typo.partitions is None
    assert typo.problem is not None
    assert "accept the risks with spec.allowPartitions: 60" in typo.problem.message


def test_partitions_are_never_removed_and_the_rest_is_done_all_the_same() -> None:
    found = ObservedTopic(topic=topic(4), config={"retention.ms": ConfigValue("1", True)})
    refused = plan(spec(partitions=2, config={"retention.ms": "2"}), found)
    assert refused.problem is not None
    assert refused.problem.reason is Reason.PARTITION_DECREASE
    assert refused.config == {"retention.ms": "2"}


@pytest.mark.parametrize("found", [ObservedTopic(), ObservedTopic(topic=topic())])
def test_more_replicas_than_brokers_waits_for_brokers(found: ObservedTopic) -> None:
    waiting = plan(spec(replicas=4), found)
    assert waiting.problem is not None
    assert (waiting.problem.reason, waiting.problem.waiting) == (Reason.TOO_FEW_BROKERS, True)
    assert waiting.create is None
    assert not waiting.placements


@pytest.mark.parametrize("count", [1, 2, 5])
def test_an_adopted_topic_keeps_its_replicas_unless_the_spec_says_how_many(count: int) -> None:
    silent = spec(replicas=None)
    assert plan(silent, ObservedTopic(topic=topic(1, replicas=count))) == TopicChanges()
    assert not may_be_moving(silent, topic(1, replicas=count))
    moving = {0: Reassignment((0, 1, 2), (1, 2), ())}
    seen, reassigning = ignore_broker_swaps(silent, topic(1, replicas=3), moving)
    assert (len(seen.partitions[0].replicas), reassigning) == (3, frozenset()), "how many is somebody else's business"


def test_a_topic_keeps_its_partitions_unless_the_spec_says_how_many() -> None:
    assert plan(spec(), ObservedTopic(topic=topic(12))) == TopicChanges()
    assert plan(spec(), ObservedTopic()).create == NewTopic("orders", 1, 1)


def test_a_topic_that_was_deleted_in_kafka_gets_the_size_that_it_had() -> None:
    previous = TopicSize(12, 2)
    assert plan(spec(replicas=None), ObservedTopic(previous=previous)).create == NewTopic("orders", 12, 2)
    assert plan(spec(partitions=6, replicas=1), ObservedTopic(previous=previous)).create == NewTopic("orders", 6, 1)


def test_a_new_topic_has_three_replicas_unless_the_spec_says_how_many() -> None:
    assert plan(spec(replicas=None), ObservedTopic()).create == NewTopic("orders", 1, 3)


def test_partitions_that_are_being_moved_are_not_moved_again() -> None:
    found = ObservedTopic(topic=topic(3), reassigning=frozenset({0, 1}))
    moving = plan(spec(partitions=3, replicas=2), found)
    assert set(moving.placements) == {2}
    assert moving.reassigning


def test_partitions_whose_turn_has_not_come_wait_for_it() -> None:
    wanted, found = spec(partitions=3, replicas=2), ObservedTopic(topic=topic(3))
    assert set(plan(wanted, found).placements) == {0, 1, 2}
    waiting = plan_topic("orders", wanted, (), found, BROKERS, resizes=False)
    assert not waiting.due
    assert waiting == TopicChanges(reassigning=True)


def test_a_topic_whose_replicas_change_brokers_is_as_its_spec_says() -> None:
    """The cluster is rebalanced, and no topic ceases to be ready, nor is anything of that written over."""
    found = topic(3, replicas=3)
    moving = {0: Reassignment((0, 1, 2), (1,), (2,)), 1: Reassignment((0, 1, 2), (2,), ())}
    seen, reassigning = ignore_broker_swaps(spec(replicas=2), found, moving)
    assert reassigning == {1}, "this one gets another number of replicas"
    assert [part.replicas for part in seen.partitions] == [(0, 1), (0, 1, 2), (0, 1, 2)]
    assert set(plan(spec(partitions=3, replicas=2), ObservedTopic(topic=seen, reassigning=reassigning)).placements) == {
        2
    }
    _, reassigning = ignore_broker_swaps(spec(replicas=1), found, moving)
    assert reassigning == {0, 1}, "the spec has changed meanwhile: it is looked at when they have moved"


def test_partitions_are_not_raised_while_nobody_knows_whether_the_topic_was_written_to() -> None:
    waiting = plan(spec(partitions=4), ObservedTopic(topic=topic(2), written=None))
    assert waiting.partitions is None
    assert waiting.problem is not None
    assert (waiting.problem.reason, waiting.problem.waiting) == (Reason.PARTITION_INCREASE_REFUSED, True)


@pytest.mark.parametrize(
    ("ends", "written"), [([0, 0], False), ([0, 1], True), ([0, None], None), ([1, None], True), ([None, None], None)]
)
def test_a_partition_that_does_not_answer_may_hold_records(ends: list[int | None], written: bool | None) -> None:
    assert was_written(ends) is written


@pytest.mark.parametrize("name", ["__consumer_offsets", "__anything", "sluice-probe", "sluice-replay-ledger"])
@pytest.mark.parametrize("found", [ObservedTopic(), ObservedTopic(topic=topic())])
def test_names_that_are_kafkas_or_our_own_are_refused(name: str, found: ObservedTopic) -> None:
    refused = plan_topic(name, spec(partitions=7, config={"a": "b"}), (), found, BROKERS)
    assert is_reserved(name)
    assert refused.problem is not None
    assert refused.problem.reason is Reason.INVALID_SPEC
    assert refused == TopicChanges(problem=refused.problem)


def test_a_topic_that_kafka_calls_its_own_is_refused_whatever_its_name() -> None:
    internal = dataclasses.replace(topic(), internal=True)
    refused = plan(spec(config={"a": "b"}), ObservedTopic(topic=internal))
    assert refused.problem is not None
    assert refused == TopicChanges(problem=refused.problem)
    assert not is_reserved("orders")


def test_replicas_that_are_still_copied_may_be_a_move() -> None:
    def placed(replicas: tuple[int, ...], isr: tuple[int, ...]) -> TopicDescription:
        return TopicDescription(
            "orders", "id", (PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=replicas, isr=isr),)
        )

    three = spec(replicas=3)
    assert not may_be_moving(three, placed((0, 1, 2), (2, 1, 0)))
    assert may_be_moving(three, placed((0, 1, 2), (0, 1)))
    assert may_be_moving(three, placed((0, 1), (0, 1)))
