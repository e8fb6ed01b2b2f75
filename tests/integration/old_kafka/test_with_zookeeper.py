"""Sluice's features on an external Kafka 3 with three brokers and ZooKeeper, without a super user.

With ZooKeeper only the controller takes changes, and each broker learns of them by itself, later and in no fixed order.
"""

import asyncio
import random
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml
from confluent_kafka import Consumer
from confluent_kafka import TopicPartition as Place

from harness.integration import groups
from harness.integration.groups import read_partition_metric
from harness.integration.holds import PASSWORD, every_right
from harness.integration.kafka_state import omit_snapshot_topic, state_of
from harness.integration.replay import (
    KEEP,
    Replay,
    arrived,
    fill,
    killed_midway,
    killed_while_starting,
    moved,
    outcome,
    read_back,
    transaction,
    until_moved,
)
from harness.integration.replay_world import acls, apply, job_of, pod, run_of
from harness.integration.users import config_in, logs_in, produce
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, open_world
from harness.servers.kafka import WITH_ZOOKEEPER, KafkaCluster, start_cluster
from harness.waiting import PATIENCE, wait_until
from sluice.api.base import API_VERSION
from sluice.api.objects import Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.probe.prober import Prober
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition
from sluice.plan.ownership import name_in_kafka
from sluice.plan.user.user_provided_password import RevokedPassword
from sluice.worker.pace.rate import Rates
from tests.integration.support import probes
from tests.integration.support.commands import run_import
from tests.integration.support.logins import DENIED, SCRAM, run_key_command
from tests.integration.support.rewinds import undo

OPERATOR = "sluice"
HOUR_MS = 3_600_000
RECORDS = 15_000


@pytest.fixture(scope="module", params=WITH_ZOOKEEPER)
def three(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Three brokers that allow only what ACLs say. A test that kills one starts it again."""
    config = {
        "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
        "super.users": "User:ANONYMOUS",
        "log.retention.check.interval.ms": "1000",
        "log.initial.task.delay.ms": "100",
        "offsets.retention.check.interval.ms": str(24 * HOUR_MS),  # no test's empty group goes during another test
    }
    with start_cluster(tmp_path_factory.mktemp("zookeeper") / "cluster", 3, request.param, config, tls=True) as cluster:
        yield cluster


def external(kafka: KafkaCluster, **more: Any) -> dict[str, Any]:
    """The spec of a MessagingCluster for it."""
    where = {
        "bootstrapServers": kafka.bootstrap_of("SCRAM").split(","),
        "tls": {"caSecretRef": {"name": "own", "key": "ca.crt"}},
        "authentication": {"type": SCRAM, "secretName": "own"},
    }
    return {"external": {**where, **more}, "probe": {"enabled": False}}


@pytest.fixture
async def here(kubeconfig: Path, three: KafkaCluster, patient: None) -> AsyncIterator[World]:
    """A namespace whose name the test gives to what it creates in Kafka."""
    assert three.ca is not None
    async with open_world(kubeconfig, three, external(three), connects=True) as made:
        own = {"username": OPERATOR, "password": PASSWORD, "ca.crt": three.ca.ca_pem}
        await made.make_secret("own", own)
        if not await made.admin.describe_scram([OPERATOR]):
            await made.admin.upsert_scram(OPERATOR, PASSWORD)
            await made.admin.create_acls(every_right(OPERATOR))
            await accepted_everywhere(three, own)
        await reaches(made, Key("MessagingCluster", made.namespace, CLUSTER))
        yield made


async def accepted_everywhere(kafka: KafkaCluster, secret: dict[str, str], *, accepted: bool = True) -> None:
    """Wait until each broker accepts a password, or until each refuses it."""
    for address in kafka.bootstrap_of("SCRAM").split(","):

        async def holds(address: str = address) -> bool:
            return await logs_in({**secret, "bootstrap.servers": address}) == accepted

        await eventually(holds)


async def reconcile_once(here: World, key: Key) -> bool:
    """Reconcile once; whether that came to its end. Only what the queue soon retries may have stopped it."""
    try:
        result = (await here.reconcile(key))[key]
    except KafkaUnreachableError:
        return False
    assert isinstance(result, Outcome | KafkaUnreachableError | WaitingError), f"{key}: {result!r}"
    return isinstance(result, Outcome)


async def reaches(here: World, key: Key, reason: str = "Ready", condition: str = "Ready") -> dict[str, Any]:
    """Reconcile until a condition has this reason; returns the status."""
    status: dict[str, Any] = {}

    async def holds() -> bool:
        nonlocal status
        ended, status = await reconcile_once(here, key), await here.status(key)
        return ended and (condition, reason) in {(one["type"], one["reason"]) for one in status.get("conditions", ())}

    try:
        await eventually(holds)
    except AssertionError as error:
        error.add_note(f"{key} should say {reason}: {status}")
        raise
    return status


async def remove(here: World, key: Key) -> None:
    """Delete an object, and reconcile until it is gone."""
    await here.delete(key)

    async def is_gone() -> bool:
        await reconcile_once(here, key)
        return await here.kube.get(API_VERSION, key.kind, key.namespace, key.name) is None

    await eventually(is_gone)


async def known_everywhere(kafka: KafkaCluster, name: str, replicas: list[int]) -> None:
    """Wait until each broker tells librdkafka that a topic's partitions are led, with so many replicas in sync."""

    def holds() -> bool:
        topics = [node.read_metadata().topics.get(name) for node in kafka.nodes.values()]
        found = [[one for _, one in sorted(topic.partitions.items())] if topic else [] for topic in topics]
        wanted = [(True, count, count) for count in replicas]
        return all([(one.leader >= 0, len(one.replicas), len(one.isrs)) for one in each] == wanted for each in found)

    await asyncio.to_thread(wait_until, holds, f"topic {name} with {replicas} replicas")


async def create_topic(here: World, kafka: KafkaCluster, name: str, partitions: int = 3) -> str:
    """A topic on all brokers that keeps old records."""
    config = (*KEEP, ("min.insync.replicas", "2"))
    assert await here.admin.create_topics([NewTopic(name, partitions, 3, config)]) == {name: None}
    await known_everywhere(kafka, name, [3] * partitions)
    await groups.visible(here, name, partitions)
    return name


async def secret_of(here: World, kafka: KafkaCluster, key: Key) -> dict[str, str]:
    """A User's Secret, when the User is ready and brokers have its password."""
    await reaches(here, key)
    secret = await here.secret(f"{key.name}-kafka")
    assert secret is not None
    await accepted_everywhere(kafka, secret)
    return secret


async def test_a_topic_is_created_changed_deleted_and_created_again(here: World, three: KafkaCluster) -> None:
    name = here.namespace
    spec = {"partitions": 2, "replicas": 3, "deletionPolicy": "Delete"}
    key = await here.apply("Topic", name, {**spec, "config": {"retention.ms": "-1", "segment.ms": "600000"}})
    first = (await reaches(here, key))["topicId"]
    await known_everywhere(three, name, [3, 3])
    assert first == (await here.admin.describe_topics([name]))[name].id

    await here.apply("Topic", name, {**spec, "partitions": 4, "config": {"retention.ms": "-1", "flush.ms": "900"}})
    await reaches(here, key)
    await known_everywhere(three, name, [3] * 4)
    config = (await here.admin.describe_topic_configs({name: None}))[name]
    assert {key: one.value for key, one in config.items() if one.overridden} == {
        "retention.ms": "-1",
        "flush.ms": "900",
    }
    await reaches(here, key)
    here.restart_reconcilers()
    before = await here.body(key)
    await reaches(here, key)
    assert await here.body(key) == before

    await remove(here, key)
    await known_everywhere(three, name, [])
    await here.apply("Topic", name, spec)
    assert (await reaches(here, key))["topicId"] != first
    await known_everywhere(three, name, [3, 3])


async def test_the_replication_factor_is_raised_and_lowered_without_losing_a_record(
    here: World, three: KafkaCluster
) -> None:
    name, spec = here.namespace, {"partitions": 3, "config": {"retention.ms": "-1"}}
    key = await here.apply("Topic", name, {**spec, "replicas": 1})
    await reaches(here, key)
    await known_everywhere(three, name, [1] * 3)
    await asyncio.to_thread(fill, three, name, 3_000, 3)
    before = await asyncio.to_thread(read_back, three, name)
    assert sum(map(len, before.values())) == 3_000
    for replicas in (3, 2):
        await here.apply("Topic", name, {**spec, "replicas": replicas})
        await reconcile_once(here, key)
        here.restart_reconcilers()
        assert (await reaches(here, key))["replicas"] == replicas
        await known_everywhere(three, name, [replicas] * 3)
    assert await asyncio.to_thread(read_back, three, name) == before


async def test_the_probe_measures_every_broker(three: KafkaCluster) -> None:
    measured = probes.Measured()
    prober = Prober(measured.metrics)
    async with probes.running(prober):
        prober.update(probes.CLUSTER, probes.settings(three), 0.2, probes.BROKERS)
        await eventually(lambda: all(measured.rounds(one) and measured.commits(one) for one in probes.BROKERS))
        assert all(measured.value("sluice_probe_produce_seconds_count", broker=str(one)) for one in probes.BROKERS)


async def test_a_user_that_is_ready_has_its_permissions_on_every_broker_and_leaves_nothing_behind(
    here: World, three: KafkaCluster
) -> None:
    name = await create_topic(here, three, here.namespace)
    other = await create_topic(here, three, f"other-{name}", 1)
    user = f"shop.{name}"
    rules = [{"resource": "Topic", "name": f"{name}.{number}", "operations": ["Read"]} for number in range(40)]
    rules.append({"resource": "Topic", "name": name, "pattern": "Prefixed", "operations": ["Write"]})
    spec = {"userName": user, "authentication": SCRAM, "acls": rules, "quotas": {"producerByteRate": 10**6}}
    key = await here.apply("User", name, spec)
    await reaches(here, key)
    known = await asyncio.gather(*(here.admin.describe_acls(f"User:{user}", node=node) for node in three.nodes))
    assert [len(one) for one in known] == [len(rules)] * 3
    secret = await secret_of(here, three, key)
    client = config_in(secret, "librdkafka.json")
    assert await asyncio.to_thread(produce, client, name) is None
    assert await asyncio.to_thread(produce, client, other) == DENIED
    assert await here.admin.describe_user_quotas([user]) == {user: {"producer_byte_rate": 1e6}}

    await here.apply("User", name, {**spec, "acls": rules[:1], "quotas": {"consumerByteRate": 2 * 10**6}})
    await reaches(here, key)
    assert await asyncio.to_thread(produce, client, name) == DENIED
    assert await here.admin.describe_user_quotas([user]) == {user: {"consumer_byte_rate": 2e6}}
    assert await logs_in(secret), "ZooKeeper keeps a user's passwords and quotas in one place"

    await remove(here, key)
    assert await here.admin.describe_acls(f"User:{user}") == set()
    assert (await here.admin.describe_scram([user]), await here.admin.describe_user_quotas([user])) == ({}, {})


async def test_a_rotation_keeps_the_previous_principal_and_a_revocation_stops_open_connections(
    here: World, three: KafkaCluster
) -> None:
    name = await create_topic(here, three, here.namespace)
    await here.apply("MessagingCluster", CLUSTER, {**external(three), "keys": {}})
    rules = [{"resource": kind, "name": name, "operations": ["All"]} for kind in ("Topic", "Group")]
    spec = {"authentication": SCRAM, "acls": rules, "quotas": {"producerByteRate": 10**6}}
    key = await here.apply("User", name, spec)
    first = await secret_of(here, three, key)
    by_client = {"batch": {"consumer_byte_rate": 5e6}, None: {"request_percentage": 200.0}}
    await here.admin.alter_client_quotas(first["username"], by_client)
    here.restart_reconcilers()
    assert await secret_of(here, three, key) == first, "Sluice knows its own principal"
    assert await asyncio.to_thread(produce, config_in(first, "librdkafka.json"), name) is None
    consumer = Consumer(config_in(first, "librdkafka.json") | {"group.id": name, "auto.offset.reset": "earliest"})
    consumer.subscribe([name])

    async def heard() -> str | None:
        message = await asyncio.to_thread(consumer.poll, 0.2)
        return None if message is None else error.name() if (error := message.error()) else "record"

    try:
        assert await eventually(heard) == "record"
        await run_key_command(here, key, revoke=False)
        second = await secret_of(here, three, key)
        previous, present = first["username"], second["username"]
        assert await asyncio.to_thread(produce, config_in(second, "librdkafka.json"), name) is None
        assert await eventually(heard) == "record", "the former principal goes on"
        quotas = {"producer_byte_rate": 1e6}
        assert await here.admin.describe_user_quotas([previous, present]) == {previous: quotas, present: quotas}
        assert await here.admin.describe_client_quotas(present) == by_client
        status = await here.status(key)
        assert status["principals"] == [f"User:{present}", f"User:{previous}"]
        assert f"a member of group {name} at 127.0.0.1" in status["conditions"][0]["message"]

        await run_key_command(here, key, revoke=True)
        assert await eventually(heard) in (DENIED, "GROUP_AUTHORIZATION_FAILED")
    finally:
        await asyncio.to_thread(consumer.close)
    third = await secret_of(here, three, key)
    assert await here.admin.describe_scram_of(name) == {third["username"]: {SCRAM}}
    assert await asyncio.to_thread(produce, config_in(third, "librdkafka.json"), name) is None

    await remove(here, key)
    names = [one["username"] for one in (first, second, third)]
    assert (await here.admin.describe_scram(names), await here.admin.describe_user_quotas(names)) == ({}, {})
    assert [await here.admin.describe_client_quotas(one) for one in names] == [{}] * 3
    remaining = [acl for acl in await here.admin.describe_acls() if name in acl.principal]
    await here.admin.delete_acls(remaining)
    assert [acl.principal for acl in remaining] == [f"LastRevocation:{name}"]


async def test_the_acl_that_records_a_revoked_password_is_stored_for_a_login_with_special_characters(
    here: World,
) -> None:
    record = RevokedPassword("billing/eu~3fa9c2d1", "5a17-c187196a")
    acl = record.build_acl(here.namespace)
    await here.admin.create_acls([acl])
    stored = await here.admin.describe_acls(acl.principal)
    await here.admin.delete_acls([acl])
    assert stored == {acl}


async def test_lag_is_measured_and_a_group_is_rewound_to_a_snapshot_and_back(
    here: World, three: KafkaCluster, kubeconfig: Path
) -> None:
    name = await create_topic(here, three, here.namespace, 1)
    place, now_ms = TopicPartition(name, 0), int(here.now.timestamp() * 1000)
    await asyncio.to_thread(groups.produce, three, name, 2, now_ms - 2 * HOUR_MS)
    await asyncio.to_thread(groups.produce, three, name, 3, now_ms - HOUR_MS)
    await groups.commit(here, name, {place: 1})
    spec = {"topics": [name], "lagObjective": {"maxSeconds": 5400}, "snapshots": {"every": "1h", "keep": 2}}
    key = await here.apply("ConsumerGroup", name, spec)
    await reaches(here, key, "Lagging", "LagWithinObjective")
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 0) == 4
    assert read_partition_metric(here, "sluice_consumer_group_lag_seconds", name, 0) == pytest.approx(7200, abs=1)
    (snapshot,) = (await reaches(here, key, "Ready", "SnapshotsTaken"))["snapshots"]["kept"]

    await groups.commit(here, name, {place: 4})
    here.now += timedelta(minutes=1)
    await reaches(here, key, "WithinObjective", "LagWithinObjective")
    assert read_partition_metric(here, "sluice_consumer_group_lag_records", name, 0) == 1

    to = {"group": name, "to": {"snapshot": snapshot}, "waitForInactiveSeconds": 600}
    with groups.member(three, name, name):
        back = await here.apply("ReplayJob", "back", {"mode": "Rewind", "rewind": to})
        await reaches(here, back, "GroupActive", "Reconciling")
        assert await groups.committed(here, name) == {place: 4}, "a group with members isn't moved"
    status = await reaches(here, back, "Completed")
    assert status["rewind"]["positions"] == [{"topic": name, "partition": 0, "from": 4, "to": 1}]
    assert await asyncio.to_thread(committed_offset, three, name) == 1
    await undo(here, back, kubeconfig)
    await reaches(here, back, "Undone")
    assert await asyncio.to_thread(committed_offset, three, name) == 4


def committed_offset(kafka: KafkaCluster, name: str) -> int:
    """Where librdkafka would go on, in the only partition of the topic that has the group's name."""
    consumer = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": name})
    try:
        return consumer.committed([Place(name, 0)], PATIENCE)[0].offset
    finally:
        consumer.close()


async def test_a_share_group_reports_the_kafka_version_that_it_needs(here: World, three: KafkaCluster) -> None:
    name = await create_topic(here, three, here.namespace, 1)
    key = await here.apply("ConsumerGroup", name, {"topics": [name], "type": "Share", "share": {"maxLocks": 100}})

    async def refusal() -> KafkaRefusedError | None:
        result = (await here.reconcile(key))[key]
        assert isinstance(result, KafkaRefusedError | KafkaUnreachableError), (result, await here.status(key))
        return result if isinstance(result, KafkaRefusedError) else None

    refused = await eventually(refusal)
    assert refused is not None
    assert refused.reason is Reason.UNSUPPORTED
    assert "upgrade to Kafka 4.2" in refused.message


async def test_a_hold_keeps_records_that_retention_would_delete(here: World, three: KafkaCluster) -> None:
    held, free = [await create_topic(here, three, f"{here.namespace}.{end}", 1) for end in ("held", "free")]
    for name in (held, free):
        await asyncio.to_thread(fill, three, name, 10)
    key = await here.apply("RetentionHold", "case", {"topics": [held], "reason": "case 4711"})
    await reaches(here, key, "Watched")
    # Brokers learn of settings in order, so one that deletes the free records knows all settings of the held topic.
    for name in (held, free):
        assert await here.admin.alter_topic_configs({name: {"retention.ms": "1000"}}) == {name: None}

    for end in (10, 20):  # twice, so that a whole round of retention lies in between

        async def is_deleted(end: int = end) -> bool:
            return list((await here.admin.earliest_offsets([TopicPartition(free, 0)])).values()) == [end]

        if end > 10:
            await asyncio.to_thread(fill, three, free, 10)
        await eventually(is_deleted)
    assert len((await asyncio.to_thread(read_back, three, held))[0]) == 10


async def test_imported_objects_are_ready_and_change_nothing(
    here: World, three: KafkaCluster, kubeconfig: Path
) -> None:
    space, admin = here.namespace, here.admin
    topic = await create_topic(here, three, f"{space}.Orders_V1", 2)
    shop, idle = f"{space}@shop", f"{space}+50%25"  # ZooKeeper has such names encoded
    for user in (shop, idle):
        await admin.upsert_scram(user, PASSWORD)
    await admin.create_acls([AclBinding("Topic", space, "Prefixed", f"User:{shop}", "*", "Read", "Allow")])
    await admin.alter_user_quotas(shop, {"producer_byte_rate": 1048576.0})
    await groups.commit(here, f"{space} Readers", {TopicPartition(topic, 0): 0})
    await here.apply("MessagingCluster", CLUSTER, external(three, readOnly=True))
    before = await state_of(admin)
    _, output, told = await run_import(here, kubeconfig)
    manifests = [body for body in yaml.safe_load_all(output) if space in name_in_kafka(body)]
    assert {(body["kind"], name_in_kafka(body)) for body in manifests} == {
        ("Topic", topic),
        ("User", shop),
        ("User", idle),
        ("ConsumerGroup", f"{space} Readers"),
    }, told
    await here.apply("MessagingCluster", CLUSTER, external(three))
    for body in manifests:
        await reaches(here, key_of(await here.kube.apply(body)))
    assert omit_snapshot_topic(await state_of(admin)) == omit_snapshot_topic(before)


async def started_replay(here: World, kafka: KafkaCluster, folder: Path) -> tuple[Key, Replay]:
    """A ReplayJob of `RECORDS`, and of 10 more from a transaction, with the files of its worker."""
    source, target = [await create_topic(here, kafka, f"{here.namespace}.{end}") for end in ("source", "target")]
    await asyncio.to_thread(transaction, kafka, source, range(10), commit=False)
    await asyncio.to_thread(transaction, kafka, source, range(10), commit=True)
    await asyncio.to_thread(fill, kafka, source, RECORDS, 3)
    key = await apply(here, source, target)

    async def has_job() -> bool:
        await reconcile_once(here, key)
        return (await job_of(here, key))[1] is not None

    await eventually(has_job)
    replay = await pod(here, key, folder, kafka)
    assert (folder / "username").read_text() == run_of(here, key)[1], "credentials of its own"
    # Small transactions and buffers, so that a death may come at every step.
    limits = {"transaction_bytes": 10_000, "buffer_bytes": 60_000, "fetch_bytes": 30_000, "request_bytes": 10_000}
    replay.plan = replace(replay.plan, limits=replace(replay.plan.limits, **limits))
    replay.save()
    return key, replay


async def completes(here: World, kafka: KafkaCluster, key: Key, faults: str) -> None:
    """The replay ends, has copied each record once, and leaves no credentials behind."""
    assert (await reaches(here, key, "Completed"))["progress"]["records"] == RECORDS + 10
    await asyncio.to_thread(arrived, kafka, f"{here.namespace}.source", f"{here.namespace}.target", faults)
    await reaches(here, key, "Completed")
    _, user = run_of(here, key)
    assert (await acls(here.admin, user), await here.admin.describe_scram([user])) == (set(), {})


async def test_a_replay_whose_workers_are_killed_copies_each_record_once(
    here: World, three: KafkaCluster, tmp_path: Path
) -> None:
    key, replay = await started_replay(here, three, tmp_path)
    chance = random.Random(3)  # noqa: S311
    replay.limit(Rates(records=300))  # so that something is left for all of them
    await asyncio.to_thread(killed_while_starting, replay, 2, chance)
    assert await asyncio.to_thread(killed_midway, replay, 4, later=lambda: chance.random() * 0.03) >= 2
    replay.limit(Rates())
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    await completes(here, three, key, f"Kafka {three.version}: 7 workers killed")


async def test_a_replay_and_topics_keep_working_when_a_controller_that_leads_partitions_is_killed(
    here: World, three: KafkaCluster, tmp_path: Path
) -> None:
    key, replay = await started_replay(here, three, tmp_path)
    dead = (await here.admin.describe_cluster()).controller_id
    assert dead is not None
    replay.limit(Rates(records=100))
    worker = replay.start()
    try:
        await asyncio.to_thread(until_moved, replay, await asyncio.to_thread(moved, replay), worker)
        for topic in (
            await here.admin.describe_topics([f"{here.namespace}.{end}" for end in ("source", "target")])
        ).values():
            assert dead in {partition.leader for partition in topic.partitions}
        assert worker.poll() is None
        three.kill(dead)
        replay.limit(Rates())
        await reaches(here, await here.apply("Topic", here.namespace, {"partitions": 2, "replicas": 2}))
        code, summary = await asyncio.to_thread(outcome, worker)
        assert code == 0, summary
        await completes(here, three, key, f"Kafka {three.version}: the controller killed, which led")
    finally:
        worker.kill()
        if not three.nodes[dead].running:
            await asyncio.to_thread(start_again, three, dead)


def start_again(kafka: KafkaCluster, dead: int) -> None:
    """Start a killed broker once ZooKeeper has ended its session: until then its id is taken."""
    living = next(node for node in kafka.nodes.values() if node.running)
    wait_until(lambda: dead not in living.read_metadata().brokers, f"the end of the session of broker {dead}")
    kafka.start(dead)
