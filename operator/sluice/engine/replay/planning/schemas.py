"""Reads the Topics' current schemas for the values that a replay reads and writes."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import islice, product
from typing import Final

from pydantic import ValidationError

from sluice.api.base import ClusterReference, problems
from sluice.api.body import Body, status_of
from sluice.api.choices import Framing, SchemaFormat, VersionConversion
from sluice.api.objects import Cluster, ReplayJob, key_of
from sluice.api.reasons import Reason
from sluice.api.replay import Mode, ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan, TopicPlan
from sluice.api.replay_target import TargetSchema
from sluice.api.schema import TopicSchema
from sluice.engine.runtime.bulk import cluster_key_of
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_topics_with_field, read_cluster
from sluice.plan.replay.planning.frozen_plan import topic_plans
from sluice.plan.replay.planning.redrive import origin_topics
from sluice.plan.replay.planning.schema_conversion import (
    map_versions,
    restore_mappings,
    warn_of_other_framing,
    warn_of_unconverted_values,
)
from sluice.plan.replay.planning.selection import reads_source_values, reads_target_values
from sluice.plan.replay.planning.target import destination_cluster, is_cross_cluster
from sluice.plan.replay.planning.topics import split_by_source
from sluice.plan.schema.compatibility import hash_text
from sluice.plan.text import join_some
from sluice.plan.warnings.warning_codes import ReplayWarning
from sluice.schema.record_schema_version_lookup import list_earlier_states
from sluice.schema.schema import Schema, Schemas, VersionMapping
from sluice.schema.schema_text_and_versions import SchemaText

_MOST_TRIES: Final = 10_000
"""Earlier states of schemas that are compared with a plan's hash."""
_HashOf = Callable[[Sequence[Schema]], str | None]


@dataclass(frozen=True)
class _TopicWithSchema:
    body: Body
    cluster: Cluster
    schema: Schema


async def schemas_of(context: Context, job: ReplayJob, *, everywhere: bool) -> Schemas:
    """The current schemas in the Topics of a job that reads one topic, as far as the job needs them.

    ``everywhere``: a topic without a schema has that of another MessagingCluster's Topic, if it is for the same Kafka.
    Call it after the range's end was observed: every record of the range then has a version that is known.
    """
    spec = job.spec
    targets: dict[str, _TopicWithSchema] = {}
    if spec.validation or reads_target_values(spec) or spec.converts:
        targets = await _read_topics(context, job, destination_cluster(spec), spec.targets, everywhere=everywhere)
    read_by = await _find_source_schema(context, job, everywhere=everywhere)
    if spec.mode is Mode.REDRIVE:
        return Schemas(read_by=read_by, by_target=tuple((name, topic.schema) for name, topic in targets.items()))

    target = targets[spec.target.topic].schema if targets else None
    # `Schemas` takes the schemas for validation, for reading the source, and for reading the target, in that order.
    validate_with = target if spec.validation else None
    if not spec.converts:
        decodes = reads_target_values(spec) and target is not None and target.format != SchemaFormat.JSON_SCHEMA
        return Schemas(validate_with, read_by, target if decodes else None)
    if read_by is None or target is None:
        return Schemas(validate_with, read_by, target)
    mappings = await _map_to_target(context, job, read_by, targets[spec.target.topic])
    return Schemas(validate_with, read_by, target, mappings=mappings)


async def _find_source_schema(context: Context, job: ReplayJob, *, everywhere: bool) -> Schema | None:
    """The schema with which the job reads its source's values, if it needs one."""
    spec = job.spec
    sources: dict[str, _TopicWithSchema] = {}
    if reads_source_values(spec) or spec.converts:
        sources = await _read_topics(context, job, spec.cluster_ref, spec.sources, everywhere=everywhere)
    schema = sources[spec.source.topic].schema if sources else None
    if not spec.converts:
        schema = _keep_if_needed(spec, schema)
    if spec.mode is Mode.REDRIVE and schema is None and reads_source_values(spec):
        return await _find_schema_of_origins(context, job, everywhere=everywhere)
    return schema


async def _map_to_target(
    context: Context, job: ReplayJob, source: Schema, target: _TopicWithSchema
) -> tuple[VersionMapping, ...]:
    """Decide how each version of the source's schema is converted to the target's schema.

    The versions are first matched by their text. Those without a match are then looked up in the target's registry.
    """
    spec = job.spec
    shared = shares_registry(context, job)
    if spec.target.schema_ is TargetSchema.MIGRATE:
        _require_accepted(target)
    by_text = map_versions(spec, source, target.schema, {}, shared_registry=shared)
    invalid = [mapping for mapping in by_text if mapping.by == VersionConversion.INVALID]

    # Registries rewrite texts, so one that looks different may be the same.
    # ``found`` has their ids in the target's registry, by whether a schema is for keys, and by its text.
    found: dict[tuple[bool, SchemaText], int | None] = {}
    value_versions = source.versions or (source.current,)
    for of_keys, versions in ((False, value_versions), (True, source.key_versions)):
        missing_ids = {mapping.from_id for mapping in invalid if mapping.key == of_keys}
        texts = [version.text for version in versions if version.id in missing_ids]
        if texts and target.schema.registry is not None:
            found |= await _look_up_ids(context, target, texts, of_keys=of_keys)
    return map_versions(spec, source, target.schema, found, shared_registry=shared)


async def _look_up_ids(
    context: Context, target: _TopicWithSchema, texts: Sequence[SchemaText], *, of_keys: bool
) -> dict[tuple[bool, SchemaText], int | None]:
    """The ids of those ``texts`` that the target's subject contains."""
    versions = await context.schemas.find_versions(target.body, target.cluster, texts, of_keys=of_keys)
    return {(of_keys, text): version.id for text, version in zip(texts, versions, strict=True) if version is not None}


async def warn_of_other_schema(context: Context, job: ReplayJob) -> list[ReplayWarning]:
    """The warning for a Copy of one topic that leaves values as they are, by both Topics' own definitions.

    Such a replay needs no schema, so no registry is asked.
    """
    spec = job.spec
    if spec.mode is not Mode.COPY or spec.target.schema_ is not None:
        return []
    source = find_declared_schema(context, job, spec.cluster_ref, spec.source.topic)
    target = find_declared_schema(context, job, destination_cluster(spec), spec.target.topic)
    if source and target and source.framing != target.framing and spec.validation is None:  # which would notice it
        return [warn_of_other_framing(spec, source.framing, target.framing)]
    if not (source and source.definition and target and target.definition):
        return []
    return await asyncio.to_thread(warn_of_unconverted_values, spec, Schema.of(source), Schema.of(target))


def find_declared_schema(
    context: Context, job: ReplayJob, reference: ClusterReference, topic: str
) -> TopicSchema | None:
    """The ``spec.schema`` of a topic's Topic object, if it has a readable one."""
    cluster = context.clusters.resolve(reference, job.namespace)
    for body in find_topics_with_field(context, cluster, [topic], "schema", everywhere=False)[topic][:1]:
        with suppress(ValidationError):  # the Topic's own status reports that
            return TopicSchema.model_validate(body["spec"]["schema"])
    return None


def _require_accepted(topic: _TopicWithSchema) -> None:
    """Wait while a Topic has another definition than the accepted one. It may be refused, so none is written in it."""
    accepted = (status_of(topic.body).get("schema") or {}).get("hash")
    if topic.body["spec"]["schema"].get("definition") and accepted not in (None, hash_text(topic.schema.text)):
        why = f"{key_of(topic.body)} hasn't accepted its spec.schema.definition: see its condition SchemaReady"
        raise WaitingError(Reason.PROGRESSING, why)


def shares_registry(context: Context, job: ReplayJob) -> bool:
    """Whether a replay stays in its cluster, or both of its clusters name the same schema registry."""
    if not is_cross_cluster(job.spec):
        return True
    own, other = find_registries(context, job)
    return own is not None and own == other


def find_registries(context: Context, job: ReplayJob) -> list[str | None]:
    """The URLs of the schema registries that a replay's source cluster and target cluster declare."""
    references = (job.spec.cluster_ref, destination_cluster(job.spec))
    registries = (context.clusters.resolve(reference, job.namespace).spec.schema_registry for reference in references)
    return [registry.url.rstrip("/") if registry else None for registry in registries]


def _keep_if_needed(spec: ReplayJobSpec, found: Schema | None) -> Schema | None:
    """The schema, unless the replay can read the values as JSON without it."""
    if found is None or found.format != SchemaFormat.JSON_SCHEMA:
        return found
    value = spec.select.value if spec.select else None
    if value is None or found.framing != Framing.CONFLUENT:
        return None
    return found if found.versions or value.framing is not Framing.CONFLUENT else None


async def _find_schema_of_origins(context: Context, job: ReplayJob, *, everywhere: bool) -> Schema | None:
    """Return the common schema of the topics that a Redrive's dead letters came from, or None.

    It is used only if it has versions or is Protobuf, or if the dead letters are pointers to records in those topics.
    Raise `UserError` if a topic has such a versioned schema, and the topics' schemas differ.
    """
    spec = job.spec
    names = sorted(topic.origin for topic in job.spec.redrive.topics)
    topics = await _read_topics(context, job, spec.cluster_ref, names, everywhere=everywhere)
    schemas = {_keep_if_needed(spec, topics[name].schema) if name in topics else None for name in names}
    # Without versions, copies in a dead-letter topic are read by that topic's schema alone.
    versioned = any(schema and (schema.versions or schema.format == SchemaFormat.PROTOBUF) for schema in schemas)
    if versioned and len(schemas) > 1:
        raise UserError(
            Reason.SCHEMA_INVALID,
            f"spec.select.value reads all dead letters with one schema, and topics {join_some(names)} have different "
            "schemas: create a Redrive for each topic, and use spec.select.headers to select that topic's dead "
            "letters",
        )
    return schemas.pop() if len(schemas) == 1 and (versioned or origin_topics(spec)) else None


async def _read_topics(
    context: Context, job: ReplayJob, reference: ClusterReference, names: Sequence[str], *, everywhere: bool
) -> dict[str, _TopicWithSchema]:
    cluster = context.clusters.resolve(reference, job.namespace)
    topics: dict[str, _TopicWithSchema] = {}
    for name, bodies in find_topics_with_field(context, cluster, names, "schema", everywhere=everywhere).items():
        if bodies:
            topics[name] = await _read_topic(context, cluster, name, bodies[0])
    return topics


async def _read_topic(context: Context, own: Cluster, name: str, body: Body) -> _TopicWithSchema:
    """The schema in a Topic object, which may belong to another MessagingCluster than the replay's ``own``."""
    try:
        spec = TopicSchema.model_validate(body["spec"]["schema"])
    except ValidationError as error:
        faults = "; ".join(problems(error, within="spec.schema"))
        why = f"the schema of topic {name} ({key_of(body)}) can't be read, but the replay needs it: {faults}"
        raise UserError(Reason.SCHEMA_INVALID, why) from error
    if not spec.versioned and spec.format is not SchemaFormat.PROTOBUF:
        return _TopicWithSchema(body, own, Schema.of(spec))  # the plan refuses an invalid one, if it needs it
    sibling = None if cluster_key_of(body) == own.key else context.index.get(cluster_key_of(body))
    cluster = read_cluster(sibling) if sibling else own
    return _TopicWithSchema(body, cluster, await context.schemas.resolve(body, cluster))


async def recover_schemas(context: Context, job: ReplayJob, plan: ReplayPlan) -> tuple[Schemas, ...]:
    """The schemas of a plan that the ledger has lost, for each topic that is read. Later versions are left out.

    Raises:
        UserError: a Topic's schema has changed in another way since the plan was made.
    """
    recovered = []
    for part, planned in zip(split_by_source(job), topic_plans(job.spec, plan), strict=True):
        found = await schemas_of(context, part, everywhere=True)
        recovered.append(await asyncio.to_thread(_restore_schemas, part.spec, found, planned))
    return tuple(recovered)


def _restore_schemas(spec: ReplayJobSpec, found: Schemas, planned: TopicPlan) -> Schemas:
    """Rebuild the schemas that a plan has frozen, from the Topics' present schemas (``found``).

    The plan has only their hashes, so earlier states of each schema are tried until one matches. ``by_target`` is set
    for a Redrive, whose validation hash covers the schemas of all its targets together.
    """
    targets = spec.targets
    in_target = f"topic {targets[0]}" if len(targets) == 1 else f"one of the topics {join_some(targets)}"

    def by_target(state: Sequence[Schema]) -> Schemas:
        return Schemas(by_target=tuple(zip(dict(found.by_target), state, strict=False)))

    if found.by_target:
        present = [schema for _, schema in found.by_target]
        state = _find_frozen_state(
            planned.schema_hash, present, lambda each: by_target(each).validation_hash, in_target
        )
        validating = by_target(state)
    else:
        validating = Schemas(_find_frozen_schema(planned.schema_hash, found.validate_with, in_target))
    read_by = _find_frozen_schema(planned.source_schema_hash, found.read_by, f"topic {planned.source}")
    read_there = _find_frozen_schema(planned.target_schema_hash, found.read_there, in_target)
    mappings = restore_mappings(planned.schema_map or (), found.mappings)
    return replace(validating, read_by=read_by, read_there=read_there, mappings=mappings)


def _find_frozen_schema(frozen: str | None, schema: Schema | None, where: str) -> Schema | None:
    """The earlier state of one schema that has the ``frozen`` hash. None if the plan has frozen no schema."""
    state = _find_frozen_state(frozen, [schema] if schema else [], lambda each: each[0].hash, where)
    return state[0] if state else None


def _find_frozen_state(frozen: str | None, schemas: Sequence[Schema], hash_of: _HashOf, where: str) -> Sequence[Schema]:
    """Try combinations of the schemas' earlier states until one has the ``frozen`` hash, and raise if none has."""
    if frozen is None:
        return ()
    if schemas:
        combinations = product(*map(list_earlier_states, schemas))
        for state in islice(combinations, _MOST_TRIES):
            if hash_of(state) == frozen:
                return state
    raise UserError(
        Reason.SCHEMA_INVALID,
        f"this replay uses schema {frozen}, but Sluice's stored copy of it is lost, and {where} now has a "
        f"different schema: restore {frozen} there until the replay has ended, or create another ReplayJob",
    )
