"""Target of a Copy: the topic and its partitions."""

from enum import StrEnum
from typing import Final

from pydantic import Field, model_validator

from sluice.api.base import ClusterReference, Model, cel, pattern_message, rules
from sluice.api.schema_id import SchemaId
from sluice.api.topic_names import NOT_A_TOPIC_NAME, RESERVED_TOPICS, TOPIC_NAME

_EXPLICIT_NEEDS: Final = (
    "target.partitioning Explicit needs either target.partition (one for all records) or target.partitions (one for "
    "each source partition). With any other partitioning, leave both out"
)
MAX_TOPICS: Final = 100
_ONE_OR_SEVERAL: Final = (
    "target needs exactly one of the fields topic and topics (for several source topics): set one of them"
)

_ID_OR_VERSION: Final = "a migration needs exactly one of the fields fromId and fromVersion: set one of them"
_ONLY_MIGRATE: Final = "target.migrations works only with target.schema: Migrate: set that, or remove the migrations"


class TargetPartitioning(StrEnum):
    """Strategy for choosing a record's target partition."""

    PRESERVE = "Preserve"
    BY_KEY = "ByKey"
    EXPLICIT = "Explicit"


class TargetSchema(StrEnum):
    """Treatment of the schemas with which records were written."""

    KEEP = "Keep"
    TRANSLATE = "Translate"
    MIGRATE = "Migrate"


class Migration(Model):
    """An expression that converts the values of one version of the source's schema."""

    model_config = rules(cel("has(self.fromId) != has(self.fromVersion)", _ID_OR_VERSION))

    from_id: SchemaId | None = Field(default=None, description="Schema id of the values that are converted.")
    from_version: int | None = Field(
        default=None,
        ge=1,
        description=(
            "Schema version to convert, as listed in `status.schema.versions` of the source's Topic. Use it instead "
            "of `fromId`. A schema without versions counts as version 1."
        ),
    )
    cel: str = Field(
        min_length=1,
        max_length=4096,
        description=(
            "A CEL expression that returns the value in the target's current schema. It can use the same variables "
            "as `select.value.cel`. `value` contains the fields of the schema version that the record was written "
            "with."
        ),
    )

    @model_validator(mode="after")
    def _check_version(self) -> Migration:
        if (self.from_id is None) == (self.from_version is None):
            raise ValueError(_ID_OR_VERSION)
        return self


class PartitionPair(Model):
    """A source partition and its target partition."""

    source: int = Field(ge=0, description="Partition of the source.")
    target: int = Field(ge=0, description="Partition of the target.")


class TopicPair(Model):
    """One of several source topics, and its target topic."""

    model_config = rules(
        cel(
            " && ".join(f"!self.topic.startsWith('{prefix}')" for prefix in RESERVED_TOPICS),
            "target.topics can't start with __ or sluice-: such topics are reserved for Kafka and Sluice; "
            "choose another target",
        ),
    )

    source: str = Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"target.topics.source {NOT_A_TOPIC_NAME}"),
        description="Name of a topic that is listed in `source.topics`.",
    )
    topic: str = Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"target.topics.topic {NOT_A_TOPIC_NAME}"),
        description=(
            "Name in Kafka of the target topic. The topic must exist, and must have the partitions that records are "
            "written to."
        ),
    )


class Target(Model):
    """Target of the records."""

    model_config = rules(
        cel("has(self.topic) != has(self.topics)", _ONE_OR_SEVERAL),
        cel(
            "!has(self.topic) || " + " && ".join(f"!self.topic.startsWith('{prefix}')" for prefix in RESERVED_TOPICS),
            "target.topic can't start with __ or sluice-: such topics are reserved for Kafka and Sluice; "
            "choose another target",
        ),
        cel(
            "(self.partitioning == 'Explicit') == (has(self.partition) || has(self.partitions)) && "
            "!(has(self.partition) && has(self.partitions))",
            _EXPLICIT_NEEDS,
        ),
        cel("!has(self.migrations) || (has(self.schema) && self.schema == 'Migrate')", _ONLY_MIGRATE),
    )

    cluster_ref: ClusterReference | None = Field(
        default=None,
        description=(
            "The cluster that records are copied to. Default: the source cluster (`spec.clusterRef`). The replay's "
            "progress, ledger entry and audit entries are stored in this cluster, and `validation` uses the schemas of "
            "its Topics. Both clusters must allow the ReplayJob's namespace."
        ),
    )
    topic_: str | None = Field(
        alias="topic",
        default=None,
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"target.topic {NOT_A_TOPIC_NAME}"),
        description=(
            "Name of the topic in Kafka. The topic must exist, and must have the partitions that records are written "
            "to."
        ),
    )
    topics: list[TopicPair] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_TOPICS,
        description=(
            "The target of each topic in `source.topics`. Use it instead of `topic`. Each source topic needs a "
            "different target."
        ),
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["source"]},
    )
    partitioning: TargetPartitioning = Field(
        default=TargetPartitioning.PRESERVE,
        description=(
            "How a record's target partition is chosen. `Preserve` keeps the source partition's number. `ByKey` hashes "
            "the key with `spec.partitioner` of the target's Topic, or with the partitioner that the "
            "records show, over the number of "
            "partitions that the target has when the plan is made. A record without a key goes to its source "
            "partition's number modulo the target's partition count. `Explicit` uses `partition` or `partitions`."
        ),
    )
    partition: int | None = Field(
        default=None, ge=0, description="With `partitioning: Explicit`: the partition that all records go to."
    )
    partitions: list[PartitionPair] | None = Field(
        default=None,
        min_length=1,
        max_length=10_000,
        description="With `partitioning: Explicit`: the target partition of each source partition that is copied.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["source"]},
    )
    schema_: TargetSchema | None = Field(
        alias="schema",
        default=None,
        description=(
            "How schemas are handled. `Keep` copies keys and values unchanged. `Translate` replaces each schema id "
            "with the id of the same schema in the target's Topic. `Migrate` converts each value to the current "
            "version of the target's schema. `validation.onInvalid` determines what happens to records that can't be "
            "converted. By default, records are copied unchanged, and the replay is refused if the target's "
            "consumers would misread them."
        ),
    )
    migrations: list[Migration] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description=(
            "With `schema: Migrate`: expressions that convert particular schema versions, instead of the format's own "
            "conversion rules."
        ),
    )

    @model_validator(mode="after")
    def _check_choices(self) -> Target:
        if (self.topic_ is None) == (self.topics is None):
            raise ValueError(_ONE_OR_SEVERAL)
        is_set = [self.partition is not None, self.partitions is not None]
        if sum(is_set) != (self.partitioning is TargetPartitioning.EXPLICIT):
            raise ValueError(_EXPLICIT_NEEDS)
        if self.migrations is not None and self.schema_ is not TargetSchema.MIGRATE:
            raise ValueError(_ONLY_MIGRATE)
        return self

    @property
    def converts(self) -> bool:
        """Whether records get other schema ids, or other values."""
        return self.schema_ in (TargetSchema.TRANSLATE, TargetSchema.MIGRATE)

    @property
    def topic(self) -> str:
        """The single target topic; raises `LookupError` if there are several (use `ReplayJobSpec.parts`)."""
        if self.topic_ is None:
            raise LookupError("it has several topics: ask its parts")
        return self.topic_
