"""Recognizes a Kafka cluster that was emptied for a new restore or standby, but still stores the earlier result."""

from collections.abc import Mapping

from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.engine.restore.step import JOURNAL, RestorePass
from sluice.journal.restore_record import RestoreRecord
from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.plan.archive.writer_full_copy_decisions import is_restorable
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.status_messages import RestoreReport
from sluice.plan.text import name_items


async def was_emptied(current: RestorePass, plan: RestorePlan, topic_ids: Mapping[str, str]) -> bool:
    """Whether the MessagingCluster is newer than a record, and all clients' topics of that record were deleted."""
    shown = current.cluster.status.restore
    names = [topic.name for topic in plan.topics if not topic.is_journal]
    if not names or current.cluster.spec.restore_from is None or (shown is not None and shown.start_time is not None):
        return False
    found = await current.admin.describe_topics(names)
    return all(topic_ids.get(name, topic.id) != topic.id for name, topic in found.items())


async def refuse_earlier_result(current: RestorePass, record: RestoreRecord) -> RestoreReport | None:
    """The report for a ``restoreFrom`` to which the result in Kafka doesn't belong; None if it may belong to it."""
    if not await was_emptied(current, record.plan, record.topic_ids):
        return None
    topics = await current.admin.describe_topics()
    cause = (
        f"topic {RECORD_TOPIC} contains the result of an earlier restore or standby from"
        f" {record.status.completion_time}, whose topics no longer exist"
    )
    of_clients = [t for name, t in topics.items() if is_restorable(name) and not t.internal and name not in JOURNAL]
    if written := sorted(await current.find_written(of_clients)):
        # The other objects must not wait. In particular, the Archive may have to close a previous primary.
        message = (
            f"spec.restoreFrom is refused and has no effect: {cause}, and records have been written to"
            f" {name_items('topic', written)}. Remove the field. To restore into this Kafka cluster, delete all its"
            " topics, and create the MessagingCluster again"
        )
        return RestoreReport(RestoreStatus(phase=RestorePhase.REFUSED, kafka_id=current.kafka_id, message=message))
    own = sorted(topics.keys() & {*JOURNAL, OFFSET_MAP_TOPIC})
    message = (
        f"{cause}. To start again in this Kafka cluster, delete any Deny ACLs that a promotion has left for User:*, and"
        f" then Sluice's own {name_items('topic', [*own, RECORD_TOPIC])}. To keep the cluster as it is, remove"
        " spec.restoreFrom"
    )
    waiting = RestoreStatus(phase=RestorePhase.PENDING, kafka_id=current.kafka_id, message=message)
    return RestoreReport(waiting, is_blocked=True)
