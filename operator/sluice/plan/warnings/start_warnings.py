"""Warnings about where a reader starts. Copies, Redrives, Rewinds, start positions and searches all use these."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.offset_at_time import OlderRecords, TimeStart, list_deleted_records
from sluice.plan.text import describe_partitions, format_count
from sluice.plan.times import format_ms, format_time, to_utc
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_MOST_DESCRIBED: Final = 3


class _OlderRange(NamedTuple):
    """The offsets after a group's ``start`` in one partition that have records older than the requested time."""

    place: TopicPartition
    start: int
    older: OlderRecords

    @property
    def length(self) -> int:
        """The number of these offsets."""
        return self.older.until - self.start


@warning_sentence(WarningCode.START_DELETED)
def warn_of_deleted_start(start: datetime | int, partitions: str, archive: str | None = None) -> str:
    """The warning that Kafka has deleted records from a time or an offset on; ``archive`` still has some of them."""
    at = f"offset {start}" if isinstance(start, int) else format_time(to_utc(start))
    warning = f"the range starts at {at}, but the beginning of {partitions} is deleted"
    if archive is None:
        return warning
    return (
        f"{warning}. {archive} still contains some of the deleted records: to read them, create a Copy with "
        "spec.source.archive"
    )


@warning_sentence(WarningCode.UNDATED_RECORDS)
def warn_of_undated_range(partitions: str) -> str:
    """The warning for a copy or a search that starts at a time, and so selects records by their timestamps."""
    return (
        f"in {partitions}, some records have no timestamp, and a time range doesn't include those records. To include "
        "them, specify the range by offsets"
    )


def warn_of_group_starts(
    starts: Mapping[TopicPartition, TimeStart], time: datetime, archive: str | None
) -> list[ReplayWarning]:
    """The warnings for a consumer group that starts at a time."""
    warnings = []
    if deleted := sorted(list_deleted_records(starts)):
        warnings.append(warn_of_deleted_start(time, describe_partitions(deleted), archive))
    if undated := sorted(place for place, start in starts.items() if start.has_undated):
        warnings.append(warn_of_undated_start(undated))
    # If timestamps are out of order, the group also reads records from before the time. Only the partitions with the
    # most such offsets get a warning of their own.
    ranges = [
        _OlderRange(place, start.offset, start.older)
        for place, start in sorted(starts.items())
        if start.older is not None and start.offset is not None
    ]
    ranges.sort(key=lambda older_range: -older_range.length)
    for place, start_offset, older in ranges[:_MOST_DESCRIBED]:
        warnings.append(warn_of_older_records(place, start_offset, older))
    if others := ranges[_MOST_DESCRIBED:]:
        places = sorted(older_range.place for older_range in others)
        offsets = sum(older_range.length for older_range in others)
        warnings.append(warn_of_more_older_records(places, offsets))
    return warnings


@warning_sentence(WarningCode.UNDATED_RECORDS)
def warn_of_undated_start(partitions: Sequence[TopicPartition]) -> str:
    """A group that starts at a time may pass over records without a timestamp."""
    return (
        f"in {describe_partitions(partitions)}, some records have no timestamp. The group reads those records only if "
        "they come after the last record that is dated before the requested time"
    )


@warning_sentence(WarningCode.OLDER_RECORDS_READ)
def warn_of_more_older_records(partitions: Sequence[TopicPartition], offsets: int) -> str:
    """The partitions with older records after the start that get no warning of their own."""
    return (
        f"in {describe_partitions(partitions)}, records aren't in timestamp order either, so the group reads about "
        f"{format_count(offsets, 'offset')} more in those partitions"
    )


@warning_sentence(WarningCode.OLDER_RECORDS_READ)
def warn_of_older_records(place: TopicPartition, start: int, older: OlderRecords) -> str:
    """A group that starts at a time also reads records from before that time."""
    dated = (
        ""
        if older.start_ms is None
        else f" (dated {format_ms(older.start_ms)}, much later than the records that follow it)"
    )
    on_time = format_count(older.on_time, "record", "are")
    return (
        f"in {place}, records aren't in timestamp order: the group starts at offset {start}{dated}, so it reads "
        f"{format_count(older.until - start, 'offset')} that include older records. To avoid that, rewind this "
        f"partition to offset {older.until}, which skips all of those offsets"
        + (f", although at least {on_time} dated at or after the requested time" if older.on_time else "")
        + ". If the group is before that offset, set spec.rewind.onlyForward"
    )
