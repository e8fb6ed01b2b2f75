"""A ConsumerGroup's dead-letter topic: its limits, and what is known of the records in it."""

from pydantic import Field

from sluice.api.base import Model, cel, pattern_message, rules
from sluice.api.choices import DeadLetterFormat
from sluice.api.record_text import RecordText
from sluice.api.retention_status import Finding
from sluice.api.topic_names import NOT_A_TOPIC_NAME, RESERVED_TOPICS, TOPIC_NAME


class DeadLetters(Model):
    """The topic with the records that the group failed to process."""

    model_config = rules(
        cel(
            " && ".join(f"!self.topic.startsWith('{prefix}')" for prefix in RESERVED_TOPICS),
            "deadLetters.topic can't start with __ or sluice-: such names are reserved for Kafka and Sluice",
        ),
    )

    topic: str = Field(
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"deadLetters.topic {NOT_A_TOPIC_NAME}"),
        description="Name in Kafka of the dead-letter topic. The group's members write to it; for a share group, the brokers write to it.",
    )
    format: DeadLetterFormat | None = Field(
        default=None,
        description="Format of the dead letters' headers, with the same values as a ReplayJob's `redrive.format`. Sluice "
        "reads each record's failure reason from these headers. Default: `ShareGroup` for a share group; for "
        "other groups, no reasons are read.",
    )
    max_records: int | None = Field(
        default=None,
        ge=0,
        description="Highest allowed number of waiting dead letters, counted in offsets, which include transaction markers. A dead letter is waiting if it is in the topic, no Redrive has sent it, and it wasn't given up.",
    )
    max_seconds: int | None = Field(
        default=None, ge=0, description="Highest allowed age of the oldest waiting dead letter, in seconds."
    )
    max_per_hour: int | None = Field(
        default=None, ge=0, description="Highest allowed number of waiting dead letters that arrived in the last hour."
    )


class ReasonCount(Model):
    """A failure reason, and how many waiting dead letters have it."""

    reason: RecordText = Field(description="The failure reason in the dead letters' headers.")
    records: int = Field(description="Number of waiting dead letters with this reason.")


class DeadLettersReport(Model):
    """Numbers of a dead-letter topic at one moment."""

    request: str = Field(description="Value of the annotation that requested this report.")
    records: int = Field(
        description="Number of waiting dead letters. Without `reasonCounts`, it is counted in offsets."
    )
    seconds: int | None = Field(default=None, description="Age of the oldest waiting dead letter, in seconds.")
    may_be_older: bool | None = Field(
        default=None, description="True if `seconds` is a minimum, because Sluice hasn't read all waiting dead letters."
    )
    last_hour: int = Field(description="Number of waiting dead letters that arrived in the last hour.")
    reason_counts: list[ReasonCount] | None = Field(
        default=None,
        description="The five most frequent failure reasons. Present only if Sluice has read every waiting dead letter.",
    )


class DeadLettersStatus(Model):
    """Observed state of a dead-letter topic, without its ever-changing numbers (those are metrics)."""

    topic_id: str = Field(description="Kafka's id of the dead-letter topic.")
    redriven: dict[str, int] | None = Field(
        default=None, description="For each partition, the offset before which no dead letter is waiting."
    )
    redriven_ranges: dict[str, str] | None = Field(
        default=None,
        description="For each partition, later offsets whose dead letters aren't waiting either, such as `3-5,9`.",
    )
    unlisted_partitions: list[int] | None = Field(
        default=None,
        description="Partitions that are missing from `redrivenRanges`, because the topic has more than 10,000 such ranges. The number of waiting dead letters is still correct.",
    )
    redriven_by: list[str] | None = Field(
        default=None,
        description="The last three ReplayJobs that sent or gave up dead letters, newest first, each with the topics that it sent them to.",
    )
    exceeded: dict[str, int] | None = Field(
        default=None, description="The limits in `spec.deadLetters` that were exceeded at the last check."
    )
    starts: list[int] | None = Field(default=None, description="First offset of each partition at the last check.")
    deleted: Finding | None = Field(
        default=None, description="The latest dead letters that were deleted before a Redrive had read them."
    )
    oldest: str | None = Field(
        default=None, description="Timestamp of the oldest waiting dead letter. Missing if none is waiting."
    )
    reasons: list[RecordText] | None = Field(
        default=None,
        description="The five most frequent failure reasons in the headers of the latest waiting dead letters.",
    )
    report: DeadLettersReport | None = Field(
        default=None,
        description="Number and age of the waiting dead letters. Present only while `kubectl sluice group show` requests them.",
    )
