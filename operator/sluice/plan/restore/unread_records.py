"""The records of a compacted topic that a restore keeps, even if superseded, because a group hasn't read them yet.

Kafka's log consists of a *cleaned* part, with one record for each key, and a rest that the cleaner hasn't touched. A
restore compacts only the offsets before some boundary, and copies all later ones. A group then misses nothing if the
boundary is at or before the group's offset, and also if it is at or before the end of the cleaned part.

Kafka doesn't report where the cleaned part ends, but the untouched rest can't be larger than the partition. So even
for a group that stopped a year ago, the restore keeps at most the partition's size in addition to one record per key.

Workers load this module: it does without the models of the API.
"""

from collections import deque
from typing import Final

from sluice.plan.archive.commits import PartitionId, RestorePoint

UNRESTORED_GROUPS: Final = ("sluice-replay-", "sluice-restore-", "sluice-archive.")
"""The prefixes of `frozen_plan.WORKERS_GROUPS`, which workers can't import."""
_STEPS: Final = 16
"""A search remembers about so many offsets, so it may keep a sixteenth more than it has to."""


def find_first_unread(point: RestorePoint) -> dict[PartitionId, int]:
    """The lowest offset of any group, in each partition of the topics that groups read.

    A group that has offsets in only some partitions of a topic may have to read the others from their start.
    """
    starts = {topic.topic_id: topic.starts for topic in point.topics}
    lowest: dict[PartitionId, int] = {}
    for group, offsets in point.groups.items():
        if group.startswith(UNRESTORED_GROUPS):
            continue
        for topic_id in {place.topic_id for place in offsets}:
            for number, start in enumerate(starts.get(topic_id, ())):
                place = PartitionId(topic_id, number)
                offset = max(start, offsets.get(place, start))
                lowest[place] = min(offset, lowest.get(place, offset))
    return lowest


class BoundarySearch:
    """Finds a partition's boundary from the sizes of its chunks, which it gets from ``reached`` up to ``end``.

    ``boundary`` is safe at any time. It starts at the ``first_unread`` offset, and advances as long as more than
    ``kafka_bytes`` follow it. Without that size, there is nothing to search.
    """

    def __init__(self, first_unread: int, end: int, kafka_bytes: int | None) -> None:
        self.reached = first_unread
        self.end = first_unread if kafka_bytes is None else end
        self._kafka_bytes = kafka_bytes or 0
        self._counted = 0
        self._candidates = deque([(first_unread, 0)])
        """Offsets, each with the bytes that were counted before it."""

    @property
    def boundary(self) -> int:
        """The offset from which all records are restored."""
        return self._candidates[0][0]

    def add(self, first: int, end: int, size: int, *, may_be_cut: bool) -> None:
        """Count the next chunk, which has ``size`` bytes of batches for the offsets ``[first, end)``.

        If it ``may_be_cut``, that size can include later offsets.

        Candidates for the boundary are remembered at intervals. The first candidate is dropped once more bytes than
        Kafka's whole partition follow the second one, because Kafka must then have compacted the log up to there.
        """
        # Counting too much would lose records, and a chunk at either end may also contain other offsets.
        if first >= self.reached and (end < self.end or not may_be_cut):
            self._counted += size
        # The chunk with the group's offset may be large, although it isn't counted.
        is_first = self.reached == self.boundary
        self.reached = end
        if is_first or self._counted - self._candidates[-1][1] > self._kafka_bytes // _STEPS:
            self._candidates.append((end, self._counted))
        while len(self._candidates) > 1 and self._counted - self._candidates[1][1] > self._kafka_bytes:
            self._candidates.popleft()
