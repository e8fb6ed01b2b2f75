"""A group stays in Kafka for a day after Argo CD has pruned its ConsumerGroup."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.objects import Key
from sluice.engine.runtime.errors import ChangedError
from sluice.plan.group.deleted_group import list_sweep_keys, sweep_key
from tests.unit.engine.group.groups import A, B, commit, lose_offsets, put_group, recreate_topic

TRACKED = {"argocd.argoproj.io/tracking-id": "shop"}
SWEEP = sweep_key(CLUSTER)
OFFSETS = {A: 40, B: 7}
NAMESPACE = Key("Namespace", "", "ns")


async def prune_group(world, **spec):
    """Delete the ConsumerGroup of a group that is behind, and let its grace period pass."""
    key = put_group(world, annotations=TRACKED, deletionPolicy="Delete", **spec)
    await world.settle(key)
    commit(world, OFFSETS)
    world.delete(key)
    world.now += timedelta(minutes=6)
    await world.settle(key)
    assert not world.exists(key)


async def apply_again(world, **spec):
    """Create a ConsumerGroup now. Without its offsets, it starts at the end, which is at 100."""
    key = put_group(world, snapshots=None, **spec)
    body = world.get(key)
    body["metadata"] |= {"uid": "returned", "creationTimestamp": f"{world.now:%Y-%m-%dT%H:%M:%SZ}"}
    world.store(body)
    assert isinstance(await world.try_reconcile(key), ChangedError)
    await world.settle(key)
    return key


async def sweep_later(world, **time):
    world.now += timedelta(**time)
    world.restart()
    return (await world.try_reconcile(SWEEP)).requeue_after


def list_stored(world):
    return world.find_keys("ConfigMap", CLUSTER.namespace)


async def test_a_pruned_group_is_deleted_with_its_snapshots_after_a_day(world):
    assert list_sweep_keys([world.get(CLUSTER)]) == []
    await prune_group(world)
    assert list_sweep_keys([world.get(CLUSTER)]) == [SWEEP]

    assert await sweep_later(world, hours=23) == pytest.approx(3600, abs=1)
    assert world.offsets["g"] == OFFSETS

    assert await sweep_later(world, hours=1) is None
    assert "g" not in world.kafka.groups
    assert world.snapshots.stored() == {}
    assert list_stored(world) == []


@pytest.mark.parametrize("have_expired", [False, True])
async def test_a_consumer_group_that_returns_has_its_offsets_and_its_origin(world, have_expired):
    await prune_group(world, snapshots=None)
    world.now += timedelta(hours=23)
    if have_expired:
        lose_offsets(world)

    key = await apply_again(world)
    await sweep_later(world, hours=2)

    assert world.offsets["g"] == OFFSETS
    assert world.status(key)["origin"] == "Created"
    assert list_stored(world) == []


async def test_offsets_are_not_restored_into_a_topic_that_was_created_again(world):
    await prune_group(world, snapshots=None)
    recreate_topic(world, "a", 2)

    await apply_again(world)

    assert world.offsets["g"] == {A: 0, B: 0}


@pytest.mark.parametrize("why", ["late", "new namespace"])
async def test_a_consumer_group_that_is_not_the_owner_starts_anew(world, why):
    await prune_group(world)
    if why == "late":
        world.now += timedelta(hours=25)
    else:
        world.delete(NAMESPACE)

    await apply_again(world)

    assert world.offsets["g"] == {A: 100, B: 100}


async def test_another_namespace_adopts_the_group_and_ends_its_deletion(world):
    await prune_group(world)

    key = await apply_again(world, namespace="other")
    assert world.status(key)["origin"] == "Adopted"

    world.delete(key)
    await sweep_later(world, hours=25)
    assert world.offsets["g"] == OFFSETS


async def test_the_last_commits_of_consumers_that_shut_down_do_not_save_the_group(world):
    await prune_group(world)
    commit(world, {A: 41})

    assert await sweep_later(world, minutes=1) == 60
    await sweep_later(world, hours=24)

    assert "g" not in world.kafka.groups


@pytest.mark.parametrize("use", ["commit", "member"])
async def test_a_group_that_is_still_in_use_is_kept_with_a_warning(world, use):
    await prune_group(world)
    await sweep_later(world, hours=1)
    if use == "commit":
        commit(world, {A: 41})
    else:
        world.kafka.join("g", "a")

    await sweep_later(world, hours=24)

    assert "g" in world.offsets
    assert world.reasons[-1] == "GroupKept"
    assert list_stored(world) == []


async def test_a_deletion_that_kafka_refuses_in_the_end_is_reported(world):
    await prune_group(world)
    world.deny("Delete", "Group", "g")

    await sweep_later(world, hours=25)

    assert world.offsets["g"] == OFFSETS
    assert world.reasons[-1] == "GroupKept"


async def test_a_group_is_deleted_at_once_with_its_namespace(world):
    key = put_group(world, annotations=TRACKED, deletionPolicy="Delete")
    await world.settle(key)

    world.delete(NAMESPACE)
    world.deliver(key)
    await world.settle(key)

    assert "g" not in world.kafka.groups
