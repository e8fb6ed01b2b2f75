"""Run the probe against real brokers, and read its metrics."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from prometheus_client import CollectorRegistry

from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.engine.probe.prober import Prober
from sluice.kafka.settings import ConnectionSettings
from sluice.observability.metrics import ProbeMetrics

CLUSTER = Key("MessagingCluster", "ns", "demo")
BROKERS = (0, 1, 2)


class Measured:
    """The metrics as a test reads them."""

    def __init__(self) -> None:
        self.registry = CollectorRegistry()
        self.metrics = ProbeMetrics(self.registry)

    def value(self, name: str, **labels: str) -> float:
        labels = {"namespace": "ns", "cluster": "demo", **labels}
        return self.registry.get_sample_value(name, labels) or 0.0

    def rounds(self, broker: int) -> float:
        return self.value("sluice_probe_end_to_end_seconds_count", broker=str(broker))

    def slow_rounds(self, broker: int) -> float:
        return self.rounds(broker) - self.value("sluice_probe_end_to_end_seconds_bucket", broker=str(broker), le="0.5")

    def errors(self, broker: int) -> float:
        operations = ("leader", "produce", "end_to_end", "commit")
        return sum(
            self.value("sluice_probe_errors_total", broker=str(broker), operation=operation) for operation in operations
        )

    def commits(self, broker: int) -> float:
        return self.value("sluice_probe_commit_seconds_count", broker=str(broker))


@asynccontextmanager
async def running(prober: Prober) -> AsyncIterator[None]:
    task = asyncio.create_task(prober.run())
    try:
        yield
    finally:
        prober.stop()
        await asyncio.wait_for(task, PATIENCE)


def settings(cluster: KafkaCluster) -> ConnectionSettings:
    return ConnectionSettings(bootstrap_servers=tuple(cluster.bootstrap.split(",")))
