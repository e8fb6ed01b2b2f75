"""The bases after a commit that have the same records as the partitions had at that commit."""

from __future__ import annotations

from contextlib import suppress

from sluice.archive.commit_tree import CommitTree
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.summaries import ChunkRun, CommitSummary, append_run, cover_commits, summarize_commit
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import PartitionId


class LaterBases:
    """``runs`` has the bases in the commits after the one numbered ``after``, by partition and oldest first.

    They end where Kafka may have had other records since: where an unclean election has cut the partition, or where
    the writer has begun it again. Unlike in a summary, a base stays whole if that happens after it.
    """

    def __init__(self, total: CommitSummary, expiry: ArchiveExpiry) -> None:
        """``total`` sums up the commits that ``expiry`` leaves, up to the one that it begins after."""
        self.expiry = expiry
        self.after = self._last = total.last
        self.runs: dict[PartitionId, tuple[ChunkRun, ...]] = {}
        self._ends = {place: partition.offset for place, partition in total.partitions.items()}

    async def read_until(self, tree: CommitTree, last: int) -> None:
        """Add the commits up to ``last``, or up to one that is lost."""

        def add_unless_cut(summary: CommitSummary) -> bool:
            if not summary.cut_places:
                self._add(summary)
            return bool(summary.cut_places)

        # A point before a lost commit can still be restored. Its plan names the offsets that it then lacks.
        with suppress(DamagedArchiveError):
            async for commit in tree.walk(cover_commits(self._last + 1, last), None, add_unless_cut, whole=True):
                self._add(summarize_commit(commit))

    def _add(self, summary: CommitSummary) -> None:
        self._last = summary.last
        for place, partition in summary.partitions.items():
            if (end := self._ends.get(place)) is None:
                continue
            end = end if partition.cut < 0 else min(end, partition.cut)
            for run in partition.runs:
                if not run.base:
                    end = min(end, run.first)
                elif run.first < end:
                    self.runs[place] = append_run(self.runs.get(place, ()), run.clip(run.first, min(run.end, end)))
            self._ends[place] = end
