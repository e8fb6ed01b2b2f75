"""Share groups (KIP-932): their settings, and the record of those that Sluice has set."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import Model, cel
from sluice.api.duration import Duration

_IS_SHARE: Final = "(has(self.type) && self.type == 'Share')"
SHARE_RULES: Final = (
    cel(
        f"{_IS_SHARE} == {_IS_SHARE.replace('self', 'oldSelf')}",
        "type can't be changed, because Kafka can't change the type of a group: create another ConsumerGroup",
    ),
    cel(
        f"{_IS_SHARE} || !has(self.share)",
        "spec.share applies only to share groups: set type: Share, or remove spec.share",
    ),
    cel(
        f"!{_IS_SHARE} || !has(self.deadLetters) || !has(self.deadLetters.format) || self.deadLetters.format == 'ShareGroup'",
        "Kafka writes the dead letters of a share group in its own format: remove deadLetters.format",
    ),
    cel(
        f"!{_IS_SHARE} || !has(self.deadLetters) || !(self.deadLetters.topic in self.topics)",
        "a share group can't consume its own dead-letter topic, because failed records would loop forever: remove the dead-letter topic from spec.topics",
    ),
    cel(
        f"!{_IS_SHARE} || !has(self.snapshots)",
        "a share group has no committed offsets to take snapshots of: remove spec.snapshots",
    ),
    cel(
        f"!{_IS_SHARE} || !has(self.deletionPolicy) || self.deletionPolicy != 'Delete'",
        "Sluice doesn't delete share groups: remove deletionPolicy, and use kafka-share-groups.sh --delete",
    ),
)
"""Rules on the spec of a ConsumerGroup."""


class GroupType(StrEnum):
    """Type of a group in Kafka."""

    CONSUMER = "Consumer"
    SHARE = "Share"


class IsolationLevel(StrEnum):
    """Handling of transactions by a share group."""

    READ_COMMITTED = "ReadCommitted"
    READ_UNCOMMITTED = "ReadUncommitted"


class Share(Model):
    """Settings of a share group. The brokers' configuration has their defaults and their bounds."""

    delivery_count_limit: int | None = Field(
        default=None,
        ge=2,
        le=32_767,
        description="Maximum number of times that Kafka delivers a record (`share.delivery.count.limit`).",
    )
    lock_duration: Duration | None = Field(
        default=None,
        description="How long a member has to acknowledge a record before Kafka delivers it again (`share.record.lock.duration.ms`).",
    )
    max_locks: int | None = Field(
        default=None,
        ge=1,
        le=1_000_000,
        description="Maximum number of in-flight records per partition (`share.partition.max.record.locks`).",
    )
    isolation_level: IsolationLevel | None = Field(
        default=None,
        description="With `ReadCommitted`, members don't receive records from open or aborted transactions (`share.isolation.level`). Default: `ReadCommitted`.",
    )
