"""A replay that has failed at an invalid record, for tests of the replay that continues it."""

from typing import Any

from harness.simulated_engine.world import World
from sluice.engine.replay.identity import ledger_key_of

SAID = {"format": "JSONSchema", "definition": '{"type": "object"}'}
FAILS: dict[str, Any] = {"validation": {}}
SKIPS: dict[str, Any] = {"validation": {"onInvalid": "Skip"}}
WHOLE = [(0, 100), (0, 100), (0, 100)]


def key(world: World) -> str:
    """The replay's in the ledger."""
    job = world.resource(world.job.key)
    return ledger_key_of(job)


async def leave_failed_replay(world: World, *offsets: int, **spec: Any) -> str:
    """A replay that has failed at a record, was deleted, and is known by this key."""
    world.job.apply(uid=f"0{world.kubernetes.version}", **{**FAILS, **spec})
    await world.job.reconcile(2)
    assert world.job.workers()
    world.traces.at(*offsets)
    found = key(world)
    await delete(world)
    return found


async def delete(world: World) -> None:
    world.delete(world.job.key)
    await world.job.reconcile()
    world.restart()


def ranges(world: World) -> list[tuple[int, int]]:
    return [(p["start"], p["end"]) for p in world.job.status["plan"]["partitions"]]


def message(world: World) -> str:
    return str(world.job.status["conditions"][0]["message"])
