"""The decision whether a group in Kafka is deleted with its ConsumerGroup."""

from __future__ import annotations

from collections.abc import Iterable

from sluice.api.group import GroupOrigin
from sluice.api.objects import Body, ConsumerGroup, key_of
from sluice.api.replay_rewind import RESERVED_GROUPS
from sluice.plan.group.start_positions import group_id
from sluice.plan.ownership import name_in_kafka


def group_origin(group: ConsumerGroup, cluster_id: str, *, absent: bool) -> GroupOrigin | None:
    """Whether the group was created for the object or adopted. Decided in its first scan, before start positions."""
    if group.status.group_id is not None and group.status.cluster_id in (None, cluster_id):
        return group.status.origin
    return GroupOrigin.CREATED if absent else GroupOrigin.ADOPTED


def explain_protected_group(group: ConsumerGroup, origin: GroupOrigin | None) -> str | None:
    """The reason why ``deletionPolicy: Delete`` doesn't apply to a group of this origin, or None."""
    name = group_id(group)
    if name.startswith(RESERVED_GROUPS):
        return "it belongs to Sluice itself"
    if origin is GroupOrigin.CREATED or group.spec.allow_removal_of == name:
        return None
    why = "it existed before this object" if origin else "Sluice hasn't recorded whether it existed before this object"
    return f"{why}, and spec.allowRemovalOf isn't set to {name}"


def explain_kept_group(
    group: ConsumerGroup, cluster_id: str, of_cluster: Iterable[Body], elsewhere: Iterable[Body]
) -> str | None:
    """The reason why the group stays in the Kafka with this id; None if it is deleted.

    Args:
        of_cluster: ConsumerGroups that claim the group through the same MessagingCluster, and may do so.
        elsewhere: those that claim this group id through other MessagingClusters.
    """
    if group.status.group_id != group_id(group) or group.status.cluster_id != cluster_id:
        return "this object has never managed it in the Kafka cluster that the MessagingCluster currently points to"
    same_kafka = [body for body in elsewhere if (body.get("status") or {}).get("clusterId") == cluster_id]
    for body in (*of_cluster, *same_kafka):
        if "deletionTimestamp" not in body["metadata"] and name_in_kafka(body) == group_id(group):
            return f"{key_of(body)} also refers to it"
    return explain_protected_group(group, group.status.origin)
