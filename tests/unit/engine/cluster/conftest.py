"""Fixtures of the tests of clusters."""

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.cluster.clusters import make_cluster_body


@pytest.fixture
def world() -> World:
    """Its only objects are the MessagingCluster ``ns/demo`` and its namespace."""
    made = World.empty()
    made.store(make_cluster_body())
    return made
