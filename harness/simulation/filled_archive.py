"""An archive in memory that a test fills itself, in place of the writer, and the grants for it."""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from harness.simulation.bucket import make_root_key
from sluice.archive.format.chain import CommitChain
from sluice.archive.format.packs import PackBuilder
from sluice.archive.reading.replay_read_grants import ArchiveGrant, WantedRanges, build_grant
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import ObjectStore
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.leader_epochs import LeaderEpochs, epoch_of
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, Chunk, Gap, GapCause, PartitionId
from sluice.plan.kafka_types import TopicPartition
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.source import BatchSource, MissingOffsets, WantedBatches

DAY = "2027-01-31"


class NewChunk(NamedTuple):
    place: PartitionId
    first: int
    end: int
    batches: Sequence[bytes] = ()
    epoch: int = 0


class FilledArchive:
    def __init__(self, repository: ArchiveRepository, chain: CommitChain) -> None:
        self.repository = repository
        self.id = repository.identity.archive_id
        self.names: dict[str, str] = {}
        self._chain = chain
        self._head = ArchiveCommit(number=0, previous="", writer="test", time_ms=0, timeline=1, kafka_id="kafka")

    @classmethod
    async def create(cls, store: ObjectStore) -> FilledArchive:
        repository = await ArchiveRepository.create(store, make_root_key())
        await repository.catalog.amend(NewTimeline(1, "kafka"))
        return cls(
            repository, CommitChain(store, repository.identity.archive_id, await repository.keyrings.index_keys())
        )

    async def commit(self, *packs: Iterable[NewChunk], gaps: Sequence[Gap] = (), day: str = DAY) -> list[Chunk]:
        """Store a pack for each list of chunks, and one commit."""
        head, chunks = self._head, []
        positions = dict(head.positions) | {
            gap.place: ArchivePosition(gap.first if gap.cause is GapCause.REPLACED else gap.end, -1) for gap in gaps
        }
        listed = [list(pack) for pack in packs]
        topic_ids = {new.place.topic_id for pack in listed for new in pack}
        keys = {
            key.topic_id: (key, secret)
            for key, secret in (await self.repository.keyrings.ensure(topic_ids, [day])).items()
        }
        for pack in listed:
            builder = PackBuilder(self.id, day)
            for place, first, end, batches, epoch in pack:
                counted = {"records": end - first, "min_ms": 0, "max_ms": 0}
                builder.add(batches, *keys[place.topic_id], place=place, first=first, end=end, epoch=epoch, **counted)
                positions[place] = ArchivePosition(end, epoch)
            chunks += await builder.upload(self.repository.store)
        names = {place.topic_id: self.names.get(place.topic_id, "topic") for place in positions}
        number = head.number + 1
        commit = ArchiveCommit(
            number=number,
            previous=head.digest,
            writer="test",
            time_ms=number,
            timeline=1,
            kafka_id="kafka",
            names=names,
            positions=positions,
            base_ms=0,
            chunks=chunks,
            gaps=gaps,
        )
        self._head = await self._chain.append(commit)
        await self.repository.catalog.refresh()
        return chunks

    async def leave_out(self, topic_id: str) -> None:
        """Store a commit of a writer that no longer archives a topic."""
        head = self._head
        names = {other: name for other, name in head.names.items() if other != topic_id}
        positions = {place: at for place, at in head.positions.items() if place.topic_id != topic_id}
        number = head.number + 1
        commit = ArchiveCommit(
            number=number,
            previous=head.digest,
            writer="test",
            time_ms=number,
            timeline=1,
            kafka_id="kafka",
            names=names,
            positions=positions,
        )
        self._head = await self._chain.append(commit)
        await self.repository.catalog.refresh()

    async def grant(self, file: Path, ranges: Mapping[PartitionId, tuple[int, int]]) -> ArchiveGrant:
        """Write a grant, whole or not at all, as the kubelet does."""
        grant = await build_grant(self.repository, WantedRanges(ranges))
        replace_file(file, grant.to_bytes())
        return grant


def replace_file(file: Path, data: bytes) -> None:
    file.with_suffix(".new").write_bytes(data)
    file.with_suffix(".new").rename(file)


async def read_as_chunks(
    source: BatchSource, topic: str, place: PartitionId, start: int, end: int, batches_in_one: int = 2
) -> list[NewChunk]:
    """The offsets ``[start, end)`` of an open source as chunks, without markers and aborted batches."""
    chunks, selection = [], PartitionSelection(end=end, from_ms=None, to_ms=None, max_batch_bytes=2**31, where=topic)
    while start < end:
        want = WantedBatches(place.topic_id, TopicPartition(topic, place.partition), start, 10**6, LeaderEpochs())
        async for _, part in source.read([want], 10**6):
            if isinstance(part, MissingOffsets):
                start = end if part.first is None else part.first
                continue
            groups = selection.groups(part.records, start, part.aborted, frozenset())
            committed = {batch.base_offset for batches, _, _ in groups for batch in batches}
            fetched = [b for b in split_batches(part.records, topic) if b.next_offset > start and b.base_offset < end]
            for index in range(0, len(fetched), batches_in_one):
                some = fetched[index : index + batches_in_one]
                kept = [bytes(batch.view) for batch in some if batch.base_offset in committed]
                chunks.append(NewChunk(place, start, min(some[-1].next_offset, end), kept, epoch_of(some[-1].view)))
                start = chunks[-1].end
    return chunks
