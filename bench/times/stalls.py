"""The longest step of the operator's event loop while it works on 10,000 objects, over doubles of both servers.

Leadership, admission and other clusters wait for that step. The stories are those of the unit tests.
"""

from __future__ import annotations

import asyncio
import gc
import time
from collections.abc import Awaitable, Callable

from tests.unit.engine.runtime import test_stalls


class StepTimer:
    """Measures the CPU time of each step of the event loop inside an ``async with``."""

    def __init__(self) -> None:
        self.longest_seconds = 0.0
        self._untimed = asyncio.Handle._run

    async def __aenter__(self) -> None:
        def timed(handle: asyncio.Handle) -> None:
            begun = time.thread_time()
            self._untimed(handle)
            self.longest_seconds = max(self.longest_seconds, time.thread_time() - begun)

        # The doubles' memory isn't the operator's, and its garbage collector has none of it to go through.
        gc.collect()
        gc.freeze()
        asyncio.Handle._run = timed  # type: ignore[method-assign,assignment]
        await asyncio.sleep(0)  # the block begins a step of its own

    async def __aexit__(self, *_: object) -> None:
        await asyncio.sleep(0)
        asyncio.Handle._run = self._untimed  # type: ignore[method-assign]
        gc.unfreeze()


def stories() -> dict[str, Callable[[StepTimer], Awaitable[None]]]:
    """The stories by name."""
    return {name.removeprefix("test_"): story for name, story in vars(test_stalls).items() if name.startswith("test_")}


async def longest_step_ms(story: Callable[[StepTimer], Awaitable[None]]) -> float:
    """Play a story once."""
    timer = StepTimer()
    await story(timer)
    return round(timer.longest_seconds * 1000, 1)
