"""The administration client on a real Kafka: every request that nothing else here sends, and how failures look."""

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest
from confluent_kafka import Producer

from harness.integration.waiting import eventually
from harness.servers.kafka import KafkaCluster, start_cluster
from sluice.api.objects import Key
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.cluster.upgrade.feature_levels import pending_features
from sluice.plan.kafka_types import NewTopic, OffsetAndTime, TopicPartition
from sluice.versions import KAFKA_VERSIONS, METADATA_LEVELS
from tests.support.operator_log import capture_operator_log


class Fenced(Exception):
    """We may not write."""


def settings(kafka: KafkaCluster) -> ConnectionSettings:
    return ConnectionSettings(bootstrap_servers=tuple(kafka.bootstrap.split(",")))


@pytest.fixture
async def admin(kafka: KafkaCluster) -> AsyncIterator[KafkaAdmin]:
    made = KafkaAdmin(settings(kafka))
    yield made
    await made.close()


async def made_topic(admin: KafkaAdmin, name: str, partitions: int = 1) -> None:
    await admin.create_topics([NewTopic(name, partitions, 1, (("retention.ms", "-1"),))])

    async def led() -> bool:
        found = (await admin.describe_topics([name])).get(name)
        return found is not None and all(part.leader is not None for part in found.partitions)

    await eventually(led)


async def test_cluster_and_quorum_are_described(admin: KafkaAdmin, kafka: KafkaCluster) -> None:
    cluster = await admin.describe_cluster()
    assert cluster.cluster_id == kafka.cluster_id
    assert [broker.id for broker in cluster.active_brokers] == [0]
    quorum = await admin.describe_quorum()
    assert (quorum.leader_id, [voter.id for voter in quorum.voters]) == (0, [0])
    assert quorum.voters[0].directory_id == kafka.nodes[0].directory_id
    assert quorum.lag(quorum.voters[0]) == 0


async def test_the_candidates_of_many_partitions_are_read_page_by_page(
    admin: KafkaAdmin, monkeypatch: pytest.MonkeyPatch
) -> None:
    sizes = {"paged-a": 3, "paged-b": 1, "paged-c": 4}
    for name, partitions in sizes.items():
        await made_topic(admin, name, partitions)
    monkeypatch.setattr("sluice.kafka.admin.topics._PARTITIONS_A_STEP", 2)
    found = await admin.describe_all_candidates(["paged-c", "paged-absent", "paged-a", "paged-b"])
    assert sorted(found) == [TopicPartition(name, index) for name, size in sizes.items() for index in range(size)]
    assert {(one.leader, one.isr, one.eligible) for one in found.values()} == {(0, (0,), ())}


async def test_dynamic_broker_settings_are_changed_and_read(admin: KafkaAdmin) -> None:
    await admin.alter_broker_configs({"log.retention.bytes": str(2**60)}, validate_only=True)
    with pytest.raises(KafkaRefusedError):
        await admin.alter_broker_configs({"log.cleanup.policy": "forget"}, validate_only=True)
    await admin.alter_broker_configs({"log.cleaner.threads": "2"})

    async def set_() -> bool:
        return (await admin.describe_broker_configs([0]))[0]["log.cleaner.threads"].value == "2"

    await eventually(set_)
    defaults = await admin.describe_broker_defaults()
    assert defaults["log.cleaner.threads"].overridden
    assert "log.retention.bytes" not in defaults, "a validation changes nothing"
    await admin.alter_broker_configs({"log.cleaner.threads": None})
    with pytest.raises(KafkaRefusedError, match="Cannot update these configs dynamically"):
        await admin.alter_broker_configs({"log.dirs": "/elsewhere"}, broker=0)


async def test_open_transactions_are_found(admin: KafkaAdmin, kafka: KafkaCluster) -> None:
    await made_topic(admin, "open")
    place = TopicPartition("open", 0)
    one_batch = {"linger.ms": 30_000}  # until the flush
    producer = Producer({"bootstrap.servers": kafka.bootstrap, "transactional.id": "open", **one_batch})

    def begin() -> None:
        producer.init_transactions()
        producer.begin_transaction()
        for number in range(10):
            producer.produce("open", b"v", b"k", partition=0, timestamp=1_000_000 + number)
        producer.flush()

    before_ms = int(time.time() * 1000)
    await asyncio.to_thread(begin)
    (state,) = (await admin.describe_producers([place]))[place]
    assert state.transaction_start == 0
    assert "open" in {found.transactional_id for found in await admin.list_transactions(["Ongoing"])}
    (known,) = await admin.open_transactions({state.producer_id})
    assert (known.transactional_id, known.partitions, known.timeout_ms) == ("open", {place}, 60_000)
    assert before_ms <= known.start_ms <= time.time() * 1000
    assert (await admin.stable_offsets([place]), await admin.latest_offsets([place])) == ({place: 0}, {place: 10})
    await asyncio.to_thread(producer.commit_transaction)

    async def decided() -> bool:
        return await admin.stable_offsets([place]) == {place: 11}

    await eventually(decided)

    async def over() -> bool:
        return await admin.open_transactions({state.producer_id}) == []

    await eventually(over)
    assert await admin.offsets_for_times({place: 1_000_005}) == {place: OffsetAndTime(5, 1_000_005)}
    assert await admin.offsets_for_times({place: 2_000_000_000_000}) == {place: OffsetAndTime(None, None)}
    batch = (await admin.batch_times({place: 3}))[place]
    assert (batch.first, batch.last, batch.timestamp_ms, batch.control) == (0, 9, 1_000_000, False)
    assert (await admin.batch_times({place: 10}))[place].control
    assert await admin.batch_times({place: 11}) == {}


async def test_offsets_of_groups_are_set_and_read(admin: KafkaAdmin) -> None:
    await made_topic(admin, "read", 2)
    first, second = TopicPartition("read", 0), TopicPartition("read", 1)
    await eventually(lambda: admin.coordinators(["reader"]), "groups have a coordinator", despite=KafkaUnreachableError)
    await admin.alter_group_offsets("reader", {first: 0})
    assert await admin.list_group_offsets({"reader": None, "nobody": [first]}) == {"reader": {first: 0}, "nobody": {}}
    assert await admin.list_group_offsets({"reader": [first, second]}, require_stable=True) == {"reader": {first: 0}}
    described = await admin.describe_groups(["reader", "nobody"])
    assert (described["reader"].state, described["nobody"].state) == ("Empty", "Dead")
    assert described["reader"].empty


async def test_an_invalid_topic_name_does_not_hide_the_other_topics(admin: KafkaAdmin) -> None:
    await made_topic(admin, "named")
    answers = await admin.each_topic(["named", "not named", "unknown"])
    assert (list(answers.found), list(answers.errors)) == (["named"], ["not named"])


async def test_topics_are_deleted_by_id(admin: KafkaAdmin) -> None:
    await made_topic(admin, "spared")
    await made_topic(admin, "deleted")
    found = await admin.describe_topics(["spared", "deleted"])
    results = await admin.delete_topics({"spared": "AAAAAAAAAAAAAAAAAAAAAQ", "deleted": found["deleted"].id})
    assert results == {"spared": None, "deleted": None}

    async def only_spared() -> bool:
        return list(await admin.describe_topics(["spared", "deleted"])) == ["spared"]

    await eventually(only_spared)


async def test_disks_are_described(admin: KafkaAdmin) -> None:
    await made_topic(admin, "disk", 2)

    async def seen() -> bool:  # a broker makes its folders a moment after the topic has leaders
        (folder,) = await admin.describe_log_dirs()
        assert 0 < (folder.free_bytes or 0) < (folder.volume_bytes or 0)
        found = [replica for replica in folder.replicas if replica.topic == "disk"]
        return {(replica.partition, replica.broker) for replica in found} == {(0, 0), (1, 0)}

    await eventually(seen)
    ((folder,), (volume,)) = await admin.describe_log_dirs(), await admin.describe_volumes()
    assert (volume.volume_bytes, len(volume.replicas)) == (folder.volume_bytes, 0)
    assert 0 < (volume.free_bytes or 0) < (volume.volume_bytes or 0)


async def test_requests_for_many_topics_are_split_by_partition_count_as_well_as_topic_count(
    kafka: KafkaCluster,
) -> None:
    asked: Counter[str] = Counter()
    admin = KafkaAdmin(settings(kafka), on_request=lambda name: asked.update([name]))
    topics = [NewTopic(f"checked-{number}", 3000, 1) for number in range(3)]
    assert set((await admin.create_topics(topics, validate_only=True)).values()) == {None}
    assert asked["CreateTopics"] == 2
    await admin.close()


async def test_a_fenced_client_reads_but_does_not_write(kafka: KafkaCluster) -> None:
    def fence() -> None:
        raise Fenced

    admin = KafkaAdmin(settings(kafka), fence=fence)
    assert (await admin.describe_cluster()).brokers
    with pytest.raises(Fenced):
        await admin.create_topics([NewTopic("never", 1, 1)])
    assert await admin.describe_topics(["never"]) == {}
    await admin.close()


async def test_a_client_outlives_its_brokers_and_the_log_reports_the_outage_once(tmp_path: Path) -> None:
    with start_cluster(tmp_path / "three", brokers=3) as kafka, capture_operator_log("INFO") as read_log:
        key = Key("MessagingCluster", "kafka", "three")
        metadata = {"namespace": key.namespace, "name": key.name, "uid": "1", "resourceVersion": "1"}
        metadata["creationTimestamp"] = "2026-11-01T00:00:00Z"
        spec = {"external": {"bootstrapServers": kafka.bootstrap.split(",")}}
        index = Index()
        index.put({"kind": key.kind, "metadata": metadata, "spec": spec})
        admin = await KafkaClients(None, index, KafkaAdmin).admin_of(key)
        assert len((await admin.describe_cluster()).active_brokers) == 3
        kafka.kill(1)

        async def two() -> bool:
            try:
                return len((await admin.describe_cluster()).active_brokers) == 2
            except KafkaUnreachableError:
                return False

        await eventually(two)
        results = await admin.create_topics([NewTopic("still-works", 1, 2)])
        assert results == {"still-works": None}
        assert read_log() == []
        for node in kafka.nodes:
            kafka.kill(node)
        for _ in range(3):
            with pytest.raises(KafkaUnreachableError):
                await admin.describe_cluster()
        for server in kafka.nodes.values():
            server.launch()
        await asyncio.to_thread(kafka.wait_ready)

        async def three() -> bool:
            try:
                return len((await admin.describe_cluster()).active_brokers) == 3
            except KafkaError:
                return False

        await eventually(three)
        await admin.close()
        lost, back = read_log()
        assert lost["level"] == "WARNING"
        assert lost["message"].startswith(f"{key} can't be reached")
        assert back["message"] == f"{key} can be reached again"


async def test_authentication_and_tls_failures_are_reported_with_their_cause(kafka_tls: KafkaCluster) -> None:
    assert kafka_tls.ca is not None
    where = tuple(kafka_tls.bootstrap_of("SCRAM").split(","))
    wrong = KafkaAdmin(
        ConnectionSettings(
            bootstrap_servers=where,
            tls=True,
            ca_pem=kafka_tls.ca.ca_pem,
            sasl_mechanism="SCRAM-SHA-512",
            username="admin",
            password="wrong",
        )
    )
    with pytest.raises(KafkaError, match="credentials are not accepted"):
        await wrong.describe_cluster()
    await wrong.close()
    untrusting = KafkaAdmin(ConnectionSettings(bootstrap_servers=where, tls=True))
    with pytest.raises(KafkaUnreachableError, match=r"certificate verify failed .*caSecretRef"):
        await untrusting.describe_cluster()
    await untrusting.close()
    plain = KafkaAdmin(replace(wrong.settings, tls=False))
    with pytest.raises(KafkaUnreachableError, match="expects TLS"):
        await plain.describe_cluster()
    await plain.close()
    right = KafkaAdmin(
        ConnectionSettings(
            bootstrap_servers=where,
            tls=True,
            ca_pem=kafka_tls.ca.ca_pem,
            sasl_mechanism="SCRAM-SHA-512",
            username="admin",
            password="secret",
        )
    )
    assert (await right.describe_cluster()).brokers
    await right.close()


async def test_a_feature_level_can_be_raised_but_not_beyond_what_the_brokers_support(tmp_path: Path) -> None:
    lowest = await _level_of(KAFKA_VERSIONS[0], tmp_path)
    with start_cluster(tmp_path / "newest", version=KAFKA_VERSIONS[-1], features={"metadata.version": lowest}) as kafka:
        admin = KafkaAdmin(settings(kafka))
        try:
            [left] = [
                one for one in pending_features(await admin.describe_features()) if one.name == "metadata.version"
            ]
            assert left.level == lowest < left.highest
            assert (lowest, left.highest) == (METADATA_LEVELS[KAFKA_VERSIONS[0]], METADATA_LEVELS[KAFKA_VERSIONS[-1]])
            with pytest.raises(KafkaRefusedError):
                await admin.raise_feature(left.name, left.highest + 1)
            await admin.raise_feature(left.name, left.highest)

            async def raised() -> bool:
                return "metadata.version" not in {one.name for one in pending_features(await admin.describe_features())}

            await eventually(raised)
            assert "kraft.version" not in {one.name for one in pending_features(await admin.describe_features())}
        finally:
            await admin.close()


async def _level_of(version: str, folder: Path) -> int:
    """What a cluster made by this version has as its level of metadata."""
    with start_cluster(folder / version, version=version) as kafka:
        admin = KafkaAdmin(settings(kafka))
        try:
            [found] = [one.level for one in await admin.describe_features() if one.name == "metadata.version"]
        finally:
            await admin.close()
    return found
