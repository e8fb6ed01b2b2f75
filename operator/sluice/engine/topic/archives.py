"""Reports on a Topic that an Archive omits it because of ``atMost``, or contains a recreated topic's old records."""

from sluice.api.base import ConditionType
from sluice.api.objects import Archive, Topic, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.steps import Reports
from sluice.engine.topic.step_values import TopicScan
from sluice.plan.archive.expiry import find_keep_in_force
from sluice.plan.archive.maximum_retention import find_maximum_retentions
from sluice.plan.archive.topic_selection import may_have_records
from sluice.plan.topic.changes import kafka_name
from sluice.plan.topic.retention_check_findings import RetentionVerdict


def list_archives(scan: TopicScan) -> list[Archive]:
    """The cluster's Archives, without those whose spec can't be read."""
    keys = sorted(map(key_of, scan.context.index.of_cluster(scan.cluster.key, "Archive")))
    return [archive for key in keys if (archive := get_readable(scan.context, key)) is not None]


def describe_archived_copy(scan: TopicScan, topic: Topic, previous_id: str) -> str | None:
    """The way to get back the records of a topic that was created again; None if no Archive selects it."""
    name = kafka_name(topic)
    body = scan.context.index.get(topic.key) or {}
    labels = body.get("metadata", {}).get("labels") or {}
    for archive in list_archives(scan):
        if archive.namespace == scan.cluster.namespace and may_have_records(archive, name, labels, None):
            return (
                f"The previous topic's records are no longer in Kafka. To copy them back from {archive.key}, run:"
                f" kubectl sluice replay create NAME -n {archive.namespace} --cluster {scan.cluster.name} --archive"
                f" {archive.name} --source {name} --topic-id={previous_id} --target {name}"
            )
    return None


def list_reported_by_archives(scan: TopicScan) -> set[str]:
    """The topics whose Topics get a condition from an Archive, although neither they nor Kafka have changed."""
    statuses = [archive.status for archive in list_archives(scan)]
    return {
        name
        for status in statuses
        for name in (*status.left_out_for_at_most, *status.beyond_at_most, *(status.kept_by_standbys or ()))
    }


async def report_left_out(scan: TopicScan) -> Reports:
    """Step: report ``Archived`` for topics that an Archive selects, and can't have."""
    verdicts = {}
    for archive in list_archives(scan):
        for topic in scan.resources:
            name = kafka_name(topic)
            body = scan.context.index.get(topic.key)
            if body is not None and name in archive.status.left_out_for_at_most:
                maximum = find_maximum_retentions(scan.cluster, [body]).get(name)
                if why := maximum and maximum.explain_refusal(find_keep_in_force(archive)):
                    message = f"{archive.key} doesn't archive the topic: {why}"
                    verdicts[topic.key] = RetentionVerdict(
                        ConditionType.ARCHIVED, False, Reason.TOPICS_LEFT_OUT, message
                    )
    return {key: scan.report_verdicts(key, [verdict]) for key, verdict in verdicts.items()}
