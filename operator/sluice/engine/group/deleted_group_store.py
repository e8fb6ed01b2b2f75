"""Stores each postponed deletion of a group as a ConfigMap in the cluster's namespace.

Unlike Sluice's topics, ConfigMaps need no ACLs on an external cluster. The group's namespace can't forge them there.
"""

import asyncio
import hashlib
import json
from datetime import datetime
from typing import Final, NamedTuple

from sluice.api.base import API_VERSION, GROUP
from sluice.api.body import Body
from sluice.api.objects import Cluster, ConsumerGroup, parse
from sluice.engine.group.group_offsets import GroupOffsets
from sluice.engine.runtime.reconciler import Context
from sluice.journal.group_snapshots import parse_snapshot, serialize_snapshot
from sluice.journal.rewind_positions import MARK
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import get_metadata, get_offsets
from sluice.plan.group.deleted_group import HAS_DELETED_GROUPS, INHERITED_FIELDS, DeletedGroup, has_deleted_groups
from sluice.plan.group.snapshot import OffsetMetadata, Positions, Snapshot
from sluice.plan.group.start_positions import group_id
from sluice.plan.times import format_time

_OF_CLUSTER: Final = f"{GROUP}/deleted-group-of"
"""Label with the cluster's UID, so that a ConfigMap from a backup deletes nothing in a cluster that was restored."""
_KIND: Final = "ConfigMap"


class StoredDeletion(NamedTuple):
    """A postponed deletion, and the resource version of its ConfigMap."""

    deleted: DeletedGroup
    version: str


class DeletedGroupStore:
    """The postponed deletions of one cluster. All methods raise `KubeError`."""

    def __init__(self, context: Context, cluster: Cluster) -> None:
        self._context = context
        self._kube = context.kube
        self._cluster = cluster

    async def read(self, group: str) -> StoredDeletion | None:
        """The postponed deletion of the group with this id, if there is one."""
        body = await self._kube.get("v1", _KIND, self._cluster.namespace, self._name(group))
        return None if body is None else _parse(body)

    async def read_all(self) -> list[StoredDeletion]:
        """All postponed deletions."""
        bodies = await self._kube.list("v1", _KIND, self._cluster.namespace, {_OF_CLUSTER: self._cluster.uid})
        # Parsing takes about a second for 3,000 groups, which would stall the event loop.
        return await asyncio.to_thread(lambda: [_parse(body) for body in bodies])

    async def add(self, deleted: DeletedGroup) -> None:
        """Store a deletion, in place of any earlier one of the same group."""
        cluster = self._cluster
        if not has_deleted_groups(cluster.annotations):
            patch = {"metadata": {"uid": cluster.uid, "annotations": {HAS_DELETED_GROUPS: "true"}}}
            self._context.index.put(await self._kube.patch(API_VERSION, *cluster.key, patch))
        metadata = {
            "name": self._name(group_id(deleted.group)),
            "namespace": cluster.namespace,
            "labels": {_OF_CLUSTER: cluster.uid},
            "ownerReferences": [cluster.owner_reference()],
        }
        await self._kube.apply({"apiVersion": "v1", "kind": _KIND, "metadata": metadata, "data": _serialize(deleted)})

    async def update_offsets(self, stored: StoredDeletion, offsets: Snapshot) -> None:
        """Replace the saved offsets, unless the deletion has changed since it was read."""
        patch = {"metadata": {"resourceVersion": stored.version}, "data": {"offsets": serialize_snapshot(offsets)}}
        await self._kube.patch("v1", _KIND, self._cluster.namespace, self._name(offsets.group), patch)

    async def remove(self, stored: StoredDeletion) -> None:
        """Forget a deletion, unless it has changed since it was read."""
        name = self._name(group_id(stored.deleted.group))
        await self._kube.delete("v1", _KIND, self._cluster.namespace, name, resource_version=stored.version)

    def _name(self, group: str) -> str:
        digest = hashlib.sha256(f"{self._cluster.uid} {group}".encode()).hexdigest()[:20]
        return f"{self._cluster.name}-deleted-group-{digest}"


async def read_present_offsets(admin: KafkaAdmin, group: ConsumerGroup, now: datetime) -> Snapshot:
    """The offsets that a group has in Kafka now.

    Raises:
        KafkaError: they can't be read.
    """
    name = group_id(group)
    positions: Positions
    metadata: OffsetMetadata = {}
    if group.spec.is_share:
        positions = (await GroupOffsets().read(admin, [group])).all()[name]
    else:
        committed = (await admin.each_group_position({name: None})).all()[name]
        positions, metadata = get_offsets(committed), get_metadata(committed)
    positions = {place: offset for place, offset in positions.items() if place != MARK}
    topics = (await admin.each_topic(sorted({place.topic for place in positions}))).found
    return Snapshot(
        name="",
        group=name,
        taken_at=format_time(now),
        topic_ids={topic.name: topic.id for topic in topics.values()},
        positions=positions,
        metadata={place: text for place, text in metadata.items() if place in positions},
    )


def _serialize(deleted: DeletedGroup) -> dict[str, str]:
    group = deleted.group
    status = group.status.manifest()
    metadata = {"name": group.name, "namespace": group.namespace, "uid": group.uid}
    body = {
        "kind": group.key.kind,
        "metadata": {**metadata, "creationTimestamp": format_time(group.created)},
        "spec": group.spec.manifest(),
        "status": {name: status[name] for name in (*INHERITED_FIELDS, "snapshots") if name in status},
    }
    return {
        "consumerGroup": json.dumps(body),
        "namespaceUid": deleted.namespace_uid,
        "offsets": serialize_snapshot(deleted.offsets),
        "stopsBy": format_time(deleted.stops_by),
        "until": format_time(deleted.until),
    }


def _parse(config_map: Body) -> StoredDeletion:
    data = config_map["data"]
    deleted = DeletedGroup(
        group=parse(json.loads(data["consumerGroup"]), to_stop=True),
        namespace_uid=data["namespaceUid"],
        offsets=parse_snapshot("", data["offsets"]),
        stops_by=datetime.fromisoformat(data["stopsBy"]),
        until=datetime.fromisoformat(data["until"]),
    )
    return StoredDeletion(deleted, config_map["metadata"]["resourceVersion"])
