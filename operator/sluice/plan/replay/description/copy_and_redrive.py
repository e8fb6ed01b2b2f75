"""The description of a Copy or a Redrive: which records it reads, how it changes them, and where it writes them."""

import math
from collections.abc import Iterator

from sluice.api.replay_pace import Pace
from sluice.api.replay_plan import ReplayPlan, TopicPlan
from sluice.api.replay_redrive import Destination, OnUnroutable, Redrive
from sluice.api.replay_selection import Provenance
from sluice.api.replay_spec import Mode, Ordering, ReplayJobSpec
from sluice.api.replay_target import Target, TargetPartitioning
from sluice.plan.approval.plan_description import PlanDescription, PlanFact, PlanTable
from sluice.plan.offset_ranges import NO_OFFSETS
from sluice.plan.replay.description import schemas, selection
from sluice.plan.replay.description.request import (
    describe_accepted_risks,
    describe_allowed_repeats,
    describe_source_cluster,
    describe_topic_ids,
    name_cluster,
)
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.planning.redrive import describe_sources, describe_targets
from sluice.plan.text import format_count, format_occurrences, join_some
from sluice.plan.times import format_duration


def describe_copy_or_redrive(spec: ReplayJobSpec, plan: ReplayPlan | None) -> PlanDescription:
    """Describe the plan of a Copy, a Redrive or a dismissal, or only its request if ``plan`` is None."""
    subject = _name_subject(spec)
    facts = [describe_source_cluster(spec), *_describe_reading(spec, plan), *_describe_writing(spec, plan)]
    if spec.pace is not None:
        facts.append(_describe_pace(spec.pace, plan))
        facts.append(PlanFact("Pace", "can be changed later without an approval", is_background=True))
    if plan is None:
        return PlanDescription(subject, tuple(facts))
    facts += _describe_frozen_parts(spec, plan)
    return PlanDescription(subject, tuple(facts), _build_table(spec, plan), plan.hash, plan.planned_at)


def _name_subject(spec: ReplayJobSpec) -> str:
    sources = describe_sources(spec) or f"the dead-letter topic of {spec.source.dead_letters_of}"
    if spec.mode is Mode.DISMISS:
        return f"dismissal of dead letters in {sources}"
    return f"{sources} → {describe_targets(spec)}"


def _describe_reading(spec: ReplayJobSpec, plan: ReplayPlan | None) -> Iterator[PlanFact]:
    if plan is not None and plan.archive is not None:
        yield PlanFact("Archive", f"{plan.archive.name} (id {plan.archive.id})")
    yield from selection.describe_range(spec.source)
    if plan is not None:
        yield from selection.describe_planned_times(spec.source.range, plan)
    yield from selection.describe_filters(spec, plan)
    if plan is not None and (plan.owner_group or plan.sharing_groups):
        groups = [f"{name or 'this Redrive'} ({', '.join(some)})" for name, some in (plan.sharing_groups or {}).items()]
        yield PlanFact(
            "Shared topic", f"only the dead letters of {plan.owner_group or 'the origins'}, among {', '.join(groups)}"
        )
    if plan is not None and plan.tombstone_targets:
        yield PlanFact("Tombstones", f"also those that delete selected keys in {', '.join(plan.tombstone_targets)}")


def _describe_writing(spec: ReplayJobSpec, plan: ReplayPlan | None) -> Iterator[PlanFact]:
    if spec.mode is Mode.REDRIVE:
        yield from _describe_redrive(spec.redrive)
    elif spec.mode is Mode.DISMISS:
        yield PlanFact("Effect", "the dead letters are given up and no longer wait; nothing is sent or deleted")
    else:
        yield from _describe_target(spec.target)
        yield from schemas.describe_conversion(spec.target)
    yield from _describe_routes(spec.redrive_, plan)
    if spec.validation is not None:
        yield from schemas.describe_validation(spec.validation)
    yield from _describe_header_changes(spec)
    if spec.ordering is Ordering.ACCEPT_REORDERING:
        yield PlanFact("Order", "old values may follow newer ones of the same key in the target")
    yield from describe_allowed_repeats(spec)
    yield from describe_accepted_risks(spec)


def _describe_target(target: Target) -> Iterator[PlanFact]:
    if target.cluster_ref is not None:
        yield PlanFact("Target cluster", name_cluster(target.cluster_ref))
    if target.partitioning is TargetPartitioning.BY_KEY:
        yield PlanFact("Partitioning", "by key")
    if target.partition is not None:
        yield PlanFact("Partitioning", f"all records go to partition {target.partition}")
    if target.partitions is not None:
        yield PlanFact("Partitioning", ", ".join(f"{pair.source} → {pair.target}" for pair in target.partitions))


def _describe_redrive(redrive: Redrive) -> Iterator[PlanFact]:
    limit = f"each replayed at most {format_occurrences(redrive.max_replays)}"
    verb = "skips" if redrive.on_unroutable is OnUnroutable.SKIP else "fails at"
    text = f"format {redrive.format.value}, {limit}; the Redrive {verb} one from another topic"
    yield PlanFact("Dead letters", text, is_background=redrive.on_unroutable is not OnUnroutable.SKIP)
    receivers = "every group that reads a target receives the records, not only the one that failed"
    yield PlanFact("Consumers", receivers, is_background=True)


def _describe_routes(redrive: Redrive | None, plan: ReplayPlan | None) -> Iterator[PlanFact]:
    """The route of each topic's dead letters. A plan adds to it how their partition is chosen."""
    requested = redrive.topics if redrive is not None else ()
    planned = plan.destinations if plan is not None else None
    placements = {(route.origin, route.goes_to): "" for route in requested}
    for destination in planned or ():
        placements[destination.origin, destination.target] = f", {_describe_placement(destination)}"
    for (origin, target), placement in placements.items():
        yield PlanFact("Route", f"dead letters of {origin} go to {target}{placement}", is_background=origin == target)


def _describe_placement(destination: Destination) -> str:
    method = "by key" if destination.by_key else "by partition number"
    return f"{method} over its {format_count(destination.partitions, 'partition')}"


def _describe_header_changes(spec: ReplayJobSpec) -> Iterator[PlanFact]:
    if spec.headers is not None and spec.headers.drop:
        yield PlanFact("Headers dropped", selection.quote_all(spec.headers.drop))
    if spec.headers is not None and spec.headers.rename:
        renamed = (selection.quote_all(names, " → ") for names in spec.headers.rename.items())
        yield PlanFact("Headers renamed", ", ".join(renamed))
    if spec.mode is Mode.COPY and spec.provenance is Provenance.HEADERS:  # every Redrive adds them
        yield PlanFact("Headers added", "provenance, which identifies this replay and the original record")


def _describe_pace(pace: Pace, plan: ReplayPlan | None) -> PlanFact:
    if plan is None or not pace.records_per_second:
        return PlanFact("Pace", str(pace))
    duration = format_duration(math.ceil(plan.offsets / pace.records_per_second))
    return PlanFact("Pace", f"{pace}; at this pace, the whole range takes {duration}")


def _describe_frozen_parts(spec: ReplayJobSpec, plan: ReplayPlan) -> Iterator[PlanFact]:
    """The facts that Sluice looked up when it made the plan."""
    yield from _describe_frozen_topic(join_some(spec.sources), join_some(spec.targets), plan)
    for topic in plan.topics or ():
        yield PlanFact("Topic", f"{format_count(topic.offsets, 'offset')} from {topic.source} to {topic.target}")
        yield from _describe_frozen_topic(topic.source, topic.target, topic)
    for target, partitioner in (plan.partitioners or {}).items():
        yield PlanFact("Partitioner", f"{partitioner.value} in {target}")
    offsets = f"{format_count(plan.offsets, 'offset')} in {format_count(len(plan.partitions), 'partition')}"
    yield PlanFact("Size", f"at most {format_count(plan.offsets, 'record')} ({offsets})", is_background=True)
    if not spec.dry_run:  # the ids show what an approval covers, and nobody approves a dry run
        yield from describe_topic_ids(_list_topic_ids(spec, plan))
    if plan.gaps:  # the table has room for only a few
        gaps = "; ".join(f"offsets {ranges} of partition {number}" for number, ranges in plan.gaps.items())
        yield PlanFact("Left out", gaps, is_background=True)


def _describe_frozen_topic(source: str, target: str, plan: ReplayPlan | TopicPlan) -> Iterator[PlanFact]:
    yield from schemas.describe_planned_schemas(source, target, plan)
    if plan.target_partitions is not None:
        yield PlanFact("Keys spread over", f"{format_count(plan.target_partitions, 'partition')} of {target}")
    if plan.residency:
        yield PlanFact("Residency", f"records of {source} must remain in {', '.join(plan.residency)}")


def _list_topic_ids(spec: ReplayJobSpec, plan: ReplayPlan) -> Iterator[tuple[str, str | None]]:
    yield join_some(spec.sources), plan.source_topic_id
    yield join_some(spec.targets), plan.target_topic_id
    for topic in plan.topics or ():
        yield topic.source, topic.source_id
        yield topic.target, topic.target_id
    for destination in plan.destinations or ():
        yield destination.origin, destination.origin_id
        yield destination.target, destination.target_id
    dead_letter_topic = spec.validation.dead_letter_topic if spec.validation else None
    yield dead_letter_topic or "dead-letter topic", plan.dead_letter_topic_id


def _build_table(spec: ReplayJobSpec, plan: ReplayPlan) -> PlanTable:
    partitions = plan.partitions
    gaps_by_number = read_gaps(plan)
    gaps = [gaps_by_number.get(partition.partition, NO_OFFSETS) for partition in partitions]
    columns = {
        "Topic": [partition.topic or "" for partition in partitions],
        "Partition": [str(partition.partition) for partition in partitions],
        "Start": [f"{partition.start:,}" for partition in partitions],
        "End": [f"{partition.end:,}" for partition in partitions],
        "Left out": [join_some(str(some).split(",")) for some in gaps],
        "Offsets": [f"{part.end - part.start - some.count:,}" for part, some in zip(partitions, gaps, strict=True)],
        "Worker": [str(shard) for shard in plan.shards.values()],
    }
    if not any(columns["Topic"]):
        del columns["Topic"]
    if not any(gaps):
        del columns["Left out"]
    if spec.mode is Mode.DISMISS:
        del columns["Worker"]
    return PlanTable(tuple(columns), tuple(zip(*columns.values(), strict=True)))
