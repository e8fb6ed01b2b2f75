"""Erasure: removes all records of one key from a topic, and proves that they are gone."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, ClusterReference, Model, Status, Timestamp, cel, omit_default, pattern_message, rules
from sluice.api.choices import Framing
from sluice.api.erasure_terms import CopyPlace as CopyPlace
from sluice.api.erasure_terms import ErasurePhase as ErasurePhase
from sluice.api.former_setting import FormerSetting
from sluice.api.kind import CLUSTER_COLUMN, Kind, printer_column
from sluice.api.replay_approval import ReplayApproval
from sluice.api.topic_names import TopicName

SECRET_TYPE: Final = f"{GROUP}/erasure-key"
"""Type of the Secret with the key. Sluice reads and deletes no Secret of another type for an Erasure."""
SECRET_KEY: Final = "key"  # noqa: S105 - the name of a field


class ErasureSpec(Model):
    """The key to erase, and its topic."""

    model_config = rules(
        cel("self == oldSelf", "an Erasure can't be changed: delete it, and create a new one"),
        cel(
            "!self.topic.startsWith('__') && !self.topic.startsWith('sluice-')",
            "topic can't start with __ or sluice-: such topics are reserved for Kafka and Sluice",
        ),
    )

    cluster_ref: ClusterReference = Field(description="The cluster that contains the topic.")
    topic: TopicName = Field(
        description="Name of the topic in Kafka. If the Erasure isn't in the cluster's namespace, the Topic object must be"
        " in the same namespace as the Erasure."
    )
    secret_name: str = Field(
        min_length=1,
        max_length=253,
        pattern=r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$",
        json_schema_extra=pattern_message("secretName has to be the name of a Secret in the Erasure's namespace"),
        description=f"Name of a Secret of type `{SECRET_TYPE}` whose entry `{SECRET_KEY}` contains the exact bytes of "
        "the record key. Sluice deletes the Secret when the Erasure has a result, or when the Erasure is "
        "deleted.",
    )
    allow_early_compaction: bool = Field(
        default=False,
        description="Allows Sluice to override the topic's `min.compaction.lag.ms` during the erasure. Kafka then "
        "removes the superseded records of all keys, including recent records.",
        json_schema_extra=omit_default(),
    )
    key_framing: Framing | None = Field(
        default=None,
        description="Whether keys have a schema id, if the Topic doesn't set `schema.keyFraming: Confluent`. "
        "`Confluent`: Sluice erases the key under every schema id. `None`: keys that differ in any byte are different "
        "keys. Without this field, the Erasure is refused if the key seems to have values under another schema id.",
    )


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
    topic_id: str = Field(description="Kafka's id of the topic. Empty if the topic exists only in archives.")
    key_hmac: str = Field(
        description="HMAC-SHA-256 of the record key, computed with the namespace's Secret `sluice-erasure-hmac`."
    )
    method: ErasureMethod = Field(
        description="How the records are removed. `Compaction`: Sluice writes a tombstone, and Kafka compacts the topic. `Retention`: the records have to expire."
    )
    searched_at: Timestamp = Field(description="The search covered all records that were written before this time.")
    ends: list[int] = Field(
        default_factory=list, description="Offset in each partition before which the key's records are erased."
    )
    partitions: list[KeyInPartition] = Field(default_factory=list, description="Partitions that contain the key.")
    schema_ids: list[int] | None = Field(
        default=None,
        description="The schema ids with which the key was found, where 0 means no id. Sluice erases the key with each "
        "of these ids. Present if `keyFraming` is `Confluent` in the Erasure or in the Topic.",
    )
    key_header: str | None = Field(
        default=None,
        description="The `__key_schema_id` header of the key's records, in hexadecimal. Sluice adds the same header "
        "to the tombstones.",
    )


class RecordPlace(Model):
    """Partition and offset of a record."""

    partition: int = Field(description="Partition.")
    offset: int = Field(description="Offset.")


class Compaction(Model):
    """Progress of compaction."""

    started_at: Timestamp = Field(description="When the erasure started to change the topic.")
    tombstones: list[RecordPlace] = Field(
        default_factory=list, description="The first tombstone in each partition that contains the key."
    )
    rolling_since: Timestamp | None = Field(
        default=None, description="When Sluice lowered `max.compaction.lag.ms` to make Kafka close the segment."
    )
    rolled_at: Timestamp | None = Field(default=None, description="When Sluice last tried to close the segment.")
    awaited: RecordPlace | None = Field(
        default=None, description="A record with the key that Kafka hadn't removed yet when Sluice last checked."
    )


class Copy(Model):
    """Another place that may contain the key. The erasure doesn't change it."""

    where: str = Field(description="Name of the topic or object that may contain the key.")
    why: str = Field(description="Why the topic or object may contain the key.")
    place: CopyPlace | None = Field(
        default=None,
        description="`Topic`, `Archive` (an Archive object), `Standby` or `Other`. Missing in entries from releases up to 0.4.0.",
    )


class ErasureDelay(StrEnum):
    """The cause that delays the destruction of an archive's encryption keys."""

    HOLD = "Hold"
    LOCK = "Lock"
    LATE_REWRITE = "LateRewrite"


class ErasureInArchive(Model):
    """Progress of the erasure in one archive."""

    name: str = Field(description="Name of the Archive.")
    archive_id: str = Field(description="Id of the archive in the bucket.")
    hidden_at: Timestamp | None = Field(
        default=None, description="Time from which the key's records are hidden from all readers."
    )
    amendments: int | None = Field(
        default=None,
        description="A worker skips the key's records only after it has read this many of the archive's amendments.",
    )
    unreadable_from: Timestamp | None = Field(
        default=None,
        description="Time from which the records can't be decrypted, even with the root key. Sluice updates it when "
        "it changes. Unset while no date is known, for example during a hold.",
    )
    keys_deleted_at: Timestamp | None = Field(
        default=None,
        description="In GCS and Azure, when Sluice deleted the records' encryption keys, which soft delete may keep.",
    )
    destroyed: bool = Field(
        default=False, description="Whether the encryption keys of the records have been destroyed."
    )
    damaged: bool | None = Field(
        default=None,
        description="True if Sluice couldn't read some of the topic's records, because objects were missing or damaged.",
    )
    delayed_by: ErasureDelay | None = Field(
        default=None,
        description="`Hold`: the topic is under a hold. `Lock`: the old keyrings are still locked. `LateRewrite`: the "
        "archive hasn't rewritten the affected days by the promised date. Only `note` reports other causes.",
    )
    note: str | None = Field(default=None, description="Explanation of the date, or the reason why no date is known.")


class ErasureResult(Model):
    """Outcome of the erasure."""

    phase: ErasurePhase = Field(description="Phase in which the erasure ended.")
    at: Timestamp = Field(description="When Sluice determined the result.")
    message: str = Field(description="Human-readable description of the result.")
    left: list[RecordPlace] = Field(
        default_factory=list,
        description="Records that remain. For each partition that still contains the key, this is the offset of the "
        "last record with the key.",
    )
    brokers: list[int] = Field(
        default_factory=list, description="Brokers whose replicas Sluice read to prove that the records are gone."
    )
    gone_by: Timestamp | None = Field(
        default=None,
        description="In the `Expiring` phase, the time by which the records will be deleted. Sluice updates it if the "
        "topic's retention is extended. Unset while the topic's settings guarantee no date, for example "
        "during a hold.",
    )
    retention_from: Timestamp | None = Field(
        default=None,
        description="In the `Expiring` phase, the latest timestamp that the segments with the records can reach. "
        "Kafka measures `retention.ms` from this time.",
    )
    rewrite: str | None = Field(
        default=None,
        description="For a topic that isn't compacted: an expression for `select.value.cel` of a ReplayJob that copies all records except those with the key. The expression contains offsets, not the key.",
    )


class ErasureStatus(Status):
    """Plan, progress and proof of an erasure."""

    phase: ErasurePhase | None = Field(default=None, description="Phase of the erasure.")
    plan: ErasurePlan | None = Field(default=None, description="Result of the search for the key.")
    approval: ReplayApproval | None = Field(
        default=None, description="Approvals with which the erasure started, if it needed any."
    )
    compaction: Compaction | None = Field(default=None, description="Progress of compaction.")
    former_settings: list[FormerSetting] = Field(
        default_factory=list,
        description="Settings of the topic that Sluice has lowered for the erasure, with the values that it restores afterwards.",
    )
    archives: list[ErasureInArchive] = Field(default_factory=list, description="The archives that contain the topic.")
    result: ErasureResult | None = Field(default=None, description="Outcome of the erasure.")
    copies: list[Copy] = Field(default_factory=list, description="Other places that may contain the key.")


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
