"""Offsets that vanish: restored if they expired, and left alone if their group or their topic was deleted."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World, once_at
from sluice.api.reasons import Reason
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime.bulk import get_readable
from sluice.journal.group_snapshots import TOPIC
from tests.unit.engine.group.groups import (
    A,
    B,
    commit,
    list_kept,
    lose_object,
    lose_offsets,
    put_group,
    recreate_topic,
    scan_and_die,
    scan_later,
)
from tests.unit.engine.group.stopped_groups import READ, put_expired_group, put_stopped_group


@pytest.mark.parametrize("start", ["Latest", "Earliest", "Client"])
async def test_expired_offsets_are_restored_instead_of_the_start_position(world: World, start: str) -> None:
    key = await put_expired_group(world, startPosition={"from": start})
    await world.settle(key)
    assert (world.offsets["g"], world.reasons) == (READ, ["OffsetsRestored"])
    await scan_later(world, key, hours=2)
    assert "is restoring them from snapshot g-20261201t011000z" in world.status(key)["snapshots"]["lastLoss"]
    assert world.condition(key, "OffsetsKept") == ("True", "Kept")


async def test_a_single_partition_is_restored_and_the_others_stay(world: World) -> None:
    key = await put_stopped_group(world)
    commit(world, {A: 50})
    lose_offsets(world, B)
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == {A: 50, B: 7}


async def test_offsets_that_expired_while_kubernetes_was_lost_are_restored(world: World) -> None:
    lose_object(world, await put_expired_group(world))
    await world.settle(put_group(world))
    assert world.offsets["g"] == READ


@pytest.mark.parametrize("effects", range(3))
async def test_an_operator_killed_after_any_effect_of_a_restore_commits_no_start_position(
    world: World, effects: int
) -> None:
    key = await put_expired_group(world)
    world.now += timedelta(hours=1)
    assert await scan_and_die(world, key, effects)
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == READ
    assert list(world.snapshots.stored().values())[-1].positions == READ


@pytest.mark.parametrize("denied", [False, True])
async def test_no_start_position_is_committed_while_snapshots_can_not_be_read(world: World, denied: bool) -> None:
    key = await put_expired_group(world)
    world.restart()
    if denied:
        acl = world.deny("Read", "Topic", TOPIC)
    else:
        world.kafka.offline.add((TOPIC, 0))
    assert "won't commit a start position" in str(await world.try_reconcile(key))
    assert "g" not in world.offsets
    if denied:
        world.kafka.remove_acl(acl)
    world.kafka.offline.clear()
    await world.settle(key)
    assert world.offsets["g"] == READ


async def test_with_members_the_loss_is_a_condition_and_stays_in_snapshots_until_they_leave(world: World) -> None:
    key = await put_expired_group(world, snapshots={"keep": 1})
    world.kafka.join("g", "a")
    await world.settle(key)
    reads = world.snapshots.reads
    for _ in range(3):
        await scan_later(world, key, hours=1)
        await scan_later(world, key, seconds=15)
    assert (world.condition(key, "OffsetsKept"), world.snapshots.reads) == (("False", "OffsetsLost"), reads)
    assert f"snapshot:{list_kept(world, key)[-1]}" in world.message(key, "OffsetsKept")
    world.kafka.leave("g")
    world.restart()
    await world.settle(key)
    assert (world.offsets["g"], world.condition(key, "OffsetsKept")) == (READ, ("True", "Kept"))


async def test_a_member_that_joins_during_the_restore_and_leaves_again_costs_no_offset(world: World) -> None:
    key = await put_expired_group(world)
    once_at(world.kafka, "before_request", "OffsetCommit", lambda: world.kafka.join("g", "a"))
    await world.settle(key)
    assert "g" not in world.offsets
    world.kafka.leave("g")
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == READ


@pytest.mark.parametrize(("start", "offsets"), [("Latest", {A: 100, B: 100}), ("Client", None)])
async def test_a_group_that_somebody_deleted_starts_again_and_is_never_restored_later(
    world: World, start: str, offsets: Any
) -> None:
    key = await put_stopped_group(world, startPosition={"from": start}, snapshots={"keep": 1})
    last = list_kept(world, key)[-1]
    lose_offsets(world)
    await scan_later(world, key, minutes=5)
    assert world.reasons == ["GroupDeleted"]
    assert f"snapshot:{last}" in world.status(key)["snapshots"]["lastLoss"]
    assert world.snapshots.stored()[last].positions == READ
    world.restart()
    await scan_later(world, key, days=8)
    assert world.offsets.get("g") == offsets


@pytest.mark.parametrize("effects", range(3))
async def test_an_operator_killed_after_any_effect_of_a_deleted_groups_start_restores_nothing(
    world: World, effects: int
) -> None:
    key = await put_stopped_group(world)
    lose_offsets(world)
    assert await scan_and_die(world, key, effects)
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == {A: 100, B: 100}


async def test_an_idle_group_is_restored_once_and_a_second_deletion_counts(world: World) -> None:
    key = await put_expired_group(world)
    await world.settle(key)
    lose_offsets(world)
    await scan_later(world, key, minutes=1)
    assert world.reasons == ["OffsetsRestored", "GroupDeleted"]


async def test_a_rewind_of_an_empty_group_is_no_sign_of_life(world: World) -> None:
    """Kafka counts from the time at which a classic group became empty, whatever is committed later."""
    key = await put_stopped_group(world)
    await scan_later(world, key, days=6)
    commit(world, {A: 1})
    await scan_later(world, key, hours=1)
    lose_offsets(world)
    await scan_later(world, key, days=1)
    assert world.offsets["g"] == {A: 1, B: 7}


async def test_without_the_brokers_setting_offsets_count_as_expired(world: World) -> None:
    key = await put_stopped_group(world)
    world.deny("DescribeConfigs", "Cluster")
    lose_offsets(world)
    await scan_later(world, key, minutes=5)
    assert world.offsets["g"] == READ


@pytest.mark.parametrize("kubernetes_lost", [False, True])
async def test_a_topic_that_was_created_again_is_read_from_its_start(world: World, kubernetes_lost: bool) -> None:
    key = await put_expired_group(world)
    recreate_topic(world, "a", 2)
    if kubernetes_lost:
        lose_object(world, key)
        put_group(world)
    await world.settle(key)
    assert (world.offsets["g"], world.reasons) == ({A: 0, B: 0}, ["TopicRecreated"])


async def test_a_partition_that_never_had_an_offset_costs_no_read(world: World) -> None:
    commit(world, {A: 5})
    key = put_group(world, startPosition={"from": "Client"})
    await world.settle(key)
    world.restart()
    await scan_later(world, key, seconds=15)
    assert (world.snapshots.reads, world.reasons) == (1, [])


@pytest.mark.parametrize("write_fails_once", [False, True])
async def test_offsets_that_expire_soon_after_a_rewind_are_restored_as_it_left_them(
    world: World, write_fails_once: bool
) -> None:
    key = await put_stopped_group(world)
    await scan_later(world, key, days=7)
    commit(world, {A: 1, B: 7})
    world.kafka.refuses["Produce"] = "NOT_ENOUGH_REPLICAS" if write_fails_once else None
    await scan_later(world, key, seconds=15)
    world.kafka.refuses.clear()
    await scan_later(world, key, seconds=15)
    lose_offsets(world)
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == {A: 1, B: 7}


async def test_commits_without_members_cause_no_snapshots_out_of_turn(world: World) -> None:
    key = await put_stopped_group(world)
    await scan_later(world, key, hours=1)
    kept = list_kept(world, key)
    for offset in range(10, 14):
        commit(world, {A: offset, B: 7})
        await scan_later(world, key, seconds=15)
    assert list_kept(world, key) == kept


@pytest.mark.parametrize("stored_once", [False, True])
async def test_a_loss_is_told_though_kafka_has_no_snapshot_of_the_schedule(world: World, stored_once: bool) -> None:
    if not stored_once:
        world.deny("Write", "Topic", TOPIC)
    key = await put_expired_group(world)
    world.kafka.delete_topic(TOPIC)
    world.restart()
    await world.settle(key)
    assert "OffsetsLost" in world.reasons
    assert "g" not in world.offsets


async def test_a_group_that_can_not_be_looked_at_no_longer_claims_to_be_protected(world: World) -> None:
    group = get_readable(world.context, await put_stopped_group(world))
    assert group is not None
    told = ConsumerGroupReconciler(world.context).list_unknown_conditions(
        group, Reason.KAFKA_UNREACHABLE, "no broker answers"
    )
    assert {one.type: one.status for one in told} == {"SnapshotsTaken": "Unknown", "OffsetsKept": "Unknown"}
