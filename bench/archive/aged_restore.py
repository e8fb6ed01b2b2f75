"""The restore of many quiet partitions with a long history, from a distant bucket, against a replay from Kafka."""

from __future__ import annotations

import asyncio
import random
import uuid
from collections.abc import Callable, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from bench.archive.copies import count_records
from bench.archive.following import PARTITIONS_OF_A_TOPIC
from bench.archive.operated_restore import restore_by_operator, start_api_server
from bench.archive.programs import ProgramCost
from bench.archive.scene import ArchiveServers, require_count, start_replay_worker, write_replay_files
from bench.archive.year import LATENCY_SECONDS
from bench.replay.inputs import MAX_BATCH
from sluice.archive.chain import FAN_OUT
from sluice.archive.packs import PackBuilder
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store import open_store, read_clock_ms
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
from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.plan.kafka_types import TopicDescription, TopicPartition, kafka_uuid
from sluice.worker.assignment import Assignment, Slice, TopicRoute
from tests.simulation.bucket import make_root_key
from tests.support.archives import ArchivedRecord, make_batch
from tests.support.processes import free_port
from tests.support.relay import Relay

_COMMIT_MS: Final = 10_000
_RECORDS: Final = 3
"""Of each partition in each commit, in one batch."""
_RECORD_BYTES: Final = 200
_KAFKA_ID: Final = "generated"


class DistantRelay(Relay):
    """Holds each HTTP request for `LATENCY_SECONDS`. ``requests`` counts them."""

    requests = 0

    async def _converse(
        self,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        back: asyncio.StreamReader,
        forth: asyncio.StreamWriter,
    ) -> None:
        async def pass_requests() -> None:
            while data := await reader.read(65536):
                if data.startswith((b"GET ", b"HEAD ", b"PUT ", b"POST ", b"DELETE ")):
                    self.requests += 1
                    await asyncio.sleep(LATENCY_SECONDS)
                forth.write(data)
            raise ConnectionResetError("the client has closed")

        await asyncio.gather(pass_requests(), self._pump(back, writer))


class QuietHistory:
    """An archive in which each partition gets one small batch in each commit, by the writer's own packs and commits."""

    def __init__(self, repository: ArchiveRepository, topics: int, commits: int) -> None:
        self._repository = repository
        self.names = {f"{number:021}A": f"quiet-{number}" for number in range(1, topics + 1)}
        self._places = [PartitionId(topic, number) for topic in self.names for number in range(PARTITIONS_OF_A_TOPIC)]
        self._begin_ms = read_clock_ms() - commits * _COMMIT_MS
        self._head = ArchiveCommit(0, "", "generator", 0, 1, _KAFKA_ID)

    def make_batch(self, number: int, first: int) -> bytes:
        """The batch that all partitions get in a commit, from the offset ``first`` on."""
        chance, time_ms = random.Random(number), self._begin_ms + number * _COMMIT_MS  # noqa: S311 - only filling
        values = (chance.randbytes(_RECORD_BYTES) for _ in range(_RECORDS))
        return make_batch([ArchivedRecord(None, value, time_ms, (), first + n) for n, value in enumerate(values)])

    async def grow(self, commits: int) -> None:
        """Add commits up to this number, each with a restore point, and the summaries that the operator would add."""
        repository, pack, day = self._repository, None, ""
        for number in range(self._head.number + 1, commits + 1):
            first, end, time_ms = (number - 1) * _RECORDS, number * _RECORDS, self._begin_ms + number * _COMMIT_MS
            if day != (day := format_key_day(time_ms)):
                keys = {key[0].topic_id: key for key in (await repository.keyrings.ensure(self.names, [day])).items()}
            pack, batches = PackBuilder(repository.identity.archive_id, day, pack), [self.make_batch(number, first)]
            for place in self._places:
                times, (key_id, key) = {"min_ms": time_ms, "max_ms": time_ms, "epoch": 0}, keys[place.topic_id]
                pack.add(
                    batches,
                    key_id,
                    key,
                    place=place,
                    first=first,
                    end=end,
                    records=_RECORDS,
                    base=False,
                    **times,
                )
            bounds = [0] * PARTITIONS_OF_A_TOPIC, [end] * PARTITIONS_OF_A_TOPIC
            topics = [TopicAtPoint(id_, name, 1, {"retention.ms": "-1"}, *bounds) for id_, name in self.names.items()]
            middle = dict.fromkeys(self._places, end // 2)
            commit = ArchiveCommit(
                *(number, self._head.digest, "generator", time_ms, 1, _KAFKA_ID, self.names),
                positions=dict.fromkeys(self._places, ArchivePosition(end, 0, caught_up_ms=time_ms)),
                chunks=await pack.upload(repository.store),
                point=RestorePoint(time_ms, topics, {"reader": middle}),
                point_commit=number,
            )
            self._head = await repository.catalog.commit_chain.append(commit)
        await repository.catalog.refresh()
        while await repository.catalog.summarize(FAN_OUT) == FAN_OUT:
            pass


async def _fill_kafka(
    servers: ArchiveServers, topics: Sequence[TopicDescription], history: QuietHistory, commits: int
) -> None:
    """Write the batches of the history's first commits, by one request for each commit."""
    async with servers.connect() as admin, connect_to_topic(admin, topics[0].name, topics[0].id) as cluster:
        broker = await cluster.broker(cluster.leader(TopicPartition(topics[0].name, 0)), "fill")
        for number in range(1, commits + 1):
            batch = memoryview(history.make_batch(number, 0))
            batches = [BatchToSend(partition, batch) for partition in range(PARTITIONS_OF_A_TOPIC)]
            request = produce_request(PRODUCE_BY_ID, None, [(kafka_uuid(t.id), batches) for t in topics], 60_000)
            answer = await broker.send(PRODUCE, PRODUCE_BY_ID, request, 2 * REQUEST_SECONDS)
            for part in read_produce_response(answer, PRODUCE_BY_ID)[1]:
                check_error_code(part.error, "filling the source", part.message)


async def _measure_replay(servers: ArchiveServers, history: QuietHistory, commits: int) -> ProgramCost:
    shape, end = [PARTITIONS_OF_A_TOPIC] * len(history.names), commits * _RECORDS
    async with servers.make_topics(*shape) as sources, servers.make_topics(*shape) as targets:
        await _fill_kafka(servers, sources, history, commits)
        pairs, name = list(zip(sources, targets, strict=True)), f"replay-{uuid.uuid4().hex[:8]}"
        routes = tuple(TopicRoute(old.name, old.id, new.name, new.id, old.name, MAX_BATCH) for old, new in pairs)
        slices = tuple(Slice(topic, number, 0, end, 0) for topic, count in enumerate(shape) for number in range(count))
        async with servers.connect() as admin:
            await commit_positions(admin, name, {TopicPartition(sources[s.topic].name, s.partition): 0 for s in slices})
        access = servers.plain.access
        with start_replay_worker(
            write_replay_files(servers, Assignment(name, access, access, name, name, routes, slices))
        ) as worker:
            cost = await worker.finish()
        require_count("the replay", sum([await count_records(servers, topic) for topic in targets]), len(slices) * end)
    return cost


async def _measure(
    servers: ArchiveServers,
    kubeconfig: Path,
    relay: DistantRelay,
    partitions: int,
    commits: Sequence[int],
    tell: Callable[[str], None],
) -> dict[str, Any]:
    restores = []
    with servers.make_bucket() as bucket:
        address = servers.locate(bucket)
        repository = await ArchiveRepository.create(open_store(address), make_root_key())
        await repository.catalog.amend(NewTimeline(1, _KAFKA_ID))
        history = QuietHistory(repository, partitions // PARTITIONS_OF_A_TOPIC, commits[-1])
        distant, names = replace(address, endpoint=f"http://127.0.0.1:{relay.port}"), list(history.names.values())
        replay = await _measure_replay(servers, history, commits[0])
        tell(f"  replay of {commits[0]} commits' records: {replay}")
        for count in commits:
            await history.grow(count)
            relay.requests = 0
            async with restore_by_operator(servers, kubeconfig, distant, names) as restored, servers.connect() as admin:
                records = len(names) * PARTITIONS_OF_A_TOPIC * count * _RECORDS
                found = [await count_records(servers, one) for one in (await admin.describe_topics(names)).values()]
                require_count("the restore's status", restored.records, records)
                require_count("the restore", sum(found), records)
            tell(f"  restore of {count} commits: {restored}, {relay.requests} requests")
            restores.append({"commits": count, "requests": relay.requests, **asdict(restored)})
    costs = {"replay": [asdict(replay)], "restore": [restore.pop("worker") for restore in restores]}
    return {"partitions": partitions, "restores": restores, "costs": costs}


def measure_aged_restore(
    servers: ArchiveServers, partitions: int, commits: Sequence[int], tell: Callable[[str], None]
) -> dict[str, Any]:
    """Restore an archive at each of these numbers of ``commits``, and replay the records of the first from Kafka."""
    with (
        start_api_server(servers) as kubeconfig,
        DistantRelay(free_port(), urlsplit(servers.s3.endpoint).port or 80) as relay,
    ):
        return asyncio.run(_measure(servers, kubeconfig, relay, partitions, commits, tell))
