"""``sluice archive-worker`` between a real Kafka and SeaweedFS. The archive is compared with what librdkafka reads."""

import asyncio
import signal
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition

from harness.integration.replay import fill, make_topic, on_kafka, outcome, producer, read_back, transaction
from harness.servers.kafka import KafkaCluster
from harness.servers.object_store import S3Server
from harness.waiting import PATIENCE, wait_until
from sluice.kafka.errors import KafkaError
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.archive.offset_ranges import join_ranges
from sluice.plan.archive.repairs import Repair
from sluice.plan.kafka_types import TopicPartition as Place
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.archiver.process import open_bucket
from sluice.worker.assignment import KafkaAccess
from sluice.worker.errors import ExitCode
from tests.support.archive_writer import ARCHIVE_ID, WrittenArchive, begin_timeline, write_topics


class WriterProcesses:
    """The files of a writer that reaches Kafka by TLS and can't delete objects, and its processes."""

    def __init__(self, kafka: KafkaCluster, s3: S3Server, folder: Path) -> None:
        self.kafka, self.folder = kafka, folder
        self.group = f"sluice-archive.test.{uuid.uuid4().hex[:8]}"
        self.ids: dict[str, str] = {}
        self.processes: list[subprocess.Popen[str]] = []
        access = KafkaAccess(tuple(kafka.bootstrap_of("TLS").split(",")), tls=True)
        url = f"s3://{s3.create_bucket()}/main"
        assignment = WriterAssignment(
            name="main",
            kafka=access,
            kafka_id=kafka.cluster_id,
            group=self.group,
            archive_id=ARCHIVE_ID,
            timeline=1,
            url=url,
            keep_seconds=86400,
            endpoint=s3.endpoint,
            region=s3.region,
            commit_seconds=0.5,
        )
        pair = kafka.certificate("archive")
        (folder / "bucket").mkdir()
        files = {
            "plan.json": assignment.to_json(),
            "ca.crt": kafka.ca.ca_pem,
            "user.crt": pair.cert_pem,
            "user.key": pair.key_pem,
            "bucket/AWS_ACCESS_KEY_ID": s3.writer_access_key,
            "bucket/AWS_SECRET_ACCESS_KEY": s3.writer_secret_key,
        }
        for name, text in files.items():
            (folder / name).write_text(text)
        self.archive = WrittenArchive(open_bucket(assignment, folder / "bucket"))
        asyncio.run(begin_timeline(self.archive.store, 1, kafka.cluster_id))

    def add_topic(self, partitions: int) -> str:
        name = make_topic(self.kafka, partitions)
        self.ids[name] = on_kafka(self.kafka, lambda admin: admin.describe_topics([name]))[name].id
        write_topics(self.folder / "topics", {topic_id: name for name, topic_id in self.ids.items()})
        return name

    def start(self) -> subprocess.Popen[str]:
        files = {"plan": "plan.json", "credentials": "", "topics": "topics", "bucket": "bucket"}
        options = [f"--{option}={self.folder / name}" for option, name in files.items()]
        command = [sys.executable, "-m", "harness.integration.sluice_command", "archive-worker", *options]
        with (self.folder / "log").open("a") as log:
            self.processes.append(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True))
        return self.processes[-1]

    def until(self, condition: Callable[[WrittenArchive], object], what: str) -> None:
        def check() -> object:
            assert self.processes[-1].poll() is None, (outcome(self.processes[-1]), (self.folder / "log").read_text())
            return asyncio.run(self.archive.refresh()).commits and condition(self.archive)

        wait_until(check, what)

    def await_all(self) -> None:
        """Wait for a restore point with all that Kafka has now, and compare the records with librdkafka's."""
        topics = on_kafka(self.kafka, lambda admin: admin.describe_topics(list(self.ids)))
        places = [Place(name, one.id) for name, topic in topics.items() for one in topic.partitions]
        ends = on_kafka(self.kafka, lambda admin: admin.latest_offsets(places))

        def has_all(archive: WrittenArchive) -> bool:
            at_point = archive.points[-1].topics if archive.points else []
            found = {Place(topic.name, n): end for topic in at_point for n, end in enumerate(topic.ends)}
            return all(found.get(place, -1) >= end for place, end in ends.items())

        self.until(has_all, "a restore point with all records")
        for name, topic_id in self.ids.items():
            for number, records in read_back(self.kafka, name).items():
                archived = asyncio.run(self.archive.read(PartitionId(topic_id, number)))
                assert archived == [(offset, *content[:3]) for offset, content in records]


@pytest.fixture
def writers(broker: KafkaCluster, s3: S3Server, tmp_path: Path) -> Iterator[WriterProcesses]:
    made = WriterProcesses(broker, s3, tmp_path)
    yield made
    for process in made.processes:
        process.kill()
        process.wait()
        process.stdout.close()
    on_kafka(broker, lambda admin: admin.delete_topics(list(made.ids)))
    for group in (made.group, f"{made.group}.reader"):
        on_kafka(broker, lambda admin, group=group: admin.delete_group(group))


def test_each_committed_record_is_archived_once_despite_killed_and_zombie_archive_writers(
    writers: WriterProcesses,
) -> None:
    kafka, topic = writers.kafka, writers.add_topic(3)
    transaction(kafka, topic, range(50), commit=False)
    transaction(kafka, topic, range(50, 60), commit=True)

    def take_over(count: int) -> subprocess.Popen[str]:
        process = writers.start()
        fill(kafka, topic, 3000, 3, "gzip" if count % 2 else "none", start=3000 * count)
        writers.until(lambda archive: len({commit.writer for commit in archive.commits}) == count, "a new writer")
        return process

    for count in (1, 2, 3):
        killed = take_over(count)
        writers.until(lambda archive: archive.head.positions, "positions")
        killed.kill()
    zombie = take_over(4)
    zombie.send_signal(signal.SIGSTOP)
    successor = take_over(5)
    zombie.send_signal(signal.SIGCONT)
    code, summary = outcome(zombie)
    assert (code, "another archive writer has written" in summary["error"]) == (ExitCode.FENCED, True)
    writers.await_all()
    successor.terminate()
    assert outcome(successor) == (ExitCode.STOPPED, {"result": "stopped", "code": "STOPPED"})
    assert not asyncio.run(writers.archive.refresh()).gaps


def test_restore_points_advance_during_an_open_transaction_and_their_offsets_skip_no_output(
    writers: WriterProcesses,
) -> None:
    kafka, source, sink, group = writers.kafka, writers.add_topic(1), writers.add_topic(1), f"{writers.group}.job"
    read, written = (PartitionId(writers.ids[name], 0) for name in (source, sink))
    slow, quick = (
        producer(kafka, **{"transactional.id": f"{group}.{name}", "transaction.timeout.ms": 900_000}) for name in "ab"
    )
    reader = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": group})

    def process(offset: int) -> None:
        quick.begin_transaction()
        quick.produce(sink, b"output", partition=0)
        done = [TopicPartition(source, 0, offset)]
        quick.send_offsets_to_transaction(done, reader.consumer_group_metadata(), PATIENCE)
        quick.commit_transaction(PATIENCE)

    def describe(archive) -> tuple | None:
        """Of the newest point: the ends of source and sink, the job's offset, and what is held back."""
        for point in archive.points[-1:]:
            ends = {topic.name: topic.ends[0] for topic in point.topics}
            return ends.get(source), ends.get(sink), point.groups.get(group, {}).get(read), list(point.held_back)
        return None

    for client in (slow, quick):
        client.init_transactions(PATIENCE)
    fill(kafka, source, 10, codec="none")
    process(4)
    writers.start()
    writers.until(lambda archive: describe(archive) == (10, 2, 4, []), "a whole point")
    slow.begin_transaction()
    slow.produce(sink, b"open", partition=0)
    assert slow.flush(PATIENCE) == 0
    process(8)
    fill(kafka, source, 10, codec="none")
    writers.until(lambda archive: describe(archive) == (20, 2, 4, [written]), "a point beside the transaction")
    point = writers.archive.points[-1]
    assert point.tail.groups[group][read] == 8
    assert [record[2] for record in asyncio.run(writers.archive.read_tail(point, written))] == [b"output"]
    slow.commit_transaction(PATIENCE)
    writers.until(lambda archive: describe(archive) == (20, 6, 8, []), "a whole point again")
    reader.close()


def test_the_archive_writer_reports_an_open_transaction_follows_new_topics_and_records_groups_and_gaps(
    writers: WriterProcesses,
) -> None:
    kafka, blocked = writers.kafka, writers.add_topic(1)
    client = producer(kafka, **{"transactional.id": writers.group, "transaction.timeout.ms": 900_000})
    client.init_transactions(PATIENCE)
    client.begin_transaction()
    client.produce(blocked, b"open", partition=0)
    assert client.flush(PATIENCE) == 0
    writers.start()
    waiting = PartitionId(writers.ids[blocked], 0)
    writers.until(lambda archive: "open transaction of producer" in archive.head.stuck.get(waiting, ""), "its producer")
    other = writers.add_topic(1)
    fill(kafka, other, 10, codec="none")
    on_kafka(kafka, lambda admin: admin.create_partitions({other: 2}))
    going_on = PartitionId(writers.ids[other], 0)
    writers.until(lambda archive: archive.head.positions.get(going_on, (0,))[0] == 10, "the other topic")
    writers.until(lambda archive: going_on._replace(partition=1) in archive.head.positions, "the new partition")
    client.commit_transaction(PATIENCE)
    reader = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": f"{writers.group}.reader"})
    reader.commit(offsets=[TopicPartition(other, 0, 4)], asynchronous=False)
    reader.close()
    writers.await_all()
    writers.until(lambda archive: archive.points[-1].groups == {f"{writers.group}.reader": {going_on: 4}}, "the group")

    def read_copy() -> int | None:
        with suppress(KafkaError):
            return on_kafka(kafka, lambda a: a.list_group_offsets({writers.group: None}))[writers.group].get((other, 0))
        return None

    wait_until(lambda: read_copy() == 10, "the copy of the positions")
    writers.processes[-1].terminate()
    outcome(writers.processes[-1])
    fill(kafka, other, 10, codec="none")
    assert not on_kafka(kafka, lambda admin: admin.trim({Place(other, 0): 15}, None))
    writers.start()
    writers.until(lambda archive: archive.head.positions[going_on].offset == 20, "the rest")
    assert writers.archive.gaps == [Gap(going_on, 10, 15, GapCause.EXPIRED)]
    assert [record[0] for record in asyncio.run(writers.archive.read(going_on))] == [*range(10), *range(15, 20)]


def test_a_repair_can_start_inside_an_aborted_transaction_and_stop_inside_a_batch(writers: WriterProcesses) -> None:
    kafka, topic = writers.kafka, writers.add_topic(1)
    transaction(kafka, topic, range(10), commit=False)
    transaction(kafka, topic, range(10, 20), commit=True)
    writers.start()
    writers.until(lambda archive: archive.points and archive.points[-1].topics[0].ends == [22], "all records")
    place, file = PartitionId(writers.ids[topic], 0), writers.folder / "topics"
    asked = replace(WriterTopics.from_bytes(file.read_bytes()), repairs={place: (Repair(5, 15, 2),)})
    file.with_suffix(".new").write_bytes(asked.to_bytes())
    file.with_suffix(".new").replace(file)

    def list_bases(archive: WrittenArchive) -> list[tuple[int, int]]:
        return join_ranges((one.first, one.end) for commit in archive.commits for one in commit.chunks if one.base)

    writers.until(lambda archive: any(end >= 15 for _, end in list_bases(archive)), "the second copy")
    assert ([first for first, _ in list_bases(writers.archive)], writers.archive.head.compacted) == ([5], {})
    first, second = (asyncio.run(writers.archive.read(place, newest_copy=newest)) for newest in (False, True))
    assert (len(first), second) == (10, first)
