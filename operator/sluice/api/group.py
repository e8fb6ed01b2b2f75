"""ConsumerGroup: a group's start position and lag objective; clients create the group itself."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.backpressure import NEEDS_OBJECTIVE, Backpressure, BackpressureStatus
from sluice.api.base import ClusterReference, Model, Status, Timestamp, cel, omit_default, rules
from sluice.api.choices import DeadLetterFormat, DeletionPolicy
from sluice.api.choices import StartFrom as StartFrom
from sluice.api.group_dead_letters import DeadLetters, DeadLettersStatus
from sluice.api.group_lag import Breach, LagExcess, LagReport, MembershipStatus, StuckPartition
from sluice.api.group_share import SHARE_RULES, GroupType, Share
from sluice.api.group_snapshots import SnapshotSchedule, SnapshotsStatus
from sluice.api.kind import CLUSTER_COLUMN, Kind, keep_cluster_rule, printer_column
from sluice.api.topic_names import TopicName


class GroupOrigin(StrEnum):
    """Origin of a group."""

    CREATED = "Created"
    ADOPTED = "Adopted"


class StartPosition(Model):
    """Start position of the group, set before its first member connects."""

    model_config = rules(
        cel(
            "(self.from == 'Time') == has(self.time)",
            "startPosition.time is required with from: Time, and isn't allowed with other values of from",
        ),
    )

    from_: StartFrom = Field(
        alias="from",
        default=StartFrom.EARLIEST,
        description="Where the group starts: `Earliest`, `Latest`, `Time` or `Client`. With `Client`, Sluice commits no offset, and the consumers' `auto.offset.reset` applies.",
    )
    time: Timestamp | None = Field(
        default=None,
        description="With `from: Time`: the group starts at the first record at or after this time. Include the time zone, as in `2026-11-01T00:00:00Z`.",
    )


class LagObjective(Model):
    """Maximum lag of the group."""

    model_config = rules(
        cel(
            "!has(self.targetPercent) || has(self.maxRecords) || has(self.maxSeconds)",
            "targetPercent requires a lag limit: set maxRecords or maxSeconds",
        ),
    )

    max_records: int | None = Field(
        default=None,
        ge=0,
        description="Highest allowed lag in records: the distance from the committed offset to the end, summed over all partitions.",
    )
    max_seconds: int | None = Field(
        default=None,
        ge=0,
        description="Highest allowed lag in seconds: the age of the oldest record that the group hasn't consumed, in any partition.",
    )
    target_percent: float | None = Field(
        default=None,
        ge=95,
        le=99.99,
        description="Percentage of the time, over 30 days, in which the lag must be within `maxRecords` and `maxSeconds`, such as 99.9. The rest is the group's error budget.",
    )


class ConsumerGroupSpec(Model):
    """Settings that Sluice manages for a consumer group."""

    model_config = rules(
        cel(
            "has(self.groupId) == has(oldSelf.groupId) && (!has(self.groupId) || self.groupId == oldSelf.groupId)",
            "groupId can't be changed: create another ConsumerGroup",
        ),
        NEEDS_OBJECTIVE,
        *SHARE_RULES,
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
    backpressure: Backpressure | None = Field(
        default=None, description="Slow down producers while the group is behind or a broker's disk is nearly full."
    )
    start_position: StartPosition = Field(
        default=StartPosition(),
        description="Where the group starts in partitions in which it has never had a committed offset. Sluice commits "
        "this offset while the group has no members. Offsets that expire are restored instead. Partitions that are "
        "added later start at their first record. While the group has members, their `auto.offset.reset` applies, "
        "which a User's Secret sets to `earliest`.",
    )
    snapshots: SnapshotSchedule | None = Field(
        default=None,
        description="Keep a history of the committed offsets, to which you can rewind the group. Sluice restores expired offsets even without it.",
    )
    deletion_policy: DeletionPolicy = Field(
        default=DeletionPolicy.RETAIN,
        json_schema_extra=omit_default(),
        description="What happens to the group in Kafka, with its offsets and snapshots, when this object is deleted.",
    )
    allow_removal_of: str | None = Field(
        default=None,
        min_length=1,
        max_length=1000,
        description="Confirms the deletion of a group that existed before this object (see `status.origin`). Set it to the group's id. The group is then deleted with the object if `deletionPolicy` is `Delete`.",
    )
    lag_objective: LagObjective | None = Field(
        default=None, description="The maximum lag that is acceptable for the group."
    )
    type: GroupType | None = Field(
        default=None,
        description="`Share`: a share group, whose members consume a topic as a queue (Kafka 4.2 or later). Default: "
        "`Consumer`, for all other groups.",
    )
    share: Share | None = Field(default=None, description="With `type: Share`: settings of the group in Kafka.")
    dead_letters: DeadLetters | None = Field(default=None, description="The group's dead-letter topic, and its limits.")

    @property
    def is_share(self) -> bool:
        """Whether it is a share group."""
        return self.type is GroupType.SHARE

    @property
    def dead_letter_format(self) -> DeadLetterFormat | None:
        """Format of the group's dead letters, if it is known."""
        if self.dead_letters is None:
            return None
        return DeadLetterFormat.SHARE_GROUP if self.is_share else self.dead_letters.format


class Notice(Model):
    """Something that happened to the group's positions."""

    reason: str = Field(description="Reason of the Event that reported the problem.")
    at: Timestamp = Field(description="When Sluice last detected the problem.")
    message: str = Field(description="What happened, and what to do.")
    loss: bool = Field(
        description="Whether the group may skip or repeat records because of the problem. If so, the `OffsetsKept` "
        "condition is `False`."
    )
    records: int | None = Field(
        default=None,
        description="With `PositionOutOfRange`: the maximum number of records that were deleted before the group read them.",
    )


class ConsumerGroupStatus(Status):
    """Observed state of the group, without its ever-changing numbers (those are metrics)."""

    group_id: str | None = Field(default=None, description="Group id in Kafka.")
    cluster_id: str | None = Field(default=None, description="Cluster id of the Kafka cluster that stores the group.")
    backpressure: BackpressureStatus | None = Field(
        default=None, description="The Users that the group may slow, and their current limits."
    )
    origin: GroupOrigin | None = Field(
        default=None,
        description="`Created`: the group didn't exist before this object. `Adopted`: the group existed already. Missing if an earlier release of Sluice saw the object first.",
    )
    snapshots: SnapshotsStatus | None = Field(default=None, description="Snapshots of the committed offsets.")
    notices: list[Notice] = Field(
        default_factory=list,
        description="Warnings about the group's offsets from the last day: the latest one for each reason.",
    )
    membership: MembershipStatus | None = Field(
        default=None, description="State and members of the group. It changes at most once a minute."
    )
    stuck: list[StuckPartition] = Field(
        default_factory=list,
        description="The first 20 partitions in which the group commits no offsets although records are arriving.",
    )
    lag_excesses: list[LagExcess] = Field(
        default_factory=list,
        description="The limits that the `LagWithinObjective` condition reports. An entry is updated only when the lag has doubled or halved, or another partition is twice as far behind.",
    )
    breaches: list[Breach] = Field(
        default_factory=list,
        description="With `lagObjective.targetPercent`: the periods of the last 30 days in which the lag was above the objective.",
    )
    lag_report: LagReport | None = Field(
        default=None, description="Lag in each partition. Present only while `kubectl sluice group show` requests it."
    )
    dead_letters: DeadLettersStatus | None = Field(default=None, description="State of the dead-letter topic.")
    share_settings: list[str] | None = Field(
        default=None,
        description="Settings of the share group that Sluice has set in Kafka. If you remove a field from the spec, Sluice removes its setting from Kafka.",
    )
    topic_ids: dict[str, str] = Field(
        default_factory=dict,
        description="Topics that the group has started to consume, with their Kafka ids. A recreated topic has a new id, "
        "and the group consumes it from its first record.",
    )
    observed_start_time: Timestamp | None = Field(
        default=None, description="Last value of `spec.startPosition.time`. Only a new time replaces lost offsets."
    )
    unstarted_topic_ids: dict[str, str] = Field(
        default_factory=dict, description="Kafka's ids of the topics in which the group doesn't have an offset yet."
    )
    partitions: dict[str, int] = Field(
        default_factory=dict,
        description="Number of partitions that the group has started to consume, by topic. A partition that is added "
        "later is read from its first record, and is counted once the group has an offset in it.",
    )


CONSUMER_GROUP: Final = Kind(
    "ConsumerGroup",
    "consumergroups",
    "scg",
    ConsumerGroupSpec,
    ConsumerGroupStatus,
    noun="group",
    name_field="groupId",
    kept_event="GroupKept",
    columns=(
        CLUSTER_COLUMN,
        printer_column(
            "Lag",
            '.status.conditions[?(@.type=="LagWithinObjective")].reason',
            text="Whether the lag is within its objective",
        ),
        printer_column("Group", ".status.groupId", wide=True),
    ),
    last_columns=(
        printer_column(
            "Stuck",
            '.status.conditions[?(@.type=="Stuck")].status',
            text="True while the group is stuck in a partition",
        ),
        printer_column(
            "Dead-Letters",
            '.status.conditions[?(@.type=="DeadLettersWithinLimit")].reason',
            text="Whether the waiting dead letters are within their limits",
        ),
    ),
    object_rules=(keep_cluster_rule("ConsumerGroup", "groupId", "origin"),),
)
