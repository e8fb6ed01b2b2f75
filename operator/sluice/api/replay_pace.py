"""Pace of a ReplayJob: its rate limits, and the conditions that make it wait."""

from __future__ import annotations

from pydantic import Field

from sluice.api.base import Model, cel, rules
from sluice.api.topic import TopicName


class LagHold(Model):
    """Maximum lag of a consumer group."""

    model_config = rules(
        cel(
            "!has(self.resumeAt) || self.resumeAt <= self.lagAbove",
            "resumeAt can't be more than lagAbove: lower it, or remove it",
        )
    )

    group: str = Field(
        min_length=1,
        max_length=1000,
        description="Group id in the target's cluster (`status.groupId` of a ConsumerGroup).",
    )
    topics: list[TopicName] | None = Field(
        default=None,
        min_length=1,
        max_length=100,
        description="Names in Kafka of the topics in which the group's lag counts. Default: those that the replay writes to.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    lag_above: int = Field(
        ge=1,
        description="The replay pauses while the group's lag, summed over all partitions, is above this number of records. If the number is below the number of partitions, Sluice uses the number of partitions instead: groups never commit past the last transaction marker, so each partition may keep a lag of 1. In partitions without a committed offset, all records count as lag.",
    )
    resume_at: int | None = Field(
        default=None,
        ge=0,
        description="The replay continues at this lag or less; half of `lagAbove` unless set, so that it doesn't "
        "stop and start all the time.",
    )

    @property
    def resume(self) -> int:
        """The group's lag at which the paused replay resumes: ``resumeAt``, or half of ``lagAbove``."""
        return self.lag_above // 2 if self.resume_at is None else self.resume_at


class HoldWhile(Model):
    """Conditions that hold a replay. While it is held, it writes nothing and has no open transaction."""

    model_config = rules(
        cel(
            "has(self.consumerGroup) || self.throttled",
            "set pace.holdWhile.consumerGroup, throttled: true or both, or remove holdWhile",
        )
    )

    consumer_group: LagHold | None = Field(
        default=None,
        description="A consumer group that has to keep up. Workers read its lag every two seconds, and pause while they can't read it.",
    )
    throttled: bool = Field(
        default=False,
        description="Pause all writes while any broker of the target throttles the replay for exceeding a quota. Without this, only writes to that broker wait.",
    )

    def __str__(self) -> str:
        conditions = []
        if self.consumer_group is not None:
            group = self.consumer_group
            conditions.append(f"group {group.group} is more than {group.lag_above:,} records behind")
        if self.throttled:
            conditions.append("brokers throttle it")
        return f"it holds while {' or '.join(conditions)}"


class Original(Model):
    """The rhythm in which records came."""

    factor: float = Field(
        default=1.0,
        ge=0.01,
        le=100_000,
        description="Speed, as a multiple of the original speed: with 2, the records of ten minutes are replayed in five.",
    )
    longest_gap_seconds: int | None = Field(
        default=None,
        ge=1,
        description="Longest interval between two records. Longer intervals are shortened to this many seconds, so all later records are written earlier. Default: no limit, however far apart the timestamps are.",
    )

    def __str__(self) -> str:
        gap = f", no gap longer than {self.longest_gap_seconds:,} s" if self.longest_gap_seconds else ""
        return f"in the rhythm of timestamps, {self.factor:g} times as fast{gap}"


class Pace(Model):
    """Limits of a whole replay, shared out among its workers by how much each has to copy."""

    model_config = rules(
        cel(
            "has(self.recordsPerSecond) || has(self.bytesPerSecond) || has(self.original) || has(self.holdWhile)",
            "set pace.recordsPerSecond, pace.bytesPerSecond, pace.original, pace.holdWhile or some of them, "
            "or remove pace",
        )
    )

    records_per_second: int | None = Field(
        default=None,
        ge=1,
        description="Highest number of records written to the target in a second. Batches are split, so that a transaction has the records of half a second at most. A `read_committed` consumer gets at most three times this number in any second, and 12 times in any ten seconds. With several workers, that needs a limit of at least 4 for each.",
    )
    bytes_per_second: int | None = Field(
        default=None,
        ge=1024,
        description="Highest number of bytes written to the target in a second, counted in compressed record batches. Batches are split as for `recordsPerSecond`. A record that is too large for that is written alone, and the worker then waits for as long as its size takes. If the replay has its own user in Kafka, that user gets a quota (`producer_byte_rate`, 10 % above this limit), so that no broker accepts more, whatever the workers do. The quota is removed at the end. With `ByKey`, a Redrive or `onInvalid: DeadLetter`, the quota is never lower than 4 MiB in 20 s for each worker, because workers write that much in one transaction until they learn of a new limit.",
    )
    original: Original | None = Field(
        default=None,
        description="Write the records of each partition at the intervals of their timestamps, beginning with the partition's first record in the range. If other limits delay records, the replay makes up for at most one second of the delay.",
    )
    hold_while: HoldWhile | None = Field(
        default=None,
        description="Conditions under which the replay pauses: while consumers are behind, or while brokers throttle it.",
    )

    def __str__(self) -> str:
        limits = [
            f"{limit:,} {unit}/s"
            for limit, unit in ((self.records_per_second, "records"), (self.bytes_per_second, "bytes"))
            if limit is not None
        ]
        parts = [f"at most {' and '.join(limits)}"] if limits else []
        parts += [str(self.original)] if self.original else []
        return "; ".join([*parts, *([str(self.hold_while)] if self.hold_while else [])])


def in_words(pace: Pace | None) -> str:
    """The rate limit of a replay, in words. ``pace`` is None if the user has set none."""
    return str(pace) if pace else "as fast as brokers take it"
