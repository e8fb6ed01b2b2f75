"""Status of a ConsumerGroup: members, stuck partitions, the error budget, and lag on request."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, Model, Timestamp

REPORT_ANNOTATION: Final = f"{GROUP}/report-lag"
"""Each new value has the operator write the present lag into ``status.lagReport``."""


class MemberStatus(Model):
    """A client in the group."""

    client_id: str = Field(description="The client's `client.id`.")
    host: str = Field(description="The client's address, as the broker sees it.")
    instance_id: str | None = Field(default=None, description="`group.instance.id` of a static member.")
    partitions: dict[str, str] = Field(
        default_factory=dict, description="Partitions that are assigned to the member, by topic, such as `0-3,7`."
    )


class MembershipStatus(Model):
    """State and members of the group."""

    state: str = Field(description="Kafka's state of the group, such as `Stable` or `Empty`.")
    protocol: str = Field(description="The group's protocol: `classic`, `consumer`, `share` or `streams`.")
    count: int | None = Field(
        default=None,
        description="Number of members. Missing for an empty share group, and for a share or streams group whose "
        "topics Sluice isn't allowed to describe.",
    )
    members: list[MemberStatus] = Field(default_factory=list, description="The first 100 members.")
    time: Timestamp = Field(description="When Sluice recorded this state.")


class StuckPartition(Model):
    """A partition in which the group's members commit nothing while records arrive."""

    topic: str = Field(description="Name of the topic.")
    partition: int = Field(description="Number of the partition.")
    offset: int | None = Field(default=None, description="The committed offset, if there is one.")
    next_record: int | None = Field(
        default=None,
        description=(
            "Offset of the first committed record that the group hasn't consumed. After a transaction or a compaction, "
            "it can be higher than `offset`. Missing if Sluice couldn't read the record."
        ),
    )
    since: Timestamp = Field(description="The time since which records have been waiting in the partition.")
    member_busy: bool | None = Field(
        default=None,
        description=(
            "True if the partition's member has committed an offset in another partition in the last five minutes. It "
            "may not have reached this partition yet, so Sluice doesn't look for a record to skip."
        ),
    )


class LagLimit(StrEnum):
    """A limit of a lag objective."""

    RECORDS = "maxRecords"
    SECONDS = "maxSeconds"


class LagExcess(Model):
    """A limit of the lag objective that the group exceeds, or hasn't yet recovered from."""

    limit: LagLimit = Field(description="The field of `spec.lagObjective` that sets the limit.")
    limit_value: int = Field(description="Value of that field.")
    above: bool = Field(description="True if the lag is above the limit, and false if the lag is still near it.")
    lag: int = Field(description="Approximate lag of the group, in records or seconds.")
    topic: str = Field(description="Topic of the partition that is furthest behind.")
    partition: int = Field(description="Number of that partition.")
    partition_lag: int = Field(description="Approximate lag in that partition.")


class Breach(Model):
    """A time in which the lag was above the objective."""

    start: Timestamp = Field(description="When the lag rose above the objective.")
    end: Timestamp | None = Field(
        default=None, description="When the lag returned to within the objective. Missing while the breach lasts."
    )
    seconds: int | None = Field(
        default=None, description="Seconds above the objective, if several breaches were merged into this one."
    )


class PartitionLag(Model):
    """Lag of the group in one partition."""

    topic: str = Field(description="Name of the topic.")
    partition: int = Field(description="Number of the partition.")
    committed: int | None = Field(default=None, description="The committed offset, if there is one.")
    end: int | None = Field(default=None, description="The partition's end offset, if known.")
    records: int | None = Field(default=None, description="Lag in offsets, if known.")
    seconds: int | None = Field(
        default=None, description="Age in seconds of the next record that the group has to consume, if known."
    )
    client_id: str | None = Field(
        default=None, description="`client.id` of the member that the partition is assigned to."
    )


class LagReport(Model):
    """Lag of the group at one time."""

    request: str = Field(description="Value of the annotation that requested this report.")
    time: Timestamp = Field(description="When the lag was measured.")
    count: int = Field(description="Number of the group's partitions.")
    records: int | None = Field(
        default=None, description="Total lag in offsets. Missing if the lag of any partition is unknown."
    )
    deleted: int | None = Field(
        default=None, description="Number of offsets that were deleted before the group read them, if there are any."
    )
    partitions: list[PartitionLag] = Field(
        default_factory=list, description="The partitions with the highest lag, up to 500."
    )
