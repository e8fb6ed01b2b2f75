"""A replay's worker as a process, with signed URLs of a real bucket and the live log of a real Kafka."""

import asyncio
import time
from dataclasses import replace
from pathlib import Path

from kafka import KafkaAdminClient
from kafka.structs import TopicPartition as KafkaPlace

from harness.integration.replay import (
    JANUARY_2013,
    Replay,
    fill,
    killed_midway,
    make_replay,
    make_topic,
    on_kafka,
    read_back,
    records,
    transaction,
)
from harness.integration.waiting import eventually, eventually_equals
from harness.replay_checks.checker import check
from harness.servers.kafka import KafkaCluster
from harness.servers.object_store import S3Server
from harness.simulation.bucket import make_root_key
from harness.simulation.filled_archive import FilledArchive, read_as_chunks
from sluice.archive.reading.replay_read_grants import WantedRanges, build_grant
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.plan.kafka_types import TopicPartition
from sluice.schema.schema import Schema
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.archiver.process import ArchiveWriter
from sluice.worker.assignment import ArchiveReading, KafkaAccess, Partitioning, WorkerLimits
from sluice.worker.kafka_source import KafkaSource
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.rate import Rates
from sluice.worker.process import Worker
from sluice.worker.selection.record_rules import RecordRules, ValueRule

SEAM = 3210


def test_a_replay_continues_from_the_bucket_into_the_live_log_although_workers_are_killed(
    broker: KafkaCluster, s3: S3Server, tmp_path: Path
) -> None:
    source, target = make_topic(broker, 2), make_topic(broker, 2)
    fill(broker, source, 4000, 2)
    transaction(broker, source, range(20), commit=False)
    transaction(broker, source, range(20), commit=True)
    fill(broker, source, 4000, 2, start=4000)
    first = TopicPartition(source, 0)
    on_kafka(broker, lambda admin: eventually_equals(lambda: admin.stable_offsets([first]), {first: 4042}))
    expected = records(read_back(broker, source))
    limits = WorkerLimits(transaction_bytes=10_000, buffer_bytes=60_000, fetch_bytes=30_000, request_bytes=10_000)
    replay = make_replay(broker, tmp_path, source, target, limits=limits, ranges={0: (0, 4042), 1: (0, 4000)})
    topic_id = replay.plan.routes[0].source_id
    ranges = {PartitionId(topic_id, s.partition): (s.start, s.end) for s in replay.plan.slices}

    async def archive_and_grant() -> str:
        keys = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
        address = BucketAddress(
            url=f"s3://{s3.create_bucket(locked=True)}/main", endpoint=s3.endpoint, region=s3.region, credentials=keys
        )
        archive = await FilledArchive.create(open_store(address))
        live = KafkaSource(
            BrokerConnections(
                lambda: ConnectionSettings(bootstrap_servers=replay.plan.source.bootstrap_servers), "source"
            )
        )
        try:
            await live.connect()
            await live.open([(source, topic_id)])
            chunks = await archive.commit(*[await read_as_chunks(live, source, place, 0, SEAM) for place in ranges])
        finally:
            live.close()
        await archive.grant(tmp_path / "grant", ranges)
        s3.client().delete_object(Bucket=address.location.bucket, Key=f"main/{chunks[0].pack.name}")  # only hides it
        return archive.id

    replay.plan = replace(replay.plan, archive=ArchiveReading(asyncio.run(archive_and_grant()), (topic_id,)))
    replay.save()
    admin = KafkaAdminClient(bootstrap_servers=broker.bootstrap)
    admin.delete_records({KafkaPlace(source, number): SEAM for number in range(2)})
    admin.close()
    replay.limit(Rates(records=500))
    assert killed_midway(replay, 2) >= 1
    replay.limit(Rates())
    code, summary = replay.run()
    assert (code, summary["records"]) == (0, 8020), summary
    check(records(read_back(broker, target)), expected, "from an archive into the live log, 2 workers killed")


async def write_archive(
    kafka: KafkaCluster, address: BucketAddress, folder: Path, name: str, topic_id: str, ends: list[int]
) -> ArchiveRepository:
    """Let the archive's writer copy a topic up to these ends."""
    archive = await ArchiveRepository.create(open_store(address), make_root_key())
    await archive.catalog.amend(NewTimeline(1, kafka.cluster_id))
    days = [format_key_day(int(time.time() * 1000) + day * 86_400_000) for day in range(2)]
    keys, index_keys = await archive.keyrings.ensure([topic_id], days), await archive.keyrings.index_keys()
    (folder / "topics").write_bytes(
        WriterTopics.update(None, {topic_id: name}, [topic_id], keys, index_keys).to_bytes()
    )
    access, archive_id = KafkaAccess(tuple(kafka.bootstrap.split(","))), archive.identity.archive_id
    plan = WriterAssignment(
        name="main",
        kafka=access,
        kafka_id=kafka.cluster_id,
        group=name,
        archive_id=archive_id,
        timeline=1,
        url=address.url,
        keep_seconds=86400,
    )
    writer = ArchiveWriter(replace(plan, commit_seconds=0.2), folder, folder / "topics", lambda: open_store(address))

    async def has_all() -> bool:
        await archive.catalog.refresh()
        return [extent.end for extent in (await archive.catalog.extents(topic_id)).values()] == ends

    writing = asyncio.create_task(writer.run())
    try:
        await eventually(has_all, "the archive has all records")
    finally:
        writer.stop()
        await writing
    return archive


def test_every_kind_of_replay_gives_the_same_records_from_the_archive_as_from_kafka(
    broker: KafkaCluster, s3: S3Server, tmp_path: Path
) -> None:
    source = make_topic(broker, 2)
    fill(broker, source, 600, 2)
    transaction(broker, source, range(20), commit=True)
    fill(broker, source, 600, 2, "none", start=600)
    transaction(broker, source, range(20), commit=False)
    topic_id = on_kafka(broker, lambda admin: admin.describe_topics([source]))[source].id
    keys = {"AWS_ACCESS_KEY_ID": s3.access_key, "AWS_SECRET_ACCESS_KEY": s3.secret_key}
    address = BucketAddress(
        url=f"s3://{s3.create_bucket()}/main", endpoint=s3.endpoint, region=s3.region, credentials=keys
    )

    async def archive_and_grant() -> str:
        archive = await write_archive(broker, address, tmp_path, source, topic_id, [642, 600])
        wanted = WantedRanges({PartitionId(topic_id, number): (7, 1000) for number in range(2)}, whole=True)
        (tmp_path / "grant").write_bytes((await build_grant(archive, wanted)).to_bytes())
        return archive.identity.archive_id

    reading = ArchiveReading(asyncio.run(archive_and_grant()), (topic_id,))
    fill(broker, source, 200, 2, start=1200)
    ranges = {0: (7, 742), 1: (7, 700)}
    kinds = {
        "two workers in the original rhythm": {},
        "a range by time": {"from_ms": JANUARY_2013 + 100, "to_ms": JANUARY_2013 + 1300},
        "the latest of each key": {"rules": RecordRules(latest_per_key=True, mark="job")},
        "skip what is present": {"rules": RecordRules(skip_present=True, id_header="n")},
        "validation": {
            "rules": RecordRules(
                values=ValueRule(Schema(format="JSONSchema", definition='{"type": "integer"}'), "Skip")
            )
        },
        "by key": {"partitioning": Partitioning(by_key=2)},
    }

    async def run(replay: Replay, shards: int) -> list[object]:
        files = replay.folder / "pace.json", tmp_path / "grant"
        return await asyncio.gather(*(Worker(replay.plan, replay.folder, n, *files).run() for n in range(shards)))

    made, groups = [source], [source, f"{source}.reader"]
    for kind, changes in kinds.items():
        results = []
        for archive in (None, reading):
            made.append(target := make_topic(broker, 2))
            if kind == "skip what is present":
                fill(broker, target, 300, 2, start=300)
            shards = 1 if changes else 2
            replay = make_replay(broker, tmp_path / target, source, target, ranges=ranges, shards=shards)
            replay.plan = replace(replay.plan, archive=archive, **changes)
            replay.limit(Rates() if changes else Rates(records=20_000, original=Rhythm(10.0, 0.01)))
            groups.append(replay.plan.group)
            counts, copied = asyncio.run(run(replay, shards)), records(read_back(broker, target))
            if kind == "by key":  # the source's partitions are interleaved by chance
                copied = {number: sorted(contents, key=repr) for number, contents in copied.items()}
            results.append(([replace(one, samples=(), bytes=0, checksum=0) for one in counts], copied))
        assert results[0][1], kind
        assert results[1] == results[0], kind
    on_kafka(broker, lambda admin: admin.delete_topics(made))
    for group in groups:
        on_kafka(broker, lambda admin, group=group: admin.delete_group(group))
