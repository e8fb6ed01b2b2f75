"""The probe against real Kafka: each broker is measured, and a dead one doesn't hide the others."""

import asyncio
import os
import signal
from collections.abc import Iterator

import pytest
from prometheus_client import CollectorRegistry, generate_latest

from harness.integration.waiting import eventually
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.engine.probe.prober import Prober
from sluice.engine.runtime.errors import NotLeaderError
from sluice.kafka.probe_client import ProbeClient
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests.names import PROBE_TOPIC
from tests.integration.support.probes import BROKERS, CLUSTER, Measured, running, settings


@pytest.fixture(scope="module")
def three(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    with start_cluster(tmp_path_factory.mktemp("probe") / "kafka", brokers=3) as cluster:
        yield cluster


async def placements(client: ProbeClient) -> list[tuple[int, ...]]:
    topic = await client.describe()
    return [partition.replicas for partition in topic.partitions] if topic else []


async def test_every_broker_is_measured_and_a_dead_broker_affects_only_its_own_results(three: KafkaCluster) -> None:
    measured = Measured()
    prober = Prober(measured.metrics)
    async with running(prober):
        prober.update(CLUSTER, settings(three), 0.2, BROKERS)
        await eventually(lambda: all(min(measured.rounds(one), measured.commits(one)) >= 3 for one in BROKERS))
        assert measured.value("sluice_probe_produce_seconds_count", broker="2") >= 3

        await eventually(lambda: measured.slow_rounds(2) < measured.rounds(2))
        slow, broker = measured.slow_rounds(2), three.nodes[2].process.pid
        os.kill(broker, signal.SIGSTOP)
        await asyncio.sleep(1.5)  # the pause that is to be measured
        os.kill(broker, signal.SIGCONT)
        await eventually(lambda: measured.slow_rounds(2) > slow)

        errors = measured.errors(1)
        three.kill(1)
        await eventually(lambda: measured.errors(1) > errors)
        before, dead = measured.rounds(0), measured.rounds(1)
        await eventually(lambda: measured.rounds(0) >= before + 3)
        assert measured.rounds(1) == dead

        await asyncio.to_thread(three.start, 1)
        before = measured.rounds(1)
        await eventually(lambda: measured.rounds(1) >= before + 3)

        prober.update(CLUSTER, None, 0.2, ())
        await eventually(lambda: not measured.rounds(0))
        assert b"demo" not in _text(measured.registry)


async def test_brokers_that_are_added_are_measured_too(three: KafkaCluster) -> None:
    measured = Measured()
    prober = Prober(measured.metrics)
    client = ProbeClient(settings(three))
    await client.delete_topics([PROBE_TOPIC])
    async with running(prober):
        prober.update(CLUSTER, settings(three), 0.2, (0,))
        await eventually(lambda: measured.rounds(0) >= 1)
        prober.update(CLUSTER, settings(three), 0.2, BROKERS)
        await eventually(lambda: all(measured.rounds(broker) >= 1 for broker in BROKERS))
        async with asyncio.timeout(PATIENCE):
            while await placements(client) != [(0, 1, 2), (1, 2, 0), (2, 0, 1)]:  # noqa: ASYNC110  # moves run
                await asyncio.sleep(0.1)
    await client.close()


async def test_an_unreachable_cluster_counts_errors_and_another_cluster_is_still_measured(
    kafka: KafkaCluster,
) -> None:
    measured = Measured()
    prober = Prober(measured.metrics)
    prober.update(
        Key("MessagingCluster", "ns", "gone"), ConnectionSettings(bootstrap_servers=("127.0.0.1:1",)), 0.2, (0,)
    )
    prober.update(CLUSTER, settings(kafka), 0.2, (0,))
    async with running(prober):
        await eventually(lambda: measured.rounds(0) >= 3)
        await eventually(
            lambda: measured.value("sluice_probe_errors_total", cluster="gone", broker="", operation="topic") > 0
        )


async def test_an_operator_replica_that_is_not_the_leader_writes_nothing(kafka: KafkaCluster) -> None:
    leading = False

    def fence() -> None:
        if not leading:
            raise NotLeaderError("not us")

    measured = Measured()
    prober = Prober(measured.metrics, fence=fence)
    prober.update(CLUSTER, settings(kafka), 0.1, (0,))
    async with running(prober):
        await asyncio.sleep(0.5)
        assert measured.rounds(0) == 0
        leading = True
        await eventually(lambda: measured.rounds(0) >= 1)


def _text(registry: CollectorRegistry) -> bytes:
    return generate_latest(registry)
