"""Fixtures of the tests of groups."""

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.group.groups import make_snapshot_world


@pytest.fixture
def world() -> World:
    return make_snapshot_world()
