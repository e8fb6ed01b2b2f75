"""Helpers for asyncio: run coroutines concurrently, and let other tasks run during a long loop."""

import asyncio
from collections.abc import AsyncIterator, Coroutine, Iterable
from typing import Any


async def run_concurrently[T](*work: Coroutine[Any, Any, T]) -> list[T]:
    """Results of all coroutines; the first failure cancels the others, and is raised as itself, not in a group."""
    try:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(coroutine) for coroutine in work]
        return [task.result() for task in tasks]
    except BaseExceptionGroup as failures:
        error: BaseException = failures
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        raise error from None


async def iterate_cooperatively[T](items: Iterable[T], at_once: int = 200) -> AsyncIterator[T]:
    """Yield the items, and let other asyncio tasks run after every ``at_once`` of them."""
    for number, item in enumerate(items, 1):
        yield item
        if number % at_once == 0:
            await asyncio.sleep(0)
