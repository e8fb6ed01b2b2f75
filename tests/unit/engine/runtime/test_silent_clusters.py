"""Clusters that take connections and never answer keep nobody else waiting."""

import asyncio
from collections.abc import Mapping, Sequence

from harness.simulated_engine.world import World, until
from sluice.api.objects import Key
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.bodies import topic, topic_key

SLOTS = 4


class SilentReconciler:
    """A reconciler whose clusters never answer, but for one."""

    kind = "Topic"

    def __init__(self) -> None:
        self.waiting: set[str] = set()
        self.answered = asyncio.Event()

    def lane(self, key: Key) -> str:
        return key.name

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        for key in keys:
            if key.name != "healthy":
                self.waiting.add(key.name)
                await asyncio.Event().wait()
        self.answered.set()
        return {}


async def test_a_healthy_cluster_is_looked_after_while_more_silent_ones_than_slots_are_waited_for() -> None:
    world = World.empty(lambda _: SilentReconciler())
    for name in [*(f"silent-{number}" for number in range(3 * SLOTS)), "healthy"]:
        world.context.index.put(topic(name))
    async with world.run_loop(SLOTS) as loop:
        await until(world.reconciler.answered.is_set)
        assert len(world.reconciler.waiting) == 3 * SLOTS
        assert world.context.index.get(topic_key("healthy")) is not None
    for running in loop._running:
        running.cancel()
