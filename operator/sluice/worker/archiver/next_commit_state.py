"""The state that the archive writer's next commit stores: positions, gaps, stuck partitions and a restore point.

A restore point starts as a `PendingPoint`, with the high watermarks that a survey has read. It is only committed once
the writer has fetched every partition up to there. It is dropped if Kafka has changed those records in the meantime, by
compaction, deletion or an unclean election, because the archive could then not reproduce that state. A later survey
proposes the next point.

`plan.archive.writer_full_copy_decisions` explains bases and missed tombstones, and
`plan.archive.purged_records` the records that Kafka Streams deletes.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from sluice.kafka.records.leader_epochs import UNKNOWN, LeaderEpochs
from sluice.plan.archive import writer_full_copy_decisions
from sluice.plan.archive.commits import (
    RESTORE_POINTS,
    ArchiveCommit,
    ArchivePosition,
    Chunk,
    Gap,
    GapCause,
    GroupMetadata,
    GroupOffsets,
    KeyId,
    PartitionId,
    RestorePoint,
)
from sluice.plan.archive.full_copy_schedule import FullCopySchedule
from sluice.plan.archive.purged_records import MOST_DROPPED_POINTS, find_owner_offset
from sluice.plan.archive.repairs import Repair, choose_repair
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.archiver.assignment import WriterTopics
from sluice.worker.archiver.batches import BatchRun
from sluice.worker.archiver.kafka_metadata_polling import SurveyedPartition, WriterSurvey
from sluice.worker.archiver.open_transaction_restore_points import PointHistory, add_tail


class RepairProgress(NamedTuple):
    """A partition's ``repair`` and ``repairs`` at a commit. A large repair takes longer than a session lasts."""

    left: Repair | None
    begun: tuple[Repair, ...]


class PurgedRun(NamedTuple):
    """The empty run for offsets that Kafka Streams has purged, and the key for its chunk."""

    place: PartitionId
    run: BatchRun
    key_id: KeyId


@dataclass(slots=True, eq=False, kw_only=True)
class FollowedPartition:
    """A partition in one session.

    Attributes:
        seen: as of the last survey that could read it.
        readable: whether it is fetched. After an error it waits for the next survey.
        problem: the reason why it doesn't advance.
        mark: a time, and the high watermark after that time, which the position is to pass next.
        checked: the number of the last survey after which a Fetch has confirmed the position's epoch.
        stable_end: the last stable offset, as of the last Fetch.
        stood_at: the offset at which a Fetch got nothing, although the partition had more.
        refused_at: the offset that the leader last reported as out of range.
        served: the number of the last Fetch that had records for it.
        replaced_from: the first offset that Kafka has lost. The next commit ends with the lost records.
        repair: the damaged offsets that are left to copy again, once no other base is open. ``repairs`` are all that
            this worker has begun. No commit stores them: the operator asks until the archive has the copies.
    """

    place: PartitionId
    name: TopicPartition
    position: ArchivePosition
    epochs: LeaderEpochs
    seen: SurveyedPartition | None = None
    readable: bool = False
    problem: str = ""
    mark: tuple[int, int] | None = None
    checked: int = 0
    stable_end: int = -1
    stood_at: int | None = None
    refused_at: int | None = None
    served: int = 0
    replaced_from: int | None = None
    repair: Repair | None = None
    repairs: list[Repair] = field(default_factory=list)

    @property
    def is_behind(self) -> bool:
        """Whether the last survey saw more than was fetched."""
        return self.seen is not None and self.position.offset < self.seen.end

    def find_next(self, *, base: bool) -> int:
        """The offset to fetch, for the first copy or for the base."""
        if base and (repair := self._find_due_repair()):
            return repair.first
        return self.position.base_offset if base else self.position.offset

    @property
    def base_end(self) -> int:
        """The end of the offsets that are copied a second time."""
        return repair.end if (repair := self._find_due_repair()) else self.position.base_end

    def move_base_to(self, offset: int) -> None:
        """Go on with the second copy at this offset."""
        if repair := self._find_due_repair():
            self.repair = repair._replace(first=offset) if offset < repair.end else None
        else:
            self.position = self.position._replace(base_offset=offset)

    def take_repairs(self, wanted: Sequence[Repair], start: int, *, compacted: bool) -> None:
        """Begin the next of the operator's requests, and leave out what Kafka has deleted before ``start``."""
        repair = self.repair
        if repair is None and not wanted:
            self.repairs.clear()
        elif repair is None and (repair := choose_repair(wanted, self.repairs, compacted=compacted)):
            self.repairs.append(repair)
        if repair is not None:
            first, end = max(repair.first, start), min(repair.end, self.position.offset)
            self.repair = repair._replace(first=first, end=end) if first < end else None

    def _find_due_repair(self) -> Repair | None:
        return None if writer_full_copy_decisions.has_open_base(self.position) else self.repair

    def move_to(self, position: ArchivePosition) -> None:
        """Go on elsewhere than after the last batch. Fetches under way are then ignored."""
        self.position, self.epochs = position, LeaderEpochs(position.offset, position.epoch)

    def pass_mark(self) -> None:
        """Note the mark's time, if the position has reached it."""
        if self.mark is not None and self.position.offset >= self.mark[1]:
            self.position, self.mark = self.position._replace(caught_up_ms=self.mark[0]), None


@dataclass(slots=True, kw_only=True)
class PendingPoint:
    """A restore point of the survey with the number ``survey``. The copy has yet to pass those ``waiting``.

    Attributes:
        groups: the groups' offsets in all of Kafka's topics, and ``streams_metadata`` what was committed with them.
        stable_ends: of the partitions that end before an open transaction, below their high watermarks.
        left_out: the ids of new topics that aren't waited for.
        lacks_purged: it is kept although one of its groups has yet to read records that were purged.
        frozen: the partitions whose tails are being copied, or have been. They stay at their ``stable_ends``.
        tail: the chunks of these tails, if ``has_tried_tail`` and that has succeeded.
    """

    point: RestorePoint
    survey: int
    partitions: dict[PartitionId, SurveyedPartition]
    waiting: set[PartitionId]
    groups: GroupOffsets
    streams_metadata: GroupMetadata
    stable_ends: dict[PartitionId, int] = field(default_factory=dict)
    left_out: set[str] = field(default_factory=set)
    frozen: frozenset[PartitionId] = frozenset()
    lacks_purged: bool = False
    has_tried_tail: bool = False
    tail: Sequence[Chunk] | None = None

    def leave_out(self, topic_id: str) -> None:
        """Go on without a new topic."""
        if topic_id not in self.left_out:
            self.left_out.add(topic_id)
            self.waiting -= {place for place in self.waiting if place.topic_id == topic_id}


class WriterProgress:
    """Starts from a commit, and is updated with surveys and fetched runs. It does no I/O."""

    def __init__(
        self,
        head: ArchiveCommit,
        keep_seconds: int,
        points: PointHistory,
        repairs: Mapping[PartitionId, RepairProgress],
    ) -> None:
        """Continue from the archive commit ``head``, with the ``repairs`` that the previous session had started."""
        self.topics = WriterTopics(names=head.names)
        self.partitions: dict[PartitionId, FollowedPartition] = {}
        # The proposed restore point, until the copy has reached it or it is dropped.
        self.pending: PendingPoint | None = None
        self.surveys = 0
        self._head = head
        self._points = points
        self._schedule = FullCopySchedule(head, keep_seconds)
        self._uncounted_bytes: Counter[PartitionId] = Counter()
        """The first copies of compacted topics since the last commit. A commit joins a partition's small runs."""
        self._fetched_ms = head.time_ms
        # The reasons why partitions can't be read, and the gaps that the next commit records.
        self._problems = dict(head.stuck)
        self._gaps: list[Gap] = []
        self._names = dict(head.names)
        self._residency = dict(head.residency)
        # The `delete.retention.ms` of each topic id that is or was compacted.
        self._compacted = dict(head.compacted)
        # New partitions that aren't followed yet, because their first offset couldn't be read.
        self._unread: set[PartitionId] = set()
        # The number of restore points in a row that were dropped because Kafka Streams had purged their records.
        self._dropped_for_purges = 0
        for place, position in head.positions.items():
            self._follow(place, position)
            if (known := repairs.get(place)) is not None:
                self.partitions[place].repair, self.partitions[place].repairs = known.left, list(known.begun)

    def describe_repairs(self) -> dict[PartitionId, RepairProgress]:
        """The repairs that have begun. The next session may go on from there once all fetched runs are committed."""
        begun = (partition for partition in self.partitions.values() if partition.repairs)
        return {partition.place: RepairProgress(partition.repair, tuple(partition.repairs)) for partition in begun}

    def take_survey(self, topics: WriterTopics, survey: WriterSurvey, *, with_point: bool) -> list[PurgedRun]:
        """Update the state with a survey, which is the result of querying Kafka's partitions and offsets.

        This starts to follow new partitions, stops following topics that aren't in ``topics``, and records a gap where
        Kafka has deleted records. The survey's restore point becomes the pending one if none is pending.

        Return empty runs for the offsets that Kafka Streams has purged. The positions have already passed them, so add
        them to the packs before the next commit.
        """
        # Only a survey with a restore point can show that the points' problem has ended.
        lasting = {}
        if not with_point and RESTORE_POINTS in self._problems:
            lasting[RESTORE_POINTS] = self._problems[RESTORE_POINTS]
        self._problems = lasting | survey.problems
        self.surveys += 1
        self._take_topics(topics)
        self._take_up(survey)
        # Purged offsets are skipped first, because `_update` would record them as a gap.
        purged, undecided = self._pass_purged(survey)
        for place, seen in survey.partitions.items():
            self._update(self.partitions[place], seen, survey.time_ms, keeps_position=place in undecided)
        self._schedule_bases(survey)
        if self.pending is not None and self._is_lost(self.pending, survey):
            self.pending = None
        if self.pending is None and survey.point is not None:
            self.pending = PendingPoint(
                point=survey.point,
                survey=self.surveys,
                partitions=survey.partitions,
                waiting=set(survey.partitions),
                groups=survey.groups,
                streams_metadata=survey.streams_metadata,
            )
        return purged

    def _take_topics(self, topics: WriterTopics) -> None:
        """Note the topics to archive, and stop following all others.

        Every partition also becomes unreadable, until `_update` finds it in the survey.
        """
        self.topics = topics
        self._names |= topics.names
        # A topic that has just left the selection is still in the next commit.
        self._residency = {
            topic_id: regions for topic_id, regions in self._residency.items() if topic_id not in topics.names
        }
        self._residency |= topics.residency
        for place, partition in list(self.partitions.items()):
            partition.readable = False
            if place.topic_id not in topics.names:
                del self.partitions[place]
                # A topic that is in neither list was deleted, so its records that weren't fetched are lost.
                if place.topic_id not in topics.others and partition.seen is not None:
                    self._note_gap(place, partition.position.offset, partition.seen.end, GapCause.EXPIRED)

    def _schedule_bases(self, survey: WriterSurvey) -> None:
        positions = {place: partition.position for place, partition in self.partitions.items()}
        stopped = self._schedule.stop_slow_bases(positions, survey.time_ms, self._compacted)
        begun = self._schedule.begin_bases(positions | stopped, survey.time_ms, survey.point)
        for place, position in (stopped | begun).items():
            self.partitions[place].position = position
            self._skip_deleted_base(self.partitions[place])

    def _pass_purged(self, survey: WriterSurvey) -> tuple[list[PurgedRun], set[PartitionId]]:
        """Move positions past records that Kafka Streams has processed and then deleted, which isn't a gap.

        Return an empty run for each skipped range. Also return the partitions that have to keep their position for now,
        because their group's offset is unknown or their topic has no encryption key.
        """
        day = writer_full_copy_decisions.format_key_day(survey.time_ms)
        key_ids = writer_full_copy_decisions.choose_keys(self.topics.keys, day) if survey.processed else {}
        purged: list[PurgedRun] = []
        undecided: set[PartitionId] = set()
        for place, processed in survey.processed.items():
            partition = self.partitions[place]
            if processed is None or place.topic_id not in key_ids:
                undecided.add(place)
            elif partition.replaced_from is None:
                first = partition.position.offset
                end = self._settle_pending_point(partition, min(processed, survey.partitions[place].start))
                if first < end:
                    purged.append(PurgedRun(place, BatchRun(first, end), key_ids[place.topic_id]))
                    partition.move_to(partition.position._replace(offset=end, epoch=UNKNOWN))
                    partition.stable_end = -1
        return purged, undecided

    def _settle_pending_point(self, partition: FollowedPartition, purged_end: int) -> int:
        """Return the offset to which a partition may skip after a purge. Drop the pending point if it is spoiled.

        Kafka Streams has processed and deleted (purged) the records before ``purged_end``, so the writer can normally
        skip them without recording a gap. But the pending restore point has older group offsets. If the application
        had yet to read some of those records at that time, the point can't be restored exactly, so it is dropped.

        After too many drops in a row, the point is kept, so that one application can't prevent all restore points. The
        partition then only skips to the first offset that the point needs, and `_update` records the rest as a gap.
        """
        pending = self.pending
        place = partition.place
        if pending is None or place not in pending.partitions or place.topic_id in pending.left_out:
            return purged_end

        # The point needs the records that the writer hasn't copied yet, and that the application hadn't read.
        first_needed = partition.position.offset
        # If the partition is cut before an open transaction, the point's tail needs all records from the position on.
        if place not in pending.stable_ends:
            application_offset = find_owner_offset(pending.groups, partition.name.topic, place)
            first_needed = max(first_needed, application_offset)
        end_at_point = pending.partitions[place].end
        needs_purged_records = first_needed < min(purged_end, end_at_point)
        if not needs_purged_records:
            return purged_end

        if self._dropped_for_purges >= MOST_DROPPED_POINTS:
            pending.lacks_purged = True
            return first_needed
        self._dropped_for_purges += 1
        self.pending = None
        return purged_end

    def _take_up(self, survey: WriterSurvey) -> None:
        """Start to follow the survey's new partitions.

        A partition starts at offset 0 if the archive should contain all its records, so that deleted ones become a gap.
        That applies if its topic is already followed, was selected since its creation, or replaces an archived topic of
        the same name. Other partitions start at their first offset in Kafka.
        """
        known = {place.topic_id for place in self.partitions}
        whole = known | self.topics.created
        previous = {name for topic_id, name in self._names.items() if topic_id not in self.topics.names}
        previous |= {self._names[topic_id] for topic_id in survey.deleted}
        for place in survey.places:
            if place not in self.partitions:
                seen = survey.partitions.get(place)
                from_zero = place.topic_id in whole or self._names[place.topic_id] in previous
                if from_zero and place not in self._unread:
                    self._follow(place, ArchivePosition(0, UNKNOWN, caught_up_ms=survey.time_ms))
                elif seen is not None:
                    self._follow(place, ArchivePosition(seen.start, UNKNOWN, caught_up_ms=survey.time_ms))
                else:
                    self._unread.add(place)

    def _follow(self, place: PartitionId, position: ArchivePosition) -> None:
        name = TopicPartition(self._names[place.topic_id], place.partition)
        self.partitions[place] = FollowedPartition(
            place=place, name=name, position=position, epochs=LeaderEpochs(position.offset, position.epoch)
        )

    def _update(
        self, partition: FollowedPartition, seen: SurveyedPartition, time_ms: int, *, keeps_position: bool
    ) -> None:
        """Apply what a survey at ``time_ms`` has ``seen`` of a partition, and skip offsets that Kafka has deleted.

        Skipped offsets are recorded as a gap. With ``keeps_position``, nothing is skipped yet, because it is still
        unknown whether Kafka Streams had processed those records.
        """
        position = partition.position
        is_first = partition.seen is None
        partition.seen = seen
        partition.readable = partition.replaced_from is None
        if not partition.readable:
            return
        # After a long pause, an unfinished full copy may contain values whose tombstones Kafka has removed.
        if (
            is_first
            and seen.compacted
            and writer_full_copy_decisions.may_miss_tombstones(position, time_ms, seen.delete_retention_ms)
        ):
            position = writer_full_copy_decisions.restart_base(position)
            partition.position = position
            partition.repair = None
            partition.repairs = []
        if seen.start > position.offset and not keeps_position:
            self._note_gap(partition.place, position.offset, seen.start, GapCause.EXPIRED)
            partition.move_to(position._replace(offset=seen.start, epoch=UNKNOWN))
        self._skip_deleted_base(partition)
        is_compacted = seen.compacted or partition.place.topic_id in self._compacted
        if is_compacted:
            self._compacted[partition.place.topic_id] = seen.delete_retention_ms
        partition.take_repairs(self.topics.repairs.get(partition.place, ()), seen.start, compacted=is_compacted)
        # Once the position reaches this high watermark, the partition counts as caught up at this time.
        if partition.mark is None:
            partition.mark = (time_ms, seen.end)
        partition.pass_mark()

    @staticmethod
    def _skip_deleted_base(partition: FollowedPartition) -> None:
        position = partition.position
        if partition.seen is not None and position.base_offset < partition.seen.start:
            partition.position = position._replace(base_offset=min(partition.seen.start, position.base_end))

    def _is_lost(self, pending: PendingPoint, survey: WriterSurvey) -> bool:
        """Whether Kafka no longer has records that the point waits for."""
        return any(
            place not in self.partitions
            or place.topic_id in survey.deleted
            or (place in survey.partitions and survey.partitions[place].end < pending.partitions[place].end)
            for place in pending.waiting
        )

    def is_following(self, partition: FollowedPartition) -> bool:
        """Whether records of a partition are still wanted."""
        return self.partitions.get(partition.place) is partition and partition.replaced_from is None

    def is_frozen(self, partition: FollowedPartition) -> bool:
        """Whether a partition has to stay where the pending point's tail begins."""
        return self.pending is not None and partition.place in self.pending.frozen

    def may_copy_base(self, partition: FollowedPartition) -> bool:
        """Return whether the partition has an unfinished base that may be fetched now.

        A base of a compacted topic pauses while a restore point is pending. It could be missing records that compaction
        removed after the point's time, and a restore would prefer it as the latest copy. The exception is the base
        after missed tombstones, for which the point itself waits.
        """
        waits = self.pending is not None and partition.seen is not None and partition.seen.compacted
        is_open = writer_full_copy_decisions.has_open_base(partition.position) or partition.repair is not None
        return writer_full_copy_decisions.is_repairing(partition.position) if waits else is_open

    def advance(self, partition: FollowedPartition, run: BatchRun, end: int, now_ms: int, *, base: bool) -> None:
        """Move a partition past a run of fetched batches that is being uploaded.

        ``end`` was the high watermark at the time of the fetch. With ``base``, the run belongs to a full copy of old
        records. A run *has holes* if compaction removed some of its offsets, which can invalidate the pending restore
        point.
        """
        position, seen = partition.position, partition.seen
        at_point = self.pending.partitions.get(partition.place) if self.pending else None
        if run.has_holes and seen and seen.compacted and at_point and run.first < at_point.end < end:
            self._spoil_point(partition)  # compaction may have removed a record of the point, in favour of a later one
        if run.has_holes and seen:  # its settings may have been changed back since
            self._compacted[partition.place.topic_id] = seen.delete_retention_ms
        if base:
            partition.move_base_to(run.end)
            return
        partition.position = position._replace(offset=run.end, epoch=run.epoch)
        if partition.place.topic_id in self._compacted:
            self._uncounted_bytes[partition.place] += run.size
            self._fetched_ms = now_ms
        else:
            self._schedule.spare_bytes += run.size
        # If the writer was further behind than `delete.retention.ms`, a hole may have been a tombstone. So record a
        # gap, and copy the whole partition again.
        if (
            run.has_holes
            and seen
            and writer_full_copy_decisions.may_miss_tombstones(position, now_ms, seen.delete_retention_ms)
        ):
            self._note_gap(partition.place, run.first, run.end, GapCause.COMPACTED)
            partition.position = writer_full_copy_decisions.begin_repair(partition.position)
            self._skip_deleted_base(partition)
            self._spoil_point(partition)
        partition.pass_mark()

    def _spoil_point(self, partition: FollowedPartition) -> None:
        """Drop the pending point, which would be wrong for this partition. A new topic is only left out of it."""
        if self.pending is not None and self._points.may_leave_out(partition.place.topic_id):
            self.pending.leave_out(partition.place.topic_id)
        else:
            self.pending = None

    def note_replacement(self, partition: FollowedPartition, first: int) -> None:
        """Note that Kafka has lost the records from ``first`` on."""
        partition.replaced_from, partition.readable, self.pending = first, False, None

    def stop_waiting(self) -> None:
        """Stop waiting for open transactions and for new topics, so that they don't delay the point for all topics.

        A partition with an open transaction then ends before that transaction, and a new topic is left out. This is
        safe because Kafka only compacts below the last stable offset: no record before that end was replaced by one
        after it.
        """
        if (pending := self.pending) is None or pending.frozen:
            return
        # Undo the earlier ends that a previous call chose, if the copy has moved since then.
        for place, end in list(pending.stable_ends.items()):
            if place not in self.partitions:
                self.pending = None
                return
            if self.partitions[place].position.offset != end and place.topic_id not in pending.left_out:
                del pending.stable_ends[place]  # its transaction has ended in the meantime
                pending.waiting.add(place)
        if self._has_passed_point() or self.pending is None:
            return
        # End each remaining partition before its open transaction, or leave its topic out if that is allowed.
        for place in list(pending.waiting):
            partition = self.partitions[place]
            at_point = pending.partitions[place]
            is_checked = partition.checked >= pending.survey
            is_sound = is_checked and not writer_full_copy_decisions.is_repairing(partition.position)
            waits_for_transaction = 0 <= partition.stable_end <= partition.position.offset < at_point.end
            if is_sound and waits_for_transaction:
                pending.stable_ends[place] = partition.position.offset
            elif self._points.may_leave_out(place.topic_id):
                pending.leave_out(place.topic_id)

    def freeze_for_tail(self) -> PendingPoint | None:
        """Return the pending point once, as soon as only its tail is missing. Call `stop_waiting` just before."""
        if not self._has_passed_point() or (pending := self.pending) is None or pending.frozen:
            return None
        pending.frozen = frozenset(pending.stable_ends)
        return pending if pending.frozen else None

    def is_point_complete(self) -> bool:
        """Whether the next commit gets the pending point."""
        if not self._has_passed_point() or (pending := self.pending) is None:
            return False
        return not pending.stable_ends or pending.has_tried_tail

    def _has_passed_point(self) -> bool:
        """Return whether the copy has reached the pending restore point in all partitions.

        This also removes the partitions that have reached it from ``pending.waiting``, and drops the point if a new
        leader has replaced its records.
        """
        if (pending := self.pending) is None:
            return False
        for place in list(pending.waiting):
            partition, at_point = self.partitions[place], pending.partitions[place]
            position, end = partition.position, pending.stable_ends.get(place, at_point.end)
            # The position only counts once a Fetch after the point's survey has confirmed its leader epoch.
            if position.offset < end or partition.checked < pending.survey:
                continue
            if UNKNOWN < at_point.epoch < partition.epochs.before(end):
                self.pending = None  # a later leader wrote other records at these offsets
                return False
            if not writer_full_copy_decisions.is_repairing(position):
                pending.waiting.remove(place)
        return not pending.waiting

    def take_contents(self) -> ArchiveCommit:
        """Return the contents of the next archive commit, without its chunks and its place in the chain.

        This hands over the collected gaps and the restore point, if that is complete, so the next call doesn't return
        them again. It also moves back the partitions whose records Kafka has replaced.
        """
        point = self._take_point()
        gaps = self._gaps
        self._gaps = []
        stuck = {place: partition.problem for place, partition in self.partitions.items() if partition.problem}
        stuck |= self._problems
        # The commit describes only the topics for which it has a position, a problem or a gap.
        topic_ids = {place.topic_id for place in (*self.partitions, *stuck, *(gap.place for gap in gaps))}
        for place, size in self._uncounted_bytes.items():
            self._schedule.count_chunk(place.topic_id, size, self._fetched_ms)
        self._uncounted_bytes.clear()
        self._schedule.keep_only(topic_ids)
        contents = replace(
            self._head,
            names={topic_id: name for topic_id, name in self._names.items() if topic_id in topic_ids},
            positions={place: partition.position for place, partition in self.partitions.items()},
            base_ms=self._schedule.round_ms,
            histories=dict(self._schedule.histories),
            spare_bytes=self._schedule.spare_bytes,
            residency={topic_id: regions for topic_id, regions in self._residency.items() if topic_id in topic_ids},
            gaps=gaps,
            point=point,
            stuck=stuck,
            compacted={topic_id: time_ms for topic_id, time_ms in self._compacted.items() if topic_id in topic_ids},
        )
        # A `Replaced` gap only cuts the chunks of earlier commits. This commit may still contain lost records, so the
        # gap goes into the next one.
        for partition in self.partitions.values():
            if partition.replaced_from is not None:
                self._go_back_to_replacement(partition, partition.replaced_from)
        return contents

    def _take_point(self) -> RestorePoint | None:
        """The pending restore point, if it is complete. It is then no longer pending, even if it can't be used."""
        if not self.is_point_complete() or self.pending is None:
            return None
        pending = self.pending
        point = self._points.complete(
            pending.point, pending.groups, pending.stable_ends, pending.left_out, pending.streams_metadata
        )
        if point is not None and pending.tail is not None:
            point = add_tail(point, pending.point, pending.tail)
        self.pending = None
        if not pending.lacks_purged:
            self._dropped_for_purges = 0
        return point

    def _go_back_to_replacement(self, partition: FollowedPartition, first: int) -> None:
        """Record that Kafka has replaced a partition's offsets from ``first`` on, and copy them again."""
        self._note_gap(partition.place, first, partition.position.offset, GapCause.REPLACED)
        epoch = partition.epochs.before(first)
        partition.move_to(writer_full_copy_decisions.move_back(partition.position, first, epoch))
        partition.replaced_from = None
        partition.mark = None
        partition.repair = None
        partition.repairs = []
        self.pending = None

    def note_written(self, commit: ArchiveCommit) -> None:
        """Count a commit's own size, which pays for early bases as records do."""
        self._schedule.spare_bytes += commit.written_bytes

    def _note_gap(self, place: PartitionId, first: int, end: int, cause: GapCause) -> None:
        if self._gaps and self._gaps[-1] == Gap(place, self._gaps[-1].first, first, cause):
            first = self._gaps.pop().first
        if first < end:
            self._gaps.append(Gap(place, first, end, cause))
