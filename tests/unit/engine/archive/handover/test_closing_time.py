"""The time that a primary needs to close, if its operator runs at its own pace and the bucket is far away."""

import asyncio

import pytest

from harness.simulated_engine.world import in_background
from tests.unit.engine.archive.handover.primaries import (
    ARCHIVE,
    deliver_topics,
    followed_primary,
    list_allowed,
    promote,
    request_switchover,
)
from tests.unit.engine.restore.restores import pass_time, story

REQUEST_SECONDS = 0.02
LONGEST_SECONDS = 10.45
"""The pause between two reconciliations, and the requests of one."""


async def take_time(action, name):
    await asyncio.sleep(REQUEST_SECONDS)


async def operate(world, has_paused):
    while True:
        outcome = await world.try_reconcile(ARCHIVE)
        deliver_topics(world)
        has_paused.set()
        await pass_time(world, outcome.requeue_after)


@pytest.mark.parametrize("ask_to_close", [promote, request_switchover])
@story
async def test_a_primary_closes_within_ten_and_a_half_seconds(world, ask_to_close):
    has_paused = asyncio.Event()
    async with followed_primary(world), in_background(operate(world, has_paused)):
        for _ in range(4):
            has_paused.clear()
            await has_paused.wait()
        await ask_to_close(world)  # at the worst moment, just after a reconciliation
        world.bucket().before = take_time
        assert "Write" in list_allowed(world)
        await asyncio.sleep(LONGEST_SECONDS)
        assert "Write" not in list_allowed(world)
