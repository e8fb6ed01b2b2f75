"""A dismissal (``mode: Dismiss``): dead letters stop waiting, although nothing is sent or deleted.

Its whole effect is its completed entry in the ledger. Its plan is that of a Redrive without any destinations.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from sluice.api.objects import ReplayJob
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayPhase
from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.api.replay_positions import DeadLetterPosition
from sluice.api.replay_range import From, Range, To
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.manifests.names import content_hash
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_ranges import OffsetRanges, RangesByPartition, format_by_partition
from sluice.plan.replay.chosen_positions import collect_offsets, format_positions
from sluice.plan.replay.planning.gaps import list_planned_offsets, with_gaps
from sluice.plan.replay.planning.range import explain_refused_range, partition_numbers, resolve_range
from sluice.plan.replay.planning.redrive import explain_internal_source
from sluice.plan.replay.status_messages import ReplayReport, report_end
from sluice.plan.text import format_count, join_some
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence


def explain_refused_dismissal(spec: ReplayJobSpec, topic: TopicDescription) -> str | None:
    """The reason to refuse a dismissal of the dead letters in ``topic``, or None."""
    if spec.source.positions is not None:
        return explain_internal_source(spec) or _explain_missing_partition(spec.source.positions, topic)
    if not _is_prefix_of_waiting(spec.source.range):
        return (
            "mode Dismiss gives up chosen dead letters, or those from the first waiting one up to an offset: list them "
            "in spec.source.positions, or set spec.source.range.from.at to Waiting with an offset or Latest as the end"
        )
    return explain_internal_source(spec) or explain_refused_range(spec.source.range, topic, {})


def _explain_missing_partition(positions: Sequence[DeadLetterPosition], topic: TopicDescription) -> str | None:
    highest = max(position.partition for position in positions)
    if highest < len(topic.partitions):
        return None
    partitions = format_count(len(topic.partitions), "partition")
    return f"topic {topic.name} has {partitions}, so there is no partition {highest}: correct spec.source.positions"


def explain_missing_position(spec: ReplayJobSpec, ends: Mapping[int, int]) -> str | None:
    """The reason to refuse a position beyond its partition's end. A slip shouldn't give up all that is before it."""
    for position in spec.source.positions or ():
        if position.last >= ends[position.partition]:
            place = f"{position.partition}:{position.last}"
            return f"{spec.source.topic} has no dead letter at {place}: correct spec.source.positions"
    return None


def list_dismissed_partitions(spec: ReplayJobSpec, topic: TopicDescription) -> list[int]:
    """The partitions in which a dismissal may give up dead letters."""
    if spec.source.positions is None:
        return partition_numbers(spec.source.range, topic)
    return list(collect_offsets(spec.source.positions))


def _is_prefix_of_waiting(chosen: Range) -> bool:
    """A dismissal reads no records, so it can't select them by time.

    A range from ``Earliest`` has to be refused too: it is what CRDs without ``positions`` leave of a chosen dismissal.
    """
    starts = [chosen.from_, *(override.from_ for override in chosen.overrides if override.from_)]
    ends = [chosen.to, *(override.to for override in chosen.overrides if override.to)]
    has_waiting_starts = all(start.at is From.WAITING for start in starts)
    return has_waiting_starts and all(end.offset is not None or end.at is To.LATEST for end in ends)


def plan_dismissal(
    spec: ReplayJobSpec, topic: TopicDescription, waiting: RangesByPartition, ends: Mapping[int, int], now: datetime
) -> ReplayPlan:
    """Freeze a dismissal's offsets, given the ``waiting`` offsets and the ``ends`` of the partitions in its spec."""
    if spec.source.positions is not None:
        chosen = collect_offsets(spec.source.positions)
        waiting = {number: offsets & chosen[number] for number, offsets in waiting.items()}
    partitions = []
    gaps = {}
    for number, offsets in sorted(waiting.items()):
        start, end = _find_bounds(spec, TopicPartition(topic.name, number), offsets, ends[number], now)
        partitions.append(PartitionRange(partition=number, start=start, end=end, shard=0))
        if left_out := OffsetRanges.between(start, end) - offsets:
            gaps[number] = left_out
    ranges = [[part.partition, part.start, part.end] for part in partitions]
    hashed = {"mode": Mode.DISMISS.value, "topicId": topic.id, "partitions": ranges}
    plan = ReplayPlan(
        hash=content_hash({**hashed, "gaps": format_by_partition(gaps)} if gaps else hashed),
        planned_at=now.replace(microsecond=0),
        source_topic_id=topic.id,
        target_topic_id="",
        destinations=[],
        offsets=0,
        partitions=partitions,
    )
    return with_gaps(plan, gaps)


def _find_bounds(
    spec: ReplayJobSpec, place: TopicPartition, offsets: OffsetRanges, end: int, now: datetime
) -> PartitionEnds:
    """The start and end in one partition, which ends at ``end``, and in which these ``offsets`` may be given up."""
    start = offsets.ranges[0][0] if offsets else end
    if spec.source.positions is not None:
        return PartitionEnds(start, offsets.ranges[-1][1] if offsets else end)
    asked = resolve_range(spec.source.range, place, now, {}).to_offset
    return PartitionEnds(start, end if asked is None else max(start, min(end, asked)))


def list_position_warnings(spec: ReplayJobSpec, plan: ReplayPlan) -> list[ReplayWarning]:
    """A warning if the plan leaves out chosen positions."""
    planned = list_planned_offsets(plan)
    chosen = collect_offsets(spec.source.positions or ())
    left_out = format_positions({number: offsets - planned[number] for number, offsets in chosen.items()})
    return [warn_of_positions_not_waiting(left_out)] if left_out else []


@warning_sentence(WarningCode.POSITIONS_NOT_WAITING)
def warn_of_positions_not_waiting(positions: Sequence[str]) -> str:
    """Some of the chosen dead letters aren't part of the plan."""
    return (
        f"no dead letter is waiting at {join_some(positions)}, so nothing is given up there. A dead letter no longer "
        "waits after it was sent, given up or deleted"
    )


def describe_dismissal_plan(job: ReplayJob, plan: ReplayPlan) -> str:
    """The plan of a dismissal in one sentence."""
    letters = format_count(plan.offsets, "dead letter")
    return f"the plan is to give up at most {letters} in {job.spec.source.topic} (plan {plan.hash})"


def report_dismissed(job: ReplayJob, plan: ReplayPlan) -> ReplayReport:
    """Report that the ledger has the dismissal as completed."""
    topic = job.spec.source.topic
    message = f"no dead letters were waiting in this range of {topic}, so none were given up"
    if plan.offsets:
        message = (
            f"up to {format_count(plan.offsets, 'dead letter', 'were')} given up. Nothing was deleted from {topic}"
        )
        chosen = sum(offsets.count for offsets in collect_offsets(job.spec.source.positions or ()).values())
        if chosen > plan.offsets:
            message += f". At {format_count(chosen - plan.offsets, 'other position')}, no dead letter was waiting"
    report = report_end(ReplayPhase.COMPLETED, Reason.COMPLETED, message, plan=plan)
    return replace(report, planned=describe_dismissal_plan(job, plan))


def report_dismissed_before(plan: ReplayPlan, at: str) -> ReplayReport:
    """Report that an earlier object of this name and spec has completed the dismissal."""
    message = (
        f"a ReplayJob with this name and spec already gave up its dead letters at {at}, so no more were given up. To "
        "give up those that are waiting now, create a ReplayJob with a different name"
    )
    return report_end(ReplayPhase.ALREADY_COMPLETED, Reason.ALREADY_COMPLETED, message, plan=plan)


def report_dismissal_cancelled(at: str) -> ReplayReport:
    """Report that this object, or an earlier one of its name and spec, was cancelled."""
    message = (
        f"the ReplayJob was cancelled at {at}, and no dead letters were given up. To give them up, create a ReplayJob "
        "with a different name"
    )
    return report_end(ReplayPhase.CANCELLED, Reason.CANCELLED, message)
