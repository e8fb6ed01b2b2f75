"""Two brokers, between which either Sluice or MirrorMaker 2 copies a topic."""

import asyncio
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from bench.common import JVM
from bench.replay import peers
from bench.replay.inputs import MAX_BATCH, PARTITIONS
from harness.integration.regions import USER, Regions, open_regions
from harness.integration.replay import wait_for_leaders
from harness.integration.waiting import eventually
from harness.local_kubernetes.embedded import control_plane
from harness.processes.lifecycle import Process
from harness.scenarios import kafka as clients
from harness.scenarios.cluster import numbered
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.object_store import S3Server, start_s3
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import NewTopic, TopicPartition

SLUICE: Final = "sluice"
DEFAULT_PEER: Final = "mirrormaker"
TUNED_PEER: Final = "mirrormaker-tuned"
CONTESTANTS: Final = (SLUICE, DEFAULT_PEER, TUNED_PEER)
SYNC_SECONDS: Final = {DEFAULT_PEER: 60, TUNED_PEER: 1}
"""MirrorMaker's intervals for committing its offsets, for checkpoints, and for setting the groups' offsets."""
TOPIC: Final = f"{USER}-orders"
GROUP: Final = f"{USER}-billing"
_CONFIG: Final = {"retention.ms": "-1", "max.message.bytes": str(MAX_BATCH)}


@dataclass(frozen=True)
class SharedServers:
    """The API server and the S3 server. They also run while MirrorMaker is measured."""

    kubeconfig: Path
    s3: S3Server


@dataclass(frozen=True)
class RunningCopy:
    """Two brokers, an admin client of the target, and the processes that copy `TOPIC`."""

    source: KafkaCluster
    target: KafkaCluster
    target_admin: KafkaAdmin
    processes: Sequence[Process]

    async def wait(self, condition: Callable[[], object], what: str) -> None:
        """Wait for a condition, unless one of the processes ends."""

        def ask() -> object:
            for process in self.processes:
                assert process.running, process.tail()
            return condition()

        await eventually(ask, what)


def configure_client(kafka: KafkaCluster) -> clients.Config:
    """The settings of librdkafka for a broker's plaintext listener."""
    return {"bootstrap.servers": kafka.bootstrap, "log_level": 0}


@contextmanager
def start_shared_servers() -> Iterator[SharedServers]:
    """Start both servers in a temporary directory."""
    with (
        tempfile.TemporaryDirectory() as folder,
        control_plane.start(Path(folder)) as api_server,
        start_s3(Path(folder) / "s3") as s3,
    ):
        yield SharedServers(api_server.kubeconfig, s3)


@asynccontextmanager
async def open_primary(
    servers: SharedServers, partitions: int = PARTITIONS, *, external: bool = False
) -> AsyncIterator[Regions]:
    """A primary with `TOPIC`, whose operator has the usual intervals."""
    with tempfile.TemporaryDirectory() as folder:
        opening = open_regions(servers.kubeconfig, servers.s3, Path(folder), external=external, quick=False, jvm=JVM)
        async with opening as regions:
            await regions.primary.create_topic(TOPIC, partitions, _CONFIG)
            yield regions


@asynccontextmanager
async def open_copy(
    contestant: str, servers: SharedServers, partitions: int = PARTITIONS, *, moves_group: bool = False
) -> AsyncIterator[RunningCopy]:
    """New brokers without TLS, and a contestant that has already copied a few records."""
    if contestant == SLUICE:
        opening = _open_standby(servers, partitions)
    else:
        opening = _open_mirrormaker(contestant, partitions, moves_group=moves_group)
    async with opening as copy:
        count = await asyncio.to_thread(clients.produce, configure_client(copy.source), TOPIC, numbered(100))

        async def has_copied() -> bool:
            return len(await asyncio.to_thread(clients.read_topic, configure_client(copy.target), TOPIC)) == count

        await copy.wait(has_copied, f"{contestant} has copied the first records")
        yield copy


@asynccontextmanager
async def _open_standby(servers: SharedServers, partitions: int) -> AsyncIterator[RunningCopy]:
    async with open_primary(servers, partitions, external=True) as regions:
        await regions.start_standby(external=True)
        primary, standby = regions.primary, regions.standby
        await regions.wait_for_copy(TOPIC)
        # The workers are replaced when a topic is added, as Sluice's own topics are in the first seconds.
        for _ in range(3):
            await regions.wait_for_restore_point()
        processes = [*primary.kubelet.list_processes(), *standby.kubelet.list_processes()]
        assert len(processes) == 2, "one writer and one worker run"
        yield RunningCopy(primary.kafka, standby.kafka, standby.world.admin, processes)


@asynccontextmanager
async def _open_mirrormaker(contestant: str, partitions: int, *, moves_group: bool) -> AsyncIterator[RunningCopy]:
    async with AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        source, target = (stack.enter_context(start_cluster(folder / name, jvm=JVM)) for name in ("source", "target"))
        admins = [KafkaAdmin(ConnectionSettings(bootstrap_servers=(kafka.bootstrap,))) for kafka in (source, target)]
        for admin in admins:
            stack.push_async_callback(admin.close)
            await admin.create_topics([NewTopic(TOPIC, partitions, 1, tuple(_CONFIG.items()))])
            await wait_for_leaders(admin, {TOPIC: partitions})

        async def create_group() -> bool:
            await admins[0].alter_group_offsets(GROUP, {TopicPartition(TOPIC, 0): 0})
            return True

        # By default, MirrorMaker looks for new groups only every ten minutes.
        await eventually(create_group, despite=KafkaUnreachableError)
        process = _start_mirrormaker(contestant, folder, source.bootstrap, target.bootstrap, moves_group=moves_group)
        stack.callback(process.kill)
        yield RunningCopy(source, target, admins[1], [process])


def _start_mirrormaker(contestant: str, folder: Path, source: str, target: str, *, moves_group: bool) -> Process:
    """Start it with the settings that any standby needs, and with more if the contestant is the tuned one."""
    package = "org.apache.kafka.connect.mirror"
    worker = peers.build_worker_settings(target, folder)
    common: dict[str, object] = {
        "source.cluster.alias": "source",
        "target.cluster.alias": "target",
        "source.cluster.bootstrap.servers": source,
        "target.cluster.bootstrap.servers": target,
        "topics": TOPIC,
        "replication.policy.class": f"{package}.IdentityReplicationPolicy",
        "source.consumer.isolation.level": "read_committed",
        "sync.group.offsets.enabled": "true",
        **{f"{prefix}replication.factor": 1 for prefix in ("", "offset-syncs.topic.", "checkpoints.topic.")},
    }
    if contestant == TUNED_PEER:
        seconds = SYNC_SECONDS[contestant]
        worker |= peers.build_fast_producer_settings("lz4") | {"offset.flush.interval.ms": seconds * 1000}
        common |= {**peers.FAST_CONSUMER, "tasks.max": PARTITIONS}
        # Precise offsets make it much slower, so it gets the best setting for each measurement.
        common["offset.lag.max"] = 0 if moves_group else 10_000
        common |= {f"{step}.interval.seconds": seconds for step in ("emit.checkpoints", "sync.group.offsets")}
    names = "MirrorSourceConnector", "MirrorCheckpointConnector"
    connectors = [common | {"name": name, "connector.class": f"{package}.{name}"} for name in names]
    return peers.start_connect(folder, worker, *connectors)
