"""Warnings of a plan about its range and its target, and the clauses of the outcome that repeat them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.group.dead_letters import LEFT_UNROUTABLE
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_at_time import DeletedRecords, TimeBounds
from sluice.plan.replay.planning.plan_input import (
    OpenTransaction,
    PlanInput,
    SourcePartition,
    milliseconds,
    timestamp_limit,
)
from sluice.plan.replay.planning.range import AskedBounds
from sluice.plan.replay.planning.selection import selects_only_keyed
from sluice.plan.start_warnings import DELETED, UNDATED, UNORDERED, warn_of_deleted_start, warn_of_undated_range
from sluice.plan.text import format_count, name_items
from sluice.plan.times import describe_duration, format_day, format_rfc3339, guess_time, to_utc

Ranges = Mapping[int, tuple[int, int]]
"""Start and end by partition."""
_MOST_NAMED: Final = 5
_ENDS: Final = "the range ends where"
_BEHIND_TRANSACTIONS: Final = "records after the last stable offset are not replayed"
_VANISHES: Final = "it deletes them at its next retention check"
_A_DAY: Final = timedelta(days=1)
_MILLISECOND: Final = timedelta(milliseconds=1)
ARCHIVE_LACKS: Final = "the archive lacks"
NOT_READ: Final = "which this replay doesn't read"
CURTAILED: Final = {
    _BEHIND_TRANSACTIONS: "records after a transaction that was still open when the plan was made weren't copied",
    _ENDS: "the requested range extends past the newest records that existed when the plan was made",
    DELETED: "Kafka had already deleted the beginning of the range",
    UNDATED: "records without a timestamp may have been skipped",
    ARCHIVE_LACKS: "part of the range is missing from the archive",
    NOT_READ: "part of the range belongs to another topic with the same name, which wasn't read",
}
"""Phrases that identify warnings about a shortened range, each with its text for the replay's outcome."""
NOTHING: Final = "the range contains no records"
_NONE: Final = "records, but none in the range"
_NO_OFFSET: Final = "there is no offset"
_UNREAD: Final = "the replay stops reading at"
_OLD_NOTHING: Final = "no record lies in the range"
_OLD_PHRASES: Final = (_OLD_NOTHING, "nothing is read from", "records aren't in order of time")
"""The wording of `NOTHING`, `_UNREAD` and `UNORDERED` in plans from before 0.4, which the ledger keeps."""
_OF_THE_RANGE: Final = (*CURTAILED, LEFT_UNROUTABLE, NOTHING, _NONE, _NO_OFFSET, _UNREAD, UNORDERED, *_OLD_PHRASES)
"""Phrases that identify the warnings about a range."""
_JANUARY_1970_MS: Final = 31 * 86_400_000
_MANY: Final = 1_000_000
"""Number of offsets from which reading takes long enough to deserve a warning."""


def range_warnings(asked: Mapping[int, AskedBounds], observed: PlanInput, now: datetime) -> list[str]:
    """Warnings that the range is shorter than requested."""
    messages = []
    deleted = [place.partition for place in find_deleted_records(asked, observed)]
    offsets = {n: offset for n in deleted if (offset := asked[n].from_offset) is not None}
    times = {n: time for n in deleted if (time := asked[n].from_time) is not None}
    archive = observed.archive_with_deleted
    if offsets:
        messages.append(warn_of_deleted_start(min(offsets.values()), _name_partitions(list(offsets)), archive))
    if times:
        messages.append(warn_of_deleted_start(min(times.values()), _name_partitions(list(times)), archive))
    ends = {n: end for n, bounds in asked.items() if (end := bounds.to_offset) is not None}
    short = [n for n, end in ends.items() if observed.partitions[n].stable < end]
    if short:
        most = max(ends[n] for n in short)
        messages.append(
            f"{_name_partitions(short, 'end')} before offset {most}, so {_ENDS} "
            f"{'that partition' if len(short) == 1 else 'those partitions'} ended when the plan was made"
        )
    if (latest := max((bounds.to_time for bounds in asked.values() if bounds.to_time), default=now)) > now:
        messages.append(f"{_format_second(latest)} is in the future, so {_ENDS} the partitions currently end")
    return messages


def find_deleted_records(asked: Mapping[int, AskedBounds], observed: PlanInput) -> dict[TopicPartition, DeletedRecords]:
    """The records at the beginning of the range that Kafka has deleted, or may have."""
    deleted = {}
    for number, bounds in asked.items():
        place, partition = TopicPartition(observed.source.name, number), observed.partitions[number]
        if bounds.from_time is not None:
            at_time = TimeBounds.of(partition.earliest, partition.from_time, partition.stable)
            if at_time.is_beginning_deleted(partition.first_dated):
                deleted[place] = DeletedRecords(range(partition.earliest), milliseconds(bounds.from_time))
        elif bounds.waiting and bounds.from_offset == 0:
            continue  # no Redrive has read any dead letter yet, so nobody has asked for that offset
        elif bounds.from_offset is not None and bounds.from_offset < partition.earliest:
            deleted[place] = DeletedRecords(range(bounds.from_offset, partition.earliest))
    return deleted


def describe_curtailed_range(plan: ReplayPlan) -> str | None:
    """A clause on why the plan covers less than the requested range; None if it covers all."""
    summaries = [summary for part, summary in CURTAILED.items() if any(part in warning for warning in plan.warnings)]
    return f"{', and '.join(summaries)} (see status.plan.warnings)" if summaries else None


def describe_short_retention(plan: ReplayPlan) -> str | None:
    """A clause on a target whose retention soon deletes the copied records; None unless the plan warned of it."""
    quoted = quote_first_warning([text for text in plan.warnings if _VANISHES in text])
    return quoted and f"the target's retention is too short: {quoted}"


def quote_first_warning(messages: Sequence[str]) -> str | None:
    """The first of some warnings of a plan, with the number of others; None if there is none."""
    more = f" (and {len(messages) - 1} more in status.plan.warnings)" if len(messages) > 1 else ""
    return f"{messages[0]}{more}" if messages else None


def transaction_warnings(
    asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges, now: datetime
) -> list[str]:
    """Warnings about records left out behind open transactions, with each one's producer and the way to end it."""
    pinned = [
        n
        for n, p in observed.partitions.items()
        if p.stable < p.latest and ranges[n][1] == p.stable and asked[n].to_offset != p.stable
    ]
    if not pinned:
        return []
    # The earliest transaction holds a partition back: it is put into the mapping last, and so stays.
    latest_first = sorted(observed.open_transactions, key=lambda t: t.first_offset, reverse=True)
    earliest = {t.partition: t for t in latest_first}
    blocking = f"a transaction is still open in {_name_partitions(pinned)}, so {_BEHIND_TRANSACTIONS}"
    named = [_describe_open_transaction(observed.source.name, earliest[n], now) for n in pinned if n in earliest]
    return ["; ".join([blocking, *named[:_MOST_NAMED]])]


def _describe_open_transaction(topic: str, blocking: OpenTransaction, now: datetime) -> str:
    where = f"partition {blocking.partition} is blocked from offset {blocking.first_offset}"
    if (known := blocking.known) is not None:
        age, most = (timedelta(seconds=ms // 1000) for ms in (milliseconds(now) - known.start_ms, known.timeout_ms))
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


def age_warnings(observed: PlanInput, ranges: Ranges, now: datetime) -> list[str]:
    """Warnings about records that are too old for the target."""
    filled = [observed.partitions[number] for number, (start, end) in ranges.items() if start < end]
    oldest = min((p.oldest_ms for p in filled if p.oldest_ms is not None and p.oldest_ms >= 0), default=None)
    if oldest is None:
        return []
    age = milliseconds(now) - oldest
    # The day alone doesn't tell why an hour's retention is too short.
    recent = 0 <= age <= _A_DAY // _MILLISECOND
    when = _format_second(datetime.fromtimestamp(oldest / 1000, UTC)) if recent else format_day(oldest)
    messages = []
    config = observed.target_config
    retention = int(config.get("retention.ms", -1))
    if 0 <= retention < age and "delete" in config.get("cleanup.policy", "delete"):
        messages.append(
            f"the oldest records are dated {when}, but topic {observed.target.name} keeps records for "
            f"{describe_duration(timedelta(milliseconds=retention))}, so {_VANISHES}. To keep them, increase the "
            "topic's retention"
        )
    elif observed.target_keep_ms is not None and observed.target_keep_ms < age:
        messages.append(
            f"the oldest records are dated {when}, but topic {observed.target.name} keeps consumed records for "
            f"{describe_duration(timedelta(milliseconds=observed.target_keep_ms))}, so Sluice deletes them as soon as "
            "the groups in its untilConsumedBy have consumed them. To keep them, choose a retention class with a "
            "longer retention"
        )
    key, limit = timestamp_limit(config, "before")
    if age > limit:
        messages.append(
            f"the oldest records are dated {when}, but topic {observed.target.name} rejects timestamps that old: "
            f"increase its {key}"
        )
    return messages


def future_warnings(observed: PlanInput, ranges: Ranges) -> list[str]:
    """Warnings about timestamps that are too far in the future for the target."""
    ahead = [
        number
        for number, (start, end) in ranges.items()
        if (future := observed.partitions[number].future) is not None and start <= future < end
    ]
    if not ahead:
        return []
    key, _ = timestamp_limit(observed.target_config, "after")
    return [
        (
            f"{_name_partitions(ahead, 'contain')} records with timestamps further in the future than topic "
            f"{observed.target.name} accepts: increase the topic's {key}"
        )
    ]


def key_warnings(spec: ReplayJobSpec, observed: PlanInput) -> list[str]:
    """Warn that a compacted target refuses records without a key, unless the selection leaves them out."""
    if "compact" not in observed.target_config.get("cleanup.policy", "") or selects_only_keyed(spec):
        return []
    return [
        f"topic {observed.target.name} is compacted and rejects records without a key, so the replay fails if it"
        ' reaches one. To skip such records, set spec.select.key.regex to ".*"'
    ]


def config_warnings(observed: PlanInput) -> list[str]:
    """Warnings about target configuration that affects every copied record."""
    name, config = observed.target.name, observed.target_config
    messages = []
    if (codec := config.get("compression.type", "producer")) != "producer":
        messages.append(
            f"topic {name} has compression.type {codec}, so records that use another codec are recompressed, which "
            "makes the replay slower"
        )
    if config.get("message.timestamp.type", "CreateTime") != "CreateTime":
        messages.append(
            f"topic {name} has message.timestamp.type LogAppendTime, so the copies are timestamped with the time of "
            "the replay instead of their original time"
        )
    return messages


def _format_second(time: datetime) -> str:
    return f"{to_utc(time):%Y-%m-%dT%H:%M:%SZ}"


def _name_partitions(partitions: Sequence[int], verb: str = "") -> str:
    return name_items("partition", [*map(str, partitions)], verb)


def shortfall_warnings(asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges) -> list[str]:
    """Warnings that a topic's range is empty, leaves partitions out, or ends far from the requested time."""
    partitions = observed.partitions
    filled = [number for number, partition in partitions.items() if partition.earliest < partition.stable]
    empty = [number for number in filled if ranges[number][0] == ranges[number][1]]
    messages = []
    if not filled and partitions:
        messages.append(f"{NOTHING}: topic {observed.source.name} is empty in the selected partitions")
    elif len(empty) == len(filled):
        messages.extend(f"{NOTHING}: {_explain_empty_range(asked[number], partitions[number])}" for number in empty[:1])
    elif unexpected := [str(number) for number in empty if not asked[number].waiting]:
        messages.append(f"{name_items('partition', unexpected, 'have')} {_NONE}")
    undated = [number for number, partition in partitions.items() if partition.has_undated]
    if undated and not any(UNDATED in message for message in messages):
        messages.append(warn_of_undated_range(_name_partitions(undated)))
    messages += dict.fromkeys(
        message for number, bounds in asked.items() for message in _warn_of_times_as_offsets(bounds, partitions[number])
    )
    return messages + _warn_of_far_ends(asked, observed, ranges)


def is_range_warning(warning: str) -> bool:
    """Whether a plan's warning is about its range, and so stays true however the topics change later."""
    return any(part in warning for part in _OF_THE_RANGE)


def explain_empty_plan(plan: ReplayPlan) -> str | None:
    """The warning that says why a plan has nothing to copy; None if it has something, or has no such warning."""
    return next(iter(_list_empty_warnings(plan)), None) if not plan.offsets else None


def describe_empty_topics(plan: ReplayPlan) -> str | None:
    """A clause on the source topics that have no record in the range; None unless some have and some haven't."""
    return quote_first_warning(_list_empty_warnings(plan)) if plan.offsets else None


def _list_empty_warnings(plan: ReplayPlan) -> list[str]:
    return [warning for warning in plan.warnings if NOTHING in warning or _OLD_NOTHING in warning]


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
        "spec.source.range.readToEnd"
    )


def _explain_empty_range(asked: AskedBounds, partition: SourcePartition) -> str:
    if asked.from_offset is not None and asked.from_offset >= partition.stable:
        if asked.waiting:
            return "earlier Redrives have already read all dead letters"
        return f"it starts at offset {asked.from_offset}, but the partition ends at offset {partition.stable}"
    if asked.from_time is not None and _begins_undated(partition):
        return (
            f"{UNDATED}, and no record is dated at or after {format_rfc3339(to_utc(asked.from_time))}. Specify the "
            "range by offsets instead"
        )
    if asked.from_time is not None and partition.from_time is None:
        since = format_rfc3339(to_utc(asked.from_time))
        return f"every record is earlier than {since}{_guess_seconds(partition.first_ms)}"
    if asked.to_offset is not None and asked.to_offset <= partition.earliest:
        return f"it ends at offset {asked.to_offset}, but the oldest remaining record is at offset {partition.earliest}"
    if asked.to_time is not None:
        since = f"at or after {format_rfc3339(to_utc(asked.from_time))} and " if asked.from_time is not None else ""
        caveat = "" if partition.tail is None or partition.tail.certain else ", among the records that Sluice checked"
        return f"no record has a timestamp {since}before {format_rfc3339(to_utc(asked.to_time))}{caveat}"
    return "it ends where it starts"


def _begins_undated(partition: SourcePartition) -> bool:
    return partition.first_ms is not None and partition.first_ms < 0


def _guess_seconds(first_ms: int | None) -> str:
    if first_ms is None or not 0 < first_ms < _JANUARY_1970_MS:
        return ""
    return (
        f" (the first record is dated {format_day(first_ms)}, so its producer seems to write timestamps in seconds "
        "instead of milliseconds)"
    )


def _warn_of_times_as_offsets(asked: AskedBounds, partition: SourcePartition) -> Iterator[str]:
    for bound, offset in (("from", None if asked.waiting else asked.from_offset), ("to", asked.to_offset)):
        if offset is not None and offset > partition.latest and (time := guess_time(offset)) is not None:
            yield (
                f"{_NO_OFFSET} {offset} yet (spec.source.range.{bound}.offset). If you meant a time, set {bound}.time "
                f"to {format_rfc3339(time)}"
            )


def _warn_of_far_ends(asked: Mapping[int, AskedBounds], observed: PlanInput, ranges: Ranges) -> list[str]:
    """Warnings about ends by time: the next record is dated far ahead, or disorder forces a long read."""
    far, long = [], []
    for number, partition in observed.partitions.items():
        tail, to_time = partition.tail, asked[number].to_time
        if tail is None or to_time is None:
            continue
        start, end = ranges[number]
        if tail.next_ms is not None and tail.next_ms - milliseconds(to_time) >= _A_DAY / timedelta(milliseconds=1):
            after = describe_duration(timedelta(milliseconds=tail.next_ms - milliseconds(to_time)))
            far.append(
                f"offset {end} of partition {number}, where the next record is dated {after} after the end of the range"
            )
        if tail.early is not None and end - start > _MANY:
            offset, time_ms = tail.early
            long.append(f"partition {number} ({end - start:,} offsets; offset {offset} is dated {format_day(time_ms)})")
    messages = []
    if far:
        messages.append(
            f"{_UNREAD} {far[0]}{_count_others(far)}. If records with earlier timestamps may follow, set "
            "spec.source.range.readToEnd to read them too"
        )
    if long:
        messages.append(
            f"{UNORDERED}, so the replay has to read to the end of {long[0]}{_count_others(long)}. To read less, "
            "specify the end of the range as an offset"
        )
    return messages


def _count_others(places: Sequence[str]) -> str:
    count = len(places) - 1
    return "" if not count else f" (and similarly in {format_count(count, 'more partition')})"
