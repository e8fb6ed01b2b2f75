"""The frozen plan of a Copy or a Redrive: which offsets of which partitions, and where they go."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model, Timestamp
from sluice.api.replay_redrive import Destination

Place = tuple[str, int]
"""A partition of a plan: its topic, which is empty where there is only one, and its number."""


class TopicPlan(Model):
    """Plan for one of several topics."""

    source: str = Field(description="The topic that is read.")
    source_id: str = Field(description="Kafka's id of it.")
    target: str = Field(description="The topic that its records go to.")
    target_id: str = Field(description="Kafka's id of it.")
    offsets: int = Field(description="Offsets in its range. There are at most as many records.")
    schema_hash: str | None = Field(default=None, description="With `validation`: hash of the target's schema.")
    source_schema_hash: str | None = Field(
        default=None,
        description="Hash of the Avro schema by which its values are read. Only with `select.value` or `skipPresent` by `Field`.",
    )
    target_schema_hash: str | None = Field(
        default=None,
        description="With `skipPresent` by `Field`: hash of the Avro schema that the target's values are read by.",
    )
    target_partitions: int | None = Field(
        default=None,
        description="With `target.partitioning: ByKey`: number of the target's partitions over which keys are distributed.",
    )
    residency: list[str] | None = Field(
        default=None, description="Regions in which its records must stay, as set in the source's Topic."
    )


class PartitionRange(Model):
    """The frozen range of one partition."""

    topic: str | None = Field(default=None, description="Topic of the partition, if the replay has several (`topics`).")
    partition: int = Field(description="Partition.")
    start: int = Field(description="First offset.")
    end: int = Field(description="First offset that isn't replayed.")
    shard: int = Field(description="Worker that copies this partition, unless `sharing` names another.")
    from_time: Timestamp | None = Field(
        default=None,
        description="Records before this time are left out. Set only if partitions have different times.",
    )
    to_time: Timestamp | None = Field(
        default=None,
        description="Records at or after this time are left out. Set only if partitions have different times.",
    )
    unread_from: int | None = Field(
        default=None,
        description="With an end by time: the replay reads nothing from this offset on, because all records that Sluice looked at there are later. Not set if no record of the range can come after `end`. To read the whole partition, set `source.range.readToEnd`.",
    )

    @property
    def place(self) -> Place:
        """The key of this partition's position."""
        return self.topic or "", self.partition


class Sharing(Model):
    """Assignment of partitions to workers after `spec.parallelism` was changed midway."""

    epoch: int = Field(
        description="How often partitions were reassigned to workers. Results of workers with an earlier assignment "
        "don't count."
    )
    parallelism: int = Field(description="`spec.parallelism` of this assignment.")
    shards: list[int] = Field(description="Worker of each partition, in the order of `partitions`.")
    left: list[int] = Field(
        default_factory=list,
        description="Offsets that each worker had left to copy then. `pace` is divided among the workers in this proportion.",
    )
    producers: int = Field(
        default=0,
        description="Highest number of workers so far. Each of them may have left a transaction open.",
    )


class ReplayPlan(Model):
    """The frozen plan: the boundary between historical and live data."""

    hash: str = Field(description="Hash of this plan.")
    planned_at: Timestamp = Field(description="When the range was frozen.")
    source_topic_id: str = Field(description="Kafka's id of the source topic; empty with `topics`.")
    target_topic_id: str = Field(description="Kafka's id of the target topic; empty with `topics` and `destinations`.")
    topics: list[TopicPlan] | None = Field(default=None, description="With several `source.topics`: each of them.")
    destinations: list[Destination] | None = Field(
        default=None, description="With `mode: Redrive`: where the dead letters of each topic go."
    )
    from_time: Timestamp | None = Field(default=None, description="Records before this time are left out.")
    to_time: Timestamp | None = Field(default=None, description="Records at or after this time are left out.")
    schema_hash: str | None = Field(
        default=None,
        description="With `validation`: hash of the target's schema, which is frozen with the plan; of a Redrive: of the schemas of all its targets.",
    )
    source_schema_hash: str | None = Field(
        default=None,
        description="Hash of the Avro schema by which values are read. It is frozen with the plan. Only with `select.value` or `skipPresent` by `Field`, and if the source's Topic says that values are Avro.",
    )
    target_schema_hash: str | None = Field(
        default=None,
        description="With `skipPresent` by `Field`: hash of the schema by which the target's values are read.",
    )
    dead_letter_topic_id: str | None = Field(
        default=None, description="With `onInvalid: DeadLetter`: Kafka's id of the dead-letter topic."
    )
    offsets: int = Field(description="Offsets in the range. There are at most as many records.")
    partitions: list[PartitionRange] = Field(default_factory=list, description="Range by partition.")
    sharing: Sharing | None = Field(
        default=None,
        description="Assignment of partitions to workers, if `spec.parallelism` was changed during the replay. The hash doesn't cover it.",
    )
    residency: list[str] | None = Field(
        default=None, description="Regions in which the records must stay, as set in the sources' Topics."
    )
    target_partitions: int | None = Field(
        default=None,
        description="With `target.partitioning: ByKey`: number of the target's partitions over which keys are distributed.",
    )
    warnings: list[str] = Field(default_factory=list, description="What to know before the replay runs.")

    @property
    def epoch(self) -> int:
        """Number of times that partitions were reassigned to workers."""
        return self.sharing.epoch if self.sharing else 0

    @property
    def shards(self) -> dict[Place, int]:
        """Worker of each partition, as currently assigned."""
        now = self.sharing.shards if self.sharing else [p.shard for p in self.partitions]
        return {p.place: shard for p, shard in zip(self.partitions, now, strict=True)}
