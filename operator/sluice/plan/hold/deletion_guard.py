"""Kubernetes objects that may not be deleted while topics are held, or while a cluster has ``deletionProtection``."""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.objects import Key, clusters_of, key_of

POLICY: Final = Key("RetentionHold", "", "")
"""A queue key that no object has. It only makes the reconciler of holds rewrite the admission policy."""


def protection_of(body: Mapping[str, Any] | None) -> bool | None:
    """``spec.deletionProtection`` of a cluster; None if it isn't set."""
    value: bool | None = spec_of(body or {}).get("deletionProtection")
    return value


def find_protected(clusters: Iterable[Mapping[str, Any]]) -> dict[Key, str]:
    """MessagingClusters with ``deletionProtection`` and their namespaces, each with the refusal of its deletion."""
    active = (body for body in clusters if "deletionTimestamp" not in body["metadata"])
    keys = sorted(key_of(body) for body in active if protection_of(body))
    return {
        thing: f"{_name(thing)} can't be deleted, because {key} has spec.deletionProtection. Set it to false first"
        for key in keys
        for thing in (key, Key("Namespace", "", key.namespace))
    }


def find_hold_protected(holds: Iterable[Mapping[str, Any]]) -> dict[Key, str]:
    """MessagingClusters and namespaces whose deletion would end or break a hold, each with the refusal.

    Namespaces are those of clusters with held topics, and those of the holds.
    """
    by_cluster: dict[Key, Key] = {}
    for body in sorted(holds, key=key_of):
        if not status_of(body).get("topics"):
            continue
        hold = key_of(body)
        for cluster in clusters_of(body):
            by_cluster.setdefault(cluster, hold)
            by_cluster.setdefault(Key("Namespace", "", cluster.namespace), hold)
        by_cluster.setdefault(Key("Namespace", "", hold.namespace), hold)
    return {
        thing: f"{_name(thing)} can't be deleted, because {hold} keeps the records of topics. Release it first: "
        f"kubectl sluice hold release {hold.name} -n {hold.namespace} --reason WHY"
        for thing, hold in by_cluster.items()
    }


def _name(thing: Key) -> str:
    return str(thing) if thing.namespace else f"{thing.kind} {thing.name}"
