"""Archive: an encrypted copy of a cluster's topics in a bucket, from which replays read and a lost cluster is restored."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field

from sluice.api.archive_locks import ArchiveLocks, CleanedDays
from sluice.api.base import (
    GROUP,
    MAX_REGIONS,
    ClusterReference,
    Model,
    Region,
    SecretKeyReference,
    Status,
    Timestamp,
    cel,
    omit_default,
    pattern_message,
    rules,
)
from sluice.api.duration import Duration, is_duration_in_cel, length_in_cel
from sluice.api.keys import ROTATE_ANNOTATION
from sluice.api.kind import CLUSTER_COLUMN, Kind, keep_cluster_rule, printer_column
from sluice.api.kubernetes import LabelSelector
from sluice.api.maintenance import Schedule
from sluice.api.pods import WorkerPodTemplate
from sluice.api.topic import TopicName

VERIFY_ANNOTATION: Final = f"{GROUP}/verify"
"""A new value in it starts a verification."""
WRITER_GROUPS: Final = "sluice-archive."
"""Prefix of the consumer groups in which writers have a copy of their positions."""
REPLACE_KEYS_ANNOTATION: Final = f"{GROUP}/replace-keys"
"""A new value in it replaces the keys that it names."""
KEYS_REPLACED_BY: Final = f"{GROUP}/keys-replaced-by"
"""Admission records in it who has asked for that."""
SHORTEST_KEEP_MS: Final = 86_400_000
_SHORTEST_LATE_AFTER_MS: Final = 60_000

SecretName = Annotated[str, Field(min_length=1, max_length=253)]
ServerUrl = Annotated[
    str,
    Field(
        max_length=500,
        pattern=r"^https?://[a-zA-Z0-9._:\[\]-]+(/[a-zA-Z0-9._/-]*)?$",
        json_schema_extra=pattern_message("a server's address has to be a URL such as https://example.com:9000"),
    ),
]


class ArchiveTopics(Model):
    """The topics to archive: all that one of the fields matches."""

    model_config = rules(
        cel(
            "(has(self.all) && self.all) || has(self.selector) || (has(self.names) && size(self.names) > 0) || (has(self.prefixes) && size(self.prefixes) > 0)",
            "topics selects nothing: set all: true, names, prefixes or selector",
        )
    )

    all: bool | None = Field(
        default=None, description="All topics, except for internal ones such as `__consumer_offsets`."
    )
    names: list[TopicName] = Field(
        default_factory=list,
        max_length=1000,
        description="Names of topics in Kafka.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    prefixes: list[TopicName] = Field(
        default_factory=list,
        max_length=100,
        description="Beginnings of names in Kafka, without a wildcard, such as `shop.`.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    selector: LabelSelector | None = Field(
        default=None, description="Labels of Topics, in all namespaces that the cluster allows."
    )


class ArchiveStorage(Model):
    """The bucket, and the credentials for it."""

    url: str = Field(
        max_length=500,
        pattern=r"^(s3|gs|az)://[a-z0-9][a-z0-9._-]*(/[a-zA-Z0-9_=-][a-zA-Z0-9._=-]*)*/?$",
        description="Bucket and prefix: `s3://bucket/prefix`, `gs://bucket/prefix` or `az://container/prefix`. The prefix belongs to this archive alone.",
        json_schema_extra=pattern_message(
            "url has to be like s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. Set a server's address in storage.endpoint"
        ),
    )
    endpoint: ServerUrl | None = Field(default=None, description="Address of the server, if it isn't the cloud's own.")
    region: str | None = Field(default=None, min_length=1, max_length=63, description="Region of an S3 bucket.")
    secret_name: SecretName | None = Field(
        default=None,
        description="Secret with credentials that may read, list and create objects. Without it, the writer uses the identity of `template.serviceAccountName`, and the operator its own, if the chart's `cloudIdentity.namespaces` lists this namespace.",
    )
    operator_secret_name: SecretName | None = Field(
        default=None,
        description="Secret with credentials that may also delete objects. Only the operator reads it. Default: `secretName`.",
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="CA certificate of `endpoint` in PEM, if it isn't a public one. It is trusted in addition to the system's CAs. S3 requests for object versions and locks trust only this CA.",
    )


class ArchiveVault(Model):
    """The transit engine of Vault or OpenBao."""

    address: ServerUrl = Field(description="Address of the server, such as `https://vault.example.com:8200`.")
    secret_name: SecretName = Field(description="Secret whose key `token` has a token for the server.")
    mount: str = Field(
        default="transit",
        max_length=200,
        pattern=r"^[a-zA-Z0-9_-]+(/[a-zA-Z0-9_-]+)*$",
        description="Path of the transit engine.",
        json_schema_extra=pattern_message("mount has to be a path without a slash at its ends, such as transit")
        | omit_default(),
    )
    namespace: str | None = Field(
        default=None,
        max_length=200,
        pattern=r"^[a-zA-Z0-9_/-]+$",
        description="Namespace in the server, if it has any.",
    )
    key_prefix: str = Field(
        default="sluice",
        max_length=63,
        pattern=r"^[a-zA-Z0-9_-]+$",
        description="Sluice creates and owns the transit key `<keyPrefix>-<archive id>`.",
        json_schema_extra=pattern_message('keyPrefix may have only letters, digits and the characters "_" "-"')
        | omit_default(),
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="CA certificate of `address` in PEM, if it isn't a public one. It is trusted in addition to the system's CAs.",
    )


class ArchiveEncryption(Model):
    """The root key, under which all other keys are stored in the bucket."""

    model_config = rules(
        cel("has(self.secretName) != has(self.vault)", "encryption needs one root key: set either secretName or vault"),
        cel(
            "!has(self.confirmedCopy) || !has(self.vault)",
            "confirmedCopy is for a root key in a Secret: remove it, since Vault keeps the key",
        ),
    )

    secret_name: SecretName | None = Field(
        default=None,
        description="Secret with the root key: 32 random bytes in base64, under any name. During a rotation it has two keys.",
    )
    confirmed_copy: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description="Fingerprint of the key in the Secret that Sluice writes with. By setting it you confirm that a copy of this key exists outside of this Kubernetes. Until then nothing is written, and `Ready` tells the fingerprint. Changing it rotates the root key.",
    )
    vault: ArchiveVault | None = Field(
        default=None,
        description=f"A key in Vault or OpenBao, instead of a Secret. A new value of the annotation `{ROTATE_ANNOTATION}` rotates it.",
    )


class ArchiveLock(StrEnum):
    """Modes of S3's Object Lock."""

    COMPLIANCE = "Compliance"
    GOVERNANCE = "Governance"


class VerifySchedule(Model):
    """Recurring verification."""

    schedule: Schedule = Field(description="When a verification begins, as in cron and in UTC, such as `0 3 * * 0`.")


class ArchiveSpec(Model):
    """The topics to archive, the bucket, the root key, and how long records are kept."""

    model_config = rules(
        cel(
            "!has(self.lock) || self.storage.url.startsWith('s3://')",
            "Sluice can lock objects only in S3: remove lock, or use an s3:// bucket",
            field_path=".lock",
        ),
        cel(
            f"!{is_duration_in_cel('self.keep')} || {length_in_cel('self.keep')} >= {SHORTEST_KEEP_MS}",
            "keep is less than a day (m means minutes): set at least 1d",
            field_path=".keep",
        ),
        cel(
            f"!has(self.lateAfter) || !{is_duration_in_cel('self.lateAfter')} || {length_in_cel('self.lateAfter')} >= {_SHORTEST_LATE_AFTER_MS}",
            "lateAfter is so short that a healthy Archive would be late: set at least 1m",
            field_path=".lateAfter",
        ),
    )

    cluster_ref: ClusterReference = Field(description="The cluster to archive. It has to be in the same namespace.")
    topics: ArchiveTopics = Field(
        description="The topics to archive. Sluice's ledger, audit log and snapshots are always archived."
    )
    storage: ArchiveStorage = Field(description="The bucket.")
    encryption: ArchiveEncryption = Field(description="The root key. Without it, nobody can read the archive.")
    keep: Duration = Field(
        description="How long records and restore points stay in the archive, such as `400d`. A record stays until the last restore point that has it expires."
    )
    late_after: Duration = Field(
        default="2m",
        description="Age of the newest restore point from which the Archive isn't `Ready`. The alert `SluiceArchiveBehind` fires eight minutes later. A partition with an open transaction may be 15 minutes older.",
        json_schema_extra=omit_default(),
    )
    lock: ArchiveLock | None = Field(
        default=None,
        description="Locks each object for `keep`, in an S3 bucket with Object Lock. With `Compliance` nobody can delete it earlier; with `Governance`, users with a special right can.",
    )
    verify: VerifySchedule | None = Field(
        default=None,
        description=f"Decrypts and checks the whole archive on a schedule. A new value of the annotation `{VERIFY_ANNOTATION}` does it once.",
    )
    regions: list[Region] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_REGIONS,
        description="All regions in which the bucket stores data. A Topic with `spec.residency` is archived only if that lists all of them.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    allow_shorter_keep: Duration | None = Field(
        default=None, description="Consent to shorten `keep` to this very value, which deletes older records."
    )
    allow_takeover_from: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description="Consent to go on with an archive that has so far followed the Kafka with this cluster id. That Kafka's writer stops.",
    )
    template: WorkerPodTemplate | None = Field(
        default=None, description="Additions to the pods of the writer, of maintenance, and of a restore's workers."
    )


class CommitMark(Model):
    """One commit of an archive."""

    number: int = Field(description="Its number.")
    hash: str = Field(description="SHA-256 of its object, which covers all commits before.")


class HeldBackPartitions(Model):
    """Partitions that a restore point has only up to an open transaction."""

    count: int = Field(description="Their number.")
    partitions: list[str] = Field(description="The first 20 of them.")
    since: Timestamp = Field(
        description="Time up to which the point has all their records. It has all groups' offsets as of this time."
    )


class VerificationStatus(Model):
    """A verification that runs or has ended."""

    start_time: Timestamp = Field(description="When it began.")
    request: str | None = Field(default=None, description=f"Value of `{VERIFY_ANNOTATION}` at that time.")
    completion_time: Timestamp | None = Field(default=None, description="When it ended.")
    percent: int | None = Field(default=None, description="Its progress, while it runs.")
    defects: str | None = Field(default=None, description="The first defects that it has found.")


class OlderPoints(Model):
    """The restore points that `restoreFrom.time` can choose."""

    oldest: Timestamp = Field(description="Time of the oldest restore point.")
    whole_since: Timestamp | None = Field(
        default=None,
        description="From this point on, no point lacks records because of expiry or known damage. Unset if even the newest does.",
    )
    exact_since: Timestamp | None = Field(
        default=None,
        description="From this point on, compacted topics also come back exactly. Earlier points may lack keys that were changed later. Unset if even the newest isn't exact.",
    )


class ArchiveRetention(Model):
    """The daily expiry."""

    keep: str = Field(description="The `keep` in force. A shorter one needs `allowShorterKeep`.")
    checked_at: Timestamp = Field(description="When Sluice last looked for records to expire.")
    delay: str | None = Field(default=None, description="Why something older than `keep` has stayed then.")


class ArchiveErasures(Model):
    """The removal of erased records from the bucket. The archive's erased keys are numbered from 0."""

    done: int = Field(default=0, description="Those below this number are removed, except for the `held` ones.")
    held: list[int] = Field(default_factory=list, description="Those that wait for the end of a hold.")
    due: int = Field(default=0, description="The next Job removes those below this number.")
    after: Timestamp | None = Field(default=None, description="When that Job begins.")
    error: str | None = Field(default=None, description="Why the last Job has failed.")


class KeyReplacement(Model):
    """A replacement of keys that runs or has ended."""

    request: str = Field(description=f"Value of the annotation `{REPLACE_KEYS_ANNOTATION}`.")
    by: str = Field(description="Who has set it.")
    topic_ids: list[str] = Field(default_factory=list, description="Ids of the topics whose keys are replaced.")
    first_day: str = Field(default="", description="First day whose keys are replaced.")
    last_day: str = Field(default="", description="Last day whose keys are replaced.")
    after: Timestamp | None = Field(default=None, description="When the Job begins that writes the records again.")
    completion_time: Timestamp | None = Field(default=None, description="When it ended.")
    message: str = Field(default="", description="What happens, or until when the old keys open anything.")
    next_request: str | None = Field(
        default=None, description="A later value of the annotation. The writer has new keys for it, and its Job waits."
    )


class TransitKeyVersion(Model):
    """A version of the root key in Vault or OpenBao."""

    version: int = Field(description="Its number.")
    added_at: Timestamp = Field(description="When Sluice told of it. A backup of Vault from after this time has it.")
    request: str | None = Field(
        default=None, description=f"Value of the annotation `{ROTATE_ANNOTATION}`, if that was its cause."
    )


class ArchiveStatus(Status):
    """The archive in the bucket, and how far it has come."""

    archive_id: str | None = Field(default=None, description="Id of the archive in the bucket.")
    timeline: int | None = Field(
        default=None, description="Number of the timeline. Each restore or takeover begins a new one."
    )
    kafka_id: str | None = Field(default=None, description="Cluster id of the Kafka that this timeline follows.")
    last_commit: CommitMark | None = Field(
        default=None, description="The newest commit that Sluice has seen. A bucket that lacks it is reported."
    )
    restore_point: Timestamp | None = Field(
        default=None, description="Time of the newest restore point. A disaster would cost what came after it."
    )
    older_points: OlderPoints | None = Field(default=None, description="How far back restore points reach.")
    held_back: HeldBackPartitions | None = Field(
        default=None, description="Partitions of the newest restore point that end before an open transaction."
    )
    topics: int | None = Field(default=None, description="Number of topics that are archived, with Sluice's own.")
    topic_names: list[str] = Field(
        default_factory=list,
        description="Names of the archived topics, without Sluice's own. The list ends at 500 kB.",
    )
    own_topics: list[str] = Field(default_factory=list, description="Sluice's own topics that are archived.")
    internal_topics: list[str] = Field(
        default_factory=list, description="Topics that `spec.topics` matches, but that are internal and so left out."
    )
    root_key: str | None = Field(
        default=None, description="Fingerprint or version of the root key that all keyrings are under."
    )
    rotated: str | None = Field(
        default=None, description=f"Last value of the annotation `{ROTATE_ANNOTATION}` that Sluice has carried out."
    )
    transit_key: TransitKeyVersion | None = Field(
        default=None,
        description="The last version that Sluice has added to the root key in Vault or OpenBao. Backups of Vault need it.",
    )
    checked_generation: int | None = Field(
        default=None, description="Generation of the spec with which the bucket has passed its test."
    )
    writer_since: Timestamp | None = Field(default=None, description="When the writer got its credentials.")
    verification: VerificationStatus | None = Field(
        default=None, description="The last verification. The condition `Verified` has its result."
    )
    retention: ArchiveRetention | None = Field(default=None, description="The daily expiry.")
    cleaned_days: list[CleanedDays] = Field(
        default_factory=list, description="Expired days whose remaining packs are needed or locked."
    )
    locks: ArchiveLocks | None = Field(default=None, description="How far Sluice has extended the locks.")
    left_out_for_at_most: list[str] = Field(
        default_factory=list,
        description="Topics that aren't archived, since `keep` would break their class's `atMost`.",
    )
    beyond_at_most: list[str] = Field(
        default_factory=list, description="Topics with archived records that stay longer than their class's `atMost`."
    )
    erasures: ArchiveErasures | None = Field(default=None, description="The removal of erased records.")
    key_replacement: KeyReplacement | None = Field(default=None, description="The last replacement of keys.")
    rewriting: str | None = Field(
        default=None, description="`erase` or `rekey`, while a Job writes records again. No pack is deleted meanwhile."
    )


ARCHIVE: Final = Kind(
    "Archive",
    "archives",
    "sar",
    ArchiveSpec,
    ArchiveStatus,
    whole=True,
    noun="archive",
    kept_event="WriterCredentialsKept",
    columns=(
        CLUSTER_COLUMN,
        printer_column("Topics", ".status.topics", "integer"),
        printer_column("Restore point", ".status.restorePoint", "date"),
        printer_column("Keep", ".spec.keep"),
        printer_column("Bucket", ".spec.storage.url", wide=True),
    ),
    object_rules=(keep_cluster_rule("Archive", "writerSince"),),
)
