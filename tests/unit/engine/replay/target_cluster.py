"""A second cluster, as the target of a Copy."""

from collections.abc import Mapping
from typing import Any

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from tests.unit.engine.replay.replays import put_object

There = Key("MessagingCluster", "kafka", "other")
TARGET: dict[str, Any] = {"target": {"topic": "target", "clusterRef": {"name": "other", "namespace": "kafka"}}}


def cluster(world: World, external: Mapping[str, Any] | None = None, **spec: Any) -> None:
    """The one that records go to."""
    said = {"external": {"bootstrapServers": ["other:9092"], **(external or {})}, "allowedNamespaces": ["*"], **spec}
    put_object(world, There, said)
