"""A replay's plan, decided once: the frozen range, the assignment to workers, warnings and refusals."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property
from typing import Any, Final

from sluice.api.choices import OnExpired, Partitioner
from sluice.api.replay_plan import PartitionRange, ReplayPlan, TopicPlan
from sluice.api.replay_risks import Risk
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.replay_target import TargetPartitioning
from sluice.manifests.names import content_hash
from sluice.plan.group.snapshot_choice import Snapshots
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.plan.replay.ledger_key import record_settings
from sluice.plan.replay.parallelism_change import assign_shards
from sluice.plan.replay.planning import (
    archive,
    deduplication_memory_limit,
    delivery,
    range,
    range_warnings,
    redrive,
    schema_conversion,
    selection,
    target_warnings,
)
from sluice.plan.replay.planning import target as replay_target
from sluice.plan.replay.planning.gaps import explain_too_many_gaps, with_gaps
from sluice.plan.replay.planning.migration_changes import LISTS
from sluice.plan.replay.planning.plan_input import (
    DEFAULT_MAX_BATCH_BYTES,
    PlanInput,
    find_last_end,
)
from sluice.plan.replay.planning.range import AskedBounds
from sluice.plan.replay.planning.range_warnings import Ranges, is_range_warning
from sluice.plan.replay.planning.refusal import explain_refusal
from sluice.plan.replay.planning.tombstones import list_tombstone_targets
from sluice.plan.text import format_count, join_sentences
from sluice.plan.times import round_to_ms_or_none
from sluice.plan.warnings.stored_warnings import add_warnings, read_warnings, with_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, sort_by_weight, warning_sentence

_SCHEMAS: Final = ("schema_hash", "source_schema_hash", "target_schema_hash", "schema_map")
_OBJECT_BYTES: Final = 1_572_864
"""Bytes that etcd takes for an object, unless its administrators have changed that."""
_OTHER_BYTES: Final = 131_072
"""Bytes of the object beside its plan and its positions: spec, conditions, and who has written which field."""
_POSITION_BYTES: Final = 12
"""Bytes of one position in ``status.progress``."""
_MOST_PROBLEMS: Final = 8


@dataclass(frozen=True)
class PlanResult:
    """A replay's plan, or the reason to refuse the replay.

    ``leader_epochs`` is set if an earlier plan froze the range: the partitions' leader epochs at that time.
    ``refused_plan`` is the plan that a refused replay would have, if its range could be resolved.
    """

    plan: ReplayPlan | None
    refusal: str | None
    max_batch_bytes: int = DEFAULT_MAX_BATCH_BYTES
    leader_epochs: tuple[int, ...] = ()
    refused_plan: ReplayPlan | None = None


def requested_range(spec: ReplayJobSpec, number: int, now: datetime, snapshots: Snapshots) -> AskedBounds:
    """The bounds that the spec requests for partition ``number``, with relative times resolved against ``now``."""
    place = TopicPartition(spec.source.topic, number)
    return range.resolve_range(spec.source.range, place, now.replace(microsecond=0), snapshots)


def lookup_times(spec: ReplayJobSpec, asked: AskedBounds) -> tuple[int | None, int | None]:
    """Times (Unix milliseconds) whose offsets bound a partition; the end allows for records that come late.

    The end only shows where the range probably ends, which `_find_end` judges. It is None with ``readToEnd: true``.
    """
    chosen, end = spec.source.range, round_to_ms_or_none(asked.to_time)
    late = None if end is None or chosen.read_to_end else max(0, end + chosen.lateness_seconds * 1000)
    return round_to_ms_or_none(asked.from_time), late


@dataclass(frozen=True)
class _FrozenTopic:
    """One source topic of a plan: the requested bounds and the resulting offsets of each partition."""

    spec: ReplayJobSpec
    observed: PlanInput
    asked: Mapping[int, AskedBounds]
    ranges: Ranges
    name: str | None
    """The topic's name in the plan's partitions: None if it is the only source."""

    def build_topic_plan(self, topic_count: int) -> TopicPlan:
        """The topic's entry in a plan of so many topics."""
        spec, found = self.spec, self.observed
        schemas = found.schemas
        redrives = spec.mode is Mode.REDRIVE
        by_key = not redrives and spec.target.partitioning is TargetPartitioning.BY_KEY
        return TopicPlan(
            source=found.source.name,
            source_id=found.source.id,
            target="" if redrives else found.target.name,
            target_id="" if redrives else found.target.id,
            offsets=sum(end - start for start, end in self.ranges.values()),
            schema_hash=schemas.validation_hash,
            source_schema_hash=schemas.read_by.hash if schemas.read_by else None,
            target_schema_hash=schemas.read_there.hash if schemas.read_there else None,
            schema_map=schema_conversion.list_schema_map(schemas, topic_count),
            target_partitions=len(found.target.partitions) if by_key else None,
            residency=list(found.boundary.regions) or None,
        )

    def unread_from(self, number: int) -> int | None:
        """The end offset of a range by time, if records of the range may still lie behind that offset; else None."""
        partition, (_, end) = self.observed.partitions[number], self.ranges[number]
        tail = partition.tail if self.asked[number].to_time is not None else None
        last_end = find_last_end(self.spec.mode, partition.stable, partition.latest)
        return end if tail is not None and not tail.certain and end < last_end else None

    @cached_property
    def in_times(self) -> Ranges:
        """The ``ranges`` without the offsets that are only read to find late records."""
        return {
            number: self.observed.partitions[number].limit_to_times(*span) if self.asked[number].to_time else span
            for number, span in self.ranges.items()
        }

    @property
    def needed(self) -> Ranges:
        """The offsets that an archive must contain. Only the plan of a single topic can leave out later gaps."""
        return self.in_times if self.name is None else self.ranges

    def list_gaps(self) -> dict[int, OffsetRanges]:
        """The offsets that the plan leaves out."""
        gaps = dict.fromkeys(self.ranges, NO_OFFSETS)
        for gap in archive.list_later_gaps(self.observed.archived, self.needed, self.ranges):
            gaps[gap.place.partition] |= OffsetRanges.between(gap.first, gap.end)
        return gaps

    def list_warnings(self, now: datetime) -> list[ReplayWarning]:
        """Warnings about the topic's replay."""
        return [warning for view in self.observed.split_by_target() for warning in self._warnings(view, now)]

    def _warnings(self, view: PlanInput, now: datetime) -> list[ReplayWarning]:
        of_source = [
            *archive.list_archive_warnings(self.spec, self.asked, view, self.needed, self.in_times),
            *range_warnings.list_range_warnings(self.spec, self.asked, view, self.ranges, now),
            *target_warnings.future_warnings(view, self.in_times),
        ]
        return [
            *range.describe_time_snapshots(self.spec.source.range, view.snapshots),
            *(warning.about_topic(self.name) for warning in of_source),
            *target_warnings.age_warnings(view, self.ranges, now),
            *target_warnings.key_warnings(self.spec, view),
            *target_warnings.config_warnings(self.spec, view),
            *redrive.routing_warnings(self.spec, list(self.ranges), view.target),
            *delivery.list_delivery_warnings(view.declared),
            *selection.warn_of_no_schema(self.spec, view.target.name, view.schemas),
            *selection.warn_of_versions(self.spec, view.target.name, view.schemas),
            *schema_conversion.warn_of_conversion(self.spec, view),
            *view.notes,
        ]


def plan_replay(spec: ReplayJobSpec, observed: Sequence[PlanInput], now: datetime) -> PlanResult:
    """Freeze a replay's range into a plan, or refuse the replay.

    A *part* is the spec for one source topic, and ``observed`` has an entry for each part. To *freeze* a part is to
    resolve its range to a start and an end offset in each partition.
    """
    parts = list(zip(spec.parts, observed, strict=True))
    views = [(part, view) for part, found in parts for view in found.split_by_target()]
    if refusal := _join_problems(_explain_unplannable(part, view) for part, view in views):
        return PlanResult(None, refusal)
    frozen = [_freeze(part, part_input, now, several=len(parts) > 1) for part, part_input in parts]
    problems = [problem for part, view in views for problem in _list_problems(part, view)]
    problems.append(selection.explain_large_schemas([(part, found.schemas) for part, found in parts]))
    problems += (archive.explain_refused_archive(one.spec, one.asked, one.observed, one.needed) for one in frozen)

    topics = [source.build_topic_plan(len(frozen)) for source in frozen]
    partitions, common = _assign_partitions(frozen, spec.parallelism)
    first = observed[0]
    routes = redrive.destinations(spec, first)
    warnings = _list_plan_warnings(spec, frozen, partitions, now)
    warnings += delivery.warn_of_redriven_keys(first.declared, routes or ())

    plan = ReplayPlan(
        hash="",
        planned_at=now.replace(microsecond=0),
        archive=first.archived.archive if first.archived else None,
        destinations=routes,
        from_time=common.from_time,
        to_time=common.to_time,
        dead_letter_topic_id=first.dead_letters.id if first.dead_letters else None,
        offsets=sum(partition.end - partition.start for partition in partitions),
        partitions=partitions,
        partitioners=_collect_partitioners(parts) or None,
        tombstone_targets=list_tombstone_targets(spec, observed) or None,
        **_build_topic_fields(topics),
    )
    plan = with_gaps(plan, frozen[0].list_gaps())
    plan = with_plan_hash(spec, with_warnings(plan, warnings))
    if refusal := _join_problems(problems):
        return PlanResult(None, refusal, refused_plan=plan)
    batch_limits = [int(topic.target_config.get("max.message.bytes", DEFAULT_MAX_BATCH_BYTES)) for topic in observed]
    return PlanResult(plan, None, min(batch_limits))


def refuse_risks(spec: ReplayJobSpec, planned: PlanResult) -> PlanResult:
    """Refuse a new plan that has risks which the spec doesn't accept, or add them to the plan's refusal."""
    plan = planned.plan or planned.refused_plan
    if plan is None:
        return planned
    if not plan.offsets:  # it has no values that could be misread
        warnings = read_warnings(plan)
        plan = with_warnings(plan, (one for one in warnings if one.code not in schema_conversion.SCHEMA_RISKS))
    refusal = explain_refusal(spec, [planned.refusal] if planned.refusal else [], read_warnings(plan))
    return replace(planned, plan=plan) if refusal is None else PlanResult(None, refusal, refused_plan=plan)


def _list_plan_warnings(
    spec: ReplayJobSpec, frozen: Sequence[_FrozenTopic], partitions: Sequence[PartitionRange], now: datetime
) -> list[ReplayWarning]:
    """The warnings about a replay's selection, the memory that its workers need for keys, and each of its topics."""
    warnings = selection.selection_warnings(spec)
    warnings += deduplication_memory_limit.key_memory_warnings(_count_keys(frozen, partitions))
    for source in frozen:
        warnings += source.list_warnings(now)
    return warnings


def _join_problems(problems: Iterable[str | None]) -> str | None:
    """One message with the first few problems, or None. Each topic of a replay may have the same problem."""
    distinct = list(dict.fromkeys(filter(None, problems)))
    if further := distinct[_MOST_PROBLEMS:]:
        distinct[_MOST_PROBLEMS:] = [f"the replay has {format_count(len(further), 'more problem')}"]
    return join_sentences(distinct) or None


def _collect_partitioners(parts: Sequence[tuple[ReplayJobSpec, PlanInput]]) -> dict[str, Partitioner]:
    """The partitioners that the plan freezes, sorted by topic."""
    pairs: list[tuple[str, Partitioner]] = []
    for part, found in parts:
        pairs += delivery.choose_partitioners(part, found.declared).items()
    return dict(sorted(pairs))


def _build_topic_fields(topics: list[TopicPlan]) -> dict[str, Any]:
    """The plan's fields for its topics. A single topic's facts are at the top level of the plan, and not in a list."""
    if len(topics) > 1:
        return {"source_topic_id": "", "target_topic_id": "", "topics": topics}
    topic = topics[0]
    return {
        "source_topic_id": topic.source_id,
        "target_topic_id": topic.target_id,
        "schema_hash": topic.schema_hash,
        "source_schema_hash": topic.source_schema_hash,
        "target_schema_hash": topic.target_schema_hash,
        "schema_map": topic.schema_map,
        "residency": topic.residency,
        "target_partitions": topic.target_partitions,
    }


def topic_plans(spec: ReplayJobSpec, plan: ReplayPlan) -> list[TopicPlan]:
    """The plan of each source topic, also if there is only one."""
    if plan.topics is not None:
        return plan.topics
    (part,) = spec.parts
    return [
        TopicPlan(
            source=part.source.topic,
            source_id=plan.source_topic_id,
            target="" if spec.mode is Mode.REDRIVE else part.target.topic,
            target_id=plan.target_topic_id,
            offsets=plan.offsets,
            schema_hash=plan.schema_hash,
            source_schema_hash=plan.source_schema_hash,
            target_schema_hash=plan.target_schema_hash,
            schema_map=plan.schema_map,
            target_partitions=plan.target_partitions,
            residency=plan.residency,
        )
    ]


def with_schemas_of(spec: ReplayJobSpec, plan: ReplayPlan, later: ReplayPlan) -> ReplayPlan:
    """The plan with the schemas of a ``later`` plan; the very same object if no schema has changed.

    The range stays. Other schemas give another hash, so the plan needs new approvals, and they may give warnings.
    """
    before, latest = topic_plans(spec, plan), topic_plans(spec, later)
    topic_schemas = [{name: getattr(topic, name) for name in _SCHEMAS} for topic in latest]
    topics = [topic.model_copy(update=schemas) for topic, schemas in zip(before, topic_schemas, strict=True)]
    excluded_lists = {"schema_map": {"__all__": set(LISTS)}}  # which the plans of earlier releases lack
    old_content = [topic.model_dump(exclude=excluded_lists) for topic in before]
    new_content = [topic.model_dump(exclude=excluded_lists) for topic in topics]
    if new_content == old_content:
        return plan
    # A single topic's schemas are at the top level of the plan.
    changed = topic_schemas[0] if plan.topics is None else {"topics": topics}
    # The later plan's other risks may concern other records, and nobody has accepted them.
    new_warnings = [
        warning
        for warning in read_warnings(later)
        if not is_range_warning(warning)
        and (warning.code not in Risk or warning.code in schema_conversion.SCHEMA_RISKS)
    ]
    updated = add_warnings(plan.model_copy(update=changed), [warn_of_changed_schemas(plan.hash), *new_warnings])
    return with_plan_hash(spec, updated)


def explain_new_schema_risks(spec: ReplayJobSpec, plan: ReplayPlan, later: ReplayPlan) -> str | None:
    """The refusal of a plan whose topics' schemas have got a risk that the spec doesn't accept; or None."""
    if not plan.offsets:
        return None
    risks = schema_conversion.SCHEMA_RISKS
    if with_schemas_of(spec, plan, later) is plan:
        # Earlier releases only warned of these risks, and their plans remain valid.
        risks -= {warning.code for warning in read_warnings(plan)}
    return explain_refusal(spec, [], [warning for warning in read_warnings(later) if warning.code in risks])


@warning_sentence(WarningCode.SCHEMAS_CHANGED)
def warn_of_changed_schemas(earlier_hash: str) -> str:
    """A plan replaces one with other schemas."""
    return f"topic schemas have changed since plan {earlier_hash} was made, so this plan uses the new schemas"


def with_plan_hash(spec: ReplayJobSpec, plan: ReplayPlan) -> ReplayPlan:
    """A copy of the plan whose hash is computed from its present content."""
    return plan.model_copy(update={"hash": content_hash(_hashed_content(spec, plan))})


def _freeze(spec: ReplayJobSpec, observed: PlanInput, now: datetime, *, several: bool) -> _FrozenTopic:
    requested = {number: requested_range(spec, number, now, observed.snapshots) for number in observed.partitions}
    for number, partition in observed.partitions.items():
        if partition.redriven is not None:
            requested[number] = replace(requested[number], from_offset=partition.redriven, waiting=True)
    ranges: Ranges = {number: _resolve_bounds(spec, asked, observed, number) for number, asked in requested.items()}
    observed, ranges = archive.include_lost_starts(requested, observed, ranges)
    return _FrozenTopic(spec, observed, requested, ranges, spec.source.topic if several else None)


def _assign_partitions(frozen: Sequence[_FrozenTopic], workers: int) -> tuple[list[PartitionRange], AskedBounds]:
    """Assign the partitions of all topics to workers, and return them with the time bounds that they share.

    If the partitions need time bounds of their own, each partition stores them, and the common bounds are empty.
    """
    sizes = {}
    all_bounds = []
    for source in frozen:
        for number, (start, end) in source.ranges.items():
            sizes[source.name or "", number] = end - start
        all_bounds += [source.asked[number] for number in sorted(source.asked)]
    shards = assign_shards(sizes, workers)
    has_own_times = range.has_own_times(frozen[0].spec.source.range, all_bounds)
    partitions = []
    for source in frozen:
        for number, asked in sorted(source.asked.items()):
            start, end = source.ranges[number]
            times = asked if has_own_times else AskedBounds()
            partitions.append(
                PartitionRange(
                    topic=source.name,
                    partition=number,
                    start=start,
                    end=end,
                    shard=shards[source.name or "", number],
                    from_time=times.from_time,
                    to_time=times.to_time,
                    unread_from=source.unread_from(number),
                )
            )
    if has_own_times or not all_bounds:
        return partitions, AskedBounds()
    return partitions, all_bounds[0]


def _count_keys(frozen: Sequence[_FrozenTopic], partitions: Sequence[PartitionRange]) -> Iterator[tuple[int, int]]:
    """For each partition: its worker, and the number of keys and ids that the worker may have to track."""
    of_topic = {source.name: source for source in frozen}
    for p in partitions:
        source = of_topic[p.topic]
        there = source.observed.scanned_offsets.get(p.partition, 0)
        start, end = source.in_times[p.partition]
        yield p.shard, selection.count_remembered_keys(source.spec, end - start, there)


def _hashed_content(spec: ReplayJobSpec, plan: ReplayPlan) -> dict[str, Any]:
    """The parts of a spec and its plan from which the plan's hash is computed.

    The result for an existing plan must be the same in every release.
    """
    # Fields of later releases are hashed only if they are set, so that older plans keep their hashes.
    newer_fields = {
        *_SCHEMAS,
        "dead_letter_topic_id",
        "target_partitions",
        "destinations",
        "residency",
        "topics",
        "archive",
        "partitioners",
        "gaps",
        "tombstone_targets",
        "sharing_groups",
        "owner_group",
    }
    left_out = {"hash", "planned_at", "warnings", "warning_codes", "partitions", "sharing", "expression_rules"}
    left_out |= {name for name in newer_fields if not getattr(plan, name)}
    content = plan.model_dump(mode="json", exclude=left_out) | record_settings(spec) | redrive.hashed_routing(spec)
    _drop_unhashed_details(content)
    content["partitions"] = [_hashed_partition(partition) for partition in plan.partitions]
    return content


def _drop_unhashed_details(content: dict[str, Any]) -> None:
    """Remove the nested fields of a serialized plan that must not change its hash. Most are from later releases."""
    for section in (content, *content.get("topics", ())):
        if section.get("schema_map"):
            section["schema_map"] = [
                {name: row[name] for name in row if name not in LISTS} for row in section["schema_map"]
            ]
    for topic in content.get("topics", ()):
        if topic["schema_map"] is None:
            del topic["schema_map"]
    for route in content.get("destinations", ()):
        del route["restored_at"]  # it follows from the ids of the topics
        if route["by_key"] is None:
            del route["by_key"]


def _hashed_partition(partition: PartitionRange) -> dict[str, Any]:
    """The part of a partition that is hashed: times only if the partition has its own.

    ``unread_from`` says nothing about the records that are copied.
    """
    fields = partition.model_dump(mode="json", exclude={"unread_from"})
    return {key: value for key, value in fields.items() if value is not None}


def empty_plan(now: datetime) -> ReplayPlan:
    """The plan of a replay that is cancelled before it had a plan."""
    return ReplayPlan(hash="", planned_at=now.replace(microsecond=0), source_topic_id="", target_topic_id="", offsets=0)


def _resolve_bounds(spec: ReplayJobSpec, asked: AskedBounds, observed: PlanInput, number: int) -> tuple[int, int]:
    """The start and end offset of a partition's range.

    ``partition.from_time`` is the offset that Kafka found for the requested start time, or None if no record is that
    late.
    """
    partition = observed.partitions[number]
    if asked.from_time is not None:
        start = partition.stable if partition.from_time is None else partition.from_time
    else:
        start = asked.from_offset or 0
    last_end = find_last_end(spec.mode, partition.stable, partition.latest)
    end = _find_end(spec, asked, observed, number)
    # A range outside the retained offsets, or one that ends before it begins, becomes an empty range within them.
    start, end = (min(max(bound, partition.earliest), last_end) for bound in (start, last_end if end is None else end))
    return start, max(start, end)


def _find_end(spec: ReplayJobSpec, asked: AskedBounds, observed: PlanInput, number: int) -> int | None:
    """The offset at which reading stops; None if the partition is read to its end.

    Records can arrive any time after their timestamp. So a range by time ends earlier only if planning has read all
    later records, or if the spec is content with samples of them.
    """
    tail = observed.partitions[number].tail
    if asked.to_time is None or tail is None:
        return asked.to_offset
    return tail.end if tail.certain or spec.source.range.read_to_end is False else None


def _explain_unplannable(spec: ReplayJobSpec, observed: PlanInput) -> str | None:
    """The reason that the range of one source topic can't be resolved or mustn't be shown, or None."""
    return (
        replay_target.explain_same_kafka(observed.shared_kafka_id)
        or observed.boundary.refusal
        or range.explain_refused_range(spec.source.range, observed.source, observed.snapshots)
    )


def _list_problems(spec: ReplayJobSpec, observed: PlanInput) -> Iterator[str | None]:
    """The reasons to refuse copying one source topic to one target topic, with None for each check that passes."""
    source, target = observed.source, observed.target
    wanted = range.partition_numbers(spec.source.range, source)
    if spec.source.on_expired is OnExpired.FAIL:
        earliest = {number: partition.earliest for number, partition in observed.partitions.items()}
        yield range.explain_deleted_start(spec.source.range, source.name, earliest, observed.snapshots)
    yield redrive.explain_refused_routing(spec, wanted, source, target)
    yield _explain_small_dead_letter_topic(observed, wanted)
    yield selection.explain_bad_selection(spec)
    yield delivery.explain_refused_delivery(spec, observed.declared)
    # Each of these checks relies on the schemas that the previous one has found.
    yield (
        selection.explain_missing_schema(spec, target.name, observed.schemas)
        or selection.explain_undecodable(spec, observed.schemas)
        or schema_conversion.explain_refused_conversion(spec, observed)
    )
    yield replay_target.explain_reordering(spec, target.name, observed.target_config, observed.target_writers)


def explain_large_plan(plan: ReplayPlan) -> str | None:
    """The reason that a plan is too large to store, in a sentence; None if it fits."""
    if why := explain_too_many_gaps(plan):
        return why
    size = len(plan.model_dump_json(by_alias=True, exclude_none=True)) + _POSITION_BYTES * len(plan.partitions)
    if size + _OTHER_BYTES <= _OBJECT_BYTES:
        return None
    return (
        f"the plan for {format_count(len(plan.partitions), 'partition')} takes {math.ceil(size / 1024):,} KiB, but "
        f"Kubernetes can store at most {(_OBJECT_BYTES - _OTHER_BYTES) // 1024:,} KiB of plan in a ReplayJob: split "
        "the topics or partitions among several ReplayJobs"
    )


def _explain_small_dead_letter_topic(observed: PlanInput, wanted: Sequence[int]) -> str | None:
    """The refusal if the dead-letter topic lacks one of the ``wanted`` partitions, which are sorted; or None."""
    topic = observed.dead_letters
    if topic is None or not wanted:
        return None
    highest = wanted[-1]
    if highest < len(topic.partitions):
        return None
    return (
        f"topic {topic.name} needs at least {highest + 1} partitions (it has {len(topic.partitions)}): add "
        "partitions, or choose another topic for the invalid records. They keep their "
        f"partition number, and partition {highest} of "
        f"{observed.source.name} is copied"
    )


def present_warnings(
    spec: ReplayJobSpec, plan: ReplayPlan, observed: Sequence[PlanInput], now: datetime
) -> list[ReplayWarning]:
    """Compute again those warnings of a frozen plan that depend on the topics' present state.

    A user may have removed their causes before the replay continues. The wording is that of `plan_replay`. ``observed``
    has one entry for each source topic.
    """
    parts = list(zip(spec.parts, observed, strict=True))
    several = len(parts) > 1
    shards = plan.shards
    warnings = selection.selection_warnings(spec)
    keys_by_worker = []
    by_topic = defaultdict(list)
    for partition in plan.partitions:
        by_topic[partition.topic].append(partition)
    for part, part_input in parts:
        # A plan names the topic of its partitions only if it has several topics.
        name = part_input.source.name if several else None
        ranges = {}
        for planned in by_topic[name]:
            start, end = planned.start, planned.end
            if (partition_input := part_input.partitions.get(planned.partition)) is not None:
                start, end = ranges[planned.partition] = partition_input.limit_to_times(start, end)
            target_offsets = part_input.scanned_offsets.get(planned.partition, 0)
            keys = selection.count_remembered_keys(part, end - start, target_offsets)
            keys_by_worker.append((shards[planned.place], keys))
        for view in part_input.split_by_target():
            warnings += target_warnings.age_warnings(view, ranges, now)
            warnings += [warning.about_topic(name) for warning in target_warnings.future_warnings(view, ranges)]
            warnings += target_warnings.config_warnings(part, view)
            warnings += redrive.routing_warnings(part, list(ranges), view.target)
            warnings += view.notes
    return sort_by_weight([*warnings, *deduplication_memory_limit.key_memory_warnings(keys_by_worker)])
