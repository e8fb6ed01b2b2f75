"""The probe goes on, whatever happens to one round of it; only the leader probes."""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any
from unittest.mock import Mock

import pytest
from prometheus_client.exposition import generate_latest

from harness.simulated_engine.world import World, until
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.probe import prober as module
from sluice.engine.probe.prober import WARMING_CLIENTS, WARMING_RECORDS, Prober
from sluice.engine.runtime.errors import NotLeaderError
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.observability.metrics import ProbeMetrics
from sluice.plan.kafka_types import PartitionDescription, TopicDescription

CLUSTER = Key("MessagingCluster", "ns", "demo")
SETTINGS = ConnectionSettings(bootstrap_servers=("k:9092",))


class ScriptedClient:
    """Stands for a connection to one broker, on which everything works until it is told not to."""

    def __init__(self) -> None:
        self.trouble: Exception | None = None
        self.asked = 0
        self.closed = False
        self.trouble_writing: Exception | None = None
        self.refused = self.written = 0
        self.refusal = "CLUSTER_AUTHORIZATION_FAILED"
        self.partition = PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0,), isr=(0,))

    async def describe(self) -> TopicDescription:
        self.asked += 1
        if self.trouble is not None:
            raise self.trouble
        return TopicDescription("sluice-probe", "id", (self.partition,))

    async def change(self, *_: Any) -> None:
        self.refused += 1
        raise KafkaRefusedError(Reason.KAFKA_REFUSED, "no", code=self.refusal)

    async def produce(self, *_: Any) -> int:
        if self.trouble_writing is not None:
            self.refused += 1
            raise self.trouble_writing
        self.written += 1
        return 7

    async def read_back(self, *_: Any) -> None:
        return None

    async def groups(self, _: int) -> dict[int, str]:
        return {0: "sluice-probe-0"}

    async def commit(self, *_: Any) -> None:
        return None

    async def close(self) -> None:
        self.closed = True


def read_probe(world: World, metric: str, **labels: str) -> float:
    return world.read_metric(metric, namespace="ns", cluster="demo", **labels) or 0.0


def count_rounds(world: World) -> float:
    return read_probe(world, "sluice_probe_produce_seconds_count", broker="0")


@pytest.fixture
def world() -> World:
    made = World.empty()
    made.context.fence = Mock()
    return made


@pytest.fixture
def client(monkeypatch: pytest.MonkeyPatch) -> ScriptedClient:
    made = ScriptedClient()
    monkeypatch.setattr(module, "ProbeClient", lambda *_, **__: made)
    return made


@pytest.fixture
def prober(world: World, client: ScriptedClient) -> Prober:
    """A prober of one cluster with one broker, which makes no pauses."""
    made = Prober(ProbeMetrics(world.context.metrics.registry), fence=world.context.fence)
    made.update(CLUSTER, SETTINGS, 0.0, (0,))
    return made


@asynccontextmanager
async def running(prober: Prober) -> AsyncIterator[None]:
    task = asyncio.create_task(prober.run())
    try:
        yield
    finally:
        prober.stop()
        await task


async def test_a_fault_of_our_own_is_counted_told_once_and_survived(
    world: World, prober: Prober, client: ScriptedClient, caplog: pytest.LogCaptureFixture
) -> None:
    async with running(prober):
        client.trouble = ValueError("nobody has foreseen this")
        await until(lambda: read_probe(world, "sluice_probe_errors_total", broker="", operation="internal") >= 3)
        client.trouble = None
        await until(lambda: count_rounds(world) >= 1)
        told = [record for record in caplog.records if record.levelno >= logging.ERROR]
        assert len(told) == 1
        assert told[0].exc_info is not None


async def test_a_replica_that_may_not_act_does_not_even_look(
    world: World, prober: Prober, client: ScriptedClient
) -> None:
    async with running(prober):
        world.context.fence.side_effect = NotLeaderError("another one does")
        await until(lambda: world.context.fence.call_count >= 3)
        assert client.asked == 0
        world.context.fence.side_effect = None
        await until(lambda: count_rounds(world) >= 1)


async def test_a_broker_that_has_just_started_gets_clients_and_records_of_ours_at_once(
    world: World, prober: Prober, client: ScriptedClient
) -> None:
    async with running(prober):
        prober.update(CLUSTER, SETTINGS, 3600.0, (0,))
        await until(lambda: count_rounds(world) >= 1)
        assert prober.warmed_at(CLUSTER) == {}
        before = count_rounds(world)
        client.trouble_writing = KafkaUnreachableError("it isn't up after all")
        prober.warm_up(CLUSTER, [0])
        await until(lambda: client.refused > 0)
        client.trouble_writing = None
        client.written = 0
        prober.warm_up(CLUSTER, [0])
        await until(lambda: 0 in prober.warmed_at(CLUSTER))
        assert client.written == 1 + WARMING_CLIENTS * WARMING_RECORDS
        assert count_rounds(world) == before + 1, "what warms it up is no measurement"


async def test_without_the_lead_no_cluster_is_probed_and_with_it_again_when_it_is_looked_after(
    world: World, prober: Prober, client: ScriptedClient
) -> None:
    async with running(prober):
        await until(lambda: count_rounds(world) >= 1)
        prober.clear()
        await until(lambda: client.closed)
        assert b"demo" not in generate_latest(world.context.metrics.registry)
        prober.update(CLUSTER, SETTINGS, 0.0, (0,))
        await until(lambda: count_rounds(world) >= 1)


@pytest.mark.parametrize("code", ["CLUSTER_AUTHORIZATION_FAILED", "POLICY_VIOLATION"])
async def test_where_the_provider_places_partitions_no_broker_is_taken_for_down(
    world: World, prober: Prober, client: ScriptedClient, code: str
) -> None:
    """Broker 0 leads the probe's partition, which should be that of broker 1, and broker 1 leads none."""
    async with running(prober):
        client.refusal = code
        client.partition = PartitionDescription(id=0, leader=0, leader_epoch=0, replicas=(0, 1), isr=(0, 1))
        prober.update(CLUSTER, SETTINGS, 0.0, (0, 1))
        await until(lambda: client.refused > 0)
        rounds, errors = (
            count_rounds(world),
            read_probe(world, "sluice_probe_errors_total", broker="1", operation="leader"),
        )
        await until(lambda: count_rounds(world) > rounds + 3)
        assert read_probe(world, "sluice_probe_errors_total", broker="1", operation="leader") == errors
        assert client.refused == 1, "it isn't asked again and again"
