"""The operator's queue over a reconciler of Topics that answers as a test says."""

import asyncio
from collections.abc import Callable, Mapping, Sequence

from harness.simulated_engine.world import until
from sluice.api.objects import Key
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.bodies import topic_key

Result = Outcome | Exception


class ScriptedReconciler:
    """Gives each key the result of ``answer``, once ``gate`` is open, and records its batches."""

    kind = "Topic"

    def __init__(self) -> None:
        self.batches: list[tuple[Key, ...]] = []
        self.answer: Callable[[Key], Result] = lambda _: Outcome()
        self.gate: asyncio.Event | None = None
        self.leaving: set[Key] = set()
        self.called = asyncio.Event()

    def lane(self, key: Key) -> str:
        return "leaving" if key in self.leaving else key.name[0]

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Result]:
        self.batches.append(tuple(keys))
        self.called.set()
        if self.gate is not None:
            await self.gate.wait()
        return {key: self.answer(key) for key in keys}


async def drain(loop: ReconcileLoop, *names: str) -> None:
    """Enqueue these Topics, and wait until nothing runs and nothing is due."""
    for name in names:
        loop.enqueue(topic_key(name))
    await asyncio.sleep(0)
    await until(lambda: loop.idle)
