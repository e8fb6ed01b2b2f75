"""A restore follows the Rewinds that came after its snapshot, and skips records that are no snapshots."""

import json
from datetime import UTC, datetime
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.journal import ledger
from sluice.journal.group_snapshots import TOPIC, SnapshotTopic
from sluice.plan.group.lost_offsets import with_rewinds
from sluice.plan.group.snapshot import RewoundOffsets, Snapshot
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import A, B, list_kept, lose_offsets, put_group, scan_later
from tests.unit.engine.group.rewinds import add_rewind
from tests.unit.engine.group.stopped_groups import READ, put_expired_group


@pytest.mark.parametrize("offset", [1, 90])
async def test_offsets_that_expire_right_after_a_rewind_are_restored_as_it_left_them(world: World, offset: int) -> None:
    key = await put_expired_group(world)
    add_rewind(world, {A: offset})
    world.restart()
    await world.settle(key)
    assert world.offsets["g"] == {A: offset, B: 7}
    assert "and later offsets" in world.status(key)["snapshots"]["lastLoss"]


async def test_a_rewind_that_was_undone_stays_undone(world: World) -> None:
    key = await put_expired_group(world)
    add_rewind(world, {A: 90})
    add_rewind(world, {A: 6}, "undone")
    await world.settle(key)
    assert world.offsets["g"] == READ


@pytest.mark.parametrize(
    "other", [{"group": "h"}, {"topic_id": "former"}, {"at": "2026-11-25T00:00:00Z"}, {"state": "planned"}]
)
async def test_other_rewinds_do_not_count(world: World, other: dict[str, str]) -> None:
    key = await put_expired_group(world)
    add_rewind(world, {A: 90}, **other)
    await world.settle(key)
    assert world.offsets["g"] == READ


async def test_a_rewind_between_two_expiries_counts(world: World) -> None:
    key = await put_expired_group(world, snapshots={"every": "1d"})
    world.deny("DescribeConfigs", "Cluster")
    await world.settle(key)
    add_rewind(world, {A: 90})
    lose_offsets(world)
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == {A: 90, B: 7}


async def test_with_members_the_recommended_snapshot_has_the_rewinds_offsets(world: World) -> None:
    key = await put_expired_group(world)
    add_rewind(world, {A: 90})
    world.kafka.join("g", "a")
    for _ in range(3):
        await scan_later(world, key, seconds=15)
    name = world.message(key, "OffsetsKept").rpartition("snapshot:")[2]
    assert (world.snapshots.stored()[name].positions, len(list_kept(world, key))) == ({A: 90, B: 7}, 4)


async def test_a_restore_waits_for_the_ledger_unless_sluice_has_no_right_to_it(world: World) -> None:
    key = await put_expired_group(world)
    world.kafka.offline.add((ledger.TOPIC, 0))
    await world.reconcile(key)
    assert "g" not in world.offsets
    world.deny("All", "Topic", ledger.TOPIC)
    await world.settle(key)
    assert world.offsets["g"] == READ


def record(**changed: Any) -> bytes:
    sound = {"group": "g", "takenAt": "2026-12-01T01:10:10Z", "topics": {"a": "id-1"}, "positions": {"a": {"0": 50}}}
    return json.dumps(sound | changed).encode()


@pytest.mark.parametrize(
    "value",
    [
        b"hello",
        b"\xff",
        b"[]",
        b"{}",
        record(group="h"),
        record(takenAt="noon"),
        record(takenAt="2026-12-01T01:10:10"),
        record(activeAt=5),
        record(topics=[]),
        record(positions={"a": {"0": "50"}}),
        record(positions={"a": {"0": -1}}),
    ],
)
async def test_a_damaged_record_is_told_and_troubles_no_group(world: World, value: bytes) -> None:
    key, name = await put_expired_group(world), "g-20261201t011010z"
    world.snapshots.add((f"ns/{name}", value.replace(b"id-1", world.kafka.topics["a"].id.encode())))
    await world.settle(key, put_group(world, "neighbour"))
    assert (world.offsets["g"], world.offsets["neighbour"]) == (READ, {A: 100, B: 100})
    assert world.reasons == ["OffsetsRestored", "SnapshotDamaged"]
    assert name in world.events[-1][2]
    found = await SnapshotTopic(await world.admin(), lambda: None).read("ns", [name], ["g"])
    assert list(found) == list_kept(world, key)


@pytest.mark.parametrize("name", [b"g-20261399t996161z", b"g-99991231t235959z", b"g-\xff", b"g-notes"])
async def test_a_key_that_names_no_snapshot_is_ignored(world: World, name: bytes) -> None:
    key = await put_expired_group(world)
    world.kafka.set_config(TOPIC, {"cleanup.policy": "delete"})  # so that it takes a record without a key
    world.snapshots.add((b"ns/" + name, record().replace(b"id-1", world.kafka.topics["a"].id.encode())), (None, b"x"))
    world.kafka.set_config(TOPIC, {"cleanup.policy": "compact"})
    await world.settle(key)
    assert world.offsets["g"] == READ
    found = await SnapshotTopic(await world.admin(), lambda: None).read("ns", [], ["g"])
    assert list(found) == list_kept(world, key)


def test_a_rewind_counts_for_a_partition_that_is_newer_than_the_snapshot() -> None:
    added, ids = TopicPartition(A.topic, 9), {A.topic: "id-1"}
    snapshot = Snapshot(name="s", group="g", taken_at="2026-12-01T00:00:00Z", topic_ids=ids, positions={A: 5})
    rewind = RewoundOffsets("g", datetime(2026, 12, 2, tzinfo=UTC), ids, {A: 500, added: 500})
    assert with_rewinds(snapshot, [rewind]).positions == {A: 500, added: 500}
