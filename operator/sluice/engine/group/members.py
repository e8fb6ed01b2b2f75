"""The step that shows a group's members, their assignment, and stuck partitions."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.base import ConditionType
from sluice.api.group_lag import MembershipStatus, StuckPartition
from sluice.api.objects import ConsumerGroup, Key, find_condition
from sluice.api.reasons import Reason
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.group.lag_reporting import is_report_requested
from sluice.engine.group.next_record import find_next_record
from sluice.engine.group.step_interface import GroupScan, GroupStep, ObservedGroup
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.plan.group.members import Membership, membership_status
from sluice.plan.group.stuck_partitions import (
    Waits,
    explain_stuck,
    find_stuck_partitions,
    note_busy_members,
    read_stalls,
    update_stalls,
)
from sluice.plan.kafka_types import TopicPartition

_LEAST_INTERVAL: Final = timedelta(minutes=1)
"""Least time between two changes of ``status.membership``, so that frequent rebalances cause few writes."""
_READ_AGAIN: Final = timedelta(minutes=2)
"""Time after which the next record of a stuck partition is read again, because compaction may have removed it."""
_MOST_READS: Final = 20
"""Stuck partitions whose next record is read in one scan; the next scan continues."""

_Position = tuple[TopicPartition, int]


class _NextRecord(NamedTuple):
    """The offset of the record that follows a committed offset, and when this operator has last looked for it."""

    offset: int | None = None
    read_at: datetime | None = None


@dataclass(slots=True, kw_only=True)
class _LastMembersScan:
    """The last scan of a group; ``shown`` is a membership, and the status that was found to show it.

    ``committed`` has the group's offsets, and is kept only while some partition has lag.
    """

    uid: str
    at: datetime
    waits: Waits
    shown: tuple[Membership, MembershipStatus | None] | None = None
    committed: Mapping[TopicPartition, int] | None = None
    stuck: list[StuckPartition] = field(default_factory=list)
    next_records: dict[_Position, _NextRecord] = field(default_factory=dict)


class MembersStep(GroupStep):
    """Writes ``status.membership`` and ``status.stuck``, and the condition ``Stuck`` while a partition is."""

    fields = ("membership", "stuck")
    conditions = (ConditionType.STUCK,)
    unmeasured = Reason.LAG_UNKNOWN, ("Sluice can't check whether the group is stuck")

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._memories: dict[Key, _LastMembersScan] = {}

    async def run(self, scan: GroupScan) -> Reports:
        """Report each group's members, and the partitions in which its committed offset has stopped moving."""
        memories = {one.key: self._update_memory(scan, one) async for one in iterate_cooperatively(scan.groups)}
        await _read_next_records(scan, list(memories.values()))
        return {one.key: self._report(scan, one, memories[one.key]) async for one in iterate_cooperatively(scan.groups)}

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """Drop the group's remembered membership and stalled offsets."""
        self._memories.pop(key, None)

    def _update_memory(self, scan: GroupScan, observed: ObservedGroup) -> _LastMembersScan:
        """Update for how long the group's offsets haven't advanced, and which of its partitions are stuck as a result.

        ``memory.waits`` has the offset at which each partition with lag is waiting. ``memory.next_records`` gets an
        entry for each stuck offset, for which `_read_next_records` later finds the record that the consumer receives
        next.
        """
        memory = self._recall(scan, observed.group)
        has_members = observed.membership is not None and not observed.membership.empty
        seconds_with_members = (scan.now - memory.at).total_seconds() if has_members else 0.0
        waits = update_stalls(
            memory.waits, observed.all_lags, observed.committed, scan.ends, scan.now, seconds_with_members
        )
        members = observed.membership.members if observed.membership else ()
        memory.waits = note_busy_members(waits, members, memory.committed, observed.committed, seconds_with_members)
        memory.committed = dict(observed.committed) if waits else None
        memory.at = scan.now
        memory.stuck = find_stuck_partitions(memory.waits, scan.ends)

        next_records = {}
        for stuck in memory.stuck:
            if stuck.offset is None or stuck.member_busy:
                continue
            place, offset = _locate(stuck)
            # A partition that an open transaction blocks has no next record that could be read.
            if not memory.waits[place].blocked:
                next_records[place, offset] = memory.next_records.get((place, offset), _NextRecord())
        memory.next_records = next_records
        return memory

    def _recall(self, scan: GroupScan, group: ConsumerGroup) -> _LastMembersScan:
        """The group's last scan. If this operator hasn't scanned the group yet, it is rebuilt from the status."""
        memory = self._memories.get(group.key)
        if memory is not None and memory.uid == group.uid:
            return memory
        condition = find_condition(group, ConditionType.STUCK)
        blocked = condition is not None and condition.reason == Reason.OPEN_TRANSACTION
        memory = _LastMembersScan(uid=group.uid, at=scan.now, waits=read_stalls(group.status.stuck, blocked=blocked))
        memory.next_records = {_locate(stuck): _NextRecord(stuck.next_record) for stuck in group.status.stuck}
        self._memories[group.key] = memory
        return memory

    def _report(self, scan: GroupScan, observed: ObservedGroup, memory: _LastMembersScan) -> StepReport:
        group = observed.group
        stuck = [
            part.model_copy(update={"next_record": memory.next_records.get(_locate(part), _NextRecord()).offset})
            for part in memory.stuck
        ]
        fields = {"membership": _membership(observed, memory, scan.now), "stuck": stuck}
        if not stuck:
            return StepReport(fields)
        reason, message = explain_stuck(group.key, stuck, memory.waits)
        if stuck[:1] != group.status.stuck[:1]:
            self._context.events.publish(group, "Warning", reason, message)
        return StepReport(fields, [make_condition(ConditionType.STUCK, True, reason, message)])


def _locate(stuck: StuckPartition) -> _Position:
    return TopicPartition(stuck.topic, stuck.partition), stuck.offset or 0


async def _read_next_records(scan: GroupScan, memories: list[_LastMembersScan]) -> None:
    """Read the records at which groups are stuck: unread ones first, and each group's first before its others."""
    # Each entry starts with its sort key: the time of the last read, and the offset's rank in its group.
    due = [
        ((known.read_at.timestamp() if known.read_at else 0.0, rank), memory, position)
        for memory in memories
        for rank, (position, known) in enumerate(memory.next_records.items())
        if known.read_at is None or abs(scan.now - known.read_at) >= _READ_AGAIN
    ]
    due.sort(key=lambda entry: entry[0])

    async def read(memory: _LastMembersScan, position: _Position) -> None:
        offset = await find_next_record(scan.admin, scan.topics, *position)
        memory.next_records[position] = _NextRecord(offset, scan.now)

    await asyncio.gather(*(read(memory, position) for _, memory, position in due[:_MOST_READS]))


def _membership(observed: ObservedGroup, memory: _LastMembersScan, now: datetime) -> MembershipStatus | None:
    """Return the value for ``status.membership``, or None if the group's members are unknown.

    The stored value is kept if it is still right, or if it was written less than `_LEAST_INTERVAL` ago and nobody has
    requested a report. ``memory.shown`` caches the last comparison that found no difference.
    """
    before = observed.group.status.membership
    membership = observed.membership
    if membership is None:
        return None
    if memory.shown == (membership, before):
        return before
    if before is not None and abs(now - before.time) < _LEAST_INTERVAL and not is_report_requested(observed.group):
        return before
    same = before is not None and membership_status(membership, before.time) == before
    shown = before if same else membership_status(membership, now)
    memory.shown = (membership, before) if shown is before else None
    return shown
