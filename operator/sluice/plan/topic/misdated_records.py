"""Records whose timestamps break the guarantees of a retention class. Kafka deletes only from a partition's start.

With ``lateRecords: Accept``, Kafka can delete a record with an old timestamp before ``atLeast`` is over, but only if
all records before it are that old, too. One lookup by time finds exactly these.

A record that is dated far ahead keeps all later ones beyond ``atMost``. A topic with ``atMost`` refuses such records,
so one search after its settings have changed is enough, and further ones only while there is a finding.
"""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.duration import milliseconds
from sluice.api.objects import Topic
from sluice.api.reasons import Reason
from sluice.api.retention import AppliedRetention
from sluice.api.retention_status import Finding, RetentionWatch
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import ConfigValue, TopicDescription, TopicPartition
from sluice.plan.text import format_count, join_some
from sluice.plan.times import format_time, truncate_to_ms
from sluice.plan.topic.applied_retention_tracking import applied_retention
from sluice.plan.topic.changes import TopicChanges
from sluice.plan.topic.config_changes import is_same_value
from sluice.plan.topic.record_lifetime import REMOTE_STORAGE
from sluice.plan.topic.retention_check_findings import RetentionVerdict, offsets_by_partition, update_finding
from sluice.plan.topic.shorter_retention_effect import Positions

_CLOCKS_MS: Final = 60_000
"""By so much the clocks of producers may be behind without a report."""


def late_record_cutoff(retention: AppliedRetention, last: RetentionWatch) -> datetime:
    """The time before which a record written since the ``last`` check is dated too early for ``atLeast``."""
    least = milliseconds(retention.at_least or "0s")
    allowed = milliseconds(retention.keep) - least + min(_CLOCKS_MS, least // 10)
    return last.seen_at - timedelta(milliseconds=min(allowed, last.seen_at.timestamp() * 1000))


def assess_late_records(
    retention: AppliedRetention,
    last: RetentionWatch | None,
    ends: Mapping[TopicPartition, PartitionEnds],
    older: Positions,
    now: datetime,
) -> tuple[RetentionVerdict, Finding | None]:
    """Count new records whose old timestamps let Kafka delete them before ``atLeast``: the condition and the finding.

    ``older``: the offsets before which all records are older than `late_record_cutoff`.

    ``last`` is the state at the previous check. Only records that were written since then are counted.
    """
    records = 0
    if last is not None and older:
        previous_ends = offsets_by_partition(next(iter(older)).topic, last.ends)
        # After a long time without a check, records that are gone may have expired regularly.
        recent = (now - last.seen_at).total_seconds() * 1000 < milliseconds(retention.at_least or "0s")
        for place, old_until in older.items():
            records += max(0, old_until - max(previous_ends.get(place, 0), 0 if recent else ends[place].start))
    message = (
        "Kafka may delete them, or may already have deleted them, before the minimum retention of class "
        f"{retention.class_} (atLeast: {retention.at_least}) has passed"
    )
    finding = update_finding(last.late if last else None, records, message, now)
    if finding is None:
        message = f"Sluice has found no record whose timestamp is too old for atLeast: {retention.at_least}"
        return RetentionVerdict(ConditionType.FLOOR_KEPT, True, Reason.KEPT, message), None
    message = (
        f"up to {format_count(finding.records, 'record', 'were')} written with old timestamps (last detected at "
        f"{format_time(finding.at)}). {finding.message}. To keep the remaining records, raise `keep` of the class, or "
        "create a RetentionHold"
    )
    return RetentionVerdict(ConditionType.FLOOR_KEPT, False, Reason.LATE_RECORDS, message, news=records > 0), finding


def retention_to_search(topic: Topic, plan: TopicChanges, described: TopicDescription) -> AppliedRetention | None:
    """The topic's retention class if the topic has to be searched for future-dated records now; else None."""
    retention, status = applied_retention(topic, plan.retention, plan.refused), topic.status
    if retention is None or retention.at_most is None or plan.create is not None:
        return None
    has_finding = any(condition.type == ConditionType.CEILING_KEPT.value for condition in status.conditions)
    changed = plan.due or status.retention != retention or status.topic_id != described.id
    return retention if has_finding or changed else None


def assess_tiering(topic: Topic, plan: TopicChanges, config: Mapping[str, ConfigValue]) -> RetentionVerdict | None:
    """The condition of a topic with ``atMost`` that has tiered storage in Kafka, whatever its spec says."""
    retention = applied_retention(topic, plan.retention, plan.refused)
    is_tiered = REMOTE_STORAGE in config and is_same_value(config[REMOTE_STORAGE].value or "", "true")
    if retention is None or retention.at_most is None or not is_tiered or REMOTE_STORAGE in plan.config:
        return None
    message = (
        f"atMost: {retention.at_most} of retention class {retention.class_} isn't guaranteed, because the topic has"
        f" tiered storage ({REMOTE_STORAGE}). Set a class without atMost, or copy the records to a topic without"
        " tiered storage"
    )
    return RetentionVerdict(ConditionType.CEILING_KEPT, False, Reason.TIERED_STORAGE, message)


def latest_safe_timestamp(retention: AppliedRetention, now: datetime) -> int:
    """The latest timestamp (Unix ms) that a record written now can have, and still expire within ``atMost``."""
    return truncate_to_ms(now) + milliseconds(retention.at_most or "0s") - retention.longest_ms


def assess_future_records(retention: AppliedRetention, ahead: Mapping[TopicPartition, int | None]) -> RetentionVerdict:
    """The ``CeilingKept=False`` verdict for future-dated records; ``ahead``: the latest one's offset by partition.

    Kafka goes by the latest timestamp in a segment, also if that record is before the partition's start.
    """
    places = [f"offset {at} of {place}" for place, at in sorted(ahead.items())]
    message = (
        f"Kafka keeps records beyond atMost: {retention.at_most} of retention class {retention.class_}, because a "
        f"record with a timestamp far in the future ({join_some(places)}) blocks the deletion of all later records. "
        "Deleting only that record isn't enough, because its timestamp applies to its whole segment. Copy the records "
        "that you still need, and then delete each partition's records up to the next segment with "
        "kafka-delete-records.sh"
    )
    return RetentionVerdict(ConditionType.CEILING_KEPT, False, Reason.FUTURE_RECORDS, message)
