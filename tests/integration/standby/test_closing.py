"""Closing an external primary of two real brokers, on which Sluice is no super user. The tests play the standby."""

import asyncio
import os
import signal
from base64 import b64decode
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka import TopicPartition as Offset

from harness.integration.replay import wait_for_leaders
from harness.integration.waiting import eventually
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.api.objects import Key
from sluice.api.standby import PromotionMode
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import read_clock_ms
from sluice.engine.archive.handover.observation import read_logs
from sluice.journal import audit
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.records.records import key_and_value
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition
from sluice.plan.standby.handover import FinalState, Handover, HandoverStage, LossReport, PromotionRequest
from sluice.plan.user.acl_lockout import SETTING
from sluice.worker.archiver.assignment import WriterAssignment
from sluice.worker.archiver.process import ArchiveWriter

REQUEST = PromotionRequest(
    id="first",
    mode=PromotionMode.SWITCHOVER,
    kafka_id="west-id",
    cluster="kafka/west",
    time_ms=0,
    standby_id="4e57635c7f",
)
PERMISSIONS = {
    ("sluice", "Cluster", "kafka-cluster", "Literal"): ("Alter", "Describe"),
    ("sluice", "Topic", "*", "Literal"): ("Describe", "DescribeConfigs", "Read"),
    ("sluice", "Topic", "sluice-", "Prefixed"): ("All",),
    ("sluice", "Group", "*", "Literal"): ("Describe",),
    ("sluice", "TransactionalId", "*", "Literal"): ("Describe", "Write"),
    **{("app", resource, "w-", "Prefixed"): ("All",) for resource in ("Topic", "Group", "TransactionalId")},
}


@pytest.fixture(scope="module")
def brokers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """A frozen broker remains registered and in sync until the test lets it continue."""
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        SETTING: "false",
        "broker.session.timeout.ms": "600000",
        "replica.lag.time.max.ms": "600000",
    }
    folder, passwords = tmp_path_factory.mktemp("primary") / "cluster", {"sluice": "secret", "app": "secret"}
    with start_cluster(folder, 2, config=config, tls=True, scram=passwords, voters=1) as cluster:
        yield cluster


@dataclass
class ClosablePrimary:
    """An archived cluster with one topic of two partitions. ``login`` is the configuration of an ordinary client."""

    world: World
    key: Key
    repository: ArchiveRepository
    topic: str
    topic_id: str
    login: dict[str, Any]

    async def read(self) -> Handover:
        return await self.repository.handovers.read(1)

    async def change(self, **fields: Any) -> None:
        await self.repository.handovers.write(1, replace(await self.read(), **fields))

    async def run_until(self, is_done: Callable[[Handover], object]) -> Handover:
        with suppress(TimeoutError):
            async with asyncio.timeout(240):
                while True:
                    await self.world.reconcile(self.key)
                    if is_done(handover := await self.read()):
                        return handover
                    await asyncio.sleep(1)  # as the operator's queue does
        raise AssertionError(await self.world.status(self.key))

    async def request(self, request_id: str = REQUEST.id) -> None:
        await self.change(
            stage=HandoverStage.REQUESTED, request=replace(REQUEST, id=request_id, time_ms=read_clock_ms())
        )

    async def await_final(self) -> FinalState:
        final = (await self.run_until(lambda handover: handover.final)).final
        assert final is not None
        return final

    async def read_archived(self, final: FinalState) -> list[bytes | None]:
        """The values that a standby has after the final commit."""
        await self.repository.catalog.refresh()
        ranges = {PartitionId(self.topic_id, number): (0, 2**62) for number in range(2)}
        chunks = [chunk async for chunk in self.repository.catalog.chunks(ranges, as_of=final.commit)]
        return [
            key_and_value(record.content)[1] for chunk in chunks for record in await self.repository.read_records(chunk)
        ]


async def make_writer(world: World, bucket: MemoryBucket, folder: Path) -> ArchiveWriter:
    """The writer of the Job, with copies of its volumes."""
    (job,) = await world.list("Job", "batch/v1")
    for volume in job["spec"]["template"]["spec"]["volumes"]:
        (folder / volume["name"]).mkdir()
        if "emptyDir" not in volume:
            is_secret = "secret" in volume
            name = volume["secret"]["secretName"] if is_secret else volume["configMap"]["name"]
            found = await world.kube.get("v1", "Secret" if is_secret else "ConfigMap", world.namespace, name)
            assert found is not None, name
            for file, text in found["data"].items():
                (folder / volume["name"] / file).write_bytes(b64decode(text) if is_secret else text.encode())
    assignment = WriterAssignment.read(folder / "plan" / "plan.json")
    return ArchiveWriter(assignment, folder / "credentials", folder / "topics" / "topics", bucket.open)


@pytest.fixture
async def primary(kubeconfig: Path, brokers: KafkaCluster, tmp_path: Path) -> AsyncIterator[ClosablePrimary]:
    assert brokers.ca is not None
    external = {
        "bootstrapServers": brokers.bootstrap_of("SCRAM").split(","),
        "tls": {"caSecretRef": {"name": "login", "key": "ca.crt"}},
        "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"},
    }
    login = {
        "bootstrap.servers": brokers.bootstrap_of("SCRAM"),
        "security.protocol": "SASL_SSL",
        "ssl.ca.pem": brokers.ca.ca_pem,
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "app",
        "sasl.password": "secret",
    }
    async with open_world(kubeconfig, brokers, {"external": external}, connects=True) as world:
        admin, topic, bucket = world.admin, f"{world.namespace}.orders", MemoryBucket()
        await admin.create_acls(
            [
                AclBinding(resource, name, pattern, f"User:{user}", "*", operation, "Allow")
                for (user, resource, name, pattern), operations in PERMISSIONS.items()
                for operation in operations
            ]
        )
        await admin.create_topics([NewTopic(topic, 2, 2, ())])
        await wait_for_leaders(admin, {topic: 2})
        world.context.clock = lambda: datetime.now(UTC)
        world.context.archives.open_store = lambda _, lock: bucket.open(lock)
        await world.make_secret("login", {"username": "sluice", "password": "secret", "ca.crt": brokers.ca.ca_pem})
        await world.make_secret("bucket", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"})
        await world.make_secret("root", {"key": "01" * 32})
        spec = {
            "topics": {"all": True},
            "storage": {"url": "s3://memory/archive", "secretName": "bucket"},
            "encryption": {"secretName": "root", "confirmedCopy": make_root_key().name},
            "keep": "7d",
        }
        await InternalTopic(admin, world.fence, audit.TOPIC, audit.CONFIG).ensure()  # the writer gets its topics once
        await world.settle(key := await world.apply("Archive", "main", spec))
        repository = await ArchiveRepository.open(bucket.open(), make_root_key())
        made = ClosablePrimary(world, key, repository, topic, (await admin.describe_topics([topic]))[topic].id, login)
        writing = asyncio.create_task((await make_writer(world, bucket, tmp_path)).run())
        try:
            await made.change(
                standbys={REQUEST.kafka_id: REQUEST.cluster}, standby_ids={REQUEST.kafka_id: REQUEST.standby_id}
            )
            await made.run_until(lambda handover: handover.primary and not handover.primary.blockers)
            yield made
        finally:
            writing.cancel()
            await asyncio.gather(writing, return_exceptions=True)
            await admin.delete_acls_of("User:*")
            await admin.delete_topics([topic])


@dataclass
class BusyClients:
    """A producer, and a consumer of each protocol that commits what it has read. They keep trying after errors."""

    primary: ClosablePrimary
    acknowledged: list[bytes] = field(default_factory=list)
    committed: dict[str, dict[int, int]] = field(default_factory=dict)
    is_stopping: bool = False

    def produce(self) -> None:
        producer, number = Producer(self.primary.login | {"enable.idempotence": True, "linger.ms": 50}), 0
        while not self.is_stopping:
            number += 1
            try:
                producer.produce(self.primary.topic, b"%d" % number, partition=number % 2, on_delivery=self._note)
            except KafkaException:
                producer.poll(0.1)
            producer.flush(1)

    def _note(self, error: object, message: Any) -> None:
        if error is None:
            self.acknowledged.append(message.value())

    def consume(self, protocol: str) -> None:
        group = f"{self.primary.topic}.{protocol}"
        settings = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"}
        consumer = Consumer(self.primary.login | settings | {"enable.auto.commit": False})
        consumer.subscribe([self.primary.topic])
        while not self.is_stopping:
            if any(message.error() is None for message in consumer.consume(1000, 0.5)):
                with suppress(KafkaException):
                    done = [each for each in consumer.commit(asynchronous=False) if not each.error and each.offset >= 0]
                    self.committed.setdefault(group, {}).update({each.partition: each.offset for each in done})
        consumer.close()

    async def await_progress(self) -> None:
        """Wait until both groups have committed records that aren't written yet."""
        goal = len(self.acknowledged) + 10

        async def is_reached() -> bool:
            return [sum(offsets.values()) >= goal for offsets in list(self.committed.values())] == [True, True]

        await eventually(is_reached, "progress of both groups", pause=0.5)

    async def check(self, final: FinalState) -> None:
        assert Counter(await self.primary.read_archived(final)) == Counter(self.acknowledged)
        assert final.groups == {group: {self.primary.topic_id: offsets} for group, offsets in self.committed.items()}


async def test_running_clients_lose_nothing_and_continue_after_a_cancelled_switchover(primary: ClosablePrimary) -> None:
    clients = BusyClients(primary)
    consumers = (asyncio.to_thread(clients.consume, protocol) for protocol in ("classic", "consumer"))
    running = asyncio.gather(asyncio.to_thread(clients.produce), *consumers)
    try:
        await clients.await_progress()
        await primary.request()
        await clients.check(await primary.await_final())

        await primary.repository.handovers.write(1, (await primary.read()).cancel())
        await primary.run_until(lambda handover: not handover.denied)
        assert await primary.world.admin.describe_acls("User:*") == set()
        await clients.await_progress()

        await primary.request("second")
        final = await primary.await_final()
        await clients.check(final)
        positions = (await primary.repository.catalog.read_commit(final.commit)).positions
        copied = {primary.topic_id: {n: positions[PartitionId(primary.topic_id, n)].offset for n in range(2)}}
        await primary.change(stage=HandoverStage.PROMOTED, copied=copied, copied_commit=final.commit)
        assert (await primary.run_until(lambda handover: handover.loss)).loss == LossReport(is_closed=True)
    finally:
        clients.is_stopping = True
        await running
    await clients.check(final)


async def test_open_transactions_cannot_commit_records_or_offsets_after_the_closing(primary: ClosablePrimary) -> None:
    def begin(name: str, value: bytes | None, group: str, offset: int) -> Producer:
        settings = {"transactional.id": f"{primary.topic}.{name}", "transaction.timeout.ms": 900_000}
        producer = Producer(primary.login | settings)
        consumer = Consumer(primary.login | {"group.id": f"{primary.topic}.{group}"})
        producer.init_transactions(120)
        producer.begin_transaction()
        if value is not None:
            producer.produce(primary.topic, value, partition=0)
            assert producer.flush(120) == 0
        producer.send_offsets_to_transaction([Offset(primary.topic, 0, offset)], consumer.consumer_group_metadata(), 60)
        consumer.close()
        return producer

    await asyncio.to_thread(lambda: begin("done", b"committed", "billing", 1).commit_transaction(60))
    with_records = await asyncio.to_thread(begin, "open", b"open", "billing", 2)
    await primary.request()
    await primary.run_until(lambda handover: handover.denied)
    only_offsets = await asyncio.to_thread(begin, "late", None, "new", 2)
    final = await primary.await_final()
    for producer in (with_records, only_offsets):
        with pytest.raises(KafkaException):
            await asyncio.to_thread(producer.commit_transaction, 60)
    assert await primary.read_archived(final) == [b"committed"]
    assert final.groups == {f"{primary.topic}.billing": {primary.topic_id: {0: 1}}}
    assert await primary.await_final() == final


async def test_a_write_that_waits_for_a_frozen_follower_is_in_the_final_state(
    primary: ClosablePrimary, brokers: KafkaCluster
) -> None:
    admin, follower = primary.world.admin, brokers.nodes[1].process
    assert follower is not None
    topic = (await admin.describe_topics([primary.topic]))[primary.topic]
    (led,) = (partition for partition in topic.partitions if partition.leader == 0)
    topics, results = {topic.name: replace(topic, partitions=(led,))}, list[object]()
    producer = Producer(primary.login | {"request.timeout.ms": 290_000, "socket.timeout.ms": 290_000})
    producer.produce(topic.name, b"before", partition=led.id)
    assert await asyncio.to_thread(producer.flush, 120) == 0

    async def find_unstable() -> list[TopicPartition]:
        return (await read_logs(admin, topics))[1]

    assert await find_unstable() == []
    await primary.change(stage=HandoverStage.CLOSING, request=REQUEST)  # the follower freezes just after the acceptance
    os.kill(follower.pid, signal.SIGSTOP)
    try:
        producer.produce(topic.name, b"waiting", partition=led.id, on_delivery=lambda error, _: results.append(error))
        (place,) = await eventually(find_unstable, "a record above the high watermark")
        assert await admin.latest_offsets([place], topics) == {place: 1}
        waiting = await primary.run_until(lambda handover: handover.denied)
        producer.poll(0)
        assert (waiting.stage, results) == (HandoverStage.CLOSING, [])
    finally:
        os.kill(follower.pid, signal.SIGCONT)
    final = await primary.await_final()
    await asyncio.to_thread(producer.flush, 60)
    assert (results, await primary.read_archived(final)) == ([None], [b"before", b"waiting"])


async def test_brokers_list_the_setting_that_allows_everyone_if_it_is_set(brokers: KafkaCluster) -> None:
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(brokers.nodes[0].bootstrap,)))
    try:
        assert (await admin.describe_settings_in_effect(0, [SETTING, "never.set"])).keys() == {SETTING}
    finally:
        await admin.close()
