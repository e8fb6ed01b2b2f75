"""Restores and standbys of a compacted topic that the writer has copied again because of its long history."""

import time

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.bucket import make_root_key
from sluice.archive.catalog import missing_objects
from sluice.archive.repository import ArchiveRepository
from sluice.plan.archive import full_copy_schedule
from tests.support.released_code import restore_in_release
from tests.unit.engine.restore.restores import advance, archive_kafka, lose_everything, read_records, story
from tests.unit.engine.standby.standbys import start_standby

TABLE = [{b"stays": b"1", b"busy": b"last"}, {b"never updated": b"1"}]


@pytest.fixture(autouse=True)
def _shorten_pause(monkeypatch):
    monkeypatch.setattr(full_copy_schedule, "MANY_CHUNKS_PAUSE_MS", 25_000)
    monkeypatch.setattr(full_copy_schedule, "MANY_CHUNKS", 1)
    monkeypatch.setattr(full_copy_schedule, "MOST_RUNS", 10**9)


async def archive_long_history(world):
    """Archive the topic ``table`` beside ``orders``. Return the packs with first copies that a full copy replaces."""
    kafka = world.kafka
    world.bucket().versioned = False
    await archive_kafka(world)
    kafka.create_topic("table", 2, {"cleanup.policy": "compact"})
    kafka.produce("table", 0, ("stays", "1"), ("gone", "1"))
    kafka.produce("table", 1, ("never updated", "1"))
    for number in range(10):
        for _ in range(10):
            kafka.produce("table", 0, ("busy", f"{number}" * 100))
        kafka.produce("table", 0, ("gone", None))
        kafka.clean()
        await archive_kafka(world)
    kafka.produce("table", 0, ("busy", "last"))
    await archive_kafka(world)
    catalog = (await ArchiveRepository.open(world.bucket().open(), make_root_key())).catalog
    chunks = [chunk async for commit in catalog.commits(1, catalog.head.number) for chunk in commit.chunks]
    bases = [chunk for chunk in chunks if chunk.base]
    assert len(bases) >= 4
    copied_ends = {chunk.place: chunk.end for chunk in bases}
    needed = {chunk.pack.name for chunk in chunks if chunk.end > copied_ends.get(chunk.place, 0)}
    needed |= {chunk.pack.name for chunk in bases[-2:]}
    return {chunk.pack.name for chunk in chunks} - needed


def read_table(partitions):
    tables = [{key: value for key, value, *_ in records} for records in partitions]
    return [{key: value for key, value in table.items() if value is not None} for table in tables]


@pytest.mark.parametrize("start", [lose_everything, start_standby])
@story
async def test_nothing_from_before_the_last_full_copy_is_read(world, start, monkeypatch):
    monkeypatch.setattr(missing_objects, "COMPLETE_IN_A_ROW", 0)  # here, even the oldest packs are minutes old
    replaced = await archive_long_history(world)
    assert len(replaced) >= 5
    for name in replaced:
        world.bucket().lose(name)

    lost = await start(world)
    await advance(world)

    assert world.condition(CLUSTER)[0] == "True"
    assert read_table(read_records(world.kafka, "table")) == TABLE
    assert read_records(world.kafka) == read_records(lost)


@story
async def test_the_previous_release_restores_the_same_table(world):
    await archive_long_history(world)
    objects = {name: world.bucket().read(name) for name in world.bucket().objects}
    restored = restore_in_release(objects, time.time())
    assert restored["status"]["phase"] == "Completed"
    assert read_table(restored["records"]["table"]) == TABLE
