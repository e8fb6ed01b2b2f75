"""ConsumerGroup: a group's start position and lag objective; clients create the group itself."""

from __future__ import annotations

from enum import StrEnum

from pydantic import Field

from sluice.api.base import ClusterReference, Model, Status, Timestamp, cel, rules
from sluice.api.topic import TopicName


class StartFrom(StrEnum):
    """Start position of a group without committed offsets."""

    EARLIEST = "Earliest"
    LATEST = "Latest"
    TIME = "Time"
    CLIENT = "Client"


class StartPosition(Model):
    """Start position of the group, set before its first member connects."""

    model_config = rules(
        cel("(self.from == 'Time') == has(self.time)", "time is needed with from: Time, and not allowed otherwise"),
    )

    from_: StartFrom = Field(
        alias="from",
        default=StartFrom.EARLIEST,
        description="Earliest, Latest, Time or Client. With `Client`, no offset is committed, and the members' `auto.offset.reset` decides.",
    )
    time: Timestamp | None = Field(
        default=None, description="With `from: Time`: the first record at or after this time."
    )


class LagObjective(Model):
    """Maximum lag of the group."""

    max_records: int | None = Field(
        default=None, ge=0, description="Records between the committed offsets and the ends of all partitions."
    )
    max_seconds: int | None = Field(
        default=None, ge=0, description="Age of the oldest record not yet consumed, in seconds, in the worst partition."
    )


class ConsumerGroupSpec(Model):
    """Settings that Sluice manages for a consumer group."""

    model_config = rules(
        cel("self.clusterRef == oldSelf.clusterRef", "clusterRef can't be changed: create another ConsumerGroup"),
        cel(
            "has(self.groupId) == has(oldSelf.groupId) && (!has(self.groupId) || self.groupId == oldSelf.groupId)",
            "groupId can't be changed: create another ConsumerGroup",
        ),
    )

    cluster_ref: ClusterReference = Field(description="The cluster that the group consumes from.")
    group_id: str | None = Field(
        default=None, min_length=1, max_length=1000, description="Group id. Default: the object's name."
    )
    topics: list[TopicName] = Field(
        min_length=1,
        max_length=1000,
        description="Names in Kafka of the topics that the group consumes.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    start_position: StartPosition = Field(
        default=StartPosition(),
        description="Position that Sluice commits in each partition without a committed offset, while the group has no members. So no client's `auto.offset.reset` decides. It applies again where committed offsets have expired. Partitions that are added to a topic later always start at their first record.",
    )
    lag_objective: LagObjective | None = Field(default=None, description="How far behind the group may be.")


class ConsumerGroupStatus(Status):
    """Observed state of the group, without its ever-changing numbers (those are metrics)."""

    group_id: str | None = Field(default=None, description="Group id in Kafka.")
    cluster_id: str | None = Field(default=None, description="Cluster id of the Kafka that has the group.")
    topic_ids: dict[str, str] = Field(
        default_factory=dict,
        description="Topics in which the group has started, with their Kafka ids. A topic that was created again has another id, and the group consumes it from its first record.",
    )
    partitions: dict[str, int] = Field(
        default_factory=dict,
        description="Number of partitions in which the group has started, by topic. The group consumes partitions that are added later from their first record on.",
    )
