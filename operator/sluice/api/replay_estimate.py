"""Estimate from a dry run of a ReplayJob."""

from pydantic import Field

from sluice.api.base import Model, Timestamp
from sluice.api.record_text import RecordText
from sluice.api.replay_progress import ProblemRecords


class SampleRecord(Model):
    """A record that would be copied."""

    topic: str = Field(description="Topic of the record.")
    partition: int = Field(description="Partition.")
    offset: int = Field(description="Offset.")
    timestamp: Timestamp | None = Field(default=None, description="The record's timestamp, if it is a valid date.")
    key_bytes: int | None = Field(
        default=None, description="Length of the key in bytes. Missing if the record has no key."
    )
    value_bytes: int | None = Field(
        default=None, description="Length of the value in bytes. Missing if the record has no value."
    )
    headers: list[RecordText] = Field(
        default_factory=list, description="Names of the record's headers, as they are in the source."
    )
    key: RecordText | None = Field(
        default=None, description="With `validation.samples: Full`: the beginning of the key."
    )
    value: RecordText | None = Field(
        default=None, description="With `validation.samples: Full`: the beginning of the value."
    )


class MigratedRecord(Model):
    """The value of a record before and after its migration."""

    topic: str = Field(description="Source topic of the record.")
    partition: int = Field(description="Partition.")
    offset: int = Field(description="Offset.")
    version: int | None = Field(
        default=None, description="Version of the source's schema that the value was written with."
    )
    before: RecordText = Field(description="The value in the source, decoded as JSON. Long values are truncated.")
    after: RecordText | None = Field(
        default=None, description="The value as it would be written, decoded as JSON. Missing if the record is invalid."
    )
    reason: str | None = Field(default=None, description="Why the record is invalid, if it is.")


class ReplayEstimate(Model):
    """A dry run's estimate of the replay, from batches sampled across its range."""

    records: int = Field(
        description=(
            "Estimated number of records that would be written. It includes records that `latestPerKey`, "
            "`SkipSuperseded` or `skipPresent` would skip, because a sample can't show how many those are."
        )
    )
    bytes: int = Field(description="Estimated size of the compressed record batches that would be written, in bytes.")
    invalid: int = Field(default=0, description="With `validation`: estimated number of invalid records.")
    expression_problems: list[ProblemRecords] | None = Field(
        default=None,
        description=(
            "Estimated number of records, for each cause, for which the expression in `select.value` can't be "
            "evaluated or compares different types. Rare causes may be missing from the sample."
        ),
    )
    seconds: int | None = Field(
        default=None,
        description=(
            "Estimated duration in seconds, excluding worker startup. It is based on `pace` or on the usual speed of "
            "workers, so slow brokers can make the replay take longer. Omitted if `pace.original.longestGapSeconds` "
            "is set."
        ),
    )
    looked_at: int = Field(description="Number of records that the estimate is based on.")
    problem: str | None = Field(
        default=None, description="The first error in the sample that would make the replay fail, if there is one."
    )
    samples: list[SampleRecord] = Field(
        default_factory=list, max_length=10, description="Some of the records that would be written."
    )
    migrated: list[MigratedRecord] | None = Field(
        default=None,
        max_length=10,
        description=(
            "With `target.schema: Migrate` and `validation.samples: Full`: some values before and after their "
            "migration."
        ),
    )
