"""The files of an archive's writer as the operator would give them, and a plain reader of what it has written."""

import hashlib
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path

from kafka.record.memory_records import MemoryRecords

from sluice.archive.format.chain import AmendmentChain, CommitChain
from sluice.archive.format.packs import open_chunk
from sluice.archive.store.interface import ObjectStore
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit, Chunk, GapCause, KeyId, PartitionId, RestorePoint
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.worker.archiver.assignment import WriterTopics

ARCHIVE_ID = "a" * 32
INDEX_KEYS = {1: b"i" * 32}
_DAY_MS = 86_400_000


def derive_test_key(key_id: KeyId) -> bytes:
    return hashlib.sha256(repr(key_id).encode()).digest()


async def begin_timeline(store: ObjectStore, number: int, kafka_id: str) -> None:
    chain = AmendmentChain(store, ARCHIVE_ID, INDEX_KEYS)
    await chain.refresh()
    await chain.append(NewTimeline(number, kafka_id))


def write_topics(
    file: Path,
    names: Mapping[str, str],
    in_kafka: Iterable[str] = (),
    *,
    days: int = 8,
    keyless: Iterable[str] = (),
    future_ms: int = 0,
    connect_offsets: Iterable[str] = (),
) -> None:
    """Replace the file of topics at once, as a kubelet does."""
    now_ms, before = int(time.time() * 1000), WriterTopics.from_bytes(file.read_bytes()) if file.exists() else None
    ids = [KeyId(id_, format_key_day(now_ms + day * _DAY_MS)) for id_ in names.keys() - keyless for day in range(days)]
    topics = WriterTopics.update(before, names, list(in_kafka), {one: derive_test_key(one) for one in ids}, INDEX_KEYS)
    topics = replace(topics, future_ms=future_ms, connect_offsets=frozenset(connect_offsets))
    file.with_suffix(".new").write_bytes(topics.to_bytes())
    file.with_suffix(".new").replace(file)


@dataclass
class WrittenArchive:
    """All commits of a bucket, as of the last `refresh`."""

    store: ObjectStore
    commits: tuple[ArchiveCommit, ...] = ()

    @property
    def head(self) -> ArchiveCommit:
        return self.commits[-1]

    @property
    def points(self):
        return [commit.point for commit in self.commits if commit.point]

    @property
    def gaps(self):
        return [gap for commit in self.commits for gap in commit.gaps]

    async def refresh(self) -> WrittenArchive:
        chain = CommitChain(self.store, ARCHIVE_ID, INDEX_KEYS)
        while data := await self.store.get(f"commits/{len(self.commits) + 1:020}"):
            commit = chain.decode(len(self.commits) + 1, data)
            assert commit.previous == (self.head.digest if self.commits else "")
            self.commits += (commit,)
        return self

    async def read(self, place: PartitionId, *, newest_copy: bool = False, as_of: int | None = None) -> list[tuple]:
        """Offset, key, value and timestamp of each record, in the order of the commits: repeats would show."""
        records: list[tuple] = []
        for commit in self.commits[:as_of]:
            for gap in commit.gaps:
                if (gap.place, gap.cause) == (place, GapCause.REPLACED):
                    records = [record for record in records if record[0] < gap.first]
            for chunk in commit.chunks:
                if chunk.place != place or (chunk.base and not newest_copy):
                    continue
                found = await self._read_chunk(chunk)
                if chunk.base:
                    records = sorted([r for r in records if not chunk.first <= r[0] < chunk.end] + found)
                else:
                    records += found
        return records

    async def read_tail(self, point: RestorePoint, place: PartitionId) -> list[tuple]:
        """The same for a partition's records in the tail of a point."""
        (end,) = (topic.ends[place.partition] for topic in point.topics if topic.topic_id == place.topic_id)
        chunks = [chunk for chunk in point.tail.chunks if chunk.place == place]
        assert all(before.end == after.first for before, after in pairwise(chunks))
        assert not chunks or chunks[0].first <= end
        return [record for chunk in chunks for record in await self._read_chunk(chunk) if record[0] >= end]

    async def _read_chunk(self, chunk: Chunk) -> list[tuple]:
        sealed = await self.store.get_range(chunk.pack.name, chunk.at, chunk.size, chunk.pack.version)
        batches = MemoryRecords(bytes(open_chunk(ARCHIVE_ID, chunk, derive_test_key(chunk.key), sealed)))
        found = [(r.offset, r.key, r.value, r.timestamp) for batch in iter(batches.next_batch, None) for r in batch]
        assert len(found) == chunk.records
        return [record for record in found if chunk.first <= record[0] < chunk.end]
