"""Progress of a Copy or a Redrive, and the causes of its delays."""

from pydantic import Field

from sluice.api.base import Model, Timestamp
from sluice.api.choices import ExpressionProblem
from sluice.api.replay_validation import InvalidRecord


class ReplayOutage(Model):
    """A period in which errors prevent the replay from making progress."""

    since: Timestamp = Field(description="When the outage began.")
    reason: str = Field(
        description="Reason that the `Ready` condition shows during the outage: `KafkaUnreachable`, or `Running` if "
        "Kafka still responds."
    )
    message: str = Field(description="The latest error.")


class ProblemRecords(Model):
    """The number of records for which the expression in `select.value` has one kind of problem, with an example."""

    cause: ExpressionProblem = Field(
        description=(
            "The kind of problem. `DifferentTypes` means that the expression returned a result, but compared values of "
            "different types, which are never equal. All other causes mean that it can't be evaluated."
        )
    )
    records: int = Field(description="Number of records.")
    topic: str | None = Field(
        default=None, description="Source topic of the example record. Present only if the replay has several topics."
    )
    partition: int = Field(description="Partition of the example record.")
    offset: int = Field(description="Offset of the example record.")
    reason: str = Field(description="What went wrong for the example record. The record's contents aren't included.")


class ReplayProgress(Model):
    """Progress of the replay, from the committed positions."""

    offsets_done: int = Field(description="Number of offsets that the replay has processed.")
    percent: int = Field(ge=0, le=100, description="Percentage of the range's offsets that the replay has processed.")
    records: int = Field(description="Records written to the target.")
    bytes: int = Field(description="Bytes of record batches written to the target.")
    filtered: int = Field(default=0, description="Records that `select` or `excludeReplayed` filtered out.")
    unevaluated: int = Field(
        default=0,
        description=(
            "Records for which the expression in `select.value` can't be evaluated. With `onError: Exclude`, they are "
            "also counted in `filtered`."
        ),
    )
    expression_problems: list[ProblemRecords] | None = Field(
        default=None,
        description=(
            "A breakdown of `unevaluated` by cause. It also counts records for which the expression compared "
            "different types. `kubectl sluice replay report` prints a command that lists the unevaluated records."
        ),
    )
    superseded: int = Field(
        default=0,
        description=(
            "Records that `ordering: SkipSuperseded` skipped, because the target contains newer records with the same "
            "keys."
        ),
    )
    present: int = Field(
        default=0,
        description=(
            "Records that `skipPresent` skipped, because they are already in the target. In a Redrive, it counts "
            "share group dead letters that were skipped because a later dead letter refers to the same record."
        ),
    )
    invalid: int = Field(default=0, description="Records that failed `validation`, and weren't copied to the target.")
    exhausted: int = Field(
        default=0,
        description="Dead letters that weren't sent back, because they had already been replayed `maxReplays` times.",
    )
    unroutable: int = Field(
        default=0,
        description="Dead letters that weren't sent back, for example because their headers refer to no topic in "
        "`redrive.topics`.",
    )
    unresolvable: int = Field(
        default=0,
        description=(
            "Dead letters of share groups that weren't sent back, because the records that they point to no longer "
            "exist."
        ),
    )
    foreign: int = Field(
        default=0,
        description="Dead letters of other groups with the same dead-letter topic, for which they still wait.",
    )
    copies: int = Field(
        default=0,
        description=(
            "Share group dead letters that were sent without the original record's headers and timestamp, because the "
            "original no longer exists and Kafka's copy has only key and value. They are also counted in `records`."
        ),
    )
    expired: int = Field(
        default=0,
        description=(
            "Number of offsets that were skipped because retention deleted their records before they were copied "
            "(`source.onExpired: Skip`)."
        ),
    )
    unrecorded_partitions: list[int] | None = Field(
        default=None,
        description=(
            "In a Redrive with filters or times: partitions in which the dead letters that were sent still count as "
            "waiting, because release 0.6.0 or an earlier release ran a part of it, and didn't record their offsets."
        ),
    )
    checksum: int = Field(
        default=0,
        description=(
            "Sum of the CRC-32C checksums of all record batches written. The target's log contains the same checksums "
            "(`kafka-dump-log.sh` shows them), unless its brokers recompress the batches."
        ),
    )
    invalid_records: list[InvalidRecord] = Field(
        default_factory=list,
        max_length=10,
        description=(
            "Examples of records that are invalid or can't be sent back. The examples are the first affected records "
            "of each partition."
        ),
    )
    records_per_second: int = Field(description="Records per second since the last progress report.")
    seconds_left: int | None = Field(
        default=None, description="Estimated number of seconds until the replay completes."
    )
    holding: str | None = Field(
        default=None,
        description="Why the workers are paused by `pace.holdWhile`. Omitted if they aren't paused.",
    )
    outage: ReplayOutage | None = Field(
        default=None, description="A Kafka outage that is blocking the replay. It doesn't count toward `backoffLimit`."
    )
    positions: list[int] = Field(
        default_factory=list,
        description=(
            "The offset that the replay has reached in each source partition, in the order of `plan.partitions`. If "
            "Sluice later finds a lower position in Kafka, the committed position was lost, and the replay fails."
        ),
    )
