"""A group that stays in Kafka for a day after Argo CD has pruned its ConsumerGroup, because the object may return."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import GROUP
from sluice.api.body import Body, annotations_of
from sluice.api.objects import ConsumerGroup, Key, key_of
from sluice.plan.group.snapshot import Positions, Snapshot
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.late_requests import REQUEST_LIMIT_TEXT
from sluice.plan.times import format_time

HAS_DELETED_GROUPS: Final = f"{GROUP}/has-deleted-groups"
"""On a MessagingCluster: Sluice has postponed the deletion of a group. For other clusters, it doesn't look for any."""
INHERITED_FIELDS: Final = ("groupId", "clusterId", "origin", "topicIds", "unstartedTopicIds", "partitions")
"""The status fields that a returning ConsumerGroup gets, so that its group counts as neither adopted nor new."""
IN_USE: Final = f"it was still in use {REQUEST_LIMIT_TEXT} after its ConsumerGroup was deleted"
_SWEEP_PREFIX: Final = "deleted-groups:"
_FOLLOW_EVERY: Final = timedelta(minutes=1)


@dataclass(frozen=True, kw_only=True)
class DeletedGroup:
    """A postponed deletion.

    Attributes:
        group: the ConsumerGroup as it was when it was deleted.
        namespace_uid: the UID of its namespace. A later namespace of the same name isn't the same owner.
        offsets: its committed offsets. They may be about to expire, and no commit delays that for a classic group.
        stops_by: the time until which its consumers may still commit, as they do while they shut down.
        until: the time at which the group is deleted.
    """

    group: ConsumerGroup
    namespace_uid: str
    offsets: Snapshot
    stops_by: datetime
    until: datetime

    def has_moved(self, committed: Positions) -> bool:
        """Whether somebody has committed other offsets. Offsets that have vanished don't count."""
        return any(self.offsets.positions.get(place) != offset for place, offset in committed.items())

    def list_expired(self, committed: Positions, topics: Mapping[str, TopicDescription]) -> Positions:
        """The saved offsets that the group no longer has, in those of ``topics`` that weren't created again."""
        same = {name for name, topic in topics.items() if self.offsets.topic_ids.get(name) == topic.id}
        saved = self.offsets.positions
        return {place: saved[place] for place in saved if place not in committed and place.topic in same}

    def count_seconds_to_check(self, now: datetime) -> float:
        """The time until the group's offsets have to be saved again, or until the group is deleted."""
        return (_FOLLOW_EVERY if now + _FOLLOW_EVERY <= self.stops_by else self.until - now).total_seconds()


def has_deleted_groups(annotations: Mapping[str, str]) -> bool:
    """Whether the MessagingCluster with these annotations may have postponed deletions."""
    return HAS_DELETED_GROUPS in annotations


def sweep_key(cluster: Key) -> Key:
    """The key in the work queue for a cluster's postponed deletions. No object can have this name."""
    return Key("ConsumerGroup", cluster.namespace, f"{_SWEEP_PREFIX}{cluster.name}")


def list_sweep_keys(clusters: Iterable[Body]) -> list[Key]:
    """The `sweep_key` of each of these MessagingClusters that needs one."""
    return [sweep_key(key_of(body)) for body in clusters if has_deleted_groups(annotations_of(body))]


def find_swept_cluster(key: Key) -> Key | None:
    """The cluster of a `sweep_key`; None for the key of an object."""
    if not key.name.startswith(_SWEEP_PREFIX):
        return None
    return Key("MessagingCluster", key.namespace, key.name.removeprefix(_SWEEP_PREFIX))


def describe_postponed_deletion(name: str, until: datetime) -> str:
    """The message for a group that stays in Kafka for now."""
    return (
        f"group {name} is kept in Kafka until {format_time(until)}, because Argo CD may be moving its ConsumerGroup. "
        "To undo the deletion, apply the ConsumerGroup again before that time"
    )
