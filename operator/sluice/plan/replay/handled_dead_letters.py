"""The dead letters that a Redrive with filters or times has handled, collected from its committed positions."""

from collections.abc import Mapping
from typing import Protocol

from sluice.api.replay_plan import PartitionRange, Place, ReplayPlan
from sluice.api.replay_progress import ReplayProgress
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition, limit_ranges
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.position.handled_offsets import HandledOffsets, resume_handled
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.text import name_items


class RedrivePosition(Protocol):
    """A Redrive's committed position in one partition."""

    @property
    def offset(self) -> int:
        """The next offset to read."""

    @property
    def counts(self) -> Counts:
        """The records before the offset."""

    @property
    def handled(self) -> HandledOffsets | None:
        """The handled offsets, if the worker has committed them."""


def has_passed_over(plan: ReplayPlan, filtered: int) -> bool:
    """Whether a Redrive that has ``filtered`` so many records may have left waiting dead letters in its range."""
    if not plan.destinations:
        return False
    return filtered > 0 or any(plan.has_times(part) for part in plan.partitions)


def collect_handled(plan: ReplayPlan, positions: Mapping[Place, RedrivePosition]) -> dict[int, OffsetRanges]:
    """The handled offsets of each partition for which they are known, as far as a ledger entry has room for them.

    The result is empty unless the replay is a Redrive that `has_passed_over` dead letters. Otherwise the positions
    alone show what was handled.
    """
    if not has_passed_over(plan, sum(position.counts.filtered for position in positions.values())):
        return {}
    gaps = read_gaps(plan)
    handled = {}
    for part in plan.partitions:
        position = positions.get(part.place)
        offsets = None if position is None else _find_handled(plan, part, position)
        if offsets is not None:
            # Workers count the gaps as handled, which saves room. But the gaps may still wait for another group.
            handled[part.partition] = offsets - gaps.get(part.partition, NO_OFFSETS)
    return limit_ranges(handled)


def _find_handled(plan: ReplayPlan, part: PartitionRange, position: RedrivePosition) -> OffsetRanges | None:
    counts = position.counts
    if not counts.filtered and not plan.has_times(part):
        return OffsetRanges.between(part.start, position.offset)
    committed = resume_handled(position.handled, part.start, position.offset)
    if committed is not None:
        return committed.offsets.within(part.start, position.offset)
    has_selected_none = not counts.records and counts.left_out == counts.filtered
    return NO_OFFSETS if has_selected_none else None


def list_unrecorded(plan: ReplayPlan, filtered: int, handled: RangesByPartition) -> list[int]:
    """The partitions in which the dead letters that a Redrive has sent still count as waiting."""
    if not has_passed_over(plan, filtered):
        return []
    return [part.partition for part in plan.partitions if part.start < part.end and part.partition not in handled]


def describe_unrecorded(measured: ReplayProgress | None) -> str | None:
    """A clause for the result of a Redrive, if dead letters that it has sent still count as waiting."""
    if measured is None or not measured.unrecorded_partitions or not measured.records:
        return None
    where = name_items("partition", [str(number) for number in measured.unrecorded_partitions])
    return (
        f"the dead letters that were sent from {where} still count as waiting, because Sluice couldn't record their "
        "offsets, so the next Redrive would send them again"
    )
