"""Archive: an encrypted copy of a cluster's topics in a bucket, from which replays read and a lost cluster is restored."""

from enum import StrEnum
from typing import Annotated, Final, Literal

from pydantic import Field

from sluice.api.archive_locks import ArchiveLocks, CleanedDays
from sluice.api.base import (
    ANNOTATE_COMMAND,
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
from sluice.api.standby import CANCEL_SWITCHOVER, PromotionMode, StrandedRange
from sluice.api.topic_names import TopicName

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
StandbyId = Annotated[
    str,
    Field(
        max_length=64,
        pattern=r"^[0-9a-f]+$",
        json_schema_extra=pattern_message(
            "standbys has to list ids such as 4e57635c7f, not names. kubectl sluice standby show prints a standby's id"
        ),
    ),
]
ServerUrl = Annotated[
    str,
    Field(
        max_length=500,
        pattern=r"^https?://[a-zA-Z0-9._:\[\]-]+(/[a-zA-Z0-9._/-]*)?$",
        json_schema_extra=pattern_message("a server's address has to be a URL such as https://example.com:9000"),
    ),
]


class ArchiveTopics(Model):
    """The topics to archive. A topic is archived if any of these fields matches it."""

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
        description="Prefixes of topic names in Kafka, without a wildcard, such as `shop.`.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    selector: LabelSelector | None = Field(
        default=None, description="Selects Topic objects by their labels, in all namespaces that the cluster allows."
    )
    connect_offsets: list[TopicName] | None = Field(
        default=None,
        max_length=100,
        description="Names of the topics in which Kafka Connect stores the offsets of source connectors (`offset.storage.topic`). These topics are archived, and a restore or a failover never makes their offsets newer than the records that the connectors wrote.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )


class ArchiveStorage(Model):
    """The bucket, and the credentials for it."""

    model_config = rules(
        cel(
            "self.url.startsWith('s3://') || !(has(self.serverSideEncryption) || has(self.kmsKeyId))",
            "serverSideEncryption and kmsKeyId only apply to S3: remove them, and set the bucket's default key instead",
        ),
        cel(
            "!has(self.kmsKeyId) || !has(self.serverSideEncryption) || self.serverSideEncryption != 'AES256'",
            "AES256 doesn't use a KMS key: remove kmsKeyId, or set serverSideEncryption to aws:kms",
        ),
    )

    url: str = Field(
        max_length=500,
        pattern=r"^(s3|gs|az)://[a-z0-9][a-z0-9._-]*(/[a-zA-Z0-9_=-][a-zA-Z0-9._=-]*)*/?$",
        description="Bucket and prefix: `s3://bucket/prefix`, `gs://bucket/prefix` or `az://container/prefix`. Nothing else may use the prefix.",
        json_schema_extra=pattern_message(
            "url has to be like s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. Set a server's address in storage.endpoint"
        ),
    )
    endpoint: ServerUrl | None = Field(
        default=None, description="Address of the storage service, if it isn't the cloud provider's default."
    )
    region: str | None = Field(default=None, min_length=1, max_length=63, description="Region of an S3 bucket.")
    secret_name: SecretName | None = Field(
        default=None,
        description="Secret with credentials that may read, list and create objects. If it is unset, the archive writer uses the cloud identity of `template.serviceAccountName`. The operator then uses its own identity, provided that the Helm value `cloudIdentity.namespaces` lists this namespace.",
    )
    operator_secret_name: SecretName | None = Field(
        default=None,
        description="Secret with credentials that may also delete objects. Only the operator reads it. Default: `secretName`.",
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="CA certificate of `endpoint` in PEM format, if a private CA is used. It is trusted in addition to the system's CAs. S3 requests for object versions and locks trust only this CA.",
    )
    server_side_encryption: Literal["AES256", "aws:kms", "aws:kms:dsse"] | None = Field(
        default=None,
        description="Server-side encryption that each upload to S3 requests, for buckets whose policy requires it. Default: `aws:kms` if `kmsKeyId` is set, and otherwise the bucket's default encryption.",
    )
    kms_key_id: str | None = Field(
        default=None,
        max_length=2048,
        pattern=r"^[a-zA-Z0-9:/_.-]+$",
        description="ARN, id or alias of the KMS key with which S3 encrypts new objects.",
        json_schema_extra=pattern_message("kmsKeyId has to be the ARN, the id or the alias of a KMS key"),
    )


class ArchiveVault(Model):
    """The transit engine of Vault or OpenBao."""

    address: ServerUrl = Field(description="Address of the server, such as `https://vault.example.com:8200`.")
    secret_name: SecretName = Field(description="Secret that contains a Vault token in the key `token`.")
    mount: str = Field(
        default="transit",
        max_length=200,
        pattern=r"^[a-zA-Z0-9_-]+(/[a-zA-Z0-9_-]+)*$",
        description="Path of the transit engine.",
        json_schema_extra=pattern_message("mount has to be a path without a leading or trailing slash, such as transit")
        | omit_default(),
    )
    namespace: str | None = Field(
        default=None,
        max_length=200,
        pattern=r"^[a-zA-Z0-9_/-]+$",
        json_schema_extra=pattern_message('namespace may have only letters, digits and the characters "_" "-" "/"'),
        description="Vault namespace, if the server uses namespaces.",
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
        description="CA certificate of `address` in PEM format, if a private CA is used. It is trusted in addition to the system's CAs.",
    )


class ArchiveEncryption(Model):
    """The root key, which encrypts all other encryption keys in the bucket."""

    model_config = rules(
        cel("has(self.secretName) != has(self.vault)", "encryption needs one root key: set either secretName or vault"),
        cel(
            "!has(self.confirmedCopy) || !has(self.vault)",
            "confirmedCopy only applies to a root key in a Secret: remove it, because Vault stores the key",
        ),
    )

    secret_name: SecretName | None = Field(
        default=None,
        description="Secret that contains the root key (32 random bytes in base64) under any name. During a rotation, it contains two keys.",
    )
    confirmed_copy: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description="Fingerprint of the root key in the Secret that Sluice encrypts with. By setting it, you confirm that you have a copy of this key outside this Kubernetes cluster. Until then, nothing is archived, and the `Ready` condition shows the fingerprint. Changing the value rotates the root key.",
    )
    vault: ArchiveVault | None = Field(
        default=None,
        description=f"Stores the root key in Vault or OpenBao instead of a Secret. To rotate the key, set the `{ROTATE_ANNOTATION}` annotation to a new value with `{ANNOTATE_COMMAND}`.",
    )


class ArchiveLock(StrEnum):
    """Modes of S3's Object Lock."""

    COMPLIANCE = "Compliance"
    GOVERNANCE = "Governance"


class VerifySchedule(Model):
    """Recurring verification."""

    schedule: Schedule = Field(description="Cron schedule for verifications, in UTC, such as `0 3 * * 0`.")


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
            "lateAfter is so short that even a healthy Archive would be reported as late: set at least 1m",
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
        description="How long records and restore points are kept in the archive, such as `400d`. A record is kept until the last restore point that includes it expires."
    )
    late_after: Duration = Field(
        default="2m",
        description="The Archive stops being `Ready` when its newest restore point is older than this. The `SluiceArchiveBehind` alert fires eight minutes later. A partition with an open transaction may be an additional 15 minutes behind.",
        json_schema_extra=omit_default(),
    )
    lock: ArchiveLock | None = Field(
        default=None,
        description="Locks each object for the `keep` period, in an S3 bucket with Object Lock. With `Compliance`, nobody can delete an object earlier, and no change of the Archive makes its records expire earlier. With `Governance`, users with a special permission can.",
    )
    verify: VerifySchedule | None = Field(
        default=None,
        description=f"Decrypts and checks the whole archive on a schedule. To verify it once, set the `{VERIFY_ANNOTATION}` annotation to a new value with `{ANNOTATE_COMMAND}`.",
    )
    regions: list[Region] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_REGIONS,
        description="All regions in which the bucket stores data. A Topic with `spec.residency` is archived only if its residency lists all of these regions.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    allow_shorter_keep: Duration | None = Field(
        default=None,
        description="To confirm a shorter `keep`, which deletes older records, set this field to the same value. Records with a `Compliance` lock are kept until the lock ends, unless their topic's `atMost` is shorter. The bucket's own retention policy doesn't keep records readable.",
    )
    allow_missing: list[Annotated[str, Field(min_length=1, max_length=200)]] | None = Field(
        default=None,
        max_length=2000,
        description="Confirms that missing or damaged objects won't be put back, so that an Erasure or a replacement of leaked keys may destroy their encryption keys. Copy the entries from `status.erasures.unreadable.objects`. An entry that ends with `/` applies to all objects in that directory, including those that are lost later. Intact objects are never affected.",
    )
    allow_takeover_from: str | None = Field(
        default=None,
        min_length=1,
        max_length=64,
        description="To take over an archive that another Kafka cluster has written so far, set this field to that cluster's id. That cluster's archive writer then stops.",
    )
    standbys: list[StandbyId] | None = Field(
        default=None,
        max_length=100,
        description="Ids of the standbys for which this cluster may be closed, from their `status.restore.standby.id`. Each also has to prove that it has the root key. An empty list allows none. If the field is unset, any standby can close this cluster, and so can anyone who has the archive writer's keys. Removing an id also drops a lost standby from `status.handover.standbys`.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    template: WorkerPodTemplate | None = Field(
        default=None, description="Settings for the pods of the archive writer, maintenance Jobs and restore workers."
    )


class CommitMark(Model):
    """One commit or amendment of an archive."""

    number: int = Field(description="Its number.")
    hash: str = Field(description="SHA-256 hash of its object, which also covers all earlier ones.")


class HeldBackPartitions(Model):
    """Partitions that a restore point includes only up to an open transaction."""

    count: int = Field(description="Number of affected partitions.")
    partitions: list[str] = Field(description="Names of the first 20 partitions.")
    since: Timestamp = Field(
        description="Time up to which the restore point includes all records of these partitions. The offsets of all groups are also from this time."
    )


class VerificationStatus(Model):
    """A running or finished verification."""

    start_time: Timestamp = Field(description="When the verification started.")
    request: str | None = Field(
        default=None, description=f"Value of the `{VERIFY_ANNOTATION}` annotation when the verification started."
    )
    completion_time: Timestamp | None = Field(default=None, description="When it ended.")
    percent: int | None = Field(default=None, description="Progress of a running verification.")
    defects: str | None = Field(default=None, description="The first defects that the verification found.")


class OlderPoints(Model):
    """The restore points that `restoreFrom.time` can choose."""

    oldest: Timestamp = Field(description="Time of the oldest restore point.")
    whole_since: Timestamp | None = Field(
        default=None,
        description="From this time onward, no restore point has lost records to expiry or known damage. Unset if even "
        "the newest restore point is missing records.",
    )
    exact_since: Timestamp | None = Field(
        default=None,
        description="Restore points from this time onward also restore compacted topics exactly. Earlier restore points may be missing keys that changed later. Unset if even the newest restore point isn't exact.",
    )


class ArchiveRetention(Model):
    """The daily expiry."""

    keep: str = Field(description="The `keep` period in effect. Shortening it requires `allowShorterKeep`.")
    locked_keep: str | None = Field(
        default=None,
        description="The longer `keep` period for which earlier records are locked in `Compliance` mode. They don't expire before their locks end.",
    )
    locked_until: Timestamp | None = Field(
        default=None, description="When the last lock from the `lockedKeep` period ends."
    )
    checked_at: Timestamp = Field(description="When Sluice last looked for records to expire.")
    delay: str | None = Field(
        default=None, description="Why records older than `keep` didn't expire in the last check."
    )


class UnreadableForErasures(Model):
    """Missing or damaged objects whose encryption keys may also decrypt erased records."""

    objects: list[str] = Field(
        description="Entries for `spec.allowMissing`: the names of the objects or, if there are many, their directories."
    )
    message: str = Field(description="What can't be read.")


class ArchiveErasures(Model):
    """The removal of erased records from the bucket. The archive's erased keys are numbered from 0."""

    done: int = Field(
        default=0, description="Erased keys below this number have been removed, except for those in `held`."
    )
    held: list[int] = Field(
        default_factory=list,
        description="Erased keys whose removal is waiting for a hold to end, or for the objects in `unreadable`.",
    )
    due: int = Field(default=0, description="The next Job removes the erased keys below this number.")
    after: Timestamp | None = Field(default=None, description="When the next Job starts.")
    error: str | None = Field(default=None, description="Why the last Job failed.")
    unreadable: UnreadableForErasures | None = Field(
        default=None,
        description="Objects that the last Job couldn't read. Erasures in the affected topics wait until these objects are put back, or are listed in `spec.allowMissing`.",
    )
    damaged: list[int] | None = Field(
        default=None, description="The last 1,000 erased keys in whose topics a Job couldn't read all records."
    )


class KeyReplacement(Model):
    """A running or finished replacement of encryption keys."""

    request: str = Field(description=f"Value of the annotation `{REPLACE_KEYS_ANNOTATION}`.")
    by: str = Field(description="Who set the annotation.")
    topic_ids: list[str] = Field(default_factory=list, description="Ids of the topics whose keys are replaced.")
    first_day: str = Field(default="", description="First day for which keys are replaced.")
    last_day: str = Field(default="", description="Last day for which keys are replaced.")
    after: Timestamp | None = Field(default=None, description="When the Job that re-encrypts the records starts.")
    completion_time: Timestamp | None = Field(default=None, description="When it ended.")
    message: str = Field(default="", description="Current progress, or how long the old keys can still decrypt data.")
    next_request: str | None = Field(
        default=None,
        description="A later value of the annotation. The archive writer already has new keys for this request, but its Job is waiting.",
    )


class TransitKeyVersion(Model):
    """A version of the root key in Vault or OpenBao."""

    version: int = Field(description="Its number.")
    added_at: Timestamp = Field(description="When Sluice reported this version. Later backups of Vault contain it.")
    request: str | None = Field(
        default=None, description=f"Value of the `{ROTATE_ANNOTATION}` annotation, if it triggered this version."
    )


class HandoverStatus(Model):
    """The standbys that are listed for this cluster, and this cluster's part in a promotion."""

    stage: str = Field(
        description="`Open`: no promotion is in progress. `Requested`: a switchover is waiting to start. `Closing`: the cluster rejects writes, and its last records are being archived. `Closed`: the cluster is waiting for the standby to copy these records and take over. `Promoted`: a standby has replaced this cluster."
    )
    message: str = Field(description="What is happening, and what you have to do.")
    standbys: list[str] = Field(
        default_factory=list,
        description="The MessagingClusters that the archive lists as standbys, as `namespace/name`. Sluice can't tell from here whether they are still following.",
    )
    warnings: list[str] | None = Field(
        default=None,
        description="Problems with `spec.standbys`: the field is unset, a listed standby can't prove that it has the root key, or this cluster remains open after a failover.",
    )
    id: str | None = Field(
        default=None,
        description=f"Id of the promotion. To cancel a switchover from this side, set the `{CANCEL_SWITCHOVER}` annotation to this value with `{ANNOTATE_COMMAND}`.",
    )
    mode: PromotionMode | None = Field(default=None, description="The kind of promotion.")
    new_primary: str | None = Field(
        default=None,
        description="The standby that is promoted, as `namespace/name` of the MessagingCluster in its own Kubernetes cluster. In the stage `Open`, it is set only if `spec.standbys` keeps this cluster open after that promotion.",
    )
    new_primary_kafka_id: str | None = Field(default=None, description="Id of that standby's Kafka cluster.")
    stranded_offsets: int | None = Field(
        default=None,
        description="After the promotion, the number of offsets that the new primary doesn't have, including transaction markers and aborted records. Not set until Sluice has counted them.",
    )
    may_have_more: bool | None = Field(
        default=None,
        description="True if the new primary may be missing further records, for example because this cluster is still open. `message` explains why.",
    )
    stranded_partitions: int | None = Field(default=None, description="Number of partitions with such offsets.")
    stranded: list[StrandedRange] | None = Field(
        default=None, description="These offsets, with one range for each partition. The list is truncated at 500 kB."
    )
    compacted: list[str] | None = Field(
        default=None,
        description="The compacted topics in `stranded`. Their replay has to skip keys that the new primary has newer values for.",
    )
    state_topics: list[str] | None = Field(
        default=None,
        description="The topics in `stranded` that contain applications' state. Don't replay their records, because these wouldn't match the consumer groups' offsets on the new primary.",
    )


class ArchiveStatus(Status):
    """The state of the archive in the bucket."""

    archive_id: str | None = Field(default=None, description="Id of the archive in the bucket.")
    timeline: int | None = Field(
        default=None,
        description="Number of the archive generation, which is the period in which one Kafka cluster writes the archive. Each restore or takeover starts a new generation.",
    )
    kafka_id: str | None = Field(
        default=None, description="Id of the Kafka cluster that this archive generation is written from."
    )
    last_commit: CommitMark | None = Field(
        default=None,
        description="The newest archive commit that Sluice has seen. Sluice reports damage if it disappears from the bucket.",
    )
    last_amendment: CommitMark | None = Field(
        default=None,
        description="The newest amendment that Sluice has seen. An amendment is an object that records a change such as an erased key. If it disappears from the bucket, Sluice publishes a warning Event and checks all erased keys and locks again.",
    )
    restore_point: Timestamp | None = Field(
        default=None,
        description="Time of the newest restore point. If the cluster were lost, later records couldn't be restored.",
    )
    older_points: OlderPoints | None = Field(default=None, description="How far back restore points reach.")
    held_back: HeldBackPartitions | None = Field(
        default=None,
        description="Partitions that the newest restore point includes only up to an open transaction. Not set if the restore point includes the committed records behind that transaction.",
    )
    topics: int | None = Field(default=None, description="Number of archived topics, including Sluice's own.")
    topic_names: list[str] = Field(
        default_factory=list,
        description="Names of the archived topics, excluding Sluice's own. The list is truncated at 500 kB.",
    )
    own_topics: list[str] = Field(default_factory=list, description="Sluice's own topics that are archived.")
    internal_topics: list[str] = Field(
        default_factory=list,
        description="Topics that `spec.topics` matches, but that aren't archived because they are internal.",
    )
    unlisted_connect_offsets: list[str] | None = Field(
        default=None,
        description="Topics that seem to contain the offsets of Kafka Connect, but that aren't in `spec.topics.connectOffsets`.",
    )
    root_key: str | None = Field(
        default=None, description="Fingerprint or version of the root key that all keyrings are encrypted with."
    )
    rotated: str | None = Field(
        default=None, description=f"Value of the `{ROTATE_ANNOTATION}` annotation for the last completed rotation."
    )
    transit_key: TransitKeyVersion | None = Field(
        default=None,
        description="The last version that Sluice has added to the root key in Vault or OpenBao. Vault backups must "
        "include it.",
    )
    checked_generation: int | None = Field(
        default=None, description="The `metadata.generation` at which the bucket passed Sluice's checks."
    )
    writer_since: Timestamp | None = Field(
        default=None, description="When the archive writer received its credentials."
    )
    verification: VerificationStatus | None = Field(
        default=None, description="The last verification. The `Verified` condition reports its result."
    )
    retention: ArchiveRetention | None = Field(default=None, description="The daily expiry.")
    cleaned_days: list[CleanedDays] = Field(
        default_factory=list,
        description="Expired days that still have data in the bucket, because it is needed or locked.",
    )
    locks: ArchiveLocks | None = Field(default=None, description="Progress of extending the object locks.")
    left_out_for_at_most: list[str] = Field(
        default_factory=list,
        description="Topics that aren't archived, because `keep` would exceed the `atMost` of their retention class.",
    )
    beyond_at_most: list[str] = Field(
        default_factory=list,
        description="Topics whose archived records are kept for longer than the `atMost` of their retention class.",
    )
    kept_by_standbys: list[str] | None = Field(
        default=None,
        description="Topics whose retention class has an `atMost`, and of which a standby keeps a copy that no longer "
        "follows the archive. The records remain in that copy without a time limit.",
    )
    erasures: ArchiveErasures | None = Field(
        default=None, description="Progress of removing erased records from the bucket."
    )
    key_replacement: KeyReplacement | None = Field(default=None, description="The last replacement of encryption keys.")
    rewriting: str | None = Field(
        default=None,
        description="Set to `erase` or `rekey` while a Job is rewriting records. No record data is deleted during that time.",
    )
    handover: HandoverStatus | None = Field(
        default=None, description="The state of this cluster as a primary. Only set if a standby follows the archive."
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
