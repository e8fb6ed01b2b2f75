"""Keeps a standby from copying partitions with an application's state beyond the newest restore point.

A commit's chunks reach beyond its restore point, so such a partition has two commits in its note: the last one that it
has copied completely, and the last one whose restore points it has reached. It follows the commits like any other
partition, but copies nothing beyond its limit. A new restore point raises that limit, and only then does the next walk
return to the first commit that isn't copied completely. So nothing is read again while restore points have stopped.
"""

from collections.abc import Container, Mapping

from sluice.kafka.records.leader_epochs import UNKNOWN
from sluice.plan.archive.commits import ArchiveCommit, Chunk, PartitionId


class PointLimits:
    """The limits of one walk, and its findings.

    Attributes:
        raised: the ends of the newest restore point that the walk has seen, where they are beyond the limits.
        copied: the last commit that has no records beyond a partition's limit.
        reached: the last commit up to which no restore point ends beyond a partition's limit.
    """

    def __init__(self, limits: Mapping[PartitionId, int]) -> None:
        self._limits = limits
        self.raised: dict[PartitionId, int] = {}
        self.copied: dict[PartitionId, int] = {}
        self.reached: dict[PartitionId, int] = {}

    def note_commit(self, commit: ArchiveCommit, following: Container[PartitionId]) -> None:
        """Compare the walk's next archive commit with the offset limit of each partition that is still ``following``.

        If the commit's restore point ends beyond a limit, ``raised`` gets that end. Until that happens, ``reached``
        advances to the commit. ``copied`` advances only if the commit has no records beyond the limit.
        """
        if not self._limits:
            return
        ends = {topic.topic_id: topic.ends for topic in commit.point.topics} if commit.point else {}
        for place, limit in self._limits.items():
            if place not in following:
                continue
            of_topic = ends.get(place.topic_id, ())
            if place.partition < len(of_topic) and of_topic[place.partition] > limit:
                self.raised[place] = of_topic[place.partition]
            if place not in self.raised:
                self.reached[place] = commit.number
            if commit.find_offset(place) <= limit:
                self.copied[place] = commit.number

    def cut_offset(self, place: PartitionId, offset: int) -> int:
        """The offset, or the partition's limit if that is lower."""
        return min(offset, self._limits.get(place, offset))

    def cut_chunk(self, chunk: Chunk) -> Chunk:
        """The part of a chunk before its partition's limit. If there is none, it ends before its first offset."""
        limit = self._limits.get(chunk.place, chunk.end)
        return chunk if chunk.end <= limit else chunk._replace(end=limit, epoch=UNKNOWN)
