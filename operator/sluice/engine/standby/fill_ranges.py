"""Reads the earlier commits that decide where a standby's copy of a partition starts, and where its fill ends."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.standby.needed_input import NeededStarts, find_needed_starts
from sluice.plan.standby.state_topics import list_passing_partitions, list_rewritten_partitions
from sluice.plan.standby.topics import FillEnd

_MOST_COMMITS: Final = 64


async def read_needed_starts(catalog: Catalog, point: RestorePoint) -> NeededStarts:
    """The offsets from which the groups of a restore point need their input."""
    earlier = None
    if point.complete_ms < point.time_ms:
        with suppress(DamagedArchiveError):  # an old commit must not prevent a failover
            earlier = await catalog.find_point(point.complete_ms)
    return find_needed_starts(point, earlier.point if earlier else None)


async def find_state_fill_ends(
    catalog: Catalog, newest: ArchiveCommit, topics: Iterable[TopicAtPoint]
) -> dict[PartitionId, FillEnd]:
    """For each partition, the last commit that has no records after the restore point in ``newest``.

    A fill as of that commit doesn't pass the restore point, and the workers follow from there to the point's end. A
    partition without such a commit is left out. It is then ahead of the groups until the next restore point.
    """
    ends = {PartitionId(topic.topic_id, number): end for topic in topics for number, end in enumerate(topic.ends)}
    oldest_commit = max(1, catalog.amendments.expiry.first_commit, newest.number - _MOST_COMMITS)
    found: dict[PartitionId, FillEnd] = {}
    commit = newest
    # Walk back through the commits. `ends` keeps the partitions that are still archived beyond the restore point.
    while True:
        beyond_point = list_passing_partitions(commit, ends)
        found |= {place: FillEnd(commit.find_offset(place), commit.number) for place in ends.keys() - beyond_point}
        # A partition is given up if this commit corrects its earlier records, because a fill must not end before that.
        ends = {place: ends[place] for place in beyond_point - list_rewritten_partitions(commit)}
        if not ends or commit.number <= oldest_commit:
            return found
        try:
            commit = await catalog.read_commit(commit.number - 1)
        except DamagedArchiveError:  # the fill reports the damage if it needs that commit
            return found
