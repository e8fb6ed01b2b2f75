"""Settings and outcome of a ReplayJob of mode Rewind, which moves a group's positions."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, Timestamp, cel, omit_default, pattern_message, rules
from sluice.api.choices import OnExpired
from sluice.api.group_snapshots import SnapshotAt
from sluice.api.topic_names import NOT_A_TOPIC_NAME, TOPIC_NAME

RESERVED_GROUPS: Final = "sluice-"
"""Prefix of Sluice's own groups. Moving the positions of a copy would duplicate records."""
SHOWN: Final = 100
"""Positions that a status shows at most."""


class Edge(StrEnum):
    """Named place in every partition."""

    EARLIEST = "Earliest"
    LATEST = "Latest"


class RewindTo(Model):
    """The offset to move the group to. If it doesn't exist in a partition, the nearest existing offset is used."""

    model_config = rules(
        cel(
            "[has(self.offset), has(self.time), has(self.at), has(self.shift), has(self.snapshot), has(self.snapshotAt)]"
            ".filter(x, x).size() == 1",
            "set exactly one of offset, time, at, shift, snapshot and snapshotAt",
        ),
    )

    offset: int | None = Field(default=None, ge=0, description="Offset to move to, in every partition.")
    time: Timestamp | None = Field(
        default=None,
        description=(
            "Moves to the first record with a timestamp at or after this time, or to the end of the partition if there "
            "is no such record."
        ),
    )
    at: Edge | None = Field(
        default=None,
        description=(
            "`Earliest` is the oldest record that is still in the partition. `Latest` is the last stable offset."
        ),
    )
    shift: int | None = Field(
        default=None,
        description=(
            "Number of offsets to move by in each partition. A positive number moves forward, and a negative number "
            "moves back."
        ),
    )
    snapshot: str | None = Field(
        default=None,
        min_length=1,
        max_length=320,
        description=(
            "Moves to the offsets in a snapshot in this namespace. `kubectl sluice group snapshots` lists the "
            "snapshots."
        ),
    )
    snapshot_at: SnapshotAt | None = Field(
        default=None,
        description=(
            "Moves to the offsets that the group had at a given time, taken from its newest snapshot at or before that "
            "time."
        ),
    )


class RewindTopic(Model):
    """Partitions of one topic."""

    topic: str = Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"topic {NOT_A_TOPIC_NAME}"),
        description="Name of the topic in Kafka.",
    )
    partitions: list[Annotated[int, Field(ge=0)]] = Field(
        default_factory=list,
        max_length=1000,
        description="Partitions to move. Default: all partitions in which the group has a committed offset.",
    )


class Rewind(Model):
    """Moves the committed offsets of a consumer group. The group must have no members."""

    model_config = rules(
        cel(
            f"!self.group.startsWith('{RESERVED_GROUPS}')",
            "group can't start with sluice-: such groups are reserved for Sluice; choose another group",
        ),
        cel(
            "!has(self.onExpired) || has(self.to.snapshot) || has(self.to.snapshotAt)",
            "onExpired applies only if to.snapshot or to.snapshotAt is set: remove onExpired",
        ),
        cel(
            "!has(self.onlyForward) || !self.onlyForward || !has(self.onlyBack) || !self.onlyBack",
            "onlyBack and onlyForward are both true, so no offset could be moved: remove one of them",
        ),
    )

    group: str = Field(min_length=1, max_length=1000, description="The consumer group's id in Kafka.")
    topics: list[RewindTopic] = Field(
        default_factory=list,
        max_length=100,
        description="Topics whose committed offsets are moved. Default: all topics in which the group has committed offsets.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["topic"]},
    )
    to: RewindTo = Field(description="Where the group's committed offsets are moved to.")
    only_back: bool = Field(
        default=False,
        json_schema_extra=omit_default(),
        description=(
            "If true, offsets are only moved back, so that the group skips no records. An offset that would have to "
            "move forward isn't changed. This is implied unless `to` is `Latest`, a positive `shift` or a snapshot, or "
            "`accept` contains `RecordsSkipped`."
        ),
    )
    only_forward: bool = Field(
        default=False,
        json_schema_extra=omit_default(),
        description=(
            "If true, offsets are only moved forward, so that the group reads no record again. An offset that has "
            "already passed the requested position isn't changed. An undo still moves the group back. This is "
            "implied if `to` is `Latest` or a positive `shift`."
        ),
    )
    on_expired: OnExpired | None = Field(
        default=None,
        description=(
            "With `to.snapshot` or `to.snapshotAt`: what happens if Kafka has deleted the records at the snapshot's "
            "offsets. `Fail` refuses the Rewind. `Skip` moves the group to the oldest remaining records. The default "
            "is `Skip` if `to.snapshot` refers to a snapshot that was taken for a Rewind or a deletion window, and "
            "otherwise `Fail`."
        ),
    )
    wait_for_inactive_seconds: int = Field(
        default=0,
        ge=0,
        le=604_800,
        description=(
            "How many seconds to wait for all members to leave the group. With 0, the Rewind is refused immediately if "
            "the group has members."
        ),
    )


class RewoundPosition(Model):
    """The old and new committed offset of one partition."""

    topic: str = Field(description="Topic.")
    partition: int = Field(description="Partition.")
    from_: int | None = Field(
        alias="from", default=None, description="Committed offset before the Rewind; missing if there was none."
    )
    to: int = Field(description="Committed offset after the Rewind.")
    target: int | None = Field(
        default=None,
        description=(
            "With `inAdvance`, the offset that an approval covers. It differs from `to` if the Rewind's direction "
            "prevents the move."
        ),
    )
    next_record: int | None = Field(
        default=None,
        description=(
            "In a dry run that moves only this partition forward, the offset of the first committed record at or after "
            "`from`. Missing if Sluice couldn't read the record."
        ),
    )


class RewindStatus(Model):
    """The plan of a Rewind, with its totals and largest moves. The complete plan is stored in the ledger topic."""

    hash: str = Field(description="Hash of this plan.")
    planned_at: Timestamp = Field(description="When the plan was made.")
    in_advance: bool | None = Field(
        default=None,
        description=(
            "True if the plan can be approved while the group's consumers are running. The approval covers each "
            "partition's `target`, and at most the skip in this plan. `positions` then includes partitions that "
            "currently need no change. The field is removed when the Rewind completes."
        ),
    )
    snapshot: str | None = Field(
        default=None,
        description="Name of the snapshot that contains all of the group's offsets from before the Rewind.",
    )
    moved: int = Field(
        description="Number of partitions in which the group is moved. Its other partitions need no change."
    )
    backward: int = Field(
        description="Total number of offsets by which the group moves back. It consumes those records again."
    )
    forward: int = Field(
        description="Total number of offsets by which the group moves forward. It skips those records."
    )
    skipped: int | None = Field(
        default=None,
        description=(
            "How many of the offsets in `forward` still exist in Kafka. The group skips at most this many records."
        ),
    )
    topic_ids: dict[str, str] | None = Field(default=None, description="Kafka's id of each topic in the plan, by name.")
    positions: list[RewoundPosition] = Field(
        default_factory=list,
        description=(
            "The old and new offset of each partition that is moved. With more than 100 partitions, only the largest "
            "moves are listed, and moves forward take precedence."
        ),
    )
    warnings: list[str] = Field(
        default_factory=list, description="Warnings to read before the group is moved, the most serious first."
    )
    warning_codes: list[str] | None = Field(
        default=None,
        description=(
            "The code of each entry of `warnings`, in the same order, such as `StartDeleted`. Use the codes in "
            "scripts, because the wording of a warning can change. Omitted in plans of releases up to 0.4.0."
        ),
    )
