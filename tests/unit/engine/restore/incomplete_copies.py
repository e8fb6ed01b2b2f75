"""Write an archive whose copy may lack objects, and allow a restore from that copy."""

from harness.simulated_engine.world import CLUSTER


async def write(archive, topic, commits):
    """Commit ``n`` has the value ``n - 1`` under the key of the same text, and a restore point."""
    for _ in range(commits):
        value = b"%d" % (archive.head.number if archive.head else 0)
        archive.append(topic, 0, [(value, value)])
        await archive.commit(point=True, refresh=False)
    await archive.catalog.refresh()
    await archive.catalog.summarize()


def allow(world, *entries, **fields):
    world.merge(CLUSTER, {"spec": {"restoreFrom": {"allowMissing": list(entries), **fields}}})
