"""Builds an archive from given records, without Kafka.

archive = await ArchiveBuilder.create()            # in archive.bucket, under archive.root_key
orders = archive.add_topic("orders", partitions=2)  # its id
archive.append(orders, 0, [b"a value", (b"a key", b"a value"), ArchivedRecord(b"k", b"v", timestamp=5)])
await archive.commit(point=True, groups={"billing": {PartitionId(orders, 0): 1}})
assert [r.offset for r in await read_archived(archive.repository, orders, 0)] == [0, 1, 2]
"""

import base64
import hashlib
import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import NamedTuple

from crc32c import crc32c

from harness.simulation.bucket import MemoryBucket, make_root_key
from sluice.archive.catalog.offsets_and_chunks import MAX_OFFSET
from sluice.archive.erased_keys import erase_key
from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError
from sluice.archive.format.chain import CommitChain
from sluice.archive.format.packs import PackBuilder, open_chunk
from sluice.archive.keys.root_keys import RootKey, WrappedKey, decrypt_text
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.interface import ObjectStore
from sluice.kafka.records.batch import HEADER, HEADER_BYTES, split_batches
from sluice.kafka.records.compression import compress
from sluice.kafka.records.records import each_record, headers_of, key_and_value, varint
from sluice.plan.archive.amendments import NewTimeline, ReplacedKey
from sluice.plan.archive.commits import (
    ArchiveCommit,
    ArchivePosition,
    Chunk,
    Gap,
    GapCause,
    KeyId,
    PartitionId,
    RestorePoint,
    TopicAtPoint,
)
from sluice.plan.kafka_types import AclBinding

START_MS = 1_798_804_800_000
"""Noon of 1 January 2027."""


class ArchivedRecord(NamedTuple):
    """A record. By default it gets the builder's time and the next offset."""

    key: bytes | None
    value: bytes | None
    timestamp: int | None = None
    headers: tuple[tuple[bytes, bytes | None], ...] = ()
    offset: int | None = None


def make_batch(records: Sequence[ArchivedRecord], codec: int = 0, epoch: int = 0, attributes: int = 0) -> bytes:
    """A batch as a broker stores it, of records with offsets and timestamps."""

    def field(data):
        return varint(-1) if data is None else varint(len(data)) + data

    first, payload = records[0], bytearray()
    for record in records:
        body = b"\0" + varint(record.timestamp - first.timestamp) + varint(record.offset - first.offset)
        body += field(record.key) + field(record.value) + varint(len(record.headers))
        body += b"".join(field(name) + field(value) for name, value in record.headers)
        payload += varint(len(body)) + body
    data = bytearray(HEADER_BYTES) + compress(codec, payload)
    frame, delta = (first.offset, len(data) - 12, epoch, 2, 0), records[-1].offset - first.offset
    times = first.timestamp, max(record.timestamp for record in records)
    HEADER.pack_into(data, 0, *frame, codec | attributes, delta, *times, -1, -1, -1, len(records))
    data[17:21] = crc32c(data[21:]).to_bytes(4, "big")
    return bytes(data)


def parse_batches(data: bytes | memoryview) -> list[ArchivedRecord]:
    """The records of batches."""
    return [
        ArchivedRecord(*key_and_value(r.content), r.timestamp, tuple(headers_of(r.content)), r.offset)
        for batch in split_batches(memoryview(bytearray(data)), "a test's batch")
        for r in each_record(batch)
    ]


async def read_archived(
    repository: ArchiveRepository, topic_id: str, partition: int, start: int = 0, end: int = MAX_OFFSET, **choices
) -> list[ArchivedRecord]:
    """A partition's records as readers get them. ``choices`` are ``as_of`` and ``newest_copy``."""
    records = []
    async for chunk in repository.catalog.chunks({PartitionId(topic_id, partition): (start, end)}, **choices):
        stored = parse_batches(await repository.read_chunk(chunk))
        records += [record for record in stored if max(start, chunk.first) <= record.offset < chunk.end]
        start = chunk.end
    return records


async def can_open_anywhere(store: ObjectStore, root_key: RootKey, archive_id: str, chunk: Chunk) -> bool:
    """Whether a chunk's pack is there, and any key of any keyring opens it, previous and hidden keyrings included."""
    if (pack := await store.get_oldest(chunk.pack.name)) is None:
        return False
    for name in await store.list("keys", hidden=True):
        stored = json.loads(await store.get_oldest(name))
        try:
            data_key = await root_key.unwrap(archive_id, WrappedKey(stored["root"], stored["version"], stored["text"]))
        except ArchiveKeyError:
            continue
        for *_, key in json.loads(decrypt_text(data_key, stored["sealed"], f"{archive_id}/{name}"))["keys"]:
            with suppress(DamagedArchiveError):
                open_chunk(archive_id, chunk, base64.b64decode(key), pack[chunk.at : chunk.at + chunk.size])
                return True
    return False


class ArchiveBuilder:
    """Plays the writer and the operator.

    Attributes:
        now_ms: the time of the next commit, which each commit moves on by 10 s. Tests may set it.
        log: by partition, the records that the played Kafka has had. ``starts`` has its first offsets.
    """

    def __init__(self, repository: ArchiveRepository, root_key: RootKey, now_ms: int) -> None:
        self.repository, self.root_key, self.now_ms = repository, root_key, now_ms
        self.store, self.catalog = repository.store, repository.catalog
        self.bucket: MemoryBucket = getattr(self.store, "bucket", None)
        self.names: dict[str, str] = {}
        self.configs: dict[str, Mapping[str, str]] = {}
        self.positions: dict[PartitionId, ArchivePosition] = {}
        self.starts: dict[PartitionId, int] = {}
        self.log: dict[PartitionId, list[ArchivedRecord]] = {}
        self.head: ArchiveCommit | None = self.catalog.head
        self.writer_id = "builder"
        self._pending: list[tuple[list[bytes], dict]] = []
        self._gaps: list[Gap] = []
        self._keys: dict[tuple[str, str], tuple[KeyId, bytes]] = {}

    @classmethod
    async def create(
        cls,
        store: ObjectStore | None = None,
        root_key: RootKey | None = None,
        *,
        kafka_id: str = "archived-kafka",
        now_ms: int = START_MS,
    ) -> ArchiveBuilder:
        """A new archive in its first timeline; by default in a new ``MemoryBucket``."""
        root_key = root_key or make_root_key()
        repository = await ArchiveRepository.create(store or MemoryBucket().open(), root_key)
        await repository.catalog.amend(NewTimeline(1, kafka_id))
        return cls(repository, root_key, now_ms)

    async def reopen(self) -> ArchiveRepository:
        """The archive as another process sees it, with nothing cached."""
        return await ArchiveRepository.open(self.store, self.root_key)

    def add_topic(
        self, name: str, partitions: int = 1, *, topic_id: str = "", config: Mapping[str, str] | None = None, start=0
    ) -> str:
        """Follow a topic from the offset ``start``, or add partitions to the one with ``topic_id``. Returns its id."""
        made_up = hashlib.sha256(f"{name} {len(self.configs)}".encode()).digest()[:16]
        topic_id = topic_id or base64.urlsafe_b64encode(made_up).decode().rstrip("=")
        self.names[topic_id] = name
        self.configs[topic_id] = self.configs.get(topic_id, {}) if config is None else config
        for place in (PartitionId(topic_id, number) for number in range(partitions)):
            self.positions.setdefault(place, ArchivePosition(start, 0))
            self.starts.setdefault(place, start)
            self.log.setdefault(place, [])
        return topic_id

    def delete_topic(self, topic_id: str) -> None:
        """Stop following a topic."""
        del self.names[topic_id]
        self.positions = {place: at for place, at in self.positions.items() if place.topic_id != topic_id}

    def append(self, topic_id: str, partition: int, records: Iterable, *, codec=0, per_batch=1000, skip=0) -> None:
        """Add one chunk to the next commit. Records are values, (key, value) or ``ArchivedRecord``.

        ``skip`` offsets follow them, as for markers and aborted batches.
        """
        place = PartitionId(topic_id, partition)
        first = end = self.positions[place].offset
        complete = []
        for given in records:
            record = ArchivedRecord(*given) if isinstance(given, tuple) else ArchivedRecord(None, given)
            offset = end if record.offset is None else record.offset
            timestamp = self.now_ms if record.timestamp is None else record.timestamp
            complete.append(record._replace(offset=offset, timestamp=timestamp))
            end = offset + 1
        self.log[place] += complete
        self.positions[place] = self.positions[place]._replace(offset=end + skip)
        self._add_chunk(place, first, end + skip, complete, codec, per_batch, base=False)

    def copy_base(self, topic_id: str, partition: int, first: int, end: int, *, without: Iterable[int] = ()) -> None:
        """Add a second copy of ``[first, end)``. ``without`` are offsets that compaction has removed since."""
        place, removed = PartitionId(topic_id, partition), set(without)
        records = [r for r in self.log[place] if first <= r.offset < end and r.offset not in removed]
        self._add_chunk(place, first, end, records, 0, 1000, base=True)

    def miss(self, topic_id: str, partition: int, offsets: int) -> None:
        """Record that Kafka deleted the next ``offsets`` before they were archived."""
        place = PartitionId(topic_id, partition)
        position = self.positions[place]
        self.add_gap(Gap(place, position.offset, position.offset + offsets, GapCause.EXPIRED))
        self.positions[place] = position._replace(offset=position.offset + offsets)
        self.starts[place] = position.offset + offsets

    def truncate(self, topic_id: str, partition: int, offset: int) -> None:
        """Record an unclean election that lost all from ``offset`` on. Commit the partition's chunks before."""
        place = PartitionId(topic_id, partition)
        position = self.positions[place]
        self.add_gap(Gap(place, offset, position.offset, GapCause.REPLACED))
        self.positions[place] = ArchivePosition(offset, position.epoch + 1)
        self.starts[place] = min(self.starts[place], offset)
        self.log[place] = [record for record in self.log[place] if record.offset < offset]

    def add_gap(self, gap: Gap) -> None:
        """Add a gap to the next commit, and change nothing else."""
        self._gaps.append(gap)

    async def commit(
        self,
        *,
        point: bool | RestorePoint = False,
        groups: Mapping[str, Mapping[PartitionId, int]] | None = None,
        acls: Sequence[AclBinding] = (),
        refresh: bool = True,
        **fields,
    ) -> ArchiveCommit:
        """Store what was added, in one pack and one commit. ``fields`` replace those of the ``ArchiveCommit``."""
        archive_id, day = self.repository.identity.archive_id, self.day
        if missing := {facts["place"].topic_id for _, facts in self._pending} - {t for t, d in self._keys if d == day}:
            keys = await self.repository.keyrings.ensure(sorted(missing), [day])
            self._keys.update({key_id[:2]: (key_id, key) for key_id, key in keys.items()})
        pack = PackBuilder(archive_id, day)
        for batches, facts in self._pending:
            pack.add(batches, *self._keys[facts["place"].topic_id, day], **facts)
        if point is True:
            point = RestorePoint(
                time_ms=self.now_ms,
                topics=[self._describe(t) for t in self.names],
                groups=groups or {},
                acls=list(acls),
            )
        number, timeline = self.head.number + 1 if self.head else 1, self.catalog.amendments.timelines[-1]
        defaults = {
            "number": number,
            "previous": self.head.digest if self.head else "",
            "writer": self.writer_id,
            "time_ms": self.now_ms,
            "timeline": timeline.number,
            "kafka_id": timeline.kafka_id,
            "names": dict(self.names),
            "positions": dict(self.positions),
            "chunks": await pack.upload(self.store) if self._pending else [],
            "gaps": self._gaps,
            "point": point or None,
            "point_commit": number if point else self.head.point_commit if self.head else 0,
        }
        chain = CommitChain(self.store, archive_id, self.catalog.commit_chain.objects.index_keys)
        self.head = await chain.append(ArchiveCommit(**{**defaults, **fields}))
        self._pending, self._gaps, self.now_ms = [], [], self.now_ms + 10_000
        if refresh:
            await self.catalog.refresh()
        return self.head

    async def erase(self, topic_id: str, key: bytes, erasure: str = "an-erasure") -> None:
        """Hide a key's records, up to the present positions."""
        ends = {place: position.offset for place, position in self.positions.items() if place.topic_id == topic_id}
        await self.catalog.amend(erase_key(erasure, key, ends))

    async def replace_key(self, key_id: KeyId) -> KeyId:
        """Write a key's chunks again under its successor, without erased records. The old key stays in its keyring."""
        await self.catalog.refresh()
        new_id = (await self.repository.keyrings.replace([key_id]))[key_id]
        key = (await self.repository.keyrings.get([new_id]))[new_id]
        pack, listing = PackBuilder(self.repository.identity.archive_id, key_id.day), self.catalog.begin_listing()
        old = [each async for each in self.catalog.stored_chunks(key_id.topic_id, key_id)]
        for _, chunk in old:
            data = await self.repository.read_chunk(chunk)
            records = [record for record in parse_batches(data) if chunk.first <= record.offset < chunk.end]
            facts = _describe_chunk(chunk.place, chunk.first, chunk.end, records, chunk.epoch, chunk.base)
            pack.add([data], new_id, key, **facts)
        for (number, _), chunk in zip(old, await pack.upload(self.store), strict=True):
            await listing.add(number, chunk)
        await self.catalog.amend(ReplacedKey(key_id, await listing.finish(), self.catalog.head.number))
        self._keys[key_id[:2]] = new_id, key
        return new_id

    @property
    def day(self) -> str:
        """The day of the next commit's keys."""
        return datetime.fromtimestamp(self.now_ms / 1000, UTC).date().isoformat()

    def _add_chunk(self, place, first, end, records, codec, per_batch, base) -> None:
        epoch = self.positions[place].epoch
        batches = [make_batch(records[at : at + per_batch], codec, epoch) for at in range(0, len(records), per_batch)]
        self._pending.append((batches, _describe_chunk(place, first, end, records, epoch, base)))

    def _describe(self, topic_id: str) -> TopicAtPoint:
        places = sorted(place for place in self.positions if place.topic_id == topic_id)
        starts, ends = [self.starts[p] for p in places], [self.positions[p].offset for p in places]
        return TopicAtPoint(
            topic_id=topic_id,
            name=self.names[topic_id],
            replicas=1,
            config=dict(self.configs[topic_id]),
            starts=starts,
            ends=ends,
        )


def _describe_chunk(place, first, end, records, epoch, base) -> dict:
    times = [record.timestamp for record in records] or [-1]
    offsets = {"place": place, "first": first, "end": end, "epoch": epoch, "base": base}
    return {**offsets, "records": len(records), "min_ms": min(times), "max_ms": max(times)}
