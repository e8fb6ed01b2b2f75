"""Erasure: removes all records of one key from a topic, and proves that they are gone."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, ClusterReference, Model, Status, Timestamp, cel, omit_default, rules
from sluice.api.former_setting import FormerSetting
from sluice.api.kind import CLUSTER_COLUMN, Kind, printer_column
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
        description="Name of the topic in Kafka. If the Erasure isn't in the cluster's namespace, the Topic object must be"
        " in the same namespace as the Erasure."
    )
    secret_name: str = Field(
        min_length=1,
        max_length=253,
        pattern=r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$",
        description=f"Secret of type `{SECRET_TYPE}` that has the record key, byte for byte, in its entry `{SECRET_KEY}`. Sluice"
        " deletes the Secret when the Erasure has its result, or when the Erasure is deleted.",
    )
    allow_early_compaction: bool = Field(
        default=False,
        description="Consent to lifting the topic's `min.compaction.lag.ms` during the erasure. Kafka then removes"
        " superseded records of all keys, however young they are.",
        json_schema_extra=omit_default(),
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
    records: int = Field(
        description="Number of records with the key, including tombstones and records of aborted transactions."
    )
    first: int = Field(description="Offset of the first record with the key.")
    last: int = Field(description="Offset of the last record with the key.")


class ErasurePlan(Model):
    """Result of the search for the key."""

    hash: str = Field(description="Hash of this plan. Approvals refer to the plan by this hash.")
    cluster_id: str | None = Field(default=None, description="Id of the Kafka cluster that was searched.")
    topic_id: str = Field(description="Kafka's id of the topic. It is empty if only archives have the topic.")
    key_hmac: str = Field(
        description="HMAC-SHA-256 of the record key, computed with the namespace's Secret `sluice-erasure-hmac`."
    )
    method: ErasureMethod = Field(
        description="How the records are removed. `Compaction`: Sluice writes a tombstone, and Kafka compacts the topic. `Retention`: the records have to expire."
    )
    searched_at: Timestamp = Field(description="Time up to which the search has seen all records.")
    ends: list[int] = Field(default_factory=list, description="Offset up to which each partition was searched.")
    partitions: list[KeyInPartition] = Field(default_factory=list, description="Partitions that have the key.")
    schema_ids: list[int] | None = Field(
        default=None,
        description="Present if the Topic has `schema.keyFraming: Confluent`: the schema ids that were found in front of the key, and 0 if it was found without one. It is erased in all these forms.",
    )
    key_header: str | None = Field(
        default=None,
        description="The header `__key_schema_id` of the key's records, in hexadecimal. Its tombstones have it too.",
    )


class RecordPlace(Model):
    """Partition and offset of a record."""

    partition: int = Field(description="Partition.")
    offset: int = Field(description="Offset.")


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
        default=None, description="A record with the key that Kafka hadn't removed yet when Sluice last checked."
    )


class Copy(Model):
    """Another place that may have the key. The erasure doesn't change it."""

    where: str = Field(description="Name of the topic or object that may have the key.")
    why: str = Field(description="How the key may have got there.")


class ErasureInArchive(Model):
    """The erasure's part in one archive."""

    name: str = Field(description="Name of the Archive.")
    archive_id: str = Field(description="Id of the archive in the bucket.")
    hidden_at: Timestamp | None = Field(default=None, description="Since when no reader gets the key's records.")
    amendments: int | None = Field(
        default=None, description="Number of the archive's amendments that workers have to know to leave them out."
    )
    unreadable_from: Timestamp | None = Field(
        default=None,
        description="From when not even the root key opens the records. Sluice corrects it. It is missing while there is no date, as under a hold.",
    )
    destroyed: bool = Field(default=False, description="Whether the keys that opened the records are destroyed.")
    note: str | None = Field(default=None, description="The reason for the date, or for its absence.")


class ErasureResult(Model):
    """Outcome of the erasure."""

    phase: ErasurePhase = Field(description="Phase in which the erasure has ended.")
    at: Timestamp = Field(description="When Sluice determined the result.")
    message: str = Field(description="The result in words.")
    left: list[RecordPlace] = Field(
        default_factory=list,
        description="Records that remain: for each partition that still has the key, the position of the last record with it.",
    )
    brokers: list[int] = Field(
        default_factory=list, description="Brokers whose replicas Sluice read to prove that the records are gone."
    )
    gone_by: Timestamp | None = Field(
        default=None,
        description="In phase `Expiring`: time by which the records will be gone. Sluice corrects it when the topic keeps records for longer. It is missing while the topic's settings promise no date, as under a hold.",
    )
    retention_from: Timestamp | None = Field(
        default=None,
        description="In phase `Expiring`: the latest timestamp that the records' segments can get. Kafka counts `retention.ms` from it.",
    )
    rewrite: str | None = Field(
        default=None,
        description="For a topic that isn't compacted: an expression for `select.value.cel` of a ReplayJob that copies all records except those with the key. The expression contains offsets, not the key.",
    )


class ErasureStatus(Status):
    """Plan, progress and proof of an erasure."""

    phase: ErasurePhase | None = Field(default=None, description="Phase of the erasure.")
    plan: ErasurePlan | None = Field(default=None, description="What the search has found.")
    approval: ReplayApproval | None = Field(
        default=None, description="Approvals with which the erasure began, if it needed any."
    )
    compaction: Compaction | None = Field(default=None, description="Progress of compaction.")
    former_settings: list[FormerSetting] = Field(
        default_factory=list,
        description="Settings of the topic that Sluice has lowered for the erasure, with the values that it restores afterwards.",
    )
    archives: list[ErasureInArchive] = Field(default_factory=list, description="The archives that have the topic.")
    result: ErasureResult | None = Field(default=None, description="What the erasure has achieved.")
    copies: list[Copy] = Field(default_factory=list, description="Other places that may have the key.")


ERASURE: Final = Kind(
    "Erasure",
    "erasures",
    "ser",
    ErasureSpec,
    ErasureStatus,
    whole=True,
    noun="erasure",
    kept_event="SettingsKept",
    columns=(
        CLUSTER_COLUMN,
        printer_column("Topic", ".spec.topic"),
        printer_column("Gone by", ".status.result.goneBy", wide=True),
    ),
)
