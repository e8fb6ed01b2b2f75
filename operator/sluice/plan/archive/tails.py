"""Restore points as a restore or a failover reads them: with the committed records behind open transactions."""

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
    """Return the restore point with its tail merged in, or unchanged if it has no tail.

    The tail contains the committed records behind open transactions, and the groups' offsets that match them. In the
    result, partitions end where the tail does, groups have the tail's offsets, and no partition is held back.
    """
    if point.tail is None:
        return point
    tail_ends = list_tail_ends(point)
    topics = []
    new_ends: dict[PartitionId, int] = {}
    for topic in point.topics:
        places = [PartitionId(topic.topic_id, number) for number in range(len(topic.ends))]
        ends = [tail_ends.get(place, end) for place, end in zip(places, topic.ends, strict=True)]
        topics.append(replace(topic, ends=ends))
        new_ends.update(zip(places, ends, strict=True))
    groups = {}
    for group, offsets in point.tail.groups.items():
        groups[group] = dict(offsets)
        for place in offsets.keys() & point.held_back:
            # A group that reads uncommitted records may have passed the last committed one.
            groups[group][place] = min(offsets[place], new_ends[place])
    return replace(point, topics=topics, groups=groups, streams_metadata=point.tail.streams_metadata, held_back={})
