"""Which Kafka nodes Kubernetes may evict, as what is seen of Kafka changes."""

from __future__ import annotations

import pytest

from sluice.engine.runtime.errors import UserError
from tests.integration.support.cluster_world import World, world

__all__ = ["world"]


async def budget(world: World) -> tuple[int, list[str]]:
    """How many nodes may be evicted at once, and those that may be in any case."""
    [found] = await world.list("PodDisruptionBudget", "policy/v1")
    rules = found["spec"]["selector"].get("matchExpressions") or []
    return found["spec"]["maxUnavailable"], [value for rule in rules for value in rule["values"]]


async def test_a_follower_that_falls_behind_by_itself_lets_no_other_node_be_evicted(world: World) -> None:
    """As with a slow disk: no pod was ever down."""
    await world.apply()
    await world.settle()
    assert await budget(world) == (1, [])
    world.kafka.isr = {0, 1}
    await world.look()
    assert await budget(world) == (0, ["2"]), "its own machine may be drained: that may be why"
    writes = world.writes
    world.restart_operator()
    await world.look()
    assert world.writes == writes
    world.kafka.isr = None
    await world.look()
    assert await budget(world) == (1, [])


async def test_nodes_are_protected_while_the_spec_cannot_be_applied(world: World) -> None:
    await world.apply()
    await world.settle()
    await world.outside.delete("v1", "Secret", world.namespace, "demo-cluster-ca")
    for isr, evictable in (({0, 1}, (0, ["2"])), (None, (1, []))):
        world.kafka.isr = isr
        with pytest.raises(UserError, match="restore it from a backup") as refused:
            await world.look()
        assert refused.value.retry_after is not None
        assert await budget(world) == evictable
