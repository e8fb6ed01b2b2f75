"""Finds the schemas against which a replay's expressions are checked, in admission and for its plan."""

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from pydantic import ValidationError

from sluice.api.body import Body
from sluice.api.choices import SchemaFormat
from sluice.api.objects import Cluster, ReplayJob
from sluice.api.replay import ReplayJobSpec
from sluice.api.schema import TopicSchema
from sluice.cel.schema_check import is_plain_json
from sluice.engine.runtime.bulk import cluster_key_of
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_topics_with_field, read_cluster
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.replay.planning.expression_checks import (
    ExpressionFindings,
    check_expressions,
    has_expressions,
    list_topics_with_values,
    warn_of_expression,
)
from sluice.plan.replay.planning.selection import selection_warnings
from sluice.plan.replay.planning.topics import split_by_source
from sluice.plan.warnings.stored_warnings import add_warnings, read_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode
from sluice.schema.schema import Schema, Schemas

TopicsWithSchemas = Mapping[str, tuple[Body, TopicSchema]]


def find_topics_with_schemas(
    context: Context, spec: ReplayJobSpec, cluster: Cluster, *, everywhere: bool
) -> TopicsWithSchemas:
    """The Topics whose schemas describe the values that a replay reads, by their names in Kafka."""
    names = list_topics_with_values(spec)
    topics = {}
    for name, bodies in find_topics_with_field(context, cluster, names, "schema", everywhere=everywhere).items():
        for body in bodies[:1]:
            with suppress(ValidationError):  # the plan reports a schema that it can't read
                topics[name] = body, TopicSchema.model_validate(body["spec"]["schema"])
    return topics


async def check_with_registry(
    context: Context, spec: ReplayJobSpec, cluster: Cluster, topics: TopicsWithSchemas
) -> ExpressionFindings:
    """Check a replay's expressions against all versions of these Topics. Raises as `TopicSchemas.resolve`."""
    schemas = {}
    for name, (body, declared) in topics.items():
        if declared.registry is None:
            schemas[name] = Schema.of(declared, keeps_earlier=True)
        else:
            sibling = None if cluster_key_of(body) == cluster.key else context.index.get(cluster_key_of(body))
            schemas[name] = await context.schemas.resolve(body, read_cluster(sibling) if sibling else cluster)
    return await asyncio.to_thread(check_expressions, spec, schemas)


async def warn_of_expressions(
    context: Context, job: ReplayJob, frozen: Schemas, *, names_topic: bool
) -> list[ReplayWarning]:
    """The warnings about the expressions of a job that reads one topic. No registry is asked.

    The job was admitted, perhaps by an earlier release, so what admission refuses is only a warning here.
    """
    if not has_expressions(job.spec):
        return []
    # A plan leaves out a JSON Schema that workers don't need.
    cluster = context.clusters.resolve(job.spec.cluster_ref, job.namespace)
    schemas = {
        name: Schema.of(declared, keeps_earlier=True)
        for name, (_, declared) in find_topics_with_schemas(context, job.spec, cluster, everywhere=False).items()
        if declared.format is SchemaFormat.JSON_SCHEMA and declared.definition is not None
    }
    if frozen.read_by is not None and not is_plain_json(frozen.read_by):
        schemas[job.spec.source.topic] = frozen.read_by
    found = await asyncio.to_thread(check_expressions, job.spec, schemas)
    topic = job.spec.source.topic if names_topic else None
    return [warn_of_expression(finding).about_topic(topic) for finding in (*found.refusals, *found.warnings)]


async def restore_expression_warnings(context: Context, job: ReplayJob, entry: LedgerEntry) -> LedgerEntry:
    """Add the warnings about expressions to a plan from the ledger, which doesn't store them."""
    if job.status.plan is not None:
        warnings = read_warnings(job.status.plan)
    elif entry.state is LedgerState.PLANNED:
        warnings = [*selection_warnings(job.spec), *await warn_of_frozen_expressions(context, job, entry.schemas)]
    else:
        return entry
    mistakes = [warning for warning in warnings if warning.code is WarningCode.EXPRESSION_MISTAKE]
    return replace(entry, plan=add_warnings(entry.plan, mistakes)) if mistakes else entry


async def warn_of_frozen_expressions(
    context: Context, job: ReplayJob, frozen: Sequence[Schemas]
) -> list[ReplayWarning]:
    """The same for all topics of a plan, which lacks these warnings if an earlier release made it."""
    parts = list(zip(split_by_source(job), frozen, strict=False))
    names_topic = len(job.spec.parts) > 1
    return [
        warning
        for part, schemas in parts
        for warning in await warn_of_expressions(context, part, schemas, names_topic=names_topic)
    ]
