"""What is done side by side ends together, and leaves no trace in the task that asked for it."""

import asyncio
import inspect

import pytest

from sluice.concurrent_tasks import run_concurrently


async def fail() -> None:
    await asyncio.sleep(0)
    raise ValueError("on order")


async def wait(ended: list[str]) -> None:
    try:
        await asyncio.Event().wait()
    finally:
        ended.append("ended")


async def test_after_a_failure_the_others_have_ended_and_the_caller_goes_on_as_if_nothing_had_been_cancelled() -> None:
    ended: list[str] = []
    with pytest.raises(ValueError, match="on order"):
        await run_concurrently(wait(ended), fail())
    assert ended == ["ended"]
    task = asyncio.current_task()
    assert task is not None
    assert task.cancelling() == 0


async def test_who_is_cancelled_ends_all_of_it() -> None:
    ended: list[str] = []
    task = asyncio.create_task(run_concurrently(wait(ended), wait(ended)))
    await asyncio.sleep(0.01)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert ended == ["ended", "ended"]


async def test_who_is_cancelled_before_the_work_begins_leaves_no_coroutine_that_was_never_awaited() -> None:
    work = wait([])
    task = asyncio.create_task(run_concurrently(work))
    asyncio.get_running_loop().call_soon(task.cancel)
    with pytest.raises(asyncio.CancelledError):
        await task
    assert inspect.getcoroutinestate(work) == inspect.CORO_CLOSED
