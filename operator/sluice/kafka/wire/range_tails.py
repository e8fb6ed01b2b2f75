"""Reads the records behind the offset that Kafka finds for a range's end time, to check that the range ends there."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Final

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.records.record_times import TimeReader
from sluice.kafka.wire.brokers import BrokerConnections, raise_session_error
from sluice.kafka.wire.fetch_produce import FetchedPartition, WantedPartition
from sluice.kafka.wire.reading import OFFSET_OUT_OF_RANGE, fetch_partitions
from sluice.plan.kafka_types import TopicPartition, kafka_uuid
from sluice.plan.offset_at_time import RecordTimes, sample_offsets
from sluice.plan.replay.planning import range_end

_AT_ONCE: Final = 16
_WAIT_MS: Final = 2000


async def read_range_tails(
    cluster: BrokerConnections, candidates: Mapping[TopicPartition, tuple[int, int]], to_ms: int, late_ms: int
) -> dict[TopicPartition, range_end.RangeTail]:
    """The end of a range by time in each partition, from Kafka's offset for ``late_ms`` and the last stable one."""
    reader, fetching, count = TimeReader(range_end.MOST_RECORDS), asyncio.Semaphore(_AT_ONCE), max(1, len(candidates))
    size = min(range_end.BYTES_BEHIND, range_end.BYTES_BEHIND_IN_ALL // count)
    samples = max(range_end.FEWEST_SAMPLES, min(range_end.MOST_SAMPLES, range_end.MOST_SAMPLES_IN_ALL // count))

    async def read(place: TopicPartition, offset: int, most: int) -> tuple[RecordTimes | None, int]:
        wanted = [(kafka_uuid(cluster.ids[place.topic]), [WantedPartition(place.partition, offset, most)])]
        parts: list[FetchedPartition] = []
        async with fetching:
            while not parts:  # a broker that throttles answers without the partition
                parts = await fetch_partitions(
                    await cluster.broker(cluster.leader(place), "scan"), wanted, most, _WAIT_MS
                )
        if parts[0].error != OFFSET_OUT_OF_RANGE:
            raise_session_error(parts[0].error, f"fetching {place}")
        return reader.read_times(bytes(parts[0].records), offset, str(place)), len(parts[0].records)

    async def find(place: TopicPartition, found: int, stable: int) -> range_end.RangeTail:
        behind: RecordTimes | None = None
        left = size
        for _ in range(range_end.MOST_SEGMENTS):
            times, length = await read(place, behind.end if behind else found, size)
            if times is None:
                break
            behind, left = behind.concat(times) if behind else times, left - length
            if times.end >= stable or left <= size // 8:
                break
        offsets = sample_offsets(behind.end, stable, samples) if behind and not behind.older_than(to_ms) else []
        further = [times for offset in offsets if (times := (await read(place, offset, 1))[0]) is not None]
        return range_end.find_range_tail(found, stable, to_ms, late_ms, behind, further)

    tails = await run_concurrently(*(find(place, *offsets) for place, offsets in candidates.items()))
    return dict(zip(candidates, tails, strict=True))
