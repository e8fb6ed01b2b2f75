"""Fixtures of the tests of replays."""

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.replay.replays import make_replay_world


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> World:
    return make_replay_world(monkeypatch)
