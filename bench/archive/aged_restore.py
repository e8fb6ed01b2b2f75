"""The part ``aged``: restores of many quiet partitions with a long history, from a distant bucket.

There are 100 topics with ten partitions each. In every archive commit, each partition receives one uncompressed batch
of three records of 200 B, and a consumer group has a committed offset in the middle of each partition. The archives
contain at least two rounds of full copies. A relay delays each request to the bucket by 20 ms. A restore is timed from
the worker's start until the status is ``Completed``, and its records are counted. The replay that it is compared with
copies the same batches from Kafka, and is timed until its worker exits.

The hours are extrapolated from the two sizes in ``--commits``. For the figures with ``keep: 400d``, the archive
writer's schedule of full copies runs for 400 days against a model of Kafka's default segments and cleaner, with 90 keys
in each partition. The worst moment has seven days of history after a copy of three days' records, and two smaller
archives with these proportions are restored. For topics that are kept for ever, the worst moment has 360 days of
history after a copy of 360 days, and a third restore measures the cost of the copy.

At the smaller size, the worker takes turns with the previous release's, under the same reconciler. The ratios
compare the workers' CPU times, because a worker is busy for most of such a restore, and because other programs disturb
the CPU time less than the elapsed time.
"""

import asyncio
import uuid
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from bench.archive.copies import count_records
from bench.archive.counting_relay import CountingRelay
from bench.archive.following import PARTITIONS_OF_A_TOPIC
from bench.archive.operated_restore import restore_by_operator, start_api_server
from bench.archive.programs import ProgramCost
from bench.archive.quiet_history import COPY_COMMITS, KAFKA_ID, RECORDS, TABLE_BATCHES, QuietHistory
from bench.archive.scene import ArchiveServers, require_count, start_replay_worker, write_replay_files
from bench.archive.worst_moment import WorstMoment, find_worst_moment
from bench.archive.year import LATENCY_SECONDS
from bench.earlier_release import CURRENT, ROUNDS, ReleaseComparison, take_turns
from bench.replay.inputs import MAX_BATCH
from harness.processes.lifecycle import free_port
from harness.scenarios.kafka import read_in_batches
from harness.scenarios.releases import PREVIOUS
from harness.simulation.archive_builder import parse_batches
from harness.simulation.bucket import make_root_key
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import BucketAddress, open_store
from sluice.journal.replay_positions import commit_positions
from sluice.kafka.errors import check_error_code
from sluice.kafka.wire.connection import REQUEST_SECONDS
from sluice.kafka.wire.fetch_produce import (
    PRODUCE,
    PRODUCE_BY_ID,
    BatchToSend,
    produce_request,
    read_produce_response,
)
from sluice.kafka.wire.single_requests import connect_to_topic
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.kafka_types import TopicDescription, TopicPartition, kafka_uuid
from sluice.worker.assignment import Assignment, Slice, TopicRoute

_BASE_OFFSET_BYTES: Final = 8
"""A batch begins with its first offset, which a producer has to set to 0."""


async def _fill_kafka(servers: ArchiveServers, topics: Sequence[TopicDescription], history: QuietHistory) -> None:
    """Write the history's batches, by one request for each commit."""
    async with servers.connect() as admin, connect_to_topic(admin, topics[0].name, topics[0].id) as cluster:
        broker = await cluster.broker(cluster.leader(TopicPartition(topics[0].name, 0)), "fill")
        for stored in history.batches:
            batch = memoryview(bytes(_BASE_OFFSET_BYTES) + stored[_BASE_OFFSET_BYTES:])
            batches = [BatchToSend(partition, batch) for partition in range(PARTITIONS_OF_A_TOPIC)]
            request = produce_request(None, [(kafka_uuid(t.id), batches) for t in topics], 60_000)
            answer = await broker.send(PRODUCE, PRODUCE_BY_ID, request, 2 * REQUEST_SECONDS)
            for part in read_produce_response(answer, PRODUCE_BY_ID)[1]:
                check_error_code(part.error, "filling the source", part.message)


async def _measure_replay(servers: ArchiveServers, history: QuietHistory) -> ProgramCost:
    shape = [PARTITIONS_OF_A_TOPIC] * len(history.names)
    end = len(history.batches) * RECORDS
    async with servers.make_topics(*shape) as sources, servers.make_topics(*shape) as targets:
        await _fill_kafka(servers, sources, history)
        pairs, name = list(zip(sources, targets, strict=True)), f"replay-{uuid.uuid4().hex[:8]}"
        routes = tuple(
            TopicRoute(
                source=old.name,
                source_id=old.id,
                target=new.name,
                target_id=new.id,
                positions=old.name,
                max_batch_bytes=MAX_BATCH,
            )
            for old, new in pairs
        )
        slices = tuple(
            Slice(topic=topic, partition=number, start=0, end=end, shard=0)
            for topic, count in enumerate(shape)
            for number in range(count)
        )
        async with servers.connect() as admin:
            await commit_positions(admin, name, {TopicPartition(sources[s.topic].name, s.partition): 0 for s in slices})
        access = servers.plain.access
        with start_replay_worker(
            write_replay_files(
                servers,
                Assignment(
                    name=name,
                    source=access,
                    target=access,
                    group=name,
                    transactional_id_prefix=name,
                    routes=routes,
                    slices=slices,
                ),
            )
        ) as worker:
            cost = await worker.finish()
        require_count("the replay", sum([await count_records(servers, topic) for topic in targets]), len(slices) * end)
    return cost


@dataclass(frozen=True)
class _DistantRestores:
    """Generates archives, and restores them through the relay."""

    servers: ArchiveServers
    kubeconfig: Path
    relay: CountingRelay
    partitions: int
    tell: Callable[[str], None]

    @asynccontextmanager
    async def make_history(
        self, commits: int, *, is_compacted: bool
    ) -> AsyncIterator[tuple[QuietHistory, BucketAddress]]:
        """An empty archive that will get up to so many commits, and its address behind the relay."""
        with self.servers.make_bucket() as bucket:
            address = self.servers.locate(bucket)
            repository = await ArchiveRepository.create(open_store(address), make_root_key())
            await repository.catalog.amend(NewTimeline(1, KAFKA_ID))
            topics = self.partitions // PARTITIONS_OF_A_TOPIC
            history = QuietHistory(repository, topics, commits, is_compacted=is_compacted)
            yield history, replace(address, endpoint=f"http://127.0.0.1:{self.relay.port}")

    async def restore(
        self, history: QuietHistory, address: BucketAddress, commits: int, copied: int, code: str = CURRENT
    ) -> dict[str, Any]:
        """Restore the newest point, which has so many ``commits`` after a full copy of so many batches."""
        servers = self.servers
        names = list(history.names.values())
        self.relay.requests.clear()
        async with (
            restore_by_operator(servers, self.kubeconfig, address, names, code) as restored,
            servers.connect() as admin,
        ):
            found = [await count_records(servers, one) for one in (await admin.describe_topics(names)).values()]
            require_count("the restore", sum(found), restored.records)
            if history.is_compacted:
                _require_table(servers, history, names[-1])
            else:
                require_count("the restore", sum(found), len(history.places) * len(history.batches) * RECORDS)
        requests = len(self.relay.requests)
        self.tell(f"  {code}: {commits} commits after a copy of {copied} batches: {restored}, {requests} requests")
        return {"commits": commits, "copied": copied, "requests": requests, **asdict(restored)}

    async def compare(self, history: QuietHistory, address: BucketAddress, commits: int, copied: int) -> dict[str, Any]:
        """Take turns with the previous release. Returns the current code's median run, with all in ``comparison``."""
        restores: dict[str, list[dict[str, Any]]] = {PREVIOUS: [], CURRENT: []}
        for code in take_turns(list(restores), ROUNDS):
            restores[code].append(await self.restore(history, address, commits, copied, code))
        runs = {code: [one["worker"] | {"seconds": one["seconds"]} for one in of] for code, of in restores.items()}
        middle = sorted(restores[CURRENT], key=lambda one: one["seconds"])[ROUNDS // 2]
        return middle | {"comparison": ReleaseComparison(release=PREVIOUS, runs=runs).as_json()}


def _require_table(servers: ArchiveServers, history: QuietHistory, topic: str) -> None:
    """Check that each partition of a topic has the last value of each key."""
    records = parse_batches(b"".join(history.batches[-TABLE_BATCHES:]))
    expected = {(number, record.key): record.value for number in range(PARTITIONS_OF_A_TOPIC) for record in records}
    found = read_in_batches({"bootstrap.servers": servers.plain.bootstrap}, topic)
    if {(one.partition(), one.key()): one.value() for messages in found for one in messages} != expected:
        raise RuntimeError(f"the restored topic {topic} has other keys or values than the lost one had")


async def _measure_compacted(bench: _DistantRestores, sizes: Sequence[int], worst: WorstMoment) -> list[dict[str, Any]]:
    """Restore the worst moment at each size. The copy shrinks with the history, but has the whole table."""
    restores = []
    async with bench.make_history(1 + COPY_COMMITS + sum(sizes), is_compacted=True) as (history, address):
        copies = [TABLE_BATCHES + commits * worst.copied // worst.commits for commits in sizes]
        await history.catch_up(max(copies[0], copies[1] - sizes[0]))
        await history.copy_fully(TABLE_BATCHES)
        for commits, copied in zip(sizes, copies, strict=True):
            await history.copy_fully(copied)
            await history.grow(commits - COPY_COMMITS)
            if commits == sizes[0]:
                restores.append(await bench.compare(history, address, commits, copied))
            else:
                restores.append(await bench.restore(history, address, commits, copied))
    return restores


async def _measure_kept_for_ever(
    bench: _DistantRestores, sizes: Sequence[int]
) -> tuple[list[dict[str, Any]], ProgramCost]:
    """Restore both sizes after a small copy, and the first size after a large one. Also replay the first's records."""
    short, long = sizes
    async with bench.make_history(1 + COPY_COMMITS + sum(sizes), is_compacted=False) as (history, address):
        await history.catch_up(1)
        await history.copy_fully(1)
        copied = len(history.batches)
        await history.copy_fully(copied)
        await history.grow(short - COPY_COMMITS)
        replay = await _measure_replay(bench.servers, history)
        bench.tell(f"  replay of {len(history.batches)} batches: {replay}")
        restores = [await bench.compare(history, address, short, copied)]
        await history.grow(long - short)
        restores.append(await bench.restore(history, address, long, copied))
        copied = len(history.batches)
        await history.copy_fully(copied)
        await history.grow(short - COPY_COMMITS)
        restores.append(await bench.restore(history, address, short, copied))
    return restores, replay


async def _measure(bench: _DistantRestores, sizes: Sequence[int], worst: Mapping[str, WorstMoment]) -> dict[str, Any]:
    compacted = await _measure_compacted(bench, sizes, worst["compacted"])
    for_ever, replay = await _measure_kept_for_ever(bench, sizes)
    workers = [restore.pop("worker") for restore in (*for_ever, *compacted)]
    comparisons = {"history": for_ever[0].pop("comparison"), "compacted": compacted[0].pop("comparison")}
    return {
        "partitions": bench.partitions,
        "worst": {kind: moment._asdict() for kind, moment in worst.items()},
        "restores": for_ever[:2],
        "after_large_copy": for_ever[2],
        "compacted": compacted,
        "comparisons": comparisons,
        "costs": {"replay": [asdict(replay)], "restore": workers},
    }


def measure_aged_restore(
    servers: ArchiveServers, partitions: int, commits: Sequence[int], tell: Callable[[str], None]
) -> dict[str, Any]:
    """Restore compacted topics, and topics that are kept for ever, at two numbers of ``commits`` after a full copy."""
    worst = {"compacted": find_worst_moment(is_compacted=True), "for_ever": find_worst_moment(is_compacted=False)}
    tell(f"  worst moments: {worst}")
    with (
        start_api_server(servers) as kubeconfig,
        CountingRelay(free_port(), urlsplit(servers.s3.endpoint).port or 80, LATENCY_SECONDS) as relay,
    ):
        return asyncio.run(_measure(_DistantRestores(servers, kubeconfig, relay, partitions, tell), commits, worst))
