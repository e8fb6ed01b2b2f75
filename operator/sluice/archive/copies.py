"""Chooses one copy of each offset, where an archive has several: the first copy, and bases.

A base lacks what compaction had removed when it was made. So a key's value must not come from an earlier copy than
the offsets after it, where its tombstone may have been.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from typing import Final, NamedTuple

from sluice.archive.summaries import ChunkRun
from sluice.plan.archive.commits import DamagedCopy
from sluice.plan.archive.offset_ranges import OffsetRange, intersect_ranges, subtract_ranges

MAX_OFFSET: Final = 2**63 - 1


class RunPart(NamedTuple):
    """The offsets ``[first, end)`` of the run at the index ``age``."""

    first: int
    end: int
    age: int


@dataclass(frozen=True)
class PartitionCopies:
    """All copies of a partition, as of one commit.

    Attributes:
        runs: those up to that commit, oldest first.
        later: bases of the same records in later commits, oldest first. Only restores read them.
        damaged: chunks that a verification couldn't read. They are the last choice, since they may have been put back.
    """

    runs: Sequence[ChunkRun]
    later: Sequence[ChunkRun] = ()
    damaged: Sequence[DamagedCopy] = ()

    def choose_for_replay(self, start: int, end: int) -> list[ChunkRun]:
        """The parts of runs with the most history, in ascending order. New bases don't change a choice that is safe."""
        sound, damaged = self.split_damaged(self.runs)
        firsts = [part for part in sound if not self.runs[part.age].base]
        bases = [part for part in sound if self.runs[part.age].base]
        only_in_bases = subtract_ranges(list_ranges(bases), list_ranges(firsts))
        chosen = _choose_bases(bases, _number_passes(self.runs), only_in_bases) if only_in_bases else []
        damaged.sort(key=lambda part: self.runs[part.age].base)
        return _overlay(self.runs, [*firsts, *chosen, *damaged], start, end)

    def choose_for_restore(self, start: int, end: int) -> list[ChunkRun]:
        """The parts of runs that are closest to the commit, in ascending order: the latest before it, else the next."""
        runs = [*reversed(self.runs), *self.later]
        sound, damaged = self.split_damaged(runs)
        return _overlay(runs, [*sound, *damaged], start, end)

    def choose_for_search(self, start: int, end: int) -> list[ChunkRun]:
        """The parts of runs that have every record that any copy has, in ascending order: the earliest."""
        sound, damaged = self.split_damaged(self.runs)
        return _overlay(self.runs, [*sound, *damaged], start, end)

    def list_sound(self) -> list[OffsetRange]:
        """The offsets of all copies that aren't known to be damaged. The ranges may overlap."""
        return list_ranges(self.split_damaged([*self.runs, *self.later])[0])

    def split_damaged(self, runs: Sequence[ChunkRun]) -> tuple[list[RunPart], list[RunPart]]:
        """The sound and the damaged parts of runs, each in the order of the runs."""
        if not self.damaged:
            return [RunPart(run.first, run.end, age) for age, run in enumerate(runs)], []
        sound, damaged = list[RunPart](), list[RunPart]()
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
    """By index of each base, the number of the writer's pass over the partition. An unclean election splits a pass."""
    ages = [age for age, run in enumerate(runs) if run.base]
    begins = (int(runs[before].end != runs[age].first) for before, age in pairwise(ages))
    return dict(zip(ages, accumulate(begins, initial=0), strict=True))


def _choose_bases(bases: Sequence[RunPart], passes: dict[int, int], wanted: Sequence[OffsetRange]) -> list[RunPart]:
    """From the highest offset down, the earliest base that is as new as all that were chosen above, else the latest."""
    chosen, newest = [], 0
    for first, top in reversed(wanted):
        end = top
        while first < end:
            having = [base for base in bases if base.first < end <= base.end]
            best = next((base for base in having if passes[base.age] >= newest), having[-1])
            stop = max(first, best.first, *(base.end for base in bases if base.end < end))
            chosen.append(RunPart(stop, end, best.age))
            end, newest = stop, max(newest, passes[best.age])
    return chosen


def _overlay(runs: Sequence[ChunkRun], parts: Sequence[RunPart], start: int, end: int) -> list[ChunkRun]:
    """Each offset of ``[start, end)`` from the first of ``parts`` that has it."""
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
            goes_on = chosen and (chosen[-1].end, chosen[-1].age) == (start, best.age)
            chosen.append(RunPart(chosen.pop().first if goes_on else start, stop, best.age))
        start = stop
    return [runs[age].clip(first, stop) for first, stop, age in chosen]
