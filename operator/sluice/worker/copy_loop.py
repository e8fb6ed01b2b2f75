"""The worker's copy loop, which writes each record of a replay to the target exactly once.

A *shard* is the set of source partitions that one worker copies, and a *session* is one attempt to copy it. A
*position* is the next offset to copy in a source partition. A session does this:

1. It fences all earlier workers of the shard, so that they can't write or commit anything more.
2. Only then does it read the committed positions, which can't change from now on.
3. It copies records in transactions of limited size and duration. Each transaction contains both the records and the
   new positions, so Kafka commits both or neither.

For example, a worker commits position 100, writes the records up to 150, and is killed. Its successor's fencing aborts
the open transaction. The successor reads position 100 and writes those records again. Consumers with
``isolation.level=read_committed`` see them once.

A session never tries to recover from a failure whose outcome is unknown, such as a timeout. It raises `DoubtError`, and
`worker.process` starts a new session, exactly as if the process had been killed. So there is a single way to recover,
and the tests that kill workers cover it. When you change this module, don't catch such an error and carry on: after a
failed write, the positions in memory are ahead of what Kafka has.

`worker.sink` defines what a session requires of the target, and `worker.kafka_sink` implements that for Kafka.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.record_errors import DoubtError, FencedError, ReplayError
from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import Assignment
from sluice.worker.deduplication_scans import ScanCallbacks
from sluice.worker.errors import GaveUpError, RangeLostError, TooScatteredError
from sluice.worker.pace.rate import RateLimit
from sluice.worker.pace.records_and_bytes_limiter import PORTION_SECONDS
from sluice.worker.partition import Outbox, PartitionCopy, next_due
from sluice.worker.read_ahead import Feeder
from sluice.worker.shard import Shard
from sluice.worker.sink import BatchSink
from sluice.worker.source import BatchSource
from sluice.worker.transaction_spans import TransactionSpans

if TYPE_CHECKING:
    from sluice.worker.deduplication_state import SeenKeys
    from sluice.worker.fetch_dead_letter_originals import PointerScans

_RECOMMIT_SECONDS: Final = 600.0
"""Kafka expires an offset some time after its last commit, so unchanged positions are committed again this often."""
_SHORTEST_WAIT: Final = 0.001
_LONGEST_WAIT: Final = 1.0
_STATUS_SECONDS: Final = 2.0
"""Shortest interval between commits that only report the reason for a pause."""
_CLOCKS_SECONDS: Final = 10.0
"""Interval between commits of clock readings. A succeeding worker waits again for the time since the last one."""


class StatusSchedule:
    """Decides when to commit unchanged positions again, in order to report the worker's status.

    A worker has no access to Kubernetes. The metadata of its positions is its only way to report its clock readings and
    the reason for a pause. That reason is stored with the position of the first partition.
    """

    def __init__(self, rate: RateLimit) -> None:
        self._rate = rate
        self._at = self._clocks_at = time.monotonic()

    def due(self, partitions: Sequence[PartitionCopy]) -> bool:
        """Whether a commit is due to report event times, a changed reason for a pause, or a new note."""
        if self._clocks_due() and not all(p.done for p in partitions):
            return True
        if time.monotonic() - self._at <= _STATUS_SECONDS:
            return False
        return self._waits_for() != partitions[0].pause or any(p.note != p.reported_note for p in partitions)

    def renew(self, partitions: Sequence[PartitionCopy], *, ending: bool) -> Collection[TopicPartition]:
        """Mark the present status as reported, and return the partitions whose positions have to be committed for it.

        The status consists of the clock readings, each partition's note, and the reason for a pause, which is stored
        with the first partition. With ``ending``, the worker is about to exit, so it reports no pause.
        """
        sources = set()
        if self._clocks_due() or (ending and self._rate.rhythm is not None):
            sources |= {p.source for p in partitions if not p.done}
            self._clocks_at = time.monotonic()
        for p in partitions:
            if p.note != p.reported_note:
                p.reported_note = p.note
                sources.add(p.source)
        first = partitions[0]
        before, first.pause = first.pause, "" if ending else self._waits_for()
        if first.pause != before:
            sources.add(first.source)
        self._at = time.monotonic()
        return sources

    def _clocks_due(self) -> bool:
        return self._rate.rhythm is not None and time.monotonic() - self._clocks_at > _CLOCKS_SECONDS

    def _waits_for(self) -> str:
        pause = self._rate.pause()
        return pause.note if pause is not None else ""


class Session:
    """One attempt of a worker to copy its shard, from the committed positions until the end, a stop or an error."""

    def __init__(
        self,
        assignment: Assignment,
        shard: int,
        source: BatchSource,
        sink: BatchSink,
        rate: RateLimit,
        on_progress: Callable[[], None],
        seen_keys: SeenKeys | None = None,
        pointers: PointerScans | None = None,
        spans: TransactionSpans | None = None,
        rejections: int = 0,
    ) -> None:
        """The session opens and closes ``source`` and ``sink``. Scans are kept in ``seen_keys`` and ``pointers``.

        ``on_progress`` is called when positions advance, at waits that the rate asks for, and while a scan advances.
        ``rejections`` is the number of earlier sessions whose positions were too large for Kafka.
        """
        self._assignment = assignment
        self._shard = shard
        self._rejections = rejections
        self._limits = assignment.limits
        self._transaction_seconds = assignment.limits.transaction_ms / 1000
        self._rate = rate
        self._on_progress = on_progress
        self._stop = False
        self._renew = False
        self._has_advanced = False
        self._wake = asyncio.Event()
        self._source = source
        self._sink = sink
        self._seen_keys = seen_keys
        self._pointers = pointers
        self._spans = spans
        # An error of the fetching task. An early end is kept apart, because fetched records are committed first.
        self._error: Exception | None = None
        self._lost: RangeLostError | TooScatteredError | None = None
        # Monotonic times: the last progress, the start of the open transaction (None if there is none), and the last
        # commit of all positions.
        self._moved = time.monotonic()
        self._transaction_start: float | None = None
        self._recommitted = time.monotonic()
        self._status = StatusSchedule(rate)
        self.partitions: list[PartitionCopy] = []

    @property
    def counts(self) -> Counts:
        """Counts of everything written for this shard's partitions, in all sessions of all workers."""
        return sum((p.counts for p in self.partitions), Counts())

    @property
    def _leaving(self) -> bool:
        return self._stop or self._renew

    def stop(self) -> None:
        """Commit what has been written, then return."""
        self._stop = True
        self._wake.set()

    def renew(self) -> None:
        """Commit and return, so that the next session can connect with renewed credentials."""
        self._renew = True
        self._wake.set()

    async def run(self) -> bool:
        """Copy the shard. Return True at its end, and False after `stop`, `renew` or a change of the maximum rate.

        Raises:
            DoubtError: the outcome of a request is unknown, and the caller should start another session.
            ReplayError: another session would fail in the same way.
        """
        try:
            await self._open()
            if self._leaving:  # scans may be incomplete
                return False
            try:
                return await self._copy_while_fetching()
            except FencedError:
                raise  # the successor's fencing has already aborted this worker's transaction
            except ReplayError:
                await self._sink.abandon()
                raise
            except DoubtError:
                await self._sink.settle()
                raise
        finally:
            self._source.close()
            self._sink.close()

    async def _open(self) -> None:
        """Connect to the source and the target, read the committed positions, and prepare each partition's copy."""
        shard = Shard(self._assignment, self._shard, self._seen_keys, self._rate.grain_ms, self._rejections)
        await run_concurrently(self._source.connect(), self._sink.connect())
        # Open the source first. If its topic was deleted, Kafka has deleted the positions too, and the error should
        # report the missing topic rather than the missing positions.
        await self._source.open((route.source, route.source_id) for route in self._assignment.routes)
        committed = await self._sink.open(shard.target_topics, shard.committed_as)
        self._rate.begin_session()
        if self._rate.maximum_rate is not None and self._assignment.list_sharing_shards(self._shard):
            # The workers that share the target wait for each other's transactions, so keep these short.
            self._transaction_seconds = min(self._transaction_seconds, PORTION_SECONDS)
        self.partitions += shard.partitions(committed, self._rate.maximum_rate)
        for partition in self.partitions:
            self._add_target_reads(partition)
        self._feeder = Feeder(
            self._source, self.partitions, self._limits, self._rate, self._note_fetched, self._assignment.skip_expired
        )
        await self._sink.start(self._prepare_outboxes(), self._note_written)
        watch = ScanCallbacks(lambda: not self._leaving, self._on_progress)
        if self._seen_keys is not None:
            # This has to follow the fencing. Only then does the target contain everything that earlier workers have
            # committed, and the positions list their producer ids.
            await self._seen_keys.learn(self._source, self._sink.contents, self.partitions, watch)
        if self._pointers is not None:
            await self._pointers.learn(self._source, self.partitions, watch)
        if self._spans is not None:
            self._spans.begin_session()
        self._moved = time.monotonic()

    def _prepare_outboxes(self) -> list[Outbox]:
        return [*self.partitions, *(p.dead for p in self.partitions if p.dead is not None)]

    def _add_target_reads(self, p: PartitionCopy) -> None:
        """Let a partition read what is new in the target, or the records that its dead letters point to."""
        if self._seen_keys is not None and p.deduplicator is not None and p.deduplicator.scans_target:
            watch = ScanCallbacks(lambda: not self._stop, self._on_progress)
            p.refresh = partial(self._seen_keys.learn_target, self._sink.contents, [p], watch)
        if self._pointers is not None:
            # Never stop this scan early: an unread record would count as missing.
            watch = ScanCallbacks(lambda: True, self._note_progress)
            p.follow = self._pointers.make_follower(p.selection, self._sink.contents, watch)

    # -- copying ------------------------------------------------------------------------------------------------------

    async def _copy_while_fetching(self) -> bool:
        fetching = asyncio.create_task(self._feeder.run())
        fetching.add_done_callback(self._note_fetching_ended)
        try:
            return await self._copy()
        except BaseException as error:
            if self._spans is not None and self._transaction_start is not None:
                self._spans.send_failure(self._transaction_start, error)
            raise
        finally:
            fetching.cancel()
            await asyncio.gather(fetching, return_exceptions=True)

    async def _copy(self) -> bool:
        """Send and commit until the shard is complete (True), or until the session has to end early (False)."""
        while True:
            self._prepare_span()
            self._check()
            self._wake.clear()  # before looking at the state, so that no change from here on is missed
            finished = all(p.done for p in self.partitions)
            # If retention has deleted a part of the range, first write and commit the records that were already
            # fetched. They exist nowhere else.
            has_reached_loss = self._has_sent_all_before_loss()
            leaving = self._leaving or self._rate.has_new_maximum_rate
            must_commit = leaving or finished or has_reached_loss
            if not must_commit:
                must_commit = await self._send_unless_due()
            if not must_commit:
                await self._wait_for_work()
                continue
            await self._commit(ending=finished or has_reached_loss or self._stop)
            if self._lost is not None and has_reached_loss:
                raise self._lost
            if finished or leaving:
                return finished

    def _has_sent_all_before_loss(self) -> bool:
        return self._lost is not None and not any(p.queue for p in self.partitions)

    def _prepare_span(self) -> None:
        if self._spans is not None and self._transaction_start is None:
            self._spans.prepare(lambda: self.counts)

    async def _send_unless_due(self) -> bool:
        """Send what is ready, unless a commit is due already. Returns whether a commit is due now."""
        if self._commit_due():
            return True
        await self._send()
        self._start_clock()
        return self._commit_due()

    async def _wait_for_work(self) -> None:
        """Wait until a commit is due, the rate or the original timing allows more records, or something arrives."""
        seconds = min(self._time_left(), self._rate.wait() or _LONGEST_WAIT, next_due(self.partitions))
        await self._wait(seconds)

    async def _send(self) -> None:
        if not self._rate.wait():
            for p in self.partitions:
                p.pass_letters(self._rate.admit)
        await self._sink.send()

    def _start_clock(self) -> None:
        """Start the transaction's timer once a position has moved, even if no record was written."""
        if self._transaction_start is None and any(p.dirty for p in self.partitions):
            self._transaction_start = time.monotonic()

    def _commit_due(self) -> bool:
        if self._transaction_start is None:
            return self._recommit_due() or self._status.due(self.partitions)
        age = time.monotonic() - self._transaction_start
        return self._sink.full or age >= self._transaction_seconds

    def _has_new_note(self) -> bool:
        return any(p.note != p.reported_note for p in self.partitions)

    def _recommit_due(self) -> bool:
        return time.monotonic() - self._recommitted > _RECOMMIT_SECONDS

    def _time_left(self) -> float:
        """Until the open transaction is old enough to end, in seconds."""
        if self._transaction_start is None:
            return _LONGEST_WAIT
        left = self._transaction_start + self._transaction_seconds - time.monotonic()
        return min(max(_SHORTEST_WAIT, left), _LONGEST_WAIT)

    async def _wait(self, seconds: float) -> None:
        """Until something was answered or fetched, or ``seconds`` have passed."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._wake.wait()

    async def _commit(self, *, ending: bool) -> None:
        """Commit the open transaction together with the positions of the partitions that need a commit.

        A partition needs a commit if it has advanced, if its status is to be reported, or if all positions are due to
        be committed again.
        """
        await self._finish_open()
        if self._assignment.bookmarks:  # they include offsets in the target, which only Kafka's responses provide
            await self._sink.drain(self._check)
        recommit = self._recommit_due()
        has_new_note = self._has_new_note()  # a restore's scan moves no position
        reporting = self._status.renew(self.partitions, ending=ending)
        to_commit = [
            partition for partition in self.partitions if partition.dirty or recommit or partition.source in reporting
        ]
        if not to_commit:
            return
        for partition in to_commit:
            if partition.deduplicator is not None:
                partition.deduplicator.own.add(self._sink.producer_id)
        positions = {partition.committed_as: partition.as_position() for partition in to_commit}
        # From here on the transaction counts as open, even if it contains only positions.
        began = self._transaction_start or time.monotonic()
        self._transaction_start = began
        await self._end_transaction(positions)
        advances = any(partition.dirty for partition in to_commit)
        for partition in to_commit:
            partition.committed = positions[partition.committed_as].offset
        self._transaction_start = None
        if recommit:
            self._recommitted = time.monotonic()
        if advances:
            self._has_advanced = True
        if advances or has_new_note:
            self._on_progress()
        if self._spans is not None:
            self._spans.send_commit(began, lambda: self.counts)

    async def _end_transaction(self, positions: Mapping[TopicPartition, Position]) -> None:
        await self._sink.commit(positions, self._check)

    async def _finish_open(self) -> None:
        """Send the rest of each set of batches that is only partly sent.

        Routing splits a range of source records into one batch for each target partition. A position can only be before
        or after the whole range, so all of these batches have to be in the same transaction.
        """
        while any(p.open for p in self.partitions):
            self._wake.clear()
            self._check()
            if self._lost is not None and any(p.open and not p.queue for p in self.partitions):
                raise self._lost  # the rest of the set will never arrive
            await self._sink.send(finish=True)
            if any(p.open for p in self.partitions):
                await self._wait(_LONGEST_WAIT)

    def _note_progress(self) -> None:
        self._moved = time.monotonic()
        self._on_progress()

    def _note_fetched(self) -> None:
        self._moved = time.monotonic()
        self._wake.set()

    def _note_written(self, size: int) -> None:
        if size:
            self._moved = time.monotonic()
            self._feeder.release(size)
        self._wake.set()

    def _check(self) -> None:
        """Raise an error of the background tasks, or `GaveUpError` if nothing has moved for too long."""
        if error := self._error or self._sink.error:
            raise error
        # Waiting for the pace isn't a stall.
        waits_for_rate = self._rate.wait() > 0
        if waits_for_rate or all(p.done or p.waits for p in self.partitions):
            self._moved = time.monotonic()
            # A new session starts by waiting for the rate that the previous session's writes have used up. If that
            # counted as progress, a worker whose writes all fail would never give up.
            if not waits_for_rate or self._has_advanced or self._rate.pause():
                self._on_progress()
        idle = time.monotonic() - self._moved
        if idle > self._limits.stall_seconds:
            raise self._explain_stall(idle)

    def _explain_stall(self, idle: float) -> GaveUpError:
        waiting = [f"{p.source} at offset {p.fetch_offset} of {p.end}" for p in self.partitions if not p.done]
        return GaveUpError(
            f"no progress for {idle:.0f} s: {', '.join(waiting[:5])}. The source may have lost records since the "
            "plan was made, an open transaction may be blocking them, or the target may not be accepting writes. "
            "If the source reads the records from remote storage, increase its remote.fetch.max.wait.ms"
        )

    def _note_fetching_ended(self, task: asyncio.Task[None]) -> None:
        if task.cancelled() or (error := task.exception()) is None:
            return
        if isinstance(error, RangeLostError | TooScatteredError):
            self._lost = error
        else:
            self._error = error if isinstance(error, Exception) else DoubtError(repr(error))
        self._wake.set()
