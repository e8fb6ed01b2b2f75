"""The deletion of a ConsumerGroup: its group stays, unless the object asks otherwise and may do so."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import ADDRESS, CLUSTER, World
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from tests.unit.engine.group.groups import A, B, commit, put_group, scan_and_die


async def apply_group(world: World, **spec: Any) -> Key:
    key = put_group(world, **{"deletionPolicy": "Delete", **spec})
    await world.settle(key)
    return key


async def stays(world: World, key: Key) -> bool:
    """Delete the object; whether its group stays."""
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)
    assert ("g" in world.offsets) == bool(world.snapshots.stored())
    return "g" in world.offsets


async def test_by_default_group_and_snapshots_stay_and_no_finalizer_is_set(world: World) -> None:
    key = await apply_group(world, deletionPolicy=None)
    assert "finalizers" not in world.get(key)["metadata"]
    assert await stays(world, key)


async def test_a_group_that_came_after_its_object_goes_with_its_snapshots(world: World) -> None:
    key = await apply_group(world, deletionPolicy=None)
    await apply_group(world)
    assert (world.status(key)["origin"], world.condition(key, "DeletedWithObject")) == ("Created", ("True", "Ready"))
    assert not await stays(world, key)


@pytest.mark.parametrize(("confirmation", "kept"), [(None, True), ("another", True), ("g", False)])
async def test_a_group_that_existed_before_needs_confirmation(
    world: World, confirmation: str | None, kept: bool
) -> None:
    commit(world, {A: 1, B: 2})
    key = await apply_group(world, allowRemovalOf=confirmation)
    assert world.condition(key, "DeletedWithObject") == (("False", "Kept") if kept else ("True", "Ready"))
    assert await stays(world, key) == kept
    assert world.reasons == (["GroupKept"] if kept else [])


async def test_the_group_of_an_object_of_an_earlier_release_needs_confirmation(world: World) -> None:
    key = put_group(world, deletionPolicy="Delete")
    world.store({**world.get(key), "status": {"groupId": "g"}})
    await world.settle(key)
    assert "origin" not in world.status(key)
    assert await stays(world, key)


async def test_a_group_with_members_is_waited_for_until_the_policy_is_taken_back(world: World) -> None:
    key = await apply_group(world)
    world.kafka.join("g", "a")
    world.delete(key)
    waiting = await world.try_reconcile(key)
    assert isinstance(waiting, WaitingError)
    assert waiting.reason is Reason.GROUP_ACTIVE
    world.merge(key, {"spec": {"deletionPolicy": "Retain"}})
    assert await stays(world, key)


@pytest.mark.parametrize(("minutes", "kept"), [(15, False), (16, True)])
async def test_members_are_waited_for_a_quarter_of_an_hour(world: World, minutes: int, kept: bool) -> None:
    key = await apply_group(world)
    world.kafka.join("g", "a")
    world.delete(key)
    waiting = await world.try_reconcile(key)
    assert "if its consumers stop before 2026-11-24T00:25:00Z, and otherwise keeps it" in waiting.message
    world.now += timedelta(minutes=minutes)
    world.kafka.leave("g")
    assert await stays(world, key) == kept
    assert world.reasons == (["GroupKept"] if kept else [])


async def test_a_group_whose_object_is_renamed_stays_and_keeps_its_origin(world: World) -> None:
    key = await apply_group(world)
    successor = put_group(world, "successor", groupId="g")
    world.delete(key)
    assert (await world.try_reconcile(key)).reason == "Progressing"
    await world.settle(successor)
    assert await stays(world, key)
    assert world.status(successor)["origin"] == "Created"
    assert world.reasons == ["TakenOver"]


async def test_a_namespace_that_the_cluster_no_longer_allows_deletes_nothing(world: World) -> None:
    key = await apply_group(world)
    world.cluster(["other"])
    assert await stays(world, key)


@pytest.mark.parametrize("confirmation", [None, "g"])
async def test_a_group_of_the_same_name_in_another_kafka_is_kept(world: World, confirmation: str | None) -> None:
    key = await apply_group(world, allowRemovalOf=confirmation)
    another = world.add_kafka(ADDRESS, cluster_id="another")
    another.create_topic("a", 2)
    another.commit("g", {A: 0})
    world.merge(CLUSTER, {"status": {"clusterId": "another"}})
    await world.context.clusters.forget(CLUSTER)  # as when the MessagingCluster is created again
    world.delete(key)
    await world.settle(key)
    assert (world.exists(key), "g" in another.groups) == (False, True)
    assert "never managed it in the Kafka cluster" in world.find_events("GroupKept")[0]


@pytest.mark.parametrize("effects", range(3))
async def test_an_operator_killed_after_any_effect_of_a_deletion_is_continued(world: World, effects: int) -> None:
    key = await apply_group(world)
    world.delete(key)
    assert await scan_and_die(world, key, effects)
    if world.exists(key):
        await world.settle(key)
    assert (world.exists(key), world.offsets, world.snapshots.stored()) == (False, {}, {})
