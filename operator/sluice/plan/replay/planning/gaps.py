"""The gaps of a plan: offsets between a partition's start and end that a Redrive or a dismissal leaves out."""

from sluice.api.replay_plan import ReplayPlan
from sluice.plan.offset_ranges import (
    MOST_RANGES,
    NO_OFFSETS,
    OffsetRanges,
    RangesByPartition,
    count_ranges,
    format_by_partition,
    parse_by_partition,
)


def read_gaps(plan: ReplayPlan) -> dict[int, OffsetRanges]:
    """The gaps of those partitions that have some."""
    return parse_by_partition(plan.gaps)


def with_gaps(plan: ReplayPlan, gaps: RangesByPartition) -> ReplayPlan:
    """A copy of the plan that leaves out these offsets, and doesn't count them. Its hash remains to be computed."""
    inside = {}
    for part in plan.partitions:
        if some := gaps.get(part.partition, NO_OFFSETS).within(part.start, part.end):
            inside[part.partition] = some
    offsets = count_with_gaps(plan) - sum(some.count for some in inside.values())
    return plan.model_copy(update={"gaps": format_by_partition(inside) or None, "offsets": offsets})


def count_with_gaps(plan: ReplayPlan) -> int:
    """The number of offsets between the partitions' starts and ends, including the gaps."""
    return sum(part.end - part.start for part in plan.partitions)


def list_planned_offsets(plan: ReplayPlan) -> dict[int, OffsetRanges]:
    """The offsets that a Redrive or a dismissal is about, in each partition of its plan."""
    gaps = read_gaps(plan)
    return {
        part.partition: OffsetRanges.between(part.start, part.end) - gaps.get(part.partition, NO_OFFSETS)
        for part in plan.partitions
    }


def explain_too_many_gaps(plan: ReplayPlan) -> str | None:
    """The reason to refuse a plan whose gaps are too many to store, or None."""
    count = count_ranges(read_gaps(plan))
    if count <= MOST_RANGES:
        return None
    return (
        "the dead letters are too scattered for one plan: choose fewer partitions or an earlier end, for example with "
        "kubectl sluice replay create --dead-letters-of GROUP --to PARTITION:OFFSET, and handle the rest afterwards. "
        f"The plan would have to leave out {count:,} separate ranges of offsets, and it can store "
        f"at most {MOST_RANGES:,}"
    )
