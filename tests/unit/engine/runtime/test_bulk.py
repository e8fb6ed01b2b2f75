"""The same call for many objects."""

import asyncio
from itertools import pairwise

from sluice.engine.runtime.bulk import SIDE_BY_SIDE, call_each


async def test_calls_that_wait_for_nothing_leave_turns_to_other_tasks() -> None:
    called: list[int] = []

    async def call(number: int) -> int:
        called.append(number)
        return -number

    calls, seen = asyncio.create_task(call_each(range(200), call)), [0]
    while not calls.done():
        await asyncio.sleep(0)
        seen.append(len(called))
    assert calls.result() == [-number for number in range(200)]
    assert max(after - before for before, after in pairwise(seen)) <= SIDE_BY_SIDE
