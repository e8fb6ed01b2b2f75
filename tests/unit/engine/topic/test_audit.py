"""The audit log has what destroys records, and who asked for it. No such act depends on the log."""

import json

from harness.simulated_engine.world import World
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.topic.requesters import CONFIRMED_BY


async def with_written_topic():
    world = World(TopicReconciler)
    key = world.put("Topic", "orders", {"deletionPolicy": "Delete", "config": {"retention.ms": "9000"}, "replicas": 1})
    await world.settle(key)
    world.kafka.produce("orders", 0, *"abcde")
    return world, key


async def delete_as(world, key, user):
    world.merge(key, {"status": {"deletion": {"by": user, "at": "2026-11-24T00:00:00Z"}}})
    world.delete(key)
    await world.settle(key)


async def test_a_deleted_topic_is_recorded_with_its_user():
    world, key = await with_written_topic()
    await delete_as(world, key, "ann")
    [entry] = world.read_audit()
    assert (entry["fact"], entry["job"], entry["by"]) == ("TopicDeleted", "ns/orders", "ann")
    assert "was deleted with all its records" in entry["message"]


async def test_a_deletion_is_recorded_by_the_next_operator_if_the_first_one_died():
    world, key = await with_written_topic()
    world.kafka.delete_topic("orders")
    await delete_as(world, key, "ann")
    assert [entry["message"] for entry in world.read_audit()] == [
        "ann deleted the Topic, and topic orders was already deleted"
    ]


async def test_a_topic_is_deleted_with_a_warning_if_the_log_refuses():
    world, key = await with_written_topic()
    world.deny("All", "Topic", "sluice-replay-audit")
    await delete_as(world, key, "ann")
    assert ("orders" in world.kafka.topics, world.exists(key)) == (False, False)
    assert "NotRecorded" in world.reasons


async def test_a_shorter_retention_is_recorded_only_with_its_confirmation():
    world, key = await with_written_topic()
    spec = {"config": {"retention.ms": "5000"}, "replicas": 1}
    await world.reconcile(world.put("Topic", "orders", spec))
    assert world.read_audit() == []
    annotations = {CONFIRMED_BY: json.dumps({"retention.ms: 5000": "bob"})}
    world.put("Topic", "orders", spec | {"allowShorterRetention": spec["config"]}, annotations=annotations)
    await world.settle(key)
    [entry] = world.read_audit()
    assert (entry["fact"], entry["by"]) == ("RetentionShortened", "bob")
    assert entry["changes"] == ["retention.ms 9000 → 5000"]


SHORTER = {"config": {"retention.ms": "5000"}, "allowShorterRetention": {"retention.ms": "5000"}, "replicas": 1}


async def test_a_shorter_retention_that_kafka_refuses_is_recorded_only_once_kafka_takes_it():
    world, key = await with_written_topic()
    world.kafka.protected_settings = {"retention.ms"}
    await world.reconcile(world.put("Topic", "orders", SHORTER))
    assert (world.kafka.topics["orders"].config["retention.ms"], world.read_audit()) == ("9000", [])
    world.kafka.protected_settings = set()
    await world.settle(key)
    assert [entry["changes"] for entry in world.read_audit()] == [["retention.ms 9000 → 5000"]]


async def test_a_shorter_retention_is_recorded_if_kafka_refuses_only_another_setting():
    world, _ = await with_written_topic()
    world.kafka.protected_settings = {"segment.ms"}
    await world.reconcile(
        world.put("Topic", "orders", SHORTER | {"config": {"retention.ms": "5000", "segment.ms": "9"}})
    )
    assert (world.kafka.topics["orders"].config["retention.ms"], len(world.read_audit())) == ("5000", 1)


async def test_a_shorter_retention_is_recorded_if_kafka_takes_it_against_its_own_validation():
    world, _ = await with_written_topic()

    def refuse_only_validations(call):
        world.kafka.protected_settings = {"retention.ms"} if getattr(call.request, "validate_only", False) else set()

    world.kafka.before_request = refuse_only_validations
    await world.reconcile(world.put("Topic", "orders", SHORTER))
    assert (world.kafka.topics["orders"].config["retention.ms"], len(world.read_audit())) == ("5000", 1)
