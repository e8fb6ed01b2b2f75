"""An archive that contains a key to erase, and the steps of the Erasure."""

from harness.simulated_engine.archive_aging import commit, go_on, start_archive
from sluice.engine.archive.reconciler import ArchiveReconciler
from tests.unit.engine.erasure.erasures import (
    COMPACTED,
    KEY,
    TOPIC,
    TOPIC_KEY,
    fill_topic,
    make_erasure_world,
    put_erasure,
    reconcile_topic,
    run_to_end,
)

BOB = b"bob@example.com"


async def make_world(config=COMPACTED, *, in_kafka=True, **spec):
    """The archive has the key in an earlier topic of that name, and in Kafka's. ``world.chunks`` are its chunks."""
    world = await start_archive(make_erasure_world(config, ArchiveReconciler), **spec)
    await (fill_topic(world) if in_kafka else reconcile_topic(world))
    writer = world.writer
    world.earlier = writer.add_topic(TOPIC)
    writer.append(world.earlier, 0, [(BOB, b"bob"), (KEY, b"ann")])
    world.chunks = list((await commit(world)).chunks)
    writer.delete_topic(world.earlier)
    world.live = writer.add_topic(TOPIC, 3, topic_id=world.status(TOPIC_KEY)["topicId"])
    if in_kafka:
        writer.append(world.live, 0, [(BOB, b"bob"), (KEY, b"ann")])
    world.chunks += (await commit(world)).chunks
    return world


async def erase(world, **options):
    key = put_erasure(world, **options)
    await run_to_end(world, key)
    return key


async def follow(world, key):
    for _ in range(2):
        await world.settle(key)
    return world.status(key)["archives"][0]


async def finish_day(world):
    await go_on(world, minutes=1)
    await go_on(world, hours=13)
