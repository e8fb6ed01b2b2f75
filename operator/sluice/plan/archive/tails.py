"""Restore points as a restore or a failover reads them: with the committed records behind open transactions."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from sluice.plan.archive.commits import PartitionId, RestorePoint

MOST_TAIL_CHUNKS: Final = 20_000
"""Each restore point lists all chunks of its tail, which have a megabyte at most."""
NOT_COMMITTED: Final = frozenset({"Ongoing", "PrepareAbort", "PrepareEpochFence"})
"""The states in which a coordinator reports a transaction that has committed nothing."""


def list_tail_ends(point: RestorePoint) -> dict[PartitionId, int]:
    """The end of each partition that has records in the point's tail."""
    return {chunk.place: chunk.end for chunk in point.tail.chunks} if point.tail else {}


def include_tail(point: RestorePoint) -> RestorePoint:
    """The point in which no partition is held back and no group has gone back, if it has a tail."""
    if point.tail is None:
        return point
    ends = list_tail_ends(point)
    topics = [
        replace(topic, ends=[ends.get(PartitionId(topic.topic_id, n), end) for n, end in enumerate(topic.ends)])
        for topic in point.topics
    ]
    # A group that reads uncommitted records may have passed the last committed one.
    limits = {PartitionId(topic.topic_id, n): end for topic in topics for n, end in enumerate(topic.ends)}
    groups = {
        group: {place: min(at, limits[place]) if place in point.held_back else at for place, at in offsets.items()}
        for group, offsets in point.tail.groups.items()
    }
    return replace(point, topics=topics, groups=groups, streams_metadata=point.tail.streams_metadata, held_back={})
