"""Admission rules for tenants: reject new Kafka names that a namespace may not use, and warn of existing ones."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from sluice.api.body import Body, spec_of
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.objects import Cluster, InvalidSpecError, key_of, parse
from sluice.plan.ownership import EVERY_NAMESPACE, allows_namespace
from sluice.plan.tenant.prefixes import Tenancy
from sluice.plan.tenant.used_names import names_used
from sluice.plan.text import format_count, join_some

_NAMED: Final = 10
"""Objects that a warning is given for; the API server cuts warnings off after 4,096 characters."""


def list_name_refusals(body: Body, old: Body | None, clusters: Iterable[Cluster | None]) -> Iterator[str]:
    """Refusals for Kafka names that an object newly uses, and that ``spec.tenants`` doesn't allow for its namespace."""
    before = set(names_used(old)) if old else set()
    for cluster in _distinct(clusters):
        limits = Tenancy(cluster).of(body["metadata"]["namespace"])
        if limits and (new := [name for name in limits.outside(body) if (cluster.key, name) not in before]):
            yield limits.refusal(new)


def warn_of_foreign_names(body: Body, clusters: Iterable[Cluster | None]) -> list[str]:
    """Warnings for an object that is admitted, about names that it may no longer use."""
    return [why for cluster in _distinct(clusters) if (why := Tenancy(cluster).refusal(body)) is not None]


def refuse_own_namespace(body: Body, old: Body | None, spec: MessagingClusterSpec) -> Iterator[str]:
    """A refusal if a change of a MessagingCluster adds its own namespace to ``spec.tenants``."""
    namespace = body["metadata"]["namespace"]
    before = {tenant["namespace"] for tenant in spec_of(old or {}).get("tenants") or ()}
    if namespace in {tenant.namespace for tenant in spec.tenants} - before:
        yield (
            f"spec.tenants lists {namespace}, which is the cluster's own namespace and can't be a tenant, because its "
            "objects may use every name. Remove the entry, and give the tenant a namespace of its own"
        )


def warn_of_tenant_changes(body: Body, old: Body | None, objects: Iterable[Body]) -> list[str]:
    """Warnings for a change of ``spec.tenants``: disallowed namespaces, and ``objects`` that use others' names."""
    tenants = spec_of(body).get("tenants")
    if not tenants or tenants == spec_of(old or {}).get("tenants"):
        return []
    cluster = _parse_cluster(body)
    if cluster is None:
        return []
    allowed = [one for one in objects if allows_namespace(cluster, one["metadata"]["namespace"])]
    return [
        *_warn_of_unallowed_tenants(cluster),
        *_warn_of_narrower_wildcards(cluster, _parse_cluster(old) if old else None, allowed),
        *_warn_of_offenders(cluster, allowed),
    ]


def _parse_cluster(body: Body) -> Cluster | None:
    # An object that isn't stored yet may lack uid and creationTimestamp.
    metadata = {"uid": "", **body["metadata"], "creationTimestamp": "1970-01-01T00:00:00Z"}
    try:
        return parse({**body, "metadata": metadata})
    except InvalidSpecError:
        return None


def _warn_of_unallowed_tenants(cluster: Cluster) -> Iterator[str]:
    listed = [tenant.namespace for tenant in cluster.spec.tenants if tenant.namespace != EVERY_NAMESPACE]
    if shut := [namespace for namespace in listed if not allows_namespace(cluster, namespace)]:
        yield (
            f"spec.tenants lists {join_some(shut)}, which spec.allowedNamespaces doesn't allow. Any prefixes are "
            "reserved, but the tenant's objects are rejected until you add its namespace to spec.allowedNamespaces"
        )


def _warn_of_narrower_wildcards(cluster: Cluster, previous: Cluster | None, objects: Iterable[Body]) -> Iterator[str]:
    """A warning about the Users whose ``*`` remains valid under ``allNames``, but covers fewer names than before."""
    tenancy, before = Tenancy(cluster), Tenancy(previous) if previous else None
    users, lost = [], set[str]()
    for body in objects:
        namespace = body["metadata"]["namespace"]
        limits, old = tenancy.of(namespace), before.of(namespace) if before else None
        if limits is None or not any(map(limits.is_shorthand, limits.list_names(body))):
            continue
        if closed := limits.closed - (old.closed if old else set()):
            users.append(str(key_of(body)))
            lost |= closed
    if users:
        yield (
            f"the ACLs for * of {join_some(users, _NAMED)} no longer cover names that begin with "
            f"{join_some(sorted(map(repr, lost)))}. Clients that use such names lose access to them immediately"
        )


def _warn_of_offenders(cluster: Cluster, objects: Iterable[Body]) -> Iterator[str]:
    """Warnings about the existing objects that use Kafka names which the cluster's ``spec.tenants`` doesn't allow."""
    tenancy = Tenancy(cluster)
    offenders = []
    for body in objects:
        limits = tenancy.of(body["metadata"]["namespace"])
        if limits is not None and (names := limits.outside(body)):
            offenders.append((key_of(body), names))
    offenders.sort(key=lambda pair: pair[0].kind != "User")  # Users first: clients notice those
    for key, names in offenders[:_NAMED]:
        used = join_some(list(dict.fromkeys(map(str, names))))
        yield f"{key} uses {used}, which spec.tenants doesn't allow for its namespace"
    if offenders:
        yield (
            f"{format_count(len(offenders), 'object', 'use')} names outside of spec.tenants. Users lose access to "
            "these names, replays stop, and Sluice no longer applies the affected Topics and ConsumerGroups. No "
            "records are deleted"
        )


def _distinct(clusters: Iterable[Cluster | None]) -> Sequence[Cluster]:
    return list({cluster.key: cluster for cluster in clusters if cluster is not None}.values())
