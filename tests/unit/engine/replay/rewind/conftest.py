"""Fixtures of the tests of Rewinds."""

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.replay.rewind.rewinds import add_rewind


@pytest.fixture
def world(world: World) -> World:
    return add_rewind(world)
