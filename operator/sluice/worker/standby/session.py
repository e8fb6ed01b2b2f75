"""The session of a standby's worker, which never finishes, and adds to the offset map in each transaction."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

from sluice.kafka.record_errors import DoubtError, RefusedError, RejectedBatchError
from sluice.kafka.records.compression import ZSTD
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.kafka.replay_positions import Position
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.standby.offset_map import MappedPartition, OffsetMapEncoder
from sluice.plan.text import describe_partitions
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import Assignment
from sluice.worker.copy_loop import Session
from sluice.worker.errors import BadPlanError, GaveUpError
from sluice.worker.pace.rate import RateLimit
from sluice.worker.partition import BatchDestination, Outbox, PartitionCopy
from sluice.worker.restore.mounted_archive import MountedArchive
from sluice.worker.selection.selected_batches import OutputBatch
from sluice.worker.sink import BatchSink
from sluice.worker.standby.overwritten_targets import CopiedEnd, find_overwritten_targets
from sluice.worker.standby.source import RETRY_SECONDS, StandbySource

_MOST_RUNS: Final = 250_000
"""A transaction ends when so many runs wait for the offset map. In a compacted topic, each record can be a run."""


@dataclass(slots=True, kw_only=True, eq=False)
class OffsetMapOutbox(Outbox):
    """The records of the offset map that belong to the transaction that is being committed."""

    encoder: OffsetMapEncoder

    @property
    def unfinished(self) -> bool:
        return bool(self.queue)

    def note_written(self, batch: OutputBatch, offset: int) -> None:
        self.encoder.note_stored(offset)

    def describe(self, batch: OutputBatch) -> str:
        return "the standby's offset map"


class StandbySession(Session):
    """One attempt of a worker to fill and follow its shard, until a stop or an error."""

    _source: StandbySource

    def __init__(
        self,
        assignment: Assignment,
        shard: int,
        archive: MountedArchive,
        refusals: dict[TopicPartition, float],
        truncated: set[TopicPartition],
        sink: BatchSink,
        rate: RateLimit,
        on_progress: Callable[[], None],
    ) -> None:
        """A worker's sessions share ``refusals``, the times at which partitions last rejected records.

        They also share the ``truncated`` partitions, whose targets have lost records, because the transaction that
        finds this out may be aborted.
        """
        standby, reading, slices = assignment.standby, assignment.archive, assignment.slices
        if standby is None or reading is None or not len(slices) == len(standby.commits) == len(assignment.bookmarks):
            raise BadPlanError("a standby's plan needs an archive, and a commit and a bookmark for each partition")
        source = StandbySource(assignment, reading, shard, archive, standby, self._note_fetched)
        super().__init__(assignment, shard, source, sink, rate, on_progress)
        self._refusals, self._truncated, self._encoder = refusals, truncated, OffsetMapEncoder()
        self._mapped: dict[TopicPartition, MappedPartition] = {}
        self._unchecked: dict[TopicPartition, CopiedEnd] = {}
        """The ends that earlier sessions have committed, until this session first commits records after them."""
        for part, commit in zip(slices, standby.commits, strict=True):
            if part.shard == shard:
                route = assignment.routes[part.topic]
                mapped = MappedPartition(route.target_id, part.partition, commit, shard)
                self._mapped[TopicPartition(route.positions, part.partition)] = mapped
        destination = BatchDestination(TopicPartition(OFFSET_MAP_TOPIC, shard), standby.map_topic_id)
        self._map = OffsetMapOutbox(source=destination.place, destinations=[destination], encoder=self._encoder)

    async def run(self) -> bool:
        """As in `Session`, but a topic that rejects records only pauses, because the operator can change it."""
        try:
            return await super().run()
        except RefusedError as error:
            if not (refused := [p.source for p in self.partitions if p.is_refused]):
                raise
            self._refusals.update(dict.fromkeys(refused, time.monotonic()))
            cause = error.rejection if isinstance(error, RejectedBatchError) else error.cause
            raise DoubtError(f"{cause}. The worker tries that topic again in {RETRY_SECONDS:.0f} s") from error

    def _prepare_outboxes(self) -> list[Outbox]:
        """Resume the source and the offset map from the committed positions, and return all outboxes for the sink.

        A partition's ``in_target[-1]`` is the standby's offset after its last copied record. It is kept in
        ``_unchecked``, to verify later that the standby still has the records before it.
        """
        self._source.resume(self.partitions, self._refusals)
        for p in self.partitions:
            mapped = self._mapped[p.committed_as]
            self._encoder.add_partition(mapped, p.position, p.in_target[-1] if p.in_target else 0)
            p.map_offsets = partial(self._map_batch, p)
            if p.committed_as in self._truncated:
                self._source.note_truncation(p)
            elif p.in_target:
                self._unchecked[p.committed_as] = CopiedEnd(p.route.target_id, p.in_target[-1])
        return [*self.partitions, self._map]

    def _map_batch(self, p: PartitionCopy, offsets: Sequence[int], target: int) -> None:
        """Add a written batch to the offset map, with its source ``offsets`` and its first offset in the standby.

        If ``target`` is an offset that earlier records or their commit marker had used, the standby has lost records.
        The partition is then marked as truncated instead.
        """
        if p.committed_as in self._truncated:
            return
        earlier = self._unchecked.get(p.committed_as)
        has_lost_marker = earlier is not None and target == earlier.offset
        if has_lost_marker or (p.in_target and target < p.in_target[-1]):
            self._truncated.add(p.committed_as)
            self._source.note_truncation(p)
            p.bookmarks = ()  # a position, like the map, can only store target offsets that ascend
        else:
            self._encoder.add_batch(self._mapped[p.committed_as], offsets, target)

    def _has_new_note(self) -> bool:
        self._source.deliver_notes()
        return super()._has_new_note()

    def _start_clock(self) -> None:
        """Let the notes of idle partitions wait for the records of the others, so that one transaction has both."""
        if self._has_new_note() and self._transaction_start is None:
            self._transaction_start = time.monotonic()
        super()._start_clock()

    def _commit_due(self) -> bool:
        if self._transaction_start is None:
            return self._recommit_due()
        return self._source.is_drained or self._encoder.waiting_runs >= _MOST_RUNS or super()._commit_due()

    async def _commit(self, *, ending: bool) -> None:
        await super()._commit(ending=ending)
        self._transaction_start = None  # also if a note has changed back, so that there was nothing to commit

    async def _end_transaction(self, positions: Mapping[TopicPartition, Position]) -> None:
        """Queue the offset map's records for this transaction, and commit them together with the positions."""
        await self._check_earlier_ends()
        for place, position in positions.items():
            if place not in self._truncated:
                self._encoder.advance(self._mapped[place], position.offset)
        while self._encoder.waiting_runs:
            await self._sink.drain(self._check)  # a record refers to the offset of an earlier one
            record = Record(0, int(time.time() * 1000), content_of(None, self._encoder.take_record()))
            batch = OutputBatch(write_batch([record], ZSTD), 1, 0)
            self._map.queue.append(batch)
            self._map.queued_bytes += batch.size
            self._feeder.queued_bytes += batch.size  # the sink releases the bytes of every batch that it writes
        await super()._end_transaction(positions)

    async def _check_earlier_ends(self) -> None:
        """Prevent a commit that would hide lost records. The next session then reports their partitions."""
        written = {
            p.committed_as: self._unchecked.pop(p.committed_as)
            for p in self.partitions
            if p.committed_as in self._unchecked and p.in_target[-1] > self._unchecked[p.committed_as].offset
        }
        if written and (lost := await find_overwritten_targets(self._sink.contents, written, self._sink.producer_id)):
            self._truncated.update(lost)
            raise DoubtError(f"the standby has lost records that it had copied to {describe_partitions(sorted(lost))}")

    def _check(self) -> None:
        if self._source.is_waiting and self._transaction_start is None:
            self._note_progress()
        super()._check()

    def _explain_stall(self, idle: float) -> GaveUpError:
        return GaveUpError(
            f"no progress for {idle:.0f} s. Check that the archive's bucket responds, and that the standby's brokers"
            " accept writes"
        )
