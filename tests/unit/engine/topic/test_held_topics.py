"""Topics with a RetentionHold: their own object neither undoes the hold nor deletes them, and goes on after it."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.kafka import NewRecord
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.topic.reconciler import TopicReconciler

POLICY = "cleanup.policy"


@pytest.fixture
def world() -> World:
    made = World(TopicReconciler, allowed=["ns"])
    made.kafka.create_topic("orders", 3, config={POLICY: "compact"}, replicas=1)
    return made


async def apply_topic(world: World, **config: str) -> Key:
    """The topic's object, which sets its policy, and is ready."""
    key = topic(world, **config)
    await world.settle(key)
    return key


def topic(world: World, **config: str) -> Key:
    return world.put("Topic", "orders", {"config": {POLICY: "compact", **config}})


def hold(world: World) -> Key:
    """A hold that is in place."""
    key = world.put("RetentionHold", "case", {"topics": ["orders"], "reason": "r"}, namespace="legal")
    found = world.kafka.topics["orders"]
    memory = {"name": "orders", "topicId": found.id, "cleanupPolicy": "compact", "overridden": True}
    world.merge(key, {"status": {"topics": [memory]}})
    world.kafka.topics["orders"].config[POLICY] = ""
    return key


def end(world: World, key: Key) -> None:
    """The hold is gone, and the topic is as it was."""
    world.kafka.topics["orders"].config[POLICY] = "compact"
    world.delete(key)


async def test_the_topics_own_object_does_not_undo_the_hold(world: World) -> None:
    key = await apply_topic(world)
    hold(world)
    world.restart()
    await world.settle(key)
    assert world.kafka.topics["orders"].config[POLICY] == ""
    assert world.condition(key) == ("True", "Ready")


async def test_a_new_policy_waits_for_the_end_of_the_hold_and_a_longer_retention_does_not(world: World) -> None:
    key = await apply_topic(world)
    held_by = hold(world)
    topic(world, **{POLICY: "compact,delete", "retention.ms": "-1"})
    error = await world.try_reconcile(key)
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.HELD
    assert "cleanup.policy of topic orders can't be changed, because RetentionHold legal/case" in error.message
    assert world.kafka.topics["orders"].config == {POLICY: "", "retention.ms": "-1"}
    end(world, held_by)
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {POLICY: "compact,delete", "retention.ms": "-1"}


async def test_a_retention_class_does_not_undo_the_hold(world: World) -> None:
    cluster = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["ns"]}
    spec = {**cluster, "retention": {"classes": [{"name": "standard", "keep": "30d"}]}}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    world.kafka.topics["orders"].config = {POLICY: "delete"}
    held_by = hold(world)
    key = world.put("Topic", "orders", {"retention": {"class": "standard"}})
    await world.reconcile(key)
    assert world.kafka.topics["orders"].config[POLICY] == ""
    world.kafka.topics["orders"].config[POLICY] = "delete"
    world.delete(held_by)
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {POLICY: "delete", "retention.ms": str(30 * 86_400_000)}


async def test_a_held_topic_outlives_its_object_until_the_hold_ends(world: World) -> None:
    key = world.put("Topic", "orders", {"deletionPolicy": "Delete", "allowRemovalOf": world.kafka.topics["orders"].id})
    await world.settle(key)
    held_by = hold(world)
    world.delete(key)
    for _ in range(2):
        error = await world.try_reconcile(key)
        assert isinstance(error, WaitingError)
        assert "isn't deleted, because RetentionHold legal/case keeps its records" in error.message
    assert "orders" in world.kafka.topics
    assert (key.name, "Held") in {event[:2] for event in world.events}
    end(world, held_by)
    await world.settle(key)
    assert "orders" not in world.kafka.topics


async def delete_under_hold(world: World) -> tuple[Key, Key]:
    key = world.put("Topic", "orders", {"deletionPolicy": "Delete", "allowRemovalOf": world.kafka.topics["orders"].id})
    await world.settle(key)
    held_by = hold(world)
    world.delete(key)
    return key, held_by


@pytest.mark.parametrize("partition", range(3))
@pytest.mark.parametrize(
    ("seconds", "kept"), [(14 * 60, False), (15 * 60 - 0.5, False), (15 * 60, True), (16 * 60, True)]
)
async def test_a_deletion_behind_a_hold_spares_records_from_long_after_it(
    world: World, seconds: float, kept: bool, partition: int
) -> None:
    key, held_by = await delete_under_hold(world)
    world.kafka.produce("orders", 1, NewRecord(b"key", b"from before the deadline"))
    world.now += timedelta(seconds=seconds)
    world.kafka.produce("orders", partition, NewRecord(b"key", b"value"))
    world.now += timedelta(days=90)
    assert (await world.try_reconcile(key)).reason is Reason.HELD
    end(world, held_by)
    await world.settle(key)
    assert not world.exists(key)
    assert ("orders" in world.kafka.topics) == kept
    assert ("TopicKept" in world.reasons) == kept


async def delete_late_after_compaction(world: World, minutes: int) -> Key:
    """The last record is from ``minutes`` after the deletion. Compaction has removed one with a later timestamp."""
    key, held_by = await delete_under_hold(world)
    kafka = world.kafka
    kafka.produce("orders", 0, NewRecord(b"old", b"value"))
    world.now += timedelta(minutes=minutes)
    kafka.set_config("orders", {POLICY: "delete"})
    kafka.produce("orders", 0, NewRecord(None, b"no key", timestamp=kafka.now_ms() + 30 * 60_000))
    kafka.produce("orders", 0, NewRecord(b"new", b"value"))
    world.now += timedelta(days=90)
    end(world, held_by)
    kafka.set_config("orders", {POLICY: "compact", "min.compaction.lag.ms": "0"})
    kafka.clean()
    assert kafka.topics["orders"].partitions[0].find_newest() is None
    return key


@pytest.mark.parametrize(("minutes", "kept"), [(14, False), (16, True)])
async def test_a_late_deletion_finds_records_after_a_batch_that_compaction_has_emptied(
    world: World, minutes: int, kept: bool
) -> None:
    key = await delete_late_after_compaction(world, minutes)
    await world.settle(key)
    assert ("orders" in world.kafka.topics) == kept


async def test_a_late_deletion_waits_if_only_reading_can_show_the_newest_records(world: World) -> None:
    key = await delete_late_after_compaction(world, 14)
    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    assert "can't check whether it has received records" in (await world.try_reconcile(key)).message
    assert "orders" in world.kafka.topics


async def test_a_late_deletion_waits_while_kafka_does_not_show_the_newest_records(world: World) -> None:
    key, held_by = await delete_under_hold(world)
    world.now += timedelta(days=90)
    end(world, held_by)
    world.kafka.refuses["ListOffsets"] = "TOPIC_AUTHORIZATION_FAILED"
    assert "can't check whether it has received records" in (await world.try_reconcile(key)).message
    assert "orders" in world.kafka.topics
    world.kafka.refuses.clear()
    await world.settle(key)
    assert "orders" not in world.kafka.topics


@pytest.mark.parametrize("partition", range(3))
async def test_a_late_deletion_waits_while_any_partition_has_no_leader(world: World, partition: int) -> None:
    key, held_by = await delete_under_hold(world)
    world.now += timedelta(days=90)
    end(world, held_by)
    world.kafka.offline.add(("orders", partition))
    assert "can't check whether it has received records" in (await world.try_reconcile(key)).message
    assert "orders" in world.kafka.topics


async def test_no_topic_is_deleted_by_way_of_another_cluster_object_for_the_same_kafka(world: World) -> None:
    hold(world)
    spec: dict[str, Any] = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["ns"]}
    world.put("MessagingCluster", "again", spec, namespace=CLUSTER.namespace)
    reference = {"name": "again", "namespace": CLUSTER.namespace}
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": world.kafka.topics["orders"].id}
    key = world.put("Topic", "orders", {"clusterRef": reference, **removal})
    await world.settle(key)
    world.delete(key)
    assert isinstance(await world.try_reconcile(key), WaitingError)
    assert "orders" in world.kafka.topics
