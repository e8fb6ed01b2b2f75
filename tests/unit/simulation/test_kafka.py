"""The product's clients on the double of Kafka, and what the double has beyond a real broker's answers."""

import gc
import random
from pathlib import Path
from types import SimpleNamespace

import pytest

from harness.simulation.kafka import NO_TIMESTAMP, Commit, Kafka, Network, NewRecord, RefusalError
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Assignment, KafkaAccess, Slice, TopicRoute, WorkerLimits
from sluice.worker.process import Worker

ADDRESS = "kafka.example:9092"
ORDERS = TopicPartition("orders", 0)
DAY = 86_400


@pytest.fixture
def clock():
    return SimpleNamespace(now=1_800_000_000.0)


@pytest.fixture
def kafka(clock):
    kafka, network = Kafka(lambda: clock.now, random.Random(1)), Network()  # noqa: S311
    network.add(ADDRESS, kafka)
    kafka.create_topic("orders", 2)
    with network.installed():
        yield kafka


@pytest.fixture
def admin(kafka):
    return KafkaAdmin(ConnectionSettings(bootstrap_servers=(ADDRESS,)))


def list_values(kafka, topic="orders"):
    return [record.value for record in kafka.topics[topic].partitions[0].records()]


async def test_the_admin_sees_a_calm_cluster(kafka, admin):
    kafka.produce("orders", 0, "a")
    assert len((await admin.describe_cluster()).active_brokers) == len((await admin.describe_quorum()).voters) == 3
    assert {feature.name for feature in await admin.describe_features()} == set(kafka.features)
    assert all(
        sum(one.size_bytes for one in folder.replicas) == kafka.topics["orders"].partitions[0].size
        for folder in await admin.describe_log_dirs()
    )
    assert (await admin.describe_broker_configs([1]))[1]["log.retention.hours"].value == "168"
    assert (await admin.describe_candidates(ORDERS)).leader == kafka.topics["orders"].partitions[0].leader
    before = await admin.topics_fingerprint({"orders": ["retention.ms"]})
    assert await admin.topics_fingerprint({"orders": ["retention.ms"]}) == before
    await admin.alter_broker_configs({"log.retention.ms": "5"})
    assert await admin.topics_fingerprint({"orders": ["retention.ms"]}) != before


@pytest.mark.parametrize("kind", ["classic", "consumer", "share"])
async def test_the_admin_sees_the_members_of_groups(kafka, admin, kind):
    member = kafka.join("billing", ["orders"], type=kind)
    kafka.commit("billing", {ORDERS: 3}, member=member)
    assert await admin.list_groups() == {"billing": kind}
    (seen,) = (await admin.each_membership(["billing"], kind)).all()["billing"].members
    assert seen.partitions == (ORDERS, ("orders", 1))
    alter = admin.alter_share_offsets if kind == "share" else admin.alter_group_offsets
    with pytest.raises(KafkaRefusedError, match="active members"):
        await alter("billing", {ORDERS: 0})
    kafka.leave("billing")
    await alter("billing", {ORDERS: 0})
    assert kafka.journal[-1][1:6] == ("User:ANONYMOUS", "offset", ("billing", "orders", 0), 3, 0)


async def test_the_journal_is_read_though_brokers_throttle(kafka, admin):
    kafka.throttles, kafka.throttle_ms = 2, 1
    kafka.static_config["log.message.timestamp.type"] = "LogAppendTime"
    topic = InternalTopic(admin, lambda: None, "notes", ())
    await topic.append((await topic.ensure()).topic_id, [(b"a", b"1"), (b"b", b"2")])
    assert await topic.read() == [(b"a", b"1"), (b"b", b"2")]
    assert not kafka.throttles


@pytest.mark.parametrize("version", [1, 2])
async def test_a_worker_copies_what_is_committed_once_though_an_answer_is_lost(kafka, version):
    kafka.features["transaction.version"] = version
    source, target = kafka.topics["orders"], kafka.create_topic("copy")
    for number in range(12):
        transaction = kafka.begin("shop")
        kafka.produce("orders", 0, ("k", str(number), [("h", "v")]), "x", transaction=transaction, compression="lz4")
        (kafka.commit if number % 3 else kafka.abort)(transaction)
    kafka.commit("job", {ORDERS: Commit(0, Counts().to_offset_metadata())})
    lost = ["Produce", "EndTxn"]

    def lose_answer(call):
        if call.api in lost:
            lost.remove(call.api)
            raise ConnectionResetError

    kafka.after_write = lose_answer
    access = KafkaAccess((ADDRESS,))
    assignment = Assignment(
        name="job",
        source=access,
        target=access,
        group="job",
        transactional_id_prefix="job",
        limits=WorkerLimits(transaction_bytes=150, buffer_bytes=2000, fetch_bytes=500),
        routes=(
            TopicRoute(
                source="orders",
                source_id=source.id,
                target="copy",
                target_id=target.id,
                positions="orders",
                max_batch_bytes=10**6,
            ),
        ),
        slices=(Slice(topic=0, partition=0, start=0, end=source.partitions[0].end, shard=0),),
    )
    await Worker(assignment, Path("/nowhere"), 0).run()
    gc.unfreeze()
    assert not lost
    assert [one[1:5] for one in target.partitions[0].records()] == [one[1:5] for one in source.partitions[0].records()]


async def test_an_open_transaction_holds_readers_back_until_its_timeout(kafka, admin, clock):
    transaction = kafka.begin("shop")
    kafka.produce("orders", 0, "open", transaction=transaction)
    kafka.produce("orders", 0, "plain")
    assert await admin.stable_offsets([ORDERS]) == {ORDERS: 0}
    (producer,) = (await admin.describe_producers([ORDERS]))[ORDERS]
    assert len(await admin.open_transactions([producer.producer_id])) == 1
    clock.now += 61
    kafka.clean()
    assert list_values(kafka) == [b"plain"]
    with pytest.raises(RefusalError):
        kafka.commit(transaction)


@pytest.mark.parametrize(("eager", "left"), [(True, [b"new"]), (False, [b"old", b"timeless", b"new"])])
def test_retention_takes_records_as_early_or_as_late_as_kafka_may(kafka, clock, eager, left):
    kafka.rolls_every_batch = eager
    kafka.produce("orders", 0, "old")
    kafka.produce("orders", 0, NewRecord(value="timeless", timestamp=NO_TIMESTAMP))
    clock.now += 6 * DAY
    kafka.produce("orders", 0, "new")
    clock.now += 2 * DAY
    kafka.clean()
    assert list_values(kafka) == left
    clock.now += 6 * DAY
    kafka.clean()
    removed = [one.value for change in kafka.journal if change.cause == "retention" for one in change.records]
    assert removed == [b"old", b"timeless", b"new"]


def test_compaction_keeps_a_tombstone_for_a_day(kafka, clock):
    kafka.set_config("orders", {"cleanup.policy": "compact"})
    kafka.produce("orders", 0, ("a", "1"), ("b", "2"), ("a", None))
    kafka.produce("orders", 0, ("c", "3"))
    kafka.clean()
    assert list_values(kafka) == [b"2", None, b"3"]
    clock.now += DAY
    kafka.clean()
    assert list_values(kafka) == [b"2", b"3"]


@pytest.mark.parametrize("eager", [True, False])
def test_compaction_spares_the_active_segment(kafka, clock, eager):
    kafka.rolls_every_batch = eager
    kafka.set_config("orders", {"cleanup.policy": "compact"})
    kafka.produce("orders", 0, ("a", "1"))
    kafka.produce("orders", 0, ("a", "2"), ("a", "3"))
    clock.now += 30 * DAY
    kafka.clean()
    assert list_values(kafka) == [b"1", b"2", b"3"]
    kafka.produce("orders", 0, ("a", "4"))
    kafka.clean()
    assert list_values(kafka) == [b"3", b"4"]


def test_offsets_expire_a_week_after_the_last_member_has_left(kafka, clock):
    kafka.commit("billing", {ORDERS: 1}, member=kafka.join("billing", ["orders"]))
    clock.now += 30 * DAY
    kafka.clean()
    kafka.leave("billing")
    clock.now += 6 * DAY
    kafka.commit("billing", {ORDERS: 2})
    kafka.clean()
    assert kafka.groups["billing"].offsets == {ORDERS: 2}
    clock.now += DAY
    kafka.clean()
    assert not kafka.groups


async def test_a_login_needs_its_password_and_sees_what_its_permissions_allow(kafka, admin):
    await admin.upsert_scram("alice", "secret")
    kafka.authorizer = True
    kafka.create_topic("payments")
    kafka.add_acl("alice", "Read", "Topic", "pay", pattern="Prefixed")

    def log_in(password):
        login = {"sasl_mechanism": "SCRAM-SHA-512", "username": "alice", "password": password}
        return KafkaAdmin(ConnectionSettings(bootstrap_servers=(ADDRESS,), **login))

    assert list(await log_in("secret").describe_topics()) == ["payments"]
    with pytest.raises(KafkaUnreachableError, match="credentials"):
        await log_in("mistyped").describe_topics()


async def test_faults_reach_the_client(kafka, admin):
    kafka.offline.add(ORDERS)
    answers = await admin.each_latest_offset([ORDERS, TopicPartition("orders", 1)])
    assert (list(answers.errors), answers.found) == ([ORDERS], {("orders", 1): 0})
    kafka.refuses["DeleteTopics"] = "POLICY_VIOLATION"
    assert (await admin.delete_topics(["orders"]))["orders"].code == "POLICY_VIOLATION"
    kafka.after_write = lambda call: 1 / 0
    with pytest.raises(ZeroDivisionError):
        await admin.create_partitions({"orders": 3})
    assert len(kafka.topics["orders"].partitions) == 3
    kafka.unreachable = True
    with pytest.raises(KafkaUnreachableError):
        await admin.describe_topics()


def test_a_broker_whose_disk_fills_up_stops_and_its_partitions_refuse_the_batch(kafka):
    kafka.limit_disks(1500)
    kafka.produce("orders", 0, bytes(1000))
    partition = kafka.topics["orders"].partitions[0]
    with pytest.raises(RefusalError, match="KAFKA_STORAGE_ERROR"):
        kafka.produce("orders", 0, bytes(1000))
    assert (partition.end, partition.leader) == (1, None)
    assert [change.subject for change in kafka.journal if change.kind == "disk full"] == partition.replicas
    assert kafka.brokers[partition.replicas[0]].most_used_bytes == partition.size
