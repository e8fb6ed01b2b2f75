"""Snapshots of a group's committed offsets: their schedule, their status, and how a replay names one by time."""

from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, Model, Timestamp, cel, omit_default, rules
from sluice.api.duration import Duration, is_duration_in_cel, length_in_cel

SNAPSHOT_ANNOTATION: Final = f"{GROUP}/snapshot"
"""A new value asks for one snapshot."""


class SnapshotSchedule(Model):
    """Schedule of snapshots."""

    model_config = rules(
        cel(
            f"!has(self.every) || !{is_duration_in_cel('self.every')} || ({length_in_cel('self.every')} >= 60000 && {length_in_cel('self.every')} <= 86400000)",
            "snapshots.every must be between 1m and 1d",
        ),
    )

    every: Duration = Field(
        default="1h",
        json_schema_extra=omit_default(),
        description="Time between two snapshots, from `1m` to `1d`. The schedule is aligned to UTC: with `1h`, a snapshot is taken in the last 30 seconds of each hour.",
    )
    keep: int = Field(
        default=48,
        ge=1,
        le=500,
        json_schema_extra=omit_default(),
        description="Number of scheduled snapshots that are kept. Older ones are removed.",
    )


class SnapshotsStatus(Model):
    """Snapshots of the group that Kafka has."""

    cluster_id: str = Field(description="Cluster id of the Kafka cluster that stores the snapshots.")
    kept: list[str] = Field(
        default_factory=list,
        description="Names of the snapshots, the newest last. Each name contains the snapshot's time in UTC.",
    )
    request: str | None = Field(
        default=None, description="Last value of the annotation `sluice.dev/snapshot` for which a snapshot was taken."
    )
    requested: str | None = Field(default=None, description="Name of the snapshot that was taken for `request`.")
    partitions_hash: str | None = Field(default=None, description="Hash of the partitions in the newest snapshot.")
    offsets_hash: str | None = Field(default=None, description="Hash of the offsets in the newest snapshot.")
    active_at: Timestamp | None = Field(
        default=None,
        description="A time after which the group is known to have been active: it was created, or its members committed "
        "offsets. If all its offsets disappear less than `offsets.retention.minutes` after this time, they "
        "can't have expired, so someone has deleted the group.",
    )
    last_loss: str | None = Field(
        default=None, description="When the group last lost committed offsets, and what Sluice did about it."
    )


class SnapshotAt(Model):
    """The newest snapshot that was taken at or before a time."""

    time: Timestamp = Field(
        description="Sluice uses the newest snapshot that was taken at or before this time. The time can't be in the future."
    )
    within: Duration = Field(
        default="2h",
        json_schema_extra=omit_default(),
        description="Longest time between the snapshot and `time`. If no snapshot is that close, the ReplayJob is refused.",
    )


class GroupSnapshotAt(SnapshotAt):
    """The newest snapshot of a group that was taken at or before a time."""

    group: str = Field(min_length=1, max_length=1000, description="Name in Kafka of the consumer group.")
