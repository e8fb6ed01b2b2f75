"""Finds the first offsets that a standby must keep, so that a restore point's groups can still read their input.

A restore point's groups can be older than its topics, if an open transaction held it back. The primary may have deleted
records since then that these groups will read again. Kafka Streams does that in its repartition topics all the time.
"""

from collections.abc import Mapping
from typing import Final

from sluice.plan.archive.application_topics import list_applications
from sluice.plan.archive.commits import PartitionId, RestorePoint

NeededStarts = Mapping[PartitionId, int]
_LONGEST_WAIT_MS: Final = 3_600_000
"""A hanging transaction or a stopped partition must not suspend the retention of all topics."""


def is_worth_keeping(applied: RestorePoint, newest: RestorePoint) -> bool:
    """Whether the groups of the ``applied`` restore point are recent enough to keep deleted records for them."""
    return newest.time_ms - applied.complete_ms <= _LONGEST_WAIT_MS


def find_needed_starts(point: RestorePoint, earlier: RestorePoint | None) -> NeededStarts:
    """The first offsets at the time of the groups' offsets. ``earlier`` is the last restore point up to that time."""
    starts = _list_starts(point)
    for place, start in _list_starts(earlier or point).items():
        if place in starts:
            starts[place] = min(starts[place], start)
    return keep_unread_repartitions(starts, point)


def keep_unread_repartitions(needed: NeededStarts, point: RestorePoint) -> NeededStarts:
    """The starts, lowered to the offsets that a restore point's applications have in their own repartition topics."""
    starts = dict(needed)
    names = {topic.topic_id: topic.name for topic in point.topics}
    for application in list_applications(point):
        for place, offset in point.groups[application.id].items():
            if place in starts and names[place.topic_id] in application.repartitions:
                starts[place] = min(starts[place], offset)
    return starts


def _list_starts(point: RestorePoint) -> dict[PartitionId, int]:
    return {
        PartitionId(topic.topic_id, number): start
        for topic in point.topics
        for number, start in enumerate(topic.starts)
    }
