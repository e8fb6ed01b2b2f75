"""Admission of a ReplayJob's expressions, which are checked against the schemas of its source's Topics.

Only a ReplayJob with an expression waits for this. Schemas are compiled in a thread, and are usually in the cache that
their Topics' reconciler fills. A registry gets one request for a subject whose versions are known.
"""

import asyncio
from collections.abc import Mapping
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.body import Body, spec_of
from sluice.api.objects import Key, key_of
from sluice.api.reading import read
from sluice.api.replay import ReplayJobSpec
from sluice.engine.replay.planning.expression_checks import check_with_registry, find_topics_with_schemas
from sluice.engine.runtime.errors import ClusterNotFoundError, UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.resync import Resync
from sluice.plan.admission.tenants import list_name_refusals
from sluice.plan.replay.planning.expression_checks import (
    ExpressionFindings,
    add_dead_letter_topic,
    check_expressions,
    has_expressions,
)

_CHECK_SECONDS: Final = 5.0
"""Less than the webhook's own timeout (ten seconds in the chart)."""
_UNCHECKED: Final = "the expressions weren't checked against the schema, so review the warnings in the replay's plan"


async def admit_expressions(
    context: Context, resync: Resync, body: Mapping[str, Any], old: Mapping[str, Any] | None, *, dryrun: bool
) -> tuple[list[str], list[str]]:
    """Return the refusals and the warnings for a ReplayJob's expressions.

    An existing ReplayJob gets only warnings, because its expressions can't be changed. In a ``dryrun``, refusals that
    depend on a Topic also become warnings, because GitOps tools try each object separately and the same sync may change
    the Topic.
    """
    try:
        spec, unknown = read(ReplayJobSpec, spec_of(body))
    except ValidationError:  # `list_refusals` reports it
        return [], []
    if unknown or not has_expressions(spec) or "deletionTimestamp" in body["metadata"]:
        return [], []
    try:
        async with asyncio.timeout(_CHECK_SECONDS):
            found = await _check(context, resync, spec, body)
    except TimeoutError:
        return [], [f"{_UNCHECKED}: the check took more than {_CHECK_SECONDS:g} s"]
    except (UserError, WaitingError) as error:
        return [], [f"{_UNCHECKED}: {error.message}"]
    if old is not None:
        return found.for_existing_job()
    refusals, warnings = found
    # If the expressions pass without schemas, the refusals depend on a Topic.
    if dryrun and refusals and not check_expressions(spec, {}).refusals:
        return [], [*(f"without --dry-run, this would be rejected: {refusal}" for refusal in refusals), *warnings]
    return refusals, warnings


async def _check(context: Context, resync: Resync, spec: ReplayJobSpec, body: Body) -> ExpressionFindings:
    """Check a ReplayJob's expressions against the schemas of its topics, or without schemas if none may be used."""
    namespace = body["metadata"]["namespace"]
    try:
        cluster = context.clusters.resolve(spec.cluster_ref, namespace)
    except ClusterNotFoundError:
        return await asyncio.to_thread(check_expressions, spec, {})
    everywhere = cluster.status.cluster_id is not None
    if group := spec.source.dead_letters_of:
        spec = add_dead_letter_topic(spec, context.index.get(Key("ConsumerGroup", namespace, group)))

    # The messages reveal field names, so schemas are used only for a tenant's own topics. A dry run can reach this
    # point with the topics of another tenant.
    with_topics = {**body, "spec": spec.model_dump(mode="json", by_alias=True, exclude_none=True)}
    is_foreign = any(list_name_refusals(with_topics, None, [cluster]))
    topics = {} if is_foreign else find_topics_with_schemas(context, spec, cluster, everywhere=everywhere)
    found = await check_with_registry(context, spec, cluster, topics)

    # The same `kubectl apply` may just have changed a Topic, so all Topics are read again before rejecting.
    if found.refusals and any([await resync.refresh_object(key_of(topic)) for topic, _ in topics.values()]):
        topics = find_topics_with_schemas(context, spec, cluster, everywhere=everywhere)
        return await check_with_registry(context, spec, cluster, topics)
    return found
