"""Recognizes the Kubernetes objects of Strimzi, which Sluice never changes, adopts or deletes."""

from collections.abc import Mapping
from typing import Any, Final

POD_SELECTOR_LABEL: Final = "strimzi.io/name"
"""The label by which Strimzi's Services, NetworkPolicies and PodDisruptionBudgets select pods, among others."""
_CLUSTER_LABEL: Final = "strimzi.io/cluster"
_API_GROUPS: Final = ("kafka.strimzi.io/", "core.strimzi.io/")


def belongs_to_strimzi(body: Mapping[str, Any]) -> bool:
    """Whether an object has Strimzi's label, or one of Strimzi's objects as its owner."""
    meta = body["metadata"]
    if _CLUSTER_LABEL in (meta.get("labels") or {}):
        return True
    owners = meta.get("ownerReferences") or ()
    return any(owner.get("apiVersion", "").startswith(_API_GROUPS) for owner in owners)
