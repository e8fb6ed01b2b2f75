"""A plan's warnings about its range, and the clauses that repeat them in the replay's result."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.plan.replay.planning.deleted_start import list_deleted_start_warnings
from sluice.plan.replay.planning.plan_input import (
    OpenTransaction,
    PlanInput,
    SourcePartition,
    find_last_end,
)
from sluice.plan.replay.planning.range import AskedBounds
from sluice.plan.text import format_count, name_items
from sluice.plan.times import (
    describe_duration,
    format_day,
    format_rfc3339,
    format_time,
    guess_time,
    round_to_ms,
    to_utc,
)
from sluice.plan.warnings.start_warnings import warn_of_undated_range
from sluice.plan.warnings.stored_warnings import (
    find_warnings,
    read_warnings,
)
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, list_texts, warning_sentence

Ranges = Mapping[int, tuple[int, int]]
"""Start and end by partition."""
_MOST_NAMED: Final = 5
_A_DAY: Final = timedelta(days=1)
_CURTAILED: Final = {
    WarningCode.OPEN_TRANSACTION: (
        "records after a transaction that was still open when the plan was made weren't copied"
    ),
    **dict.fromkeys(
        (WarningCode.END_NOT_REACHED, WarningCode.END_AFTER_LATEST),
        "the requested range extends past the newest records that existed when the plan was made",
    ),
    **dict.fromkeys(
        (WarningCode.START_DELETED, WarningCode.DELETED_START_SKIPPED),
        "Kafka had already deleted the beginning of the range",
    ),
    **dict.fromkeys(
        (WarningCode.UNDATED_RECORDS, WarningCode.EMPTY_UNDATED_RANGE),
        "records without a timestamp may have been skipped",
    ),
    WarningCode.ARCHIVE_GAPS: "part of the range is missing from the archive",
    **dict.fromkeys(
        (WarningCode.OTHER_TOPIC_UNREAD, WarningCode.OTHER_TOPIC_LEFT_OUT),
        "part of the range belongs to another topic with the same name, which wasn't read",
    ),
}
"""The warnings about a shortened range, each with its text for the replay's outcome."""
NOTHING: Final = "the range contains no records"
_EMPTY: Final = (WarningCode.EMPTY_RANGE, WarningCode.EMPTY_UNDATED_RANGE)
_OF_THE_RANGE: Final = (
    *_CURTAILED,
    *_EMPTY,
    WarningCode.EMPTY_PARTITIONS,
    WarningCode.OFFSET_LOOKS_LIKE_TIME,
    WarningCode.LATE_RECORDS_UNREAD,
    WarningCode.LONG_READ,
    WarningCode.OLDER_RECORDS_EXPIRED,
    WarningCode.WAITS_FOR_TRANSACTION,
    WarningCode.DEAD_LETTERS_LEFT_OUT,
)
_JANUARY_1970_MS: Final = 31 * 86_400_000
_MANY: Final = 1_000_000
"""Number of offsets from which reading takes long enough to deserve a warning."""


def list_range_warnings(
    spec: ReplayJobSpec, asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges, now: datetime
) -> list[ReplayWarning]:
    """Warnings that a topic's range is shorter than requested, is empty, or takes long to read."""
    ends = {number: find_last_end(spec.mode, one.stable, one.latest) for number, one in observed.partitions.items()}
    return [
        *list_deleted_start_warnings(spec, asked, observed, now),
        *_warn_of_unreached_ends(asked, ends, now),
        *_warn_of_shortfalls(asked, observed, ranges, ends),
        *_warn_of_far_ends(asked, observed, ranges),
        *_warn_of_transactions(spec.mode, asked, observed, ranges, now),
    ]


def _warn_of_unreached_ends(
    asked: Mapping[int, AskedBounds], ends: Mapping[int, int], now: datetime
) -> Iterator[ReplayWarning]:
    """Warnings that the range was requested to end after the partitions' ``ends``."""
    unreached = {}
    for number, bounds in asked.items():
        if bounds.to_offset is not None and ends[number] < bounds.to_offset:
            unreached[number] = bounds.to_offset
    if unreached:
        yield warn_of_unreached_offset(list(unreached), max(unreached.values()))
    latest_end = max((bounds.to_time for bounds in asked.values() if bounds.to_time), default=now)
    # An end such as "tomorrow at midnight" is a way to write "up to now".
    if latest_end - now > _A_DAY:
        yield warn_of_distant_end(latest_end)
    elif latest_end > now:
        yield warn_of_future_end(latest_end)


@warning_sentence(WarningCode.END_AFTER_LATEST)
def warn_of_unreached_offset(partitions: Sequence[int], offset: int) -> str:
    """The range ends at an offset that doesn't exist yet."""
    return (
        f"{_name_partitions(partitions, 'end')} before offset {offset}, so the range ends where "
        f"{'that partition' if len(partitions) == 1 else 'those partitions'} ended when the plan was made"
    )


@warning_sentence(WarningCode.END_AFTER_LATEST)
def warn_of_future_end(time: datetime) -> str:
    """The range ends at a time that hasn't come yet."""
    return f"{format_time(to_utc(time))} is in the future, so the range ends where the partitions currently end"


@warning_sentence(WarningCode.END_NOT_REACHED)
def warn_of_distant_end(time: datetime) -> str:
    """The range ends so far ahead that the user may expect the replay to follow the topic."""
    return (
        f"the range ends at {format_time(to_utc(time))}, which is more than a day in the future, but a replay never "
        "copies records that arrive after its plan is made. To copy the records that exist now, end the range at Latest"
    )


def describe_curtailed_range(plan: ReplayPlan) -> str | None:
    """A clause on why the plan covers less than the requested range; None if it covers all."""
    codes = {warning.code for warning in read_warnings(plan)}
    summaries = dict.fromkeys(summary for code, summary in _CURTAILED.items() if code in codes)
    return f"{', and '.join(summaries)} (see status.plan.warnings)" if summaries else None


def describe_short_retention(plan: ReplayPlan) -> str | None:
    """A clause on a target whose retention soon deletes the copied records; None unless the plan warned of it."""
    quoted = quote_first_warning(list_texts(find_warnings(plan, WarningCode.SHORT_RETENTION)))
    return quoted and f"the target's retention is too short: {quoted}"


def quote_first_warning(messages: Sequence[str]) -> str | None:
    """The first of some warnings of a plan, with the number of others; None if there is none."""
    more = f" (and {len(messages) - 1} more in status.plan.warnings)" if len(messages) > 1 else ""
    return f"{messages[0]}{more}" if messages else None


def _warn_of_transactions(
    mode: Mode, asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges, now: datetime
) -> list[ReplayWarning]:
    """A warning about the open transactions that a Copy waits for, or that end a Redrive's range early."""
    blocked = []
    for number, partition in observed.partitions.items():
        start, end = ranges[number]
        if mode is Mode.COPY:
            is_blocked = max(start, partition.stable) < end
        else:
            is_blocked = end == partition.stable < partition.latest and asked[number].to_offset != end
        if is_blocked:
            blocked.append(number)
    if not blocked:
        return []
    # The earliest transaction holds a partition back: it is put into the mapping last, and so stays.
    latest_first = sorted(observed.open_transactions, key=lambda t: t.first_offset, reverse=True)
    earliest = {t.partition: t for t in latest_first}
    transactions = [earliest[number] for number in blocked if number in earliest]
    causes = [_describe_open_transaction(observed.source.name, one, now) for one in transactions[:_MOST_NAMED]]
    warn = warn_of_awaited_transactions if mode is Mode.COPY else warn_of_open_transactions
    return [warn(blocked, causes)]


@warning_sentence(WarningCode.WAITS_FOR_TRANSACTION)
def warn_of_awaited_transactions(partitions: Sequence[int], causes: Sequence[str]) -> str:
    """The workers can't finish these partitions yet; ``causes`` describe the transactions that are known."""
    waiting = f"a transaction is still open in {_name_partitions(partitions)}, so the replay waits until it ends"
    return "; ".join([waiting, *causes])


@warning_sentence(WarningCode.OPEN_TRANSACTION)
def warn_of_open_transactions(partitions: Sequence[int], causes: Sequence[str]) -> str:
    """The range ends early in these partitions; ``causes`` describe the transactions that are known."""
    blocking = (
        f"a transaction is still open in {_name_partitions(partitions)}, so records after the last stable offset are "
        "not replayed"
    )
    return "; ".join([blocking, *causes])


def _describe_open_transaction(topic: str, blocking: OpenTransaction, now: datetime) -> str:
    where = f"partition {blocking.partition} is blocked from offset {blocking.first_offset}"
    if (known := blocking.known) is not None:
        age, most = (timedelta(seconds=ms // 1000) for ms in (round_to_ms(now) - known.start_ms, known.timeout_ms))
        return (
            f"{where} by transactional id {known.transactional_id} (producer {blocking.producer_id}), whose "
            f"transaction has been open for {describe_duration(age)}. Unless its client ends the transaction, Kafka "
            f"aborts it {describe_duration(most)} after it started"
        )
    place = f"--topic {topic} --partition {blocking.partition}"
    return (
        f"{where} by producer {blocking.producer_id}, whose last record there is dated "
        f"{format_day(blocking.last_ms)}. No transaction coordinator knows about this transaction. If "
        f"kafka-transactions.sh find-hanging {place} lists the transaction, abort it with kafka-transactions.sh abort "
        f"{place} --start-offset {blocking.first_offset}"
    )


def _name_partitions(partitions: Sequence[int], verb: str = "") -> str:
    return name_items("partition", [*map(str, partitions)], verb)


def _warn_of_shortfalls(
    asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges, ends: Mapping[int, int]
) -> list[ReplayWarning]:
    """Warnings that a topic's range is empty, or leaves out partitions or records without a timestamp."""
    partitions = observed.partitions
    warnings = _warn_of_empty_ranges(asked, observed, ranges, ends)
    undated = [number for number, partition in partitions.items() if partition.has_undated]
    if undated and not any(warning.code is WarningCode.EMPTY_UNDATED_RANGE for warning in warnings):
        warnings.append(warn_of_undated_range(_name_partitions(undated)))
    warnings += _find_times_as_offsets(asked, partitions)
    return warnings


def _warn_of_empty_ranges(
    asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges, ends: Mapping[int, int]
) -> list[ReplayWarning]:
    """At most one warning: that the topic is empty, or that the range is empty in all or in some partitions."""
    partitions = observed.partitions
    with_records = [number for number, partition in partitions.items() if partition.earliest < ends[number]]
    if not with_records:
        return [warn_of_empty_topic(observed.source.name)] if partitions else []
    with_empty_range = [number for number in with_records if ranges[number][0] == ranges[number][1]]
    if with_empty_range == with_records:
        example = with_empty_range[0]
        return [_explain_empty_range(asked[example], partitions[example], ends[example])]
    # An empty range is expected where a Redrive starts at the offset at which earlier Redrives have stopped.
    unexpected = [number for number in with_empty_range if not asked[number].waiting]
    return [warn_of_empty_partitions(unexpected)] if unexpected else []


def is_range_warning(warning: ReplayWarning) -> bool:
    """Whether a plan's warning is about its range, and so stays true however the topics change later."""
    return warning.code in _OF_THE_RANGE


def explain_empty_plan(plan: ReplayPlan) -> str | None:
    """The warning that says why a plan has nothing to copy; None if it has something, or has no such warning."""
    return next(iter(_list_empty_warnings(plan)), None) if not plan.offsets else None


def describe_empty_topics(plan: ReplayPlan) -> str | None:
    """A clause on the source topics that have no record in the range; None unless some have and some haven't."""
    return quote_first_warning(_list_empty_warnings(plan)) if plan.offsets else None


def _list_empty_warnings(plan: ReplayPlan) -> list[str]:
    return list_texts(find_warnings(plan, *_EMPTY))


def describe_unread_offsets(plan: ReplayPlan) -> str | None:
    """A clause on the offsets that an end by time left unread; None if no record of the range can be there."""
    left = [partition for partition in plan.partitions if partition.unread_from is not None]
    if not left:
        return None
    first, others = left[0], len(left) - 1
    where = f"partition {first.partition}{f' of {first.topic}' if first.topic else ''}"
    more = f", and before the end of {format_count(others, 'more partition')}" if others else ""
    to_time = first.to_time or plan.to_time
    later = f"later than {format_rfc3339(to_utc(to_time))}" if to_time else "later than the range"
    return (
        f"reading stops at offset {first.unread_from} of {where}{more}, because the records that Sluice sampled after "
        f"that point are all {later}. To check every remaining record for late arrivals, set "
        "spec.source.range.readToEnd to true. If the replay has already started, also increase latenessSeconds"
    )


def _explain_empty_range(asked: AskedBounds, partition: SourcePartition, end: int) -> ReplayWarning:
    if asked.from_offset is not None and asked.from_offset >= end:
        if asked.waiting:
            return warn_that_none_waits()
        return warn_of_start_after_end(asked.from_offset, end)
    if asked.from_time is not None and _begins_undated(partition):
        return warn_of_only_undated_records(asked.from_time)
    if asked.from_time is not None and partition.from_time is None:
        return warn_of_only_earlier_records(asked.from_time, partition.first_ms)
    if asked.to_offset is not None and asked.to_offset <= partition.earliest:
        return warn_of_end_before_start(asked.to_offset, partition.earliest)
    if asked.to_time is not None:
        is_sampled = partition.tail is not None and not partition.tail.certain
        return warn_of_empty_period(asked.from_time, asked.to_time, is_sampled=is_sampled)
    return warn_of_equal_bounds()


@warning_sentence(WarningCode.EMPTY_RANGE)
def warn_of_empty_topic(topic: str) -> str:
    """The source has no records at all."""
    return f"{NOTHING}: topic {topic} is empty in the selected partitions"


@warning_sentence(WarningCode.EMPTY_RANGE)
def warn_that_none_waits() -> str:
    """A Redrive of waiting dead letters has found none."""
    return f"{NOTHING}: all dead letters were already sent or given up"


@warning_sentence(WarningCode.EMPTY_RANGE)
def warn_of_start_after_end(start: int, partition_end: int) -> str:
    """The range starts after the last record."""
    return f"{NOTHING}: it starts at offset {start}, but the partition ends at offset {partition_end}"


@warning_sentence(WarningCode.EMPTY_UNDATED_RANGE)
def warn_of_only_undated_records(start: datetime) -> str:
    """The range starts at a time, but the records have none."""
    return (
        f"{NOTHING}: records have no timestamp, and no record is dated at or after {format_rfc3339(to_utc(start))}. "
        "Specify the range by offsets instead"
    )


@warning_sentence(WarningCode.EMPTY_RANGE)
def warn_of_only_earlier_records(start: datetime, first_ms: int | None) -> str:
    """The range starts after the latest timestamp; ``first_ms`` is that of the partition's first record."""
    return f"{NOTHING}: every record is earlier than {format_rfc3339(to_utc(start))}{_guess_seconds(first_ms)}"


@warning_sentence(WarningCode.EMPTY_RANGE)
def warn_of_end_before_start(end: int, earliest: int) -> str:
    """The range ends before the first record."""
    return f"{NOTHING}: it ends at offset {end}, but the oldest remaining record is at offset {earliest}"


@warning_sentence(WarningCode.EMPTY_RANGE)
def warn_of_empty_period(start: datetime | None, end: datetime, *, is_sampled: bool) -> str:
    """No timestamp is within the range."""
    since = f"at or after {format_rfc3339(to_utc(start))} and " if start is not None else ""
    caveat = ", among the records that Sluice checked" if is_sampled else ""
    return f"{NOTHING}: no record has a timestamp {since}before {format_rfc3339(to_utc(end))}{caveat}"


@warning_sentence(WarningCode.EMPTY_RANGE)
def warn_of_equal_bounds() -> str:
    """The range has no length."""
    return f"{NOTHING}: it ends where it starts"


@warning_sentence(WarningCode.EMPTY_PARTITIONS)
def warn_of_empty_partitions(partitions: Sequence[int]) -> str:
    """The range leaves out some partitions."""
    return f"{_name_partitions(partitions, 'have')} records, but none in the range"


def _begins_undated(partition: SourcePartition) -> bool:
    # A batch that compaction has emptied has no first timestamp either.
    return partition.has_undated and partition.first_ms is not None and partition.first_ms < 0


def _guess_seconds(first_ms: int | None) -> str:
    if first_ms is None or not 0 < first_ms < _JANUARY_1970_MS:
        return ""
    return (
        f" (the first record is dated {format_day(first_ms)}, so its producer seems to write timestamps in seconds "
        "instead of milliseconds)"
    )


def _find_times_as_offsets(
    asked: Mapping[int, AskedBounds], partitions: Mapping[int, SourcePartition]
) -> Iterator[ReplayWarning]:
    """Warnings about offsets that would be plausible times, and that none of their partitions has reached."""
    highest: dict[tuple[str, int], int] = {}
    for number, bounds in asked.items():
        for bound, offset in (("from", None if bounds.waiting else bounds.from_offset), ("to", bounds.to_offset)):
            if offset is not None:
                highest[bound, offset] = max(highest.get((bound, offset), 0), partitions[number].latest)
    for (bound, offset), latest in highest.items():
        if offset > latest and (time := guess_time(offset)) is not None:
            yield warn_of_time_as_offset(bound, offset, time)


@warning_sentence(WarningCode.OFFSET_LOOKS_LIKE_TIME)
def warn_of_time_as_offset(bound: str, offset: int, time: datetime) -> str:
    """The offset of the ``bound`` (from or to) doesn't exist, and would be a plausible time."""
    rest = "copies nothing. If you meant a time, set spec.source.range.from.time"
    if bound == "to":
        rest = "copies up to the newest record. If you meant a time, set spec.source.range.to.time"
    return f"there is no offset {offset} yet, so the replay {rest} to {format_rfc3339(time)}"


def _warn_of_far_ends(asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges) -> list[ReplayWarning]:
    """Warnings about ends by time: reading stops at a record that is dated far ahead, or goes far beyond the range.

    Each warning describes the first affected partition, and counts the others.
    """
    far_next_records = []
    long_reads = []
    later_offsets = 0
    for number, partition in observed.partitions.items():
        tail = partition.tail
        to_time = asked[number].to_time
        if tail is None or to_time is None:
            continue
        start, end = ranges[number]
        later_offsets += max(0, end - max(start, tail.end))
        if tail.next_ms is not None and end <= tail.end:
            distance = timedelta(milliseconds=tail.next_ms - round_to_ms(to_time))
            if distance >= _A_DAY:
                far_next_records.append((number, end, distance))
        if tail.early is not None and end - start > _MANY:
            long_reads.append((number, end - start, *tail.early))
    warnings = []
    if far_next_records:
        warnings.append(warn_of_far_next_record(*far_next_records[0], more_partitions=len(far_next_records) - 1))
    if long_reads:
        warnings.append(warn_of_long_read(*long_reads[0], more_partitions=len(long_reads) - 1))
    if later_offsets > _MANY:
        warnings.append(warn_of_search_for_late_records(later_offsets))
    return warnings


@warning_sentence(WarningCode.LATE_RECORDS_UNREAD)
def warn_of_far_next_record(partition: int, offset: int, distance: timedelta, *, more_partitions: int) -> str:
    """A record with a much later timestamp ends the reading."""
    return (
        f"the replay stops reading at offset {offset} of partition {partition}, where the next record is dated "
        f"{describe_duration(distance)} after the end of the range{_count_others(more_partitions)}. If records with "
        "earlier timestamps may follow, set spec.source.range.readToEnd to true"
    )


@warning_sentence(WarningCode.LONG_READ)
def warn_of_long_read(partition: int, offsets: int, early_offset: int, early_ms: int, *, more_partitions: int) -> str:
    """A record with an early timestamp far behind the range prolongs the reading."""
    return (
        f"records aren't in timestamp order, so the replay has to read to the end of partition {partition} "
        f"({offsets:,} offsets; offset {early_offset} is dated {format_day(early_ms)})"
        f"{_count_others(more_partitions)}. To read less, specify the end of the range as an offset"
    )


@warning_sentence(WarningCode.LONG_READ)
def warn_of_search_for_late_records(offsets: int) -> str:
    """Much of what the replay reads is probably later than its range."""
    return (
        f"to find records that arrived late, the replay reads {offsets:,} further offsets, up to the end of the "
        "partitions. If no records arrive late, you can save that time by setting readToEnd to false"
    )


def _count_others(count: int) -> str:
    return "" if not count else f" (and similarly in {format_count(count, 'more partition')})"
