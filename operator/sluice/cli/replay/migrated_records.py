"""Records before and after a migration, for ``replay plan``.

The command reads them with the person's own User and migrates them here, so their contents never reach Kubernetes.
"""

import asyncio
from contextlib import aclosing
from dataclasses import asdict, replace
from typing import Final

from sluice.api.base import ClusterReference
from sluice.api.objects import ReplayJob
from sluice.api.replay_estimate import MigratedRecord
from sluice.api.replay_plan import PartitionRange, ReplayPlan, TopicPlan
from sluice.api.replay_spec import ReplayJobSpec
from sluice.browse.reading import PartitionSpan, read_batches
from sluice.browse.schemas import find_topic_schemas
from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.user_secret_access import locate_topic
from sluice.cli.browse.connect import Connected, connect
from sluice.cli.browse.options import AccessFlags
from sluice.cli.printing import print_note
from sluice.engine.replay.planning.estimate import build_trial_rules
from sluice.plan.browse.user_choice import KafkaAction
from sluice.plan.replay.planning.estimate import spread_samples
from sluice.plan.replay.planning.frozen_plan import topic_plans
from sluice.plan.replay.planning.schema_conversion import map_versions
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.times import round_to_ms_or_none
from sluice.schema.record_schema_version_lookup import list_earlier_states
from sluice.schema.schema import Schema, Schemas
from sluice.worker.dry_run import DryRunBatch, DryRunInput, run_trial

_MOST_TOPICS: Final = 10
_BATCHES: Final = 8
"""Batches that are read from all over each topic's range."""


async def read_migrated_records(job: ReplayJob, plan: ReplayPlan, flags: AccessFlags) -> list[MigratedRecord]:
    """A few records of each source topic, as the plan migrates them.

    Raises:
        typer.Exit: they can't be read; the cause has been printed.
    """
    found: list[MigratedRecord] = []
    topics = [pair for pair in zip(job.spec.parts, topic_plans(job.spec, plan), strict=True) if pair[1].offsets]
    if len(topics) > _MOST_TOPICS:
        print_note(f"records are shown only for the first {_MOST_TOPICS} of {len(topics)} topics")
    for spec, planned in topics[:_MOST_TOPICS]:
        access = replace(flags, cluster=_name_cluster(spec.cluster_ref, job), namespace=job.namespace)
        async with connect(access, KafkaAction.READ, planned.source) as to:
            if plan.archive is not None:
                raise BrowseError("the records are in an archive, and this command reads them only from Kafka")
            source = await _find_schema(to, job, spec.cluster_ref, planned.source, planned.source_schema_hash)
            target = await _find_schema(to, job, destination_cluster(spec), planned.target, planned.target_schema_hash)
            ranges = [partition for partition in plan.partitions if partition.topic in (None, planned.source)]
            batches = await _read_samples(to.session, plan, planned, ranges)
            found += await asyncio.to_thread(_migrate, spec, plan, source, target, batches)
    return found


def _name_cluster(reference: ClusterReference, job: ReplayJob) -> str:
    return f"{reference.namespace or job.namespace}/{reference.name}"


async def _find_schema(
    to: Connected, job: ReplayJob, cluster: ClusterReference, topic: str, frozen: str | None
) -> Schema:
    """Return the schema of a topic as it was when the plan was made. ``frozen`` is its hash in the plan.

    If no earlier state of the schema has that hash, print a warning and return the current schema.
    """
    assert to.kube is not None  # noqa: S101 - a cluster was named
    place = await locate_topic(to.kube, job.namespace, topic, _name_cluster(cluster, job))
    found = await find_topic_schemas(to.kube, place)
    if place.name != topic:
        raise BrowseError(
            f"can't look up the schema of topic {topic}, because the Topic object with that name manages topic "
            f"{place.name}"
        )
    if found.notes or found.value is None or place.body is None:
        why = (
            found.notes[0]
            if found.notes
            else ("Either you don't have permission to read its Topic object, or the Topic has no schema")
        )
        raise BrowseError(f"the schema of topic {topic} isn't fully available to this command. {why}")
    current = found.value
    if place.body["spec"]["schema"].get("registry"):  # the hash then covers ids instead of texts
        current = replace(current, registry="", key_versions=found.key.versions if found.key else ())
    for state in list_earlier_states(current):
        if state.hash == frozen:
            return state
    print_note(
        f"warning: the schema of topic {topic} differs from the schema in the plan; these records are shown "
        "with the current schema"
    )
    return current


async def _read_samples(
    session: KafkaSession, plan: ReplayPlan, planned: TopicPlan, ranges: list[PartitionRange]
) -> tuple[DryRunBatch, ...]:
    """Read the record batches at a few offsets that are spread evenly over ``ranges``, without duplicates."""
    batches = []
    for range_index, distance_from_start in spread_samples(
        [partition.end - partition.start for partition in ranges], _BATCHES
    ):
        sampled = ranges[range_index]
        span = PartitionSpan(
            sampled.partition, sampled.start + distance_from_start, sampled.start + distance_from_start + 1
        )
        from_ms = round_to_ms_or_none(sampled.from_time or plan.from_time)
        to_ms = round_to_ms_or_none(sampled.to_time or plan.to_time)
        async with aclosing(read_batches(session, planned.source, [span], topic_id=planned.source_id)) as parts:
            batches += [
                DryRunBatch(
                    topic=planned.source,
                    partition=sampled.partition,
                    data=bytes(batch.view),
                    from_ms=from_ms,
                    to_ms=to_ms,
                    met=1,
                    start=sampled.start,
                    end=sampled.end,
                )
                async for part in parts
                for batch in part.batches
            ]
    return tuple(dict.fromkeys(batches))


def _migrate(
    spec: ReplayJobSpec, plan: ReplayPlan, source: Schema, target: Schema, batches: tuple[DryRunBatch, ...]
) -> list[MigratedRecord]:
    mappings = map_versions(spec, source, target, {}, shared_registry=True)  # keys aren't shown
    rules = build_trial_rules(spec, plan, Schemas(target, source, target, mappings=mappings))
    result = run_trial(DryRunInput({spec.source.topic: rules}, batches, full=True))
    if result.problem is not None and not result.migrated:
        raise BrowseError(result.problem)
    return [MigratedRecord.model_validate(asdict(record)) for record in result.migrated]
