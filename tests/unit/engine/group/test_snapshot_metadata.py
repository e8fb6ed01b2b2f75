"""Snapshots keep the metadata of committed offsets, and no commit of Sluice's drops metadata that is still true."""

from harness.simulation.kafka import Commit
from sluice.journal import group_snapshots
from tests.support.commit_metadata import commit_of_streams, read_metadata
from tests.unit.engine.group.groups import A, B, list_kept, lose_offsets, put_group, scan_later
from tests.unit.engine.group.rewinds import add_rewind

COMMITS = {A: commit_of_streams(5, 5000), B: Commit(7, "done: 9, 11")}
METADATA = {place: commit.metadata for place, commit in COMMITS.items()}


async def put_idle_group(world):
    world.kafka.commit("g", COMMITS)
    key = put_group(world)
    await world.settle(key)
    await scan_later(world, key, days=7)
    return key


def read_newest(world, key):
    return world.snapshots.stored()[list_kept(world, key)[-1]]


async def test_expired_offsets_come_back_with_all_metadata_also_into_a_snapshot_of_the_same_scan(world):
    key = await put_idle_group(world)
    before = read_newest(world, key)
    lose_offsets(world)
    world.restart()
    await scan_later(world, key, hours=1)
    assert read_metadata(world.kafka, "g") == METADATA
    assert read_newest(world, key).name != before.name
    assert read_newest(world, key).metadata == METADATA


async def test_an_offset_that_a_later_rewind_has_moved_does_not_get_the_snapshots_metadata(world):
    key = await put_idle_group(world)
    lose_offsets(world)
    add_rewind(world, {A: 1})
    await scan_later(world, key, seconds=15)
    assert world.offsets["g"] == {A: 1, B: 7}
    assert read_metadata(world.kafka, "g") == {B: METADATA[B]}


async def test_only_the_metadata_of_streams_follows_a_move_to_the_first_record(world):
    key = await put_idle_group(world)
    world.kafka.delete_records(*A, 50)
    world.kafka.delete_records(*B, 50)
    await scan_later(world, key, hours=1)
    assert world.offsets["g"] == {A: 50, B: 50}
    assert read_metadata(world.kafka, "g") == read_newest(world, key).metadata == {A: METADATA[A]}


async def test_metadata_that_is_too_large_costs_no_snapshot_and_its_loss_is_reported(world, monkeypatch):
    monkeypatch.setattr(group_snapshots, "_MOST_METADATA_BYTES", 20)
    key = await put_idle_group(world)
    lose_offsets(world)
    world.restart()
    await scan_later(world, key, seconds=15)
    assert (world.offsets["g"], read_metadata(world.kafka, "g")) == ({A: 5, B: 7}, {})
    assert "was too large for snapshot" in world.status(key)["snapshots"]["lastLoss"]
