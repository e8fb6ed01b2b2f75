"""A replay's position in a partition, and the transactions that commit positions with the records."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final

from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.admin.group_offsets import OffsetAndMetadata
from sluice.kafka.record_errors import DoubtError, FencedError, MetadataTooLargeError, PositionLostError
from sluice.kafka.records.leader_epochs import UNKNOWN
from sluice.kafka.wire.transaction import ProducerIdentity, Transactions
from sluice.plan.replay.position.expression_problems import drop_reasons
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import (
    Counts,
    PartitionOwner,
    bookmarks_of,
    event_time_of,
    handled_of,
    is_replay_commit,
    note_of,
    pause_of,
    position_owner,
    producers_of,
    transaction_of,
)
from sluice.plan.replay.position.restore_stall_reason import NO_NOTE, RestoreNote
from sluice.plan.topic_partition import TopicPartition

TRANSACTION_TIMEOUT_MS: Final = 60_000
_SHORT_PAUSE: Final = 40
"""Characters that suffice for a pause's reason and its number."""


def transactional_id(prefix: str, shard: int) -> str:
    """The id under which the records and positions of ``shard`` are committed, by one producer at a time."""
    return f"{prefix}-{shard}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Position:
    """A replay's committed offset in a source partition, with the metadata that is committed with it.

    Attributes:
        counts: the records handled up to the offset.
        producers: ids of the producers that wrote them, where that matters.
        pause: the reason that the worker waits; empty if it doesn't.
        event: the time of the `EventClock`, if there is one.
        owner: the worker that has the partition, if it was reassigned.
        committed_in: producer id and epoch of the transaction that committed the offset.
        leader_epoch: of the last source record before the offset.
        bookmarks: offsets of the target, as in `plan.replay.position.source_target_offset_mapping`.
        handled: the offsets that a Redrive has handled, if they are known.
    """

    offset: int
    counts: Counts
    producers: frozenset[int] = frozenset()
    pause: str = ""
    event: int | None = None
    owner: PartitionOwner | None = None
    committed_in: ProducerIdentity | None = None
    leader_epoch: int = UNKNOWN
    bookmarks: tuple[int, ...] = ()
    note: RestoreNote = NO_NOTE
    handled: HandledOffsets | None = None

    @property
    def metadata(self) -> str:
        """Metadata that is committed with the offset."""
        by = "" if self.committed_in is None else str(self.committed_in)
        return self.counts.to_offset_metadata(
            self.producers, self.pause, self.event, self.owner, by, self.bookmarks, self.note.to_text(), self.handled
        )

    def shorten(self) -> Position:
        """The position without the examples and explanations that only the status shows."""
        counts = replace(self.counts, samples=(), problems=drop_reasons(self.counts.problems))
        return replace(self, counts=counts, pause=self.pause[:_SHORT_PAUSE])

    def require(self, owner: PartitionOwner | None, place: TopicPartition) -> None:
        """Check that the worker ``owner`` may continue to copy the partition ``place`` from this position.

        An owner is None if the partitions were never reassigned, and its epoch grows with each reassignment. Raise
        `FencedError` if the position belongs to a later assignment than the worker's, and `DoubtError` if the position
        hasn't been handed over to the worker yet.
        """
        if self.owner == owner:
            return
        if self.owner is not None and (owner is None or self.owner.epoch > owner.epoch):
            raise FencedError(
                f"partitions were reassigned, and another worker now copies {place}, so this worker is stopping"
            )
        raise DoubtError(f"the position of {place} hasn't been handed over to this worker yet")

    @classmethod
    def committed(cls, offset: int, metadata: str | None, leader_epoch: int = UNKNOWN) -> Position:
        """Parse a committed offset and its metadata."""
        counts, producers, owner = Counts.parse(metadata), producers_of(metadata), position_owner(metadata)
        by = ProducerIdentity.read(transaction_of(metadata))
        pause, event = pause_of(metadata), event_time_of(metadata)
        return cls(
            offset=offset,
            counts=counts,
            producers=producers,
            pause=pause,
            event=event,
            owner=owner,
            committed_in=by,
            leader_epoch=leader_epoch,
            bookmarks=bookmarks_of(metadata),
            note=note_of(metadata),
            handled=handled_of(metadata),
        )


class ShardTransactions(Transactions):
    """The transactions of one shard, whose group's offsets are a replay's positions."""

    async def positions(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, Position]:
        """Read the committed positions, waiting for those that are pending in a transaction.

        Raises:
            PositionLostError: a partition has none.
        """
        wanted = list(partitions)
        positions = {
            place: Position.committed(at.offset, at.metadata, at.leader_epoch)
            async for place, at in iterate_cooperatively((await self.read_offsets(wanted)).items())
            if is_replay_commit(at.metadata)
        }
        missing = [str(place) for place in wanted if place not in positions]
        if missing:
            raise PositionLostError(
                f"group {self.group} has no committed position of this replay for"
                f" {', '.join(missing[:5])}{f' and {len(missing) - 5} more' if len(missing) > 5 else ''}. Either the"
                " position expired, or someone reset the group",
                advice="Starting again could copy records twice, so find out which records the target already"
                " contains, delete this ReplayJob, and apply it with another spec.runId and a range that starts after"
                " them",
            )
        return positions

    async def commit_positions(self, positions: Mapping[TopicPartition, Position]) -> None:
        """Make ``positions`` part of the open transaction. Raises `MetadataTooLargeError` if even short ones don't fit.

        Kafka's limit on metadata can be lowered at any time, and a worker may not read it, so it reacts to a rejection.
        """
        try:
            await self._commit_in_full(positions)
        except MetadataTooLargeError:
            await self._commit_in_full({at: position.shorten() for at, position in positions.items()})

    async def _commit_in_full(self, positions: Mapping[TopicPartition, Position]) -> None:
        await self.commit_offsets(
            {
                at: OffsetAndMetadata(p.offset, p.metadata, p.leader_epoch)
                async for at, p in iterate_cooperatively(positions.items())
            }
        )
