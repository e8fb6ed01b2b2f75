"""Partitions that a restore point has only up to an open transaction: when they are late, and what users are told."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from sluice.api.archive import HeldBackPartitions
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
    """A restore's warning about them."""
    if not (names := name_partitions(point, point.held_back)):
        return []
    return [
        (
            f"{name_items('partition', names, 'end')} before an open transaction, and may be missing records from"
            f" {format_ms(point.complete_ms)} onward. All consumer groups are restored to their committed offsets of"
            " that time, so that no group skips a record whose output was lost. Consumers will process the records"
            " since that time again, so an application with state may count them twice"
        )
    ]
