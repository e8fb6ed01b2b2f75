"""Validation of the values that a ReplayJob copies, and its report on invalid values."""

from enum import StrEnum

from pydantic import Field

from sluice.api.base import Model, cel, pattern_message, rules
from sluice.api.choices import OnInvalid
from sluice.api.record_text import RecordText
from sluice.api.topic_names import NOT_A_TOPIC_NAME, RESERVED_TOPICS, TOPIC_NAME


class Samples(StrEnum):
    """Level of detail in samples of invalid records."""

    REDACTED = "Redacted"
    FULL = "Full"


class Validation(Model):
    """Values are judged by the schema of the Topic that they go to, as it is when the replay is planned."""

    model_config = rules(
        cel(
            "(self.onInvalid == 'DeadLetter') == has(self.deadLetterTopic)",
            "validation.deadLetterTopic is needed with onInvalid: DeadLetter, and not allowed otherwise",
        ),
        cel(
            "!has(self.deadLetterTopic) || "
            + " && ".join(f"!self.deadLetterTopic.startsWith('{prefix}')" for prefix in RESERVED_TOPICS),
            "deadLetterTopic can't start with __ or sluice-: such topics are reserved for Kafka and Sluice; "
            "choose another",
        ),
    )

    on_invalid: OnInvalid = Field(
        default=OnInvalid.FAIL,
        description="`Fail`: the replay fails at the first invalid record; records that were committed before it remain "
        "in the target. `Skip`: invalid records are left out and counted. `DeadLetter`: invalid records are "
        "written to `deadLetterTopic` exactly once, and are counted.",
    )
    dead_letter_topic: str | None = Field(
        default=None,
        min_length=1,
        max_length=249,
        pattern=TOPIC_NAME,
        json_schema_extra=pattern_message(f"validation.deadLetterTopic {NOT_A_TOPIC_NAME}"),
        description="Name in Kafka of the topic for invalid records. The topic must exist, and have every partition that "
        "is copied from the source. It can't be the source or a target. The records keep their partition, "
        "key, value, timestamp and headers, and get the headers `sluice-dead-letter-reason`, "
        "`sluice-dead-letter-source` (topic/partition/offset) and `sluice-dead-letter-job`.",
    )
    samples: Samples = Field(
        default=Samples.REDACTED,
        description="How much of a record's contents is shown in `status.progress.invalidRecords`, in error messages, "
        "and in `status.estimate` of a dry run. `Redacted`: only the record's partition and offset, and the "
        "part of the schema that it violates. `Full`: also a description of the error, and the beginning of "
        "the key and the value. Anyone who can read ReplayJobs can see this information.",
    )


class InvalidRecord(Model):
    """A record of the source whose value isn't what the target's schema says, or that can't be sent back."""

    topic: str | None = Field(
        default=None, description="Source topic of the record. Set only if the replay has several source topics."
    )
    partition: int = Field(description="Partition of the record.")
    offset: int = Field(description="Offset of the record.")
    reason: str = Field(description="Why the record is invalid.")
    key: RecordText | None = Field(default=None, description="With `samples: Full`: the beginning of the key.")
    value: RecordText | None = Field(default=None, description="With `samples: Full`: the beginning of the value.")
