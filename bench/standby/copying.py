"""The speed of catching up with a backlog, and the delay under steady traffic."""

import asyncio
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer
from confluent_kafka import TopicPartition as ClientPartition

from bench.replay.inputs import PARTITIONS, WHOLE, fill
from bench.replay.measured import Watch
from bench.standby.contestants import TOPIC, RunningCopy, configure_client
from harness.scenarios import kafka as clients
from harness.waiting import PATIENCE
from sluice.plan.kafka_types import TopicPartition

_RECORD_BYTES: Final = 1000


async def measure_catching_up(copy: RunningCopy, records: int) -> dict[str, float]:
    """Release a backlog at one moment, and measure until its last record is committed in the target.

    An open transaction hides the backlog while it is written, so no process has to be stopped or started.
    """
    places = [TopicPartition(TOPIC, number) for number in range(PARTITIONS)]
    starts = {place.partition: end for place, end in (await copy.target_admin.stable_offsets(places)).items()}

    async def sum_ends() -> int:
        return sum((await copy.target_admin.stable_offsets(places)).values())

    def count_records() -> int:
        return sum(map(len, clients.read_in_batches(configure_client(copy.target), TOPIC, starts=starts)))

    blocker = await asyncio.to_thread(_hide_backlog, copy, records)
    watches = [Watch(process.pid) for process in copy.processes]
    await asyncio.to_thread(blocker.abort_transaction, PATIENCE)

    async def has_caught_up() -> bool:
        return await sum_ends() >= sum(starts.values()) + records

    await copy.wait(has_caught_up, "the backlog is copied")
    runs, reached = [watch.read() for watch in watches], await sum_ends()
    assert await asyncio.to_thread(count_records) == records, "the target doesn't have each record once"
    assert await sum_ends() == reached, "transaction markers were taken for the last records"
    return {
        "records": records,
        "seconds": round(runs[0].seconds, 2),
        "cpu_seconds": round(sum(run.cpu_seconds for run in runs), 2),
        "rss_mb": round(sum(run.rss_mb for run in runs)),
    }


def _hide_backlog(copy: RunningCopy, records: int) -> Producer:
    settings = {"transactional.id": "backlog", "transaction.timeout.ms": 900_000}
    blocker = Producer(configure_client(copy.source) | settings)
    blocker.init_transactions(PATIENCE)
    blocker.begin_transaction()
    for partition in range(PARTITIONS):
        blocker.produce(TOPIC, b"aborted", partition=partition)
    blocker.flush(PATIENCE)
    fill(copy.source.bootstrap, WHOLE, records, TOPIC)
    return blocker


def measure_delay(copy: RunningCopy, partitions: int, seconds: int) -> dict[str, float]:
    """Write 1 kB a second to each partition, and measure each record's age when a consumer of the target gets it."""
    settings = {"group.id": "unused", "enable.auto.commit": False, "isolation.level": "read_committed"}
    consumer = Consumer(configure_client(copy.target) | settings)
    ages: list[float] = []
    try:
        consumer.assign([ClientPartition(TOPIC, number, OFFSET_BEGINNING) for number in range(partitions)])
        assert consumer.poll(PATIENCE) is not None, "the records from before the measurement arrive"
        deadline = time.monotonic() + seconds + PATIENCE
        with ThreadPoolExecutor(1) as beside:
            producing = beside.submit(_produce_steadily, copy, partitions, seconds)
            while len(ages) < partitions * seconds and time.monotonic() < deadline:
                messages, now = consumer.consume(10_000, 0.1), time.time()
                ages += [now - one.timestamp()[1] / 1000 for one in messages if len(one) == _RECORD_BYTES]
            producing.result()
    finally:
        consumer.close()
    assert len(ages) == partitions * seconds, f"{len(ages)} of {partitions * seconds} records have arrived"
    percentiles = statistics.quantiles(ages, n=100, method="inclusive")
    return {"records": len(ages), "p50_s": round(percentiles[49], 2), "p99_s": round(percentiles[98], 2)}


def _produce_steadily(copy: RunningCopy, partitions: int, seconds: int) -> None:
    producer, started = Producer(configure_client(copy.source) | {"enable.idempotence": True}), time.monotonic()
    for tenth in range(10 * seconds):
        for partition in range(tenth % 10, partitions, 10):
            producer.produce(TOPIC, os.urandom(_RECORD_BYTES), partition=partition)
        clients.serve(producer, started + (tenth + 1) / 10)
    producer.flush(PATIENCE)
