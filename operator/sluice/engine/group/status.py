"""The status of a ConsumerGroup: its own fields, the condition ``Ready``, and the reports of the steps."""

import math
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

from sluice.api.base import Condition, ConditionType
from sluice.api.choices import DeletionPolicy
from sluice.api.group import ConsumerGroupStatus
from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.api.objects import ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.group.step_interface import GroupScan, ObservedGroup
from sluice.engine.runtime import conditions
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import StepReport
from sluice.plan.group.dead_letters import find_own_topic_problem
from sluice.plan.group.readiness import Readiness, group_readiness
from sluice.plan.group.snapshot_schedule import asks_for_snapshots
from sluice.plan.group.start_positions import update_started_topics
from sluice.plan.read_only import describe_pending_changes
from sluice.plan.text import format_count

WRITE_SECONDS: Final = 10.0
"""Time after which a scan leaves further writes to the next, so that lag is measured in between."""


class _Content(NamedTuple):
    """The inputs from which a ConsumerGroup's status is built."""

    cluster_id: str
    topics: tuple[tuple[str, int] | None, ...]
    """Id and number of partitions of each of ``spec.topics``."""
    positions: int
    ready: Readiness
    reports: Sequence[StepReport]


class _PostponedStatus(NamedTuple):
    """A status whose write was postponed, the object body that it was built for, and since when it waits."""

    body: Mapping[str, Any] | None
    content: _Content
    status: ConsumerGroupStatus
    since: float


class _PendingStatus(NamedTuple):
    """A group whose status may have to be written, and the inputs of its new status."""

    observed: ObservedGroup
    content: _Content


class StatusWriter:
    """Writes ConsumerGroup statuses within a time budget, and skips those whose inputs haven't changed."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._written: dict[Key, tuple[Mapping[str, Any] | None, _Content]] = {}
        """Body of each object after the last write, and the content."""
        self._waiting: dict[Key, _PostponedStatus] = {}

    def forget(self, key: Key) -> None:
        """Drop the remembered and postponed status of a group that is no longer scanned."""
        self._written.pop(key, None)
        self._waiting.pop(key, None)

    def with_waiting_status(self, group: ConsumerGroup) -> ConsumerGroup:
        """The group with the status that waits to be written, so that no step reports or dates a change twice."""
        waiting = self._get_waiting(group.key)
        return group if waiting is None else replace(group, status=waiting.status)

    def _get_waiting(self, key: Key) -> _PostponedStatus | None:
        """The waiting status, unless the object has changed since."""
        waiting = self._waiting.get(key)
        return waiting if waiting is not None and waiting.body is self._context.index.get(key) else None

    def _body_of(self, group: ConsumerGroup) -> Mapping[str, Any] | None:
        """The present body, if it has the spec that was scanned."""
        body = self._context.index.get(group.key)
        metadata = {} if body is None else body["metadata"]
        return body if (metadata.get("uid"), metadata.get("generation", 1)) == (group.uid, group.generation) else None

    async def write(self, scan: GroupScan) -> dict[Key, Exception]:
        """Write the changed statuses, urgent and longest waiting ones first; returns the errors."""
        shapes = {name: (topic.id, len(topic.partitions)) for name, topic in scan.topics.items()}
        withheld = {
            key: describe_pending_changes([f"commit the group's start position in {format_count(number, 'partition')}"])
            for key, number in scan.withheld.items()
        }
        changed: list[_PendingStatus] = []
        async for observed in iterate_cooperatively(scan.groups):
            key = observed.key
            spec = observed.group.spec
            ready = group_readiness(spec, scan.topics, observed.committed, observed.lags, withheld.get(key))
            topics = tuple(map(shapes.get, spec.topics))
            content = _Content(scan.cluster_id, topics, len(observed.committed), ready, scan.reports.get(key, ()))
            # Skip the group if neither its object nor the inputs of its status have changed since the last write.
            written_body, written_content = self._written.get(key, (None, None))
            if written_body is not self._context.index.get(key) or written_content != content:
                changed.append(_PendingStatus(observed, content))

        waiting_since = {key: waiting.since for key, waiting in self._waiting.items()}

        def rank(change: _PendingStatus) -> tuple[bool, float]:
            return not _is_urgent(change.observed.group), waiting_since.get(change.observed.key, math.inf)

        changed.sort(key=rank)
        deadline = time.monotonic() + WRITE_SECONDS
        errors = await call_each(changed, lambda change: self._write(scan, change.observed, change.content, deadline))
        return {change.observed.key: error for change, error in zip(changed, errors, strict=True) if error is not None}

    async def _write(self, scan: GroupScan, observed: ObservedGroup, content: _Content, latest: float) -> None:
        """Write a group's status, or postpone the write to the next scan if the monotonic time ``latest`` has passed.

        ``content`` has the inputs of the status. A postponed status is reused if neither these inputs nor the object
        have changed. It keeps the time at which it was first postponed, so that the longest wait is served first.
        """
        group = observed.group
        reusable = self._get_waiting(observed.key)
        status = (
            reusable.status
            if reusable is not None and reusable.content == content
            else self._status(scan, observed, content)
        )
        postponed = self._waiting.pop(group.key, None)
        self._written.pop(group.key, None)
        # People and the deletion of a group rely on the names of snapshots in the status.
        needs_names = asks_for_snapshots(group) or group.spec.deletion_policy is DeletionPolicy.DELETE
        may_wait = not _is_urgent(group) and (status.snapshots == group.status.snapshots or not needs_names)
        now = time.monotonic()
        if now > latest and may_wait:
            body = self._body_of(group)
            if body is not None:
                self._waiting[group.key] = _PostponedStatus(
                    body, content, status, now if postponed is None else postponed.since
                )
            return
        await conditions.write_status(self._context, group, status)
        body = self._body_of(group)
        if body is not None:
            self._written[group.key] = body, content

    def _status(self, scan: GroupScan, observed: ObservedGroup, content: _Content) -> ConsumerGroupStatus:
        group = observed.group
        before = scan.read_history(observed)
        history = update_started_topics(group.spec.topics, scan.topics, observed.committed.keys(), before)
        fields: dict[str, Any] = {name: value for report in content.reports for name, value in report.fields.items()}
        return ConsumerGroupStatus(
            observed_generation=group.generation,
            observed_start_time=group.spec.start_position.time,
            group_id=observed.id,
            cluster_id=scan.cluster_id,
            topic_ids=dict(history.topic_ids),
            unstarted_topic_ids=dict(history.unstarted),
            partitions=dict(history.partitions),
            conditions=self._conditions(observed, content),
            **fields,
        )

    def _conditions(self, observed: ObservedGroup, content: _Content) -> list[Condition]:
        """``Ready`` and the conditions of the steps; of two of one type, the later step's counts."""
        group = observed.group
        now = self._context.clock()
        own = list({c.type: c for report in content.reports for c in report.conditions}.values())
        reason, message = content.ready
        if reason not in (Reason.READY, Reason.POSITION_OUT_OF_RANGE):
            return conditions.reconciling_conditions(group, now, reason, message, own=own)
        for condition in own:
            if condition.type == ConditionType.SHARE_SETTINGS_APPLIED and condition.status != "True":
                waits = condition.status == "Unknown" or condition.reason == Reason.READ_ONLY
                build = conditions.reconciling_conditions if waits else conditions.stalled_conditions
                return build(group, now, Reason(condition.reason), condition.message, own=own)
        letters = group.spec.dead_letters
        warning = find_own_topic_problem(letters.topic if letters else None, group.spec.topics)
        return conditions.ready_conditions(group, now, ". ".join(filter(None, (message, warning))), own=own)


def _is_urgent(group: ConsumerGroup) -> bool:
    """Whether somebody waits for the status, or it records what Sluice has set in Kafka."""
    slows = group.spec.backpressure is not None or group.status.backpressure is not None
    return slows or group.spec.is_share or REPORT_ANNOTATION in group.annotations
