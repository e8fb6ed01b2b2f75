"""Finds the full copies (*bases*) that were written after a restore point, but can still be used to restore it.

A restore point needs records that were archived long before it, and those copies expire before the point does. For
example, with ``keep: 30d``, a point from day 20 is valid until day 50, but a record that was archived on day 0 expires
on day 30. If the base of day 27 has copied that record again, the restore can read it from there.

That is only correct while an offset still refers to the same record as at the point. So for each partition,
`LaterBases` keeps an *end* below which this is certain. The end starts at the offset that was archived at the point,
and is lowered by two events in later commits:

- An unclean election cuts the partition, and Kafka reuses the offsets above the cut for other records.
- A first copy starts below the end, which means that the writer has started the partition again.

Each base is clipped to the end that applied when it was written. A base from before an election therefore stays
complete, because it contains the very records that the point refers to.

In a compacted topic, a later base is missing whatever compaction has removed since the point. `points` reports such a
restore point as not exact.
"""

from contextlib import suppress

from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.commit_tree import CommitTree
from sluice.archive.format.summaries import ChunkRun, CommitSummary, append_run, cover_commits, summarize_commit
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import PartitionId


class LaterBases:
    """Collects the usable bases in the commits after the commit number ``after``.

    ``runs`` contains them by partition, oldest first. The catalog caches this object, and calls `read_until` again when
    there are new commits.
    """

    def __init__(self, total: CommitSummary, expiry: ArchiveExpiry) -> None:
        """``total`` is the summary of all unexpired commits up to the restore point's commit."""
        self.expiry = expiry
        self.after = self._last = total.last
        self.runs: dict[PartitionId, tuple[ChunkRun, ...]] = {}
        self._ends = {place: partition.offset for place, partition in total.partitions.items()}

    async def read_until(self, tree: CommitTree, last: int) -> None:
        """Add to ``runs`` the usable bases (full copies of a partition) in the unread commits up to ``last``.

        A restore reads from them the records whose earlier copies have expired. Reading stops early, without an error,
        at a commit that is lost.
        """

        def add_unless_cut(summary: CommitSummary) -> bool:
            # A summary covers a range of commits. `cut_places` are the partitions that an unclean leader election
            # truncated in that range. The summary omits the truncated offsets even from earlier bases, but the restore
            # point may need them. Returning True makes the walk split the range, and False makes it skip the range.
            if not summary.cut_places:
                self._add(summary)
            return bool(summary.cut_places)

        # A point before a lost commit can still be restored. The restore's plan lists the offsets that are missing.
        with suppress(DamagedArchiveError):
            # The walk yields only the commits that no added summary covers. None selects all topics.
            async for commit in tree.walk(cover_commits(self._last + 1, last), None, add_unless_cut, whole=True):
                self._add(summarize_commit(commit))

    def _add(self, summary: CommitSummary) -> None:
        """Collect the usable full copies in the next commits. Lower a partition's end where offsets were reused."""
        self._last = summary.last
        for place, partition in summary.partitions.items():
            if (end := self._ends.get(place)) is None:
                continue
            # A cut or an ordinary run lowers the end. Runs of a full copy are collected only below that end.
            end = end if partition.cut < 0 else min(end, partition.cut)
            for run in partition.runs:
                if not run.base:
                    end = min(end, run.first)
                elif run.first < end:
                    self.runs[place] = append_run(self.runs.get(place, ()), run.clip(run.first, min(run.end, end)))
            self._ends[place] = end
