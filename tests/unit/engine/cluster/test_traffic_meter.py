"""How long a request waits for a measurement of the traffic."""

import asyncio
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from sluice.engine.cluster.replicas.traffic_meter import MEASURING, TrafficMeter
from sluice.engine.runtime.partition_traffic import ClusterTraffic
from sluice.plan.kafka_types import LogDir, LogDirReplica, PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replicas.traffic_samples import UNKNOWN

PARTITION = TopicPartition("orders", 0)


class ExpiringLog:
    """A snapshot and its client, for one log that loses as much as it gains. Its traffic can only be estimated."""

    def __init__(self) -> None:
        self.admin, self.start, self.now = self, 0, datetime(2026, 3, 14, tzinfo=UTC)

    def advance(self, seconds: int) -> None:
        self.start += 50 * seconds
        self.now += timedelta(seconds=seconds)

    async def topics(self) -> dict[str, TopicDescription]:
        return {
            "orders": TopicDescription(
                "orders", "id", (PartitionDescription(id=0, leader=0, leader_epoch=1, replicas=(0,), isr=(0,)),)
            )
        }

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


class LargeCluster:
    """A snapshot and its client, for 12,000 partitions on three brokers, of which one may never respond."""

    def __init__(self, silent: int | None = None) -> None:
        self.admin, self.silent, self.requests = self, silent, []
        self.all_requested = asyncio.Event()

    async def topics(self) -> dict[str, TopicDescription]:
        partitions = tuple(
            PartitionDescription(id=number, leader=number % 3, leader_epoch=1, replicas=(0, 1, 2), isr=(0, 1, 2))
            for number in range(6_000)
        )
        return {name: TopicDescription(name, name, partitions) for name in ("refunds", "orders")}

    async def each_latest_offset(self, places, _) -> SimpleNamespace:
        return await self._answer("end", places, 100)

    async def each_earliest_offset(self, places, _) -> SimpleNamespace:
        return await self._answer("start", places, 0)

    async def _answer(self, what, places, offset) -> SimpleNamespace:
        self.requests.append((what, places))
        answered = [place for place in places if place.partition % 3 != self.silent]
        if sum(len(asked) for _, asked in self.requests) >= 12_000:
            self.all_requested.set()
        if len(answered) < len(places):
            await self.all_requested.wait()  # the timeout comes only after all other partitions were requested
        return SimpleNamespace(found={place: offset + place.partition + len(place.topic) for place in answered})

    async def describe_log_dirs(self) -> list[LogDir]:
        return []


async def sample_once(kafka):
    context: Any = SimpleNamespace(index=SimpleNamespace(make_cluster_cache=dict), clock=lambda: datetime.now(UTC))
    context.traffic = ClusterTraffic(context)
    cluster: Any = SimpleNamespace(key="demo", uid="1")
    await TrafficMeter(context).sample_routinely(cluster, kafka)
    return context.traffic.samples_of(cluster).history.latest


async def test_the_offsets_of_a_large_cluster_are_read_in_batches_and_none_is_missing():
    kafka = LargeCluster()
    sample = await sample_once(kafka)
    starts = [number + len(topic) for topic in ("orders", "refunds") for number in range(6_000)]
    assert list(sample.starts) == starts
    assert list(sample.ends) == [100 + start for start in starts]
    assert [len(places) for _, places in kafka.requests] == [5_000, 5_000, 2_000] * 2


async def test_a_silent_broker_does_not_hold_back_the_batches_of_other_brokers_and_is_queried_only_once():
    kafka = LargeCluster(silent=0)
    sample = await sample_once(kafka)
    assert [end == UNKNOWN for end in sample.ends] == [slot % 3 == 0 for slot in range(12_000)]
    assert all(place.partition % 3 for what, places in kafka.requests if what == "start" for place in places)
