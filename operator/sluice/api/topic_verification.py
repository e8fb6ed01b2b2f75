"""The status of a full pass over a topic's records. It has offsets, and never keys or values."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import Model, Timestamp

MAX_WRITERS: Final = 20
MAX_SCHEMA_IDS: Final = 500
MAX_KEYS: Final = 1_000_000
"""Most keys that a pass remembers, in 21 bytes each."""


class WriterKind(StrEnum):
    """The way in which a producer writes, as its batches show it."""

    PLAIN = "Plain"
    IDEMPOTENT = "Idempotent"
    TRANSACTIONAL = "Transactional"


class OffsetInPartition(Model):
    """The place of a record."""

    partition: int = Field(description="Partition.")
    offset: int = Field(description="Offset.")


class SeenWriter(Model):
    """A producer whose records were read."""

    producer_id: int | None = Field(
        default=None,
        description="Producer id. Missing for all writers without idempotence together, and for those beyond the first 1,000.",
    )
    kind: WriterKind = Field(description="`Plain` (without idempotence), `Idempotent` or `Transactional`.")
    records: int = Field(description="Number of its records.")
    example: OffsetInPartition = Field(description="One of its records; a misplaced one if there is any.")
    misplaced: int = Field(
        description="Its records whose partition isn't the one that `spec.partitioner` chooses now. For `Custom`, or without that field, Sluice compares with `Murmur2`."
    )
    partitioners: list[str] = Field(
        default_factory=list,
        description="The partitioners that explain where its records are, such as `CRC32`, `Murmur2 over 3 partitions` or `unknown`.",
    )


class SeenVersion(Model):
    """A version of the schema that records name."""

    id: int | None = Field(default=None, description="Schema id.")
    guid: str | None = Field(default=None, description="GUID, if records name the version by that.")
    records: int = Field(description="Its records in the topic.")
    archived: int = Field(description="Its records in `archives`.")


class SplitKey(Model):
    """A key with records in two partitions."""

    first: OffsetInPartition = Field(description="One record of the key.")
    second: OffsetInPartition = Field(description="A record of the same key in another partition.")


class VerificationResult(Model):
    """Findings of a full pass."""

    problems: list[str] = Field(default_factory=list, description="What doesn't fit the Topic.")
    doubts: list[str] = Field(default_factory=list, description="What the records leave open.")
    unread: list[str] = Field(default_factory=list, description="What couldn't be read or counted, and why.")
    records: int = Field(default=0, description="Number of committed records that were read in the topic.")
    archives: list[str] | None = Field(
        default=None, description="With `schema.against: Retained`: the Archives that were searched for versions."
    )
    versions: list[SeenVersion] | None = Field(
        default=None, description="With `schema.framing: Confluent`: the versions that values name."
    )
    unframed: int = Field(default=0, description="With `schema.framing: Confluent`: values that name no version.")
    writers: list[SeenWriter] = Field(
        default_factory=list, description=f"Up to {MAX_WRITERS} writers, beginning with those that don't fit."
    )
    other_writers: int = Field(default=0, description="Number of further writers, at least.")
    keys: int = Field(default=0, description="Number of different keys that were compared.")
    one_key_in: int = Field(
        default=1,
        description=f"1 if all keys were compared. Beyond {MAX_KEYS:,} keys, Sluice compares only one key in 2, 4, 8 and so on.",
    )
    split_keys: int = Field(default=0, description="Number of the compared keys that are in several partitions.")
    split_examples: list[SplitKey] = Field(default_factory=list, description="Some of these keys.")


class TopicVerification(Model):
    """A full pass over a topic's records."""

    request: str | None = Field(default=None, description="Value of the annotation `sluice.dev/verify` at its start.")
    topic_id: str = Field(description="Kafka's id of the topic that is read.")
    observed_generation: int | None = Field(default=None, description="The Topic's generation at its start.")
    start_time: Timestamp = Field(description="When it began. Later records aren't read.")
    percent: int | None = Field(default=None, description="Progress; missing while it waits for its turn.")
    completion_time: Timestamp | None = Field(default=None, description="When it ended.")
    result: VerificationResult | None = Field(default=None, description="Findings, once it has ended.")
