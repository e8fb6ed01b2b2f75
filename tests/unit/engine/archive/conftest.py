import pytest

from tests.unit.engine.archive.archives import (
    commit,
    make_archive_world,
)


@pytest.fixture
def world():
    return make_archive_world()


@pytest.fixture
async def archive(world):
    """An Archive with a writer and a restore point."""
    key = world.put_archive()
    await world.settle(key)
    await commit(world)
    await world.settle(key)
    assert world.condition(key) == ("True", "Ready")
    return key
