"""The results of checking a topic's records for retention, which `until_consumed` and `misdated_records` share."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.base import ConditionType
from sluice.api.body import status_of
from sluice.api.reasons import Reason
from sluice.api.retention import AppliedRetention, LateRecords
from sluice.api.retention_status import Finding, RetentionWatch
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.times import LOSS_REPORTED_FOR

_WRITTEN_EVERY: Final = timedelta(hours=1)
_OVER_OR_REFUSED: Final = frozenset(
    {Reason.RELEASED, Reason.EXPIRED, Reason.INVALID_SPEC, Reason.CLUSTER_REFUSES_NAMESPACE, Reason.OUTSIDE_TENANT}
)


@dataclass(frozen=True)
class RetentionVerdict:
    """A retention condition of a Topic. ``is_true`` is its status (None: Unknown); ``news`` forces an Event."""

    type: ConditionType
    is_true: bool | None
    reason: Reason
    message: str
    news: bool = False


def accepts_late_records(retention: AppliedRetention) -> bool:
    """Whether the class has ``lateRecords: Accept``, so that Sluice has to report records with old timestamps."""
    return retention.late_records is LateRecords.ACCEPT


def watched_conditions(retention: AppliedRetention | None) -> list[ConditionType]:
    """The condition types for which Sluice has to check a topic's records regularly; none for most topics."""
    if retention is None:
        return []
    types = []
    if retention.until_consumed_by:
        types.append(ConditionType.KEPT_UNTIL_CONSUMED)
    if accepts_late_records(retention):
        types.append(ConditionType.FLOOR_KEPT)
    return types


def topics_named_by_holds(holds: Iterable[Mapping[str, Any]]) -> set[str]:
    """Topics that the bodies of RetentionHolds name, unless these are over or refused: a new one has no status yet."""
    names: set[str] = set()
    for body in holds:
        reasons = {condition.get("reason") for condition in status_of(body).get("conditions") or ()}
        if reasons.isdisjoint(_OVER_OR_REFUSED):
            names.update(body["spec"].get("topics") or ())
    return names


def update_finding(before: Finding | None, records: int, message: str, now: datetime) -> Finding | None:
    """Add newly affected ``records`` to the running count in a status. A count without additions expires."""
    if before is not None and now - before.at >= LOSS_REPORTED_FOR:
        before = None
    if not records:
        return before
    return Finding(at=now.replace(microsecond=0), records=records + (before.records if before else 0), message=message)


def watch_to_store(written: RetentionWatch | None, latest: RetentionWatch) -> RetentionWatch:
    """The check result to store in the status: ``latest``, or ``written`` if only offsets moved within the hour."""
    if written is None or latest.seen_at - written.seen_at >= _WRITTEN_EVERY:
        return latest
    return written if _stable_fields(written) == _stable_fields(latest) else latest


def _stable_fields(watch: RetentionWatch) -> object:
    needed = watch.needed if watch.due_at else watch.needed is None
    return watch.topic_id, len(watch.ends), needed, watch.due_at, watch.lost, watch.late


def offsets_by_partition(topic: str, offsets: Sequence[int]) -> Mapping[TopicPartition, int]:
    """Map a list of offsets, indexed by partition number, to the topic's partitions."""
    return {TopicPartition(topic, number): offset for number, offset in enumerate(offsets)}
