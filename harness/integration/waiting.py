"""Waiting for a condition, in a coroutine."""

import asyncio
import inspect
import time
from collections.abc import Awaitable, Callable
from typing import Any

from harness.waiting import PATIENCE


async def eventually(
    condition: Callable[[], Any],
    what: str | Callable[[], str] = "",
    *,
    seconds: float = PATIENCE,
    pause: float = 0.05,
    despite: type[Exception] | tuple[type[Exception], ...] = (),
) -> Any:
    """Ask until the answer is true, and return it: what is written through one broker, others see a moment later.

    Args:
        condition: a function, or a coroutine function.
        what: is waited for; a failure says it.
        seconds: until the wait fails.
        pause: between two questions.
        despite: errors that count as "not yet"; a failure names the last one.
    """
    end, last = time.monotonic() + seconds, ""
    while True:
        try:
            answer = condition()
            if found := await answer if inspect.isawaitable(answer) else answer:
                return found
        except despite as error:
            last = f". {error}"
        if time.monotonic() >= end:
            text = what if isinstance(what, str) else what()
            raise AssertionError(f"not within {seconds:g} s: {text or getattr(condition, '__name__', condition)}{last}")
        await asyncio.sleep(pause)


async def eventually_equals(ask: Callable[[], Awaitable[object]], expected: object) -> None:
    """Wait for an answer that Kafka's brokers give only once they have learned of a change."""
    found: object = None

    async def is_expected() -> bool:
        nonlocal found
        found = await ask()
        return found == expected

    await eventually(is_expected, lambda: f"{expected!r} instead of {found!r}")
