"""Topics against a Kafka in memory: what one object's trouble must not do to others, and what must not be forgotten."""

from typing import Any

import pytest

from harness.simulated_engine.world import World, pause, refuse_writes, spy_on
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic import drift_scan
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kube.errors import InvalidError

ONE: dict[str, Any] = {"replicas": 1}


@pytest.fixture
def world() -> World:
    return World(TopicReconciler, allowed=["ns", "other"])


def topic(world: World, name: str, namespace: str = "ns", day: int = 1, **spec: Any) -> Key:
    return world.put("Topic", name, {**ONE, **spec}, namespace=namespace, day=day)


# One object's trouble


async def test_a_topic_that_we_may_not_see_is_its_own_trouble(world: World) -> None:
    hidden, good = topic(world, "hidden"), topic(world, "good")
    world.deny("All", "Topic", "hidden")
    results = await world.reconcile(hidden, good)
    assert isinstance(results[hidden], KafkaRefusedError)
    assert isinstance(results[good], Outcome)
    assert "good" in world.kafka.topics


async def test_a_partition_without_leader_holds_up_its_own_topic_only(world: World) -> None:
    for name in ("broken", "fine"):
        world.kafka.create_topic(name, 2, replicas=1)
    world.kafka.offline.add(("broken", 1))
    broken, fine = topic(world, "broken", partitions=4), topic(world, "fine", partitions=4)
    results = await world.reconcile(broken, fine)
    waiting = results[broken]
    assert isinstance(waiting, WaitingError)
    assert waiting.reason is Reason.PARTITION_INCREASE_REFUSED
    assert len(world.kafka.topics["broken"].partitions) == 2
    assert isinstance(results[fine], Outcome)
    assert len(world.kafka.topics["fine"].partitions) == 4


async def test_a_claim_from_a_namespace_that_the_cluster_refuses_is_none(world: World) -> None:
    stranger = topic(world, "orders", namespace="stranger", day=1)
    mine = topic(world, "mine", day=2, topicName="orders")
    assert isinstance(await world.try_reconcile(stranger), WaitingError)
    await world.settle(mine)
    assert world.condition(mine) == ("True", "Ready")


async def test_an_object_that_can_not_be_read_keeps_its_topic_and_holds_up_nobody(world: World) -> None:
    topic(world, "unreadable", day=1, partitions="many")
    rival, other = topic(world, "rival", day=2, topicName="unreadable"), topic(world, "other")
    results = await world.reconcile(rival, other)
    conflict = results[rival]
    assert isinstance(conflict, UserError)
    assert "Topic ns/unreadable" in conflict.message
    assert isinstance(results[other], Outcome)


# What is nobody's to manage


@pytest.mark.parametrize("name", ["__consumer_offsets", "sluice-probe"])
async def test_topics_of_kafka_and_of_our_own_are_left_alone(world: World, name: str) -> None:
    before = world.kafka.create_topic(name, 1, replicas=1)
    key = topic(world, "thief", topicName=name, partitions=9, deletionPolicy="Delete", config={"retention.ms": "1"})
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError)
    assert result.reason is Reason.INVALID_SPEC
    assert (world.kafka.topics[name], len(before.partitions), before.config) == (before, 1, {})
    assert "finalizers" not in world.get(key)["metadata"]
    # One that a previous version let in.
    world.put("Topic", "thief", {**ONE, "topicName": name, "deletionPolicy": "Delete"}, finalizers=["sluice.dev/topic"])
    world.merge(key, {"status": {"topicId": before.id}})
    world.delete(key)
    await world.settle(key)
    assert world.deleted_topics == []
    assert not world.exists(key)


# Moves


async def test_a_topic_is_not_ready_while_replicas_are_copied(world: World) -> None:
    world.kafka.create_topic("moved", 1, replicas=1)
    key = topic(world, "moved", replicas=3)
    world.kafka.copies_slowly = True
    world.kafka.reassign("moved", 0, [0, 1, 2])
    assert (await world.try_reconcile(key)) == Outcome(requeue_after=5.0)
    assert world.condition(key) == ("False", "Reassigning")
    # In sync by now, but not done: the last copies are dropped in the end.
    world.kafka.find_partition("moved", 0).isr = [0, 1, 2]
    await world.reconcile(key)
    assert world.condition(key) == ("False", "Reassigning")
    world.kafka.finish_reassignments()
    await world.settle(key)
    assert world.condition(key) == ("True", "Ready")
    world.asked.clear()
    await world.settle(key)
    assert world.asked["ListPartitionReassignments"] == 0


async def test_who_may_not_move_replicas_can_still_have_topics(world: World) -> None:
    world.kafka.create_topic("narrow", replicas=1)
    world.deny("All", "Cluster")
    narrow, plain = topic(world, "narrow", replicas=2), topic(world, "plain")
    results = await world.reconcile(narrow, plain)
    assert isinstance(results[narrow], KafkaRefusedError)
    assert isinstance(results[plain], Outcome)


# Configuration


async def test_a_key_that_was_set_is_remembered_though_something_else_failed(world: World) -> None:
    world.kafka.create_topic("orders", 1, replicas=1)
    key = topic(world, "orders", partitions=2, config={"retention.ms": "5"})
    world.kafka.refuses["CreatePartitions"] = "POLICY_VIOLATION"
    assert isinstance(await world.try_reconcile(key), KafkaRefusedError)
    assert world.kafka.topics["orders"].config == {"retention.ms": "5"}
    assert world.status(key)["configKeys"] == ["retention.ms"]
    world.kafka.refuses.clear()
    topic(world, "orders", partitions=2)
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {}


async def test_keys_that_are_known_are_not_written_again(world: World) -> None:
    key = topic(world, "orders", config={"delete.retention.ms": "5"})
    await world.settle(key)
    topic(world, "orders", config={"delete.retention.ms": "6"})
    before = len(world.writes)
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {"delete.retention.ms": "6"}
    assert len(world.writes) == before + 1  # the observed generation


async def test_a_setting_is_changed_by_what_is_known_but_records_go_only_by_the_present_object(world: World) -> None:
    key = topic(world, "orders", config={"retention.ms": "5"})
    await world.settle(key)
    for retention, kafka_has in (("6", "6"), ("4", "6")):
        topic(world, "orders", config={"retention.ms": retention}, allowShorterRetention={"retention.ms": "4"})
        # Somebody has changed the object since, and the operator hasn't heard of it yet.
        world.kubernetes.merge(*key, {"spec": {"partitions": 1}})
        await world.reconcile(key)
        assert world.kafka.topics["orders"].config == {"retention.ms": kafka_has}


async def test_an_adopted_topic_loses_no_records_until_the_spec_allows_the_very_value(world: World) -> None:
    world.kafka.create_topic("orders", config={"retention.ms": "-1"}, replicas=1)
    world.kafka.produce("orders", 0, *"abcde")
    key = topic(world, "orders", config={"retention.ms": "1000", "segment.ms": "2"})
    refused = await world.try_reconcile(key)
    assert isinstance(refused, UserError)
    assert refused.reason is Reason.SHORTER_RETENTION_REFUSED
    assert world.kafka.topics["orders"].config == {"retention.ms": "-1", "segment.ms": "2"}
    assert world.status(key)["configKeys"] == ["segment.ms"]
    # Its owner gives in: what the spec doesn't name isn't touched.
    topic(world, "orders", config={"segment.ms": "2"})
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {"retention.ms": "-1", "segment.ms": "2"}
    topic(world, "orders", config={"retention.ms": "1000"}, allowShorterRetention={"retention.ms": "1000"})
    world.events.clear()
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {"retention.ms": "1000"}
    ((_, reason, message),) = world.events
    assert (reason, "retention.ms -1 → 1000" in message) == ("RetentionShortened", True)


async def test_a_retention_that_leaves_the_spec_stays_ours_while_the_default_is_refused(world: World) -> None:
    key = topic(world, "orders", config={"retention.ms": "-1"})
    await world.settle(key)
    world.kafka.produce("orders", 0, *"abcde")
    topic(world, "orders")
    for _ in range(2):
        assert isinstance(await world.try_reconcile(key), UserError)
    assert world.kafka.topics["orders"].config == {"retention.ms": "-1"}
    topic(world, "orders", allowShorterRetention={"retention.ms": "604800000"})
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {}


async def test_a_confirmation_of_every_increase_is_told(world: World) -> None:
    key = topic(world, "orders", allowPartitionIncrease=True)
    await world.settle(key)
    assert world.condition(key) == ("True", "Ready")
    assert "spec.allowPartitionIncrease allows every future increase of partitions" in world.message(key)


async def test_a_topic_without_a_number_of_partitions_keeps_those_it_has(world: World) -> None:
    world.kafka.create_topic("orders", 12, replicas=1)
    key = topic(world, "orders")
    await world.settle(key)
    assert world.status(key)["partitions"] == 12
    world.kafka.delete_topic("orders")
    await world.settle(key)
    assert len(world.kafka.topics["orders"].partitions) == 12


# What people are told


async def test_problems_are_told_by_an_event_once(world: World) -> None:
    world.kafka.create_topic("orders", 3, replicas=1)
    key = topic(world, "orders", partitions=1)
    for _ in range(2):
        assert isinstance(await world.try_reconcile(key), UserError)
    assert [(name, reason) for name, reason, _ in world.events] == [("orders", "PartitionDecrease")]


@pytest.mark.parametrize("somebody", [True, False])
async def test_a_topic_that_was_made_anew_is_told_of(world: World, somebody: bool) -> None:
    key = topic(world, "orders")
    await world.settle(key)
    previous = world.kafka.topics["orders"].id
    world.kafka.delete_topic("orders")
    if somebody:
        world.kafka.create_topic("orders", replicas=1)
    world.restart()
    await world.settle(key)
    ((_, reason, message),) = world.events
    assert reason == "TopicRecreated"
    assert previous in message
    assert world.kafka.topics["orders"].id in message
    assert message.endswith("Its previous records are gone")
    await world.settle(key)
    assert len(world.events) == 1


async def test_a_topic_that_was_created_again_is_told_how_to_get_its_records_from_an_archive(world: World) -> None:
    await world.settle(key := topic(world, "orders"))
    world.merge(world.put_archive(), {"status": {"restorePoint": "2026-01-01T00:00:00Z"}})
    previous = world.kafka.topics["orders"].id
    world.kafka.delete_topic("orders")
    world.restart()
    await world.settle(key)
    ((_, _, message),) = world.events
    assert message.endswith(f"--archive main --source orders --topic-id={previous} --target orders")


# The scan


@pytest.fixture
def often(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drift_scan, "SCAN_SECONDS", 0.01)


async def scan(world: World) -> None:
    """Wait for the next scan, and let it take place."""
    world.woken.clear()
    await pause()
    assert world.woken
    for key in dict.fromkeys(world.woken):
        await world.reconciler.reconcile([key])


@pytest.mark.usefixtures("often")
async def test_drift_is_corrected_in_every_namespace(world: World) -> None:
    keys = [topic(world, "a", config={"retention.ms": "5"}), topic(world, "b", "other", config={"retention.ms": "5"})]
    await world.settle(*keys)
    await scan(world)
    for name in ("a", "b"):
        world.kafka.topics[name].config["retention.ms"] = "1"
    await scan(world)
    assert [world.kafka.topics[name].config for name in "ab"] == [{"retention.ms": "5"}] * 2


@pytest.mark.usefixtures("often")
async def test_scans_go_on_when_the_topic_whose_turn_it_was_is_gone_paused_or_wrong(world: World) -> None:
    keys = [topic(world, name, config={"retention.ms": "5"}) for name in "abcd"]
    await world.settle(*keys)
    world.delete(keys[0])
    await world.reconcile(keys[0])
    world.put("Topic", "b", {**ONE, "config": {"retention.ms": "5"}}, annotations={"sluice.dev/paused": "true"})
    world.put("Topic", "c", {**ONE, "partitions": "many"})
    world.kafka.topics["d"].config["retention.ms"] = "1"
    await scan(world)
    assert set(world.woken) == {keys[3]}
    assert world.kafka.topics["d"].config["retention.ms"] == "5"


@pytest.mark.usefixtures("often")
async def test_a_topic_that_is_refused_for_good_does_not_make_every_scan_a_close_look(world: World) -> None:
    refused, good = topic(world, "refused", config={"no.such": "1"}), topic(world, "good")
    world.kafka.create_topic("refused", replicas=1)
    await world.reconcile(refused, good)
    await scan(world)
    await world.reconcile(refused)
    world.asked.clear()
    fingerprints = spy_on(await world.admin(), "topics_fingerprint")
    await world.reconciler.reconcile([good])
    await pause()
    await world.reconciler.reconcile([good])
    assert world.asked == dict.fromkeys(("Metadata", "DescribeConfigs"), fingerprints.await_count)


@pytest.mark.usefixtures("often")
async def test_an_object_that_was_changed_is_not_taken_for_well_by_a_state_that_was_good_before(world: World) -> None:
    key, other = topic(world, "a", config={"retention.ms": "5"}), topic(world, "b")
    await world.settle(key, other)
    await scan(world)
    topic(world, "a", config={"retention.ms": "6"})
    world.restart()
    await world.settle(other)
    await scan(world)
    assert world.kafka.topics["a"].config["retention.ms"] == "6"


@pytest.mark.usefixtures("often")
async def test_a_spec_that_changes_during_a_look_is_applied_by_the_next_one(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = topic(world, "a", config={"segment.ms": "5"})
    await world.settle(key)
    await scan(world)
    monkeypatch.setattr(drift_scan, "SCAN_SECONDS", 60)
    await scan(world)  # and none for a while

    def apply_meanwhile(call):
        if call.writes:
            world.kafka.before_request = None
            topic(world, "a", config={"segment.ms": "7"})

    world.kafka.before_request = apply_meanwhile
    topic(world, "a", config={"segment.ms": "6"})
    await world.settle(key)
    assert world.kafka.topics["a"].config == {"segment.ms": "6"}
    await world.settle(key)
    assert world.kafka.topics["a"].config == {"segment.ms": "7"}


# Objects that go


@pytest.mark.parametrize(("policy", "deleted"), [("Retain", []), ("Delete", ["a"])])
async def test_the_deletion_policy_counts_as_it_is_when_the_object_is_deleted(
    world: World, policy: str, deleted: list[str]
) -> None:
    key = topic(world, "a", deletionPolicy="Delete")
    await world.settle(key)
    topic(world, "a", deletionPolicy=policy)  # while no operator runs
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)
    assert world.deleted_topics == deleted


async def test_a_topic_is_deleted_by_its_id(world: World) -> None:
    keys = [topic(world, name, deletionPolicy="Delete") for name in ("a", "b")]
    await world.settle(*keys)
    for key in keys:
        world.delete(key)
    world.asked.clear()
    described = spy_on(await world.admin(), "each_topic")
    await world.settle(*keys)
    assert world.deleted_topics == ["a", "b"]
    about_them = [call for call in described.await_args_list if {"a", "b"} & set(call.args[0])]
    assert (len(about_them), world.asked["DeleteTopics"]) == (1, 1)
    assert not any(map(world.exists, keys))


async def test_deletions_have_a_lane_of_their_own_and_are_tried_again_soon(world: World) -> None:
    key, other = topic(world, "a", deletionPolicy="Delete"), topic(world, "b")
    await world.settle(key, other)
    assert world.reconciler.lane(key) == world.reconciler.lane(other)
    world.delete(key)
    assert world.reconciler.lane(key) != world.reconciler.lane(other)
    world.kafka.unreachable = True
    waiting = await world.try_reconcile(key)
    assert isinstance(waiting, WaitingError)
    assert waiting.reason is Reason.KAFKA_UNREACHABLE
    assert waiting.retry_after * 1.2 <= 15
    with pytest.raises(KafkaUnreachableError):
        await world.reconcile(other)
    world.kafka.unreachable = False
    await world.settle(key)
    assert world.deleted_topics == ["a"]


async def test_a_namespace_that_is_not_allowed_any_more_can_go_and_deletes_nothing(world: World) -> None:
    key = topic(world, "a", deletionPolicy="Delete")
    await world.settle(key)
    world.cluster([])
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)
    assert not world.deleted_topics
    assert ("a", "TopicKept") in [event[:2] for event in world.events]


async def test_a_topic_that_another_object_wants_is_handed_over(world: World) -> None:
    key = topic(world, "a", deletionPolicy="Delete", day=1)
    await world.settle(key)
    topic(world, "stranger", "stranger", topicName="a", day=2)
    heir = topic(world, "heir", topicName="a", day=3)
    world.delete(key)
    await world.settle(key)
    assert world.deleted_topics == []
    assert heir in world.woken


async def test_who_may_not_use_the_cluster_keeps_no_topic_alive(world: World) -> None:
    key = topic(world, "a", deletionPolicy="Delete", day=1)
    await world.settle(key)
    topic(world, "stranger", "stranger", topicName="a", day=2)
    world.delete(key)
    await world.settle(key)
    assert world.deleted_topics == ["a"]


@pytest.mark.parametrize(("there", "deleted"), [(True, []), (False, ["a"])])
async def test_a_topic_that_another_cluster_object_looks_after_stays(
    world: World, there: bool, deleted: list[str]
) -> None:
    """Two MessagingClusters may lead to one Kafka, as while somebody moves from one to the other."""
    key = topic(world, "a", deletionPolicy="Delete", day=1)
    await world.settle(key)
    topic_id = world.get(key)["status"]["topicId"]
    if there:
        world.put("MessagingCluster", "second", {"external": {"bootstrapServers": ["kafka:9092"]}})
    other = topic(world, "b", topicName="a", clusterRef={"name": "second"}, day=2)
    world.store({**world.get(other), "status": {"topicId": topic_id}})
    world.delete(key)
    await world.settle(key)
    assert world.deleted_topics == deleted


# Whose a topic is


async def test_a_namespace_that_is_allowed_later_takes_no_topic_from_the_object_that_has_it(world: World) -> None:
    world.cluster(["ns"])
    copy = topic(world, "orders", "sandbox", day=1, partitions=2)
    rightful = topic(world, "orders", "ns", day=2, partitions=2, replicas=3)
    await world.settle(rightful)
    world.cluster(["ns", "sandbox"])
    results = await world.reconcile(copy, rightful)
    conflict = results[copy]
    assert isinstance(conflict, UserError)
    assert "belongs to Topic ns/orders, which claimed it first: delete one" in conflict.message
    assert "use a different spec.topicName" in conflict.message
    assert isinstance(results[rightful], Outcome)
    assert world.asked["AlterPartitionReassignments"] == 0


async def test_a_previous_owner_whose_status_cant_be_written_holds_up_only_its_heir(world: World) -> None:
    previous, heir = topic(world, "orders", "other", day=1), topic(world, "orders", "ns", day=2)
    await world.settle(previous)
    world.cluster(["ns"])
    refuse_writes(world.kubernetes, previous, 422, "Invalid", "spec.config: not allowed any more")
    other = topic(world, "other")
    results = await world.reconcile(heir, other)
    assert isinstance(results[heir], InvalidError)
    assert isinstance(results[other], Outcome)
    assert "other" in world.kafka.topics


async def test_an_object_that_lost_its_topic_does_not_get_it_back_by_being_allowed_again(world: World) -> None:
    previous, heir = topic(world, "orders", "other", day=1), topic(world, "orders", "ns", day=2)
    await world.settle(previous)
    world.cluster(["ns"])
    await world.settle(heir)
    assert "topicName" not in world.status(previous)
    world.cluster(["ns", "other"])
    results = await world.reconcile(previous, heir)
    assert isinstance(results[previous], UserError)
    assert isinstance(results[heir], Outcome)
