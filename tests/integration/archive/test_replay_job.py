"""ReplayJobs that read an archive, with a real API server, Kafka, bucket and workers; the test is the kubelet."""

import asyncio
import base64
from pathlib import Path

from kafka import KafkaAdminClient
from kafka.structs import TopicPartition as KafkaPlace

from harness.integration.replay import fill, outcome, read_back, records, transaction, until_moved
from harness.integration.replay_world import job_of, pod, reach_phase, started, topics
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.replay_checks.checker import check
from harness.servers.kafka import KafkaCluster
from harness.servers.object_store import S3Server
from harness.simulation.filled_archive import FilledArchive, NewChunk, read_as_chunks, replace_file
from sluice.api.objects import Key
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.worker.kafka_source import KafkaSource

END = 3042


async def create_archive(here: World, s3: S3Server) -> FilledArchive:
    keys = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
    url = f"s3://{s3.create_bucket()}/main"
    await here.make_secret("bucket", keys)
    await here.make_secret("root", {"key": "01" * 32})
    storage = {"url": url, "endpoint": s3.endpoint, "region": s3.region, "secretName": "bucket"}
    spec = {"topics": {"all": True}, "storage": storage, "encryption": {"secretName": "root"}, "keep": "30d"}
    await here.apply("Archive", "main", spec)
    return await FilledArchive.create(
        open_store(BucketAddress(url=url, endpoint=s3.endpoint, region=s3.region, credentials=keys))
    )


async def read_parts(kafka: KafkaCluster, topic: str, topic_id: str, *ends: int) -> list[list[NewChunk]]:
    """The chunks of partition 0 up to each end, from the end before."""
    live = KafkaSource(BrokerConnections(lambda: ConnectionSettings(bootstrap_servers=(kafka.bootstrap,)), "source"))
    try:
        await live.connect()
        await live.open([(topic, topic_id)])
        place = PartitionId(topic_id, 0)
        return [await read_as_chunks(live, topic, place, *part) for part in zip((0, *ends), ends, strict=False)]
    finally:
        live.close()


async def deliver_grant(here: World, key: Key, folder: Path) -> None:
    secret = await here.kube.get("v1", "Secret", here.namespace, f"{(await job_of(here, key))[0]}-grant")
    replace_file(folder / "grant", base64.b64decode(secret["data"]["grant"]))


async def test_a_replay_survives_retention_between_archive_and_live_log_and_another_refills_a_recreated_topic(
    here: World, guarded: KafkaCluster, s3: S3Server, tmp_path: Path
) -> None:
    source, target = await topics(here, 1)
    await asyncio.to_thread(fill, guarded, source, 1500)
    await asyncio.to_thread(transaction, guarded, source, range(20), commit=False)
    await asyncio.to_thread(transaction, guarded, source, range(20), commit=True)
    await asyncio.to_thread(fill, guarded, source, 1500, start=1500)
    place, topic_id = TopicPartition(source, 0), (await here.admin.describe_topics([source]))[source].id

    async def has_all() -> bool:
        return await here.admin.stable_offsets([place]) == {place: END}

    await eventually(has_all, "both transactions have ended")
    expected = records(await asyncio.to_thread(read_back, guarded, source))
    first, second, third = await read_parts(guarded, source, topic_id, 1100, 2200, END)
    archive = await create_archive(here, s3)
    archive.names[topic_id] = source
    await archive.commit(first)
    await asyncio.to_thread(delete_before, guarded, source, 900)

    read = {"topic": source, "archive": {"name": "main"}}
    key = await here.apply("ReplayJob", "history", {"source": read, "target": {"topic": target}})
    await started(here, key)
    replay = await pod(here, key, tmp_path / "history", guarded)
    await deliver_grant(here, key, replay.folder)
    await asyncio.to_thread(delete_before, guarded, source, 2000)
    worker = replay.start()
    try:
        await asyncio.to_thread(until_moved, replay, 1099, worker)
        assert worker.poll() is None, "it waits at the seam"
        await archive.commit(second)
        await here.settle(key)
        await deliver_grant(here, key, replay.folder)
        code, summary = await asyncio.to_thread(outcome, worker)
    finally:
        worker.kill()
    assert code == 0, summary
    await reach_phase(here, key, "Completed")
    check(records(await asyncio.to_thread(read_back, guarded, target)), expected, "retention passed the archive's seam")

    await here.settle(key)
    await archive.commit(third)
    await here.admin.delete_topics([source, target])
    await eventually(lambda: is_gone(here, source, target), "the topics are deleted", despite=KafkaUnreachableError)
    await topics(here, 1)
    read["archive"]["topicId"] = topic_id
    key = await here.apply("ReplayJob", "refill", {"source": read, "target": {"topic": source}})
    await started(here, key)
    replay = await pod(here, key, tmp_path / "refill", guarded)
    await deliver_grant(here, key, replay.folder)
    code, summary = await asyncio.to_thread(replay.run)
    assert code == 0, summary
    await reach_phase(here, key, "Completed")
    check(records(await asyncio.to_thread(read_back, guarded, source)), expected, "a deleted topic, from the archive")
    await here.settle(key)
    await here.admin.delete_topics([source, target])


def delete_before(kafka: KafkaCluster, topic: str, offset: int) -> None:
    admin = KafkaAdminClient(bootstrap_servers=kafka.bootstrap)
    try:
        admin.delete_records({KafkaPlace(topic, 0): offset})
    finally:
        admin.close()


async def is_gone(here: World, *names: str) -> bool:
    return not await here.admin.describe_topics(list(names))
