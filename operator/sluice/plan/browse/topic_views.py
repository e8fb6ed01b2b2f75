"""Topics with their partitions, settings and users, from Kafka's answers and from their Topics."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from sluice.api.body import Body, status_of
from sluice.api.topic_names import RESERVED_TOPICS
from sluice.plan.browse.group_views import GroupRow
from sluice.plan.browse.hold_views import HoldSummary
from sluice.plan.browse.object_views import JsonView, ObjectSummary, SourcedView, summarise_object
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.kafka_types import AclBinding, TopicDescription, TopicPartition
from sluice.plan.user.acl_coverage import acl_covers


@dataclass(frozen=True, kw_only=True)
class PartitionRow(JsonView):
    """A partition. ``end`` is the offset after its last record, and ``bytes`` the size of the leader's log."""

    partition: int
    leader: int | None
    replicas: tuple[int, ...]
    in_sync: tuple[int, ...]
    start: int | None
    end: int | None
    bytes: int | None


@dataclass(frozen=True, kw_only=True)
class TopicRow(JsonView):
    """A topic, by its name in Kafka.

    Attributes:
        in_kafka: None if Kafka didn't tell.
        offsets: from start to end, in all partitions. Commit markers, aborted and compacted records have offsets too.
        bytes: size of one replica.
        offline: number of partitions without a leader.
        holds: the RetentionHolds that keep its records, as far as the person may list them.
    """

    name: str
    object: ObjectSummary | None
    internal: bool
    in_kafka: bool | None
    partitions: int | None
    replicas: int | None
    offsets: int | None = None
    bytes: int | None = None
    offline: int | None = None
    under_replicated: int | None = None
    holds: tuple[HoldSummary, ...] = ()


@dataclass(frozen=True)
class TopicListing(SourcedView):
    """The topics of a cluster, by their names."""

    topics: tuple[TopicRow, ...]


@dataclass(frozen=True)
class SettingRow(JsonView):
    """A setting of a topic. ``own``: it is set on the topic, and not the brokers' default."""

    name: str
    value: str | None
    own: bool


@dataclass(frozen=True)
class SchemaSummary(JsonView):
    """A Topic's current schema."""

    format: str
    subject: str | None
    version: int | None
    id: int | None


@dataclass(frozen=True)
class TopicAccess(JsonView):
    """The hosts from which a principal may read and write a topic: ``*`` is any, and ``!`` marks an exception."""

    principal: str
    user: str | None
    read: tuple[str, ...]
    write: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class TopicDetails(SourcedView):
    """All about one topic. A part is None if Kafka didn't tell it."""

    topic: TopicRow
    partitions: tuple[PartitionRow, ...] | None
    settings: tuple[SettingRow, ...] | None
    schema: SchemaSummary | None
    groups: tuple[GroupRow, ...]
    access: tuple[TopicAccess, ...]


def list_partition_rows(
    topic: TopicDescription,
    ends: Mapping[TopicPartition, PartitionEnds],
    sizes: Mapping[tuple[str, int, int | None], int],
) -> tuple[PartitionRow, ...]:
    """The partitions of a topic. ``sizes`` are by topic, partition and broker."""
    rows = []
    for part in topic.partitions:
        start, end = ends.get(TopicPartition(topic.name, part.id), (None, None))
        size = sizes.get((topic.name, part.id, part.leader))
        rows.append(
            PartitionRow(
                partition=part.id,
                leader=part.leader,
                replicas=part.replicas,
                in_sync=part.isr,
                start=start,
                end=end,
                bytes=size,
            )
        )
    return tuple(rows)


def summarise_topic(
    name: str, body: Body | None, parts: tuple[PartitionRow, ...] | None, now: datetime, *, missing: bool
) -> TopicRow:
    """A topic's row. ``missing``: Kafka says that it has no such topic. A sum is None if any of its parts is."""
    owner = None if body is None else summarise_object(body, now)
    internal = name.startswith(tuple(RESERVED_TOPICS))
    if parts is None and missing:
        return TopicRow(name=name, object=owner, internal=internal, in_kafka=False, partitions=None, replicas=None)
    if parts is None:
        status = status_of(body or {})
        return TopicRow(
            name=name,
            object=owner,
            internal=internal,
            in_kafka=None,
            partitions=status.get("partitions"),
            replicas=status.get("replicas"),
        )
    counts = [part.end - part.start for part in parts if part.start is not None and part.end is not None]
    sizes = [part.bytes for part in parts if part.bytes is not None]
    return TopicRow(
        name=name,
        object=owner,
        internal=internal,
        in_kafka=True,
        partitions=len(parts),
        replicas=max((len(part.replicas) for part in parts), default=None),
        offsets=sum(counts) if len(counts) == len(parts) else None,
        bytes=sum(sizes) if len(sizes) == len(parts) else None,
        offline=sum(part.leader is None for part in parts),
        under_replicated=sum(len(part.in_sync) < len(part.replicas) for part in parts),
    )


def summarise_schema(body: Body | None) -> SchemaSummary | None:
    """The schema of a Topic, if it has one."""
    if body is None or not (spec := body["spec"].get("schema")):
        return None
    status = status_of(body).get("schema") or {}
    return SchemaSummary(
        spec["format"], status.get("subject"), status.get("version"), status.get("id", spec.get("schemaId"))
    )


def list_access(topic: str, acls: Iterable[AclBinding], users: Mapping[str, str]) -> tuple[TopicAccess, ...]:
    """The principals whose ACLs let them read or write a topic. ``users`` names the Users of principals."""
    wanted = AclBinding("Topic", topic, "Literal", "", "", "", "")
    by_principal: dict[str, list[AclBinding]] = defaultdict(list)
    for acl in acls:
        if acl_covers(acl, wanted):
            by_principal[acl.principal].append(acl)
    of_everybody = by_principal.get("User:*", [])
    rows = []
    for principal in sorted(by_principal):
        effective = by_principal[principal] + of_everybody
        read = _find_hosts(effective, "Read")
        write = _find_hosts(effective, "Write")
        rows.append(TopicAccess(principal, users.get(principal), read, write))
    # If everybody has access, a principal without access is an exception that is worth showing.
    if any(row.principal == "User:*" and (row.read or row.write) for row in rows):
        return tuple(rows)
    return tuple(row for row in rows if row.read or row.write)


def _find_hosts(acls: Sequence[AclBinding], operation: str) -> tuple[str, ...]:
    """The hosts from which ACLs allow an operation. ``*`` is followed by its exceptions, each with a ``!`` in front."""
    relevant = [acl for acl in acls if acl.operation in (operation, "All")]
    allowed = {acl.host for acl in relevant if acl.permission == "Allow"}
    denied = {acl.host for acl in relevant if acl.permission == "Deny"}
    if "*" in denied:
        return ()
    if "*" in allowed:
        return ("*", *(f"!{host}" for host in sorted(denied)))
    return tuple(sorted(allowed - denied))
