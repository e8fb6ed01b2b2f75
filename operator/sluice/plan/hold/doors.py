"""Kubernetes objects that may not be deleted while topics are held."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from sluice.api.objects import Key, clusters_of, key_of


def closed(holds: Iterable[Mapping[str, Any]]) -> dict[Key, Key]:
    """MessagingClusters and namespaces that may not be deleted, each with a hold that would end or break by it.

    Namespaces are those of clusters with held topics, and those of the holds.
    """
    by_cluster: dict[Key, Key] = {}
    for body in sorted(holds, key=key_of):
        if not (body.get("status") or {}).get("topics"):
            continue
        hold = key_of(body)
        for cluster in clusters_of(body):
            by_cluster.setdefault(cluster, hold)
            by_cluster.setdefault(Key("Namespace", "", cluster.namespace), hold)
        by_cluster.setdefault(Key("Namespace", "", hold.namespace), hold)
    return by_cluster


def refusals(things: Mapping[Key, Key]) -> dict[Key, str]:
    """The message for whoever deletes one of the things."""
    return {
        thing: f"{_name(thing)} can't be deleted, because {hold} keeps the records of topics. Release it first: "
        f"kubectl sluice hold release {hold.name} -n {hold.namespace}"
        for thing, hold in things.items()
    }


def _name(thing: Key) -> str:
    return str(thing) if thing.namespace else f"{thing.kind} {thing.name}"
