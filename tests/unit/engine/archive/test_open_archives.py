"""A store has clients and connections, so the operator opens few."""

from harness.simulated_engine.world import CLUSTER
from tests.unit.engine.archive.archives import fail, go_on


def count_openings(world):
    archives, opened = world.context.archives, []
    open_store = archives.open_store
    archives.open_store = lambda address, lock: opened.append(address) or open_store(address, lock)
    return opened


async def test_neither_time_nor_a_wrong_root_key_opens_another_store(world, archive):
    opened = count_openings(world)
    for _ in range(3):
        await go_on(world, archive, seconds=360)
    world.put_secret(CLUSTER.namespace, "archive-root", {"key": "02" * 32})
    for _ in range(3):
        assert (await fail(world, archive))[0] == "KeyRefused"
    assert opened == []


async def test_new_credentials_open_one_store(world, archive):
    opened = count_openings(world)
    world.put_secret(CLUSTER.namespace, "bucket", {"AWS_ACCESS_KEY_ID": "new", "AWS_SECRET_ACCESS_KEY": "key"})
    for _ in range(3):
        await go_on(world, archive, seconds=360)
    assert [address.credentials["AWS_ACCESS_KEY_ID"] for address in opened] == ["new"]
