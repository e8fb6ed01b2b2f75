"""Progress of a Copy or a Redrive, and the causes of its delays."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model, Timestamp
from sluice.api.choices import ExpressionProblem
from sluice.api.replay_validation import InvalidRecord


class ReplayOutage(Model):
    """A time in which nothing moves, and not by anybody's wish."""

    since: Timestamp = Field(description="When the outage began.")
    reason: str = Field(
        description="Reason of the condition `Ready`: `KafkaUnreachable`, or `Running` if Kafka answers."
    )
    message: str = Field(description="The latest error.")


class ProblemRecords(Model):
    """The records that give the expression in `select.value` the same kind of problem, and one example."""

    cause: ExpressionProblem = Field(
        description="With `DifferentTypes`, the expression has a result, but has compared values of different types, which are never equal. With the other causes, it can't be evaluated."
    )
    records: int = Field(description="Number of records.")
    topic: str | None = Field(
        default=None, description="Source topic of the example. Present only if the replay has several."
    )
    partition: int = Field(description="Partition of the example.")
    offset: int = Field(description="Offset of the example.")
    reason: str = Field(description="The problem of the example. It doesn't quote the record.")


class ReplayProgress(Model):
    """Progress of the replay, from the committed positions."""

    offsets_done: int = Field(description="Number of offsets that the replay has processed.")
    percent: int = Field(ge=0, le=100, description="Percentage of the range's offsets that the replay has processed.")
    records: int = Field(description="Records written to the target.")
    bytes: int = Field(description="Bytes of record batches written to the target.")
    filtered: int = Field(default=0, description="Records that `select` or `excludeReplayed` left out.")
    unevaluated: int = Field(
        default=0,
        description="Records for which the expression in `select.value` can't be evaluated. With `onError: Exclude`, they are also counted in `filtered`.",
    )
    expression_problems: list[ProblemRecords] | None = Field(
        default=None,
        description="The records of `unevaluated` by cause, and those in which the expression has compared different types. `kubectl sluice replay report` prints the command that lists the unevaluated ones.",
    )
    superseded: int = Field(
        default=0,
        description="Records that `ordering: SkipSuperseded` left out, because the target has newer records with their keys.",
    )
    present: int = Field(
        default=0,
        description="Records that `skipPresent` left out, because the target has them already. In a Redrive: dead letters of share groups that stand for the same record as a later one.",
    )
    invalid: int = Field(default=0, description="Records that are invalid, and were left out (`validation`).")
    exhausted: int = Field(
        default=0,
        description="Dead letters that weren't sent back, because they were replayed `maxReplays` times already.",
    )
    unroutable: int = Field(
        default=0,
        description="Dead letters that weren't sent back, because their headers don't name an allowed origin.",
    )
    unresolvable: int = Field(
        default=0,
        description="Dead letters of share groups that weren't sent back, because the records that they point to no longer exist.",
    )
    copies: int = Field(
        default=0,
        description="Of `records`: dead letters of share groups that were sent without the original's headers and timestamp. The original no longer exists, and Kafka's copy has only key and value.",
    )
    expired: int = Field(
        default=0,
        description="Offsets whose records the source's retention deleted before they were copied (`source.onExpired: Skip`).",
    )
    checksum: int = Field(
        default=0,
        description="Sum of the CRC-32C of all record batches written. The target's log has the same checksums "
        "(`kafka-dump-log.sh` shows them), unless its brokers recompress.",
    )
    invalid_records: list[InvalidRecord] = Field(
        default_factory=list,
        max_length=10,
        description="Examples of records that are invalid, or that can't be sent back: the first ones of their partitions.",
    )
    records_per_second: int = Field(description="Records per second since the last progress report.")
    seconds_left: int | None = Field(default=None, description="Estimated time to completion.")
    holding: str | None = Field(
        default=None,
        description="What the workers wait for before they write more (`pace.holdWhile`); missing if they don't wait.",
    )
    outage: ReplayOutage | None = Field(
        default=None, description="Outage of Kafka that the replay waits for. It doesn't count towards `backoffLimit`."
    )
    positions: list[int] = Field(
        default_factory=list,
        description="Committed position in each partition, in the order of `plan.partitions`. If Sluice later finds a lower position in Kafka, the committed one was lost, and the replay fails.",
    )
