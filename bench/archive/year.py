"""The part ``year``: the operator plans one hour's replay from a year of history, and grants it to the workers.

The archive has a commit every ten seconds, each with a restore point and a chunk for each of 1,000 partitions. It has
no gaps, erasures or repeated full copies. The replay reads one topic with ten partitions, and its range includes a
second hour to catch late records. Kubernetes and Kafka are the simulation's test doubles.

A year has over three million commits, so a first pass generates only the objects that planning reads, and stores them
in SeaweedFS. Each measured pass is a new process, with a new reconciler and an empty cache. Two different hours are
planned, each with the bucket's own latency and with `LATENCY_SECONDS` more. The current code and the previous release
then take turns planning the older hour, without added latency, and their CPU times are compared.
These plans set ``readToEnd: false``. ``to_end`` is the cost of the older hour's plan and first grant without that.
"""

import asyncio
import hashlib
import json
import re
import sys
from asyncio.subprocess import PIPE
from dataclasses import asdict, replace
from typing import Any, Final, cast

from bench.archive.scene import ArchiveServers
from bench.archive.year_plan import PARTITIONS, PlanningTask
from bench.earlier_release import CURRENT, compare_with_release, make_environment
from harness.scenarios.releases import PREVIOUS
from harness.simulation.archive_builder import ArchivedRecord, make_batch
from harness.simulation.bucket import make_root_key
from sluice.archive.format.chain import FAN_OUT, commit_name, digest_of, summary_name
from sluice.archive.format.documents import encode_commit
from sluice.archive.format.packs import PackBuilder
from sluice.archive.format.summaries import ArchivedTopic, ChunkRun, CommitSummary, PartitionSummary, encode_summary
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import DAY_MS, HOUR_MS, BucketAddress, open_store, read_clock_ms
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, KeyId, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.writer_full_copy_decisions import format_key_day

LATENCY_SECONDS: Final = 0.02
"""Added to each request, for a bucket in a cloud."""
_COMMIT_MS: Final = 10_000
_RECORDS: Final = 10
"""The number of records in each partition and commit. They are one second apart."""
_VALUE: Final = b'{"filling":"%b"}' % (b"x" * 986)
_KAFKA_ID: Final = "generated"
_DAYS_AGO: Final = (300, 20)


class GeneratedYear:
    """The commits and summaries of a year that ends now. Only the first topic's chunks have a pack."""

    def __init__(self, repository: ArchiveRepository, topics: int) -> None:
        self._repository, self._objects = repository, repository.catalog.commit_chain.objects
        self.names = {_make_digest(-number)[:22]: f"topic-{number}" for number in range(topics)}
        self._places = [PartitionId(topic_id, number) for topic_id in self.names for number in range(PARTITIONS)]
        self._last = 365 * DAY_MS // _COMMIT_MS + FAN_OUT // 2
        self._begin_ms = read_clock_ms() // HOUR_MS * HOUR_MS - self._last * _COMMIT_MS
        self._made: set[str] = set()
        self._making = asyncio.Lock()

    async def create_first_objects(self) -> None:
        """Store all keys, and the commits after the last summary, whose hashes readers check."""
        days = {self._find_day(number) for number in (*range(1, self._last, 1000), self._last)}
        await self._repository.keyrings.ensure(self.names, days)
        summarized = self._last - self._last % FAN_OUT
        previous = _make_digest(summarized)
        for number in range(summarized + 1, self._last + 1):
            previous = await self._create_commit(number, previous)

    async def create_object(self, name: str) -> None:
        """Store a commit or summary, if the year has one of this name."""
        found = re.fullmatch(r"(?:commits|summaries/(\d))/(\d{20})", name)
        async with self._making:
            if found is None or name in self._made or (last := int(found[2])) > self._last:
                return
            self._made.add(name)
            if found[1] is None:
                await self._create_commit(last, _make_digest(last - 1))
            else:
                await self._create_summary(int(found[1]), last)

    def find_offset(self, time_ms: int) -> int:
        """The offset of each partition's record of this time."""
        return (time_ms - self._begin_ms) // 1000

    def _find_time(self, number: int) -> int:
        return self._begin_ms + number * _COMMIT_MS

    def _find_day(self, number: int) -> str:
        return format_key_day(self._find_time(number))

    async def _create_commit(self, number: int, previous: str) -> str:
        first, end, since = (number - 1) * _RECORDS, number * _RECORDS, self._find_time(number - 1)
        day, now = self._find_day(number), self._find_time(number)
        key_id = KeyId(self._places[0].topic_id, day)
        key = (await self._repository.keyrings.get([key_id]))[key_id]
        records = [ArchivedRecord(b"key", _VALUE, since + 1000 * n, offset=first + n) for n in range(_RECORDS)]
        batches, pack = [make_batch(records)], PackBuilder(self._repository.identity.archive_id, day)
        for place in self._places[:PARTITIONS]:
            times = {"records": _RECORDS, "min_ms": since, "max_ms": now - 1000, "epoch": 0}
            pack.add(batches, key_id, key, place=place, first=first, end=end, base=False, **times)
        chunks = await pack.upload(self._repository.store)
        like = chunks[0]
        chunks += [
            like._replace(place=place, key=KeyId(place.topic_id, day), at=index * like.size)
            for index, place in enumerate(self._places[PARTITIONS:], PARTITIONS)
        ]
        starts, ends = [0] * PARTITIONS, [end] * PARTITIONS
        topics = [
            TopicAtPoint(topic_id=topic_id, name=name, replicas=3, config={}, starts=starts, ends=ends)
            for topic_id, name in self.names.items()
        ]
        groups = {name: {PartitionId(t, n): first for n in range(PARTITIONS)} for t, name in self.names.items()}
        commit = ArchiveCommit(
            number=number,
            previous=previous,
            writer="generator",
            time_ms=now,
            timeline=1,
            kafka_id=_KAFKA_ID,
            names=self.names,
            positions=dict.fromkeys(self._places, ArchivePosition(end, 0, caught_up_ms=now)),
            chunks=chunks,
            point=RestorePoint(time_ms=now, topics=topics, groups=groups),
            point_commit=number,
        )
        self._made.add(commit_name(number))
        return digest_of(await self._objects.create(commit_name(number), encode_commit(commit)))

    async def _create_summary(self, level: int, last: int) -> None:
        before = last - FAN_OUT**level
        first_ms, last_ms, records = self._find_time(before + 1), self._find_time(last), (last - before) * _RECORDS
        amounts = records, records * len(_VALUE), self._find_time(before), last_ms - 1000
        run = ChunkRun(before * _RECORDS, last * _RECORDS, 0, before + 1, last, *amounts)
        days = self._find_day(before + 1), self._find_day(last)
        topics = {
            topic_id: ArchivedTopic(topic_id, name, PARTITIONS, 1, before + 1, last, first_ms, last_ms, *days)
            for topic_id, name in self.names.items()
        }
        partitions = dict.fromkeys(self._places, PartitionSummary(run.end, 0, -1, (run,)))
        summary = CommitSummary(
            last=last,
            previous=_make_digest(before),
            digest=_make_digest(last),
            latest_ms=last_ms,
            point_ms=first_ms,
            topics=topics,
            partitions=partitions,
        )
        await self._objects.create(summary_name(level, last), encode_summary(summary))


def _make_digest(number: int) -> str:
    return hashlib.sha256(b"%d" % number).hexdigest()


async def _plan_in_process(code: str, task: PlanningTask, year: GeneratedYear) -> dict[str, float]:
    """Run `bench.archive.year_plan` with this code, and generate the objects that it announces."""
    command = [sys.executable, "-m", "bench.archive.year_plan", json.dumps(asdict(task))]
    process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, env=make_environment(code))
    names, answers = cast("asyncio.StreamReader", process.stdout), cast("asyncio.StreamWriter", process.stdin)
    while (line := (await names.readline()).decode()) and not line.startswith("{"):
        await year.create_object(line.strip())
        answers.write(b"\n")
    if await process.wait():
        raise RuntimeError(f"planning has failed with the code of {code}")
    return dict(json.loads(line))


def _make_task(address: BucketAddress, year: GeneratedYear, days_ago: int) -> PlanningTask:
    since_ms = read_clock_ms() // HOUR_MS * HOUR_MS - days_ago * DAY_MS + 3000
    return PlanningTask(
        url=address.url,
        endpoint=address.endpoint,
        region=address.region,
        credentials=dict(address.credentials),
        since_ms=since_ms,
        first_offset=year.find_offset(since_ms),
    )


async def _generate_year(address: BucketAddress, partitions: int) -> GeneratedYear:
    repository = await ArchiveRepository.create(open_store(address), make_root_key())
    await repository.catalog.amend(NewTimeline(1, _KAFKA_ID))
    year = GeneratedYear(repository, partitions // PARTITIONS)
    await year.create_first_objects()
    return year


def measure_year(servers: ArchiveServers, partitions: int) -> dict[str, Any]:
    """The costs of the current code's plans, and the comparison with the previous release, as JSON."""
    with servers.make_bucket() as bucket, asyncio.Runner() as runner:
        address = servers.locate(bucket)
        year = runner.run(_generate_year(address, partitions))
        tasks = {days_ago: _make_task(address, year, days_ago) for days_ago in _DAYS_AGO}

        def plan(code: str, task: PlanningTask) -> dict[str, float]:
            return runner.run(_plan_in_process(code, task, year))

        plans = []
        for days_ago, task in tasks.items():
            plan(CURRENT, replace(task, announces_reads=True))
            for latency in (0.0, LATENCY_SECONDS):
                cost = plan(CURRENT, replace(task, added_latency_s=latency))
                plans.append({"days_ago": days_ago, "added_latency_s": latency, **cost})
        oldest = tasks[max(tasks)]
        plan(CURRENT, replace(oldest, reads_to_end=True, announces_reads=True))
        to_end = plan(CURRENT, replace(oldest, reads_to_end=True))
        plan(PREVIOUS, replace(oldest, announces_reads=True))
        comparison = compare_with_release(lambda code: plan(code, oldest))
    return {"partitions": partitions, "plans": plans, "to_end": to_end, "comparison": comparison.as_json()}
