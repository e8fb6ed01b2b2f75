"""Leaderships go back once nodes serve again, and all partitions are asked for only when a node has become ready."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import NOW, World, spy_on
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.leadership import LeaderBalancer
from tests.unit.engine.cluster.clusters import DEMO, make_cluster, read_broker_metric

READY = {"demo-0": NOW, "demo-1": NOW}


@pytest.fixture
def admin(world: World) -> Any:
    """Broker 1 leads both partitions of a topic, and broker 0 should lead the first."""
    world.kafka.create_topic("orders", placements=[[0, 1], [1, 0]]).partitions[0].elected = 1
    made = world.connect()
    spy_on(made, "describe_topics")
    return made


@pytest.fixture
def balancer(world: World) -> LeaderBalancer:
    return LeaderBalancer(world.context)


def count_astray(world: World, broker: int) -> float | None:
    return read_broker_metric(world, "sluice_leaders_astray", broker)


async def test_leaderships_go_back_once_and_brokers_are_asked_again_only_after_a_restart(
    world: World, balancer: LeaderBalancer, admin: Any
) -> None:
    assert await balancer.restore(make_cluster(), KafkaSnapshot(admin), READY)
    assert (count_astray(world, 0), count_astray(world, 1), world.asked["ElectLeaders"]) == (0, 0, 1)
    asked = admin.describe_topics.await_count
    assert await balancer.restore(make_cluster(), KafkaSnapshot(admin), READY)
    assert admin.describe_topics.await_count == asked
    assert await balancer.restore(make_cluster(), KafkaSnapshot(admin), READY | {"demo-1": NOW + timedelta(seconds=30)})
    assert (admin.describe_topics.await_count, world.asked["ElectLeaders"]) == (asked + 1, 1)


async def test_a_broker_that_is_not_in_sync_yet_is_waited_for(
    world: World, balancer: LeaderBalancer, admin: Any
) -> None:
    world.kafka.find_partition("orders", 0).isr = [1]
    assert not await balancer.restore(make_cluster(), KafkaSnapshot(admin), READY)
    assert (count_astray(world, 0), world.asked["ElectLeaders"]) == (1, 0)
    world.kafka.find_partition("orders", 0).isr = [1, 0]
    assert await balancer.restore(make_cluster(), KafkaSnapshot(admin), READY)
    assert count_astray(world, 0) == 0


async def test_who_switches_kafkas_own_balancing_off_is_told_and_nothing_moves(
    world: World, balancer: LeaderBalancer, admin: Any
) -> None:
    assert await balancer.restore(
        make_cluster(config={"auto.leader.rebalance.enable": "false"}), KafkaSnapshot(admin), READY
    )
    assert (count_astray(world, 0), world.asked["ElectLeaders"]) == (1, 0)


async def test_while_a_node_is_away_nothing_is_said(world: World, balancer: LeaderBalancer, admin: Any) -> None:
    await balancer.restore(make_cluster(), KafkaSnapshot(admin), READY)
    balancer.clear_metrics(DEMO)
    assert count_astray(world, 0) is None
    assert await balancer.restore(make_cluster(), KafkaSnapshot(admin), READY)
    assert count_astray(world, 0) == 0
