"""Dead letters of a group: which are waiting and why, how fast they arrive, and whether that is within the limits."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

from sluice.api.base import Condition
from sluice.api.choices import DeadLetterFormat
from sluice.api.dead_letters import REASON_HEADER, find_root_cause
from sluice.api.group_dead_letters import DeadLetters, DeadLettersReport, DeadLettersStatus, ReasonCount
from sluice.plan.group.lag import BatchTime, Lag, PartitionEnds
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition
from sluice.plan.records.offset_at_time import is_dated
from sluice.plan.records.record_redaction import strip_record_text
from sluice.plan.released_messages import translate_dead_letters_message
from sluice.plan.text import format_count, name_items
from sluice.plan.times import format_time

if TYPE_CHECKING:
    from sluice.api.retention_status import Finding

HOUR_SECONDS: Final = 3600.0
_REMEDY: Final = (
    "correct the consumer and send them back with a Redrive, or give them up (kubectl sluice group dismiss)"
)
_MARK_SECONDS: Final = 60.0

Offsets = Mapping[int, int]
"""An offset in each partition of one topic."""
LATEST_RECORDS: Final = 100
"""Waiting dead letters whose reasons are read."""
_PARTITIONS: Final = 10
_MOST_READS: Final = 30
"""Fetch requests for a topic's reasons. A partition needs several if gaps separate its latest dead letters."""
MOST_REASONS: Final = 5
LONGEST_REASON: Final = 160
NO_REASON: Final = "(no reason in its headers)"

Headers = Sequence[tuple[bytes, bytes | None]]

_NAMES: Final[Mapping[DeadLetterFormat, tuple[bytes, ...]]] = {
    DeadLetterFormat.CONNECT: (b"__connect.errors.exception.class.name",),
    # The cause comes first: the exception itself is the framework's wrapper.
    DeadLetterFormat.SPRING: (
        b"kafka_dlt-exception-cause-fqcn",
        b"kafka_exception-cause-fqcn",
        b"kafka_dlt-exception-fqcn",
        b"kafka_exception-fqcn",
        b"kafka_dlt-key-exception-fqcn",
        b"kafka_key-exception-fqcn",
    ),
    DeadLetterFormat.SLUICE: (REASON_HEADER.encode(),),
    DeadLetterFormat.SHARE_GROUP: (b"__dlq.errors.message",),
    DeadLetterFormat.SMALL_RYE: (b"dead-letter-exception-class-name", b"delayed-retry-exception-class-name"),
    DeadLetterFormat.STREAMS: (b"__streams.errors.exception",),
}


def count_deleted_unread(previous: Offsets, reached: Offsets, gaps: RangesByPartition, starts: Offsets) -> int:
    """Number of offsets that were deleted since the partitions had the ``previous`` starts, and that still waited.

    ``reached`` are the offsets before which no dead letter waited then, and ``gaps`` are later ones that didn't wait.
    """
    count = 0
    for number, start in starts.items():
        first_waiting = max(previous.get(number, 0), reached.get(number, 0))
        count += (OffsetRanges.between(first_waiting, start) - gaps.get(number, NO_OFFSETS)).count
    return count


def deleted_message(topic: str, deleted: Finding) -> str:
    """The message of a group that has lost dead letters."""
    return (
        f"up to {format_count(deleted.records, 'dead letter', 'were')} deleted from topic {topic} before a Redrive "
        f"read them (last detected at {format_time(deleted.at)}): {deleted.message}"
    )


def measure_waiting(ends: PartitionEnds, batch: BatchTime | None, now: float, gaps: OffsetRanges = NO_OFFSETS) -> Lag:
    """Number and age of the records between two offsets and outside ``gaps``, given the first batch with records."""
    start = ends.start if batch is None else batch.last + 1 if batch.control else max(ends.start, batch.first)
    records = (OffsetRanges.between(start, ends.end) - gaps).count
    if not records:
        return Lag(0, 0.0)
    if batch is None or batch.control or not is_dated(batch.timestamp_ms):
        return Lag(records, None)
    return Lag(records, max(0.0, now - batch.timestamp_ms / 1000))


class EndsAtTime(NamedTuple):
    """Ends of a topic's partitions at a time (Unix seconds)."""

    time: float
    ends: Offsets


def update_marks(marks: Sequence[EndsAtTime], now: EndsAtTime) -> list[EndsAtTime]:
    """Update the last hour's history of a topic's end offsets: one entry for each minute in which records arrived."""
    kept = list(marks)
    if not kept or (kept[-1].ends != now.ends and now.time - kept[-1].time >= _MARK_SECONDS):
        kept.append(now)
    old = sum(mark.time <= now.time - HOUR_SECONDS for mark in kept)
    return kept[max(0, old - 1) :]


@dataclass(frozen=True, kw_only=True)
class WaitingLetters:
    """Dead letters that no Redrive has handled, and that weren't given up.

    Attributes:
        records: their number, in offsets.
        seconds: age of the oldest; None if that isn't known.
        last_hour: those of them that arrived in the last hour, at least.
        is_undated: whether the first one in a partition has no timestamp.
        may_be_older: whether the timestamps of some haven't been read.
    """

    records: int
    seconds: float | None
    last_hour: int
    is_undated: bool = False
    may_be_older: bool = False
    ends_an_hour_ago: Offsets = field(default_factory=dict)


def count_exactly(
    report: DeadLettersReport, reasons: Mapping[tuple[int, int], str], ends: Offsets
) -> DeadLettersReport:
    """The report in records, from all their ``reasons`` by partition and offset, and the ``ends`` of an hour ago."""
    counts = Counter(reasons.values())
    frequent = [ReasonCount(reason=reason, records=counts[reason]) for reason in rank_reasons(reasons.values(), ())]
    last_hour = sum(offset >= ends.get(number, 0) for number, offset in reasons)
    return report.model_copy(
        update={"records": len(reasons), "last_hour": last_hour, "reason_counts": frequent or None}
    )


def exceeded_limits(limits: DeadLetters, waiting: WaitingLetters) -> dict[str, int]:
    """The limits that are exceeded, by the names of their fields."""
    exceeded = {}
    if limits.max_records is not None and waiting.records > limits.max_records:
        exceeded["maxRecords"] = limits.max_records
    if limits.max_seconds is not None and (waiting.seconds or 0) > limits.max_seconds:
        exceeded["maxSeconds"] = limits.max_seconds
    if limits.max_per_hour is not None and waiting.last_hour > limits.max_per_hour:
        exceeded["maxPerHour"] = limits.max_per_hour
    return exceeded


def recall_exceeded_limits(status: DeadLettersStatus, condition: Condition | None) -> Mapping[str, int]:
    """The limits that were exceeded at the last check."""
    if status.exceeded is not None:
        return status.exceeded
    return {} if condition is None else translate_dead_letters_message(condition.message)


def carry_rate_excess(limits: DeadLetters, waiting: WaitingLetters, before: Mapping[str, int]) -> dict[str, int]:
    """Keep ``maxPerHour`` exceeded if it was ``before``; for an operator that has run for less than an hour."""
    limit = limits.max_per_hour
    if limit is None or waiting.records <= limit or before.get("maxPerHour") != limit:
        return {}
    return {"maxPerHour": limit}


def exceeded_message(topic: str, exceeded: Mapping[str, int]) -> str:
    """The message of a group whose dead letters exceed limits. It stays the same while the numbers change."""
    findings = [f"{_describe_excess(name, limit)} (spec.deadLetters.{name})" for name, limit in exceeded.items()]
    return f"in topic {topic}, {', and '.join(findings)}: {_REMEDY}"


def _describe_excess(name: str, limit: int) -> str:
    if name == "maxRecords":
        return f"more than {format_count(limit, 'dead letter', 'are')} waiting"
    if name == "maxSeconds":
        return f"a dead letter is older than {format_count(limit, 'second')}"
    return f"more than {format_count(limit, 'dead letter')} arrived in an hour"


def describe_notes(unshown: str | None) -> str:
    """A sentence for the end of the condition if no reasons are shown."""
    return "" if unshown is None else f". The failure reasons aren't shown: {unshown}"


def describe_sharing(topic: str, other_groups: Sequence[str]) -> str:
    """A sentence for the end of the condition if other groups have the same dead-letter topic; otherwise empty."""
    if not other_groups:
        return ""
    return (
        f". {topic} is also the dead-letter topic of {name_items('group', other_groups)}, whose dead letters are "
        "counted here until a Redrive or a dismissal of this group has passed them"
    )


def find_own_topic_problem(letters: str | None, consumed: Sequence[str]) -> str | None:
    """The problem if a group's dead-letter topic is one that it consumes; else None."""
    if letters is None or letters not in consumed:
        return None
    return (
        f"deadLetters.topic {letters} is also in spec.topics, so every record in it would be counted as a dead letter:"
        " use a separate topic for dead letters, or remove this topic from spec.topics"
    )


def failure_reason(format_: DeadLetterFormat, headers: Headers) -> str:
    """The reason of a dead letter's latest failure, as one short line from its headers.

    It is the class of an exception where the format has one: messages quote records, and hardly two are the same.
    Whoever may write to the topic chooses the text.
    """
    # Of repeated headers, `dict` keeps the last. With SmallRye, the first is the latest.
    latest = dict(headers[::-1] if format_ is DeadLetterFormat.SMALL_RYE else headers)
    value = next((found for name in _NAMES[format_] if (found := latest.get(name))), b"")
    if format_ is DeadLetterFormat.SPRING and not value:  # Spring Cloud Stream
        value = find_root_cause(latest.get(b"x-exception-stacktrace")) or latest.get(b"x-exception-fqcn") or b""
    if format_ is DeadLetterFormat.STREAMS:
        value = value.partition(b":")[0]  # the class may be followed by the message
    # A character has at most four bytes in UTF-8.
    text = value[: 4 * LONGEST_REASON].decode(errors="replace")
    line = strip_record_text("".join(char if char.isprintable() else " " for char in text)).strip()
    return (line if len(line) <= LONGEST_REASON else f"{line[: LONGEST_REASON - 1]}…") or NO_REASON


def choose_reason_reads(waiting: RangesByPartition) -> list[tuple[int, OffsetRanges]]:
    """The offsets of about `LATEST_RECORDS` dead letters: the latest of the partitions in which most are waiting.

    Each item has a partition, and offsets that are close enough together for one Fetch request.
    """
    sizes = {number: offsets.count for number, offsets in waiting.items() if offsets}
    chosen = sorted(sizes, key=lambda number: -sizes[number])[:_PARTITIONS]
    total = sum(sizes[number] for number in chosen)
    reads = []
    for number in chosen:
        share = max(2, LATEST_RECORDS * sizes[number] // total)  # the last offset may be a transaction's marker
        latest = waiting[number].keep_last(share)
        for _ in range(_MOST_READS // len(chosen)):
            if not latest:
                break
            _, end = latest.ranges[-1]
            near = latest.within(end - LATEST_RECORDS, end)
            reads.append((number, near))
            latest -= near
    return reads


def rank_reasons(reasons: Iterable[str], before: Sequence[str]) -> list[str]:
    """The most frequent reasons first. Those of ``before`` get a bonus, so that a near tie rewrites no status."""
    counts = Counter(reasons)
    bonus = {reason: 2 - place / len(before) for place, reason in enumerate(before)}
    return sorted(counts, key=lambda reason: (-counts[reason] * bonus.get(reason, 1), reason))[:MOST_REASONS]
