"""Records that are kept until groups have consumed them (``spec.retention.untilConsumedBy``).

Kafka's own retention is the cap, and Sluice deletes what is older than ``keep`` and consumed. So an operator that is
away, slow or mistaken about a partition costs disk space, and no record.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property
from typing import Any, Final, NamedTuple

from sluice.api.base import ConditionType
from sluice.api.body import status_of
from sluice.api.duration import milliseconds
from sluice.api.reasons import Reason
from sluice.api.retention import UntilConsumedBy
from sluice.api.retention_status import Finding, RetentionWatch
from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.group.offset_notices import stored_notices
from sluice.plan.kafka_types import LogDir, TopicPartition
from sluice.plan.records.offset_at_time import DeletionLimit, is_dated
from sluice.plan.text import format_count, name_items
from sluice.plan.times import FIRST_TIME, format_time
from sluice.plan.topic.retention_check_findings import RetentionVerdict, offsets_by_partition, update_finding
from sluice.plan.topic.shorter_retention_effect import Positions, Readers, find_affected_readers

_DISK_WARNING: Final = 5
"""Percentage points below ``whileDiskBelow`` from which Sluice warns."""
_LATEST_MS: Final = 253_402_300_799_000
"""The last second that Python can tell."""


def trim_delay_ms(topic_id: str, topics: Iterable[Mapping[str, Any]]) -> int | None:
    """Milliseconds after which Sluice deletes consumed records of a topic, by the bodies of Topics; None: never."""
    for body in topics:
        status = status_of(body)
        if status.get("topicId") == topic_id and "untilConsumedBy" in (status.get("retention") or {}):
            return milliseconds(status["retention"]["keep"])
    return None


def moved_groups(groups: Iterable[Mapping[str, Any]], last: RetentionWatch | None) -> list[str]:
    """Ids of the ConsumerGroups whose offsets Sluice has moved past deleted records since the ``last`` check."""
    return [
        body["spec"].get("groupId") or body["metadata"]["name"]
        for body in groups
        for notice in stored_notices(body)
        if notice.records and notice.loss and last is not None and notice.at >= last.seen_at.replace(microsecond=0)
    ]


class DiskUsage(NamedTuple):
    """The disk of a broker, and the percentage of it that is used."""

    percent: int
    broker: int


def fullest_disks(folders: Iterable[LogDir], topics: Iterable[str]) -> dict[TopicPartition, DiskUsage]:
    """The fullest disk with a replica of each partition of some topics, where brokers tell that."""
    wanted, disks = set(topics), dict[TopicPartition, DiskUsage]()
    for folder in folders:
        if not folder.volume_bytes or folder.free_bytes is None:
            continue
        disk = DiskUsage(100 * (folder.volume_bytes - folder.free_bytes) // folder.volume_bytes, folder.broker)
        for replica in folder.replicas:
            if replica.topic in wanted:
                place = TopicPartition(replica.topic, replica.partition)
                disks[place] = max(disk, disks.get(place, disk))
    return disks


@dataclass(frozen=True, kw_only=True)
class Backlog:
    """A topic with ``untilConsumedBy``, and the positions of the groups and replays that it keeps records for.

    Attributes:
        keep: the retention time of its class.
        ends: first and end offsets of all its partitions.
        older: offsets before which all dated records are older than ``keep``.
        committed: offsets of the groups, also in other topics.
        replays: positions of the replays that copy from it.
        disks: the fullest disk of each partition, as far as that is known.
        batches: the first batch with records at each of the `waiting` positions.
        moved: groups that Sluice has moved up to a partition's start since the last check.
        limits: offsets at which a deletion has to stop, by the timestamps that Sluice has read.
    """

    rule: UntilConsumedBy
    keep: str
    ends: Mapping[TopicPartition, PartitionEnds]
    older: Positions
    committed: Readers
    replays: Readers = field(default_factory=dict)
    disks: Mapping[TopicPartition, DiskUsage] = field(default_factory=dict)
    batches: Mapping[TopicPartition, BatchTime] = field(default_factory=dict)
    moved: Collection[str] = ()
    limits: Mapping[TopicPartition, DeletionLimit] = field(default_factory=dict)

    @cached_property
    def groups(self) -> Readers:
        """Positions of the groups. Without an offset, or with one beyond the end, a group needs all of a partition."""

        def position(group: str, place: TopicPartition) -> int:
            offset = self.committed.get(group, {}).get(place, 0)
            # Kafka doesn't check a committed offset against the log. An offset beyond the end can be left from an
            # earlier topic of the same name, so it doesn't show that the group has read these records.
            return offset if offset <= self.ends[place].end else 0

        return {group: {place: position(group, place) for place in self.ends} for group in self.rule.groups}

    def slowest(self, place: TopicPartition) -> int:
        """Position of the group that is furthest behind, or the start of the partition."""
        return max(self.ends[place].start, min(positions[place] for positions in self.groups.values()))

    @property
    def waiting(self) -> Positions:
        """The slowest group's offset in each partition where it has unconsumed records older than ``keep``."""
        return {place: at for place in self.ends if (at := self.slowest(place)) < self.older[place]}

    def needed(self, place: TopicPartition) -> int:
        """First record that a group still needs. Groups stop before commit markers, which are no records."""
        at, batch = self.slowest(place), self.batches.get(place)
        if batch is None:
            return at
        return max(at, batch.last + 1 if batch.control else batch.first)

    def is_full(self, place: TopicPartition, margin: int = 0) -> bool:
        """Whether a disk of the partition has reached ``whileDiskBelow``, or is within a margin of it."""
        limit, disk = self.rule.disk_percent, self.disks.get(place)
        return limit is not None and disk is not None and disk.percent >= limit - margin


def plan_trim(backlog: Backlog) -> dict[TopicPartition, int]:
    """Offsets before which Sluice deletes records; never one that is younger than ``keep``.

    A commit marker at a group's position stays: the group's offset would be out of range without it.
    """
    before = {}
    for place, older in backlog.older.items():
        replays = [positions[place] for positions in backlog.replays.values() if place in positions]
        # On a full disk, old records are deleted even if a group or a replay still needs them.
        for_disk = backlog.is_full(place) and min([backlog.needed(place), *replays]) < older
        offset = older if for_disk else min(older, backlog.slowest(place), *replays)
        if place in backlog.limits:
            offset = min(offset, backlog.limits[place].offset)
        if offset > backlog.ends[place].start:
            before[place] = offset
    return before


@dataclass(frozen=True)
class BacklogVerdict:
    """The condition ``KeptUntilConsumed``, and the status fields that the next check compares with."""

    verdict: RetentionVerdict
    needed: list[int]
    due_at: datetime | None
    lost: Finding | None


def assess_backlog(
    backlog: Backlog, deleted: Positions, last: RetentionWatch | None, now: datetime, note: str | None = None
) -> BacklogVerdict:
    """Decide the condition ``KeptUntilConsumed``: whether unconsumed records are safe, at risk, or were deleted.

    ``deleted``: the offsets up to which Sluice has just deleted records. ``note``: why it deletes none, if so.
    """
    # In each partition, the first offset that a group has yet to consume, and that Sluice hasn't just deleted.
    needed = {place: max(backlog.needed(place), deleted.get(place, 0)) for place in sorted(backlog.ends)}
    # The partitions with unconsumed records that are older than `keep`. Kafka deletes the oldest one at `due_at`.
    kept = {place: older for place, older in backlog.older.items() if needed[place] < older}
    due_at = _find_deletion_time(backlog, kept)
    newly_lost, why = _find_lost(backlog, deleted, last, now)
    lost = update_finding(last.lost if last else None, newly_lost, why, now)
    reason, state = _describe_kept(backlog, kept, due_at, now)
    sentences = [state, *_list_warnings(backlog)]
    if note:
        sentences.append(note)
    if lost is not None:
        reason = Reason.UNCONSUMED_DELETED
        loss = (
            f"up to {format_count(lost.records, 'unconsumed record', 'were')} deleted (last detected at "
            f"{format_time(lost.at)})"
        )
        sentences = [f"{loss}: {lost.message}", f"Currently, {state}", *sentences[1:]]
    verdict = RetentionVerdict(
        ConditionType.KEPT_UNTIL_CONSUMED, lost is None, reason, ". ".join(sentences), news=newly_lost > 0
    )
    return BacklogVerdict(verdict, list(needed.values()), due_at, lost)


def _find_deletion_time(backlog: Backlog, kept: Positions) -> datetime | None:
    """The time at which Kafka deletes the oldest unconsumed record in the ``kept`` partitions; None if unknown."""
    timestamps = [backlog.batches[place].timestamp_ms for place in kept if place in backlog.batches]
    oldest_ms = min(filter(is_dated, timestamps), default=None)
    if oldest_ms is None:
        return None
    due_ms = min(oldest_ms + backlog.rule.cap_ms(backlog.keep), _LATEST_MS)
    return FIRST_TIME + timedelta(seconds=due_ms // 1000)


def _find_lost(backlog: Backlog, deleted: Positions, last: RetentionWatch | None, now: datetime) -> tuple[int, str]:
    """The number of unconsumed records that were deleted since the last check, and the cause.

    Sluice itself deletes unconsumed records only when a disk is full. ``deleted`` has the offsets up to which it has
    just deleted records. Other losses come from Kafka's retention or from a client.
    """
    starts = {place: ends.start for place, ends in backlog.ends.items()}
    by_others = _count_deleted_by_others(backlog, starts, last, now)
    for_disk = {}
    for place, new_start in deleted.items():
        unconsumed = new_start - backlog.needed(place)
        if unconsumed > 0:
            for_disk[place] = unconsumed
    if for_disk:
        disk = max(backlog.disks[place] for place in for_disk)
        groups = name_items("group", find_affected_readers(backlog.groups, backlog.ends, deleted))
        return by_others + sum(for_disk.values()), (
            f"the disk of broker {disk.broker} was {disk.percent}% full (whileDiskBelow:"
            f" {backlog.rule.while_disk_below}), so Sluice stopped waiting for {groups}"
        )
    behind = [group for group, at in backlog.groups.items() if any(at[place] < starts[place] for place in starts)]
    return by_others, (
        f"Sluice didn't see {name_items('group', sorted(behind or backlog.rule.groups))} commit these records before "
        f"they were deleted. Either their extra retention ran out (untilConsumedBy.atMost: {backlog.rule.at_most}), "
        "or a client deleted them"
    )


def _count_deleted_by_others(backlog: Backlog, starts: Positions, last: RetentionWatch | None, now: datetime) -> int:
    """The records that were still needed at the ``last`` check, and were deleted before a group committed them."""
    if last is None or last.needed is None:
        return 0
    topic = next(iter(starts)).topic
    needed_before = offsets_by_partition(topic, last.needed)
    # A consumer that finds its records deleted skips them and commits, so after the cap an offset proves nothing.
    was_due = last.due_at is not None and last.due_at <= now
    count = 0
    for place, start in starts.items():
        was_moved = any(backlog.groups[group][place] == start for group in backlog.moved)
        consumed = 0 if was_due or was_moved else min(positions[place] for positions in backlog.groups.values())
        count += max(0, start - max(needed_before.get(place, 0), consumed))
    return count


def _describe_kept(backlog: Backlog, kept: Positions, due_at: datetime | None, now: datetime) -> tuple[Reason, str]:
    """Reason and message for the records that are kept for groups: those before ``kept``."""
    rule = backlog.rule
    state = (
        f"no record older than {backlog.keep} is waiting to be consumed by {name_items('group', sorted(rule.groups))}"
    )
    if kept:
        groups = name_items("group", find_affected_readers(backlog.groups, backlog.ends, kept))
        state = f"records older than {backlog.keep} are kept for {groups}"
    risks = []
    if due_at is not None:
        state += (
            f". Kafka can delete the oldest of them after {format_time(due_at)}, when its extra retention runs out "
            f"(atMost: {rule.at_most})"
        )
        if (due_at - now).total_seconds() * 1000 <= milliseconds(rule.at_most) / 2:
            risks.append("raise untilConsumedBy.atMost")
    if near := [backlog.disks[place] for place in backlog.ends if backlog.is_full(place, _DISK_WARNING)]:
        disk = max(near)
        state += (
            f". The disk of broker {disk.broker} is {disk.percent}% full. At {rule.while_disk_below}, Sluice deletes "
            f"unconsumed records older than {backlog.keep}"
        )
        risks.append("add disk space")
    if not risks:
        return Reason.KEPT, state
    return Reason.UNCONSUMED_AT_RISK, (
        f"{state}. To avoid losing records, let the consumers catch up, or {' and '.join(risks)}"
    )


def _list_warnings(backlog: Backlog) -> Iterable[str]:
    absent = [
        group
        for group in sorted(backlog.rule.groups)
        if backlog.ends.keys().isdisjoint(backlog.committed.get(group, ()))
    ]
    if absent:
        yield (
            f"All records count as unconsumed, because {name_items('group', absent, 'have')} no committed offset in "
            "this topic. If a name is wrong, correct untilConsumedBy.groups"
        )
    if undated := [str(place.partition) for place, limit in sorted(backlog.limits.items()) if limit.is_undated]:
        yield (
            f"In {name_items('partition', undated)}, records have no timestamp, so Sluice can't determine their age. "
            "Sluice doesn't delete these records or later records, even on a full disk. Kafka deletes them, consumed "
            f"or not, after {backlog.keep} plus {backlog.rule.at_most}. Make the producers set timestamps, or set "
            "message.timestamp.type: LogAppendTime on the topic"
        )
    if backlog.rule.while_disk_below is not None and backlog.ends.keys() - backlog.disks.keys():
        yield "The brokers don't report their disk usage, so whileDiskBelow has no effect"
