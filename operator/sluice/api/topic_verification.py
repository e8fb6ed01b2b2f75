"""The status of a full scan over a topic's records. It has offsets, and never keys or values."""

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
        description="Producer id. Unset for the entry that combines all producers without idempotence, and for "
        "producers beyond the first 1,000.",
    )
    kind: WriterKind = Field(description="`Plain` (without idempotence), `Idempotent` or `Transactional`.")
    records: int = Field(description="Number of records from this producer.")
    example: OffsetInPartition = Field(
        description="An example record from this producer. A record in the wrong partition is chosen if there is one."
    )
    misplaced: int = Field(
        description="Number of the producer's records that aren't in the partition that `spec.partitioner` currently "
        "selects. If that field is `Custom` or unset, Sluice compares with `Murmur2`."
    )
    partitioners: list[str] = Field(
        default_factory=list,
        description="The partitioners that match the partitions of the producer's records, such as `CRC32`, `Murmur2 "
        "over 3 partitions` or `unknown`.",
    )


class SeenVersion(Model):
    """A version of the schema that records refer to."""

    id: int | None = Field(default=None, description="Schema id.")
    guid: str | None = Field(default=None, description="GUID, if records identify the version by its GUID.")
    records: int = Field(description="Number of records with this version in the topic.")
    archived: int = Field(description="Number of records with this version in `archives`.")


class SplitKey(Model):
    """A key with records in two partitions."""

    first: OffsetInPartition = Field(description="An example record with the key.")
    second: OffsetInPartition = Field(description="A record with the same key in another partition.")


class VerificationResult(Model):
    """Findings of a full scan."""

    problems: list[str] = Field(default_factory=list, description="Findings that contradict the Topic's spec.")
    doubts: list[str] = Field(default_factory=list, description="Checks for which the records gave no clear result.")
    unread: list[str] = Field(default_factory=list, description="What couldn't be read or counted, and why.")
    records: int = Field(default=0, description="Number of committed records that were read in the topic.")
    archives: list[str] | None = Field(
        default=None,
        description="With `schema.against: Retained`, the Archives that were searched for schema versions.",
    )
    versions: list[SeenVersion] | None = Field(
        default=None, description="With `schema.framing: Confluent`, the schema versions that values refer to."
    )
    unframed: int = Field(
        default=0, description="With `schema.framing: Confluent`, the number of values without a schema id."
    )
    writers: list[SeenWriter] = Field(
        default_factory=list,
        description=f"Up to {MAX_WRITERS} producers. Producers that don't comply are listed first.",
    )
    other_writers: int = Field(
        default=0, description="At least this many other producers were found but aren't listed."
    )
    keys: int = Field(default=0, description="Number of different keys that were compared.")
    one_key_in: int = Field(
        default=1,
        description=f"Sampling interval: 1 means that all keys were compared. Above {MAX_KEYS:,} keys, Sluice compares "
        "only every 2nd, 4th or 8th key, and so on.",
    )
    split_keys: int = Field(default=0, description="Number of the compared keys that are in several partitions.")
    split_examples: list[SplitKey] = Field(
        default_factory=list, description="Examples of keys that are in several partitions."
    )


class TopicVerification(Model):
    """A full scan of a topic's records."""

    request: str | None = Field(
        default=None, description="Value of the `sluice.dev/verify` annotation when the scan started."
    )
    topic_id: str = Field(description="Kafka's id of the topic that is read.")
    observed_generation: int | None = Field(default=None, description="The Topic's generation when the scan started.")
    start_time: Timestamp = Field(description="When the scan started. Later records aren't read.")
    percent: int | None = Field(default=None, description="Progress in percent. Unset while the scan is queued.")
    completion_time: Timestamp | None = Field(default=None, description="When the scan finished.")
    result: VerificationResult | None = Field(
        default=None, description="Findings of the scan. Present after it has finished."
    )
