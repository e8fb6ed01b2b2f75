"""Fixtures of the tests of deletion windows."""

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.window.windows import make_window_world


@pytest.fixture
def world() -> World:
    return make_window_world()
