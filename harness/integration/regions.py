"""Regions that share a bucket. Each has a Kafka broker, a `World`, and its own operator and pods as processes."""

import asyncio
import json
import os
import sys
import time
from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka import TopicPartition as ClientPartition

from harness.builds.cache import ROOT
from harness.integration.played_kubelet import SLUICE, PlayedKubelet
from harness.integration.replay import wait_for_leaders
from harness.integration.replay_world import guarded_world
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, Body, World, open_world
from harness.processes.lifecycle import Process, free_port
from harness.replay_checks.checker import by_partition, check, differences
from harness.scenarios import kafka as clients
from harness.scenarios.cluster import numbered
from harness.servers.kafka import JAVA_OPTIONS, KafkaCluster, start_cluster
from harness.servers.object_store import S3Access
from harness.simulation.bucket import make_root_key
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.archive.errors import ArchiveError
from sluice.archive.repository import ArchiveRepository
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import NewTopic, TopicPartition

ARCHIVE: Final = "main"
USER: Final = "shop"
"""The User of the clients. It may use the topics, groups and transactional ids that start with its name."""
_BROKER: Final = {"log.cleaner.backoff.ms": "2000", "log.retention.check.interval.ms": "2000"}
AUTHORIZER: Final = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "ssl.principal.mapping.rules": "RULE:^CN=([^,]+).*$/$1/",
}
_NOT_YET: Final = (clients.ReadError, KafkaException, KafkaUnreachableError, ArchiveError)


class Region:
    """One region. Its own methods use Kafka as a super user, so they also work on a standby or a closed primary."""

    def __init__(self, folder: Path, kafka: KafkaCluster, world: World, *, quick: bool) -> None:
        self.name, self.folder, self.kafka, self.world = folder.name, folder, kafka, world
        self.archive = Key("Archive", world.namespace, ARCHIVE)
        self.kubelet = PlayedKubelet(world, folder)
        self.super_user: clients.Config = {"bootstrap.servers": kafka.bootstrap, "log_level": 0}
        self.operator: Process | None = None
        self.operator_flags = ["--quick"] if quick else []

    def start_operator(self, *also_watched: Region) -> None:
        """Start the operator, after killing the one that is running."""
        self.kill_operator()
        settings = {
            "KUBECONFIG": str(self.world.kubeconfig),
            "PYTHONPATH": os.pathsep.join(filter(None, (str(ROOT), os.environ.get("PYTHONPATH")))),
            "TMPDIR": str(self.folder),
            "SLUICE_NAMESPACE": self.world.namespace,
            "SLUICE_WATCH_NAMESPACES": ",".join(region.world.namespace for region in (self, *also_watched)),
            "SLUICE_POD_NAME": self.name,  # like a restarted container, it gets its Lease back immediately
            "SLUICE_LEASE_SECONDS": "120",
            "SLUICE_METRICS_PORT": str(free_port()),
            "SLUICE_WEBHOOK_PORT": str(free_port()),
        }
        command = [sys.executable, "-m", "harness.integration.region_operator", *self.operator_flags]
        self.operator = Process(command, self.folder / "operator.log", os.environ | settings)

    def kill_operator(self) -> None:
        """Kill the operator without warning."""
        if self.operator is not None:
            self.operator.kill()
        self.operator = None

    async def fail(self) -> None:
        """Kill the region's broker, operator and pods."""
        self.kubelet.kill_pods()
        self.kafka.stop()
        self.kill_operator()
        await self.kubelet.stop()

    async def recover(self) -> None:
        """Start everything again that isn't running."""
        if not self.kafka.nodes[0].running:
            await asyncio.to_thread(self.kafka.start, 0)
        if self.operator is None:
            self.start_operator()
        self.kubelet.start()

    async def patch_cluster(self, spec: Body) -> None:
        """Change the MessagingCluster's spec with a merge patch."""
        await self.world.as_user.patch(API_VERSION, "MessagingCluster", self.world.namespace, CLUSTER, {"spec": spec})

    async def read_standby(self) -> Body:
        """The cluster's ``status.restore.standby``."""
        return dict((await self.world.status(self.world.cluster)).get("restore", {}).get("standby", {}))

    async def open_archive(self) -> ArchiveRepository:
        """Open the archive in the bucket, which also works after the region has failed."""
        world = self.world
        world.now = datetime.now(UTC)
        world.index.put(await world.body(self.archive))
        return await world.context.archives.open(world.context.archives.find(world.namespace, ARCHIVE))

    async def run_command(self, *arguments: str, exit_code: int = 0) -> str:
        """Run ``kubectl sluice`` in the region's namespace, check its exit code, and return its output."""
        log = self.folder / "command.log"
        log.unlink(missing_ok=True)
        environment = os.environ | {"KUBECONFIG": str(self.world.kubeconfig)}
        process = Process([*SLUICE, *arguments, "-n", self.world.namespace], log, environment)
        assert await asyncio.to_thread(process.wait, PATIENCE) == exit_code, process.tail()
        return log.read_text()

    async def read_client_config(self) -> clients.Config:
        """The configuration of an application, from the Secret of `USER` if the cluster is a managed one."""
        if self.kafka.ca is None:
            return self.super_user
        secret = await eventually(lambda: self.world.secret(f"{USER}-kafka"), "the User has a Secret", pause=1)
        return dict(json.loads(secret["librdkafka.json"]))

    async def create_topic(self, name: str, partitions: int = 1, config: Mapping[str, str] | None = None) -> None:
        """Create a topic in Kafka."""
        topic = NewTopic(name, partitions, 1, tuple((config or {}).items()))
        assert await self.world.admin.create_topics([topic]) == {name: None}
        await wait_for_leaders(self.world.admin, {name: partitions})

    async def write(self, topic: str, numbers: range, timestamp: int | None = None) -> None:
        """Produce records whose values are these numbers."""
        records = numbered(len(numbers), start=numbers.start, timestamp=timestamp)
        await asyncio.to_thread(clients.produce, self.super_user, topic, records)

    async def read(self, topic: str) -> list[clients.Read]:
        """All committed records of a topic."""
        return await asyncio.to_thread(clients.read_topic, self.super_user, topic)

    async def commit(self, group: str, topic: str, offset: int, metadata: str = "") -> None:
        """Commit an offset of a group in partition 0."""

        async def commit() -> bool:
            place = TopicPartition(topic, 0)
            await self.world.admin.alter_group_offsets(group, {place: offset}, {place: metadata})
            return True

        await eventually(commit, despite=KafkaUnreachableError)

    async def read_metadata(self, group: str, topic: str) -> str:
        """The metadata of a group's committed offset in partition 0."""
        committed = (await self.world.admin.each_group_position({group: None})).all()[group]
        return committed[TopicPartition(topic, 0)].metadata

    async def read_next(self, group: str, topic: str) -> bytes | None:
        """The value that a group would read next in partition 0, or None at the end.

        Raises:
            ReadError: the group has no valid offset, so its ``auto.offset.reset`` would decide.
        """
        return await asyncio.to_thread(self._read_next, group, topic)

    def _read_next(self, group: str, topic: str) -> bytes | None:
        settings = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "error"}
        consumer = Consumer(self.super_user | settings | {"enable.partition.eof": True, "queued.min.messages": 1})
        try:
            consumer.assign([ClientPartition(topic, 0)])
            message = consumer.poll(30)
        finally:
            consumer.close()
        if message is None:
            raise clients.ReadError(f"{topic} can't be read")
        if (error := message.error()) is not None and error.code() != KafkaError._PARTITION_EOF:
            raise clients.ReadError(f"group {group}: {error.str()}")
        return None if error else message.value()


@dataclass
class Regions:
    """A primary and its standby. After a promotion, the ``standby`` attribute is the previous primary.

    Attributes:
        objects: manifests that are applied in the namespace of each region.
        archive_topics: further fields for the Archive's ``spec.topics``.
    """

    kubeconfig: Path
    s3: S3Access
    folder: Path
    quick: bool
    jvm: Sequence[str]
    objects: Sequence[Body] = ()
    archive_topics: Mapping[str, Any] = field(default_factory=dict)
    primary: Region = field(init=False)
    standby: Region = field(init=False)
    bucket: str = field(init=False)
    _open: dict[Region, AsyncExitStack] = field(default_factory=dict)
    _count: int = 0

    async def start_region(self, *, external: bool = False, follows: bool = False, restores: bool = False) -> Region:
        """Start a region with an empty Kafka cluster. An ``external`` one has neither TLS nor an authorizer."""
        region = await self._prepare_region(external=external, follows=follows, restores=restores)
        await region.recover()
        return region

    async def _prepare_region(self, *, external: bool, follows: bool, restores: bool = False) -> Region:
        """A region whose operator and pods aren't running yet."""
        self._count += 1
        folder, config = self.folder / f"region-{self._count}", _BROKER | ({} if external else AUTHORIZER)
        async with AsyncExitStack() as stack:
            kafka = await asyncio.to_thread(start_cluster, folder, config=config, tls=not external, jvm=self.jvm)
            stack.enter_context(kafka)
            world = await stack.enter_async_context((open_world if external else guarded_world)(self.kubeconfig, kafka))
            region = Region(folder, kafka, world, quick=self.quick)
            stack.push_async_callback(region.fail)
            restore = {"archive": {"name": ARCHIVE}, "follow": follows or None} if follows or restores else None
            await region.patch_cluster({"probe": {"enabled": False}, "restoreFrom": restore})
            if not external:
                await _complete_managed_cluster(world, kafka)
            await self._apply_archive(world)
            for body in self.objects:
                await world.apply(body["kind"], body["metadata"]["name"], body["spec"])
            self._open[region] = stack.pop_all()
        return region

    async def _apply_archive(self, world: World) -> None:
        s3 = self.s3
        await world.make_secret("bucket", {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key})
        await world.make_secret("root", {"key": "01" * 32})
        storage = {"url": f"s3://{self.bucket}/main", "endpoint": s3.endpoint, "region": s3.region}
        spec = {
            "topics": {"all": True, **self.archive_topics},
            "storage": storage | {"secretName": "bucket"},
            "encryption": {"secretName": "root", "confirmedCopy": make_root_key().name},
            "keep": "30d",
            "standbys": [],
        }
        await world.apply("Archive", ARCHIVE, spec)

    async def close(self, *kept: Region) -> None:
        """Stop all regions except these."""
        async with AsyncExitStack() as stack:
            for region in self._open.keys() - kept:
                stack.push_async_exit(self._open.pop(region))

    async def start_standby(self, *, external: bool = False) -> None:
        """Replace the other region with a new standby, and wait until it follows the primary."""
        await self.close(self.primary)
        since = time.time()  # the primary takes the restore point while the standby's broker starts
        self.standby = await self._prepare_region(external=external, follows=True)
        await self.wait_for_restore_point(since)
        await self.standby.recover()
        await self.wait_for_state("Following")
        await self.allow_standby(self.primary.world, self.primary.archive)

    async def allow_standby(self, world: World, archive: Key) -> None:
        """List the standby in the primary's Archive, and wait until the standby knows that."""
        listed = {"spec": {"standbys": [(await self.standby.read_standby())["id"]]}}
        await world.as_user.patch(API_VERSION, *archive, listed)

        def is_allowed(status: Body) -> bool:
            causes = "hasn't responded", "closes only for"
            return not any(cause in each for each in status.get("switchoverBlockers", ()) for cause in causes)

        await self.wait_for_standby(is_allowed, "the primary has listed the standby")

    async def wait(self, condition: Callable[[], Any], what: str | Callable[[], str], pause: float = 1.0) -> Any:
        """Wait like `eventually`. A crashed process ends the wait, and a failure includes the regions' statuses."""

        def ask() -> Any:
            for region in self._open:
                region.kubelet.check()
                assert region.operator is None or region.operator.running, region.operator.tail()
            return condition()

        try:
            return await eventually(ask, what, pause=pause, despite=_NOT_YET)
        except AssertionError as error:
            for region in self._open:
                for key in (region.world.cluster, region.archive):
                    error.add_note(f"{region.folder}, {key.kind}: {json.dumps(await region.world.status(key))}")
            raise

    async def wait_for_standby(self, condition: Callable[[Body], object], what: str) -> Body:
        """Wait for a condition on the standby's ``status.restore.standby``, and return that status."""

        async def read() -> Body | None:
            status = await self.standby.read_standby()
            return status if status and condition(status) else None

        return dict(await self.wait(read, what))

    async def wait_for_state(self, state: str) -> Body:
        """Wait until the standby is in this state."""
        return await self.wait_for_standby(lambda status: status["state"] == state, f"the standby is {state}")

    async def wait_for_handover(self, region: Region, **expected: object) -> Body:
        """Wait until ``status.handover`` of a region's Archive has these fields, and return it."""

        async def read() -> Body | None:
            handover = (await region.world.status(region.archive)).get("handover", {})
            return handover if expected.items() <= handover.items() else None

        return dict(await self.wait(read, f"the Archive reports {expected}"))

    async def wait_for_previous_primary(self, **expected: object) -> Body:
        """Wait until the primary reports these fields about the cluster that it has replaced, and return them all."""

        async def read() -> Body | None:
            previous = (await self.primary.read_standby()).get("previousPrimary", {})
            return previous if expected.items() <= previous.items() else None

        return dict(await self.wait(read, f"the new primary reports {expected}"))

    async def wait_for_restore_point(self, since: float | None = None, topics: Collection[str] = ()) -> None:
        """Wait for a restore point with these topics, taken after the Unix time ``since`` or else after this call."""
        world = self.primary.world
        since_ms = (since or time.time()) * 1000

        async def is_taken() -> bool:
            if "writerSince" not in await world.status(self.primary.archive):
                return False
            repository = await self.primary.open_archive()
            found = await repository.catalog.find_point()
            if found is None or found.point is None:
                return False
            return found.point.time_ms > since_ms and {topic.name for topic in found.point.topics} >= set(topics)

        await self.wait(is_taken, "a new restore point")

    async def wait_for_copy(self, topic: str, faults: str = "") -> None:
        """Wait until the standby's topic has exactly the records of the primary's."""
        expected = by_partition(await self.primary.read(topic))
        found: dict[int, list[clients.Content]] = {}

        async def is_copied() -> bool:
            nonlocal found
            found = by_partition(await self.standby.read(topic))
            return found == expected

        await self.wait(is_copied, lambda: f"the copy of {topic}: {differences(found, expected)}")
        check(found, expected, faults)

    async def wait_for_group(self, group: str, topic: str, value: bytes | None) -> None:
        """Wait until a group would read this value next on the standby, as it would on the primary."""
        found = await self.primary.read_next(group, topic)
        assert found == value

        async def is_set() -> bool:
            nonlocal found
            found = await self.standby.read_next(group, topic)
            return found == value

        await self.wait(is_set, lambda: f"group {group} reads {value!r} next, instead of {found!r}")

    async def request_promotion(self, mode: str, **fields: object) -> None:
        """Set ``spec.restoreFrom.promote`` of the standby."""
        promote = {"mode": mode, "standbyId": (await self.standby.read_standby())["id"], **fields}
        await self.standby.patch_cluster({"restoreFrom": {"promote": promote}})

    async def finish_promotion(self) -> Body:
        """Wait until the standby is promoted, and exchange the regions' roles."""
        status = await self.wait_for_state("Promoted")
        self.primary, self.standby = self.standby, self.primary
        return status


def begin_transaction(config: clients.Config, topic: str, transactional_id: str) -> Producer:
    """A producer with an open transaction that contains one record."""
    producer = Producer(
        config | {"transactional.id": transactional_id, "transaction.timeout.ms": 900_000, "log_level": 0}
    )
    producer.init_transactions(PATIENCE)
    producer.begin_transaction()
    producer.produce(topic, b"in a transaction")
    assert producer.flush(PATIENCE) == 0
    return producer


async def _complete_managed_cluster(world: World, kafka: KafkaCluster) -> None:
    node = {"id": 0, "name": f"{CLUSTER}-kafka-0", "pool": "kafka", "ready": True, "current": True}
    await world.as_user.patch(
        API_VERSION, "MessagingCluster", world.namespace, CLUSTER, {"status": {"nodes": [node]}}, subresource="status"
    )
    await world.make_secret(f"{CLUSTER}-operator", {"address": kafka.bootstrap})
    allowed = {"Topic": ["Read", "Write"], "Group": ["Read"], "TransactionalId": ["Write"]}
    acls = [{"resource": kind, "name": USER, "pattern": "Prefixed", "operations": may} for kind, may in allowed.items()]
    await world.apply("User", USER, {"authentication": "TLS", "acls": acls})


@asynccontextmanager
async def open_regions(
    kubeconfig: Path,
    s3: S3Access,
    folder: Path,
    *,
    external: bool = False,
    quick: bool = True,
    jvm: Sequence[str] = JAVA_OPTIONS,
    objects: Sequence[Body] = (),
    archive_topics: Mapping[str, Any] | None = None,
) -> AsyncIterator[Regions]:
    """A primary with a new bucket, and no standby yet. Unless ``quick``, the operators have their usual intervals."""
    regions = Regions(kubeconfig, s3, folder, quick, jvm, objects, archive_topics or {})
    regions.bucket = await asyncio.to_thread(s3.create_bucket)
    try:
        regions.primary = await regions.start_region(external=external)
        yield regions
    finally:
        await regions.close()
