"""Namespaces that a cluster allows without an entry in ``spec.tenants``, and the entries that they need."""

import re
from collections.abc import Collection, Iterable
from typing import Final

from sluice.api.body import Body, spec_of
from sluice.api.objects import Cluster
from sluice.api.tenant import MAX_PREFIX, TENANT_NAMESPACE
from sluice.api.topic_names import RESERVED_TOPICS
from sluice.plan.text import name_items

_RESTORED_BY_VELERO: Final = "velero.io/restore-name"
_MOST_LINES: Final = 50
"""Entries that a condition prints. With more namespaces, it prints the one entry that covers them all."""
_TRY_FIRST: Final = (
    "If the cluster is in use, try the change with kubectl apply --dry-run=server first, which lists the Users that "
    "would lose access, for example to internal topics"
)


def explain_new_sharing(body: Body, old: Body | None) -> str | None:
    """The reason to refuse a MessagingCluster that newly allows namespaces without an entry, with the lines to add.

    Removing the entry of a namespace that remains allowed counts too. A restore or a standby is created from the
    manifest of an earlier cluster, so it is never refused.
    """
    metadata = body["metadata"]
    is_restore = "restoreFrom" in spec_of(body) or _RESTORED_BY_VELERO in (metadata.get("labels") or {})
    if "deletionTimestamp" in metadata or (old is None and is_restore):
        return None
    allowed, listed = _read_namespaces(body)
    was_allowed, was_listed = _read_namespaces(old or {})
    candidates = allowed | was_listed if "*" in allowed else allowed
    new = [
        name
        for name in _list_unlisted(metadata["namespace"], candidates, listed)
        if was_allowed.isdisjoint({name, "*"}) or not was_listed.isdisjoint({name, "*"})
    ]
    if not new:
        return None
    lines = "".join(f"\n    - {_format_entry(name, with_prefix=True)}" for name in new)
    # In YAML, a second key named tenants would replace the existing entries.
    remedy = "Add these lines to spec.tenants:" if listed else "Add these lines to the spec:\n  tenants:"
    return f"{_describe_risk(new)}. An entry may have either prefixes or allNames: true. {_TRY_FIRST}. {remedy}{lines}"


def describe_unlisted_namespaces(cluster: Cluster) -> str | None:
    """The message for a cluster that is shared without entries. It prints entries that keep the teams' names."""
    listed = {tenant.namespace for tenant in cluster.spec.tenants}
    names = _list_unlisted(cluster.namespace, cluster.spec.allowed_namespaces, listed)
    if not names:
        return None
    entries = [_format_entry(name, with_prefix=False) for name in (names if len(names) <= _MOST_LINES else ["*"])]
    return (
        f"{_describe_risk(names)}. Give each namespace an entry with prefixes, or keep its names by adding "
        f"{', '.join(entries)} to spec.tenants. {_TRY_FIRST}"
    )


def _read_namespaces(body: Body) -> tuple[set[str], set[str]]:
    """The namespaces in ``allowedNamespaces``, and those in ``tenants``."""
    spec = spec_of(body)
    return set(spec.get("allowedNamespaces") or ()), {tenant["namespace"] for tenant in spec.get("tenants") or ()}


def _list_unlisted(home: str, allowed: Iterable[str], listed: Collection[str]) -> list[str]:
    """The allowed namespaces without an entry. An invalid name allows nobody, and has a message of its own."""
    if "*" in listed:
        return []
    return sorted(name for name in {*allowed} - {home, *listed} if re.fullmatch(TENANT_NAMESPACE, name))


def _describe_risk(names: list[str]) -> str:
    return (
        f"spec.allowedNamespaces allows {name_items('namespace', names)} without an entry in spec.tenants, so Users "
        "there can give themselves access to every topic that is outside the tenants' prefixes"
    )


def _format_entry(namespace: str, *, with_prefix: bool) -> str:
    """An entry in YAML. Names are quoted, because a namespace may look like a number or a boolean."""
    if with_prefix and namespace != "*" and len(namespace) < MAX_PREFIX and not namespace.startswith(RESERVED_TOPICS):
        return f'{{namespace: "{namespace}", prefixes: ["{namespace}."]}}'
    return f'{{namespace: "{namespace}", allNames: true}}'
