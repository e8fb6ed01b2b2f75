"""Tasks that share an event loop: several at once, and long loops that give the others their turn."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Coroutine, Iterable, Sequence
from typing import Any, TypeVar

T = TypeVar("T")


async def run_concurrently(*work: Coroutine[Any, Any, T]) -> list[T]:
    """Results of all coroutines; the first failure cancels the others, and is raised as itself, not in a group.

    A failing TaskGroup cancels its parent task, and Python 3.11 leaves that task marked as cancelled, which breaks its
    next `asyncio.timeout`. So the group runs in a task of its own.
    """
    try:
        return await asyncio.create_task(_run_in_group(work))
    except asyncio.CancelledError:
        for coroutine in work:  # none has begun if that task was cancelled before its first step
            coroutine.close()
        raise


async def _run_in_group(work: Sequence[Coroutine[Any, Any, T]]) -> list[T]:
    try:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(coroutine) for coroutine in work]
        return [task.result() for task in tasks]
    except BaseExceptionGroup as failures:
        error: BaseException = failures
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        raise error from None


async def iterate_cooperatively(items: Iterable[T], at_once: int = 200) -> AsyncIterator[T]:
    """Yield the items, and let other asyncio tasks run after every ``at_once`` of them."""
    for number, item in enumerate(items, 1):
        yield item
        if number % at_once == 0:
            await asyncio.sleep(0)
