"""A held topic in an archive, and the locks on its packs."""

from harness.simulated_engine.archive_aging import LOCKED, commit, put_hold, start_archive


async def start_hold(packs, keep_days=2):
    """A held topic with so many packs. Returns the world, and the names of the packs and their commits."""
    world = await start_archive(keep_days=keep_days, **LOCKED)
    orders, names = world.writer.add_topic("orders"), []
    put_hold(world, "orders")
    for _ in range(packs):
        world.writer.append(orders, 0, [b"held"])
        written = await commit(world)
        names += [written.chunks[0].pack.name, f"commits/{written.number:020}"]
    return world, names


def find_first_end(world, names):
    return min(world.bucket().objects[name][0].locked_until for name in names)
