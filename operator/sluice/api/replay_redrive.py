"""Settings of a ReplayJob of mode Redrive: the format of the dead letters, and their allowed destinations."""

from enum import StrEnum

from pydantic import Field

from sluice.api.base import Model, Timestamp, cel, pattern_message, rules
from sluice.api.choices import DeadLetterFormat
from sluice.api.topic_names import NOT_A_TOPIC_NAME, RESERVED_TOPICS, TOPIC_NAME


class OnUnroutable(StrEnum):
    """Policy for a dead letter that can't be sent back."""

    FAIL = "Fail"
    SKIP = "Skip"


class RedriveTopic(Model):
    """Destination of the dead letters of one topic."""

    model_config = rules(
        cel(
            " && ".join(f"!(has(self.target) ? self.target : self.origin).startsWith('{p}')" for p in RESERVED_TOPICS),
            "dead letters can't go to topics that start with __ or sluice-: such names are reserved for "
            "Kafka and Sluice",
        ),
    )

    origin: str = Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"redrive.topics.origin {NOT_A_TOPIC_NAME}"),
        description="Kafka topic that the records came from, as it appears in their headers.",
    )
    target: str | None = Field(
        default=None,
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"redrive.topics.target {NOT_A_TOPIC_NAME}"),
        description="Kafka topic that the records are sent to. Default: `origin`.",
    )

    @property
    def goes_to(self) -> str:
        """The topic that the dead letters are sent to: ``target``, or else their origin."""
        return self.target or self.origin


class Redrive(Model):
    """Sends dead letters back."""

    format: DeadLetterFormat = Field(
        description=(
            "Format of the headers that identify the topic which a dead letter came from. `Connect` (Kafka Connect "
            "with `errors.deadletterqueue.context.headers.enable`) uses `__connect.errors.topic` and `.partition`. "
            "`Spring` (Spring for Apache Kafka) uses `kafka_dlt-original-topic` and `-partition`, or "
            "`kafka_original-topic` and `-partition` after non-blocking retries (`@RetryableTopic`), or "
            "`x-original-topic` and `-partition` (Spring Cloud Stream). `Sluice` (replays "
            "with `validation.onInvalid: DeadLetter`) uses `sluice-dead-letter-source`. `ShareGroup` (Kafka's share "
            "groups, KIP-1191) uses `__dlq.errors.topic`, `.partition` and `.offset`. In that format, a record without "
            "key and value is a pointer, and the replay sends the record that it points to. `SmallRye` (Quarkus) uses "
            "`dead-letter-topic` and `-partition`, or `delayed-retry-topic` and `-partition`. `Streams` (Kafka "
            "Streams with `errors.dead.letter.queue.topic.name`) uses the latest `__streams.errors.topic` and "
            "`.partition`, and a record without key and value is unroutable. If the headers describe several failures, "
            "Sluice uses the latest one that isn't in a retry topic, such as `orders-retry-0`. All headers "
            "of the format are removed from the records that are sent, unless `headers.rename` renames them."
        ),
    )
    topics: list[RedriveTopic] = Field(
        min_length=1,
        max_length=100,
        description=(
            "The topics that records may come from, and where they are sent. A record goes to the partition of its key "
            "if the target's Topic sets `spec.partitioner` to `Murmur2`, `CRC32` or `FNV1a`. Otherwise the record "
            "keeps its partition number, unless the target is partitioned differently from the origin. In that case, "
            "`Murmur2` chooses the partition, or with `Custom` the record is unroutable. The replay's credentials are "
            "valid only for these topics."
        ),
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["origin"]},
    )
    max_replays: int = Field(
        default=3,
        ge=1,
        le=1000,
        description=(
            "Maximum number of times that a record is replayed, which prevents endless loops. The count is kept in the "
            "header `sluice-replay-count`, which each replay with `provenance: Headers` increases. A record that has "
            "reached the limit isn't sent again. It remains waiting, and is counted in "
            "`status.progress.exhausted`."
        ),
    )
    on_unroutable: OnUnroutable = Field(
        default=OnUnroutable.FAIL,
        description=(
            "What happens to a record whose headers don't identify its original topic, or refer to a topic that isn't "
            "in `topics`. With `Fail`, the replay fails at that record, and records that were already sent remain in "
            "their targets. With `Skip`, the record remains waiting, and is counted in "
            "`status.progress.unroutable` and shown in `status.progress.invalidRecords`."
        ),
    )

    @property
    def targets(self) -> list[str]:
        """Names of the topics that records may go to."""
        return sorted({topic.goes_to for topic in self.topics})


class Destination(Model):
    """Planned destination of the dead letters of one topic."""

    origin: str = Field(description="The topic that the dead letters come from.")
    origin_id: str | None = Field(
        default=None,
        description=(
            "With `format: ShareGroup`: Kafka's id of the topic in `origin`. Dead letters without key and value point "
            "to records of that topic."
        ),
    )
    restored_at: Timestamp | None = Field(
        default=None,
        description=(
            "With `format: ShareGroup`: when the cluster was restored from an archive. Older dead letters point to "
            "offsets from before the restore, so their original records can't be found."
        ),
    )
    target: str = Field(description="The topic that the dead letters are sent to.")
    target_id: str = Field(description="Kafka's id of the target topic.")
    partitions: int = Field(description="Number of partitions of the target topic.")
    by_key: bool | None = Field(
        default=None,
        description=(
            "Whether each record's partition is chosen by its key. Otherwise a record keeps the partition number that "
            "it had in `origin`, if the target has that partition."
        ),
    )
