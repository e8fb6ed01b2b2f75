"""Audit log entries for actions that destroy a topic's records. The actions go ahead even if an entry fails."""

from collections.abc import Mapping
from datetime import datetime

from sluice.api.objects import Cluster, Topic
from sluice.api.retention import AppliedRetention
from sluice.engine.runtime.index import Index
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.text import join_some
from sluice.plan.topic import requesters
from sluice.plan.topic.changes import TopicChanges, kafka_name


def deletion_entry(index: Index, topic: Topic, topic_id: str, *, was_gone: bool) -> AuditEntry:
    """The audit entry for a deleted topic. ``was_gone``: an earlier operator may have deleted it, and died."""
    name = kafka_name(topic)
    by = requesters.deleter_of(index.get(topic.key))
    outcome = "was already deleted" if was_gone else "was deleted with all its records"
    message = f"{by or requesters.NOT_RECORDED} deleted the Topic, and topic {name} {outcome}"
    detail = {"topics": [name], "topicId": topic_id, "message": message}
    if by:
        detail["by"] = by
    return AuditEntry(fact=AuditFact.TOPIC_DELETED, detail=detail, distinct=topic_id)


def shortening_entry(index: Index, cluster: Cluster, topic: Topic, plan: TopicChanges) -> AuditEntry:
    """The audit entry for a topic whose retention is about to be shortened, with the users who confirmed."""
    name = kafka_name(topic)
    applied = topic.status.retention
    wanted = plan.retention
    confirmations = requesters.own_confirmations(index.get(topic.key), plan.cuts)
    if applied and wanted and applied.class_ == wanted.class_ and applied.keep != wanted.keep:
        confirmations |= requesters.class_confirmations(index.get(cluster.key), wanted.class_)
    detail = requesters.shortening_detail(f"the retention of topic {name}", plan.cuts, confirmations)
    distinct = f"{topic.generation} {cluster.generation} {plan.cuts}"
    return AuditEntry(fact=AuditFact.RETENTION_SHORTENED, detail={"topics": [name], **detail}, distinct=distinct)


def trimming_entry(
    name: str, retention: AppliedRetention, before: Mapping[TopicPartition, int], now: datetime, *, unconsumed: bool
) -> AuditEntry:
    """The audit entry for records that ``untilConsumedBy`` deleted: one a day, or one an hour if ``unconsumed``."""
    groups = join_some(retention.until_consumed_by.groups if retention.until_consumed_by else [])
    message = (
        f"Sluice deleted records of topic {name} that are older than {retention.keep} (retention class "
        f"{retention.class_}), as specified by spec.retention.untilConsumedBy for {groups}. "
        f"{'Some were not consumed' if unconsumed else 'All were consumed'}"
    )
    offsets = {str(place.partition): offset for place, offset in sorted(before.items())}
    distinct = now.strftime("%Y-%m-%d %H" if unconsumed else "%Y-%m-%d")
    return AuditEntry(
        fact=AuditFact.RECORDS_TRIMMED,
        detail={"topics": [name], "before": offsets, "message": message},
        distinct=distinct,
    )
