"""The dead letters that a Redrive has handled, collected from its committed positions."""

from collections.abc import Mapping
from typing import Protocol

from sluice.api.choices import OnInvalid
from sluice.api.replay_plan import PartitionRange, Place, ReplayPlan
from sluice.api.replay_progress import ReplayProgress
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition, limit_ranges
from sluice.plan.replay.planning.gaps import list_planned_offsets
from sluice.plan.replay.position.handled_offsets import HandledOffsets, resume_handled
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.text import format_count, name_items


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


def is_selective(plan: ReplayPlan, filtered: int, part: PartitionRange | None = None) -> bool:
    """Whether a Redrive has ``filtered`` records, or selects them by their times, in this partition or in any."""
    return bool(filtered) or any(map(plan.has_times, plan.partitions if part is None else [part]))


def collect_handled(plan: ReplayPlan, positions: Mapping[Place, RedrivePosition]) -> dict[int, OffsetRanges]:
    """A Redrive's handled offsets in each partition for which they are known. They may include the plan's gaps."""
    handled = {}
    for part in plan.partitions if plan.destinations else ():
        position = positions.get(part.place)
        offsets = None if position is None or part.start == part.end else _find_handled(plan, part, position)
        if offsets is not None:
            handled[part.partition] = offsets
    return limit_ranges(handled, factor=2)  # only workers of release 0.6.0 commit so much more than `share_ranges`


def _find_handled(plan: ReplayPlan, part: PartitionRange, position: RedrivePosition) -> OffsetRanges | None:
    committed = resume_handled(position.handled, part.start, position.offset)
    if committed is not None:
        return committed.offsets.within(part.start, position.offset)
    # A worker of an earlier release may have left only its counts.
    counts = position.counts
    if not is_selective(plan, counts.filtered, part):
        return OffsetRanges.between(part.start, position.offset)
    has_selected_none = not counts.records and counts.left_out == counts.filtered
    return NO_OFFSETS if has_selected_none else None


def read_handled(plan: ReplayPlan, filtered: int, handled: RangesByPartition, part: PartitionRange) -> OffsetRanges:
    """A partition's ``handled`` offsets. Earlier releases recorded none if a Redrive had selected its whole range."""
    unrecorded = NO_OFFSETS if is_selective(plan, filtered, part) else OffsetRanges.between(part.start, part.end)
    return handled.get(part.partition, unrecorded)


def list_unrecorded(plan: ReplayPlan, filtered: int, handled: RangesByPartition) -> list[int]:
    """The partitions in which a Redrive with filters or times has sent dead letters that still count as waiting."""
    if not plan.destinations or not is_selective(plan, filtered):
        return []
    return [part.partition for part in plan.partitions if part.start < part.end and part.partition not in handled]


def count_unsent(spec: ReplayJobSpec, measured: ReplayProgress | None) -> int:
    """The dead letters that a Redrive has selected but couldn't send, and that therefore still wait."""
    if spec.mode is not Mode.REDRIVE or measured is None:
        return 0
    skips_invalid = spec.validation is not None and spec.validation.on_invalid is OnInvalid.SKIP
    return measured.exhausted + measured.unroutable + measured.unresolvable + (measured.invalid if skips_invalid else 0)


def describe_unsent(count: int, plan: ReplayPlan, measured: ReplayProgress, handled: RangesByPartition) -> str:
    """The end of the result of a Redrive that couldn't send so many dead letters."""
    planned, filtered = list_planned_offsets(plan), measured.filtered
    left = sum((planned[p.partition] - read_handled(plan, filtered, handled, p)).count for p in plan.partitions)
    # Workers of release 0.6.0 count them as handled. `WaitingStart` ignores that if they skipped some and sent none.
    if left < count + filtered and (measured.records or not measured.unroutable):
        return (
            "A worker of an earlier release has passed unsent dead letters, so those no longer count as waiting: to "
            "send them, fix the cause and create a Redrive of their offsets with CopiedBefore in spec.accept"
        )
    return (
        f"{format_count(count, 'dead letter', 'are')} still waiting: fix the cause and create another Redrive, or use "
        "kubectl sluice group dismiss to give up dead letters"
    )


def describe_unrecorded(measured: ReplayProgress | None) -> str | None:
    """A clause for the result of a Redrive, if dead letters that it has sent still count as waiting."""
    if measured is None or not measured.unrecorded_partitions or not measured.records:
        return None
    where = name_items("partition", [str(number) for number in measured.unrecorded_partitions])
    return (
        f"the dead letters that were sent from {where} still count as waiting, because an earlier release didn't "
        "record their offsets, so give them up with kubectl sluice group dismiss"
    )
