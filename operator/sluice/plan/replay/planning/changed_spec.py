"""Plans a ReplayJob whose spec has changed, so that it doesn't copy again what its earlier specs have copied.

If the earlier spec differs only in its range or in its handling of invalid records, the replay copies the rest,
provided that this is one offset range in each partition and follows all that was copied. Otherwise the replay is
refused. No advice names a time: a plan shows which offsets were read, not whether records of its times came later.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from sluice.api.choices import OnError
from sluice.api.replay_plan import PartitionRange, Place, ReplayPlan, TopicPlan
from sluice.api.replay_spec import Ordering, ReplayJobSpec
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS
from sluice.plan.replay.expression_rules_version import choose_rules, warn_of_other_rules
from sluice.plan.replay.parallelism_change import assign_shards
from sluice.plan.replay.planning.earlier_replays import (
    ByPartition,
    CopiedRange,
    EarlierReplay,
    ReplayHashes,
    count_common_offsets,
    index_ranges,
    list_ranges,
    may_reorder,
    pair_ranges,
    subtract_range,
    uncovered_ranges,
)
from sluice.plan.replay.planning.frozen_plan import PlanResult, topic_plans, with_plan_hash
from sluice.plan.replay.planning.gaps import read_gaps, with_gaps
from sluice.plan.replay.planning.range import range_snapshots, resolve_range
from sluice.plan.replay.planning.range_warnings import is_range_warning
from sluice.plan.text import format_count, join_some
from sluice.plan.warnings.stored_warnings import read_warnings, with_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_MOST_NAMED: Final = 20
_HARMLESS_REST: Final = {
    WarningCode.START_DELETED: WarningCode.DELETED_START_SKIPPED,
    WarningCode.END_NOT_REACHED: WarningCode.END_AFTER_LATEST,
    WarningCode.OTHER_TOPIC_UNREAD: WarningCode.OTHER_TOPIC_LEFT_OUT,
}
"""Plans of 0.6.0 have these risks' codes in harmless cases too, so they count only if a new plan has them."""
_WHOLE: Final = "To copy the whole range again, delete this ReplayJob and apply it with another spec.runId"
_RECREATED: Final = (
    "this ReplayJob started earlier with a different spec, and one of its topics was deleted and created again since "
    "then"
)
_IN_ORDER: Final = (
    f"{_WHOLE}. Make sure that the new range ends no earlier than the previous range, so that the newest values are "
    "written last"
)


@dataclass(frozen=True, kw_only=True)
class AlreadyCopied(PlanResult):
    """The result of planning if earlier specs of the ReplayJob have copied the whole range already.

    ``left`` is the empty remaining plan, ``records`` the number copied before. ``incomplete``: the earlier specs left
    out records that this spec may want, so the replay isn't reported as completed.
    """

    left: ReplayPlan | None = None
    records: int = 0
    incomplete: bool = False


def plan_remainder(
    spec: ReplayJobSpec, own: ReplayHashes, planned: PlanResult, earlier: Sequence[EarlierReplay]
) -> PlanResult:
    """Reduce a plan to the offsets that earlier specs of the same ReplayJob haven't copied, or refuse it.

    ``own`` are the hashes of ``spec``, and ``earlier`` the replays with the same name and ``runId``, but other specs.
    """
    full_plan = planned.plan
    if full_plan is None:
        return planned
    first = find_first_begun(own, earlier)
    if first is not None and _list_topic_ids(spec, full_plan) != _list_topic_ids(spec, first.plan):
        return PlanResult(None, f"{_RECREATED}. {_WHOLE}")
    # If a replay with these hashes has begun before, its frozen range applies instead of the new one.
    range_plan = full_plan if first is None else first.plan
    overlapping = find_overlapping_replays(spec, own, range_plan, earlier)
    if refusal := _explain_refusal(spec, own, range_plan, overlapping):
        return PlanResult(None, refusal)

    uncopied = _subtract_copied(range_plan, overlapping)
    if uncopied is None:
        return PlanResult(None, _explain_inexact_rest(overlapping))
    if refusal := explain_out_of_order(spec, uncopied, earlier):
        return PlanResult(None, refusal)

    continued_runs = overlapping
    if first is not None:
        # Its plan may itself be the remainder of still earlier specs, which then overlap only with the full plan.
        alike_runs = find_overlapping_replays(spec, own, full_plan, earlier, alike=True)
        runs_by_key = {run.key: run for run in (first, *overlapping, *alike_runs)}
        continued_runs = list(runs_by_key.values())
    if not continued_runs:
        return planned
    remainder = _plan_continuation(spec, own, full_plan, range_plan, uncopied, continued_runs)
    if not remainder.offsets:
        return _build_already_copied(own, remainder, continued_runs)
    return replace(planned, plan=remainder, leader_epochs=() if first is None else first.leader_epochs)


def _subtract_copied(plan: ReplayPlan, runs: Iterable[EarlierReplay]) -> list[CopiedRange] | None:
    """Each partition's range without what the ``runs`` have copied; None if that isn't one range in some partition."""
    copied = _index_copied(runs)
    rests = [subtract_range(span, copied) for span in list_ranges(plan)]
    exact_rests = [span for span in rests if span is not None]
    return exact_rests if len(exact_rests) == len(rests) else None


def find_first_begun(own: ReplayHashes, earlier: Sequence[EarlierReplay]) -> EarlierReplay | None:
    """The earliest begun replay that has the hashes ``own``. Its frozen range counts, however far it got."""
    begun = [run for run in earlier if run.likeness == own and run.begun]
    return min(begun, key=lambda run: (run.plan.planned_at, -run.plan.offsets), default=None)


def explain_out_of_order(
    spec: ReplayJobSpec, left: Iterable[CopiedRange], earlier: Sequence[EarlierReplay]
) -> str | None:
    """The reason to refuse copying the ranges ``left`` after later records that other specs copied, or None."""
    if spec.ordering is not Ordering.REFUSE:
        return None
    done = _index_copied(run for run in earlier if not run.wrote_nothing)
    if not (early := [_name_place(span.place) for span in left if may_reorder(span, done)]):
        return None
    return (
        f"an earlier spec of this ReplayJob already copied later records of {join_some(early)}, so old values would "
        "come after newer ones. If the target's consumers can handle reordered values, delete this ReplayJob and apply "
        f"it with spec.ordering: AcceptReordering. {_IN_ORDER}"
    )


def _index_copied(earlier: Iterable[EarlierReplay]) -> ByPartition:
    return index_ranges(span for run in earlier for span in run.done)


def find_overlapping_replays(
    spec: ReplayJobSpec, own: ReplayHashes, plan: ReplayPlan, earlier: Sequence[EarlierReplay], *, alike: bool = False
) -> list[EarlierReplay]:
    """The earlier replays that may have copied some of a plan's records, which the plan must not copy again.

    A replay is *alike* if it copies the same records in the same way as ``spec``, whose hashes are ``own``. With
    ``alike``, only such replays count. Otherwise a replay with another selection counts too, unless `skipPresent` finds
    its records in the target, it wrote nothing, or it was completed by a release that stored no hashes (``likeness``).
    """
    wanted = index_ranges(list_ranges(plan))
    return [
        run
        for run in earlier
        if _is_alike(own, run)
        or not (alike or spec.skip_present or run.wrote_nothing or (run.finished and run.likeness is None))
        if count_common_offsets(wanted, run.done)
    ]


def _is_alike(own: ReplayHashes, run: EarlierReplay) -> bool:
    return run.likeness is not None and run.likeness.records == own.records


def _list_topic_ids(spec: ReplayJobSpec, plan: ReplayPlan) -> list[tuple[str | None, str]]:
    return [
        *((topic.source_id, topic.target_id) for topic in topic_plans(spec, plan)),
        *((route.origin_id, route.target_id) for route in plan.destinations or ()),
    ]


# -- what is left ------------------------------------------------------------------------------------------------------


def _plan_continuation(
    spec: ReplayJobSpec,
    own: ReplayHashes,
    full_plan: ReplayPlan,
    range_plan: ReplayPlan,
    uncopied: Sequence[CopiedRange],
    runs: Sequence[EarlierReplay],
) -> ReplayPlan:
    """The plan that continues the earlier ``runs`` of a ReplayJob, by copying only the ``uncopied`` ranges.

    Args:
        own: the hashes of ``spec``.
        full_plan: the new plan of ``spec``, made as if nothing had been copied. The result is a changed copy of it.
        range_plan: the plan whose range applies: that of an earlier run with the same hashes, or else ``full_plan``.
        uncopied: one range for each partition of ``range_plan``.
    """
    partitions = _narrow_partitions(range_plan, uncopied, spec.parallelism)
    previous_plan = _find_latest(runs).plan
    changed: dict[str, Any] = {
        "from_time": range_plan.from_time,
        "to_time": range_plan.to_time,
        "partitions": partitions,
        # Keys stay with the partitions that they were sent to, though there may be more by now.
        "target_partitions": previous_plan.target_partitions,
        # A Redrive's destinations are planned afresh, and its partitioners belong to them.
        "partitioners": full_plan.partitioners if full_plan.destinations else previous_plan.partitioners,
    }
    if full_plan.topics is not None:
        changed["topics"] = _continue_topics(full_plan.topics, topic_plans(spec, previous_plan), uncopied)

    gaps = read_gaps(full_plan)
    for number, earlier_gaps in read_gaps(range_plan).items():
        gaps[number] = gaps.get(number, NO_OFFSETS) | earlier_gaps
    continued = with_gaps(full_plan.model_copy(update=changed), gaps)  # which also counts its offsets

    copied_offsets = range_plan.offsets - continued.offsets
    warnings = [_explain_continuation(own, copied_offsets, range_plan.offsets, runs)]
    warnings += _merge_warnings(spec, full_plan, range_plan)
    if range_plan is full_plan and _has_copied_starts(spec, full_plan, _index_copied(runs)):
        warnings = [warning for warning in warnings if warning.code is not WarningCode.START_DELETED]
    if any(run.offsets and run.plan.expression_rules != choose_rules(spec) for run in runs):
        warnings.append(warn_of_other_rules())
    return with_plan_hash(spec, with_warnings(continued, warnings))


def _has_copied_starts(spec: ReplayJobSpec, plan: ReplayPlan, done: ByPartition) -> bool:
    """Whether the ranges ``done`` reach from each partition's requested start to the first offset that Kafka has."""
    ranges = {part.source.topic if plan.topics else "": part.source.range for part in spec.parts}
    if any(map(range_snapshots, ranges.values())):
        return False
    for span in list_ranges(plan):
        asked = resolve_range(ranges[span.place[0]], TopicPartition(*span.place), plan.planned_at, {})
        first = asked.from_offset or span.start
        earlier = done.get(span.partition, ())
        if first and not any(one.start <= first <= span.start <= one.end and one.has_times_of(span) for one in earlier):
            return False
    return True


def _narrow_partitions(plan: ReplayPlan, uncopied: Sequence[CopiedRange], parallelism: int) -> list[PartitionRange]:
    """A plan's partitions with only their ``uncopied`` ranges, assigned to workers by the sizes of these ranges."""
    shards = assign_shards({span.place: span.end - span.start for span in uncopied}, parallelism)
    partitions = []
    for partition, span in zip(plan.partitions, uncopied, strict=True):
        unread_from = partition.unread_from if span.end == partition.end else None
        rest = {"start": span.start, "end": span.end, "shard": shards[partition.place], "unread_from": unread_from}
        partitions.append(partition.model_copy(update=rest))
    return partitions


def _continue_topics(
    topics: Sequence[TopicPlan], previous_topics: Sequence[TopicPlan], uncopied: Iterable[CopiedRange]
) -> list[TopicPlan]:
    """The ``topics`` with their numbers of uncopied offsets, and with their previous numbers of target partitions."""
    offsets_by_topic: Counter[str] = Counter()
    for span in uncopied:
        name, _ = span.place
        offsets_by_topic[name] += span.end - span.start
    return [
        topic.model_copy(
            update={"offsets": offsets_by_topic[topic.source], "target_partitions": previous.target_partitions}
        )
        for topic, previous in zip(topics, previous_topics, strict=True)
    ]


def _merge_warnings(spec: ReplayJobSpec, whole: ReplayPlan, base: ReplayPlan) -> list[ReplayWarning]:
    """The warnings of a continued plan: about the range as of its freezing, about all else as of now."""
    confirmed = {*(spec.accept or ()), *(warning.code for warning in read_warnings(whole))}
    frozen = [
        warning if warning.code in confirmed else replace(warning, code=_HARMLESS_REST.get(warning.code, warning.code))
        for warning in read_warnings(base)
        if is_range_warning(warning)
    ]
    return [*frozen, *(warning for warning in read_warnings(whole) if not is_range_warning(warning))]


def _explain_continuation(own: ReplayHashes, done: int, offsets: int, runs: Sequence[EarlierReplay]) -> ReplayWarning:
    expired = sum(run.counts.expired for run in runs)
    left_out = _describe_left_out(own, runs)
    if expired or left_out:
        return warn_of_continuation_after_skips(done, offsets, expired, left_out)
    return warn_of_continuation(done, offsets)


@warning_sentence(WarningCode.CONTINUED)
def warn_of_continuation(done: int, offsets: int) -> str:
    """The plan has only the rest of an earlier spec's range."""
    if not done:
        return (
            "an earlier spec of this ReplayJob planned the range but copied none of it, so this run copies that same "
            "range"
        )
    return (
        f"{done:,} of {offsets:,} offsets were copied with an earlier spec of this ReplayJob, so this run copies only "
        "the rest"
    )


@warning_sentence(WarningCode.CONTINUED_AFTER_SKIPS)
def warn_of_continuation_after_skips(done: int, offsets: int, expired: int, left_out: str) -> str:
    """The earlier spec has skipped records, to which the plan doesn't return; ``left_out`` is a clause, or empty."""
    clauses = [warn_of_continuation(done, offsets).text]
    if expired:
        clauses.append(
            f"the earlier spec skipped {format_count(expired, 'offset')} that the source's retention deleted"
        )
    if left_out:
        clauses.append(left_out)
    return "; ".join(clauses)


def _describe_left_out(own: ReplayHashes, runs: Sequence[EarlierReplay]) -> str:
    """A note on records that earlier replays left out, and that the present spec might treat differently."""
    counts = {
        "invalid": sum(run.counts.invalid for run in runs),
        "over the limit of spec.redrive.maxReplays": sum(run.counts.exhausted for run in runs),
        "unroutable": sum(run.counts.unroutable for run in runs),
    }
    if own.on_error is OnError.INCLUDE:
        excluding = [run for run in runs if run.likeness and run.likeness.on_error is OnError.EXCLUDE]
        counts["excluded by spec.select"] = sum(run.counts.filtered for run in excluding)
    summary = ", ".join(f"{count:,} {why}" for why, count in counts.items() if count)
    return f"records that the earlier spec skipped aren't copied by this run ({summary})" if summary else ""


def _build_already_copied(own: ReplayHashes, plan: ReplayPlan, runs: Sequence[EarlierReplay]) -> AlreadyCopied:
    done = f"an earlier spec of this ReplayJob copied the whole range {_find_latest(runs).when}"
    left_out, records = _describe_left_out(own, runs), sum(run.counts.records for run in runs if run.done)
    why = f"{done}, and {left_out}" if left_out else f"{done}, so nothing was copied again"
    return AlreadyCopied(plan=None, refusal=f"{why}. {_WHOLE}", left=plan, records=records, incomplete=bool(left_out))


def _find_latest(runs: Sequence[EarlierReplay]) -> EarlierReplay:
    return max(runs, key=lambda run: run.plan.planned_at)


# -- why not -----------------------------------------------------------------------------------------------------------


def _explain_refusal(
    spec: ReplayJobSpec, own: ReplayHashes, plan: ReplayPlan, runs: Sequence[EarlierReplay]
) -> str | None:
    """The reason that a changed spec can't continue the earlier ``runs`` that overlap its plan; None if it can.

    A run's progress has to be ``known``, and it must have copied the same records in the same way as ``spec``, whose
    hashes are ``own``. With ``latestPerKey``, it must also have requested the same range.
    """
    if any(not run.known for run in runs):
        return (
            "this ReplayJob started earlier with a different spec, and Sluice can't determine how far that run got. "
            "Check which records the target contains, and then apply the ReplayJob with a range that starts after "
            f"those records and with another spec.runId. {_WHOLE}"
        )
    if others := [run for run in runs if not _is_alike(own, run)]:
        return _explain_other_records(list_ranges(plan), _find_latest(others))
    if spec.select is not None and spec.select.latest_per_key and any(run.likeness != own for run in runs):
        return _explain_inexact_rest(runs)
    return None


def _explain_other_records(wanted: Sequence[CopiedRange], last: EarlierReplay) -> str:
    """The refusal of a spec that overlaps an earlier one, but selects or changes records differently."""
    again = (
        f"The new spec would copy {count_common_offsets(index_ranges(wanted), last.done):,} of those offsets again, so "
        "nothing was copied"
    )
    if last.finished:
        new = _find_untouched_topics(wanted, last)
        alone = f"To copy only {join_some(new)}, create a separate ReplayJob with a different name. " if new else ""
        return (
            f"this ReplayJob already copied {last.offsets:,} offsets with a different spec {last.when}. {again}. "
            f"{alone}{_WHOLE}"
        )
    ways = [
        "start the range at the offsets where the earlier spec stopped",
        "set another spec.runId to copy the whole range",
    ]
    if last.open:
        ways.insert(0, "apply the earlier spec again to continue where it stopped")
    return (
        f"this ReplayJob started earlier with a different spec, and copied {last.offsets:,} of {last.plan.offsets:,} "
        f"offsets: {_describe_positions(last)}. {again}. Delete this ReplayJob, and then {', or '.join(ways)}"
    )


def _describe_positions(earlier: EarlierReplay) -> str:
    """The positions at which a replay stopped, in words; the object whose status showed them may be gone."""
    begun = [p.place for p in earlier.plan.partitions if earlier.copied[p.place] > p.start]
    return join_some([f"{_name_place(place)} up to {earlier.copied[place]}" for place in begun], _MOST_NAMED)


def _name_place(place: Place) -> str:
    topic, number = place
    return f"{topic}-{number}" if topic else f"partition {number}"


def _find_untouched_topics(wanted: Sequence[CopiedRange], last: EarlierReplay) -> list[str]:
    """The source topics of which the earlier replay copied nothing; empty if there is only one source."""
    touched = {span.place[0] for span, other in pair_ranges(index_ranges(wanted), last.done) if span.overlaps(other)}
    return sorted({span.place[0] for span in wanted if span.start < span.end} - touched - {""})


def _explain_inexact_rest(runs: Sequence[EarlierReplay]) -> str:
    return (
        f"an earlier spec of this ReplayJob copied part of this range {_find_latest(runs).when}, and Sluice can't "
        f"determine exactly which records remain to be copied. {_IN_ORDER}"
    )


# -- a spec that another one has replaced ------------------------------------------------------------------------------


def describe_missing(
    own: ReplayHashes, plan: ReplayPlan, left: Iterable[CopiedRange], others: Sequence[EarlierReplay]
) -> str:
    """Describe whether the target has the ranges that a replay ``left`` uncopied when another spec replaced it.

    The result completes a message about that other spec. It says that the ``others`` have copied these ranges, that
    they will if that spec is applied, or which offsets may be missing and how to copy them. ``own`` and ``plan`` are
    the hashes and the plan of the replaced replay.
    """
    # Only replays whose progress is known count. One with another selection may have passed over records that this
    # one needs, or may still do so.
    reliable = [run for run in others if run.known and (_is_alike(own, run) or not run.counts.filtered)]
    copied_by_others = _index_copied(reliable)
    missing = [part for span in left for part in uncovered_ranges(span, copied_by_others)]
    if not missing:
        return "the range is complete"
    planned_by_others = index_ranges(span for run in reliable if _is_alike(own, run) for span in run.left)
    if not any(uncovered_ranges(span, planned_by_others) for span in missing):
        return "apply that spec to complete it"
    return _describe_missing_ranges(missing, plan)


def _describe_missing_ranges(missing: Sequence[CopiedRange], plan: ReplayPlan) -> str:
    """List the ranges of a plan that the target may lack, and say how to copy them if a spec can do that."""
    places = join_some([f"{_name_place(span.place)} from {span.start} to {span.end}" for span in missing], _MOST_NAMED)
    offsets = sum(span.end - span.start for span in missing)
    problem = f"the records at {format_count(offsets, 'offset')} may be missing from the target: {places}"
    advice = f"{problem}. To copy them, delete this ReplayJob and apply it with only those partitions"
    is_limited_by_time = any(span.since or span.until for span in missing)
    if not is_limited_by_time:
        return f"{advice} and offsets in its range"
    # With the same partitions and times, the new ReplayJob would have this same spec, so there is no advice.
    has_fewer_partitions = len({span.place for span in missing}) < len(plan.partitions)
    return f"{advice} in its range, and with the times from status.plan" if has_fewer_partitions else problem
