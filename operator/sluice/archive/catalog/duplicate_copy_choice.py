"""Choose which copy of each offset to read, if an archive contains several.

An offset can be in its *first copy*, which the writer made when the record was new, and in any number of *bases*, which
it made later (see `plan.archive.writer_full_copy_decisions`). In a compacted topic the copies differ, because each
contains only what compaction had left by then. Mixing them carelessly can bring a deleted key back:

    ========  ===============  ===================
    copy      offset 10        offset 90
    ========  ===============  ===================
    earlier   key k = "a"      tombstone for k
    later     (compacted)      (tombstone removed)
    ========  ===============  ===================

Either copy alone is correct. So is offset 10 from the later copy with offset 90 from the earlier one. But offset 10
from the earlier copy with offset 90 from the later one gives a value without its tombstone. The rule is therefore that
**lower offsets should not come from an earlier copy than higher offsets**.

Readers have different priorities:

- A replay wants as much history as possible. It reads the first copies, and follows the rule where only bases are left.
- A restore wants the state at its restore point. It reads the latest copy up to the point. A base is written from the
  lowest offset upwards, so that follows the rule even while a base is unfinished.
- A search for a record key, as for an erasure, must not miss any record. It reads the earliest copy.

Each method puts the copies in its order of preference, and `_overlay` takes each offset from the first copy that
contains it. These choices are part of the format (``docs/reference/archive-format.md``, "Read a partition"), and
``harness/archive_checks/independent_reader.py`` implements them a second time.
"""

import heapq
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from typing import Final, NamedTuple

from sluice.archive.format.summaries import ChunkRun
from sluice.plan.archive.commits import DamagedCopy
from sluice.plan.archive.offset_ranges import OffsetRange, intersect_ranges, subtract_ranges

MAX_OFFSET: Final = 2**63 - 1


class RunPart(NamedTuple):
    """The offsets ``[first, end)`` of a run. ``age`` is the run's index in the list that it is from."""

    first: int
    end: int
    age: int


@dataclass(frozen=True)
class PartitionCopies:
    """All copies of a partition's offsets, as of one commit.

    Attributes:
        runs: the runs up to that commit, oldest first.
        later: bases in later commits that copy the same records, oldest first. Only restores read them.
        damaged: chunks that a verification couldn't read. They remain the last choice, because somebody may have
            restored the objects since then.
    """

    runs: Sequence[ChunkRun]
    later: Sequence[ChunkRun] = ()
    damaged: Sequence[DamagedCopy] = ()

    def choose_for_replay(self, start: int, end: int) -> list[ChunkRun]:
        """Return the runs that a replay reads, cut so that they don't overlap, in the order of their offsets.

        A new base doesn't change a choice that already follows the rule in the module's docstring.
        """
        sound, damaged = self.split_damaged(self.runs)
        firsts = [part for part in sound if not self.runs[part.age].base]
        bases = [part for part in sound if self.runs[part.age].base]
        only_in_bases = subtract_ranges(list_ranges(bases), list_ranges(firsts))
        chosen = _choose_bases(bases, _number_passes(self.runs), only_in_bases) if only_in_bases else []
        damaged.sort(key=lambda part: self.runs[part.age].base)
        return _overlay(self.runs, [*firsts, *chosen, *damaged], start, end)

    def choose_for_restore(self, start: int, end: int) -> list[ChunkRun]:
        """Return the runs that a restore reads: the latest copy up to the commit, or else the first one after it."""
        runs = [*reversed(self.runs), *self.later]
        sound, damaged = self.split_damaged(runs)
        return _overlay(runs, [*sound, *damaged], start, end)

    def choose_for_search(self, start: int, end: int) -> list[ChunkRun]:
        """Return the earliest copy of each offset, which contains every record that a later copy contains."""
        sound, damaged = self.split_damaged(self.runs)
        return _overlay(self.runs, [*sound, *damaged], start, end)

    def list_sound(self) -> list[OffsetRange]:
        """The offsets of all copies that aren't known to be damaged. The ranges may overlap."""
        return list_ranges(self.split_damaged([*self.runs, *self.later])[0])

    def split_damaged(self, runs: Sequence[ChunkRun]) -> tuple[list[RunPart], list[RunPart]]:
        """Split runs into their undamaged and their damaged parts. Both lists keep the order of the runs."""
        if not self.damaged:
            return [RunPart(run.first, run.end, age) for age, run in enumerate(runs)], []
        sound: list[RunPart] = []
        damaged: list[RunPart] = []
        for age, run in enumerate(runs):
            whole = [(run.first, run.end)]
            lost = [
                (copy.first, copy.end)
                for copy in self.damaged
                if copy.base == run.base
                and copy.first_commit <= run.last_commit
                and run.first_commit <= copy.last_commit
            ]
            sound += (RunPart(*span, age) for span in subtract_ranges(whole, lost))
            damaged += (RunPart(*span, age) for span in intersect_ranges(whole, lost))
        return sound, damaged


def list_ranges(parts: Iterable[ChunkRun | RunPart]) -> list[OffsetRange]:
    """The offsets of runs, or of their parts."""
    return [(part.first, part.end) for part in parts]


def _number_passes(runs: Sequence[ChunkRun]) -> dict[int, int]:
    """Number the writer's passes over the partition, and return the pass of each base by its index in ``runs``.

    A base belongs to the same pass as the previous base if it starts where that one ends. An unclean election can split
    one pass into several runs.
    """
    ages = [age for age, run in enumerate(runs) if run.base]
    begins = (int(runs[before].end != runs[age].first) for before, age in pairwise(ages))
    return dict(zip(ages, accumulate(begins, initial=0), strict=True))


def _choose_bases(bases: Sequence[RunPart], passes: dict[int, int], wanted: Sequence[OffsetRange]) -> list[RunPart]:
    """Choose a base for each of the ``wanted`` offsets, working from the highest offset down.

    The earliest base has the most history. But it may only be used if its pass is at least as late as every pass that
    was chosen for higher offsets. If no base qualifies, the latest one is the closest to correct.
    """
    chosen, newest = [], 0
    for first, top in reversed(wanted):
        end = top
        while first < end:
            having = [base for base in bases if base.first < end <= base.end]
            best = next((base for base in having if passes[base.age] >= newest), having[-1])
            # Choose again where another base starts to be available, since it may be an earlier one.
            stop = max(first, best.first, *(base.end for base in bases if base.end < end))
            chosen.append(RunPart(stop, end, best.age))
            end, newest = stop, max(newest, passes[best.age])
    return chosen


def _append_part(parts: list[RunPart], part: RunPart) -> None:
    """Append a part, or extend the last one if the new part continues it in the same run."""
    if parts and parts[-1].end == part.first and parts[-1].age == part.age:
        parts[-1] = RunPart(parts[-1].first, part.end, part.age)
    else:
        parts.append(part)


def _overlay(runs: Sequence[ChunkRun], parts: Sequence[RunPart], start: int, end: int) -> list[ChunkRun]:
    """Take each offset of ``[start, end)`` from the first of ``parts`` that contains it.

    This sweeps upwards through the offsets. ``waiting`` contains the parts that start above the current offset, and the
    heap ``begun`` contains the ranks of the others, so that the preferred part is on top.
    """
    waiting = sorted(((part.first, rank) for rank, part in enumerate(parts)), reverse=True)
    begun: list[int] = []
    chosen: list[RunPart] = []
    while start < end and (waiting or begun):
        while waiting and waiting[-1][0] <= start:
            heapq.heappush(begun, waiting.pop()[1])
        while begun and parts[begun[0]].end <= start:
            heapq.heappop(begun)
        stop = min(end, waiting[-1][0]) if waiting else end
        if begun:
            best = parts[begun[0]]
            stop = min(stop, best.end)
            _append_part(chosen, RunPart(start, stop, best.age))
        start = stop
    return [runs[age].clip(first, stop) for first, stop, age in chosen]
