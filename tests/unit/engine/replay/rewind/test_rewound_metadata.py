"""A Rewind drops the metadata of the offsets that it moves back, and its undo and its snapshot bring that back."""

import pytest

from harness.simulation.kafka import Commit
from sluice.plan.replay.rewind import new_group_offsets
from tests.support.commit_metadata import commit_of_streams, read_metadata
from tests.unit.engine.replay.rewind.rewinds import GROUP, place

COMMITS = commit_of_streams(70, 5000), Commit(70, "done: 72"), Commit(40, "stays")
METADATA = {place(number): commit.metadata for number, commit in enumerate(COMMITS)}


@pytest.mark.parametrize("way_back", ["undo", "snapshot"])
async def test_all_metadata_comes_back(world, way_back):
    world.rewind.commit(*COMMITS)
    await world.rewind.complete()
    assert read_metadata(world.kafka, GROUP) == {place(2): "stays"}
    world.restart()
    if way_back == "undo":
        world.job.annotate(undo="a")
        await world.job.reconcile_until("Undone")
    else:
        await world.rewind.complete(to={"snapshot": world.job.status["rewind"]["snapshot"]}, uid="2")
    assert world.rewind.list_offsets() == [70, 70, 40]
    assert read_metadata(world.kafka, GROUP) == METADATA


async def test_only_the_metadata_of_streams_survives_a_move_forward(world):
    world.rewind.commit(*COMMITS)
    await world.rewind.complete(to={"offset": 90}, accept=["RecordsSkipped"])
    assert read_metadata(world.kafka, GROUP) == {place(0): METADATA[place(0)]}
    world.kafka.delete_records("orders", 0, 95)
    await world.job.reconcile()
    assert world.rewind.list_offsets() == [95, 90, 90]
    assert read_metadata(world.kafka, GROUP) == {place(0): METADATA[place(0)]}


async def test_a_rewind_whose_undo_would_not_fit_in_one_commit_moves_nothing(world, monkeypatch):
    monkeypatch.setattr(new_group_offsets, "MAX_COMMIT_BYTES", 4000)
    world.rewind.commit(Commit(70, "x" * 4000))
    world.rewind.apply()
    await world.job.reconcile_until("Refused")
    assert "split the partitions among several Rewinds" in world.job.message()
    assert world.rewind.moves == 0
