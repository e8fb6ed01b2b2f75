"""Estimate from a dry run of a ReplayJob."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model, Timestamp
from sluice.api.record_text import RecordText


class SampleRecord(Model):
    """A record that would be copied."""

    topic: str = Field(description="Topic that it is in.")
    partition: int = Field(description="Partition.")
    offset: int = Field(description="Offset.")
    timestamp: Timestamp | None = Field(default=None, description="Its timestamp, if it is a valid date.")
    key_bytes: int | None = Field(default=None, description="Length of its key; none if it has no key.")
    value_bytes: int | None = Field(default=None, description="Length of its value; none if it has no value.")
    headers: list[RecordText] = Field(
        default_factory=list, description="Names of its headers, as they are in the source."
    )
    key: RecordText | None = Field(default=None, description="With `validation.samples: Full`: how its key begins.")
    value: RecordText | None = Field(default=None, description="With `validation.samples: Full`: how its value begins.")


class ReplayEstimate(Model):
    """A dry run's estimate of the replay, from batches sampled across its range."""

    records: int = Field(
        description="About how many records would be written. Records that `latestPerKey`, `SkipSuperseded` and `skipPresent` would leave out count as written, because their number isn't known."
    )
    bytes: int = Field(description="About how many bytes of record batches, compressed as they are.")
    invalid: int = Field(default=0, description="With `validation`: about how many records are invalid.")
    seconds: int | None = Field(
        default=None,
        description="About how long the replay would take after its workers have started, by `pace` or by the usual speed of workers; brokers may be slower. Missing if `pace.original` has a longest gap.",
    )
    looked_at: int = Field(description="Number of records that the estimate is based on.")
    problem: str | None = Field(
        default=None, description="Error of the first of these records at which the replay would fail, if there is one."
    )
    samples: list[SampleRecord] = Field(
        default_factory=list, max_length=10, description="Some of the records that would be written."
    )
