"""Reduces the requested range of a Redrive to the dead letters that wait."""

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.plan.replay.parallelism_change import assign_shards
from sluice.plan.replay.planning.duplicate_warnings import warn_of_resent_dead_letters
from sluice.plan.replay.planning.frozen_plan import with_plan_hash
from sluice.plan.replay.planning.gaps import list_planned_offsets, read_gaps, with_gaps
from sluice.plan.replay.planning.range import starts_at_waiting
from sluice.plan.replay.planning.redrive import sends_only_waiting
from sluice.plan.replay.planning.redrive_start_offsets import WaitingStart
from sluice.plan.text import format_count
from sluice.plan.warnings.stored_warnings import add_warnings
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence


def keep_waiting(spec: ReplayJobSpec, plan: ReplayPlan, start: WaitingStart) -> ReplayPlan:
    """The plan without the dead letters that were sent or given up, unless the spec accepts sending them again."""
    waiting = start.find_waiting({part.partition: part.end for part in plan.partitions})
    settled = {p.partition: OffsetRanges.between(p.start, p.end) - waiting[p.partition] for p in plan.partitions}
    gaps = {number: offsets for number, offsets in settled.items() if sends_only_waiting(spec, number)}
    starts = {p.place: gaps[p.partition].skip(p.start) if p.partition in gaps else p.start for p in plan.partitions}
    shards = assign_shards({p.place: p.end - starts[p.place] for p in plan.partitions}, spec.parallelism)
    parts = [p.model_copy(update={"start": starts[p.place], "shard": shards[p.place]}) for p in plan.partitions]
    of_archive = read_gaps(plan)
    all_gaps = of_archive | {number: offsets | of_archive.get(number, NO_OFFSETS) for number, offsets in gaps.items()}
    plan = with_gaps(plan.model_copy(update={"partitions": parts}), all_gaps)

    planned = list_planned_offsets(plan)
    warnings = start.warn_of_restored({number: planned[number] for number in gaps})
    if resent := sum(offsets.count for number, offsets in settled.items() if number not in gaps):
        warnings.append(warn_of_resent_dead_letters(resent))
    # A range that starts at Waiting hasn't asked for any others.
    if left_out := sum(gaps[number].count for number in gaps if not starts_at_waiting(spec.source.range, number)):
        warnings.append(warn_of_left_out_dead_letters(left_out))
    return with_plan_hash(spec, add_warnings(plan, warnings))


@warning_sentence(WarningCode.DEAD_LETTERS_LEFT_OUT)
def warn_of_left_out_dead_letters(count: int) -> str:
    """The requested range contains dead letters that no longer wait."""
    return (
        f"up to {format_count(count, 'dead letter')} in the range had already been sent or given up, so the Redrive "
        "leaves them out. To send them again, create a ReplayJob with another name and with CopiedBefore in spec.accept"
    )
