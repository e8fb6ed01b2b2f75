"""Pace of a ReplayJob: its rate limits, and the conditions that make it wait."""

from pydantic import Field

from sluice.api.base import Model, cel, rules
from sluice.api.topic_names import TopicName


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
        description=(
            "The topics in which the group's lag is measured, by their names in Kafka. Default: the replay's targets."
        ),
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    lag_above: int = Field(
        ge=1,
        description=(
            "The replay pauses while the group's total lag is above this number of records. If this number is lower "
            "than the number of partitions, Sluice uses the number of partitions instead. This is because a "
            "transaction marker at the end of a partition can leave a lag of 1. If the group has no committed offsets "
            "at all, every record counts as lag."
        ),
    )
    resume_at: int | None = Field(
        default=None,
        ge=0,
        description=(
            "A paused replay continues when the lag falls to this number. Default: half of `lagAbove`, so that the "
            "replay doesn't constantly stop and start."
        ),
    )

    @property
    def resume(self) -> int:
        """The group's lag at which the paused replay resumes: ``resumeAt``, or half of ``lagAbove``."""
        return self.lag_above // 2 if self.resume_at is None else self.resume_at


class HoldWhile(Model):
    """Conditions that pause a replay. While it is paused, it writes nothing and has no open transaction."""

    model_config = rules(
        cel(
            "has(self.consumerGroup) || self.throttled",
            "set pace.holdWhile.consumerGroup, throttled: true or both, or remove holdWhile",
        )
    )

    consumer_group: LagHold | None = Field(
        default=None,
        description=(
            "A consumer group that must keep up with the replay. Workers check its lag every two seconds, and also "
            "pause if they can't read the lag."
        ),
    )
    throttled: bool = Field(
        default=False,
        description=(
            "If true, all writes pause while any broker of the target throttles the replay for exceeding a quota. "
            "Otherwise, only writes to that broker wait."
        ),
    )

    def __str__(self) -> str:
        conditions = []
        if self.consumer_group is not None:
            group = self.consumer_group
            conditions.append(f"group {group.group} is more than {group.lag_above:,} offsets behind")
        if self.throttled:
            conditions.append("brokers throttle the replay")
        return f"pausing while {' or '.join(conditions)}"


class Original(Model):
    """Replays records with their original timing."""

    factor: float = Field(
        default=1.0,
        ge=0.01,
        le=100_000,
        description=(
            "Speed as a multiple of the original speed. For example, with 2, ten minutes of records are replayed in "
            "five minutes."
        ),
    )
    longest_gap_seconds: int | None = Field(
        default=None,
        ge=1,
        description=(
            "Maximum time to wait between two records, in seconds. Longer gaps are shortened to this time, so all "
            "later records are written earlier. Default: no limit, however far apart the timestamps are."
        ),
    )

    def __str__(self) -> str:
        gap = f", with no gap longer than {self.longest_gap_seconds:,} s" if self.longest_gap_seconds else ""
        return f"{self.factor:g} times the original speed, based on record timestamps{gap}"


class Pace(Model):
    """Speed limits for the whole replay. They are divided among the workers by how much each has to copy."""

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
        description=(
            "Maximum number of records per second written to the target. Batches are split, so that one transaction "
            "contains at most half a second's worth of records. A `read_committed` consumer receives at most three "
            "times this number in any second, and 12 times in any ten seconds. With several workers, these bounds "
            "require a limit of at least 4 per worker."
        ),
    )
    bytes_per_second: int | None = Field(
        default=None,
        ge=1024,
        description=(
            "Maximum number of bytes per second written to the target, measured in compressed record batches. Batches "
            "are split as for `recordsPerSecond`. A record that is too large for one transaction's share is written "
            "alone, and the worker then waits long enough to stay within the limit. If the replay has its own Kafka "
            "user, Sluice also sets a quota for that user (`producer_byte_rate`, 10% above this limit), so that the "
            "brokers enforce the limit too. The quota is removed when the replay finishes. With `ByKey`, a Redrive or "
            "`onInvalid: DeadLetter`, the quota is at least 4 MiB per 20 s for each worker, because workers write that "
            "much in one transaction until they receive a new limit."
        ),
    )
    original: Original | None = Field(
        default=None,
        description=(
            "Reproduces the original timing. In each partition, records are written at the intervals between their "
            "timestamps, starting with the first record in the range. If other limits delay records, the replay "
            "makes up for at most one second of the delay."
        ),
    )
    hold_while: HoldWhile | None = Field(
        default=None,
        description=(
            "Conditions under which the replay pauses: while consumers are behind, or while brokers throttle the "
            "replay."
        ),
    )

    def __str__(self) -> str:
        limits = [
            f"{limit:,} {unit if limit == 1 else unit + 's'}/s"
            for limit, unit in ((self.records_per_second, "record"), (self.bytes_per_second, "byte"))
            if limit is not None
        ]
        parts = []
        if limits:
            parts.append(f"at most {' and '.join(limits)}")
        if self.original:
            parts.append(str(self.original))
        if self.hold_while:
            parts.append(str(self.hold_while))
        return "; ".join(parts)


def in_words(pace: Pace | None) -> str:
    """The rate limit of a replay, in words. ``pace`` is None if the user has set none."""
    return str(pace) if pace else "no rate limit"
