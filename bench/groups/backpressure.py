"""A slow consumer behind two producers, with backpressure and without, side by side on one broker.

Two librdkafka producers each try to write 100 records of 1 kB per second, and wait whenever their buffer of 500 records
is full. A consumer processes 80 records per second. Backpressure is configured with a lag objective of 1,000 records,
``after: 15s``, and a minimum quota of 10 kB per second.
"""

import asyncio
import base64
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from confluent_kafka import Consumer, KafkaError, Message, Producer
from matplotlib.figure import Figure

from bench.common import until
from bench.groups.results import GroupResults
from bench.objects.stage import NAMESPACE, Stage, stage
from bench.retention.scene import manifest
from harness.scenarios.kubectl import is_ready
from harness.servers.kafka import JAVA_OPTIONS
from harness.servers.librdkafka import librdkafka_config
from sluice.api.base import API_VERSION
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.client import Kube
from sluice.plan.backpressure.user_quota import PRODUCER_RATE
from sluice.plan.kafka_types import TopicPartition

SECONDS: Final = 600
RECORD: Final = 1000
"""The size of a record in bytes."""
OFFERED: Final = 100
"""The records per second that each producer tries to write."""
CONSUMED: Final = 80
"""The records per second that the consumer can process."""
OBJECTIVE: Final = 1000
BACKPRESSURE: Final = {"minBytesPerSecond": 10_000, "after": "15s"}
_PRODUCER: Final = {"queue.buffering.max.messages": 500, "batch.size": 16_384, "linger.ms": 100}
"""Batches of the Java client's size, and a buffer that drains within the timeout even at the minimum quota."""
_DELIVERY_TIMEOUT_MS: Final = 120_000
_TICK: Final = 0.1
_SAMPLE_SECONDS: Final = 2


@dataclass
class Run:
    """One topic with its producers and its group, all named after it.

    Attributes:
        samples: seconds since the start, lag in records, and the first producer's quota.
        latencies: seconds from handing over to acknowledgement, of each record.
    """

    name: str
    samples: list[tuple[float, int, float | None]] = field(default_factory=list)
    latencies: list[float] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)

    @property
    def users(self) -> list[str]:
        """Names of its two producers."""
        return [f"{self.name}-1", f"{self.name}-2"]

    @property
    def largest_lag(self) -> int:
        """The largest lag in records."""
        return max(lag for _, lag, _ in self.samples)


@dataclass(frozen=True)
class Comparison:
    """The runs with and without backpressure."""

    slowed: Run
    free: Run

    def figures(self) -> dict[str, float]:
        """The figures by name."""
        return {
            "producer_errors": len(self.slowed.errors) + len(self.free.errors),
            "lag_bounded": round(self.slowed.largest_lag / self.free.largest_lag, 3),
            "largest_lag_with": self.slowed.largest_lag,
            "largest_lag_without": self.free.largest_lag,
            "slowest_write_s": round(max(self.slowed.latencies), 1),
        }

    def draw(self, file: Path) -> None:
        """Draw lag and quota over time, as SVG."""
        figure = Figure(figsize=(9, 5), layout="constrained")
        lag, quota = figure.subplots(2, sharex=True, height_ratios=[2, 1])
        for label, run in (("with backpressure", self.slowed), ("without", self.free)):
            lag.plot([at for at, _, _ in run.samples], [records for _, records, _ in run.samples], label=label)
        lag.axhline(OBJECTIVE, color="grey", linewidth=0.8, linestyle="--", label="objective")
        lag.set(title="A slow consumer behind two producers", ylabel="lag (records)")
        lag.legend(loc="upper left")
        limits = [float("nan") if rate is None else rate / 1000 for _, _, rate in self.slowed.samples]
        quota.step([at for at, _, _ in self.slowed.samples], limits, where="post")
        quota.set(xlabel="seconds", ylabel="quota of each (kB/s)", ylim=(0, None))
        for axes in (lag, quota):
            axes.grid(visible=True, linewidth=0.3)
        figure.savefig(file, format="svg", metadata={"Date": None})


def _paced(rate: int, stop: threading.Event, act: Callable[[int], object]) -> None:
    """Call ``act`` for this many records per second. If it falls behind, it doesn't catch up."""
    while not stop.is_set():
        began = time.monotonic()
        act(round(rate * _TICK))
        stop.wait(max(0.0, began + _TICK - time.monotonic()))


def _produce(config: dict[str, Any], run: Run, stop: threading.Event) -> None:
    """Write as an application that waits while its buffer is full."""
    producer = Producer(config | _PRODUCER | {"delivery.timeout.ms": _DELIVERY_TIMEOUT_MS, "enable.idempotence": True})

    def delivered(error: KafkaError | None, message: Message) -> None:
        if error is None:
            run.latencies.append(message.latency() or 0.0)
        else:
            run.errors.append(error.str())

    def write(records: int) -> None:
        producer.poll(0)
        for _ in range(min(records, _PRODUCER["queue.buffering.max.messages"] - len(producer))):
            producer.produce(run.name, os.urandom(RECORD), on_delivery=delivered)

    _paced(OFFERED, stop, write)
    run.errors += ["not delivered"] * producer.flush(_DELIVERY_TIMEOUT_MS / 1000)


def _consume(bootstrap: str, run: Run, stop: threading.Event) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": run.name, "auto.commit.interval.ms": 1000})
    consumer.subscribe([run.name])
    try:
        _paced(CONSUMED, stop, lambda records: consumer.consume(records, timeout=_TICK))
    finally:
        consumer.close()


async def _create(kube: Kube, kind: str, name: str, **spec: Any) -> None:
    await kube.create(manifest(kind, name, **spec))

    async def ready() -> bool:
        await asyncio.sleep(0.2)
        return is_ready(await kube.get(API_VERSION, kind, NAMESPACE, name))

    await until(ready)


async def _prepare(made: Stage, kube: Kube, run: Run, *, backpressure: bool) -> list[dict[str, Any]]:
    """Create the objects of a run; returns the configurations of its producers."""
    assert made.kafka.ca is not None
    await _create(kube, "Topic", run.name, partitions=1, replicas=1)
    configs = []
    for user in run.users:
        acls = [{"resource": "Topic", "name": run.name, "operations": ["Write"]}]
        await _create(kube, "User", user, authentication="SCRAM-SHA-512", acls=acls)
        secret = await kube.get("v1", "Secret", NAMESPACE, f"{user}-kafka")
        assert secret is not None
        login = ConnectionSettings(
            bootstrap_servers=tuple(made.kafka.bootstrap_of("SCRAM").split(",")),
            tls=True,
            ca_pem=made.kafka.ca.ca_pem,
            sasl_mechanism="SCRAM-SHA-512",
            username=user,
            password=base64.b64decode(secret["data"]["password"]).decode(),
        )
        configs.append(dict(librdkafka_config(login)))
    slows = {"backpressure": {"users": [{"name": user} for user in run.users], **BACKPRESSURE}} if backpressure else {}
    await _create(kube, "ConsumerGroup", run.name, topics=[run.name], lagObjective={"maxRecords": OBJECTIVE}, **slows)
    return configs


async def _sample(admin: KafkaAdmin, run: Run, at: float) -> None:
    place = TopicPartition(run.name, 0)
    position = (await admin.list_group_offsets({run.name: [place]}))[run.name][place]
    end = (await admin.latest_offsets([place]))[place]
    quotas = (await admin.describe_user_quotas(run.users)).get(run.users[0], {})
    run.samples.append((at, end - position, quotas.get(PRODUCER_RATE)))


async def _compare(made: Stage, kube: Kube, admin: KafkaAdmin) -> Comparison:
    both, stop = Comparison(Run("slowed"), Run("free")), threading.Event()
    runs = (both.slowed, both.free)
    configs = [await _prepare(made, kube, run, backpressure=run is both.slowed) for run in runs]
    with ThreadPoolExecutor(6) as pool:
        clients = [pool.submit(_consume, made.kafka.bootstrap, run, stop) for run in runs]
        clients += [
            pool.submit(_produce, one, run, stop) for run, own in zip(runs, configs, strict=True) for one in own
        ]
        start = time.monotonic()
        try:
            while (at := time.monotonic() - start) < SECONDS and not any(client.done() for client in clients):
                await asyncio.gather(*(_sample(admin, run, at) for run in runs), asyncio.sleep(_SAMPLE_SECONDS))
        finally:
            stop.set()
        await asyncio.gather(*map(asyncio.wrap_future, clients))
    return both


async def backpressure(plot: Path, folder: Path, results: GroupResults, say: Callable[[str], None]) -> None:
    """Start API server, Kafka and operator, run both, and draw them."""
    say(f"a slow consumer behind two producers, for {SECONDS} s")
    with stage(folder, jvm=JAVA_OPTIONS, tls=True) as made:
        kube = await Kube.connect(kubeconfig=str(made.kubeconfig), field_manager="bench")
        admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=tuple(made.kafka.bootstrap.split(","))))
        try:
            await made.prepare(kube)
            with made.operator() as operator:

                async def leads() -> bool:
                    return await operator.reconciled("MessagingCluster") > 0

                await until(leads)
                both = await _compare(made, kube, admin)
        finally:
            await admin.close()
            await kube.close()
    results.add(**both.figures())
    both.draw(plot)
