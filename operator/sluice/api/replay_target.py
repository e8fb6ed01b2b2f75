"""Target of a Copy: the topic and its partitions."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from pydantic import Field, model_validator

from sluice.api.base import ClusterReference, Model, cel, pattern_message, rules
from sluice.api.schema import SchemaId
from sluice.api.topic import NOT_A_TOPIC_NAME, TOPIC_NAME

RESERVED_TOPICS: Final = ("__", "sluice-")
"""Prefixes of Kafka's and Sluice's own topics, such as the ledger. No replay may have such a topic as its target."""
_EXPLICIT_NEEDS: Final = "target.partitioning Explicit needs either target.partition (one for all records) or target.partitions (one for each source partition). With any other partitioning, leave both out"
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
        description="Instead of `fromId`: the version's number, as in `status.schema.versions` of the source's Topic. A schema without versions has the number 1.",
    )
    cel: str = Field(
        min_length=1,
        max_length=4096,
        description="A CEL expression whose result is the value in the target's current schema. It has the variables of `select.value.cel`; `value` has the shape of the version that wrote it.",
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
        description="The topic in `source.topics`.",
    )
    topic: str = Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"target.topics.topic {NOT_A_TOPIC_NAME}"),
        description="Name in Kafka of the topic that its records go to. It must exist, and have the partitions that records go to.",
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
            "(self.partitioning == 'Explicit') == (has(self.partition) || has(self.partitions)) && !(has(self.partition) && has(self.partitions))",
            _EXPLICIT_NEEDS,
        ),
        cel("!has(self.migrations) || (has(self.schema) && self.schema == 'Migrate')", _ONLY_MIGRATE),
    )

    cluster_ref: ClusterReference | None = Field(
        default=None,
        description="The cluster that records are copied to. Default: the source's cluster (`spec.clusterRef`). The job's positions, ledger entry and audit log are kept there, and `validation` uses the schemas of the Topics there. Both clusters must allow the job's namespace.",
    )
    topic_: str | None = Field(
        alias="topic",
        default=None,
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"target.topic {NOT_A_TOPIC_NAME}"),
        description="Name of the topic in Kafka. It must exist, and have the partitions that records go to.",
    )
    topics: list[TopicPair] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_TOPICS,
        description="With `source.topics`, instead of `topic`: the target of each source topic. Each source topic needs a different target.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["source"]},
    )
    partitioning: TargetPartitioning = Field(
        default=TargetPartitioning.PRESERVE,
        description="How a record's target partition is chosen. `Preserve`: it has the same number as the source partition. `ByKey`: by the key's hash, with `spec.partitioner` of the target's Topic (`Murmur2` unless set), over the number of partitions that the target has when the job is planned. A record without a key goes to its source partition's number modulo that number. `Explicit`: as set in `partition` or `partitions`.",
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
        description="`Keep`: keys and values are copied unchanged. `Translate`: each schema id is replaced by the id that the same schema has in the target's Topic. `Migrate`: each value is written in the current version of the target's schema. Records that can't be converted are handled as `validation.onInvalid` says. Unless set, records are copied unchanged, with a warning if the target may have another registry.",
    )
    migrations: list[Migration] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description="With `schema: Migrate`: expressions for versions that the format's own rules can't convert, or shouldn't.",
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
