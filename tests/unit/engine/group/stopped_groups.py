"""Groups whose members have stopped, before and after their offsets expire."""

from datetime import timedelta
from typing import Any

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from tests.unit.engine.group.groups import A, B, commit, lose_offsets, put_group, scan_later

READ = {A: 6, B: 7}


async def put_stopped_group(world: World, **spec: Any) -> Key:
    """A group whose members committed between its two snapshots, and then left."""
    world.kafka.join("g", "a")
    commit(world, {A: 5, B: 7})
    key = put_group(world, **spec)
    await world.settle(key)
    commit(world, READ)
    await scan_later(world, key, hours=1)
    world.kafka.leave("g")
    return key


async def put_expired_group(world: World, **spec: Any) -> Key:
    """Such a group a week later, before the next scan."""
    key = await put_stopped_group(world, **spec)
    await scan_later(world, key, days=7)
    lose_offsets(world)
    world.now += timedelta(seconds=15)
    return key
