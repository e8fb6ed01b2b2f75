"""The topics to copy, with several record sizes, codecs and batch sizes, and the contestants for each topic."""

import asyncio
import random
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from confluent_kafka import Producer

from bench.common import until
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic

PARTITIONS: Final = 3
MAX_BATCH: Final = 2 * 1024 * 1024
ROUNDS: Final = 11
_QUICK: Final = {"limit": ROUNDS, "sluice": ROUNDS, "limit-parallel": 3}
FIRST_MS: Final = 1_357_000_000_000
_KEYS: Final = 4096
_NOISE_BYTES: Final = 8 * 1024 * 1024
"""More than codecs look back, so that a value's first half can't be compressed away."""
_MOST_RECORDS: Final = 3_000_000
_MOST_BYTES: Final = 2_000_000_000


@dataclass(frozen=True)
class Input:
    """One kind of topic, and its contestants with the rounds that each takes part in."""

    name: str
    record_bytes: int
    codec: str
    contestants: Mapping[str, int] = field(default_factory=lambda: _QUICK)
    batch_records: int = 0
    """Each batch contains between one and this many records. With 0, a batch contains as many records as fit."""

    @property
    def records(self) -> int:
        """The number of records, which is three million or as many as fit into two gigabytes, whichever is less."""
        return min(_MOST_RECORDS, _MOST_BYTES // self.record_bytes)

    @property
    def topic(self) -> str:
        """The name of the topic that contains this input."""
        return self.name.replace(" ", "-").replace(",", "")

    def takes_part(self, contestant: str, number: int) -> bool:
        """Whether ``contestant`` runs in this round. Slow contestants run in only a few, evenly spread rounds."""
        rounds = self.contestants[contestant]
        return number * rounds // ROUNDS != (number - 1) * rounds // ROUNDS


WHOLE: Final = Input("200 B lz4", 200, "lz4", {**_QUICK, "librdkafka": 3, "kcat": 3, "mirrormaker": 3})
OPENED: Final = Input("200 B lz4, opened", 200, "lz4", {"sluice-opened": 3, "librdkafka-opened": 3})
"""The copy filters by key and adds headers, which neither kcat nor MirrorMaker can do."""
BY_TIME: Final = Input("200 B lz4, by time", 200, "lz4", {"sluice": 5, "sluice-since": 5})
"""Copies of whole partitions and from a start time. With a time, a batch's header doesn't show that it is in range."""
ENCRYPTED: Final = Input(
    "200 B lz4, TLS",
    200,
    "lz4",
    {
        **dict.fromkeys(("limit-tls", "sluice", "sluice-tls", "sluice-since-tls"), ROUNDS),
        "reading-tls": 3,
        "librdkafka-tls": 3,
    },
)
"""Copies over TLS, of whole partitions and from a start time. A copy without TLS shows what TLS costs the worker."""
BADLY_BATCHED: Final = Input("badly batched", 200, "none", {"sluice": 3, "librdkafka": 3}, batch_records=5)
LARGE: Final = Input("100 kB", 100_000, "none")
WELL_BATCHED: Final = (WHOLE, Input("200 B", 200, "none"), Input("1 kB zstd", 1000, "zstd"), LARGE)
INPUTS: Final = {kind.name: kind for kind in (*WELL_BATCHED, OPENED, BY_TIME, ENCRYPTED, BADLY_BATCHED)}


@contextmanager
def filled(bootstrap: str, kind: Input, records: int) -> Iterator[None]:
    """Create and fill the topic of an input, and delete it at the end of the block."""
    make_topics(bootstrap, kind.topic)
    try:
        fill(bootstrap, kind, records, kind.topic)
        yield
    finally:
        delete_topics(bootstrap, kind.topic)


def make_topics(bootstrap: str, *names: str) -> None:
    """Create topics with unlimited retention."""

    async def act() -> None:
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(bootstrap,)))
        config = (("retention.ms", "-1"), ("max.message.bytes", str(MAX_BATCH)))

        async def known() -> bool:  # brokers learn of them a moment later
            return len(await admin.describe_topics(names)) == len(names)

        try:
            made = await admin.create_topics([NewTopic(name, PARTITIONS, 1, config) for name in names])
            if problems := [str(problem) for problem in made.values() if problem]:
                raise RuntimeError("; ".join(problems))
            await until(known)
        finally:
            await admin.close()

    asyncio.run(act())


def delete_topics(bootstrap: str, *names: str) -> None:
    """Delete topics, so that neither disk nor page cache fills."""

    async def act() -> None:
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(bootstrap,)))
        await admin.delete_topics(names)
        await admin.close()

    asyncio.run(act())


def fill(bootstrap: str, kind: Input, records: int, topic: str) -> None:
    """Produce ``records`` records. One half of each value is random and the other isn't, as in much of real data."""
    sizes = range(1, kind.batch_records + 1) if kind.batch_records else [1_000_000]
    clients = [
        Producer(
            {
                "bootstrap.servers": bootstrap,
                "compression.type": kind.codec,
                "linger.ms": 100,
                "batch.size": 1_000_000,
                "batch.num.messages": size,
                "queue.buffering.max.messages": 1_000_000,
                "queue.buffering.max.kbytes": 256 * 1024,
                "message.max.bytes": MAX_BATCH,
            }
        )
        for size in sizes
    ]
    noise = random.Random(1).randbytes(_NOISE_BYTES // 2).hex().encode()  # noqa: S311 - the same data in each run
    half = kind.record_bytes // 2
    rest = (b'"status":"delivered","carrier":"none",' * (half // 38 + 1))[: kind.record_bytes - half]
    for number in range(records):
        start = number * half % (_NOISE_BYTES - half)
        client = clients[number % len(clients)]
        while True:
            try:
                client.produce(
                    topic,
                    key=b"key-%d" % (number % _KEYS),
                    value=noise[start : start + half] + rest,
                    partition=number // len(clients) % PARTITIONS,
                    timestamp=FIRST_MS + number,
                )
                break
            except BufferError:
                client.poll(0.05)
    if any(client.flush(300) for client in clients):
        raise RuntimeError(f"{topic} could not be filled")
