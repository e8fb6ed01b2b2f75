"""A Rewind's wait for the members of its group to leave."""

from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Key, ReplayJob
from sluice.engine.replay.approval import count_needed_approvals
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.replay.rewind.active_clients import ActiveClients, find_members
from sluice.plan.replay.rewind.advance_approval import (
    find_approval_end,
    has_fixed_target,
    has_unused_break_glass,
    warn_of_approvals,
)
from sluice.plan.replay.rewind.status_messages import UNDOABLE, find_wait_end, report_busy_group
from sluice.plan.replay.status_messages import ReplayReport

_RECHECK_AFTER: Final = timedelta(minutes=1)
"""A change that an approval doesn't cover, or that makes a skip needless, has to be noticed before the stop."""


@dataclass(frozen=True)
class _LastGroupCheck:
    """The last time that a waiting Rewind read its group's offsets, and the topics in which it would move them."""

    uid: str
    at: datetime
    topics: Collection[str]


class MemberWaits:
    """Reports that Rewinds wait. Most of the time, that takes neither the ledger nor the group's offsets."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._checks: dict[Key, _LastGroupCheck] = context.index.make_cache("ReplayJob")

    def count_approvals(self, job: ReplayJob, topics: Collection[str]) -> int:
        """The number of approvals that the Rewind's next plan will wait for."""
        if has_unused_break_glass(job):
            return 0
        return count_needed_approvals(self._context, job, topics)

    def report(self, job: ReplayJob, who: ActiveClients, topics: Collection[str]) -> ReplayReport | None:
        """Report the wait of a Rewind that has just checked its group; None if there is no time left."""
        self._checks[job.key] = _LastGroupCheck(job.uid, self._context.clock(), topics)
        return self._report(job, who, topics)

    async def keep_waiting(self, job: ReplayJob, admin: KafkaAdmin) -> ReplayReport | None:
        """Report that a Rewind still waits; None if the wait is over, or the group has to be checked again."""
        last = self._checks.get(job.key)
        if last is None or last.uid != job.uid or self._is_check_due(job, last):
            return None
        name = job.spec.rewind.group
        group = (await admin.describe_groups([name]))[name]
        active_clients = find_members(group, await admin.group_members(group))
        return None if active_clients is None else self._report(job, active_clients, last.topics)

    def _is_check_due(self, job: ReplayJob, last: _LastGroupCheck) -> bool:
        if self._context.clock() - last.at < _RECHECK_AFTER or not has_fixed_target(job.spec.rewind):
            return False
        return job.spec.rewind.only_forward or self.count_approvals(job, last.topics) > 0

    def _report(self, job: ReplayJob, who: ActiveClients, topics: Collection[str]) -> ReplayReport | None:
        now = self._context.clock()
        until = find_wait_end(job, now)
        if now >= until:
            return None
        return report_busy_group(job, who, until, now, self._advise(job, topics))

    def _advise(self, job: ReplayJob, topics: Collection[str]) -> str:
        if job.status.phase in UNDOABLE:
            return ""  # an undo needs no approval
        if find_approval_end(job) is not None:
            return f"Plan {job.status.plan_hash} is approved, so stop the consumers now"
        needed = self.count_approvals(job, topics)
        if needed and not has_fixed_target(job.spec.rewind):
            return f"Before you stop them, note that {warn_of_approvals(job.spec.rewind, needed).text}"
        return ""
