"""A cluster is deleted or becomes read-only while a User is slowed: the limit ends, or the User says how to end it."""

from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.objects import Key
from sluice.engine.cluster import reconciler as clusters
from tests.unit.engine.group.traffic import (
    MINIMUM_QUOTA,
    RATE,
    find_quota,
    is_slowed,
    make_traffic_world,
    pass_time,
    put_consumer,
    put_producer,
    restart_operator,
    run_for,
)

SHOP, BILLING = Key("User", "ns", "shop"), Key("ConsumerGroup", "ns", "billing")
COMMAND = "--alter --entity-type users --entity-name shop --delete-config producer_byte_rate"


@pytest.fixture
async def world() -> World:
    world = make_traffic_world(lambda context: clusters.ClusterReconciler(context, Mock()))
    put_producer(world)
    put_consumer(world, capacity=0)
    await run_for(world, 180)
    assert find_quota(world) == MINIMUM_QUOTA
    return world


@pytest.mark.parametrize("with_it", [(), (BILLING,), (BILLING, SHOP)])
@pytest.mark.parametrize("away", [0, 3600])
async def test_a_deleted_cluster_stays_until_the_limit_has_ended(world: World, with_it: list[Key], away: int) -> None:
    for key in (CLUSTER, *with_it):
        world.delete(key)
    pass_time(world, away)
    restart_operator(world)
    await world.reconcile(CLUSTER)
    assert world.exists(CLUSTER)
    await run_for(world, 30)
    await world.reconcile(CLUSTER)
    assert (find_quota(world), world.exists(CLUSTER), world.find_events("LimitKept")) == (None, False, [])


async def test_a_kafka_that_is_gone_delays_the_deletion_for_half_a_minute(world: World) -> None:
    world.kafka.unreachable = True
    world.delete(CLUSTER)
    await world.reconcile(CLUSTER)
    await run_for(world, 30)
    await world.reconcile(CLUSTER)
    assert not world.exists(CLUSTER)
    await run_for(world, 120)
    assert world.condition(SHOP, "Slowed") == ("True", "ClusterNotFound")
    assert world.find_events("LimitKept") == [world.message(SHOP, "Slowed")]
    assert world.find_events("LimitKept")[0].endswith(COMMAND)


async def test_a_user_that_goes_with_its_cluster_leaves_the_command_in_an_event(world: World) -> None:
    world.kafka.unreachable = True
    world.delete(CLUSTER)
    world.delete(SHOP)
    await world.reconcile(CLUSTER)
    await run_for(world, 120)
    await world.reconcile(CLUSTER)
    await run_for(world, 30)
    assert not world.exists(SHOP)
    assert world.find_events("LimitKept")[0].endswith(COMMAND)


@pytest.mark.parametrize("own", [None, 100_000])
async def test_a_read_only_cluster_keeps_the_limit_until_the_command_is_run(world: World, own: int | None) -> None:
    put_producer(world, **({"quotas": {"producerByteRate": own}} if own else {}))
    await run_for(world)
    spec = world.get(CLUSTER)["spec"]
    world.put("MessagingCluster", "demo", spec | {"external": spec["external"] | {"readOnly": True}}, namespace="kafka")
    await run_for(world, 900)
    assert (find_quota(world), world.condition(SHOP, "Slowed")) == (MINIMUM_QUOTA, ("True", "ReadOnly"))
    assert world.find_events("LimitKept") == [world.message(SHOP, "Slowed")]
    assert world.find_events("LimitKept")[0].endswith(f"--add-config {RATE}={own}" if own else COMMAND)
    world.kafka.set_quotas("shop", {RATE: own})
    await run_for(world, 60)
    assert not is_slowed(world, SHOP)


async def test_the_probe_stops_when_a_paused_cluster_becomes_read_only() -> None:
    probing = Mock()
    world = make_traffic_world(lambda context: clusters.ClusterReconciler(context, probing))
    spec = world.get(CLUSTER)["spec"]
    read_only = spec | {"external": spec["external"] | {"readOnly": True}}
    world.put("MessagingCluster", "demo", read_only, namespace="kafka", annotations={PAUSED_ANNOTATION: "true"})
    assert world.context.index.resource(CLUSTER).paused
    await world.reconcile(CLUSTER)
    assert probing.stop_probe.called
