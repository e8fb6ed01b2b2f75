"""Sluice, the raw uploader and the peer take turns copying topics to a bucket and back.

An archive writer runs for months, so its speed is measured in the part ``tenfold``, with 30 million records of 200 B,
after a first run that warms up the servers and restores the records. The other speeds and the CPU times come from the
parts ``200 B`` and ``1 kB``, which use the replay benchmark's topics: 3 million records of 200 B with lz4, and 2
million records of 1 kB with zstd. With 200 B, the S3 server uses more CPU than the archive writer and the broker
together.

Each tool runs as one process, whose startup is included in both the elapsed time and the CPU time. Sluice runs as
``sluice archive-worker`` or ``sluice replay-worker``, started by the image's entrypoint and without Kubernetes.
Archiving ends when the restore point is in the bucket, and restoring includes opening the archive.

The records in every archive, upload and restored topic are counted. For each tool's first restore, librdkafka also
compares the keys, values, timestamps and order with the source.
"""

import os
import sys
import zlib
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from bench.archive.limit import fetch_all
from bench.archive.peer import (
    PeerBucket,
    Tuning,
    build_peer,
    count_backup_records,
    write_backup_config,
    write_restore_config,
)
from bench.archive.programs import MeasuredProgram, ProgramCost
from bench.archive.results import label_contestant
from bench.archive.scene import (
    ArchiveServers,
    BenchArchive,
    BenchRestore,
    require_count,
    start_replay_worker,
    write_replay_files,
)
from bench.common import until
from bench.replay.inputs import INPUTS, PARTITIONS, Input, fill
from bench.replay.replays import planned
from harness.scenarios.kafka import read_in_batches
from sluice.kafka.records.batch import split_batches
from sluice.plan.kafka_types import TopicDescription, TopicPartition

SIZES: Final = {"200 B": INPUTS["200 B lz4"], "1 kB": INPUTS["1 kB zstd"]}
_TUNINGS: Final[tuple[Tuning, ...]] = ("defaults", "tuned")
_WARM_UPS: Final = 2

_Turn = Callable[[], Awaitable[None]]


@dataclass
class CopyContest:
    """The copies of one topic. ``costs`` are by contestant."""

    servers: ArchiveServers
    source: TopicDescription
    records: int
    tell: Callable[[str], None]
    costs: dict[str, list[ProgramCost]] = field(default_factory=lambda: defaultdict(list))
    _digests: dict[int, tuple[int, int]] = field(default_factory=dict)

    async def run_limit(self) -> None:
        """Fetch and upload."""
        servers = self.servers
        with servers.make_bucket() as bucket:
            address = servers.locate(bucket)
            folder = servers.make_pod_folder(address)
            command = [sys.executable, "-m", "bench.archive.limit", servers.tls.bootstrap, str(folder), address.url]
            command += [servers.s3.endpoint, self.source.id, *map(str, await _await_stable_ends(servers, self.source))]
            await self._settle()
            with MeasuredProgram(command, folder / "limit.log") as limit:
                cost = await limit.finish()
            records, done_at = limit.log.read_text().split()
            self._note("limit", replace(cost, seconds=round(float(done_at) - limit.started, 3)))
            require_count("the raw uploader's upload", int(records), self.records)

    async def run_sluice(self, *, with_restore: bool = True) -> None:
        """Archive, and restore from that archive."""
        with self.servers.make_bucket() as bucket:
            archive = await BenchArchive.create(self.servers, bucket, [self.source])
            await self._settle()
            with archive.start_writer() as writer:
                self._note("archive", await archive.await_records(writer, self.records))
            if not with_restore:
                return
            async with self._make_target("restore") as target:
                targets = {self.source.id: target}
                newest = archive.list_commits_with_points()[-1]
                restore = await BenchRestore.plan(self.servers, archive, newest, targets)
                self._note("restore", await restore.measure())

    async def run_replay(self) -> None:
        """Replay from Kafka."""
        async with self._make_target("replay") as target:
            self._note("replay", await replay_topic(self.servers, self.source, target))

    async def run_peer(self, tuning: Tuning, *, with_restore: bool = True) -> None:
        """Back up, and restore from that backup."""
        servers, s3, topic = self.servers, self.servers.s3, self.source.name
        config = servers.folder / "peer.yaml"

        async def run_program(name: str) -> None:
            with MeasuredProgram([str(build_peer()), str(config)], config.with_suffix(".log"), {}) as peer:
                self._note(name, await peer.finish())

        with servers.make_bucket() as name:
            bucket = PeerBucket(s3.endpoint, name, s3.access_key, s3.secret_key, s3.region)
            write_backup_config(config, tuning, servers.tls, bucket, backup="main", topic=topic)
            await self._settle()
            await run_program(f"oso-{tuning}-backup")
            manifest = s3.client().get_object(Bucket=name, Key="main/manifest.json")["Body"].read()
            require_count("the peer's backup", count_backup_records(manifest), self.records)
            if not with_restore:
                return
            async with self._make_target(f"oso-{tuning}-restore") as new:
                write_restore_config(config, tuning, servers.tls, bucket, backup="main", topic=topic, target=new.name)
                await run_program(f"oso-{tuning}-restore")

    @asynccontextmanager
    async def _make_target(self, contestant: str) -> AsyncIterator[TopicDescription]:
        """A topic that has to get all records. librdkafka compares those of each contestant's first restore."""
        async with self.servers.make_topics(PARTITIONS) as (target,):
            await self._settle()
            yield target
            require_count(contestant, await count_records(self.servers, target), self.records)
            is_first_restore = contestant.endswith("restore") and len(self.costs[contestant]) == 1
            if is_first_restore and self._digests and self._digest_records(target) != self._digests:
                raise RuntimeError(f"{contestant} has written other records than the source has")

    def expect_records(self) -> None:
        """Forget the costs so far, and read the source for the comparisons."""
        self.costs.clear()
        self._digests = self._digest_records(self.source)

    def _digest_records(self, topic: TopicDescription) -> dict[int, tuple[int, int]]:
        """By partition, the number of records and a checksum of their keys, values and times, in their order."""
        counts, sums = [0] * PARTITIONS, [0] * PARTITIONS
        for messages in read_in_batches({"bootstrap.servers": self.servers.plain.bootstrap}, topic.name):
            for message in messages:
                number = message.partition()
                counts[number] += 1
                label = b"%b %d" % (message.key(), message.timestamp()[1])
                sums[number] = zlib.crc32(message.value(), zlib.crc32(label, sums[number]))
        return dict(enumerate(zip(counts, sums, strict=True)))

    async def _settle(self) -> None:
        """Wait until the last copy is written to the disk, so that it doesn't slow down the next contestant."""

        async def is_deleted() -> bool:
            return not any(self.servers.kafka_data.glob("*-delete"))

        await until(is_deleted)
        os.sync()

    def _note(self, contestant: str, cost: ProgramCost) -> None:
        self.costs[contestant].append(cost)
        name = label_contestant(contestant)
        self.tell(f"  {name}: {cost.seconds:.2f} s, CPU {cost.cpu_seconds:.2f} s, {cost.rss_mb:.0f} MB")


async def _await_stable_ends(servers: ArchiveServers, topic: TopicDescription) -> list[int]:
    """The end of each partition, once no transaction is open."""
    places = [TopicPartition(topic.name, number) for number in range(len(topic.partitions))]
    async with servers.connect() as admin:

        async def has_ended_transactions() -> bool:
            return await admin.stable_offsets(places) == await admin.latest_offsets(places)

        await until(has_ended_transactions)
        ends = await admin.latest_offsets(places)
    return [ends[place] for place in places]


async def count_records(servers: ArchiveServers, topic: TopicDescription) -> int:
    """The records of a topic by its batches' headers. Aborted ones count too."""
    count = 0
    async for batches, _ in fetch_all(servers.plain.settings, topic.id, await _await_stable_ends(servers, topic)):
        count += sum(batch.records for batch in split_batches(batches, topic.name) if not batch.control)
    return count


async def replay_topic(servers: ArchiveServers, source: TopicDescription, target: TopicDescription) -> ProgramCost:
    """Copy a topic with ``sluice replay-worker``."""
    folder = write_replay_files(servers, await planned(servers.tls, source.name, target.name))
    with start_replay_worker(folder) as worker:
        return await worker.finish()


@asynccontextmanager
async def make_source(servers: ArchiveServers, kind: Input, records: int) -> AsyncIterator[TopicDescription]:
    """A filled topic, in the middle of which a group has its committed offsets."""
    async with servers.make_topics(PARTITIONS) as (source,):
        fill(servers.plain.bootstrap, kind, records, source.name)
        offsets = {TopicPartition(source.name, number): records // PARTITIONS // 2 for number in range(PARTITIONS)}
        async with servers.connect() as admin:
            await admin.alter_group_offsets(f"reader-of-{source.name}", offsets)
        yield source


async def measure_copies(
    servers: ArchiveServers, kind: Input, records: int, rounds: int, peer_rounds: int, tell: Callable[[str], None]
) -> dict[str, list[ProgramCost]]:
    """Archive and restore a topic that takes a few seconds, so that each program's start has much weight."""
    async with make_source(servers, kind, records) as source:
        contest = CopyContest(servers, source, records, tell)
        ours: list[_Turn] = [contest.run_limit, contest.run_sluice, contest.run_replay]
        for run in ours * _WARM_UPS:
            await run()
        contest.expect_records()
        await _take_turns(ours, [partial(contest.run_peer, tuning) for tuning in _TUNINGS], rounds, peer_rounds)
        return contest.costs


async def measure_tenfold(
    servers: ArchiveServers, records: int, rounds: int, peer_rounds: int, tell: Callable[[str], None]
) -> dict[str, list[ProgramCost]]:
    """Archive a topic with so many records of 200 B that each program's start has little weight. Restore it once."""
    async with make_source(servers, SIZES["200 B"], records) as source:
        contest = CopyContest(servers, source, records, tell)
        # This first run also warms up the servers, so its time for archiving doesn't count.
        await contest.run_sluice()
        del contest.costs["archive"]
        ours: list[_Turn] = [contest.run_limit, partial(contest.run_sluice, with_restore=False)]
        peers = [partial(contest.run_peer, tuning, with_restore=False) for tuning in _TUNINGS]
        await _take_turns(ours, peers, rounds, peer_rounds)
        return contest.costs


async def _take_turns(ours: Sequence[_Turn], peers: Sequence[_Turn], rounds: int, peer_rounds: int) -> None:
    """Run the contestants in this order and then in the opposite one. The peer's rounds are spread over all rounds."""
    for number in range(rounds):
        turns = list(ours)
        if (number + 1) * peer_rounds // rounds != number * peer_rounds // rounds:
            turns += peers
        if number % 2:
            turns.reverse()
        for turn in turns:
            await turn()
