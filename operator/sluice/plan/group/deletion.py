"""The decision whether a group in Kafka is deleted with its ConsumerGroup."""

from collections.abc import Iterable
from datetime import datetime
from typing import Final

from sluice.api.body import Body, status_of
from sluice.api.group import GroupOrigin
from sluice.api.objects import ConsumerGroup, key_of
from sluice.api.replay_rewind import RESERVED_GROUPS
from sluice.plan.group.start_positions import group_id
from sluice.plan.late_requests import REQUEST_LIMIT_TEXT
from sluice.plan.ownership import name_in_kafka
from sluice.plan.times import format_time

DELETION_EXPIRED: Final = (
    f"Sluice couldn't delete it within {REQUEST_LIMIT_TEXT} after the ConsumerGroup was deleted, and it may still be "
    "in use"
)


def describe_active_group(name: str, deadline: datetime) -> str:
    """The message of a deleted ConsumerGroup that waits for the group's members to leave."""
    return (
        f"group {name} can't be deleted from Kafka while it has members. Sluice deletes the group if its consumers "
        f"stop before {format_time(deadline)}, and otherwise keeps it. Applying the ConsumerGroup again doesn't cancel "
        "the deletion. To cancel it, set deletionPolicy: Retain"
    )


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
    same_kafka = [body for body in elsewhere if status_of(body).get("clusterId") == cluster_id]
    for body in (*of_cluster, *same_kafka):
        if "deletionTimestamp" not in body["metadata"] and name_in_kafka(body) == group_id(group):
            return f"{key_of(body)} also refers to it"
    return explain_protected_group(group, group.status.origin)
