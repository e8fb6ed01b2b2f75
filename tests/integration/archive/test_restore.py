"""A restore from a real bucket into a real Kafka, by workers as processes, checked by librdkafka."""

import asyncio
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import Consumer
from confluent_kafka import TopicPartition as ClientPlace

from harness.integration.replay import fill, make_topic, read_back, records, transaction, write_secret
from harness.integration.replay_world import guarded_broker, guarded_world, job_of, pod
from harness.integration.waiting import eventually, eventually_equals
from harness.integration.world import World, open_world
from harness.replay_checks.checker import check
from harness.servers.kafka import KafkaCluster
from harness.servers.object_store import S3Server
from harness.simulation.bucket import make_root_key
from sluice.api.base import API_VERSION, ClusterReference
from sluice.api.reasons import Reason
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.engine.cluster.restore_step import ClusterRestores
from sluice.engine.cluster.status import complete_status
from sluice.engine.restore.step import RestoreReadiness
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import get_metadata
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.cluster.readiness import ClusterReadiness
from sluice.plan.hold.deny_acls import topic_deny_acls
from sluice.plan.kafka_types import TopicPartition
from tests.integration.support.clusters import apply_cluster, ready_condition, reconcile_cluster
from tests.support.commit_metadata import encode_streams_metadata
from tests.support.restore_points import take_point

RESTORE = {"restoreFrom": {"archive": {"name": "main"}, "parallelism": 2}}
STRICT = {"log.message.timestamp.type": "LogAppendTime", "log.cleanup.policy": "compact"}
OWN_TOPICS = ("sluice-restore", "sluice-replay-audit")
OFFSETS = {0: 1010, 1: 517}
"""Of the group: within an aborted transaction, and within a batch."""


async def restore_cluster(
    world: World, kafka: KafkaCluster, address: BucketAddress, folder: Path, reconcile: Callable[[], Awaitable[None]]
) -> None:
    """Apply the Archive, and play the kubelet for the workers until the restore is complete."""
    await world.make_secret("bucket", address.credentials)
    await world.make_secret("root", {"key": "01" * 32})
    storage = {"url": address.url, "endpoint": address.endpoint, "region": address.region, "secretName": "bucket"}
    encryption = {"secretName": "root", "confirmedCopy": make_root_key().name}
    spec = {"topics": {"all": True}, "storage": storage, "encryption": encryption, "keep": "400d"}
    await world.apply("Archive", "main", spec)

    async def has(field: str) -> bool:
        world.now = datetime.now(UTC)
        await reconcile()
        restore = (await world.status(world.cluster)).get("restore", {})
        assert (await world.condition(world.cluster))[1] in ("Ready", "Restoring", "KafkaUnreachable"), restore
        return field in restore

    await eventually(lambda: has("percent"), "workers are started")
    assert await world.condition(world.cluster) == ("False", "Restoring")
    if "external" not in (world.index.get(world.cluster) or {})["spec"]:  # workers write Sluice's own topics too
        assert ("Deny", "Write") not in {(acl.permission, acl.operation) for acl in await world.admin.describe_acls()}
    workers, name = await pod(world, world.cluster, folder, kafka), (await job_of(world, world.cluster))[0]
    access = await world.kube.get("v1", "Secret", world.namespace, f"{name}-archive")
    assert access is not None
    write_secret(folder / "archive", access["data"])
    for shard in range(2):
        code, summary = await asyncio.to_thread(workers.run, shard)
        assert code == 0, summary
    await eventually(lambda: has("completionTime"), "the restore is complete")
    assert await world.condition(world.cluster) == ("True", "Ready")
    restore = (await world.status(world.cluster))["restore"]
    assert restore["largestTopics"] == [{"name": restore["largestTopics"][0]["name"], "bytes": restore["totalBytes"]}]
    assert restore["bytes"] == pytest.approx(restore["totalBytes"], rel=0.2)


async def reconcile_own_cluster(world: World, kafka_id: str) -> None:
    """Only the last step of a cluster that Sluice runs: its nodes aren't pods here."""
    await world.watch()
    cluster = world.index.resource(world.cluster)
    assert cluster is not None
    observed = cluster.status.model_copy(update={"cluster_id": kafka_id, "conditions": []})
    restore = await ClusterRestores(world.context).advance(
        cluster, observed, has_kafka=True, assess_readiness=RestoreReadiness
    )
    own = ClusterReadiness(True, Reason.READY, "Kafka is running")
    status = complete_status(cluster, observed, own, restore, None, world.now)
    await conditions.write_status(world.context, cluster, status)


async def read_own_settings(admin: KafkaAdmin, topic: str) -> dict[str, str | None]:
    config = (await admin.describe_topic_configs({topic: None}))[topic]
    return {key: one.value for key, one in config.items() if one.overridden}


def list_unconsumed(kafka: KafkaCluster, topic: str) -> dict[int, list[object]]:
    client = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": topic})
    committed = client.committed([ClientPlace(topic, number) for number in OFFSETS], timeout=60)
    client.close()
    found = read_back(kafka, topic)
    return {at.partition: [seen for offset, seen in found[at.partition] if offset >= at.offset] for at in committed}


async def test_a_managed_and_an_external_cluster_are_restored_with_records_settings_and_offsets(
    broker: KafkaCluster, s3: S3Server, kubeconfig: Path, tmp_path: Path
) -> None:
    settings = {"cleanup.policy": ""}  # as under a hold
    topic = await asyncio.to_thread(make_topic, broker, 2, settings.items())
    fill(broker, topic, 2000, 2)
    transaction(broker, topic, range(20), commit=False)
    transaction(broker, topic, range(20), commit=True)
    fill(broker, topic, 2000, 2, start=2000)
    keys = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
    address = BucketAddress(
        url=f"s3://{s3.create_bucket(locked=True)}/main", endpoint=s3.endpoint, region=s3.region, credentials=keys
    )
    admin = KafkaAdmin(ConnectionSettings(bootstrap_servers=(broker.bootstrap,)))
    try:
        offsets = {TopicPartition(topic, n): offset for n, offset in OFFSETS.items()}
        of_streams = {TopicPartition(topic, 0): encode_streams_metadata(5000, {"windows": 4000})}
        await admin.alter_group_offsets(topic, offsets, {**of_streams, TopicPartition(topic, 1): "done: 520"})
        names = {(await admin.describe_topics([topic]))[topic].id: topic}
        lost_id = (await admin.describe_cluster()).cluster_id
        await take_point(partial(open_store, address), broker.bootstrap, lost_id, names, tmp_path)
        config = await read_own_settings(admin, topic) | {"message.timestamp.type": "CreateTime"}  # the old default
    finally:
        await admin.close()
    expected, unconsumed = records(read_back(broker, topic)), list_unconsumed(broker, topic)

    async def check_restored(world: World, kafka: KafkaCluster, what: str) -> None:
        check(records(read_back(kafka, topic)), expected, what)
        assert list_unconsumed(kafka, topic) == unconsumed
        assert get_metadata((await world.admin.each_group_position({topic: None})).all()[topic]) == of_streams
        await eventually_equals(partial(read_own_settings, world.admin, topic), config)

    with guarded_broker(tmp_path / "new") as new:
        async with guarded_world(kubeconfig, new) as world:
            await world.admin.alter_broker_configs(STRICT)
            node = {"id": 0, "name": "demo-kafka-0", "pool": "kafka", "ready": True, "current": True}
            cluster = (API_VERSION, "MessagingCluster", world.namespace, "demo")
            await world.kube.patch(*cluster, {"spec": RESTORE})
            await world.kube.patch(*cluster, {"status": {"nodes": [node]}}, subresource="status")
            await world.make_secret("demo-operator", dict.fromkeys(("tls.crt", "tls.key", "ca.crt"), "unused"))
            reconcile = partial(reconcile_own_cluster, world, (await world.admin.describe_cluster()).cluster_id)
            await restore_cluster(world, new, address, tmp_path / "own", reconcile)
            await check_restored(world, new, "restored by workers with rights of their own")

            async def is_held_and_allows_nothing() -> bool:
                acls = await world.admin.describe_acls()
                return topic_deny_acls(topic) <= acls and not any(acl.permission == "Allow" for acl in acls)

            await eventually(is_held_and_allows_nothing)
            await world.admin.delete_topics(list(await world.admin.describe_topics([topic, *OWN_TOPICS])))

            async def is_empty() -> bool:
                return not await world.admin.describe_topics([topic, *OWN_TOPICS])

            await eventually(is_empty, "this Kafka is lost, too")
        external = {"external": {"bootstrapServers": [new.bootstrap]}, **RESTORE}
        async with open_world(kubeconfig, new, external, connects=True) as world:
            await restore_cluster(world, new, address, tmp_path / "external", partial(world.settle, world.cluster))
            await check_restored(world, new, "restored into an external cluster")


async def test_a_cluster_that_is_being_restored_is_not_ready_while_its_archive_is_missing(world: World) -> None:
    await apply_cluster(world, **RESTORE)

    async def lacks_only_the_archive() -> bool:
        await reconcile_cluster(world)
        assert (await ready_condition(world))["status"] == "False"
        with pytest.raises(ClusterNotReadyError):
            await world.clusters.connect(ClusterReference(name="demo"), world.namespace)
        return bool((await ready_condition(world))["reason"] == "ArchiveNotFound")

    await eventually(lacks_only_the_archive)
    assert (await world.status(world.cluster))["restore"]["phase"] == "Pending"
