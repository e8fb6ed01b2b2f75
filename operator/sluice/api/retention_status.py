"""Status of a Topic about records that will soon be deleted, or were deleted too early."""

from pydantic import Field

from sluice.api.base import Model, Timestamp


class Shortening(Model):
    """Records that a shorter retention would delete. Sluice counts again about every ten minutes."""

    changes: list[str] = Field(description="The changes that are waiting for confirmation.")
    records: int | None = Field(
        default=None,
        description="Maximum number of records that the changes would delete now. Unset if Sluice can't count them.",
    )
    bytes: int | None = Field(
        default=None,
        description="Estimated size of these records in one replica. Unset if the brokers don't report sizes.",
    )
    groups: list[str] = Field(
        default_factory=list, description="Consumer groups that haven't consumed all of these records yet."
    )
    replays: list[str] = Field(
        default_factory=list, description="ReplayJobs that still need to copy some of these records."
    )


class Finding(Model):
    """Records for which a retention guarantee wasn't met. The condition reports them for a day."""

    at: Timestamp = Field(description="When Sluice last found affected records.")
    records: int = Field(
        description="Maximum number of affected records. The count is reset after a day in which Sluice found no such "
        "records."
    )
    message: str = Field(description="What happened to the records.")


class RetentionWatch(Model):
    """An earlier check of the topic. Sluice compares later checks with it, even after a restart."""

    topic_id: str = Field(description="Kafka's id of the topic.")
    seen_at: Timestamp = Field(description="When Sluice made this check.")
    ends: list[int] = Field(description="End offset of each partition at that check.")
    needed: list[int] | None = Field(
        default=None,
        description="With `untilConsumedBy`, the first offset in each partition that a group still needed.",
    )
    due_at: Timestamp | None = Field(
        default=None,
        description="When the oldest record that is kept for a group reaches the limit `untilConsumedBy.atMost`.",
    )
    lost: Finding | None = Field(default=None, description="Records that were deleted before they were consumed.")
    late: Finding | None = Field(
        default=None,
        description="Records whose timestamps are so old that Kafka may delete them before `atLeast` has passed.",
    )
