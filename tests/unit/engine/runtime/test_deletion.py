"""Objects that are deleted after their cluster: nothing can be taken back, and that is told."""

from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.user.reconciler import UserReconciler

SCRAM = {"authentication": "SCRAM-SHA-512"}
DELETE = {"replicas": 1, "deletionPolicy": "Delete"}


async def delete_after_its_cluster(world: World, kind: str, spec: dict[str, Any], *with_it: Key) -> list[str]:
    """Reasons of the Events about an object that was looked after, and went after its cluster had gone."""
    key = world.put(kind, "shop", spec)
    await world.settle(key)
    world.delete(CLUSTER)
    for one in (*with_it, key):
        world.delete(one)
    await world.settle(key)
    assert not world.exists(key)
    return [reason for name, reason, _ in world.events if name == "shop"]


async def test_permissions_that_a_user_keeps_since_its_cluster_went_first_are_told() -> None:
    world = World(UserReconciler)
    assert await delete_after_its_cluster(world, "User", SCRAM) == ["PrincipalKept"]
    assert "shop" in world.kafka.credentials
    (said,) = world.find_events("PrincipalKept")
    assert said.startswith("MessagingCluster ")
    assert "To remove that, apply both objects again, and delete the User first. Its Secret also remains" in said


@pytest.mark.parametrize(("spec", "told"), [(DELETE, ["TopicKept"]), ({"replicas": 1}, [])])
async def test_a_topic_that_should_have_gone_with_its_object_is_told(spec: dict[str, Any], told: list[str]) -> None:
    world = World(TopicReconciler)
    assert await delete_after_its_cluster(world, "Topic", spec) == told
    assert world.deleted_topics == []


async def test_nothing_is_told_into_a_namespace_that_goes_with_everything() -> None:
    world = World(UserReconciler)
    assert await delete_after_its_cluster(world, "User", SCRAM, Key("Namespace", "", "ns")) == []
