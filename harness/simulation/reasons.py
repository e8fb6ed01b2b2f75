"""Checks the reason of an object's ``Ready`` condition against the objects that are stored in Kubernetes."""

import re

from sluice.api.objects import Key

_OWNER = re.compile(r"belongs to (\w+) ([\w.-]+)/([\w.-]+), which claimed it first")


def allows_namespace(cluster, namespace):
    """Whether objects of the namespace may refer to this stored MessagingCluster."""
    return bool({namespace, "*"} & {cluster["metadata"]["namespace"], *cluster["spec"].get("allowedNamespaces", ())})


def contradict_reason(simulation, body, ready):
    """The fact that contradicts the reason of the object's ``Ready`` condition; None if there is none.

    Call it only after the operator has had time to see the latest change.
    """
    metadata, reason, message = body["metadata"], ready.get("reason"), ready.get("message", "")
    clusters = [simulation.get(key) for key in _list_named_clusters(body)]
    if reason == "Paused" and "sluice.dev/paused" not in metadata.get("annotations", {}):
        return "it has no annotation that pauses it"
    if reason == "Conflict" and (owner := _OWNER.search(message)) and not simulation.get(Key(*owner.groups())):
        return "the owner that it names doesn't exist"
    if not clusters or None in clusters or _has_ended(body):
        return None
    if reason == "ClusterNotFound":
        return "each cluster that its spec names exists"
    is_allowed = all(allows_namespace(cluster, metadata["namespace"]) for cluster in clusters)
    if reason == "ClusterRefusesNamespace" and "allowedNamespaces" in message and is_allowed:
        return "each cluster that its spec names allows its namespace"
    if reason == "OutsideTenant" and not any(cluster["spec"].get("tenants") for cluster in clusters):
        return "its cluster has no tenants"
    if reason == "ReadOnly" and not any(cluster["spec"].get("external", {}).get("readOnly") for cluster in clusters):
        return "its cluster isn't read-only"
    return None


def _list_named_clusters(body):
    spec, namespace = body["spec"], body["metadata"]["namespace"]
    references = filter(None, (spec.get("clusterRef"), spec.get("target", {}).get("clusterRef")))
    return [Key("MessagingCluster", one.get("namespace", namespace), one["name"]) for one in references]


def _has_ended(body):
    """An object that has ended keeps the reason that was true at that time."""
    conditions = body.get("status", {}).get("conditions", ())
    return any(one["type"] in ("Complete", "Failed") and one["status"] == "True" for one in conditions)
