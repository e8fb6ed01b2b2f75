"""Minimum retention: neither deleting a Topic nor changing its class or policy gets its records deleted early."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.window.windows import (
    CLASSES,
    DAY,
    ORDERS,
    OWN,
    find_topic_id,
    list_windows,
    open_window,
    put_topic,
    put_used_topic,
    read_retention_days,
    restore_topic,
    set_classes,
    settle_all,
)

WEEK = {"retention.ms": str(7 * DAY)}


async def stays_for(world: World, days: int) -> None:
    await settle_all(world)
    await settle_all(world, days=days - 1)
    assert world.deleted_topics == []
    await settle_all(world, days=1)
    assert (world.deleted_topics, list_windows(world)) == (["orders"], [])


async def test_a_topic_with_a_minimum_retention_stays_until_its_last_record_has_had_its_time(world: World) -> None:
    window = await open_window(world, "payments", deletionWindow="1d")
    assert "because retention class payments guarantees that records are kept for 365d" in world.message(window)
    await stays_for(world, 365)


async def test_a_topic_without_records_has_promised_nothing(world: World) -> None:
    key = put_topic(world, "payments")
    await settle_all(world)
    put_topic(world, "plain")
    await settle_all(world)
    assert "floors" not in world.status(key) or not world.status(key)["floors"]
    put_topic(world, "payments")
    await settle_all(world)
    world.delete(key)
    await settle_all(world)
    assert world.deleted_topics == ["orders"]


@pytest.mark.parametrize("seen", [True, False], ids=["later", "in the same moment"])
async def test_a_topic_that_leaves_its_class_and_is_deleted_stays_as_long(world: World, seen: bool) -> None:
    key = await put_used_topic(world, "payments")
    put_topic(world, None, config={"retention.ms": "-1"})
    if seen:
        await settle_all(world)
        await settle_all(world, days=65)
    world.delete(key)
    await stays_for(world, 300 if seen else 365)


async def test_no_confirmation_shortens_the_retention_until_the_previous_minimum_retention_is_over(
    world: World,
) -> None:
    await put_used_topic(world, "payments")
    key = put_topic(world, "plain", allowShorterRetention=WEEK)
    await settle_all(world)
    error = world.results[key]
    assert isinstance(error, UserError)
    assert (error.reason, read_retention_days(world)) == (Reason.BELOW_FLOOR, 400)
    assert "class payments guarantees that the topic's records are kept until 2027-11-24T00:00:00Z" in error.message
    await settle_all(world, days=365)
    assert (world.results[key], read_retention_days(world)) == (Outcome(), 7)


async def test_the_owner_of_the_cluster_can_lower_a_minimum_retention(world: World) -> None:
    await put_used_topic(world, "payments")
    put_topic(world, "plain", allowShorterRetention=WEEK)
    await settle_all(world)
    set_classes(world, CLASSES[1], {**CLASSES[2], "atLeast": "2d"})
    await settle_all(world, days=2)
    assert read_retention_days(world) == 7


@pytest.mark.parametrize("applied", [True, False], ids=["and applied", "and deleted at once"])
async def test_a_retained_topic_brings_its_minimum_retention_to_the_next_topic(world: World, applied: bool) -> None:
    retained = await open_window(world, "payments", deletionPolicy="Retain")
    assert (world.condition(retained), world.acls, read_retention_days(world)) == (("True", "Retained"), set(), 400)
    await settle_all(world, days=65)
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": find_topic_id(world)}
    key = world.put("Topic", "orders", removal, finalizers=["sluice.dev/topic"])
    if applied:
        await settle_all(world)
        assert list_windows(world) == []
    world.delete(key)
    await stays_for(world, 300)


async def test_a_retained_topic_is_never_deleted_and_its_minimum_retention_is_forgotten_when_it_is_over(
    world: World,
) -> None:
    await open_window(world, "payments", deletionPolicy="Retain")
    await settle_all(world, days=365)
    assert (world.deleted_topics, list_windows(world), list_windows(world, "ns")) == ([], [], [])


async def test_a_topic_that_is_restored_without_its_class_keeps_the_minimum_retention(world: World) -> None:
    window = await open_window(world, "payments")
    key = restore_topic(world, window)
    put_topic(world, "plain", allowShorterRetention=WEEK)
    await settle_all(world)
    assert read_retention_days(world) == 400 + 7  # with the time for consumers to catch up
    world.kafka.produce(*ORDERS, ("key", "late"))
    world.delete(key)
    await stays_for(world, 365)


@pytest.mark.parametrize("cluster", ["gone", "read-only"])
async def test_a_minimum_retention_outlasts_a_topic_that_is_deleted_while_sluice_can_not_act(
    world: World, cluster: str
) -> None:
    key = await put_used_topic(world, "payments")
    if cluster == "gone":
        world.delete(CLUSTER)
    else:
        spec = {"external": {"bootstrapServers": ["a:1"], "readOnly": True}, "allowedNamespaces": ["ns"]}
        world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    world.delete(key)
    await settle_all(world)
    assert not world.exists(key)
    spec = {**OWN, "allowedNamespaces": ["ns"], "retention": {"classes": CLASSES}}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace, uid="again")
    world.start_nodes()
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": find_topic_id(world)}
    world.delete(world.put("Topic", "orders", removal, finalizers=["sluice.dev/topic"]))
    await stays_for(world, 365)
