"""Settings of a ReplayJob of mode Redrive: the format of the dead letters, and their allowed destinations."""

from __future__ import annotations

from enum import StrEnum

from pydantic import Field

from sluice.api.base import Model, cel, rules, worded
from sluice.api.choices import DeadLetterFormat
from sluice.api.replay_target import RESERVED_TOPICS
from sluice.api.topic import NOT_A_TOPIC_NAME, TOPIC_NAME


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
        json_schema_extra=worded(f"redrive.topics.origin {NOT_A_TOPIC_NAME}"),
        description="Name in Kafka of the topic that records come from, as in their headers.",
    )
    target: str | None = Field(
        default=None,
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=worded(f"redrive.topics.target {NOT_A_TOPIC_NAME}"),
        description="Name in Kafka of the topic that records are sent to. Default: `origin`.",
    )

    @property
    def goes_to(self) -> str:
        """Name of the topic that they go to."""
        return self.target or self.origin


class Redrive(Model):
    """Sends dead letters back."""

    format: DeadLetterFormat = Field(
        description="Which headers name the topic that a record comes from. `Connect`: Kafka Connect's, `__connect.errors.topic` and `.partition` (written with `errors.deadletterqueue.context.headers.enable`). `Spring`: Spring for Apache Kafka's, `kafka_dlt-original-topic` and `-partition`, or `kafka_original-topic` and `-partition` after non-blocking retries (`@RetryableTopic`). `Sluice`: those of `validation.onInvalid: DeadLetter`, `sluice-dead-letter-source`. `ShareGroup`: Kafka's own for share groups (KIP-1191), `__dlq.errors.topic`, `.partition` and `.offset`; a record with neither key nor value is a pointer, and the replay sends the record that it points to. `SmallRye`: those of Quarkus, `dead-letter-topic` and `-partition`, or `delayed-retry-topic` and `-partition`. If a header occurs more than once, the oldest one counts: the first, and for `SmallRye` the last. All headers of that kind are removed from the records that are sent, unless `headers.rename` keeps them.",
    )
    topics: list[RedriveTopic] = Field(
        min_length=1,
        max_length=100,
        description="The topics that records may come from, and where they are sent. The partition is the one in their headers, if it exists; otherwise it is chosen by key, as by Kafka's default partitioner. The job's credentials are valid for these topics only.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["origin"]},
    )
    max_replays: int = Field(
        default=3,
        ge=1,
        le=1000,
        description="Highest number of times that a record is replayed, counted in its header `sluice-replay-count`, which each replay with `provenance: Headers` raises. A record that has reached this number isn't sent again, so that none goes round for ever: it is counted (`status.progress.exhausted`), and stays where it is.",
    )
    on_unroutable: OnUnroutable = Field(
        default=OnUnroutable.FAIL,
        description="What happens to a record whose headers don't name the topic it comes from, or name one that isn't in `topics`. `Fail`: the replay fails, and the record isn't sent; records that were committed before it stay in their targets. `Skip`: the record is counted (`status.progress.unroutable`) and shown (`status.progress.invalidRecords`), and stays where it is.",
    )

    @property
    def targets(self) -> list[str]:
        """Names of the topics that records may go to."""
        return sorted({topic.goes_to for topic in self.topics})


class Destination(Model):
    """Planned destination of the dead letters of one topic."""

    origin: str = Field(description="The topic that they come from.")
    origin_id: str | None = Field(
        default=None, description="With `format: ShareGroup`: Kafka's id of that topic, which pointers point to."
    )
    target: str = Field(description="The topic that they go to.")
    target_id: str = Field(description="Kafka's id of it.")
    partitions: int = Field(description="How many partitions it has.")
