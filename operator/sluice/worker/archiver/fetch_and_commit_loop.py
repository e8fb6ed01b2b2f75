"""One session of the archive writer, which copies records from Kafka to the bucket.

Four kinds of tasks run concurrently, and share a `WriterProgress`:

- One task *surveys* Kafka: it reads the partitions, their leaders and their offsets, and proposes a restore point.
- One task for each broker fetches new records, and with lower priority the bases. It passes them to `PackUploads`.
- One task copies the tail of a restore point that ends before open transactions.
- `WriterSession.run` commits as soon as all records of the proposed point are fetched, and after a burst of records.
  While no point is completed, it commits at a fixed interval.

If a partition or a broker fails, only the affected partitions pause. Any other failure ends the session. The next
session starts from the last commit in the bucket, so nothing in memory has to be repaired.
"""

import asyncio
import contextlib
import logging
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Final
from uuid import UUID

from sluice.kafka.errors import KafkaError, error_from_code
from sluice.kafka.record_errors import CorruptBatchError, DeniedError, DoubtError
from sluice.kafka.records.leader_epochs import UNKNOWN, LeaderEpochs
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_loop import OFFSET_OUT_OF_RANGE, fetch_partitions
from sluice.kafka.wire.fetch_produce import FetchedPartition, WantedPartition
from sluice.plan.archive.commits import KeyId, PartitionId
from sluice.plan.archive.writer_full_copy_decisions import choose_keys, format_key_day
from sluice.plan.topic_partition import kafka_uuid
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.archiver.batches import CHUNK_BYTES, split_runs
from sluice.worker.archiver.kafka_metadata_polling import Address, WriterAdmin
from sluice.worker.archiver.next_commit_state import FollowedPartition, PendingPoint, RepairProgress, WriterProgress
from sluice.worker.archiver.open_transaction_restore_points import PointHistory
from sluice.worker.archiver.pack_upload_and_fencing import PackUploads, WriterChain
from sluice.worker.archiver.processed_offsets import add_processed_offsets
from sluice.worker.archiver.tail_copy import HeldPartition, TailCopy
from sluice.worker.kafka_source import is_only_compacted
from sluice.worker.source import WantedBatches

log = logging.getLogger(__name__)

_FETCH_BYTES: Final = 8 * 1024 * 1024
_ALL_FETCHES_BYTES: Final = 24 * 1024 * 1024
_ROUND_FETCHES: Final = 4
"""Partitions that are behind share so many fetches. Each share ends with a cut batch, which is fetched again."""
_WAIT_MS: Final = 500
"""For records that are known to exist: a broker may have to get them from remote storage."""
_BASE_TURN: Final = 4
"""While there is much to follow, one base is fetched after so many other fetches."""
_BURST_BYTES: Final = 64 * 1024 * 1024
"""A broker has had a *burst* if it returned so many bytes of new records before the writer caught up with it.

A burst is committed immediately, so that a standby can start to copy it. Each additional commit makes later restores
slower. The writer catches up every second, so steady traffic adds commits only from about this size a second.
"""
_PAUSE_SHARE: Final = 0.1
"""The pause after a small Fetch, and before a survey that an error asks for, as a share of the commits' interval."""
_PATIENCE_SHARE: Final = 0.5
"""The time for which a restore point waits for open transactions and new topics, as a share of that interval."""
_TAIL_INTERVALS: Final = 2
"""After so many of these intervals, a restore point is committed without its tail. Uploads can double that."""


@dataclass(slots=True)
class _BrokerFetcher:
    """The state of the task that fetches from one broker.

    Attributes:
        had_records: the broker returned new records before the writer last caught up with it.
    """

    address: Address
    connection: Connection | None = None
    turn: int = 0
    had_records: bool = False


@dataclass(slots=True, kw_only=True)
class _WriterFetch:
    """One Fetch request, with the encryption keys and the number of the survey from the time when it was sent.

    Attributes:
        asked: by topic id and partition number, each partition with the offset and epochs for which it was fetched.
        received_bytes: the size of the records in the parts of the response that have been processed so far.
    """

    base: bool
    size: int
    wait_ms: int
    key_ids: Mapping[str, KeyId]
    keys: Mapping[KeyId, bytes]
    survey: int
    topics: list[tuple[UUID, list[WantedPartition]]] = field(default_factory=list)
    asked: dict[tuple[UUID, int], tuple[FollowedPartition, int, LeaderEpochs]] = field(default_factory=dict)
    received_bytes: int = 0


class WriterSession:
    """Follows the topics from the chain's head on."""

    def __init__(
        self,
        assignment: WriterAssignment,
        chain: WriterChain,
        packs: PackUploads,
        points: PointHistory,
        repairs: Mapping[PartitionId, RepairProgress],
        admin: WriterAdmin,
        settings: Callable[[], ConnectionSettings],
        read_topics: Callable[[], WriterTopics],
    ) -> None:
        """Prepare a session that continues from the newest archive commit in ``chain``.

        ``chain`` must already have fenced other writers. ``settings`` and ``read_topics`` return what the mounted files
        contain at the time of the call. A *survey* is the regular query of Kafka's partitions, leaders and offsets.
        """
        self._assignment = assignment
        self._chain = chain
        self._packs = packs
        self._tails = TailCopy(admin, settings, packs.make_separate())
        # Restore points for which the committed records behind open transactions still have to be copied.
        self._without_tail: asyncio.Queue[PendingPoint] = asyncio.Queue()
        self._admin = admin
        self._settings = settings
        self._read_topics = read_topics
        self._progress = WriterProgress(chain.head, assignment.keep_seconds, points, repairs)
        self.committed_repairs = repairs
        # The monotonic time at which the pending restore point stops waiting for open transactions and new topics.
        self._patience_ends = 0.0
        self._pause = assignment.commit_seconds * _PAUSE_SHARE
        # For each broker, the event that wakes its fetching task.
        self._fetchers: dict[Address, asyncio.Event] = {}
        self._bytes_since_caught_up: Counter[Address] = Counter()
        self._tasks: list[asyncio.Task[None]] = []
        self._survey_due, self._commit_due = asyncio.Event(), asyncio.Event()
        # A day, and the encryption key of each topic id for that day. An empty day means that they are outdated.
        self._keys: tuple[str, dict[str, KeyId]] = ("", {})
        self._fetches = 0
        # Reasons for an early survey: the cluster was closed for a switchover, records have stopped arriving, or a
        # partition has a new problem.
        self._is_last_point_due = self._have_records_stopped = self._has_new_problem = False
        self._ending = False
        self._failure: BaseException | None = None

    def end(self) -> None:
        """Commit what was fetched, and return soon."""
        self._ending = True
        self._commit_due.set()

    async def run(self, committed: Callable[[], None]) -> None:
        """Work until `end`, and call ``committed`` after each commit. If Kafka fails, a last commit comes first."""
        self._start(asyncio.create_task(self._survey_regularly()))
        self._start(asyncio.create_task(self._copy_tails()))
        try:
            due = time.monotonic() + self._assignment.commit_seconds
            while not self._ending:
                await _await_event(self._commit_due, due - time.monotonic())
                due = time.monotonic() + self._assignment.commit_seconds
                if not self._ending:
                    await self._commit()
                    committed()
                    if self._chain.head.point is not None:
                        # The next point is proposed when the interval ends. Wait for it, so that one commit is enough.
                        due += self._assignment.commit_seconds * _PATIENCE_SHARE + self._pause
            await self._cancel_tasks()
            if self._failure is None or isinstance(self._failure, KafkaError):
                await self._commit()
            if self._failure is not None:
                raise self._failure
        finally:
            await self._cancel_tasks()
            await self._packs.close()
            await self._tails.close()

    def _start(self, task: asyncio.Task[None]) -> None:
        def note_end(_: object) -> None:
            if not task.cancelled() and (error := task.exception()) is not None:
                self._failure = self._failure or error
                self.end()

        task.add_done_callback(note_end)
        self._tasks.append(task)

    async def _cancel_tasks(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _commit(self) -> None:
        # No await may come between these two calls. The positions have to match the uploaded chunks exactly, and the
        # fetching tasks advance both.
        uploads, contents = self._packs.take_uploads(), self._progress.take_contents()
        repairs = self._progress.describe_repairs()
        chunks = [chunk for upload in uploads for chunk in await upload]
        await self._chain.commit(replace(contents, chunks=chunks))
        self._progress.note_written(self._chain.head)
        self.committed_repairs = repairs
        for gap in contents.gaps:
            name = f"{contents.names[gap.place.topic_id]}-{gap.place.partition}"
            log.warning("gap in %s from offset %d to %d: %s", name, gap.first, gap.end - 1, gap.cause.value)

    async def _survey_regularly(self) -> None:
        """Query Kafka's partitions and offsets once per commit interval, and earlier when a problem requires it.

        Only a regular survey proposes a restore point, and commits the writer's positions to its consumer group.
        Setting ``due`` to the past makes the next survey a regular one.
        """
        progress = self._progress
        due = 0.0
        while True:
            # A switchover is waiting for a restore point, so propose one as soon as no other is pending.
            if self._is_last_point_due and progress.pending is None:
                self._is_last_point_due = False
                due = 0.0
            is_regular = time.monotonic() >= due
            if is_regular:
                due = time.monotonic() + self._assignment.commit_seconds
            await self._use_renewed_settings()
            topics = self._read_topics()
            if self._chain.clock.is_overruled(topics.future_ms):  # the next session begins at the present time
                self.end()
                return
            behind = self._find_offsets_behind()
            has_dropped_point = await self._survey(topics, is_regular=is_regular)
            if has_dropped_point:  # at the regular time, a purge might hit the next point too
                due = time.monotonic()
            self._commit_if_complete()
            if is_regular:
                await self._copy_positions()
                await self._explain_standstills(behind)
            await asyncio.sleep(self._pause)
            await self._await_next_survey(due)

    async def _use_renewed_settings(self) -> None:
        settings = self._settings()
        if settings != self._admin.settings:  # a token was renewed
            await self._admin.close()
            self._admin.settings = settings

    def _find_offsets_behind(self) -> dict[FollowedPartition, int]:
        """The partitions that are behind, each with its current offset."""
        partitions = self._progress.partitions.values()
        return {partition: partition.position.offset for partition in partitions if partition.is_behind}

    async def _survey(self, topics: WriterTopics, *, is_regular: bool) -> bool:
        """Survey Kafka once, and apply the result. Returns whether that has dropped the pending restore point.

        A survey reads the partitions' leaders and offsets. A regular one also proposes a restore point, unless one is
        still pending.
        """
        progress = self._progress
        clock = self._chain.clock
        with_point = is_regular and progress.pending is None and not clock.may_be_backdating()
        survey = await self._admin.survey(self._assignment, topics, clock.read_ms(), with_point=with_point)
        if with_point:
            self._patience_ends = time.monotonic() + self._assignment.commit_seconds * _PATIENCE_SHARE
        await add_processed_offsets(self._admin, survey, topics.names, progress.partitions)
        had_point = progress.pending is not None
        # The returned runs are empty, and cover offsets that Kafka Streams deleted after it had processed them.
        for place, run, key_id in progress.take_survey(topics, survey, with_point=with_point):
            self._packs.add(place, run, key_id, topics.keys[key_id], base=False)
        # The topics' keys may have changed, so they are chosen again.
        self._keys = ("", {})
        self._wake_fetchers({seen.leader for seen in survey.partitions.values()})
        return had_point and progress.pending is None

    def _wake_fetchers(self, leaders: set[Address]) -> None:
        """Start a task for each leader that has none yet, and let all tasks look at their partitions again."""
        for address in leaders - self._fetchers.keys():
            self._fetchers[address] = asyncio.Event()
            self._start(asyncio.create_task(self._fetch_from(address)))
        for surveyed in self._fetchers.values():
            surveyed.set()

    async def _await_next_survey(self, due: float) -> None:
        """Wait until the monotonic time ``due``, or until there is a reason for an early survey.

        The reasons are a new problem and a switchover, whose clients wait for the next restore point. If records have
        merely stopped arriving, the wait only ends if the cluster turns out to deny all writes.
        """
        while True:
            await _await_event(self._survey_due, due - time.monotonic())
            have_stopped, self._have_records_stopped = self._have_records_stopped, False
            is_closed = have_stopped and await self._admin.denies_all_writes()
            if is_closed or not have_stopped or self._has_new_problem or time.monotonic() >= due:
                self._is_last_point_due |= is_closed
                self._has_new_problem = False
                return

    def _request_survey(self) -> None:
        self._has_new_problem = True
        self._survey_due.set()

    async def _copy_positions(self) -> None:
        """Commit to the group just after a survey: it names topics by name, which must still mean the same topics."""
        partitions = self._progress.partitions
        offsets = {
            followed.name: min(position.offset, followed.position.offset)
            for place, position in self._chain.head.positions.items()
            if (followed := partitions.get(place)) is not None and followed.readable
        }
        try:
            await self._admin.alter_group_offsets(self._assignment.group, offsets)
        except KafkaError as error:
            log.warning(
                "the archive writer couldn't commit its offsets, so topics that wait for it keep their records "
                "longer: %s",
                error.message,
            )

    async def _explain_standstills(self, offsets_before: Mapping[FollowedPartition, int]) -> None:
        """Find the problem of each partition that was behind before the survey, and got no records at that offset."""
        partitions = [partition for partition, offset in offsets_before.items() if partition.stood_at == offset]
        offsets = {partition.name: partition.position.offset for partition in partitions if partition.readable}
        reasons = await self._admin.explain_standstills(offsets)
        for followed in partitions:
            if offsets.get(followed.name) == followed.position.offset:
                followed.problem = reasons[followed.name]

    def _commit_if_complete(self) -> None:
        if time.monotonic() >= self._patience_ends:
            self._progress.stop_waiting()
            if (pending := self._progress.freeze_for_tail()) is not None:
                self._without_tail.put_nowait(pending)
        if self._progress.is_point_complete():
            self._commit_due.set()

    async def _copy_tails(self) -> None:
        """Copy the tail of each queued restore point, which is the committed records behind open transactions.

        The first point whose tail fails is dropped, and the following ones are committed without a tail. A disaster
        often starts with such a failure, and then prevents further points. The previous point gives exact results, so
        it has to remain the newest.
        """
        has_failed = False
        while True:
            pending = await self._without_tail.get()
            seconds = self._assignment.commit_seconds * _TAIL_INTERVALS
            pending.tail = await self._tails.copy(partial(self._describe_held, pending), seconds)
            pending.has_tried_tail = True
            if pending is self._progress.pending:
                if pending.tail is None and not has_failed:
                    self._progress.pending = None
                has_failed = pending.tail is None
            self._commit_if_complete()

    def _describe_held(self, pending: PendingPoint) -> dict[PartitionId, HeldPartition] | None:
        """The partitions that need a tail, or None if the point was dropped or one of them has no encryption key.

        These are the partitions in ``stable_ends``, in which the point ends before an open transaction. Each is
        described with its present leader and today's key.
        """
        if pending is not self._progress.pending:
            return None
        keys = self._progress.topics.keys
        key_ids = choose_keys(keys, format_key_day(self._chain.clock.read_ms()))
        held = {}
        for place, start in pending.stable_ends.items():
            if place.topic_id in pending.left_out:
                continue
            if place.topic_id not in key_ids or place not in self._progress.partitions:
                return None
            key_id = key_ids[place.topic_id]
            followed = self._progress.partitions[place]
            at_point = pending.partitions[place]
            if followed.seen is not None:
                at_point = at_point._replace(leader=followed.seen.leader)
            held[place] = HeldPartition(followed.name, start, at_point, key_id, keys[key_id])
        return held

    async def _fetch_from(self, address: Address) -> None:
        """Follow the partitions that a broker leads, and copy their bases when there is time."""
        fetcher = _BrokerFetcher(address)
        try:
            while True:
                is_busy = await self._fetch_turn(fetcher)
                self._commit_if_complete()
                if not is_busy:
                    await _await_event(self._fetchers[address], self._pause)
        finally:
            if fetcher.connection is not None:
                fetcher.connection.close()

    async def _fetch_turn(self, fetcher: _BrokerFetcher) -> bool:
        """Fetch once from a broker, and return whether more records are waiting.

        New records come first. Old records for a full copy (``base``) are fetched when the writer has caught up, and
        otherwise in every few turns. After an error, the broker's partitions pause until the next survey.
        """
        fetcher.turn += 1
        is_busy = False
        try:
            connection = await self._connect_if_needed(fetcher)
            if connection is None or connection.closed:
                return False
            is_busy = await self._fetch(connection, fetcher.address, base=False)
            if not is_busy:
                self._note_caught_up(fetcher)
            if not is_busy or fetcher.turn % _BASE_TURN == 0:
                is_busy |= await self._fetch(connection, fetcher.address, base=True)
        except (KafkaError, DoubtError, DeniedError) as error:
            for partition in self._list_readable(fetcher.address):
                self._suspend(partition, f"{partition.name} can't be read: {error}")
        return is_busy

    async def _connect_if_needed(self, fetcher: _BrokerFetcher) -> Connection | None:
        """Return the connection to a broker. A new one is opened only if the broker has a partition to read."""
        is_connected = fetcher.connection is not None and not fetcher.connection.closed
        if not is_connected and self._list_readable(fetcher.address):
            fetcher.connection = await Connection.open(*fetcher.address, self._settings)
        return fetcher.connection

    def _note_caught_up(self, fetcher: _BrokerFetcher) -> None:
        """Commit after a burst. If the records have stopped, request a survey, because a switchover may be waiting."""
        size = self._bytes_since_caught_up.pop(fetcher.address, 0)
        if size >= _BURST_BYTES:
            self._commit_due.set()
        if fetcher.had_records and not size and self._progress.topics.has_standby:
            self._have_records_stopped = True
            self._survey_due.set()
        fetcher.had_records = size > 0

    def _list_readable(self, address: Address) -> list[FollowedPartition]:
        """Return the readable partitions that the broker at ``address`` leads.

        A partition whose topic has no encryption key for today is left out, and its ``problem`` is set.
        """
        day = format_key_day(self._chain.clock.read_ms())
        if day != self._keys[0]:
            self._keys = (day, choose_keys(self._progress.topics.keys, day))
        partitions = []
        for partition in self._progress.partitions.values():
            if partition.readable and partition.seen is not None and partition.seen.leader == address:
                if partition.place.topic_id in self._keys[1]:
                    partitions.append(partition)
                else:
                    partition.problem = (
                        f"topic {partition.name.topic} is waiting for its encryption key for {day}. The operator"
                        " creates these keys, so check that it is running and can use the root key"
                    )
        return partitions

    def _suspend(self, partition: FollowedPartition, problem: str) -> None:
        """Leave a partition alone until the next survey, which a new problem brings forward."""
        if not partition.problem:
            self._request_survey()
        partition.problem, partition.readable, partition.stood_at = problem, False, None

    def _may_fetch(self, partition: FollowedPartition, *, base: bool) -> bool:
        return self._progress.may_copy_base(partition) if base else not self._progress.is_frozen(partition)

    async def _fetch(self, connection: Connection, address: Address, *, base: bool) -> bool:
        """Fetch once, and return whether more is waiting. Partitions that were served longest ago come first.

        With ``base``, fetch old records for a full copy instead of new records.
        """
        await self._packs.await_room()
        partitions = [partition for partition in self._list_readable(address) if self._may_fetch(partition, base=base)]
        if not partitions:
            return False
        request = self._plan_fetch(partitions, base=base)
        parts = await fetch_partitions(connection, request.topics, request.size, request.wait_ms)
        self._fetches += 1
        has_more = False
        for part in parts:
            followed, offset, epochs = request.asked[part.topic_id, part.partition]
            request.received_bytes += len(part.records)
            # A survey or a commit may have moved the partition while the request was under way.
            has_moved = (followed.find_next(base=base), followed.epochs) != (offset, epochs)
            if has_moved or not self._progress.is_following(followed) or not self._may_fetch(followed, base=base):
                continue
            if part.error or part.diverging is not None:
                await self._take_refusal(connection, followed, part, offset)
            else:
                has_more |= self._take_part(request, followed, part, offset)
        if not base:
            self._bytes_since_caught_up[address] += request.received_bytes
        # A large response also suggests that more is waiting.
        return has_more or request.received_bytes >= min(request.size, CHUNK_BYTES) // 2

    def _plan_fetch(self, partitions: Sequence[FollowedPartition], *, base: bool) -> _WriterFetch:
        """Build the Fetch request for these partitions of one broker, starting with those served longest ago.

        With ``base``, it requests old records for a full copy. All brokers share a limit on the response size, and the
        partitions that are behind share the size of a few responses.
        """
        behind = len(partitions) if base else sum(partition.is_behind for partition in partitions)
        size = max(CHUNK_BYTES, min(_FETCH_BYTES, _ALL_FETCHES_BYTES // len(self._fetchers)))
        partition_size = max(CHUNK_BYTES, size * _ROUND_FETCHES // max(_ROUND_FETCHES, behind))
        request = _WriterFetch(
            base=base,
            size=self._packs.limit_fetch(size, len(self._fetchers)),
            wait_ms=_WAIT_MS if behind else 0,
            key_ids=self._keys[1],
            keys=self._progress.topics.keys,
            survey=self._progress.surveys,
        )
        in_order = sorted(partitions, key=attrgetter("served"))
        for topic_id, of_topic in groupby(in_order, attrgetter("place.topic_id")):
            as_uuid = kafka_uuid(topic_id)
            wanted = []
            for followed in of_topic:
                offset = followed.find_next(base=base)
                epoch = UNKNOWN if base else followed.epochs.before(offset)
                wanted.append(WantedPartition(followed.place.partition, offset, partition_size, epoch))
                request.asked[as_uuid, followed.place.partition] = followed, offset, followed.epochs
            request.topics.append((as_uuid, wanted))
        return request

    def _take_part(
        self, request: _WriterFetch, followed: FollowedPartition, part: FetchedPartition, offset: int
    ) -> bool:
        """Process a partition's part of a response that has no error. Returns whether more of it is waiting.

        ``offset`` is the offset that was requested. ``request.base`` is true if the request is for a full copy of old
        records, which doesn't affect the partition's health.
        """
        base = request.base
        followed.stable_end = part.last_stable_offset
        if not base:
            followed.checked = request.survey
        if part.records:
            key_id = request.key_ids[followed.place.topic_id]
            self._take_records(followed, part, key_id, request.keys[key_id], base=base)
            has_advanced = followed.find_next(base=base) > offset
            return has_advanced and (base or followed.is_behind)
        # No records arrived. If the partition is behind although the response had room, remember the offset, so that
        # the next survey can look for the cause, such as an open transaction.
        if not base and followed.stood_at != offset:
            followed.problem = ""
            response_had_room = request.received_bytes < request.size // 2
            followed.stood_at = offset if followed.is_behind and response_had_room else None
        return False

    def _take_records(
        self, followed: FollowedPartition, part: FetchedPartition, key_id: KeyId, key: bytes, *, base: bool
    ) -> None:
        """Add a partition's fetched records to the packs, and advance the partition past them.

        With ``base``, the records belong to a full copy, which stops at ``base_end``. A corrupt batch suspends the
        partition.
        """
        end, epochs = (followed.base_end, None) if base else (None, followed.epochs)
        try:
            for run in split_runs(
                part.records, followed.find_next(base=base), end, part.aborted, str(followed.name), epochs
            ):
                self._progress.advance(followed, run, part.high_watermark, self._chain.clock.read_ms(), base=base)
                self._packs.add(followed.place, run, key_id, key, base=base)
                followed.served = self._fetches
                if not base:
                    followed.problem = ""
        except CorruptBatchError as error:
            self._suspend(followed, str(error))

    async def _take_refusal(
        self, connection: Connection, followed: FollowedPartition, part: FetchedPartition, offset: int
    ) -> None:
        """Handle a fetch at ``offset`` that returned an error or a diverging leader epoch instead of records.

        If Kafka has lost records that were already read, note the first lost offset. If the offset is out of range
        for the first time, request a survey. For any other error, suspend the partition.
        """
        epochs = followed.epochs
        log_start = followed.seen.start if followed.seen else 0
        if (diverging := part.diverging) is not None:
            wanted = WantedBatches(followed.place.topic_id, followed.name, offset, 0, epochs)
            is_compacted = await is_only_compacted(connection, wanted, diverging)
            if (followed.position.offset, followed.epochs) != (offset, epochs):
                return  # the partition's position changed during the request
            if is_compacted:
                epochs.adopt_earlier(offset, diverging)
            else:
                lost = epochs.lost(offset, diverging)
                # If the first lost offset is uncertain, assume that the entire log was replaced.
                first_lost = lost.first if lost.exact else min(lost.first, log_start)
                self._progress.note_replacement(followed, first_lost)
                self._commit_due.set()
        elif part.error != OFFSET_OUT_OF_RANGE:
            self._suspend(followed, error_from_code(part.error, f"fetching {followed.name}").message)
        elif followed.position.epoch == UNKNOWN and followed.seen is not None and followed.seen.end < offset:
            # The log has become shorter, and without an epoch Sluice can't find out where it differs.
            self._progress.note_replacement(followed, log_start)
        elif followed.refused_at != offset:  # usually Kafka has deleted records, which the next survey settles
            followed.refused_at = offset
            followed.readable = False
            self._request_survey()
        else:
            self._suspend(
                followed,
                f"the leader of {followed.name} doesn't have offset {offset}. If this persists, Kafka has been reset"
                " to an earlier state. In that case, restore the cluster from the archive, or recreate the topic",
            )


async def _await_event(event: asyncio.Event, seconds: float) -> None:
    """Wait until the event is set, for ``seconds`` at most, and clear it."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(max(0, seconds)):
            await event.wait()
    event.clear()
