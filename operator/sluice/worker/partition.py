"""The state of one source partition in a worker: its queue of batches, its counts and its position."""

import math
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from sluice.kafka.records.batch import max_timestamp
from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import Counts, PartitionOwner
from sluice.plan.replay.position.restore_stall_reason import NO_NOTE, RestoreNote
from sluice.plan.replay.position.source_target_offset_mapping import note_written
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import TopicRoute
from sluice.worker.pace.original_timing import EventClock, Rhythm
from sluice.worker.selection.pass_through_or_repack import Follow, PartitionSelection
from sluice.worker.selection.recording_limit import RecordingLimit
from sluice.worker.selection.selected_batches import OutputBatch

if TYPE_CHECKING:
    from sluice.worker.selection.deduplication import Deduplicator


class BatchDestination(NamedTuple):
    """A partition of the target, and its topic's id."""

    place: TopicPartition
    topic_id: str


@dataclass(slots=True, kw_only=True, eq=False)
class Outbox(ABC):
    """Batches made of one source partition, which a sink takes in order. Each names one of ``destinations``.

    The sink stops at a batch without bytes, which the session removes.
    """

    source: TopicPartition
    destinations: Sequence[BatchDestination]
    counts: Counts = field(default_factory=Counts)
    """The sink adds the checksum of each batch that it takes."""
    queue: deque[OutputBatch] = field(default_factory=deque)
    queued_bytes: int = 0
    """Bytes that are queued, or taken and not yet written."""
    open: bool = False
    """Whether a set of batches routed to several partitions is only partly sent. No commit is possible then."""
    is_refused: bool = False
    """Whether the target has rejected the records of a batch."""

    @property
    def done(self) -> bool:
        """Whether it is certain that no more batches come."""
        return False

    @property
    @abstractmethod
    def unfinished(self) -> bool:
        """Whether the next commit has to include the next batch."""

    def is_early(self, rhythm: Rhythm | None, now: float) -> bool:
        """Whether the next batch has to wait for its time."""
        return False

    def take(self) -> OutputBatch:
        """Remove the next batch, which is sent now."""
        return self.queue.popleft()

    def note_written(self, batch: OutputBatch, offset: int) -> None:  # noqa: B027
        """Note that the target has put the first record of a batch at ``offset``. Batches are noted in their order."""

    @abstractmethod
    def describe(self, batch: OutputBatch) -> str:
        """Name the records of a batch that was taken, for an error message."""


class DeadLetterOutbox(Outbox):
    """Dead letters of invalid records that a partition's position has passed. They are committed with that position."""

    @property
    def unfinished(self) -> bool:
        return bool(self.queue)

    def describe(self, batch: OutputBatch) -> str:
        return f"dead letters for records of {self.source}"


@dataclass(slots=True, kw_only=True, eq=False)
class PartitionCopy(Outbox):
    """State of one partition in one session. ``position`` is what the next commit stores under ``committed_as``."""

    route: TopicRoute
    committed_as: TopicPartition
    selection: PartitionSelection
    position: int
    committed: int
    fetch_offset: int
    batch_bytes: int = 0
    """Size of the last batch that was queued."""
    queued_seconds: float = 0.0
    """The sum of the queued batches' ``pace_seconds``."""
    deduplicator: Deduplicator | None = None
    """Deduplication state of the partition, if the rules need it."""
    refresh: Callable[[], Awaitable[None]] | None = None
    """Reads what is new in the target. Awaited before selection, if deduplication looks at the target."""
    follow: Follow | None = None
    """Reads the originals that dead letters point to. Awaited before selection, if records may be pointers."""
    dead: DeadLetterOutbox | None = None
    """For invalid records, if there is a dead-letter topic."""
    pause: str = ""
    """The reason to wait, reported with the position."""
    clock: EventClock = field(default_factory=EventClock)
    """The partition's event time, for a replay in the original rhythm."""
    owner: PartitionOwner | None = None
    """This worker as owner of the position, if partitions were reassigned to workers."""
    bookmarks: Sequence[int] = ()
    """Source offsets that no batch reaches across, and whose places in the target are committed with the position."""
    in_target: tuple[int, ...] = ()
    """These places, as far as the target has acknowledged batches."""
    note: RestoreNote = NO_NOTE
    """The source's last note, which is committed with the position. ``reported_note`` is the one that was."""
    reported_note: RestoreNote = NO_NOTE
    map_offsets: Callable[[Sequence[int], int], None] | None = None
    """Receives the source offsets of each written batch, and its offset in the target, before ``in_target`` moves."""
    handled: HandledOffsets | None = None
    """The offsets that a Redrive has handled. None in other replays, and if an earlier release didn't record them."""
    recording: RecordingLimit | None = None
    """Keeps ``handled`` small enough to be committed."""

    @property
    def end(self) -> int:
        """First offset that isn't wanted."""
        return self.selection.end

    @property
    def done(self) -> bool:
        return self.position >= self.end

    @property
    def dirty(self) -> bool:
        """Whether the position has moved since the last commit, or is about to."""
        return self.position != self.committed or self.open

    @property
    def unfinished(self) -> bool:
        return self.open

    @property
    def wants_data(self) -> bool:
        """Whether there is more to fetch."""
        return self.fetch_offset < self.end and not self.is_too_scattered

    @property
    def is_too_scattered(self) -> bool:
        """Whether a Redrive has to stop after the queued batches, because it can't record more offsets."""
        return self.recording is not None and self.recording.is_reached

    def queue_batch(self, batch: OutputBatch) -> int:
        """Queue a selected batch, and return the number of bytes that this adds to the buffer.

        A batch without records and dead letters only moves the position. It is merged into the last queued batch, or
        applied immediately if the queue is empty.
        """
        self.fetch_offset = batch.next_offset
        if not batch.view and not batch.letters:
            if self.queue:
                self.queue[-1].absorb(batch)
            else:
                self.position = batch.next_offset
                self.count(batch)
            return batch.size
        self.queue.append(batch)
        self.queued_seconds += batch.pace_seconds
        if batch.view:
            self.batch_bytes = len(batch.view)
            self.queued_bytes += self.batch_bytes
        return batch.size

    def pass_letters(self, admit: Callable[[float], bool]) -> None:
        """Advance past queued batches that have only dead letters, which moves those into the dead-letter outbox.

        It waits until that outbox is empty, since its letters must be written in the open transaction at any pace.
        Don't call it during a commit, whose positions may have been sent already. ``admit`` is `RateLimit.admit`.
        """
        while self.queue and not self.queue[0].view and not (self.dead is not None and self.dead.queue):
            if not admit(self.queue[0].pace_seconds):
                return
            self.take()

    def count(self, batch: OutputBatch) -> None:
        """Add a passed batch to the counts, and queue its dead letters, which belong in the same transaction."""
        self.counts += batch.counts()
        if self.handled is not None:
            self.handled = self.handled.advance(batch.next_offset, batch.passed_over)
        if self.dead is not None and batch.letters:
            self.dead.queue.extend(OutputBatch(letter.view, letter.records, 0) for letter in batch.letters)
            self.dead.queued_bytes += sum(len(letter.view) for letter in batch.letters)

    def take(self) -> OutputBatch:
        batch = self.queue.popleft()
        self.queued_seconds -= batch.pace_seconds
        batch.first_offset = self.position
        self.position = batch.next_offset
        self.count(batch)
        self.open = not batch.ends
        return batch

    def note_written(self, batch: OutputBatch, offset: int) -> None:
        if self.map_offsets is not None:
            self.map_offsets(batch.offsets, offset)
        if self.bookmarks:
            self.in_target = note_written(self.bookmarks, self.in_target, batch.first_offset, offset, batch.records)

    def is_early(self, rhythm: Rhythm | None, now: float) -> bool:
        if rhythm is None:
            self.clock.forget()
            return False
        if self.open or not self.queue[0].view:  # these go with what they belong to
            return False
        return self.clock.early(max_timestamp(self.queue[0].view), rhythm, now)

    @property
    def waits(self) -> bool:
        """Whether the partition's next records aren't due yet, in the original rhythm."""
        return self.clock.due_at > time.monotonic()

    def describe(self, batch: OutputBatch) -> str:
        """If records were routed to several partitions, the offsets are those of all that were routed together."""
        end = batch.next_offset
        if not batch.ends:
            end = next(later.next_offset for later in self.queue if later.ends) if self.open else self.position
        if end - batch.first_offset == 1:
            return f"{self.source}, offset {batch.first_offset}"
        return f"{self.source}, offsets {batch.first_offset} to {end - 1}"

    def as_position(self) -> Position:
        """The position to commit."""
        own = self.deduplicator.own if self.deduplicator is not None and self.deduplicator.needs_own else ()
        reached = self.clock.reached(time.monotonic())
        epoch = self.selection.epochs.before(self.position)
        return Position(
            offset=self.position,
            counts=self.counts,
            producers=frozenset(own),
            pause=self.pause,
            event=reached,
            owner=self.owner,
            leader_epoch=epoch,
            bookmarks=self.in_target,
            note=self.note,
            handled=self.handled,
        )


def next_due(partitions: Iterable[PartitionCopy]) -> float:
    """Seconds until the next partition that waits for the original rhythm is due; infinite if none waits."""
    return min((p.clock.due_at - time.monotonic() for p in partitions if p.waits), default=math.inf)
