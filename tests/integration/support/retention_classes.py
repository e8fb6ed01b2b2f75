"""A real broker that deletes old segments quickly, and a cluster with retention classes for it."""

from collections.abc import Iterator
from typing import Any, Final

import pytest

from harness.integration.world import World
from harness.servers.kafka import KafkaCluster, start_cluster
from sluice.plan.kafka_types import TopicPartition

QUICK: Final = {
    "log.retention.check.interval.ms": "500",
    "log.segment.delete.delay.ms": "500",
    "log.initial.task.delay.ms": "100",
}


@pytest.fixture(scope="module")
def quick(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A broker that looks for old segments all the time."""
    with start_cluster(tmp_path_factory.mktemp("quick") / "cluster", config=QUICK) as cluster:
        yield cluster


def with_classes(kafka: KafkaCluster, classes: list[dict[str, str]]) -> dict[str, Any]:
    return {"external": {"bootstrapServers": kafka.bootstrap.split(",")}, "retention": {"classes": classes}}


async def read_first_offset(here: World, topic: str) -> int:
    """The first offset that can be read."""
    place = TopicPartition(topic, 0)
    return (await here.admin.earliest_offsets([place]))[place]
