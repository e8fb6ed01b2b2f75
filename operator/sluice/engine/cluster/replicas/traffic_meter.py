"""Samples of the end offsets and log sizes of all partitions, from which Sluice knows their traffic."""

import asyncio
import logging
from array import array
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from datetime import datetime, timedelta
from itertools import batched, chain
from typing import Final

from sluice.api.objects import Cluster
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.offsets import Topics
from sluice.kafka.errors import KafkaError, ResultsByKey
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.replicas.traffic_rates import SHORTEST_PERIOD, TrafficMeasurement
from sluice.plan.replicas.traffic_samples import FEWEST_INTERVALS, LogAnswers, PartitionSlots

_LOG = logging.getLogger(__name__)

_QUICK: Final = SHORTEST_PERIOD / FEWEST_INTERVALS
"""The shortest time between samples while a request waits for a measurement."""
_ROUTINE: Final = timedelta(seconds=50)
"""The shortest time between other samples. A ready cluster is reconciled once a minute."""
_PER_PARTITION: Final = timedelta(milliseconds=2)
"""The shortest time between routine samples for each partition, which limits the CPU that a large cluster uses."""
_PARTITIONS_A_BATCH: Final = 5_000
_BATCH_PAUSE_SECONDS: Final = 0.25
"""The longest wait for a batch before the next one starts, so that a silent broker delays only its own partitions."""
MEASURING: Final = "Sluice is measuring the traffic of the partitions, which takes about half a minute"

_ReadOffsets = Callable[[Sequence[TopicPartition], Topics], Awaitable[ResultsByKey[TopicPartition, int]]]


class TrafficMeter:
    """Measures the traffic of each cluster's partitions. The samples are lost when the operator stops."""

    def __init__(self, context: Context) -> None:
        self._context = context

    async def sample_routinely(self, cluster: Cluster, snapshot: KafkaSnapshot) -> None:
        """Take a sample if one is due, so that a request rarely has to wait."""
        partitions = len(self._context.traffic.samples_of(cluster).history.slots)
        await self._sample(cluster, snapshot, max(_ROUTINE, _PER_PARTITION * partitions))

    async def read_latest(self, cluster: Cluster) -> TrafficMeasurement | None:
        """The measurement that the samples so far yield; None if there are too few."""
        return await self._context.traffic.samples_of(cluster).measure()

    async def measure(self, cluster: Cluster, snapshot: KafkaSnapshot, asked_at: datetime) -> TrafficMeasurement | str:
        """The measurement for a request, or the reason to wait for it. Call this every few seconds until it returns."""
        await self._sample(cluster, snapshot, _QUICK)
        samples = self._context.traffic.samples_of(cluster)
        if samples.failure is not None:
            return f"Sluice can't measure the traffic of the partitions: {samples.failure}"
        measurement = await self.read_latest(cluster)
        fresh = sum(interval.began >= asked_at for interval in samples.history.intervals)
        if measurement is None or (measurement.can_improve and fresh < FEWEST_INTERVALS):
            return MEASURING
        return measurement.explain_incomplete() or measurement

    async def _sample(self, cluster: Cluster, snapshot: KafkaSnapshot, pause: timedelta) -> None:
        """Record the partitions' offsets and sizes, or the failure, unless the last attempt was within ``pause``."""
        samples = self._context.traffic.samples_of(cluster)
        now = self._context.clock()
        if samples.tried_at is not None and timedelta(0) <= now - samples.tried_at < pause:
            return
        try:
            answers = await self._ask(snapshot)
        except KafkaError as error:
            _LOG.info("%s: can't measure the traffic of partitions now: %s", cluster.key, error.message)
            samples.tried_at = now
            samples.failure = error.message
            return
        await samples.add(answers)
        samples.tried_at = answers.at
        samples.failure = None

    async def _ask(self, snapshot: KafkaSnapshot) -> LogAnswers:
        admin = snapshot.admin
        topics = await snapshot.topics()
        slots = PartitionSlots.of(topics.values())
        places = await asyncio.to_thread(_sort_by_leader, topics.values())
        at = self._context.clock()
        # Offsets and sizes have to be from the same moment, so the snapshot's sizes won't do. Both requests start
        # together, because either may wait for a broker that doesn't answer.
        (ends, answered), log_dirs = await asyncio.gather(
            _read_offsets(admin.each_latest_offset, places, topics, slots), admin.describe_log_dirs()
        )
        starts, _ = await _read_offsets(admin.each_earliest_offset, answered, topics, slots)
        return LogAnswers(at, list(topics.values()), ends, starts, log_dirs)


def _sort_by_leader(topics: Iterable[TopicDescription]) -> list[TopicPartition]:
    """The partitions that have a leader, in an order in which a batch of them needs requests to few brokers."""
    by_leader: dict[int, list[TopicPartition]] = defaultdict(list)
    for topic in topics:
        for partition in topic.partitions:
            if partition.leader is not None:
                by_leader[partition.leader].append(TopicPartition(topic.name, partition.id))
    return list(chain.from_iterable(by_leader.values()))


async def _read_offsets(
    read: _ReadOffsets, places: Sequence[TopicPartition], topics: Topics, slots: PartitionSlots
) -> tuple[array[int], list[TopicPartition]]:
    """The offsets of these partitions in their slots, and the partitions for which Kafka has returned one.

    kafka-python needs several objects for each partition of a request. For all partitions of a large cluster at once,
    creating them would block the event loop for a second or more, and would raise the operator's peak memory.
    """
    offsets = slots.blank()

    async def read_batch(batch: Sequence[TopicPartition]) -> list[TopicPartition]:
        found = (await read(batch, topics)).found
        slots.store(found, offsets)
        return [place for place in batch if place in found]

    reads: list[asyncio.Task[list[TopicPartition]]] = []
    try:
        for batch in batched(places, _PARTITIONS_A_BATCH, strict=False):
            if reads:
                await asyncio.wait(reads[-1:], timeout=_BATCH_PAUSE_SECONDS)
            reads.append(asyncio.create_task(read_batch(batch)))
        answered = await asyncio.gather(*reads)
    finally:
        for task in reads:
            task.cancel()
    return offsets, list(chain.from_iterable(answered))
