"""Restores and replays from an archive behind a slow network. A worker gives up after 300 s without progress."""

import asyncio
import time

from harness.simulation.filled_archive import FilledArchive, NewChunk
from harness.simulation.slow_link import SlowLink
from sluice.archive.reading.replay_read_grants import WantedRanges, build_grant
from sluice.plan.archive.commits import PartitionId
from sluice.worker.archive_chunks import ChunkLoader, PackReader
from tests.unit.engine.restore.restores import make_workers, story
from tests.unit.engine.restore.small_restores import begin_restore, make_archive, read_values

RATE = 8_000
VALUE = bytes(600_000)
CHUNKS = 24


@story
async def test_a_restore_finishes_although_its_usual_read_ahead_would_take_too_long(world):
    archive = await make_archive(world)
    orders = archive.add_topic("orders")
    for _ in range(CHUNKS):
        archive.append(orders, 0, [VALUE])
        await archive.commit(point=True)
    await begin_restore(world)
    world.bucket().link = SlowLink(RATE)
    (worker,) = make_workers(world)

    await asyncio.wait_for(worker.run(), 1.2 * CHUNKS * len(VALUE) / RATE)

    assert len(read_values(world, "orders")) == CHUNKS


@story
async def test_a_replay_gets_its_first_records_in_time(world):
    bucket = world.bucket()
    place = PartitionId("id", 0)
    archive = await FilledArchive.create(bucket.open())
    chunks = await archive.commit(NewChunk(place, offset, offset + 1, [VALUE]) for offset in range(CHUNKS))
    loader = ChunkLoader(PackReader(bucket.open_signed_reader()))
    loader.use(await build_grant(archive.repository, WantedRanges({place: (0, CHUNKS)})))
    loader.note_reached(place, 0)
    bucket.link = SlowLink(RATE)
    began = time.monotonic()

    await loader.load([chunks], waits=True)

    assert time.monotonic() - began < 200
    assert loader.take(chunks[0], raises=True) == VALUE
    loader.drop()
