"""``python -m bench.failover``: measure for how long writes are interrupted when a Kafka node fails or restarts.

The part ``processes`` runs three nodes with Sluice's settings, and kills one at a time with SIGKILL. It alternates
between the active controller and a leader that isn't the active controller. With fencing, only the broker process is
killed, and its supervisor reports that to the controllers. For Kafka alone, the supervisor is killed too.

Three producers write continuously with acks=all: Kafka's Java client, librdkafka with its defaults, and librdkafka with
Sluice's configuration. The results are stored after each kill, so that ``--resume`` can continue from there.

On the local Kubernetes cluster, other parts measure planned restarts, upgrades, killed containers, and Kubernetes nodes
that lose power. The last part measures a killed broker's log recovery. ``--only`` selects one part.

Simulating a power loss requires the embedded Kubernetes cluster with three nodes (``make cluster-up NODES=3``).
"""

import argparse
import asyncio
import hashlib
import json
import os
import signal
import tempfile
import time
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from confluent_kafka import ElectionType, TopicPartition
from confluent_kafka.admin import AdminClient
from rich.console import Console

from bench.common import tell, until
from bench.failover import on_kubernetes, recovery
from bench.failover.java import RETRIES, JavaWriter, bare_properties
from bench.failover.results import (
    CONTAINER_KILLED,
    KUBERNETES,
    MACHINES,
    NODE_LOST,
    ORPHANED,
    PARTS,
    PROCESSES,
    RECOVERY,
    RESTARTED,
    RESTARTS,
    UPGRADED,
    Death,
    Noticed,
    Results,
    name_of,
    recovered,
)
from bench.failover.timeline import Timeline, draw
from bench.failover.writers import Acknowledged, Prober, Writer
from harness.chaos.faults import ContainerKilled, NodeLost
from harness.integration.configured_kafka import RunningCluster, lay_out, running_cluster
from harness.scenarios.environment import prepare
from harness.servers.librdkafka import librdkafka_config
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests.client_config import ClientAccess, java_properties, librdkafka_json
from sluice.plan.kafka_types import NewTopic
from sluice.versions import DEFAULT_KAFKA_VERSION, KAFKA_VERSIONS

RESULTS: Final = Path(__file__).parents[1] / "results" / "failover.json"
TOPIC: Final = "writes"
PARTITIONS: Final = 6
LISTENER: Final = "REPLICATION"


class Field:
    """The Kafka cluster and its producers."""

    def __init__(self, cluster: RunningCluster, folder: Path) -> None:
        self._cluster = cluster
        self.admin: KafkaAdmin = cluster.operator()
        settings = self.admin.settings
        self._library = AdminClient({**librdkafka_config(settings), "log_level": 2})
        access = ClientAccess(
            user_name="bench",
            bootstrap_servers=",".join(settings.bootstrap_servers),
            tls=True,
            ca_pem=settings.ca_pem,
            cert_pem=settings.cert_pem,
            key_pem=settings.key_pem,
        )
        self._settings = settings
        self._default_config = {**librdkafka_config(settings), "acks": "all", "enable.idempotence": True}
        self._tuned_config: dict[str, Any] = json.loads(librdkafka_json(access, producer=True))
        self._java_configs = folder / "java.properties", folder / "java-tuned.properties"
        for file, text in zip(
            self._java_configs,
            (bare_properties(settings), RETRIES + java_properties(access, producer=True)),
            strict=True,
        ):
            file.write_text(text)
        addresses = {id: ("127.0.0.1", node.ports[LISTENER]) for id, node in cluster.nodes.items()}
        self._prober = Prober(TOPIC, addresses, settings)
        self.last = Timeline(0.0, [])
        """The writes of the client with default settings, around the last kill."""

    async def prepare(self) -> None:
        """Create the topic."""
        await until(self._all_active)
        await self.admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])

    async def death(self, role: str, will: bool, *, java_tuned: bool) -> Death:
        """Kill a node, measure the gap in writes, and restart the node. Raises RuntimeError if a client lost a record.

        With ``java_tuned``, the Java client uses Sluice's configuration instead of its defaults.
        """
        await until(self._in_sync)
        partitions = [TopicPartition(TOPIC, partition) for partition in range(PARTITIONS)]
        self._library.elect_leaders(ElectionType.PREFERRED, partitions).result()
        await until(self._at_preferred_leaders)
        active = (await self.admin.describe_quorum()).leader_id
        victim = active if role == "controller" else next(id for id in self._cluster.nodes if id != active)
        led = [p.id for p in (await self.admin.describe_topics([TOPIC]))[TOPIC].partitions if p.leader == victim]
        # Each kill gets new clients, because the metadata from the previous kill would help them.
        writers: list[Writer | JavaWriter] = [
            Writer(TOPIC, PARTITIONS, config) for config in (self._default_config, self._tuned_config)
        ]
        servers, config = ",".join(self._settings.bootstrap_servers), self._java_configs[java_tuned]
        writers.append(JavaWriter(TOPIC, PARTITIONS, DEFAULT_KAFKA_VERSION, servers, config))
        await until(lambda: _done(writers, time.monotonic() - 0.5, range(PARTITIONS)))
        await self._prober.connect(id for id in self._cluster.nodes if id != victim)
        await asyncio.sleep(2)
        node = self._cluster.nodes[victim]
        killed = time.monotonic()
        if will:
            os.kill(node.broker, signal.SIGKILL)
        else:
            node.container.kill()
        written = await self._prober.first_write(led)
        await until(lambda: _done(writers, written + 0.2, led))
        if will:
            node.container.wait()
        now = time.monotonic()
        for writer in writers:
            await asyncio.to_thread(writer.close)
            if writer.lost:
                raise RuntimeError(f"{len(writer.lost)} records weren't acknowledged, for example: {writer.lost[0]}")
        if will and "was fenced by controller" not in node.container.tail():
            raise RuntimeError(f"the killed broker wasn't fenced:\n{node.container.tail()}")
        node.start()
        default, tuned, java = (writer.longest_gap(killed - 0.5, now, led) for writer in writers)
        self.last = Timeline(killed, writers[0].latencies)
        return Death(written - killed, default, tuned, **{"java_tuned_client" if java_tuned else "java_client": java})

    async def close(self) -> None:
        """Close the connections."""
        self._prober.close()
        await self.admin.close()

    async def _all_active(self) -> bool:
        return len((await self.admin.describe_cluster()).active_brokers) == len(self._cluster.nodes)

    async def _in_sync(self) -> bool:
        topic = (await self.admin.describe_topics([TOPIC])).get(TOPIC)
        whole = topic is not None and all(len(partition.isr) == 3 for partition in topic.partitions)
        return whole and await self._all_active()

    async def _at_preferred_leaders(self) -> bool:
        topic = (await self.admin.describe_topics([TOPIC]))[TOPIC]
        return all(partition.leader == partition.replicas[0] for partition in topic.partitions)


async def _done(writers: Sequence[Acknowledged], moment: float, partitions: Sequence[int]) -> bool:
    return all(writer.acknowledged_since(moment, partitions) for writer in writers)


def _fingerprint() -> str:
    """A fingerprint of the producers' configuration, without their credentials and the brokers' addresses."""
    nobody = ClientAccess(user_name="", bootstrap_servers="")
    texts = librdkafka_json(nobody, producer=True), java_properties(nobody, producer=True)
    return hashlib.sha256("".join(texts).encode()).hexdigest()[:12]


async def measure(folder: Path, results: Results, kills: int, seconds: float, console: Console) -> None:
    """Kill nodes until `Results.next_kind` reports that there are enough kills, or until the time is over."""
    if others := results.go_on_with(_fingerprint()):
        console.print(f"{others} earlier kills are discarded, because they used another client configuration")
    cluster = lay_out(folder, DEFAULT_KAFKA_VERSION, calm=False)
    begun = time.monotonic()
    timelines: dict[str, Timeline] = {}
    with running_cluster(cluster):
        field = Field(cluster, folder)
        try:
            await field.prepare()
            while (kind := results.next_kind(kills)) is not None and time.monotonic() - begun < seconds:
                death = await field.death(*kind, java_tuned=bool(results.count(kind) % 2))
                results.add(kind, death)
                timelines.setdefault(name_of(kind), field.last)
                rounded = ", ".join(f"{name} {value:.2f} s" for name, value in asdict(death).items() if value)
                console.print(f"{name_of(kind)}: {rounded}")
        finally:
            await field.close()
    if timelines:
        draw(RESULTS.with_name("leader-killed.svg"), "Writes while a leader is killed", timelines, after=20)


def measure_restarts(results: Results, rolls: int) -> None:
    """Measure several rolling restarts on the local Kubernetes cluster."""
    with on_kubernetes.small_cluster(prepare()) as cluster:
        for number in range(rolls):
            results.notice(RESTARTED, on_kubernetes.restarts(cluster, number))


def measure_on_kubernetes(results: Results, kills: int) -> None:
    """Measure upgrades and killed containers on the local Kubernetes cluster."""
    with on_kubernetes.small_cluster(prepare()) as cluster:
        noticed, timeline = on_kubernetes.upgrade(cluster)
        results.notice(UPGRADED, noticed)
        title = f"Writes while Kafka {min(KAFKA_VERSIONS)} becomes {max(KAFKA_VERSIONS)}"
        draw(RESULTS.with_name("upgrade.svg"), title, {"librdkafka with its defaults": timeline})
        results.notice(ORPHANED, on_kubernetes.orphaned_upgrade(cluster))
        for number in range(kills):
            results.notice(CONTAINER_KILLED, on_kubernetes.death(cluster, number, ContainerKilled))


def measure_lost_machines(results: Results, losses: int, console: Console) -> None:
    """Cut the power of one Kubernetes node after the other, if the local cluster has enough nodes."""
    environment = prepare()
    if not on_kubernetes.has_machines(environment):
        console.print(
            "skipping power losses, which need the embedded cluster with three nodes (make cluster-up NODES=3)"
        )
        return
    with on_kubernetes.small_cluster(environment) as cluster:
        for number in range(losses):
            results.notice(NODE_LOST, on_kubernetes.death(cluster, number, NodeLost))


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.failover", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--kills", type=int, default=100, help="kills of each kind with fencing; Kafka alone gets a fifth of that"
    )
    parser.add_argument("--only", choices=PARTS, help="measure only this part, and keep the others' results")
    parser.add_argument("--rolls", type=int, default=10, help="number of rolling restarts on Kubernetes")
    parser.add_argument("--container-kills", type=int, default=20, help="number of containers to kill on Kubernetes")
    parser.add_argument("--losses", type=int, default=9, help="number of times that a Kubernetes node loses power")
    parser.add_argument("--minutes", type=float, default=90, help="start no new kill after this many minutes")
    parser.add_argument("--resume", action="store_true", help="continue from the results in --output")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    console = Console()
    results = Results(options.output)
    measured = [options.only] if options.only else PARTS
    results.load(PARTS if options.resume else [part for part in PARTS if part not in measured])
    if PROCESSES in measured:
        with tempfile.TemporaryDirectory() as folder:
            asyncio.run(measure(Path(folder), results, options.kills, options.minutes * 60, console))
    if RECOVERY in measured:
        for name, size in recovery.SEGMENTS.items():
            with tempfile.TemporaryDirectory() as folder:
                seconds = recovery.measure(Path(folder) / "kafka", size)
            results.notice(recovered(name), Noticed([seconds], []))
    if RESTARTS in measured:
        measure_restarts(results, options.rolls)
    if KUBERNETES in measured:
        measure_on_kubernetes(results, options.container_kills)
    if MACHINES in measured:
        measure_lost_machines(results, options.losses, console)
    tell(console, results, options.output)


if __name__ == "__main__":
    main()
