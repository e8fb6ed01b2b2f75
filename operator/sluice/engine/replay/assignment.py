"""The work of a replay's workers: their assignment, their rate limits and their start positions."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from sluice.api.choices import Framing, OnExpired, OnInvalid
from sluice.api.objects import ReplayJob
from sluice.api.replay import Mode, Ordering, ReplayJobSpec
from sluice.api.replay_plan import PartitionRange, ReplayPlan
from sluice.api.replay_redrive import OnUnroutable
from sluice.api.replay_risks import Risk
from sluice.api.replay_selection import HeaderSelection, KeySelection, Provenance
from sluice.api.replay_target import TargetPartitioning
from sluice.api.replay_validation import Samples, Validation
from sluice.engine.replay.identity import run_name_of
from sluice.engine.workers.listener_choice import AccessRoutes
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.planning.frozen_plan import topic_plans
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.planning.selection import replay_mark
from sluice.plan.replay.planning.shared_dead_letters import read_sharing_groups
from sluice.plan.replay.planning.target import map_partitions, origin_prefix, position_topics
from sluice.plan.replay.planning.tombstones import is_target_older
from sluice.plan.replay.planning.topics import dead_letter_topic, watched_group
from sluice.plan.times import round_to_ms_or_none
from sluice.schema.schema import NO_SCHEMAS, Schemas
from sluice.worker.assignment import Assignment, Partitioning, Slice, TopicRoute, WorkerLimits
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.pauses import LagRule
from sluice.worker.pace.rate import Rates
from sluice.worker.selection.dead_letter_origin import failure_header_prefixes
from sluice.worker.selection.record_rules import (
    BytesMatch,
    DeadLetterTopic,
    ExpressionRule,
    HeaderRule,
    RecordRules,
    RedriveRoute,
    RedriveRules,
    ValueRule,
)

_NARROW_BYTES: Final = 8 * 1024 * 1024
"""Buffer for records checked against the target but not yet written: the smaller, the fewer writes can intervene."""
Starts = Mapping[int, Mapping[TopicPartition, int]]
"""Start positions by shard."""


def shard_starts(job: ReplayJob, plan: ReplayPlan) -> Starts:
    """The offsets at which each worker (shard) starts, under the topic names by which they are committed."""
    starts_by_shard: dict[int, dict[TopicPartition, int]] = defaultdict(dict)
    topics = position_topics(job.spec)
    for p in plan.partitions:
        starts_by_shard[p.shard][TopicPartition(topics[p.place[0]], p.partition)] = p.start
    return starts_by_shard


def build_assignment(
    job: ReplayJob,
    plan: ReplayPlan,
    routes: AccessRoutes,
    limits: Mapping[str, int],
    schemas: Sequence[Schemas] = (NO_SCHEMAS,),
    leader_epochs: Sequence[int] = (),
) -> Assignment:
    """Build the assignment that tells a replay's workers what to copy, and how.

    ``limits`` are the largest batch sizes that the written topics accept. ``schemas`` were frozen with the plan, for
    each source topic, and ``leader_epochs`` for each of the plan's partitions.
    """
    run = run_name_of(job)
    redrive = build_redrive_rules(job, plan, limits)
    shards = plan.shards
    numbers = {topic: number for number, topic in enumerate(position_topics(job.spec))}
    return Assignment(
        name=f"{job.namespace}/{job.name}",
        source=routes.source,
        target=routes.target,
        group=run,
        transactional_id_prefix=run,
        routes=_build_topics(job, plan, limits, schemas),
        slices=tuple(_build_slice(numbers[p.place[0]], p, shards[p.place]) for p in plan.partitions),
        from_ms=round_to_ms_or_none(plan.from_time),
        to_ms=round_to_ms_or_none(plan.to_time),
        limits=WorkerLimits(buffer_bytes=_NARROW_BYTES)
        if job.spec.ordering is Ordering.SKIP_SUPERSEDED
        else WorkerLimits(),
        rules=_build_rules(job, plan, schemas[0], _build_dead_letters(job, plan, limits)),
        partitioning=_build_partitioning(job, plan) if redrive is None else None,
        redrive=redrive,
        sharing=plan.epoch,
        left=tuple(plan.sharing.left) if plan.sharing else (),
        skip_expired=job.spec.source.on_expired is OnExpired.SKIP,
        leader_epochs=tuple(leader_epochs),
        gaps=read_gaps(plan),
        tombstone_targets=tuple(plan.tombstone_targets or ()),
    )


def _build_topics(
    job: ReplayJob, plan: ReplayPlan, limits: Mapping[str, int], schemas: Sequence[Schemas]
) -> tuple[TopicRoute, ...]:
    """Build the route of each source topic: its target, and the topic under which its positions are committed.

    ``limits`` are the targets' largest batch sizes. A route has schemas of its own only if they differ from those of
    the first topic.
    """
    positions = position_topics(job.spec).values()
    return tuple(
        TopicRoute(
            source=topic.source,
            source_id=topic.source_id,
            target=topic.target,
            target_id=topic.target_id,
            positions=committed_as,
            max_batch_bytes=limits.get(topic.target, 0),
            by_key=topic.target_partitions if plan.topics else None,
            partitioner=(plan.partitioners or {}).get(topic.target),
            schemas=schemas[number] if schemas[number] != schemas[0] else None,
        )
        for number, (topic, committed_as) in enumerate(zip(topic_plans(job.spec, plan), positions, strict=True))
    )


def _build_rules(job: ReplayJob, plan: ReplayPlan, schemas: Schemas, dead: DeadLetterTopic | None) -> RecordRules:
    record_rules = build_record_rules(job.spec, replay_mark(job.namespace, job.name, job.spec.run_id), schemas, dead)
    if plan.tombstone_targets and is_target_older(job.spec):
        record_rules = replace(record_rules, target_is_older=True)
    if record_rules.mark is None and not record_rules.skip_present:
        return record_rules
    return replace(record_rules, origin=origin_prefix(job.spec, job.namespace))


def build_redrive_rules(job: ReplayJob, plan: ReplayPlan, limits: Mapping[str, int]) -> RedriveRules | None:
    """Build the rules that send each dead letter of a Redrive to its target; None in other modes.

    ``limits`` has the largest batch size that each target accepts.
    """
    if job.spec.mode is not Mode.REDRIVE:
        return None
    redrive = job.spec.redrive
    declared = plan.partitioners or {}
    routes = tuple(
        RedriveRoute(
            origin=destination.origin,
            target=destination.target,
            target_id=destination.target_id,
            partitions=destination.partitions,
            max_batch_bytes=limits[destination.target],
            origin_id=destination.origin_id,
            partitioner=declared.get(destination.target),
            by_key=bool(destination.by_key),
            restored_ms=round_to_ms_or_none(destination.restored_at),
        )
        for destination in plan.destinations or ()
    )
    skip = redrive.on_unroutable is OnUnroutable.SKIP
    sharing = read_sharing_groups(plan, takes_unclear=Risk.SHARED_DEAD_LETTERS in (job.spec.accept or ()))
    return RedriveRules(redrive.format.value, routes, redrive.max_replays, skip, sharing)


def _build_slice(topic: int, p: PartitionRange, shard: int) -> Slice:
    from_ms, to_ms = round_to_ms_or_none(p.from_time), round_to_ms_or_none(p.to_time)
    return Slice(
        topic=topic, partition=p.partition, start=p.start, end=p.end, shard=shard, from_ms=from_ms, to_ms=to_ms
    )


def _build_partitioning(job: ReplayJob, plan: ReplayPlan) -> Partitioning | None:
    target = job.spec.target
    if target.partitioning is TargetPartitioning.PRESERVE:
        return None
    if target.partitioning is TargetPartitioning.BY_KEY:
        return Partitioning(by_key=plan.target_partitions) if plan.target_partitions else None
    return Partitioning(fixed=tuple(sorted(map_partitions(target, [p.partition for p in plan.partitions]).items())))


def worker_rates(spec: ReplayJobSpec) -> Rates:
    """The rate limits of all workers together, and the conditions under which each worker pauses."""
    pace = spec.pace
    if pace is None:
        return Rates()
    pause_conditions = pace.hold_while
    watched = watched_group(spec)
    group = pause_conditions.consumer_group if pause_conditions else None
    lag = LagRule(watched.group, watched.topics, group.lag_above, group.resume) if group and watched else None
    original = pace.original
    rhythm = Rhythm(original.factor, original.longest_gap_seconds) if original else None
    return Rates(
        pace.records_per_second,
        pace.bytes_per_second,
        lag,
        bool(pause_conditions and pause_conditions.throttled),
        rhythm,
    )


def _build_dead_letters(job: ReplayJob, plan: ReplayPlan, limits: Mapping[str, int]) -> DeadLetterTopic | None:
    topic = dead_letter_topic(job.spec)
    if topic is None or plan.dead_letter_topic_id is None:
        return None
    return DeadLetterTopic(
        topic, plan.dead_letter_topic_id, limits[topic], replay_mark(job.namespace, job.name, job.spec.run_id)
    )


def build_record_rules(
    spec: ReplayJobSpec, marked: str, schemas: Schemas = NO_SCHEMAS, dead: DeadLetterTopic | None = None
) -> RecordRules:
    """Translate a spec into the workers' rules for records; ``marked`` names the replay in provenance headers."""
    rules = RecordRules(
        exclude_replayed=spec.exclude_replayed,
        drop=tuple(spec.headers.drop) if spec.headers else (),
        drop_prefixes=failure_header_prefixes(spec.redrive.format) if spec.mode is Mode.REDRIVE else (),
        rename=tuple(sorted(spec.headers.rename.items())) if spec.headers else (),
        skip_superseded=spec.ordering is Ordering.SKIP_SUPERSEDED,
        skip_present=spec.skip_present is not None,
        id_header=spec.skip_present.header if spec.skip_present else None,
        id_field=spec.skip_present.way if spec.skip_present else (),
        mark=marked if spec.provenance is Provenance.HEADERS else None,
        read_by=schemas.read_by,
        read_there=schemas.read_there,
        mappings=schemas.mappings,
        values=_build_value_match(spec.validation, schemas, dead),
    )
    select = spec.select
    if select is None:
        return rules
    hash_range = select.key.hash_range if select.key else None
    value = select.value
    return replace(
        rules,
        key=_build_match(select.key) if select.key and hash_range is None else None,
        hash_range=(hash_range.from_, hash_range.to) if hash_range else None,
        headers=tuple(HeaderRule(header.name, _build_match(header), header.absent) for header in select.headers),
        latest_per_key=select.latest_per_key,
        expression=ExpressionRule(value.cel, value.framing is Framing.CONFLUENT, value.on_error.value)
        if value
        else None,
    )


def _build_value_match(asked: Validation | None, schemas: Schemas, dead: DeadLetterTopic | None) -> ValueRule | None:
    if asked is None:
        return None
    if schemas.validation_hash is None or (asked.on_invalid is OnInvalid.DEAD_LETTER) != (dead is not None):
        raise ValueError("this replay's plan has no schema, or no dead-letter topic, which spec.validation needs")
    full = asked.samples is Samples.FULL
    return ValueRule(schemas.validate_with, asked.on_invalid.value, full, dead, schemas.by_target)


def _build_match(selection: KeySelection | HeaderSelection) -> BytesMatch | None:
    """The condition that a value must match; None: any value matches."""
    match = BytesMatch(tuple(selection.exact or ()), tuple(selection.prefix or ()), selection.regex)
    return None if match == BytesMatch() else match
