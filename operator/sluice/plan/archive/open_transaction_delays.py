"""Reports held-back partitions, which a restore point contains only up to an open transaction.

This module also decides when such a partition is overdue.
"""

from collections.abc import Iterable
from typing import Final

from sluice.api.archive import HeldBackPartitions
from sluice.plan.archive.application_topics import list_applications
from sluice.plan.archive.commits import PartitionId, RestorePoint
from sluice.plan.archive.writer_full_copy_decisions import LONGEST_TRANSACTION_MS
from sluice.plan.text import name_items
from sluice.plan.times import format_ms

_MOST_NAMES: Final = 20


def list_overdue(point: RestorePoint, late_after_ms: int, now_ms: int) -> list[PartitionId]:
    """The partitions that are held back for longer than a transaction explains."""
    limit_ms = now_ms - LONGEST_TRANSACTION_MS - late_after_ms
    return sorted(place for place, time_ms in point.held_back.items() if time_ms <= limit_ms)


def name_partitions(point: RestorePoint, places: Iterable[PartitionId]) -> list[str]:
    """The names of some of a point's partitions, in order."""
    names = {topic.topic_id: topic.name for topic in point.topics}
    return [f"{name}-{number}" for name, number in sorted((names[topic_id], number) for topic_id, number in places)]


def summarize_held_back(point: RestorePoint) -> HeldBackPartitions | None:
    """The held-back partitions for an Archive's status; None without any, or if the point's tail completes them."""
    if point.tail is not None or not (names := name_partitions(point, point.held_back)):
        return None
    facts = {"count": len(names), "partitions": names[:_MOST_NAMES], "since": format_ms(point.complete_ms)}
    return HeldBackPartitions.model_validate(facts)


def warn_of_held_back(point: RestorePoint) -> list[str]:
    """Return the warnings for a restore or a failover to a point in which open transactions cut partitions short."""
    if not (names := name_partitions(point, point.held_back)):
        return []
    since = format_ms(point.complete_ms)
    warnings = [
        (
            f"{name_items('partition', names, 'end')} before an open transaction, and may be missing records from"
            f" {since} onward. All consumer groups are restored to their committed offsets of"
            " that time, so that no group skips a record whose output was lost. Consumers will process the records"
            " since that time again, so an application with state may count them twice"
        )
    ]
    if topics := sorted(topic.name for topic in point.topics if topic.topic_id in point.connect_offsets):
        warnings.append(
            f"the offsets of Kafka Connect in {name_items('topic', topics)} aren't reset to {since}. A source"
            f" connector that writes to {name_items('partition', names)} can therefore skip the records that are"
            " missing there. Before you resume such a connector, reset its offsets to that time"
        )
    if ids := [application.id for application in list_applications(point) if application.repartitions]:
        warnings.append(
            f"the Kafka Streams {name_items('application', ids)} may have deleted repartition records that were unread"
            f" at {since}. These records aren't processed again, so their output may be missing from"
            f" {name_items('partition', names)}"
        )
    return warnings


def refer_to_unaffected_point(earlier_ms: int) -> str:
    """The warning of a restore that takes groups back, although a slightly earlier restore point wouldn't."""
    earlier = format_ms(earlier_ms)
    return (
        f"the restore point from {earlier} has the groups' offsets of its own time, but no later records. If your"
        " applications must not process records twice, restore into a new cluster with"
        f' spec.restoreFrom.time: "{earlier}"'
    )
