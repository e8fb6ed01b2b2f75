"""Decides whether Kafka has deleted records at the start of a replay's range.

A deleted record leaves no timestamp behind. So if a range starts at a time, and no older record remains in a partition,
only the source's settings can show that the deleted records were older than the range.
"""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Final

from sluice.api.choices import OnExpired
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.offset_at_time import DeletedRecords, TimeBounds
from sluice.plan.replay.planning.plan_input import DEFAULT_MAX_BATCH_BYTES, PlanInput, SourcePartition
from sluice.plan.replay.planning.range import AskedBounds, explain_deleted_start
from sluice.plan.text import name_items
from sluice.plan.times import format_rfc3339, round_to_ms
from sluice.plan.warnings.start_warnings import warn_of_deleted_start
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_SKIP: Final = "To copy only the remaining records, set spec.source.onExpired to Skip"
_BUSY_OFFSETS: Final = 100


def find_deleted_records(asked: Mapping[int, AskedBounds], observed: PlanInput) -> dict[TopicPartition, DeletedRecords]:
    """The records at the beginning of the range that Kafka has deleted, or may have."""
    deleted = {}
    for number, bounds in asked.items():
        place, partition = TopicPartition(observed.source.name, number), observed.partitions[number]
        if bounds.from_time is not None:
            at_time = TimeBounds.of(partition.earliest, partition.from_time, partition.stable)
            if at_time.is_beginning_deleted(partition.first_dated):
                deleted[place] = DeletedRecords(range(partition.earliest), round_to_ms(bounds.from_time))
        elif bounds.waiting and bounds.from_offset == 0:
            continue  # no Redrive has read any dead letter yet, so nobody has asked for that offset
        elif bounds.from_offset is not None:
            end = partition.earliest if bounds.to_offset is None else min(partition.earliest, bounds.to_offset)
            if bounds.from_offset < end:
                deleted[place] = DeletedRecords(range(bounds.from_offset, end))
    return deleted


def list_deleted_start_warnings(
    spec: ReplayJobSpec, asked: Mapping[int, AskedBounds], observed: PlanInput, now: datetime
) -> list[ReplayWarning]:
    """Warnings about the partitions whose beginning is deleted. Those that start at a time get their own."""
    offsets: dict[int, int] = {}
    times: dict[int, datetime] = {}
    only_older = []
    for place, deleted in find_deleted_records(asked, observed).items():
        number = place.partition
        if (time := asked[number].from_time) is None:
            offsets[number] = deleted.offsets.start
        elif _has_lost_only_older(observed, observed.partitions[number], deleted.since_ms, now):
            only_older.append(number)
        else:
            times[number] = time
    warnings = [warn_of_older_expired_records(_name_partitions(only_older))] if only_older else []
    if offsets:
        # Offset 0 is a way to write "from the beginning".
        start = min(filter(None, offsets.values()), default=0)
        complete_from = max(observed.partitions[number].earliest for number in offsets)
        warnings.append(_warn(spec, observed, start, list(offsets), f"offset {complete_from}"))
    if times:
        complete_since = _find_complete_time([observed.partitions[number] for number in times])
        warnings.append(_warn(spec, observed, min(times.values()), list(times), complete_since))
    return warnings


def _has_lost_only_older(observed: PlanInput, partition: SourcePartition, since_ms: int, now: datetime) -> bool:
    """Whether expiry by age explains a partition's deleted records, and can't have reached those from ``since_ms``.

    Kafka doesn't record that a client has deleted records, so that is noticed only if it has left a trace.
    """
    config = observed.source_config
    if config is None or partition.has_lost_start or observed.archive_with_deleted is not None:
        return False
    if partition.has_cut_segment and observed.source_keep_ms is None:  # retention deletes only whole segments
        return False
    ages_ms = [] if observed.source_keep_ms is None else [observed.source_keep_ms]
    if "delete" in config.get("cleanup.policy", ""):
        ages_ms.append(int(config.get("retention.ms", -1)))
        # A deletion by size leaves at least `retention.bytes`, and no offset takes more than the largest batch.
        largest_batch = int(config.get("max.message.bytes", DEFAULT_MAX_BATCH_BYTES))
        if 0 <= int(config.get("retention.bytes", -1)) <= (partition.latest - partition.earliest) * largest_batch:
            return False
    now_ms = round_to_ms(now.replace(microsecond=0))
    limits_ms = [observed.source_expired_ms, *(now_ms - age for age in ages_ms if age >= 0)]
    kept_from_ms = max(filter(None, limits_ms), default=None)
    if kept_from_ms is None:
        return False
    return kept_from_ms <= since_ms and _may_have_been_quiet(partition, kept_from_ms, now_ms)


def _may_have_been_quiet(partition: SourcePartition, kept_from_ms: int, now_ms: int) -> bool:
    """Whether it is credible that a partition got no record between ``kept_from_ms`` and its first remaining one.

    It isn't if the partition has been busy in two periods that are each shorter than that silence. More likely, its
    retention was raised recently, or a client has deleted records.
    """
    if partition.halfway is None or partition.from_time_ms is None:
        return True
    is_busy = min(partition.halfway - partition.earliest, partition.latest - partition.halfway) >= _BUSY_OFFSETS
    return not is_busy or partition.from_time_ms - kept_from_ms <= (now_ms - partition.from_time_ms) // 2


def _find_complete_time(partitions: Sequence[SourcePartition]) -> str | None:
    """The first second before which each of the partitions still has a record; None if one of them has none."""
    firsts_ms = [partition.from_time_ms for partition in partitions if partition.from_time_ms is not None]
    if len(firsts_ms) < len(partitions):
        return None
    try:
        return format_rfc3339(datetime.fromtimestamp(max(firsts_ms) // 1000 + 1, UTC))
    except OverflowError, ValueError:  # a producer has written a timestamp beyond any calendar
        return None


def _warn(
    spec: ReplayJobSpec, observed: PlanInput, start: datetime | int, numbers: Sequence[int], complete_from: str | None
) -> ReplayWarning:
    warning = warn_of_deleted_start(start, _name_partitions(numbers), observed.archive_with_deleted)
    wants_remaining = spec.mode is Mode.REDRIVE or start == 0 or spec.source.on_expired is OnExpired.SKIP
    if wants_remaining or _has_own_rule(spec, observed):
        return warn_of_skipped_start(warning.text)
    return warn_of_incomplete_copy(warning.text, complete_from)


def _has_own_rule(spec: ReplayJobSpec, observed: PlanInput) -> bool:
    """Whether the start is judged by what an archive contains, or is already refused as that of a snapshot."""
    earliest = {number: partition.earliest for number, partition in observed.partitions.items()}
    refusal = explain_deleted_start(spec.source.range, observed.source.name, earliest, observed.snapshots)
    return observed.archived is not None or refusal is not None


@warning_sentence(WarningCode.START_DELETED)
def warn_of_incomplete_copy(deleted: str, complete_from: str | None) -> str:
    """A Copy would lack the start of its range; ``deleted`` is the sentence that says what is deleted."""
    return f"{deleted}. {_SKIP}" + (f", or start the range at {complete_from}" if complete_from else "")


@warning_sentence(WarningCode.DELETED_START_SKIPPED)
def warn_of_skipped_start(deleted: str) -> str:
    """A replay is meant to begin with the records that remain; ``deleted`` says what is deleted."""
    return deleted


@warning_sentence(WarningCode.OLDER_RECORDS_EXPIRED)
def warn_of_older_expired_records(partitions: str) -> str:
    """The topic was quiet before the range, so that no older record shows where the range begins."""
    return (
        f"no record from before the range remains in {partitions}. The topic's retention hasn't reached the range, so "
        "the range is complete unless a client has deleted records, or has changed the retention"
    )


def _name_partitions(numbers: Sequence[int]) -> str:
    return name_items("partition", [*map(str, numbers)])
