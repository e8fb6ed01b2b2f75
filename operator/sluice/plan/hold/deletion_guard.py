"""Kubernetes objects that may not be deleted because of held topics, ``deletionProtection`` or retained volumes."""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.choices import DeletionPolicy
from sluice.api.objects import Key, clusters_of, key_of
from sluice.manifests import labels

POLICY: Final = Key("RetentionHold", "", "")
"""A queue key that no object has. It only makes the reconciler of holds rewrite the admission policy."""


def protection_of(cluster: Mapping[str, Any] | None) -> tuple[object, ...]:
    """The facts about a MessagingCluster that the admission policy depends on."""
    body = cluster or {}
    spec = spec_of(body)
    return spec.get("deletionProtection"), spec.get("deletionPolicy"), status_of(body).get("clusterId")


def find_protected(clusters: Iterable[Mapping[str, Any]]) -> dict[Key, str]:
    """MessagingClusters with ``deletionProtection`` and their namespaces, each with the refusal of its deletion."""
    active = (body for body in clusters if "deletionTimestamp" not in body["metadata"])
    keys = sorted(key_of(body) for body in active if spec_of(body).get("deletionProtection"))
    return {
        thing: f"{_name(thing)} can't be deleted, because {key} has spec.deletionProtection. Set it to false first"
        for key in keys
        for thing in (key, Key("Namespace", "", key.namespace))
    }


def find_retaining(claims: Iterable[Mapping[str, Any]], clusters: Iterable[Mapping[str, Any]]) -> dict[Key, str]:
    """Namespaces with volumes of Kafka nodes that no ``deletionPolicy: Delete`` gives up, each with the refusal."""
    by_key = {key_of(body): body for body in clusters}
    refusals: dict[Key, str] = {}
    for claim in sorted(claims, key=key_of):
        meta = claim["metadata"]
        if "deletionTimestamp" in meta or not spec_of(claim).get("volumeName"):
            continue
        key = Key("MessagingCluster", meta["namespace"], meta["labels"][labels.CLUSTER])
        cluster = by_key.get(key)
        if cluster is None or not _is_volume_of(claim, cluster):
            way = f"run: kubectl -n {key.namespace} delete pvc -l {labels.CLUSTER}={key.name} --wait=false"
        elif spec_of(cluster).get("deletionPolicy") != DeletionPolicy.DELETE:
            way = "set its spec.deletionPolicy to Delete"
        else:
            continue
        refusals.setdefault(
            Key("Namespace", "", key.namespace),
            f"Namespace {key.namespace} can't be deleted, because it contains retained volumes of {key}. To delete "
            f"them with all records, first {way}",
        )
    return refusals


def _is_volume_of(claim: Mapping[str, Any], cluster: Mapping[str, Any]) -> bool:
    """Whether a claim belongs to this MessagingCluster, and not to an earlier one of the same name."""
    data_of = (claim["metadata"].get("annotations") or {}).get(labels.CLUSTER_ID_ANNOTATION)
    cluster_id = status_of(cluster).get("clusterId")
    return "external" not in spec_of(cluster) and (not data_of or not cluster_id or data_of == cluster_id)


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
