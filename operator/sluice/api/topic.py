"""Topic: one Kafka topic, its partitions and configuration."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated, Final

from pydantic import AfterValidator, Field

from sluice.api.base import (
    ANNOTATE_COMMAND,
    CONFIG_KEYS,
    MAX_CONFIGS,
    MAX_REGIONS,
    ClusterReference,
    ConfigValue,
    Model,
    Region,
    Status,
    Timestamp,
    cel,
    pattern_message,
    rules,
)
from sluice.api.choices import DeletionPolicy as DeletionPolicy
from sluice.api.choices import Delivery, Partitioner
from sluice.api.duration import Duration
from sluice.api.floor import MAX_FLOORS, Floor
from sluice.api.kind import CLUSTER_COLUMN, Kind, keep_cluster_rule, printer_column
from sluice.api.replay_policy import ReplayPolicy
from sluice.api.retention import TRIMMING_KEYS, AppliedRetention, TopicRetention
from sluice.api.retention_status import RetentionWatch, Shortening
from sluice.api.schema import SchemaStatus, TopicSchema
from sluice.api.topic_names import NOT_A_TOPIC_NAME
from sluice.api.topic_names import TOPIC_NAME as TOPIC_NAME
from sluice.api.topic_settings import normalize_settings
from sluice.api.topic_verification import TopicVerification

DEFAULT_PARTITIONS: Final = 1
DEFAULT_REPLICAS: Final = 3
"""Of a topic that is made, unless its spec says another number."""
CLEANUP_POLICY: Final = "cleanup.policy"
RETENTION_MS: Final = "retention.ms"
RETENTION_BYTES: Final = "retention.bytes"
RETENTION_KEYS: Final = frozenset({CLEANUP_POLICY, RETENTION_MS, RETENTION_BYTES})
"""Configuration that says which records Kafka removes by itself."""
UNCLEAN_ELECTION: Final = "unclean.leader.election.enable"
"""Configuration by which Kafka discards acknowledged records by itself, as soon as nobody is left who has them."""
NO_UNCLEAN_ELECTION: Final = (
    f"config {UNCLEAN_ELECTION} can only be false, because with true, Kafka could lose acknowledged records without "
    "anyone approving the loss. Remove the setting. To accept the loss for one partition, list the partition in "
    "spec.failover.uncleanElection of the MessagingCluster. On an external cluster, use Kafka's own tools"
)
_MIN_ISR: Final = "self.config['min.insync.replicas']"
"""As CEL sees it: a number or a text."""
TopicSettings = Annotated[dict[str, ConfigValue], AfterValidator(normalize_settings)]
"""Settings of a topic, which are read into Kafka's notation."""


class TopicOrigin(StrEnum):
    """Origin of a topic."""

    CREATED = "Created"
    ADOPTED = "Adopted"


class TopicSpec(Model):
    """Desired state of a topic."""

    model_config = rules(
        cel(
            "has(self.topicName) == has(oldSelf.topicName) && (!has(self.topicName) || self.topicName == oldSelf.topicName)",
            "topicName can't be changed: create another Topic",
        ),
        cel(
            "!has(self.deletionWindow) || self.deletionPolicy == 'Delete'",
            "deletionWindow has no effect, because deletionPolicy is Retain, which never deletes the topic: set "
            "deletionPolicy: Delete, or remove deletionWindow",
        ),
        cel(
            "!has(self.topicName) || (!self.topicName.startsWith('__') && !self.topicName.startsWith('sluice-'))",
            "topicName can't start with __ or sluice-: such topics are reserved for Kafka and Sluice; choose "
            "another name",
        ),
        cel(
            "!has(self.config) || !('min.insync.replicas' in self.config) || "
            f"(type({_MIN_ISR}) == string && !{_MIN_ISR}.matches('^[0-9]{{1,5}}([.]0)?$')) || "
            f"int(double({_MIN_ISR})) <= (has(self.replicas) ? self.replicas : {DEFAULT_REPLICAS})",
            f"config min.insync.replicas is above replicas (default: {DEFAULT_REPLICAS}), so the topic can never have "
            "enough in-sync replicas. Kafka 4 uses the smaller number, and older versions reject writes with "
            "acks=all. Lower min.insync.replicas, or raise replicas",
            field_path=".config",
        ),
        cel(
            "!has(self.config) || !('min.insync.replicas' in self.config) || "
            f"(type({_MIN_ISR}) == int ? {_MIN_ISR} >= 1 : {_MIN_ISR}.matches('^[1-9][0-9]{{0,4}}([.]0)?$'))",
            "config min.insync.replicas must be a whole number, at least 1",
            field_path=".config",
        ),
    )

    cluster_ref: ClusterReference = Field(description="The cluster that contains the topic.")
    topic_name: str | None = Field(
        default=None,
        description="Name of the topic in Kafka. Defaults to the object's name. It can contain letters, digits, `.`, "
        "`_` and `-`, and at most 249 characters.",
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"topicName {NOT_A_TOPIC_NAME}"),
        min_length=1,
        max_length=249,
    )
    partitions: int | None = Field(
        default=None,
        ge=1,
        le=10_000,
        description="Number of partitions. It can be raised, but not lowered. If it isn't set, an existing topic "
        f"keeps its partitions, and a new topic is created with {DEFAULT_PARTITIONS}.",
    )
    allow_partitions: int | None = Field(
        default=None,
        ge=1,
        le=10_000,
        description="Confirms that `partitions` may be raised to exactly this number. Required if the topic was ever "
        "written to, because new records of a key may then go to a different partition, which breaks the "
        "key's order.",
    )
    allow_partition_increase: bool = Field(
        default=False,
        description="Allows any increase of `partitions` without further confirmation, even an accidental one. Prefer "
        "`allowPartitions`.",
    )
    replicas: int | None = Field(
        default=None,
        ge=1,
        le=32_767,
        description="Number of replicas of each partition. If it isn't set, an existing topic keeps its replicas, and "
        f"a new topic is created with {DEFAULT_REPLICAS}.",
    )
    config: TopicSettings = Field(
        default_factory=dict,
        max_length=MAX_CONFIGS,
        description="Topic configuration, as in Kafka's documentation. Times and sizes may have units, such as `7d` or `1GiB`.",
        json_schema_extra={
            # Here and not at the spec: then an object that has it from before can be changed in everything else.
            "x-kubernetes-validations": [
                *CONFIG_KEYS,
                cel(
                    f"!('{UNCLEAN_ELECTION}' in self) || self['{UNCLEAN_ELECTION}'] in ['false', 'False', 'FALSE']",
                    NO_UNCLEAN_ELECTION,
                ),
            ]
        },
    )
    retention: TopicRetention | None = Field(
        default=None,
        description="How long the topic keeps records. If this isn't set, `config` and the cluster's defaults apply.",
    )
    allow_shorter_retention: TopicSettings = Field(
        default_factory=dict,
        max_length=len(RETENTION_KEYS | TRIMMING_KEYS),
        description="Confirms a change of `retention.ms`, `retention.bytes` or `cleanup.policy` that makes Kafka delete "
        "records immediately and permanently. Repeat the key and its new value here. Required only if the "
        "topic was ever written to. The confirmation applies to exactly these values. With "
        "`retention.untilConsumedBy`, the keys `keep`, `groups` and `whileDiskBelow` may also need "
        "confirmation, and the Topic's condition shows what to set. If the topic uses a retention class, a "
        "confirmation applies to one change only. To use it again, remove it and set it again.",
        json_schema_extra={
            "x-kubernetes-validations": [
                cel(
                    f"self.all(k, k in {sorted(RETENTION_KEYS | TRIMMING_KEYS)})",
                    'allowShorterRetention accepts only the keys "retention.ms", "retention.bytes", "cleanup.policy", '
                    '"keep", "groups" and "whileDiskBelow" (the last three are for spec.retention). Other settings '
                    "need no confirmation",
                )
            ]
        },
    )
    deletion_policy: DeletionPolicy = Field(
        default=DeletionPolicy.RETAIN,
        description="What happens to the topic in Kafka, and to all its records, when this object is deleted.",
    )
    deletion_window: Duration | None = Field(
        default=None,
        description="With `deletionPolicy: Delete`, how long the topic is kept after you delete this object, such as "
        "`7d`. Until then, you can restore the topic. If the retention class also sets a deletion window, "
        "the longer window applies. If neither sets one, a topic with records gets a day if Argo CD manages this "
        "object, and otherwise none. Set `0s` to delete the topic without a deletion window.",
    )
    allow_removal_of: str | None = Field(
        default=None,
        min_length=1,
        max_length=30,
        description="Allows Sluice to remove the topic's data even though Sluice didn't create the topic for this object "
        "(see `status.origin`). Set it to the topic's id (`status.topicId`). Sluice may then lower the "
        "number of replicas, and deletes the topic with the object if `deletionPolicy` is `Delete`.",
    )
    schema_: TopicSchema | None = Field(
        alias="schema",
        default=None,
        description="Schema of the topic's values. Replays with `spec.validation` validate values against it. It "
        "isn't enforced for the topic's own clients.",
    )
    delivery: Delivery | None = Field(
        default=None,
        description="The topic's delivery guarantee. `AtLeastOnce` requires idempotent producers, and replication "
        "that survives the loss of a broker. `ExactlyOnce` also requires transactions. With `AtMostOnce`, "
        "a replay into the topic needs a confirmation. Sluice samples the log and reports producers that "
        "don't comply. Brokers don't enforce the guarantee.",
    )
    partitioner: Partitioner | None = Field(
        default=None,
        description="The partitioner that the topic's producers use: `Murmur2` (Java's default), `CRC32` "
        "(librdkafka's default), `FNV1a` (Sarama's default) or `Custom`. Sluice samples the log and "
        "reports producers that don't comply. Copies with `partitioning: ByKey`, Redrives and `kubectl "
        "sluice topic produce` also use this partitioner.",
    )
    residency: list[Region] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_REGIONS,
        description="Regions that the topic's data must stay within, as listed in `spec.regions` of clusters. If this "
        "isn't set, there is no restriction. Sluice rejects replays that would copy records to a cluster "
        "in another region, to a cluster without `spec.regions`, or to a topic without the same "
        "restriction.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    replay_policy: ReplayPolicy | None = Field(
        default=None,
        description="Approvals that replays need if they write to this topic or copy its records elsewhere. If the "
        "cluster also has a replay policy, the stricter policy applies.",
    )


class DeletionRequest(Model):
    """The last request to delete a Topic."""

    by: str = Field(description="User who sent the request.")
    at: Timestamp = Field(description="When the request was received.")


class TopicStatus(Status):
    """Observed state of a topic."""

    topic_name: str | None = Field(default=None, description="Name of the topic in Kafka.")
    topic_id: str | None = Field(
        default=None, description="Kafka's id of the topic. The id changes if the topic is deleted and created again."
    )
    origin: TopicOrigin | None = Field(
        default=None,
        description="Whether Sluice created the topic for this object (`Created`) or found it in Kafka (`Adopted`). Missing if an earlier release of Sluice applied the object and didn't record this.",
    )
    partitions: int | None = Field(default=None, description="Number of partitions in Kafka.")
    initial_partitions: int | None = Field(
        default=None,
        description="Number of partitions with which Sluice created the topic for this object. Missing if the topic was adopted or restored, or if an earlier release created it.",
    )
    expired_before: datetime | None = Field(
        default=None, description="Time before which records may have expired, before Sluice raised `retention.ms`."
    )
    replicas: int | None = Field(default=None, description="Number of replicas of each partition in Kafka.")
    schema_: SchemaStatus | None = Field(
        alias="schema",
        default=None,
        description="The current version of the schema, and all versions. Present only with `versions`, `registry` or `compatibility` in `spec.schema`.",
    )
    verification: TopicVerification | None = Field(
        default=None,
        description="The last full scan of the topic's records. To start a scan, run `kubectl sluice topic verify`, "
        f"or set the `sluice.dev/verify` annotation to a new value with `{ANNOTATE_COMMAND}`.",
    )
    retention: AppliedRetention | None = Field(
        default=None, description="The retention class that is applied to the topic in Kafka."
    )
    retention_generation: int | None = Field(
        default=None,
        description="Generation of the spec whose `allowShorterRetention` has been applied. If the topic's retention "
        "is raised in Kafka after that, Sluice shortens it again only when the spec has changed. Present "
        "only without a retention class.",
    )
    shortening: Shortening | None = Field(
        default=None,
        description="What a shorter retention would delete. Present while the change is waiting for confirmation.",
    )
    retention_watch: RetentionWatch | None = Field(
        default=None,
        description="Result of Sluice's last recorded check of the topic's records. Sluice compares later checks with it, to find records that are deleted too early. Present only with `spec.retention.untilConsumedBy`, or if the class has `lateRecords: Accept`.",
    )
    deletion_window: str | None = Field(
        default=None, description="How long the topic can still be restored if this object is deleted."
    )
    deletion: DeletionRequest | None = Field(
        default=None, description="The last request to delete this object, for the audit log."
    )
    floors: list[Floor] = Field(
        default_factory=list,
        max_length=MAX_FLOORS,
        description="Minimum retention times (`atLeast`) that the topic's current and previous retention classes "
        "guarantee. Until these times have passed, Sluice doesn't delete the topic or shorten its "
        "retention.",
    )
    config_keys: list[str] = Field(
        default_factory=list,
        description="Configuration keys that Sluice has set. If you remove one of them from the spec, Sluice resets it to the cluster's default. Sluice doesn't touch other keys.",
    )
    ignored_config: list[str] = Field(
        default_factory=list,
        description="Keys of `spec.config` whose new values Kafka accepted but didn't apply. Sluice tries them again when the spec"
        " changes.",
    )


_FEWER_PARTITIONS: Final = (
    "partitions can't be lower than the topic's current number, because Kafka can't remove partitions. If you need "
    "fewer, create another topic, and copy the records with a ReplayJob"
)
_CURRENT_PARTITIONS: Final = (
    "has(self.status) && has(self.status.partitions) ? self.status.partitions : oldSelf.spec.partitions"
)

TOPIC: Final = Kind(
    "Topic",
    "topics",
    "stp",
    TopicSpec,
    TopicStatus,
    noun="topic",
    name_field="topicName",
    kept_event="TopicKept",
    columns=(
        CLUSTER_COLUMN,
        printer_column("Partitions", ".status.partitions", "integer"),
        printer_column("Replicas", ".status.replicas", "integer"),
        printer_column("Topic", ".status.topicName", wide=True),
    ),
    object_rules=(
        keep_cluster_rule("Topic", "topicName"),
        cel(
            "has(self.spec.topicName) || self.metadata.name.size() <= 249",
            "metadata.name is longer than the 249 characters that Kafka allows for a topic: set spec.topicName",
        ),
        cel(
            "has(self.spec.topicName) || !self.metadata.name.startsWith('sluice-')",
            "metadata.name can't start with sluice- unless spec.topicName is set: such topic names are "
            "reserved for Sluice",
        ),
        cel(
            "!has(self.spec.partitions)"
            " || (has(oldSelf.spec.partitions) && self.spec.partitions >= oldSelf.spec.partitions)"
            " || (has(self.status) && has(self.status.partitions) ? self.spec.partitions >= self.status.partitions"
            " : !has(oldSelf.spec.partitions))",
            _FEWER_PARTITIONS,
            field_path=".spec.partitions",
            # The API server rejects string(number) + "text", because it can't estimate the cost.
            message_expression=f'"set partitions back to %d: {_FEWER_PARTITIONS}".format([{_CURRENT_PARTITIONS}])',
        ),
    ),
)
