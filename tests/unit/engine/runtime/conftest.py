"""Fixtures of the tests of what all reconcilers share."""

from collections.abc import AsyncIterator

import pytest

from harness.simulated_engine.world import World
from sluice.engine.runtime.loop import ReconcileLoop
from tests.unit.engine.runtime.listing_faults import ListingFaults
from tests.unit.engine.runtime.scripted_loop import ScriptedReconciler


@pytest.fixture
def world() -> World:
    return World.empty(lambda _: ScriptedReconciler())


@pytest.fixture
async def loop(world: World) -> AsyncIterator[ReconcileLoop]:
    """The queue, which leads and runs."""
    async with world.run_loop() as running:
        yield running
    await world.context.events.flush()


@pytest.fixture
def faults(world: World) -> ListingFaults:
    return ListingFaults(world.kubernetes)
