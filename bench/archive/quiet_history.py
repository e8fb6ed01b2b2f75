"""An archive of many quiet partitions, generated with the writer's own packs and commits."""

import random
from collections.abc import Mapping, Sequence
from typing import Final

from bench.archive.following import PARTITIONS_OF_A_TOPIC
from harness.simulation.archive_builder import ArchivedRecord, make_batch
from sluice.archive.format.chain import FAN_OUT
from sluice.archive.format.packs import PackBuilder
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import read_clock_ms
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
from sluice.worker.archiver.batches import CHUNK_BYTES

COMMIT_MS: Final = 10_000
RECORDS: Final = 3
"""The number of records in each partition and commit. They form one batch."""
KAFKA_ID: Final = "generated"
TABLE_BATCHES: Final = 30
"""The records of a compacted partition repeat their keys after so many batches."""
COPY_COMMITS: Final = 10
"""A round of full copies is spread over so many commits."""
_RECORD_BYTES: Final = 200


def make_quiet_batch(number: int, time_ms: int, *, with_keys: bool) -> bytes:
    """The batch with this number, from 0, which is the same in all partitions."""
    chance = random.Random(number)  # noqa: S311 - only filling
    records = []
    for offset in range(number * RECORDS, (number + 1) * RECORDS):
        key = b"key-%04d" % (offset % (TABLE_BATCHES * RECORDS)) if with_keys else None
        records.append(ArchivedRecord(key, chance.randbytes(_RECORD_BYTES), time_ms, (), offset))
    return make_batch(records)


class QuietHistory:
    """Each partition gets one small batch in each commit, and a group stands in the middle of each.

    ``batches`` are those of one partition so far. ``commits`` is an upper bound, so that no time lies in the future.
    """

    def __init__(self, repository: ArchiveRepository, topics: int, commits: int, *, is_compacted: bool) -> None:
        self._repository = repository
        self.is_compacted = is_compacted
        self.names = {f"{number:021}A": f"quiet-{number}" for number in range(1, topics + 1)}
        self.places = [PartitionId(topic, number) for topic in self.names for number in range(PARTITIONS_OF_A_TOPIC)]
        self.batches: list[bytes] = []
        self._time_ms = read_clock_ms() - commits * COMMIT_MS
        self._head = ArchiveCommit(number=0, previous="", writer="generator", time_ms=0, timeline=1, kafka_id=KAFKA_ID)
        self._keys: dict[str, tuple[KeyId, bytes]] = {}
        self._day = ""
        self._pack: PackBuilder | None = None
        self._bytes_in_kafka = 0

    async def catch_up(self, batches: int) -> None:
        """Add so many batches in one commit, as a writer does with a backlog."""
        await self._commit(batches, {})

    async def copy_fully(self, kept: int) -> None:
        """Add a round of full copies of the ``kept`` newest batches. New batches arrive in its `COPY_COMMITS`."""
        numbers = range(max(0, len(self.batches) - kept), len(self.batches))
        self._bytes_in_kafka = sum(len(self.batches[number]) for number in numbers)
        for turn in range(COPY_COMMITS):
            await self._commit(1, dict.fromkeys(self.places[turn::COPY_COMMITS], numbers))

    async def grow(self, commits: int) -> None:
        """Add so many commits, and the summaries that the operator would add."""
        for _ in range(commits):
            await self._commit(1, {})
        await self._repository.catalog.refresh()
        while await self._repository.catalog.summarize(FAN_OUT) == FAN_OUT:
            pass

    async def _commit(self, batches: int, copies: Mapping[PartitionId, range]) -> None:
        self._time_ms += COMMIT_MS
        if (day := format_key_day(self._time_ms)) != self._day:
            keys = await self._repository.keyrings.ensure(self.names, [day])
            self._keys = {key_id.topic_id: (key_id, key) for key_id, key in keys.items()}
            self._day = day
        new = range(len(self.batches), len(self.batches) + batches)
        self.batches += (make_quiet_batch(number, self._time_ms, with_keys=self.is_compacted) for number in new)
        chunks = await self._upload(dict.fromkeys(self.places, new), base=False)
        chunks += await self._upload(copies, base=True)
        end = len(self.batches) * RECORDS
        number = self._head.number + 1
        commit = ArchiveCommit(
            number=number,
            previous=self._head.digest,
            writer="generator",
            time_ms=self._time_ms,
            timeline=1,
            kafka_id=KAFKA_ID,
            names=self.names,
            positions=dict.fromkeys(self.places, ArchivePosition(end, 0, caught_up_ms=self._time_ms)),
            chunks=chunks,
            point=RestorePoint(
                time_ms=self._time_ms,
                topics=self._describe(end),
                groups={"reader": dict.fromkeys(self.places, end // 2)},
            ),
            point_commit=number,
        )
        self._head = await self._repository.catalog.commit_chain.append(commit)

    def _describe(self, end: int) -> Sequence[TopicAtPoint]:
        config = {"cleanup.policy": "compact"} if self.is_compacted else {"retention.ms": "-1"}
        starts = [0] * PARTITIONS_OF_A_TOPIC
        ends = [end] * PARTITIONS_OF_A_TOPIC
        sizes = [self._bytes_in_kafka] * PARTITIONS_OF_A_TOPIC if self.is_compacted and self._bytes_in_kafka else []
        return [
            TopicAtPoint(topic_id=id_, name=name, replicas=1, config=config, starts=starts, ends=ends, sizes=sizes)
            for id_, name in self.names.items()
        ]

    async def _upload(self, wanted: Mapping[PartitionId, range], *, base: bool) -> list[Chunk]:
        """Store batches by their numbers. A base begins at offset 0, even if compaction has removed the first ones."""
        chunks: list[Chunk] = []
        step = CHUNK_BYTES // len(self.batches[0])
        pack = PackBuilder(self._repository.identity.archive_id, self._day, self._pack)
        for place, numbers in wanted.items():
            for start in numbers[::step]:
                batches = self.batches[start : min(start + step, numbers.stop)]
                pack.add(
                    batches,
                    *self._keys[place.topic_id],
                    place=place,
                    first=0 if base and start == numbers.start else start * RECORDS,
                    end=(start + len(batches)) * RECORDS,
                    records=len(batches) * RECORDS,
                    min_ms=self._time_ms,
                    max_ms=self._time_ms,
                    epoch=0,
                    base=base,
                )
                if pack.full:
                    chunks += await pack.upload(self._repository.store)
                    pack = PackBuilder(self._repository.identity.archive_id, self._day, pack)
        if len(pack):
            chunks += await pack.upload(self._repository.store)
        self._pack = pack
        return chunks
