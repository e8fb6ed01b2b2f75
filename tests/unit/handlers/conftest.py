"""Fixtures of the tests of handlers."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from harness.simulated_engine.world import World
from sluice.handlers.index_and_admission_dispatch import Dispatcher
from tests.unit.handlers.watch_events import Send


@pytest.fixture
def world() -> World:
    return World.empty()


@pytest.fixture
def calls() -> Mock:
    """Records the dispatcher's calls of the Kafka clients and of the resync."""
    return Mock(
        spec=["invalidate", "forget", "request_soon", "refresh_object"],
        forget=AsyncMock(),
        refresh_object=AsyncMock(return_value=False),
    )


@pytest.fixture
def edge(world: World, calls: Mock) -> Dispatcher:
    """A dispatcher that enqueues into ``world.woken``."""
    queue = SimpleNamespace(enqueue=lambda key, delay=0.0: world.woken.append(key), wait_for_room=AsyncMock())
    return Dispatcher(world.context.index, queue, calls, calls)


@pytest.fixture
def send(world: World, edge: Dispatcher) -> Send:
    """Sends the dispatcher an event, and returns the keys that it has enqueued."""

    async def send_event(type_, body):
        world.woken.clear()
        await edge.on_event({"type": type_, "object": body})
        return list(world.woken)

    return send_event
