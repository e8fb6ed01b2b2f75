"""Admission rules beyond those of the CRDs.

Rules about a single object are CEL in the CRDs, which the API server checks even when no operator runs. The rules here
need other objects or the status. The webhook checks them once, when an object is written. An object that is written
while no webhook answers is acted on, and its reconciler reports what can't be done.

``kubectl sluice check`` applies the same rules: see `sluice.plan.admission.review`.
"""

import datetime
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from pydantic import ValidationError

from sluice.api.archive import ArchiveSpec
from sluice.api.base import ClusterReference, Model, problems
from sluice.api.body import Body, spec_of, status_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.objects import KINDS, Cluster, DeletedTopic, Key, Resource, cluster_key, key_of, ready_condition
from sluice.api.reading import breaks_own_rules, read, read_what_is_known
from sluice.api.replay_spec import ReplayJobSpec
from sluice.api.schema import TopicSchema
from sluice.api.topic import TopicSpec, TopicStatus
from sluice.api.user import UserSpec
from sluice.plan.admission.spec_mistakes import explain_default_replicas, find_spec_mistakes
from sluice.plan.admission.tenants import (
    list_name_refusals,
    refuse_own_namespace,
    warn_of_foreign_names,
    warn_of_tenant_changes,
)
from sluice.plan.archive.compliance_locks import warn_of_lock_changes
from sluice.plan.archive.expiry import explain_shorter_keep
from sluice.plan.archive.spec_checks import list_archive_mistakes
from sluice.plan.cluster.config.broker_config import list_replication_refusals
from sluice.plan.cluster.config.logger_names import warn_of_log_levels
from sluice.plan.cluster.listeners.bootstrap_services import refuse_early_confirmations
from sluice.plan.cluster.listeners.listener_changes import check_listener_changes
from sluice.plan.cluster.listeners.open_listener_admission import (
    refuse_forbidden_listeners,
    warn_of_forbidden_listeners,
    warn_of_unprotected_listeners,
)
from sluice.plan.cluster.nodes.identity import version_key
from sluice.plan.cluster.nodes.removed_ids_admission import check_removed_ids
from sluice.plan.cluster.nodes.spec_brokers import count_spec_brokers
from sluice.plan.cluster.nodes.zone_spread import warn_of_pool_zones
from sluice.plan.cluster.spec_conflicts import known_conflicts, warn_of_unapplied_fields
from sluice.plan.cluster.storage.volume_limits import warn_of_volume_limits
from sluice.plan.cluster.storage.volumes import quantity_bytes
from sluice.plan.maintenance_windows import list_window_errors
from sluice.plan.ownership import allows_namespace
from sluice.plan.replay.planning import range, redrive, schema_conversion, selection
from sluice.plan.schema.compatibility import check_schema_change
from sluice.plan.tenant.prefixes import explain_refused_external, fold_topic_name
from sluice.plan.text import format_count
from sluice.plan.topic import retention_classes
from sluice.plan.topic.full_scan import find_retained_ids
from sluice.plan.topic.unconfirmed_changes import warn_of_unconfirmed_changes
from sluice.plan.user.ineffective_acls import check_user_acls
from sluice.plan.user.previous_certificates import warn_of_late_strimzi_keys
from sluice.plan.user.refusal import explain_foreign_user, explain_refused_name, explain_unusable_none
from sluice.plan.window import admission as window_admission
from sluice.versions import KAFKA_VERSIONS

MAX_TOPIC_NAME: Final = 249
"""Kafka's limit, which leaves room for a log folder's suffix."""


@dataclass(frozen=True, kw_only=True)
class ClusterView:
    """The other objects that admission needs in order to validate an object."""

    cluster: Cluster | None = None
    """The MessagingCluster that the object refers to; None while there is none."""
    neighbours: Sequence[Resource[Any, Any]] = field(default=())
    """Objects of the same kind that refer to the same cluster; the validated object may be among them."""
    target: Cluster | None = None
    """The MessagingCluster of a ReplayJob's target, if that is another one."""
    topics: Sequence[Body] = ()
    """Bodies of the Topics that refer to it, if the object is a MessagingCluster."""
    windows: Sequence[DeletedTopic] = ()
    """For a Topic: the DeletedTopics with the same name in Kafka."""
    previous_cluster: Key | None = None
    """The MessagingCluster that the object referred to before this write, if that differs and exists."""
    dependents: Sequence[Body] = ()
    """Bodies of all objects that refer to it, if the object is a MessagingCluster."""
    missing_clusters: Mapping[Key, str | None] = field(default_factory=dict)
    """The MessagingClusters that the object refers to but that don't exist, each with advice if there is any."""
    allow_open_listeners: bool = True
    """The chart's value. Only the webhook knows it."""

    @property
    def brokers(self) -> int | None:
        """The number of the cluster's brokers, if that is known."""
        return broker_count(self.cluster) if self.cluster else None


def list_refusals(body: Body, old_body: Body | None, view: ClusterView) -> list[str]:
    """The reasons to refuse the creation or update of an object, each with its remedy; empty to admit it.

    ``body`` is the object as the API server shows it, ``old_body`` what it was before an update. An object that is
    being deleted, or whose spec stays as it was, is never refused: the world around it may have changed, and finalizers
    and annotations must still go through.
    """
    if "deletionTimestamp" in body["metadata"]:
        return []
    if old_body is not None and old_body.get("spec") == body.get("spec"):
        return []
    acl_refusals = check_user_acls(body, old_body)[0] if body["kind"] == "User" else []
    old_body = _drop_if_moved(body, old_body)
    try:
        spec, unknown = read(KINDS[body["kind"]].spec, spec_of(body))
    except ValidationError as error:
        # The API server has checked the CRD's schema. A spec that passes it and can't be read is of a later release.
        return problems(error) if breaks_own_rules(error) else []
    refusals = list(_check_namespace(body, spec, view))
    if not refusals:
        refusals += list_name_refusals(body, old_body, (view.cluster, view.target))
    match spec:
        case MessagingClusterSpec():
            refusals += _check_cluster(body, old_body, spec, view)
        case TopicSpec():
            refusals += _check_topic(body, old_body, spec, view)
        case ReplayJobSpec() if not unknown:  # unknown fields may give the rest another meaning
            refusals += _check_replay(body, old_body, spec)
        case ArchiveSpec():
            refusals += _check_archive(body, old_body, spec)
        case UserSpec():
            refusals += _check_user(body, spec, view.cluster)
            refusals += acl_refusals
            refusals += _check_new_user(body, old_body, spec, view.cluster)
    if view.previous_cluster is not None:
        refusals.append(
            f"clusterRef can't be changed, because {view.previous_cluster} exists. To use a different cluster, "
            "create another object"
        )
    return refusals + find_spec_mistakes(body, old_body, view.cluster, view.windows, view.brokers).refusals


def find_warnings(body: Body, old_body: Body | None, view: ClusterView) -> list[str]:
    """Admission warnings for an object that is allowed, but probably isn't what its author meant."""
    warnings = warn_of_foreign_names(body, (view.cluster, view.target))
    if body["kind"] == "MessagingCluster":
        warnings += [*warn_of_tenant_changes(body, old_body, view.dependents), *warn_of_unapplied_fields(body)]
        warnings += warn_of_pool_zones(body)
        warnings += check_listener_changes(body, old_body)[1]
        warnings += warn_of_unprotected_listeners(body, old_body, view.dependents)
        if not view.allow_open_listeners:
            warnings += warn_of_forbidden_listeners(body)
        warnings += warn_of_volume_limits(body, old_body)
        warnings += [*check_removed_ids(body, old_body)[1], *warn_of_log_levels(body)]
    elif body["kind"] == "User":
        warnings += check_user_acls(body, old_body)[1]
        warnings += warn_of_late_strimzi_keys(body, old_body, view.cluster)
    elif body["kind"] == "Archive":
        warnings += warn_of_lock_changes(body, old_body)
    old_body = _drop_if_moved(body, old_body)
    warnings += find_spec_mistakes(body, old_body, view.cluster, view.windows, view.brokers).warnings
    if body["kind"] == "Topic":
        warnings += warn_of_unconfirmed_changes(body, old_body, view.cluster)
    if body["kind"] == "Topic" and view.cluster is not None:
        warnings += explain_default_replicas(body, old_body, broker_count(view.cluster))
    return warnings


def has_new_schema(body: Body, old_body: Body | None) -> bool:
    """Whether a Topic gets a schema, or a different one. An unchanged schema isn't compiled again."""
    return spec_of(body).get("schema") not in (None, spec_of(old_body or {}).get("schema"))


def check_topic_schema(body: Body, old_body: Body | None, now: datetime.datetime) -> tuple[list[str], list[str]]:
    """The refusals and warnings for a Topic's schema. Not in `list_refusals`, since compiling may take seconds."""
    if "deletionTimestamp" in body["metadata"]:
        return [], []
    old_body = _drop_if_moved(body, old_body)
    status = read_what_is_known(TopicStatus, status_of(old_body or {})) or TopicStatus()
    verdict = check_schema_change(_read_schema(body), _read_schema(old_body or {}), status)
    refusals = [problem.message for problem in verdict.list_refusals(find_retained_ids(status, now))]
    waits = [verdict.describe_wait()] if verdict.unless_gone and not refusals else []
    return refusals, [*waits, *verdict.warnings]


def _read_schema(body: Body) -> TopicSchema | None:
    try:
        return read(TopicSchema, spec_of(body).get("schema") or {})[0]
    except ValidationError:  # there is none, or `list_refusals` reports it
        return None


def _drop_if_moved(body: Body, old_body: Body | None) -> Body | None:
    """The previous object; None if its ``clusterRef`` is being corrected, since it is new to that cluster."""
    before, after = (spec_of(version or {}).get("clusterRef") for version in (old_body, body))
    return old_body if before == after else None


def broker_count(cluster: Cluster) -> int | None:
    """The brokers in a cluster's spec, or those of an external cluster; None if that isn't known yet."""
    return count_spec_brokers(cluster.spec) or cluster.status.brokers or None


def _check_namespace(body: Body, spec: Model, view: ClusterView) -> Iterator[str]:
    """Yield a reason to reject an object whose namespace isn't allowed by its cluster, or by a replay's target."""
    namespace = body["metadata"]["namespace"]
    target = spec.target_ if isinstance(spec, ReplayJobSpec) else None
    for section, cluster in ((spec, view.cluster), (target, view.target)):
        reference = getattr(section, "cluster_ref", None)
        if cluster is None or not isinstance(reference, ClusterReference):
            continue
        if cluster_key(reference, namespace) == cluster.key and not allows_namespace(cluster, namespace):
            yield (
                f"{cluster.key} doesn't allow objects from namespace {namespace}: its owner must add {namespace} "
                "to spec.allowedNamespaces and spec.tenants"
            )


def _check_cluster(body: Body, old_body: Body | None, spec: MessagingClusterSpec, view: ClusterView) -> Iterator[str]:
    yield from _check_version(body, spec)
    if spec.node_pools is not None:
        yield from list_replication_refusals(spec.config, count_spec_brokers(spec))
    yield from list_window_errors(spec.maintenance_windows)
    yield from _check_volume_sizes(old_body, spec)
    yield from refuse_own_namespace(body, old_body, spec)
    yield from check_removed_ids(body, old_body)[0]
    yield from check_listener_changes(body, old_body)[0]
    yield from refuse_early_confirmations(body, old_body)
    if not view.allow_open_listeners:
        yield from refuse_forbidden_listeners(body, old_body)
    yield from sorted(known_conflicts(body) - known_conflicts(old_body))
    yield from retention_classes.check_cluster_classes(old_body, spec, view.topics)
    yield from window_admission.refuse_class_removal(old_body, spec, view.windows)


def _check_replay(body: Body, old_body: Body | None, spec: ReplayJobSpec) -> list[str]:
    """Return the reasons to reject a ReplayJob's source, selection, migration and ranges.

    ``old_body`` is None for a new object. Some rules apply only to a new object or to a changed selection.
    """
    ranges = [part.source.range for part in spec.parts if part.source_ is not None]
    has_new_source = old_body is None and bool(ranges)
    has_new_selection = old_body is None or old_body.get("spec", {}).get("select") != body["spec"].get("select")
    found: list[str | None] = []
    if has_new_source:
        found.append(redrive.explain_internal_source(spec))
    if old_body is None:
        found += selection.explain_empty_lists(body["spec"])
    bad_selection = selection.explain_bad_selection(spec, is_new=has_new_selection)
    found.append(bad_selection or schema_conversion.explain_invalid_migration(spec))
    if has_new_source:
        found.append(range.describe_inverted_topic(spec.source))
    found += map(range.describe_inverted_range, ranges)
    return [problem for problem in found if problem is not None]


def _check_archive(body: Body, old_body: Body | None, spec: ArchiveSpec) -> Iterator[str]:
    yield from list_archive_mistakes(spec, body["metadata"]["namespace"])
    old_spec = spec_of(old_body or {})
    if why := explain_shorter_keep(spec, old_spec.get("keep")):
        yield why


def _check_version(body: Body, spec: MessagingClusterSpec) -> Iterator[str]:
    if spec.version is None:
        return
    if spec.version not in KAFKA_VERSIONS and version_key(spec.version) < version_key(KAFKA_VERSIONS[-1]):
        yield f"spec.version {spec.version} is unknown: this release of Sluice runs Kafka {', '.join(KAFKA_VERSIONS)}"
        return
    formatted = status_of(body).get("formatVersion")
    if formatted and version_key(spec.version) < version_key(formatted):
        yield (
            f"spec.version can't be downgraded to {spec.version}: the cluster was created with or finalized at "
            f"metadata version {formatted}, which older Kafka versions can't read. Stay at {formatted} or above, or "
            f"create another cluster with version {spec.version} and copy the topics into it"
        )


def _check_volume_sizes(old_body: Body | None, spec: MessagingClusterSpec) -> Iterator[str]:
    """Refusals for node pools whose storage shrinks. Only if the cluster is ready: otherwise it may not have grown."""
    if old_body is None or not _is_settled(old_body):
        return
    size_by_pool = {pool["name"]: pool["storage"]["size"] for pool in old_body["spec"].get("nodePools") or ()}
    for pool in spec.node_pools or ():
        old = size_by_pool.get(pool.name, "0")
        if quantity_bytes(pool.storage.size) < quantity_bytes(old):
            yield (
                f"storage.size {pool.storage.size} of node pool {pool.name} is smaller than its volumes ({old}), and "
                "Kubernetes can't shrink volumes: add a node pool with smaller volumes instead"
            )


def _is_settled(body: Body) -> bool:
    status = status_of(body)
    ready = ready_condition(body).get("status") == "True"
    return ready and status.get("observedGeneration") == body["metadata"].get("generation")


def _check_topic(body: Body, old_body: Body | None, spec: TopicSpec, view: ClusterView) -> Iterator[str]:
    yield from _check_topic_name(body, spec, view)
    if view.cluster is not None:
        yield from _check_topic_in_cluster(body, old_body, spec, view.cluster)
    yield from window_admission.check_topic_window(old_body, body, view.windows)


def _check_topic_name(body: Body, spec: TopicSpec, view: ClusterView) -> Iterator[str]:
    """Yield the reasons to reject a Topic's name in Kafka: it is invalid, or collides with an older Topic's name."""
    name = spec.topic_name or body["metadata"]["name"]
    if name in (".", "..") or len(name) > MAX_TOPIC_NAME:
        yield (
            f"{name} can't be the name of a Kafka topic (at most {MAX_TOPIC_NAME} characters, not . or ..): "
            "set another name in spec.topicName"
        )
    for other in view.neighbours:
        if view.cluster is not None and not allows_namespace(view.cluster, other.namespace):
            continue  # it gets no topic
        other_name = other.spec.topic_name or other.name
        if other_name != name and fold_topic_name(other_name) == fold_topic_name(name) and _is_older(other, body):
            yield (
                f"topic name {name} collides with {other_name} of {other.key}: Kafka's metric names don't "
                "distinguish . from _, so Kafka refuses the second topic. Set another name in spec.topicName"
            )


def _check_topic_in_cluster(body: Body, old_body: Body | None, spec: TopicSpec, cluster: Cluster) -> Iterator[str]:
    """Refusals for a retention class, a residency or a number of replicas that the cluster can't provide."""
    problem = retention_classes.check_topic_class(old_body, body, spec, cluster)
    if problem is not None:
        yield problem
    if outside := _list_forbidden_regions(spec, cluster):
        yield (
            f"spec.residency allows only {', '.join(sorted(spec.residency or ()))}, but {cluster.key} is "
            f"in {outside} (its spec.regions): choose a cluster in an allowed region, or change spec.residency"
        )
    brokers = broker_count(cluster)
    has_new_replicas = old_body is None or old_body.get("spec", {}).get("replicas") != spec.replicas
    if has_new_replicas and brokers is not None and (spec.replicas or 0) > brokers:
        yield (
            f"spec.replicas {spec.replicas} is more than the {format_count(brokers, 'broker')} of "
            f"{cluster.key}: lower it, or add brokers first"
        )


def _list_forbidden_regions(spec: TopicSpec, cluster: Cluster) -> str:
    """The cluster's regions that the Topic's ``spec.residency`` doesn't allow, joined by commas."""
    allowed = spec.residency
    return ", ".join(sorted(set(cluster.spec.regions or ()) - set(allowed))) if allowed else ""


def _check_user(body: Body, spec: UserSpec, cluster: Cluster | None) -> Iterator[str]:
    if (why := explain_refused_name(spec, spec.user_name or body["metadata"]["name"])) is not None:
        yield why
    yield from list_window_errors(spec.restart_windows or (), "restartWindows")
    if cluster is not None and (why := explain_unusable_none(spec, body["metadata"]["namespace"], cluster)):
        yield why
    elsewhere = cluster is not None and body["metadata"]["namespace"] != cluster.namespace
    if elsewhere and (why := explain_foreign_user(spec)) is not None:
        yield why


def _check_new_user(body: Body, old_body: Body | None, spec: UserSpec, cluster: Cluster | None) -> Iterator[str]:
    if old_body is not None or cluster is None:
        return
    if why := explain_refused_external(cluster, body["metadata"]["namespace"], spec):
        yield why


def _is_older(other: Resource[Any, Any], body: Body) -> bool:
    """Whether ``other`` was made before ``body``: of two that collide, only the younger is refused."""
    metadata = body["metadata"]
    if other.key == key_of(body):
        return False
    stamp = metadata.get("creationTimestamp")
    if stamp is None:
        return True
    return (other.created, other.key) < (datetime.datetime.fromisoformat(stamp), key_of(body))
