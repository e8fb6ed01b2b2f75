"""The benchmark's servers, and the workers' files that the operator would create for an archive and a restore."""

import asyncio
import shutil
import signal
import tempfile
import time
import uuid
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from bench.archive.programs import PATIENCE_SECONDS, POLL_SECONDS, SLUICE, MeasuredProgram, ProgramCost
from bench.common import JVM, until
from bench.replay.inputs import MAX_BATCH
from bench.replay.listener import Listener, encrypted
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.object_store import S3Access, start_s3
from harness.simulation.bucket import make_root_key
from sluice.archive.format.chain import commit_name
from sluice.archive.keys.access import ArchiveAccess
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import DAY_MS, BucketAddress, open_store, read_clock_ms
from sluice.engine.restore.worker_setup import RESTORE_LIMITS
from sluice.journal.replay_positions import commit_positions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit, PartitionId
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.plan.kafka_types import NewTopic, TopicDescription, TopicPartition
from sluice.plan.replay.position.source_target_offset_mapping import choose_bookmarks
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.assignment import ArchiveReading, Assignment, Slice, TopicRoute, WorkerLimits
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates
from sluice.worker.restore.options import ACCESS_FILE, OPTIONS_FILE, RestoreOptions

_BROKER: Final = {
    "message.max.bytes": str(MAX_BATCH),
    "log.retention.check.interval.ms": "3600000",
    "log.segment.delete.delay.ms": "100",
    "num.network.threads": "3",
    "num.io.threads": "8",
}
_KEEP_SECONDS: Final = 400 * 86_400
_POLL_SHARE: Final = 0.01
"""The pause between requests for the next commit, as a share of the writer's time so far.

These requests slow the S3 server down, which the other contestants don't have to put up with.
"""
ROOT_KEY: Final = "01" * 32
"""The key of `make_root_key`, as a Secret has it."""


@dataclass(frozen=True)
class ArchiveServers:
    """A broker and an S3 server. Workers and peers reach the broker by ``tls``, and all others by ``plain``."""

    folder: Path
    kafka_id: str
    kafka_data: Path
    plain: Listener
    tls: Listener
    s3: S3Access

    @classmethod
    def describe(cls, folder: Path, kafka: KafkaCluster, s3: S3Access) -> ArchiveServers:
        """Running servers, with a new user's certificate."""
        tls = encrypted(kafka, folder / "user")
        return cls(folder, kafka.cluster_id, kafka.nodes[0].data, Listener(kafka.bootstrap), tls, s3)

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[KafkaAdmin]:
        """A client of the broker."""
        admin = KafkaAdmin(self.plain.settings)
        try:
            yield admin
        finally:
            await admin.close()

    @asynccontextmanager
    async def make_topics(self, *partitions: int) -> AsyncIterator[list[TopicDescription]]:
        """Topics with so many partitions each, which keep everything until the block ends."""
        names = [f"topic-{uuid.uuid4().hex[:8]}" for _ in partitions]
        config = (("retention.ms", "-1"), ("max.message.bytes", str(MAX_BATCH)))
        new = [NewTopic(name, count, 1, config) for name, count in zip(names, partitions, strict=True)]
        places = [TopicPartition(topic.name, number) for topic in new for number in range(topic.partitions)]
        async with self.connect() as admin:

            async def is_served() -> bool:
                return len(await admin.latest_offsets(places)) == len(places)

            if problems := [str(problem) for problem in (await admin.create_topics(new)).values() if problem]:
                raise RuntimeError("; ".join(problems))
            await until(is_served)
            described = await admin.describe_topics(names)
        yield [described[name] for name in names]
        async with self.connect() as admin:
            await admin.delete_topics(names)

    @contextmanager
    def make_bucket(self) -> Iterator[str]:
        """A bucket until the block ends. SeaweedFS has made its first volume, so that no contestant waits for that."""
        client, bucket = self.s3.client(), self.s3.create_bucket()
        client.put_object(Bucket=bucket, Key="first", Body=b"volume" * 1000)
        yield bucket
        client.delete_bucket(Bucket=bucket)

    def locate(self, bucket: str, endpoint: str | None = None) -> BucketAddress:
        """The place of an archive in a bucket, with credentials that can't delete."""
        keys = {"AWS_ACCESS_KEY_ID": self.s3.writer_access_key, "AWS_SECRET_ACCESS_KEY": self.s3.writer_secret_key}
        return BucketAddress(
            url=f"s3://{bucket}/main", endpoint=endpoint or self.s3.endpoint, region=self.s3.region, credentials=keys
        )

    def make_pod_folder(self, bucket: BucketAddress | None = None) -> Path:
        """A new folder with Kafka's credentials, and in ``bucket/`` with a bucket's."""
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        shutil.copytree(self.folder / "user", folder, dirs_exist_ok=True)
        if bucket is not None:
            (folder / "bucket").mkdir()
            for name, value in bucket.credentials.items():
                (folder / "bucket" / name).write_text(value)
        return folder


@contextmanager
def start_servers() -> Iterator[ArchiveServers]:
    """Start both side by side: SeaweedFS mostly waits."""
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        with ThreadPoolExecutor(1) as pool:
            s3 = pool.submit(
                stack.enter_context, start_s3(folder / "s3", options=("-s3.allowDeleteBucketNotEmpty=true",))
            )
            kafka = stack.enter_context(start_cluster(folder / "kafka", config=_BROKER, jvm=JVM, tls=True))
        yield ArchiveServers.describe(folder, kafka, s3.result())


class BenchArchive:
    """An archive with the files of its writer. ``commits`` are those that `read_new_commits` has found.

    ``address`` is the bucket as workers reach it.
    """

    def __init__(self, repository: ArchiveRepository, folder: Path, address: BucketAddress) -> None:
        self.repository, self.folder, self.address = repository, folder, address
        self.commits: list[ArchiveCommit] = []

    @classmethod
    async def create(
        cls,
        servers: ArchiveServers,
        bucket: str,
        topics: Sequence[TopicDescription],
        *,
        endpoint: str | None = None,
        commit_seconds: float | None = None,
    ) -> BenchArchive:
        """A new archive of these topics. Its writer uses ``endpoint``, and by default the product's interval."""
        repository = await ArchiveRepository.create(open_store(servers.locate(bucket)), make_root_key())
        await repository.catalog.amend(NewTimeline(1, servers.kafka_id))
        names, address = {topic.id: topic.name for topic in topics}, servers.locate(bucket, endpoint)
        days = [format_key_day(read_clock_ms() + day * DAY_MS) for day in range(8)]
        keys, index_keys = await repository.keyrings.ensure(names, days), await repository.keyrings.index_keys()
        assignment = WriterAssignment(
            name="bench/main",
            kafka=servers.tls.access,
            kafka_id=servers.kafka_id,
            group=f"sluice-archive.bench.{bucket}",
            archive_id=repository.identity.archive_id,
            timeline=1,
            url=address.url,
            keep_seconds=_KEEP_SECONDS,
            endpoint=address.endpoint,
            region=address.region,
        )
        if commit_seconds is not None:
            assignment = replace(assignment, commit_seconds=commit_seconds)
        folder = servers.make_pod_folder(address)
        (folder / "plan.json").write_text(assignment.to_json())
        (folder / "topics").write_bytes(WriterTopics.update(None, names, names, keys, index_keys).to_bytes())
        return cls(repository, folder, address)

    def start_writer(self) -> MeasuredProgram:
        """Start ``sluice archive-worker``."""
        files = {"plan": "plan.json", "credentials": "", "topics": "topics", "bucket": "bucket"}
        return _start_worker("archive-worker", self.folder, files)

    async def read_new_commits(self) -> list[ArchiveCommit]:
        """The commits since the last call, by one request if there are none."""
        known, chain = len(self.commits), self.repository.catalog.commit_chain
        while data := await self.repository.store.get(commit_name(len(self.commits) + 1)):
            self.commits.append(chain.decode(len(self.commits) + 1, data))
        return self.commits[known:]

    def list_commits_with_points(self) -> list[ArchiveCommit]:
        """The known commits that have a restore point. After a backlog, one without a point may follow immediately."""
        return [commit for commit in self.commits if commit.point]

    async def await_records(self, writer: MeasuredProgram, records: int) -> ProgramCost:
        """Wait for a restore point with so many records, and stop the writer. Its time ends at that commit."""
        async with asyncio.timeout(PATIENCE_SECONDS):
            while True:
                await self.read_new_commits()
                point = commits[-1].point if (commits := self.list_commits_with_points()) else None
                archived = sum(chunk.records for commit in self.commits for chunk in commit.chunks)
                if point and min(archived, sum(sum(topic.ends) for topic in point.topics)) >= records:
                    break
                if writer.poll() is not None:
                    raise RuntimeError(writer.explain_exit())
                elapsed = time.monotonic() - writer.started
                await asyncio.sleep(max(2 * POLL_SECONDS, elapsed * _POLL_SHARE))
        done_at = time.monotonic()
        require_count("the archive", archived, records)
        writer.send_signal(signal.SIGTERM)
        return await writer.finish(ExitCode.STOPPED, done_at)


@dataclass(frozen=True)
class BenchRestore:
    """The restore of a commit's point by one worker, as the operator assigns it. Positions name the new topics."""

    commit: int
    assignment: Assignment
    folder: Path

    @classmethod
    async def plan(
        cls,
        servers: ArchiveServers,
        archive: BenchArchive,
        commit: ArchiveCommit,
        targets: Mapping[str, TopicDescription],
        limits: WorkerLimits | None = None,
        rates: Rates | None = None,
    ) -> BenchRestore:
        """Write the worker's files, and commit its start positions. ``targets`` are by archived topic id."""
        if (point := commit.point) is None:
            raise ValueError(f"commit {commit.number} has no restore point")
        routes, slices, bookmarks = [], [], []
        for number, topic in enumerate(point.topics):
            target = targets[topic.topic_id]
            routes.append(
                TopicRoute(
                    source=topic.name,
                    source_id=topic.topic_id,
                    target=target.name,
                    target_id=target.id,
                    positions=target.name,
                    max_batch_bytes=MAX_BATCH,
                )
            )
            for partition, (start, end) in enumerate(zip(topic.starts, topic.ends, strict=True)):
                place = PartitionId(topic.topic_id, partition)
                slices.append(Slice(topic=number, partition=partition, start=start, end=end, shard=0))
                bookmarks.append(choose_bookmarks({start, *(of[place] for of in point.groups.values() if place in of)}))
        name, access = f"restore-{uuid.uuid4().hex[:8]}", servers.tls.access
        assignment = Assignment(
            name=name,
            source=access,
            target=access,
            group=name,
            transactional_id_prefix=name,
            routes=tuple(routes),
            slices=tuple(slices),
            limits=limits or RESTORE_LIMITS,
            skip_expired=True,
            archive=ArchiveReading(archive.repository.identity.archive_id, commits=(commit.number,) * len(routes)),
            bookmarks=tuple(bookmarks),
        )
        restore = cls(commit.number, assignment, write_replay_files(servers, assignment, rates))
        files = ArchiveAccess(archive.address, keys={"key": ROOT_KEY.encode()}, confirmed=make_root_key().name)
        (restore.folder / "archive").mkdir()
        (restore.folder / "archive" / ACCESS_FILE).write_text(files.to_json())
        (restore.folder / "archive" / OPTIONS_FILE).write_text(RestoreOptions().to_json())
        async with servers.connect() as admin:
            await commit_positions(admin, name, {place: one.start for place, one in restore.slices.items()})
        return restore

    @property
    def slices(self) -> dict[TopicPartition, Slice]:
        """The slices by their partitions in the new topics."""
        routes = self.assignment.routes
        return {TopicPartition(routes[one.topic].target, one.partition): one for one in self.assignment.slices}

    def start_worker(self) -> MeasuredProgram:
        """Start ``sluice replay-worker`` with the root key."""
        return start_replay_worker(self.folder, archive="archive")

    async def measure(self) -> ProgramCost:
        """Run it to its end."""
        with self.start_worker() as worker:
            return await worker.finish()


def write_replay_files(servers: ArchiveServers, assignment: Assignment, rates: Rates | None = None) -> Path:
    """A new folder with the files of a replay's worker."""
    folder = servers.make_pod_folder()
    (folder / "plan.json").write_text(assignment.to_json())
    (folder / "pace.json").write_text((rates or Rates()).to_json())
    return folder


def start_replay_worker(folder: Path, **more_files: str) -> MeasuredProgram:
    """Start ``sluice replay-worker`` with the files of `write_replay_files`."""
    files = {"plan": "plan.json", "credentials": "", "pace": "pace.json", **more_files}
    return _start_worker("replay-worker", folder, files, "--shard=0")


def _start_worker(command: str, folder: Path, files: Mapping[str, str], *more: str) -> MeasuredProgram:
    options = [word for option, name in files.items() for word in (f"--{option}", str(folder / name))]
    return MeasuredProgram([*SLUICE, command, *options, *more], folder / f"{command}-{time.monotonic_ns()}.log")


def require_count(what: str, found: int, expected: int) -> None:
    """Raise `RuntimeError` unless a copy has all records, and no more."""
    if found != expected:
        raise RuntimeError(f"{what} has {found:,} records instead of {expected:,}")
