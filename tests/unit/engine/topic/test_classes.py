"""Topics with a retention class against a Kafka in memory."""

from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.topic.reconciler import TopicReconciler

DAY = 86_400_000
PAYMENTS = {"name": "payments", "keep": "400d", "atLeast": "365d"}


@pytest.fixture
def world() -> World:
    made = World(TopicReconciler)
    classes(made, {"name": "standard", "keep": "30d"}, PAYMENTS)
    return made


def classes(world: World, *said: dict[str, str]) -> None:
    spec = {
        "external": {"bootstrapServers": ["a:1"]},
        "allowedNamespaces": ["ns"],
        "retention": {"classes": list(said)},
    }
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)


def topic(world: World, of: str | None = "standard", **spec: Any) -> Key:
    retention = {"retention": {"class": of}} if of else {}
    return world.put("Topic", "orders", {"replicas": 1, **retention, **spec})


def written(world: World) -> None:
    world.kafka.produce("orders", 0, *"abcde")


async def refused(world: World, key: Key) -> str:
    """The message of a topic that keeps what it has."""
    before = dict(world.kafka.topics["orders"].config)
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError)
    assert world.kafka.topics["orders"].config == before
    return result.message


def days(world: World) -> float:
    return int(world.kafka.topics["orders"].config["retention.ms"]) / DAY


async def test_a_new_topic_is_created_with_the_settings_of_its_class(world: World) -> None:
    key = topic(world, "payments", config={"min.insync.replicas": "1"})
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {
        "cleanup.policy": "delete",
        "retention.ms": str(400 * DAY),
        "retention.bytes": "-1",
        "message.timestamp.before.max.ms": str(35 * DAY),
        "min.insync.replicas": "1",
    }
    assert world.status(key)["retention"] == {"class": "payments", "keep": "400d", "atLeast": "365d"}


async def test_a_lowered_class_deletes_nothing_until_it_confirms_the_very_value(world: World) -> None:
    key = topic(world)
    await world.settle(key)
    written(world)
    classes(world, {"name": "standard", "keep": "7d"})
    message = await refused(world, key)
    assert f"retention.ms {30 * DAY} → {7 * DAY} (30d → 7d)" in message
    assert "To keep the records, undo the change of spec.retention" in message
    classes(world, {"name": "standard", "keep": "7d", "allowShorterKeep": "7d"})
    await world.settle(key)
    assert days(world) == 7
    # It is left in Git, and the class is lowered again.
    classes(world, {"name": "standard", "keep": "1d", "allowShorterKeep": "7d"})
    await refused(world, key)
    assert days(world) == 7


async def test_a_topic_moves_to_a_shorter_class_by_its_own_confirmation_only(world: World) -> None:
    classes(world, {"name": "standard", "keep": "30d", "allowShorterKeep": "30d"}, {"name": "payments", "keep": "400d"})
    key = topic(world, "payments")
    await world.settle(key)
    written(world)
    topic(world)
    message = await refused(world, key)
    assert f'retention.ms: "{30 * DAY}" in spec.allowShorterRetention' in message
    assert world.status(key)["retention"]["class"] == "payments"
    topic(world, allowShorterRetention={"retention.ms": str(30 * DAY)})
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {"cleanup.policy": "delete", "retention.ms": str(30 * DAY)}
    assert world.status(key)["retention"]["class"] == "standard"


async def test_a_class_that_is_gone_leaves_the_topic_as_it_is(world: World) -> None:
    key = topic(world)
    await world.settle(key)
    classes(world, PAYMENTS)
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError)
    assert result.reason is Reason.INVALID_SPEC
    assert "has no retention class standard" in result.message
    assert days(world) == 30


async def test_a_topic_that_leaves_its_class_gets_the_clusters_defaults(world: World) -> None:
    key = topic(world)
    await world.settle(key)
    topic(world, None)
    await world.settle(key)
    assert world.kafka.topics["orders"].config == {}
    assert "retention" not in world.status(key)


async def test_a_changed_class_reaches_topics_that_a_scan_has_just_found_well(world: World) -> None:
    key = topic(world)
    await world.settle(key)
    scan = next(iter(world.reconciler._scans.values()))  # type: ignore[attr-defined]
    scan.due = True
    await world.settle(key)
    scan.due = True
    await world.settle(key)
    assert scan.verified
    classes(world, {"name": "standard", "keep": "40d"})
    await world.settle(key)
    assert days(world) == 40


async def test_a_class_that_changes_while_sluice_connects_applies_with_its_new_value(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    connect = world.context.clusters.connect

    async def connect_during_a_change(*given: Any, **options: Any) -> Any:
        admin = await connect(*given, **options)
        classes(world, {"name": "standard", "keep": "90d"})
        return admin

    monkeypatch.setattr(world.context.clusters, "connect", connect_during_a_change)
    await world.reconcile(topic(world))
    assert days(world) == 90
