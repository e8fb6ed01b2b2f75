"""How long a request waits for a measurement of the traffic."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from sluice.engine.cluster.replicas.traffic_meter import MEASURING, TrafficMeter
from sluice.engine.runtime.partition_traffic import ClusterTraffic
from sluice.plan.kafka_types import LogDir, LogDirReplica, PartitionDescription, TopicDescription, TopicPartition

PARTITION = TopicPartition("orders", 0)


class ExpiringLog:
    """A snapshot and its client, for one log that loses as much as it gains. Its traffic can only be estimated."""

    def __init__(self) -> None:
        self.admin, self.start, self.now = self, 0, datetime(2026, 3, 14, tzinfo=UTC)

    def advance(self, seconds: int) -> None:
        self.start += 50 * seconds
        self.now += timedelta(seconds=seconds)

    async def topics(self) -> dict[str, TopicDescription]:
        return {"orders": TopicDescription("orders", "id", (PartitionDescription(0, 0, 1, (0,), (0,)),))}

    async def each_earliest_offset(self, *_: object) -> SimpleNamespace:
        return SimpleNamespace(found={PARTITION: self.start})

    async def each_latest_offset(self, *_: object) -> SimpleNamespace:
        return SimpleNamespace(found={PARTITION: self.start + 100_000})

    async def describe_log_dirs(self) -> list[LogDir]:
        return [LogDir(0, None, None, [LogDirReplica(0, *PARTITION, 10_000_000)])]


@pytest.mark.parametrize("seconds", [10, 400])
async def test_a_request_waits_for_three_intervals_however_far_apart_the_reconciliations_are(seconds: int) -> None:
    log: Any = ExpiringLog()
    context: Any = SimpleNamespace(index=SimpleNamespace(make_cluster_cache=dict), clock=lambda: log.now)
    context.traffic = ClusterTraffic(context)
    cluster: Any = SimpleNamespace(key="demo", uid="1")
    meter, asked_at = TrafficMeter(context), log.now
    for _ in range(3):
        assert await meter.measure(cluster, log, asked_at) == MEASURING
        log.advance(seconds)
    measurement = await meter.measure(cluster, log, asked_at)
    assert not isinstance(measurement, str)
    assert measurement.can_improve
