"""Fixtures of the tests of deletion windows."""

from __future__ import annotations

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.window.windows import make_window_world


@pytest.fixture
def world() -> World:
    return make_window_world()
