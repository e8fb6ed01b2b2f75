"""The frozen plan of a Copy or a Redrive: which offsets of which partitions, and where they go."""

from pydantic import Field

from sluice.api.base import Model, Timestamp, omit_default
from sluice.api.choices import Partitioner, VersionConversion
from sluice.api.replay_redrive import Destination

Place = tuple[str, int]
"""A partition of a plan: its topic, which is empty where there is only one, and its number."""


class SchemaMapping(Model):
    """A version of the source's schema, and the schema that its records use in the target."""

    key: bool = Field(
        default=False,
        description="True if this entry is for the key schema rather than the value schema.",
        json_schema_extra=omit_default(),
    )
    version: int = Field(description="Number of the version.")
    from_id: int | None = Field(default=None, description="Schema id in the source.")
    from_guid: str | None = Field(default=None, description="GUID in the source.")
    to_id: int | None = Field(default=None, description="Schema id in the target.")
    to_guid: str | None = Field(default=None, description="GUID in the target.")
    by: VersionConversion = Field(
        description=(
            "How values are converted. With `Id`, only the schema id changes. `Rules` uses the format's own rules, and "
            "`Expression` uses an entry of `target.migrations`. `Invalid` means that the target doesn't have this "
            "schema, so its records are invalid."
        )
    )
    dropped_fields: list[str] | None = Field(
        default=None,
        description=(
            "Fields of this version that consumers of the target won't see, because the target's schema doesn't "
            "include them or the expression doesn't read them."
        ),
    )
    defaulted_fields: list[str] | None = Field(
        default=None, description="Fields of the target's schema that are set to their default, or remain unset."
    )
    notes: list[str] | None = Field(
        default=None, description="Other changes to values, and values that can't be converted."
    )
    unlisted: int | None = Field(
        default=None,
        description=(
            "Number of entries omitted from `notes`, `defaultedFields` and `droppedFields` to keep the plan small. "
            "`notes` is shortened first, and `droppedFields` last."
        ),
    )


class TopicPlan(Model):
    """Plan for one of several topics."""

    source: str = Field(description="The topic that is read.")
    source_id: str = Field(description="Kafka's id of the source topic.")
    target: str = Field(description="The topic that the records are copied to.")
    target_id: str = Field(description="Kafka's id of the target topic.")
    offsets: int = Field(description="Number of offsets in the topic's range. The number of records can be lower.")
    schema_hash: str | None = Field(default=None, description="With `validation`: hash of the target's schema.")
    source_schema_hash: str | None = Field(
        default=None,
        description=(
            "Hash of the schema with which the source's values are read. Present only with `select.value`, "
            "`skipPresent.by: Field` or `target.schema`."
        ),
    )
    target_schema_hash: str | None = Field(
        default=None,
        description=(
            "With `skipPresent.by: Field` or `target.schema`: hash of the schema with which the target's values are "
            "read or written."
        ),
    )
    schema_map: list[SchemaMapping] | None = Field(
        default=None, description="With `target.schema: Translate` or `Migrate`: how each schema version is converted."
    )
    target_partitions: int | None = Field(
        default=None,
        description=(
            "With `target.partitioning: ByKey`: number of the target's partitions over which keys are distributed."
        ),
    )
    residency: list[str] | None = Field(
        default=None, description="Regions in which the topic's records must stay, as set in the source's Topic."
    )


class PartitionRange(Model):
    """The planned range of one partition."""

    topic: str | None = Field(
        default=None, description="Topic of the partition. Set only if the replay has several topics."
    )
    partition: int = Field(description="Partition.")
    start: int = Field(description="First offset.")
    end: int = Field(description="Offset at which the range ends (exclusive).")
    shard: int = Field(
        description=(
            "Number of the worker that copies this partition, unless `plan.sharing` assigns it to another worker."
        )
    )
    from_time: Timestamp | None = Field(
        default=None,
        description=(
            "Start time for this partition; earlier records are skipped. Present only if the partitions have different "
            "start or end times, or if `source.range.overrides` is set. Otherwise see `plan.fromTime`."
        ),
    )
    to_time: Timestamp | None = Field(
        default=None,
        description=(
            "End time for this partition; records at or after it are skipped. Present only if the partitions have "
            "different start or end times, or if `source.range.overrides` is set. Otherwise see `plan.toTime`."
        ),
    )
    unread_from: int | None = Field(
        default=None,
        description=(
            "Offset at which the replay stops reading, if the range has an end time. All records that Sluice sampled "
            "after this offset are newer than the end time. Omitted if no record of the range can come after `end`. "
            "To read the whole partition, set `source.range.readToEnd` to true."
        ),
    )

    @property
    def place(self) -> Place:
        """The (topic, partition) that identifies this range; the topic is empty in a replay of one topic."""
        return self.topic or "", self.partition


class Sharing(Model):
    """Assignment of partitions to workers after `spec.parallelism` was changed during the replay."""

    epoch: int = Field(
        description=(
            "Number of times that partitions were reassigned to workers. Results from workers with an earlier "
            "assignment are ignored."
        )
    )
    parallelism: int = Field(description="The value of `spec.parallelism` for this assignment.")
    shards: list[int] = Field(description="The worker assigned to each partition, in the same order as `partitions`.")
    left: list[int] = Field(
        default_factory=list,
        description=(
            "Offsets that each worker had left to copy when the partitions were reassigned. `pace` is divided among "
            "the workers in this proportion."
        ),
    )
    producers: int = Field(
        default=0,
        description="Highest number of workers so far. Each of those workers may have left a transaction open.",
    )


class PlannedArchive(Model):
    """The archive that a replay reads."""

    name: str = Field(description="Name of the Archive.")
    id: str = Field(description="Id of the archive in the bucket.")


class ReplayPlan(Model):
    """The plan of a replay, which fixes its range. Records that arrive later aren't copied."""

    hash: str = Field(description="Hash of this plan.")
    planned_at: Timestamp = Field(description="When the plan was made.")
    source_topic_id: str = Field(description="Kafka's id of the source topic; empty if the plan has `topics`.")
    target_topic_id: str = Field(
        description="Kafka's id of the target topic; empty if the plan has `topics` or `destinations`."
    )
    archive: PlannedArchive | None = Field(default=None, description="With `source.archive`: the archive that is read.")
    topics: list[TopicPlan] | None = Field(default=None, description="With `source.topics`: the plan for each topic.")
    destinations: list[Destination] | None = Field(
        default=None, description="With `mode: Redrive`: where the dead letters of each topic go."
    )
    from_time: Timestamp | None = Field(default=None, description="Records before this time are skipped.")
    to_time: Timestamp | None = Field(default=None, description="Records at or after this time are skipped.")
    schema_hash: str | None = Field(
        default=None,
        description=(
            "With `validation`: hash of the target's schema when the plan was made. For a Redrive, the hash covers the "
            "schemas of all its targets."
        ),
    )
    source_schema_hash: str | None = Field(
        default=None,
        description=(
            "Hash of the schema with which the source's values are read, including all its versions, as it was when "
            "the plan was made. Present only with `select.value`, `skipPresent.by: Field` or `target.schema`, and only "
            "if values can't be read as plain JSON."
        ),
    )
    target_schema_hash: str | None = Field(
        default=None,
        description=(
            "With `skipPresent.by: Field` or `target.schema`: hash of the schema with which the target's values are "
            "read or written."
        ),
    )
    schema_map: list[SchemaMapping] | None = Field(
        default=None, description="With `target.schema: Translate` or `Migrate`: how each schema version is converted."
    )
    dead_letter_topic_id: str | None = Field(
        default=None, description="With `onInvalid: DeadLetter`: Kafka's id of the dead-letter topic."
    )
    offsets: int = Field(
        description="Number of offsets in the range, without `gaps`. The number of records can be lower."
    )
    gaps: dict[str, str] | None = Field(
        default=None,
        description=(
            "For each partition, the offsets between its `start` and `end` that the plan leaves out, such as `3-5,9`: "
            "dead letters that are no longer waiting or weren't chosen, or an archive's gaps after the end time."
        ),
    )
    sharing_groups: dict[str, list[str]] | None = Field(
        default=None,
        description="If several consumer groups share the dead-letter topic: the topics of each group, by its id.",
    )
    owner_group: str | None = Field(
        default=None, description="With `sharingGroups`: the group whose dead letters are sent or given up."
    )
    partitions: list[PartitionRange] = Field(default_factory=list, description="The range of each partition.")
    sharing: Sharing | None = Field(
        default=None,
        description=(
            "Assignment of partitions to workers, if `spec.parallelism` was changed during the replay. The plan's hash "
            "doesn't cover this field."
        ),
    )
    residency: list[str] | None = Field(
        default=None, description="Regions in which the records must stay, as set in the sources' Topics."
    )
    target_partitions: int | None = Field(
        default=None,
        description=(
            "With `target.partitioning: ByKey`: number of the target's partitions over which keys are distributed."
        ),
    )
    partitioners: dict[str, Partitioner] | None = Field(
        default=None,
        description=(
            "With `target.partitioning: ByKey`, and in a Redrive: `spec.partitioner` of each target's Topic object, "
            "or the partitioner that Sluice has inferred. Targets that aren't listed use `Murmur2`."
        ),
    )
    tombstone_targets: list[str] | None = Field(
        default=None,
        description=(
            "With a filter on values or headers: the compacted targets, which also get the tombstones of the keys that "
            "the filter selects."
        ),
    )
    expression_rules: int | None = Field(
        default=None,
        description=(
            "With `select.value` or `target.schema: Migrate`: version of the rules that workers use to evaluate "
            "expressions and migrate values. It is set when the replay starts, and omitted if a release before 0.4.0 "
            "started the replay. The plan's hash doesn't cover this field."
        ),
    )
    warnings: list[str] = Field(
        default_factory=list, description="Warnings to read before the replay runs, the most serious first."
    )
    warning_codes: list[str] | None = Field(
        default=None,
        description=(
            "The code of each entry of `warnings`, in the same order, such as `StartDeleted`. Use the codes in "
            "scripts, because the wording of a warning can change. Omitted in plans of releases up to 0.4.0."
        ),
    )

    @property
    def epoch(self) -> int:
        """Number of times that partitions were reassigned to workers."""
        return self.sharing.epoch if self.sharing else 0

    @property
    def shards(self) -> dict[Place, int]:
        """Worker of each partition, as currently assigned."""
        now = self.sharing.shards if self.sharing else [p.shard for p in self.partitions]
        return {p.place: shard for p, shard in zip(self.partitions, now, strict=True)}

    def has_times(self, part: PartitionRange) -> bool:
        """Whether times select among the records of one of the plan's partitions."""
        return any((self.from_time, self.to_time, part.from_time, part.to_time))
