"""Fills a bucket with 30 days of commits, as a writer and the operator would have left them."""

import asyncio
import hashlib
import os
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import replace
from typing import Final

from harness.simulation.archive_builder import ArchivedRecord, make_batch
from harness.simulation.bucket import make_root_key
from sluice.archive.format.chain import FAN_OUT, commit_name, digest_of, summary_name
from sluice.archive.format.documents import encode_commit
from sluice.archive.format.packs import PackBuilder
from sluice.archive.format.summaries import CommitSummary, encode_summary, summarize_commit
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import (
    DAY_MS,
    HOUR_MS,
    BucketAddress,
    BucketLock,
    ObjectStore,
    open_store,
    read_clock_ms,
)
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import (
    ArchiveCommit,
    ArchivePosition,
    Chunk,
    KeyId,
    PartitionId,
    RestorePoint,
    TopicAtPoint,
)
from sluice.plan.archive.writer_full_copy_decisions import format_key_day

DAYS: Final = 30
KEEP_DAYS: Final = 29
LOCK: Final = BucketLock("Compliance", KEEP_DAYS * DAY_MS)
TOPICS: Final = ("held", "replayed")
PARTITIONS: Final = 2
_BUSY_DAYS: Final = 2
"""The oldest days, which are deleted and locked, have a pack for each commit."""
_QUIET_COMMITS_FOR_A_PACK: Final = 30
_UPLOADS: Final = 4


class FilledMonth:
    """An archive whose last commit is from now. Each pack has one record of each partition.

    Attributes:
        leftover_day: a day that has only packs. Its commits were deleted two days ago, as in any archive of this age.
        packs: the name of each commit's pack, if it has one, in the oldest days.
        quiet_pack_ms: the time between two packs in the later days.
    """

    def __init__(self, repository: ArchiveRepository, address: BucketAddress, kafka_id: str, commits: int) -> None:
        self.repository, self._kafka_id = repository, kafka_id
        self.commits, self.objects = commits, 0
        self.packs: dict[int, str] = {}
        self._interval_ms = DAYS * DAY_MS // commits
        self.quiet_pack_ms = self._interval_ms * _QUIET_COMMITS_FOR_A_PACK
        self.begin_ms = read_clock_ms() - commits * self._interval_ms
        self.leftover_day = format_key_day(self.begin_ms - DAY_MS)
        self._names = {hashlib.sha256(name.encode()).hexdigest()[:21] + "A": name for name in TOPICS}
        self._places = [PartitionId(topic_id, number) for topic_id in self._names for number in range(PARTITIONS)]
        self._keys: dict[KeyId, bytes] = {}
        self._written_ms = self.begin_ms
        self._locking, self._plain = open_store(address, LOCK, clock=lambda: self._written_ms), open_store(address)
        self._builders: list[PackBuilder | None] = [None] * _UPLOADS
        self._head: ArchiveCommit | None = None
        self._end = 0
        self._times: list[int] = []
        self._blocks: dict[int, CommitSummary] = {}

    @classmethod
    async def create(cls, address: BucketAddress, kafka_id: str, commits: int) -> FilledMonth:
        """Store so many commits at even intervals, with their packs and summaries."""
        repository = await ArchiveRepository.create(open_store(address, LOCK), make_root_key())
        await repository.catalog.amend(NewTimeline(1, kafka_id))
        month = cls(repository, address, kafka_id, commits)
        await month._fill()
        return month

    def find_offset(self, time_ms: int) -> int:
        """The offset of each partition's first record at or after this time."""
        return sum(time < time_ms for time in self._times)

    async def keep_writing(self) -> None:
        """Add a commit without records every ten seconds, as the writer of quiet topics does."""
        while True:
            self._written_ms = now = read_clock_ms()
            await self._upload(self._seal_commit(now, []), 0)
            await asyncio.sleep(10)

    async def _fill(self) -> None:
        days = [format_key_day(self.begin_ms + day * DAY_MS) for day in range(DAYS + 1)]
        self._keys = await self.repository.keyrings.ensure(self._names, days)
        leftovers = (f"packs/{self.leftover_day}/{os.urandom(16).hex()}" for _ in range(self.commits // DAYS))
        await _work_off(((name, os.urandom(500)) for name in leftovers), self._upload)
        for first in range(1, self.commits + 1, FAN_OUT):
            await self._fill_block(range(first, min(first + FAN_OUT, self.commits + 1)))

    async def _fill_block(self, numbers: range) -> None:
        times = {number: self.begin_ms + number * self._interval_ms for number in numbers}
        self._written_ms = times[numbers[0]]
        busy_until = self.begin_ms + _BUSY_DAYS * DAY_MS
        with_pack = [n for n in numbers if times[n] <= busy_until or n % _QUIET_COMMITS_FOR_A_PACK == 0]
        chunks: dict[int, list[Chunk]] = {}

        async def write_pack(offset_and_number: tuple[int, int], lane: int) -> None:
            offset, number = offset_and_number
            chunks[number] = await self._write_pack(offset, times[number], lane)
            if times[number] <= busy_until:
                self.packs[number] = chunks[number][0].pack.name

        await _work_off(enumerate(with_pack, self._end), write_pack)
        sealed = []
        for number in numbers:
            sealed.append(self._seal_commit(times[number], chunks.get(number, [])))
            sealed += self._seal_summaries()
        await _work_off(sealed, self._upload)

    def _choose_store(self) -> ObjectStore:
        """Each object has the lock that it got when it was written, unless that has ended or is about to."""
        return self._locking if LOCK.compute_end(self._written_ms) > read_clock_ms() + 3 * HOUR_MS else self._plain

    async def _upload(self, name_and_data: tuple[str, bytes], _: int) -> None:
        await self._choose_store().create(*name_and_data)
        self.objects += 1

    async def _write_pack(self, offset: int, time_ms: int, lane: int) -> list[Chunk]:
        day = format_key_day(time_ms)
        pack = self._builders[lane] = PackBuilder(self.repository.identity.archive_id, day, self._builders[lane])
        batch = make_batch([ArchivedRecord(b"key", b"x" * 100, time_ms, offset=offset)])
        facts = {"first": offset, "end": offset + 1, "records": 1, "min_ms": time_ms, "max_ms": time_ms, "epoch": 0}
        for place in self._places:
            key_id = KeyId(place.topic_id, day)
            pack.add([batch], key_id, self._keys[key_id], place=place, base=False, **facts)
        self.objects += 1
        return await pack.upload(self._choose_store())

    def _seal_commit(self, time_ms: int, chunks: Sequence[Chunk]) -> tuple[str, bytes]:
        """The next commit. Kafka has only the records of its pack, so no restore point needs an older commit."""
        start, number = self._end, self._head.number + 1 if self._head else 1
        if chunks:
            self._end += 1
            self._times.append(time_ms)
        starts, ends = [start] * PARTITIONS, [self._end] * PARTITIONS
        topics = [
            TopicAtPoint(topic_id=topic_id, name=name, replicas=1, config={}, starts=starts, ends=ends)
            for topic_id, name in self._names.items()
        ]
        commit = ArchiveCommit(
            number=number,
            previous=self._head.digest if self._head else "",
            writer="generator",
            time_ms=time_ms,
            timeline=1,
            kafka_id=self._kafka_id,
            names=self._names,
            positions=dict.fromkeys(self._places, ArchivePosition(self._end, 0, caught_up_ms=time_ms)),
            chunks=chunks,
            point=RestorePoint(time_ms=time_ms, topics=topics, groups={}),
            point_commit=number,
        )
        data = self.repository.catalog.commit_chain.objects.seal(commit_name(number), encode_commit(commit))
        self._head = replace(commit, digest=digest_of(data))
        return commit_name(number), data

    def _seal_summaries(self) -> list[tuple[str, bytes]]:
        """The summaries that the last commit completes."""
        assert self._head is not None
        sealed, part, level = list[tuple[str, bytes]](), summarize_commit(self._head), 1
        while True:
            self._blocks.setdefault(level, CommitSummary()).add(part)
            if part.last % FAN_OUT**level:
                return sealed
            part, name = self._blocks.pop(level), summary_name(level, part.last)
            sealed.append((name, self.repository.catalog.commit_chain.objects.seal(name, encode_summary(part))))
            level += 1


async def _work_off[T](items: Iterable[T], work: Callable[[T, int], Awaitable[None]]) -> None:
    """Do the work for each item, a few at once. It also gets the number of the task that does it."""
    left = iter(items)

    async def take_turns(lane: int) -> None:
        for item in left:
            await work(item, lane)

    await run_concurrently(*map(take_turns, range(_UPLOADS)))
