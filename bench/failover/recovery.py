"""The time that a killed broker needs to recover 10 GB of logs, with Kafka's default segments and with smaller ones.

After an unclean shutdown, a broker reads everything that may not have reached the disk: each partition's last segment,
and earlier segments that were started less than a minute ago. The segment size therefore limits the time.

The figure is the time that Kafka itself logs. Before the broker accepts writes, its old session also has to expire,
which takes most of the time here.
"""

import asyncio
import re
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from bench.common import JVM
from bench.raw import connect_to_broker, produce
from harness.servers.kafka import start_cluster
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.fetch_produce import BatchToSend
from sluice.plan.kafka_types import NewTopic

SEGMENTS: Final[Mapping[str, int]] = {"1 GiB": 1024**3, "128 MiB": 128 * 1024**2}
"""Kafka's default, and a smaller size."""
_TOPIC: Final = "log"
_PARTITIONS: Final = 12
_BYTES: Final = 10_000_000_000
_BATCH: Final = 900_000
_READ: Final = re.compile(r"Loaded \d+ logs in (\d+)ms")
_CHECKPOINTED: Final = 65.0
"""The seconds after which a broker has written a checkpoint of the data on its disk."""


def measure(folder: Path, segment_bytes: int) -> float:
    """The seconds that a killed broker needs to recover its logs."""
    config = {"log.segment.bytes": str(segment_bytes)}
    with start_cluster(folder, config=config, jvm=JVM) as cluster:
        asyncio.run(_fill(cluster.bootstrap))
        time.sleep(_CHECKPOINTED)
        cluster.kill(0)
        cluster.nodes[0].launch()
        asyncio.run(_until_written(cluster.bootstrap))
        return int(_READ.findall(cluster.nodes[0].log.read_text())[-1]) / 1000


async def _fill(bootstrap: str) -> None:
    """Write the log, the same large batch again and again."""
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(bootstrap,)))
    await admin.create_topics([NewTopic(_TOPIC, _PARTITIONS, 1, (("retention.ms", "-1"),))])
    await admin.close()
    await _until_written(bootstrap)  # leaders hear of a new topic a moment after the controller
    value = b"x" * 1000
    content = content_of(None, value)
    batch = write_batch([Record(number, int(time.time() * 1000), content) for number in range(_BATCH // len(value))])
    connection = await connect_to_broker(bootstrap)
    view = memoryview(batch)
    await produce(connection, _TOPIC, ([BatchToSend(n % _PARTITIONS, view)] for n in range(_BYTES // len(batch))))
    connection.close()


async def _until_written(bootstrap: str) -> None:
    batch = memoryview(write_batch([Record(0, int(time.time() * 1000), content_of(None, b"again"))]))
    batches = [BatchToSend(partition, batch) for partition in range(_PARTITIONS)]
    async with asyncio.timeout(600):
        while True:
            try:
                connection = await connect_to_broker(bootstrap)
                await produce(connection, _TOPIC, [batches])
            except KafkaError, OSError:
                await asyncio.sleep(0.05)
            else:
                connection.close()
                return
