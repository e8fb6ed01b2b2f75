"""An archive with several days of customers' records, from which one customer is erased each night."""

from collections import Counter

from harness.simulated_engine.archive_aging import commit, go_on, open_archive, start_archive

CUSTOMERS = [b"ann", b"bob", b"carl", b"dora", b"eve"]


async def archive_days(days=3, *, shared=False, keep_days=30, **spec):
    """Each customer has a record in each of two commits a day. With ``shared``, packs have another topic's too."""
    world = await start_archive(keep_days=keep_days, **spec)
    writer = world.writer
    world.kafka.create_topic("orders")
    world.orders = writer.add_topic("orders", topic_id=world.kafka.topics["orders"].id)
    world.clicks, world.chunks = writer.add_topic("clicks"), []
    for _ in range(days):
        for _ in range(2):
            writer.append(world.orders, 0, [(name, name) for name in CUSTOMERS])
            if shared:
                writer.append(world.clicks, 0, [(b"ann", b"click")])
            world.chunks += (await commit(world)).chunks
        await go_on(world, days=1)
    return world


async def erase_overnight(world, name, topic_id=None):
    """From noon to noon. The Job runs at one o'clock."""
    await world.writer.erase(topic_id or world.orders, name, f"erasure-{world.now:%d}")
    for hours in (0, 13, 2, 2, 7):
        await go_on(world, hours=hours)


def count_objects(world):
    """Packs, and objects of listings."""
    folders = Counter(name.partition("/")[0] for name in world.bucket().objects)
    return folders["packs"], folders["listings"]


async def read_amendments(world):
    return (await open_archive(world)).catalog.amendments
