"""Retention classes: how long the topics of a cluster keep records, at least and at most."""

from enum import StrEnum
from typing import Annotated, Final

from pydantic import AfterValidator, Field

from sluice.api.base import Model, cel, pattern_message, rules
from sluice.api.duration import (
    NOT_A_DURATION,
    Duration,
    is_duration_in_cel,
    length_in_cel,
    milliseconds,
    normalize_duration,
)
from sluice.api.topic_settings import normalize_settings

MAX_CLASSES: Final = 30
KEEP: Final = "keep"
GROUPS: Final = "groups"
DISK: Final = "whileDiskBelow"
TRIMMING_KEYS: Final = frozenset({KEEP, GROUPS, DISK})
"""Confirmation keys for what Sluice itself deletes with ``untilConsumedBy``. No Kafka setting shows these changes."""
_CLASS_NAME: Final = r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"
_READABLE: Final = f"[self.keep, has(self.atLeast) ? self.atLeast : '1s', has(self.atMost) ? self.atMost : '1s'].all(d, {is_duration_in_cel('d')})"
"""CEL: no duration is malformed. The malformed one gets its own sentence, and the rules on lengths are left out."""
_KEEP: Final = f"({length_in_cel('self.keep')})"
_AT_LEAST: Final = f"({length_in_cel('self.atLeast')})"
_AT_MOST: Final = f"({length_in_cel('self.atMost')})"


class LateRecords(StrEnum):
    """Kafka's handling of records whose timestamps are older than a class allows."""

    REFUSE = "Refuse"
    ACCEPT = "Accept"


class RetentionClass(Model):
    """Time for which topics keep records. Kafka counts from the timestamps that producers set."""

    model_config = rules(
        cel(
            f"!{_READABLE} || {_KEEP} > 0",
            "keep must be greater than zero, because Kafka would otherwise delete every record",
        ),
        cel(
            f"!{_READABLE} || !has(self.atLeast) || {_AT_LEAST} < {_KEEP} || ({_AT_LEAST} == {_KEEP} && has(self.lateRecords) && self.lateRecords == 'Accept')",
            "atLeast must be less than keep, because keep minus atLeast is the maximum age of a record when it is "
            "written. Raise keep, or lower atLeast",
        ),
        cel(
            f"!{_READABLE} || !has(self.atMost) || {_AT_MOST} > {_KEEP}",
            "atMost must be greater than keep, because Kafka deletes records some time after they expire. Raise "
            "atMost, or lower keep",
        ),
        cel("!has(self.lateRecords) || has(self.atLeast)", "lateRecords has no effect without atLeast: set both"),
    )

    name: str = Field(
        pattern=_CLASS_NAME,
        max_length=63,
        json_schema_extra=pattern_message(
            "name of a class can contain only lower-case letters, digits and hyphens, and can't start or end with a "
            "hyphen"
        ),
        description="Name of the class, which Topics specify in `spec.retention.class`.",
    )
    keep: Duration = Field(
        json_schema_extra=pattern_message(f"{NOT_A_DURATION}. To keep records forever, set 1000y"),
        description="Age at which Kafka may delete a record, such as `7y`, `2w`, `7d` or `1d12h`. Use `1000y` to keep "
        "records forever. Sets `retention.ms`, and sets `cleanup.policy` to `delete` unless the Topic "
        "specifies a policy. If the policy is only `compact`, it sets `min.compaction.lag.ms`, and the "
        "latest record of each key is kept.",
    )
    at_least: Duration | None = Field(
        default=None,
        description="Minimum retention: every record is kept for at least this time after it was written. Turns off "
        "retention by size. Kafka rejects records whose timestamps are so old that they would be deleted "
        "earlier (see `lateRecords`).",
    )
    at_most: Duration | None = Field(
        default=None,
        description="Maximum retention: every record is deleted within this time, including from the brokers' disks. "
        "Kafka deletes whole segments, so records remain for longer than `keep`. Sluice sets `segment.ms` "
        "low enough to meet this limit. Can't be used with compacted topics.",
    )
    late_records: LateRecords | None = Field(
        default=None,
        description="What Kafka does with records whose timestamps are older than `keep` minus `atLeast`. With "
        "`Refuse`, the default if `atLeast` is set, the producer receives an error for the whole batch. "
        "With `Accept`, Kafka stores the records, and the Topic's `FloorKept` condition reports records "
        "that may be deleted before `atLeast` has passed.",
    )
    deletion_window: Duration | None = Field(
        default=None,
        description="How long a topic is kept after you delete a Topic object that has `deletionPolicy: Delete`. Until "
        "then, you can restore the topic. Kafka rejects writes to the topic during this time.",
    )
    allow_shorter_keep: Duration | None = Field(
        default=None,
        description="Confirms that `keep` may be lowered to exactly this value. Kafka then deletes older records in "
        "the topics that already use this class. Set it together with the change of `keep`, or "
        "afterwards. It applies to that one change only. A topic that joins this class later needs its "
        "own confirmation (`allowShorterRetention`).",
    )

    @property
    def has_consent(self) -> bool:
        """Whether ``allowShorterKeep`` names the present ``keep``."""
        return normalize_duration(self.allow_shorter_keep or "") == normalize_duration(self.keep)


class Retention(Model):
    """Rules on how long topics keep records."""

    classes: list[RetentionClass] = Field(
        min_length=1,
        max_length=MAX_CLASSES,
        description="Classes that Topics can choose. A class can't be removed while a Topic uses it.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )


class UntilConsumedBy(Model):
    """Keeps records for longer than `keep` of the class, until consumer groups have committed them."""

    groups: list[Annotated[str, Field(min_length=1, max_length=1000)]] = Field(
        min_length=1,
        max_length=20,
        description="Ids of the consumer groups in Kafka. If a group has no committed offset in a partition, all "
        "records of that partition count as unconsumed.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    at_most: Duration = Field(
        description="Longest time that an unconsumed record is kept beyond `keep` of the class, such as `14d`. The "
        "sum of `keep` and this time becomes `retention.ms`, and must be less than `atMost` of the class."
    )
    while_disk_below: str | None = Field(
        default=None,
        max_length=8,
        pattern=r"^[1-9][0-9]?%$",
        json_schema_extra=pattern_message("whileDiskBelow must be a whole percentage from 1% to 99%, such as 80%"),
        description="Disk usage limit, such as `80%`. When a disk with a replica of a partition reaches it, Sluice "
        "deletes the partition's records that are older than `keep`, even unconsumed records. If this "
        "isn't set, disk usage has no effect.",
    )

    def cap_ms(self, keep: str) -> int:
        """Age at which Kafka may delete an unconsumed record, in a class with this ``keep``."""
        return milliseconds(keep) + milliseconds(self.at_most)

    @property
    def disk_percent(self) -> int | None:
        """``whileDiskBelow`` as a number."""
        return None if self.while_disk_below is None else int(self.while_disk_below.removesuffix("%"))


class TopicRetention(Model):
    """Retention of a topic's records."""

    class_: str = Field(
        alias="class",
        min_length=1,
        max_length=63,
        description="Name of a retention class in `spec.retention.classes` of the MessagingCluster. `spec.config` "
        "can't contain settings that the class controls, except `cleanup.policy`.",
    )
    until_consumed_by: UntilConsumedBy | None = Field(
        default=None,
        description="Keeps records beyond `keep` of the class, until the listed consumer groups have committed offsets "
        "past them.",
    )


class AppliedRetention(Model):
    """The retention class that a topic has in Kafka."""

    class_: str = Field(alias="class", description="Name of the class.")
    keep: str = Field(description="`keep` of the class when Sluice last applied the class to the topic.")
    at_least: str | None = Field(default=None, description="`atLeast` of the class when it was last applied.")
    at_most: str | None = Field(default=None, description="`atMost` of the class when it was last applied.")
    late_records: LateRecords | None = Field(
        default=None, description="`lateRecords` of the class when it was last applied."
    )
    until_consumed_by: UntilConsumedBy | None = Field(
        default=None, description="`spec.retention.untilConsumedBy` when the class was last applied."
    )
    cleanup_policy: str | None = Field(
        default=None, description="`cleanup.policy` when the class was last applied, if the topic is compacted."
    )
    earlier_consents: Annotated[dict[str, str], AfterValidator(normalize_settings)] | None = Field(
        default=None,
        description="The confirmations of a shorter retention that the Topic and the class contained when Sluice last "
        "applied the class. They don't apply to later changes, unless you remove them and set them again.",
    )

    @property
    def longest_ms(self) -> int:
        """Age at which Kafka may delete a record, consumed or not."""
        return self.until_consumed_by.cap_ms(self.keep) if self.until_consumed_by else milliseconds(self.keep)
