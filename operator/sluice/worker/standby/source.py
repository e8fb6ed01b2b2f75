"""A growing archive as the `BatchSource` of a standby's worker.

Each partition is first *filled*, which is a restore of its slice. It then *follows* the later commits. Three tasks read
the archive, so that a long copy never delays the partitions that are up to date: one fills, one follows for partitions
that are far behind, and one follows for the others. A partition is read by one task at a time.

The source reads ahead of what the session has written. So each `RestoreNote` waits with the offset from which it is
true, and the session collects it once the partition's position has reached that offset.
"""

import asyncio
import time
from collections import defaultdict, deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from sluice.archive.format.chain import commit_name
from sluice.concurrent_tasks import run_concurrently
from sluice.plan.archive.commits import GapCause, PartitionId, RestorePoint
from sluice.plan.archive.tails import list_tail_ends
from sluice.plan.replay.position.restore_stall_reason import TARGET_TRUNCATED, RestoreNote
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import ArchiveReading, Assignment, StandbyCopy
from sluice.worker.partition import PartitionCopy
from sluice.worker.restore.join_chunks_across_commits import JOIN_BYTES, ChunkJoiner, JoinedBatches
from sluice.worker.restore.mounted_archive import MountedArchive
from sluice.worker.restore.source import RestoreSource
from sluice.worker.source import MissingOffsets
from sluice.worker.standby.new_commits import NewCommitsWalk
from sluice.worker.standby.point_limits import PointLimits

if TYPE_CHECKING:
    from sluice.worker.restore.kept_records import KeptRecords

RETRY_SECONDS: Final = 30.0
"""The pause of a partition after a damaged object, and of a topic after it has rejected records."""
_POLL_SECONDS: Final = 0.5
_SEARCH_SECONDS: Final = 60.0
"""Interval between full searches for the newest commit. Polling for the next number doesn't get past a lost commit."""
_NEAR_COMMITS: Final = 8
"""Partitions are read together if they are at most so many commits apart."""


class StandbySource(RestoreSource):
    """Fills and follows a shard's partitions for one session. Call `resume` before the first read."""

    def __init__(
        self,
        assignment: Assignment,
        reading: ArchiveReading,
        shard: int,
        archive: MountedArchive,
        standby: StandbyCopy,
        on_note: Callable[[], None],
    ) -> None:
        """``on_note`` is called when `deliver_notes` may have something new."""
        super().__init__(assignment, reading, shard, archive)
        self._standby = standby
        self._on_note = on_note
        state = {assignment.routes[route].source_id for route in standby.state_routes}
        self._limits = {place: 0 for place in self._partitions if place.topic_id in state}
        """For the partitions that end at restore points, the end of the newest one that this session has seen."""
        self._copies: dict[PartitionId, PartitionCopy] = {}
        self._notes: dict[PartitionId, RestoreNote] = {}
        """The note that each partition will have once everything that was read is written."""
        # Notes that wait for the session, each with the offset from which it is true.
        self._undelivered: dict[PartitionId, deque[tuple[int, RestoreNote]]] = defaultdict(deque)
        self._paused_until: dict[PartitionId, float] = {}
        self._following: set[PartitionId] = set()
        """The partitions of the walks along new commits that are running."""
        # In a failover, the offsets at which the records behind open transactions end.
        self._tail_ends: dict[PartitionId, int] = {}
        # The number of running reads of the archive, and the number of its newest known commit.
        self._walks = self._newest = 0
        # The first commit of another archive generation, once one was found.
        self._foreign: int | None = None
        self._has_polled = False
        self._has_work = asyncio.Event()

    def resume(self, copies: Sequence[PartitionCopy], refusals: Mapping[TopicPartition, float]) -> None:
        """Continue each partition from its committed position and note.

        A note records the archive commit up to which a partition is copied, which is 0 during its first fill. A
        partition is marked as outdated if the next commit that it needs has expired. ``refusals`` are the times at
        which partitions last rejected records, and a recent one pauses the whole topic.
        """
        recent = {place: at for place, at in refusals.items() if time.monotonic() < at + RETRY_SECONDS}
        paused = {place.topic: at + RETRY_SECONDS for place, at in recent.items()}
        for copy in copies:
            place = PartitionId(copy.route.source_id, copy.source.partition)
            partition = self._partitions[place]
            self._copies[place] = copy
            self._notes[place] = copy.note
            partition.offset = copy.position
            # `points_commit` only applies to a partition that stops at the ends of restore points.
            if copy.note.points_commit and place not in self._limits:
                self._add_note(place, copy.note._replace(points_commit=0))
            self._end_fill(place, copy.position)
            self._forget_ignored_damage(place)
            note = self._notes[place]
            needed = note.commit + 1 if note.commit else partition.commit
            # Allowing a lost commit gives up all earlier ones. A filled partition keeps their records and continues,
            # because a new fill couldn't get them back.
            amendments = self._repository.catalog.amendment_chain.amendments if note.commit else self._amendments
            # One check is enough, because a change of the expiry ends the session.
            if needed < amendments.expiry.first_commit_of(place.topic_id) and not note.outdated:
                self._add_note(place, note._replace(outdated=GapCause.EXPIRED.value))
            elif copy.source in recent:
                self._add_note(place, note._replace(is_refused=True))
            if copy.source.topic in paused:
                self._paused_until[place] = paused[copy.source.topic]

    def _forget_ignored_damage(self, place: PartitionId) -> None:
        """Stop reporting damage in commits that the user has given up, since no walk will read them again."""
        note = self._notes[place]
        first_ignored = self._repository.catalog.first_ignored
        if note.damage is not None and first_ignored is not None and note.followed_commit >= first_ignored - 1:
            self._add_note(place, note._replace(damage=None))

    @property
    def is_drained(self) -> bool:
        """Whether nothing is being read, and the positions have passed everything that was read."""
        return not self._walks and not self._undelivered

    @property
    def is_waiting(self) -> bool:
        """Whether the bucket responds, and contains nothing that could be copied now."""
        return self._has_polled and self.is_drained

    def deliver_notes(self) -> None:
        """Give each of the session's partitions the note that is true at its position.

        Raises:
            DoubtError: the archive was amended, so chunks that have expired may have been noted as missing.
        """
        self._require_same_records(self._repository.catalog.amendments)
        for place, notes in list(self._undelivered.items()):
            copy = self._copies[place]
            while notes and notes[0][0] <= copy.position:
                copy.note = notes.popleft()[1]
            if not notes:
                del self._undelivered[place]

    def note_truncation(self, copy: PartitionCopy) -> None:
        """Start no more walks for a partition whose target has lost records. That is true at every position."""
        place = PartitionId(copy.route.source_id, copy.source.partition)
        self._undelivered.pop(place, None)
        self._notes[place] = self._notes[place]._replace(outdated=TARGET_TRUNCATED)
        copy.note = copy.note._replace(outdated=TARGET_TRUNCATED)

    def _add_note(self, place: PartitionId, note: RestoreNote) -> None:
        self._notes[place] = note
        self._undelivered[place].append((self._partitions[place].offset, note))
        self._on_note()

    async def _restore_all(self) -> None:
        if self._standby.tail_commit:
            point = (await self._repository.catalog.read_commit(self._standby.tail_commit)).point
            self._tail_ends = list_tail_ends(point) if point else {}
        await run_concurrently(
            self._poll(),
            self._work(self._choose_before_tail, self._append_tail),
            self._work(self._choose_unfilled, self._restore_some),
            self._work(partial(self._choose_behind, is_far=False), self._follow),
            self._work(partial(self._choose_behind, is_far=True), self._follow),
        )

    async def _poll(self) -> None:
        """Run until cancelled, and wake the waiting tasks when the archive has a new commit or a pause has ended.

        Each round only probes the next commit's name. The catalog is refreshed every `_SEARCH_SECONDS`.
        """
        catalog = self._repository.catalog
        searched_at = time.monotonic()
        while True:
            if catalog.head is not None and catalog.head.number > self._newest:
                self._newest = catalog.head.number
                self._wake_tasks()
            while self._foreign is None and await self._repository.store.get(commit_name(self._newest + 1)) is not None:
                self._newest += 1
                self._wake_tasks()
            await asyncio.sleep(_POLL_SECONDS)
            self._has_polled = True
            now = time.monotonic()
            if due := [place for place, until in self._paused_until.items() if until <= now]:
                for place in due:
                    del self._paused_until[place]
                self._wake_tasks()
            if now - searched_at >= _SEARCH_SECONDS:
                searched_at = now
                await catalog.refresh()

    def _wake_tasks(self) -> None:
        self._has_work.set()
        self._has_work = asyncio.Event()  # for the tasks that wait from now on

    async def _work(
        self, choose: Callable[[], list[PartitionId]], copy: Callable[[Sequence[PartitionId]], Awaitable[None]]
    ) -> None:
        """Run until cancelled: ``copy`` the partitions that ``choose`` returns, or wait if there are none."""
        while True:
            if not (places := choose()):
                await self._has_work.wait()
                continue
            for place in places:
                self._partitions[place].damage = None  # its note keeps the damage until the object is read
            self._walks += 1
            await copy(places)
            self._walks -= 1
            self._wake_tasks()

    @property
    def _join_bytes(self) -> int:
        return JOIN_BYTES // self._walks

    # -- filling ------------------------------------------------------------------------------------------------------

    def _choose_unfilled(self) -> list[PartitionId]:
        unfilled = [place for place, note in self._notes.items() if not note.commit and not note.outdated]
        if not unfilled:
            self._archive.drop_scans()
        return [place for place in unfilled if place not in self._paused_until]

    def _find_tombstones_end(self, place: PartitionId) -> int:
        """Keep all tombstones, because any group of the primary may have read the values that they delete."""
        return 0

    def _find_first_unread(self, point: RestorePoint) -> Mapping[PartitionId, int]:
        """Keep all that the primary may still have, because its groups can start or move anywhere later."""
        return dict.fromkeys(self._partitions, 0)

    def _queue_batches(self, batches: JoinedBatches, kept: KeptRecords | None) -> None:
        super()._queue_batches(batches, kept)
        self._end_fill(batches.place, batches.end)

    def _step_over(self, place: PartitionId, missing: MissingOffsets, joiner: ChunkJoiner) -> None:
        first = self._partitions[place].offset
        super()._step_over(place, missing, joiner)
        if (end := self._partitions[place].offset) > first:
            note = self._notes[place]
            self._add_note(place, note._replace(missing=(note.missing[0] if note.missing else first, end)))
            self._end_fill(place, end)

    def _end_fill(self, place: PartitionId, queued: int) -> None:
        """Let a partition follow if its slice is ``queued`` to the end, even if other slices of the walk are not."""
        partition = self._partitions[place]
        if not self._notes[place].commit and queued >= partition.end:
            partition.offset = queued  # a large chunk is queued before the walk has advanced the offset
            self._reach(place, partition.commit)
            self._wake_tasks()

    def _tell(self, place: PartitionId, note: RestoreNote) -> None:
        if note.damage is not None:
            self._paused_until[place] = time.monotonic() + RETRY_SECONDS
        known = self._notes[place]
        self._add_note(place, known._replace(scanned=note.scanned, damage=note.damage or known.damage))

    # -- following ----------------------------------------------------------------------------------------------------

    @property
    def _last(self) -> int:
        last = self._newest if self._foreign is None else self._foreign - 1
        if (first_ignored := self._repository.catalog.first_ignored) is not None:
            last = min(last, first_ignored - 1)
        return min(last, self._standby.last_commit or last)

    def _find_walk_start(self, place: PartitionId) -> int:
        """The commit after which the partition's next walk starts."""
        note = self._notes[place]
        is_below_limit = self._partitions[place].offset < self._limits.get(place, 0)
        return note.commit if is_below_limit else note.followed_commit

    def _choose_behind(self, *, is_far: bool) -> list[PartitionId]:
        """Choose partitions that can read their next archive commits together.

        ``is_far`` selects between the partitions that are far behind and the others, because separate tasks serve them.
        The result is the partition that is least behind, and those within a few commits of it.
        """
        last = self._last
        behind = {}
        for place, note in self._notes.items():
            if note.outdated or place in self._following or place in self._paused_until:
                continue
            commit = self._find_walk_start(place)
            is_far_behind = last - commit > _NEAR_COMMITS
            if 0 < commit < last and is_far_behind == is_far:
                behind[place] = commit
        foremost = max(behind.values(), default=0)
        return [place for place, commit in behind.items() if foremost - commit <= _NEAR_COMMITS]

    async def _follow(self, places: Sequence[PartitionId]) -> None:
        """Queue these partitions' records from the commits that they haven't copied yet, and update their notes.

        Partitions with an application's state have an entry in ``_limits``, and are copied only up to the end of a
        restore point. A newer restore point that the walk finds raises the limit for the next walk.
        """
        copied = {place: (self._find_walk_start(place), self._partitions[place].offset) for place in places}
        limited = self._limits.keys() & places
        limits = PointLimits({place: max(self._limits[place], self._partitions[place].offset) for place in limited})
        catalog, options = self._repository.catalog, self._archive.options
        walk = NewCommitsWalk(catalog, self._standby.timeline, copied, self._last, options.allows_missing, limits)
        self._following.update(places)
        # The operator relies on this: a commit that is newer than an Erasure never gives the standby the key's values.
        self._require_same_records(await self._read_amendments())
        # The standby may have copied such values earlier, and only the Erasure's tombstones let Kafka remove them.
        await self._copy_walk(walk, walk.ends, {}, keeps_erasure_tombstones=True)
        self._following.difference_update(places)
        self._foreign = self._foreign or walk.foreign
        self._limits |= limits.raised
        for place in places:
            self._note_walk_end(place, walk, limits if place in limited else None)
        if not walk.reached:  # the newest commits are lost, so the same walk would be chosen again immediately
            await asyncio.sleep(_POLL_SECONDS)

    def _note_walk_end(self, place: PartitionId, walk: NewCommitsWalk, limits: PointLimits | None) -> None:
        """Update a partition's note with the archive commit that a walk has reached, or with why it is outdated.

        ``limits`` is None unless the partition is copied only up to the ends of restore points. A partition that has
        stopped at a damaged object doesn't advance.
        """
        is_sound = self._partitions[place].damage is None
        if place in walk.outdated:
            if limits is not None and is_sound:
                if place in limits.raised:
                    return  # the next walk copies up to that restore point, and then stops at the same gap
                self._reach_limit(place, limits)
            self._add_note(place, self._notes[place]._replace(outdated=walk.outdated[place].value))
        elif place in walk.ends and is_sound:
            if limits is not None:
                self._reach_limit(place, limits)
            else:
                self._reach(place, walk.reached)

    def _reach_limit(self, place: PartitionId, limits: PointLimits) -> None:
        note = self._notes[place]
        commit = max(note.commit, limits.copied.get(place, 0))
        followed = max(note.followed_commit, limits.reached.get(place, 0))
        # A walk that has only found a new restore point doesn't show that damage or a rejection has ended.
        if commit > note.commit or followed > note.followed_commit:
            self._reach(place, commit, followed if followed > commit else 0)

    def _reach(self, place: PartitionId, commit: int, points_commit: int = 0) -> None:
        note = self._notes[place]
        reached = RestoreNote(commit=commit, missing=note.missing, outdated=note.outdated, points_commit=points_commit)
        self._add_note(place, reached)

    # -- the tail of a failover ---------------------------------------------------------------------------------------

    def _choose_before_tail(self) -> list[PartitionId]:
        return [
            place
            for place, end in self._tail_ends.items()
            if place in self._partitions
            and self._partitions[place].offset < end
            and self._find_walk_start(place) >= self._standby.last_commit
            and not (self._notes[place].outdated or place in self._following or place in self._paused_until)
        ]

    async def _append_tail(self, places: Sequence[PartitionId]) -> None:
        ranges = {place: (self._partitions[place].offset, self._tail_ends[place]) for place in places}
        await self._copy(ranges, self._standby.tail_commit, {})
        for place in places:
            if self._partitions[place].damage is None:
                self._reach(place, self._notes[place].commit, self._notes[place].points_commit)
