"""Copies a restore point's *tail*: the committed records that lie behind open transactions.

The ordinary copy can't pass an open transaction, because that transaction's records belong before the later ones if it
commits. A consumer group may already count those later records as written. With the tail, a restore has them, so that
no group has to go back to an earlier offset.

The writer reads the offsets behind the transaction twice. It first follows the markers, and keeps no records. It then
copies the committed batches, if there are any. Consecutive restore points share the chunks of their tails.
"""

import asyncio
import logging
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.errors import KafkaError, KafkaRefusedError, error_from_code
from sluice.kafka.record_errors import CorruptBatchError, DeniedError, DoubtError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.leader_epochs import UNKNOWN, epoch_of
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_loop import fetch_partitions
from sluice.kafka.wire.fetch_produce import FetchedPartition, WantedPartition
from sluice.plan.archive.commits import Chunk, KeyId, PartitionId
from sluice.plan.archive.tails import MOST_TAIL_CHUNKS, NOT_COMMITTED
from sluice.plan.topic_partition import TopicPartition, kafka_uuid
from sluice.worker.archiver.batches import CHUNK_BYTES, BatchRun, split_runs
from sluice.worker.archiver.kafka_metadata_polling import Address, SurveyedPartition, WriterAdmin
from sluice.worker.archiver.pack_upload_and_fencing import PackUploads
from sluice.worker.archiver.transaction_outcomes import TransactionOutcomes

log = logging.getLogger(__name__)

_ROUND_BYTES: Final = 8 * 1024 * 1024
"""All brokers together return about so much, which is uploaded before the next Fetch."""
_PAUSE_SECONDS: Final = 0.5


class _NoTailError(Exception):
    """The point gets no tail, and trying again wouldn't help."""


class HeldPartition(NamedTuple):
    """A partition that is archived up to ``start``, with its state at the restore point and its encryption key.

    The leader in ``at_point`` is the present one.
    """

    name: TopicPartition
    start: int
    at_point: SurveyedPartition
    key_id: KeyId
    key: bytes


@dataclass(slots=True)
class _PartitionTail:
    """The ``chunks`` adjoin each other. Their ranges also cover offsets that have no committed record."""

    held: HeldPartition
    outcomes: TransactionOutcomes
    chunks: list[Chunk] = field(default_factory=list)

    def can_continue(self, held: HeldPartition) -> bool:
        """Whether it is still valid. A new leader may have other records, and an old key is destroyed."""
        before = self.held
        return (
            before.key_id == held.key_id
            and before.at_point.epoch == held.at_point.epoch
            and before.at_point.leader == held.at_point.leader
            and before.start <= held.start < self.outcomes.scanned
        )

    def continue_with(self, held: HeldPartition) -> None:
        """Drop what the ordinary copy has archived since the last point."""
        self.held = held
        self.outcomes.forget_before(held.start)
        self.chunks = [chunk for chunk in self.chunks if chunk.end > held.start]

    def scan(self, part: FetchedPartition) -> None:
        """Follow the markers in a Fetch from the offset that was scanned last."""
        at_point = self.held.at_point
        for batch in split_batches(part.records, str(self.held.name)):
            if batch.base_offset < at_point.end and UNKNOWN < at_point.epoch < epoch_of(batch.view):
                raise _NoTailError(f"{self.held.name} has lost records in an unclean leader election")
            if batch.base_offset > self.outcomes.scanned or not batch.dense:
                raise self._explain_compaction()
            self.outcomes.add(batch)

    def split(self, offset: int, part: FetchedPartition) -> list[BatchRun]:
        """The committed batches of a Fetch from this offset, as far as the point needs them."""
        end = min(self.held.at_point.end, self.outcomes.committed_end)
        uncommitted = self.outcomes.list_uncommitted(offset)
        runs = list(split_runs(part.records, offset, end, uncommitted, str(self.held.name), None))
        if any(run.has_holes for run in runs):
            raise self._explain_compaction()
        return runs

    def _explain_compaction(self) -> _NoTailError:
        """The transaction has ended, and a record of the point may be gone in favor of a later one."""
        return _NoTailError(f"Kafka has compacted {self.held.name} in the meantime")

    def find_uncopied(self) -> int | None:
        """The offset from which committed records are missing for the point."""
        first = self.outcomes.uncopied
        return first if first is not None and first < self.held.at_point.end else None

    def cut(self, offset: int) -> None:
        """End the chunks at this offset, because a transaction that they left out from there on has committed."""
        before = (chunk for chunk in self.chunks if max(chunk.first, self.held.start) < offset)
        self.chunks = [chunk._replace(end=min(chunk.end, offset)) for chunk in before]


class TailCopy:
    """Copies the tails of one session's restore points, one at a time. ``packs`` isn't shared with other copies."""

    def __init__(self, admin: WriterAdmin, settings: Callable[[], ConnectionSettings], packs: PackUploads) -> None:
        self._admin = admin
        self._settings = settings
        self._packs = packs
        self._tails: dict[PartitionId, _PartitionTail] = {}
        self._connections: dict[Address, Connection] = {}
        self._deadline = 0.0
        self._last_deadline = 0.0

    async def close(self) -> None:
        """Close the connections, and cancel the uploads."""
        self._disconnect()
        await self._packs.close()

    async def copy(
        self, describe_held: Callable[[], Mapping[PartitionId, HeldPartition] | None], seconds: float
    ) -> list[Chunk] | None:
        """Return the chunks of the tail, or None if it isn't complete in time. The next call continues the work.

        Uploads can double ``seconds``, so that a slow network doesn't prevent a small tail. They can't add more,
        because no other restore point is made in the meantime.

        Each attempt calls ``describe_held``, because leaders change. If that returns None, so does this method.
        """
        self._deadline = time.monotonic() + seconds
        self._last_deadline = self._deadline + seconds
        cause: Exception
        while True:
            if (held := describe_held()) is None:
                return None
            self._tails = {place: self._continue(place, partition) for place, partition in held.items()}
            try:
                await self._settle_transactions()
                await self._copy_committed()
                return [chunk for tail in self._tails.values() for chunk in tail.chunks]
            except (_NoTailError, CorruptBatchError, KafkaRefusedError) as error:
                cause = error
                break
            except (KafkaError, DoubtError, DeniedError) as error:
                self._disconnect()
                if time.monotonic() >= self._deadline:
                    cause = error
                    break
            await asyncio.sleep(_PAUSE_SECONDS)
        log.warning("the records behind open transactions can't be added to the restore point: %s", cause)
        return None

    def _continue(self, place: PartitionId, held: HeldPartition) -> _PartitionTail:
        tail = self._tails.get(place)
        if tail is None or not tail.can_continue(held):
            return _PartitionTail(held, TransactionOutcomes(held.start))
        tail.continue_with(held)
        return tail

    async def _settle_transactions(self) -> None:
        """Scan until no transaction that is open below the point's ends can have committed anything elsewhere.

        A transaction's markers arrive one after the other, so its offsets may be in the point while a partition still
        shows it as open. Its coordinator knows. The producer may have begun its next transaction by the time of the
        answer, but only after all markers were written, so a second scan finds them.
        """
        await self._scan()
        while before := self._list_open():
            producers = {producer for _, producer, _ in before}
            listed = await self._admin.list_transactions(producers=producers)
            await self._scan()
            if self._list_open() != before:
                continue
            states = {transaction.producer_id: transaction.state for transaction in listed}
            unsettled = sorted(producer for producer in producers if states.get(producer) not in NOT_COMMITTED)
            if not unsettled:
                return
            if states.get(unsettled[0]) != "PrepareCommit":
                raise _NoTailError(
                    f"Kafka doesn't list an open transaction of producer {unsettled[0]}. Either that transaction is"
                    " hanging, or the archive writer needs the permission Describe on all transactional ids"
                )
            await asyncio.sleep(_PAUSE_SECONDS)

    def _list_open(self) -> set[tuple[PartitionId, int, int]]:
        """The partition, producer id and first offset of each open transaction that began before the point."""
        return {
            (place, producer, first)
            for place, tail in self._tails.items()
            for producer, first in tail.outcomes.open.items()
            if first < tail.held.at_point.end
        }

    async def _scan(self) -> None:
        """Follow the markers up to the high watermarks that the partitions have now."""
        ends: dict[PartitionId, int] = {}
        left = dict(self._tails)
        while left:
            parts = await self._fetch({place: tail.outcomes.scanned for place, tail in left.items()}, _ROUND_BYTES)
            for place, part in parts.items():
                tail = left[place]
                tail.scan(part)
                if tail.outcomes.scanned >= ends.setdefault(place, max(part.high_watermark, tail.held.at_point.end)):
                    del left[place]
            if not any(part.records for part in parts.values()) and left:
                await asyncio.sleep(_PAUSE_SECONDS)

    def _find_uncopied(self) -> dict[PartitionId, int]:
        """The next offset to copy in each partition whose tail isn't complete."""
        offsets = {place: tail.find_uncopied() for place, tail in self._tails.items()}
        return {place: offset for place, offset in offsets.items() if offset is not None}

    async def _copy_committed(self) -> None:
        while uncopied := self._find_uncopied():
            if sum(len(tail.chunks) for tail in self._tails.values()) > MOST_TAIL_CHUNKS:
                raise _NoTailError("too many records are waiting behind open transactions")
            parts = await self._fetch(uncopied, self._packs.limit_fetch(_ROUND_BYTES, 1))
            runs = {place: self._tails[place].split(uncopied[place], part) for place, part in parts.items()}
            await self._store({place: found for place, found in runs.items() if found})
            if not any(runs.values()):
                await asyncio.sleep(_PAUSE_SECONDS)

    async def _store(self, runs: Mapping[PartitionId, Sequence[BatchRun]]) -> None:
        """Upload the runs that contain records, and add their chunks to the tails of their partitions.

        A tail's existing chunks are first cut where its new runs start, because they may leave out a transaction that
        has committed since.
        """
        for place, found in runs.items():
            tail = self._tails[place]
            tail.cut(found[0].first)
            tail.outcomes.note_copied(found[-1].end)
            # Each chunk starts where the previous one ends, so it also covers runs without records.
            first = tail.chunks[-1].end if tail.chunks else tail.held.start
            for run in found:
                if run.records:
                    self._packs.add(place, replace(run, first=first), tail.held.key_id, tail.held.key, base=False)
                    first = run.end
        began = time.monotonic()
        for upload in self._packs.take_uploads():
            for chunk in await upload:
                self._tails[chunk.place].chunks.append(chunk)
        # The time for uploading extends the deadline, up to the last deadline.
        self._deadline = min(self._deadline + time.monotonic() - began, self._last_deadline)

    async def _fetch(self, offsets: Mapping[PartitionId, int], total_bytes: int) -> dict[PartitionId, FetchedPartition]:
        """Fetch once from each leader. A partition may get no records, or no answer."""
        if time.monotonic() >= self._deadline:
            raise _NoTailError("the records behind open transactions couldn't be copied in time")
        by_leader: dict[Address, dict[PartitionId, int]] = {}
        for place, offset in offsets.items():
            by_leader.setdefault(self._tails[place].held.at_point.leader, {})[place] = offset
        size = max(min(CHUNK_BYTES, total_bytes), total_bytes // len(by_leader))
        answers = await run_concurrently(*(self._fetch_from(leader, led, size) for leader, led in by_leader.items()))
        return {place: part for answer in answers for place, part in answer.items()}

    async def _fetch_from(
        self, leader: Address, offsets: Mapping[PartitionId, int], size: int
    ) -> dict[PartitionId, FetchedPartition]:
        connection = self._connections.get(leader)
        if connection is None or connection.closed:
            connection = self._connections[leader] = await Connection.open(*leader, self._settings)
        by_topic: dict[str, list[WantedPartition]] = {}
        for place, offset in offsets.items():
            by_topic.setdefault(place.topic_id, []).append(WantedPartition(place.partition, offset, size))
        ids = {kafka_uuid(topic_id): topic_id for topic_id in by_topic}
        topics = [(as_uuid, by_topic[topic_id]) for as_uuid, topic_id in ids.items()]
        parts = {}
        for part in await fetch_partitions(connection, topics, size, wait_ms=0, read_committed=False):
            place = PartitionId(ids[part.topic_id], part.partition)
            if part.error:
                raise error_from_code(part.error, f"fetching {self._tails[place].held.name}")
            parts[place] = part
        return parts

    def _disconnect(self) -> None:
        for connection in self._connections.values():
            connection.close()
        self._connections = {}
