"""Checks of a new RetentionHold against Kafka and other objects: when it is applied, and before its first step."""

import asyncio
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from sluice.api.body import metadata_of, status_of
from sluice.api.capabilities import Capability
from sluice.api.objects import Cluster, Key, RetentionHold, cluster_key, key_of
from sluice.api.reasons import Reason
from sluice.api.retention_hold import RetentionHoldSpec
from sluice.api.topic import CLEANUP_POLICY
from sluice.archive.errors import ArchiveError
from sluice.engine.hold.observation import HoldObservation
from sluice.engine.runtime.archives import NoArchiveError
from sluice.engine.runtime.errors import ClusterRefusesNamespaceError, ClusterStandbyError, UserError, WaitingError
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.tenants import find_tenant_error
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.feature_support import find_support_error
from sluice.kube.errors import KubeError
from sluice.plan.hold.held_topics import held_topic_names, pending_hold_topics
from sluice.plan.hold.refusal import (
    NOTHING_HELD,
    ONLY_ARCHIVES,
    describe_absent_topics,
    explain_refused_hold,
    find_hold_problem,
)
from sluice.plan.ownership import name_in_kafka
from sluice.plan.tenant.prefixes import Tenancy

_RETRY_SECONDS: Final = 60.0
_ASK_SECONDS: Final = 3.0
"""Timeout for Kafka's answer during admission, while the API server waits."""
_CATCH_UP_SECONDS: Final = 0.5
"""Time for the watch to deliver a Topic that was applied right before its hold."""


class HoldVerdict(NamedTuple):
    """Admission's answer to a new RetentionHold: a refusal, or a warning."""

    message: str
    refused: bool


async def check_hold_topics(context: Context, spec: RetentionHoldSpec, namespace: str) -> HoldVerdict | None:
    """At admission, refuse a hold on topics that neither exist nor have a Topic; warn if it can't begin at once."""
    cluster = cluster_key(spec.cluster_ref, namespace)
    try:
        async with asyncio.timeout(_ASK_SECONDS):
            tenancy = Tenancy(context.clusters.resolve(spec.cluster_ref, namespace))
            if not all(tenancy.may_claim("Topic", namespace, name) for name in spec.topics):
                return None  # validation says so, and a tenant mustn't learn here which topics others have
            admin = await context.clusters.connect(spec.cluster_ref, namespace)
            described = await admin.each_topic(spec.topics)
    except ClusterRefusesNamespaceError:
        return None  # validation says so, for all kinds
    except ClusterStandbyError as error:
        return HoldVerdict(str(error), refused=False)
    except (WaitingError, KafkaError, KubeError, TimeoutError) as error:
        why = str(error) or f"Kafka didn't respond within {_ASK_SECONDS:g} s"
        return HoldVerdict(f"Sluice can't check the topics now, so wait until the hold is Ready: {why}", refused=False)

    missing = set(spec.topics) - described.found.keys() - described.errors.keys()
    if not missing:
        return None
    if _names_without_topic(context.index, cluster, missing):
        await asyncio.sleep(_CATCH_UP_SECONDS)
    if unknown := _names_without_topic(context.index, cluster, missing):
        return await _judge_unknown_topics(context, cluster, unknown, is_whole_hold=unknown == set(spec.topics))
    return HoldVerdict(
        f"{describe_absent_topics(missing, cluster)} yet. The hold takes effect when all of its topics exist",
        refused=False,
    )


async def _judge_unknown_topics(
    context: Context, cluster: Key, unknown: set[str], *, is_whole_hold: bool
) -> HoldVerdict:
    """Decide about a hold on topics that neither exist in Kafka nor have a Topic object.

    The hold is rejected, unless all of its topics are ``unknown`` (``is_whole_hold``) and an Archive may contain them.
    In that case, it is accepted with a warning.
    """
    archived, has_read_all = await _list_archived_names(context, cluster)
    absent = describe_absent_topics(unknown, cluster)
    are_archived = unknown <= archived
    if are_archived and is_whole_hold:
        return HoldVerdict(f"{absent}, so {ONLY_ARCHIVES}", refused=False)
    if are_archived:
        remedy = "use a separate RetentionHold for topics that exist only in an Archive"
        return HoldVerdict(f"{absent}: {remedy}", refused=True)
    if is_whole_hold and not has_read_all:
        doubt = "Sluice can't read the cluster's Archives now, so check the names with `archive show`"
        return HoldVerdict(f"{absent}, so {ONLY_ARCHIVES}. {doubt}", refused=False)
    remedy = "set spec.topics to the topics' names in Kafka, or create the topic first"
    return HoldVerdict(f"{absent}: {remedy}", refused=True)


async def _list_archived_names(context: Context, cluster: Key) -> tuple[set[str], bool]:
    """The names of the topics in those of a cluster's Archives that can be read in time, and whether all can."""
    names = set[str]()
    has_read_all = True
    try:
        async with asyncio.timeout(_ASK_SECONDS):
            for archive in context.archives.of_cluster(cluster):
                try:
                    names |= {topic.name for topic in await (await context.archives.open(archive)).catalog.topics()}
                except ArchiveError as error:
                    has_read_all &= isinstance(error, NoArchiveError)
    except WaitingError, TimeoutError, KubeError:
        has_read_all = False
    return names, has_read_all


def _names_without_topic(index: Index, cluster: Key, names: set[str]) -> set[str]:
    return names - set(map(name_in_kafka, index.claiming(cluster, "Topic", names)))


async def find_hold_refusal(
    context: Context, hold: RetentionHold, cluster: Cluster, admin: KafkaAdmin, observed: HoldObservation
) -> Exception | None:
    """The reason to refuse a new hold, or None."""
    try:
        context.clusters.resolve(hold.spec.cluster_ref, hold.namespace)
    except WaitingError as error:
        return error
    if outside := find_tenant_error(context, hold, f"Until then {NOTHING_HELD}"):
        return outside
    why = explain_refused_hold(hold.spec, context.clock())
    if why is not None:
        return UserError(Reason.INVALID_SPEC, f"{NOTHING_HELD}: {why}")
    other = await _find_preferred_cluster(context.index, hold, cluster, admin)
    if other is not None:
        message = (
            f"{NOTHING_HELD}, because {cluster.key} refers to the same Kafka cluster as {other}, and all holds on a "
            "Kafka cluster must use the same MessagingCluster. Create a RetentionHold whose clusterRef is "
            f"{other.namespace}/{other.name}"
        )
        return WaitingError(Reason.CONFLICT, message, retry_after=_RETRY_SECONDS)
    hidden = observed.error_of(hold.spec.topics)
    if hidden is not None:
        return hidden
    lack = await find_support_error(admin, Capability.HOLDS, observed.facts.topics.values())
    if lack is not None:
        return WaitingError(lack.reason, f"{NOTHING_HELD}: {lack.message}", retry_after=_RETRY_SECONDS)
    # A hold stops deletion by emptying the cleanup policy. Check in a dry run that Kafka accepts that.
    wanted = {name: {CLEANUP_POLICY: ""} for name in hold.spec.topics if name in observed.facts.topics}
    answers = await admin.alter_topic_configs(wanted, validate_only=True)
    refusals = {name: error.message for name, error in answers.items() if isinstance(error, KafkaRefusedError)}
    has_archive = bool(context.index.of_cluster(cluster.key, "Archive"))
    problem = find_hold_problem(hold.spec, cluster.key, observed.facts, refusals, has_archive=has_archive)
    if problem is None:
        return None
    if problem.waiting:
        return WaitingError(problem.reason, problem.message, retry_after=_RETRY_SECONDS)
    return UserError(problem.reason, problem.message)


async def _find_preferred_cluster(index: Index, hold: RetentionHold, cluster: Cluster, admin: KafkaAdmin) -> Key | None:
    """Return another MessagingCluster for the same Kafka cluster that the hold must refer to instead, or None.

    A MessagingCluster is preferred if it runs the Kafka cluster, because only then can it protect the volumes. It is
    also preferred if it has holds in force or an older pending hold, because holds share their ACLs and the end of one
    would otherwise lift the others.
    """
    if cluster.spec.external is None:
        return None
    kafka_id = (await admin.describe_cluster()).cluster_id
    own_rank = _rank(index.get(hold.key) or {})
    for body in index.list("MessagingCluster"):
        other = key_of(body)
        if other == cluster.key or status_of(body).get("clusterId") != kafka_id:
            continue
        holds = index.of_cluster(other, hold.key.kind)
        has_older_hold = any(pending_hold_topics(rival) and _rank(rival) < own_rank for rival in holds)
        runs_kafka = "external" not in body["spec"]
        if runs_kafka or held_topic_names(holds) or has_older_hold:
            return other
    return None


def _rank(body: Mapping[str, Any]) -> tuple[str, ...]:
    """Older holds first."""
    metadata = metadata_of(body)
    return tuple(metadata.get(field, "") for field in ("creationTimestamp", "namespace", "name"))
