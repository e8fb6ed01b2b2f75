"""Erasure: removes all records of one key from a topic, and proves that they are gone."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, ClusterReference, Model, Status, Timestamp, cel, rules, unwritten
from sluice.api.replay_approval import ReplayApproval
from sluice.api.topic import TopicName

SECRET_TYPE: Final = f"{GROUP}/erasure-key"
"""Type of the Secret with the key. Sluice reads and deletes no Secret of another type for an Erasure."""
SECRET_KEY: Final = "key"  # noqa: S105 - the name of a field


class ErasureSpec(Model):
    """The key to erase, and its topic."""

    model_config = rules(
        cel("self == oldSelf", "an Erasure can't be changed: delete it, and create another one"),
        cel(
            "!self.topic.startsWith('__') && !self.topic.startsWith('sluice-')",
            "topic can't start with __ or sluice-: such topics are reserved for Kafka and Sluice",
        ),
    )

    cluster_ref: ClusterReference = Field(description="The cluster that has the topic.")
    topic: TopicName = Field(
        description="Name in Kafka of the topic. Outside the cluster's namespace, its Topic must be in the Erasure's"
        " namespace."
    )
    secret_name: str = Field(
        min_length=1,
        max_length=253,
        pattern=r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$",
        description=f"Secret of type `{SECRET_TYPE}` that has the record key in `{SECRET_KEY}`, byte for byte. Sluice"
        " deletes the Secret when the erasure has its result, or is deleted.",
    )
    allow_early_compaction: bool = Field(
        default=False,
        description="Consent to lifting the topic's `min.compaction.lag.ms` during the erasure. Kafka then removes"
        " superseded records of all keys, however young they are.",
        json_schema_extra=unwritten(),
    )


class ErasurePhase(StrEnum):
    """Phase of an erasure. Each phase is also the reason of the condition `Ready`."""

    SEARCHING = "Searching"
    AWAITING_APPROVAL = "AwaitingApproval"
    COMPACTING = "Compacting"
    VALUES_ERASED = "ValuesErased"
    EXPIRING = "Expiring"
    ERASED = "Erased"
    KEY_NOT_FOUND = "KeyNotFound"
    WRITTEN_AGAIN = "WrittenAgain"
    NOT_ERASED = "NotErased"
    REFUSED = "Refused"


class ErasureMethod(StrEnum):
    """Mechanism by which Kafka removes the records."""

    COMPACTION = "Compaction"
    RETENTION = "Retention"


class KeyInPartition(Model):
    """Records of one partition that have the key."""

    partition: int = Field(description="Partition.")
    records: int = Field(description="How many there are, tombstones and records of aborted transactions included.")
    first: int = Field(description="Offset of the first one.")
    last: int = Field(description="Offset of the last one.")


class ErasurePlan(Model):
    """Result of the search for the key."""

    hash: str = Field(description="Hash of this plan, which approvals name.")
    cluster_id: str | None = Field(default=None, description="Id of the Kafka cluster that was searched.")
    topic_id: str = Field(description="Kafka's id of the topic.")
    key_hmac: str = Field(description="HMAC-SHA-256 of the key, by the namespace's Secret `sluice-erasure-hmac`.")
    method: ErasureMethod = Field(description="`Compaction`: by a tombstone. `Retention`: the records have to expire.")
    searched_at: Timestamp = Field(description="The search has seen all records up to this time.")
    ends: list[int] = Field(default_factory=list, description="Offset up to which each partition was searched.")
    partitions: list[KeyInPartition] = Field(default_factory=list, description="Partitions that have the key.")


class RecordPlace(Model):
    """Partition and offset of a record."""

    partition: int = Field(description="Partition.")
    offset: int = Field(description="Offset.")


class FormerSetting(Model):
    """A setting of the topic as it was before the erasure."""

    name: str = Field(description="Name of the setting.")
    value: str = Field(description="Its value.")
    overridden: bool = Field(description="Whether it was set on the topic itself, or was the cluster's default.")


class Compaction(Model):
    """Progress of compaction."""

    started_at: Timestamp = Field(description="When the erasure began to change the topic.")
    tombstones: list[RecordPlace] = Field(
        default_factory=list, description="The first tombstone in each partition that has the key."
    )
    rolling_since: Timestamp | None = Field(
        default=None, description="Since when `max.compaction.lag.ms` is lowered, so that Kafka closes the segment."
    )
    rolled_at: Timestamp | None = Field(default=None, description="When Sluice last tried to close the segment.")
    awaited: RecordPlace | None = Field(
        default=None, description="A record that Kafka hadn't removed at the last proof."
    )


class Copy(Model):
    """A place outside the topic that may have the key. The erasure doesn't change it."""

    where: str = Field(description="A topic, or an object.")
    why: str = Field(description="How the key may have come there.")


class ErasureResult(Model):
    """Outcome of the erasure."""

    phase: ErasurePhase = Field(description="The phase that it ends in.")
    at: Timestamp = Field(description="When Sluice found that.")
    message: str = Field(description="The result in words.")
    left: list[RecordPlace] = Field(
        default_factory=list, description="The last record with the key in each partition that still has one."
    )
    brokers: list[int] = Field(default_factory=list, description="Brokers whose replicas were read for the proof.")
    gone_by: Timestamp | None = Field(default=None, description="With `Expiring`: when the records are gone.")
    rewrite: str | None = Field(
        default=None,
        description="For a topic that isn't compacted: `select.value.cel` of a ReplayJob that copies all other records."
        " It names offsets, not the key.",
    )


class ErasureStatus(Status):
    """Plan, progress and proof of an erasure."""

    phase: ErasurePhase | None = Field(default=None, description="How far the erasure is.")
    plan: ErasurePlan | None = Field(default=None, description="What the search has found.")
    approval: ReplayApproval | None = Field(default=None, description="Who let it begin, if it needed approval.")
    compaction: Compaction | None = Field(default=None, description="How far compaction is.")
    former_settings: list[FormerSetting] = Field(
        default_factory=list, description="Settings that Sluice lowers for now, with the values that they get back."
    )
    result: ErasureResult | None = Field(default=None, description="What the erasure has achieved.")
    copies: list[Copy] = Field(default_factory=list, description="Other places that may have the key.")
