"""Sentences about a Rewind's status for people who confirm or approve it, in a terminal or in the dashboard."""

from typing import Final

from sluice.api.replay_rewind import Rewind, RewindStatus, RewoundPosition
from sluice.plan.text import format_count, join_some
from sluice.plan.times import format_duration

_MOST_NAMED: Final = 3


def describe_skips(status: RewindStatus) -> str:
    """The unread records that a Rewind skips, such as ``the record at orders/2:37``; empty if there are none."""
    total = status.forward if status.skipped is None else status.skipped
    if not total:
        return ""
    if (only := find_only_skip(status)) is not None and only.next_record is not None:
        return _describe_read_skip(only, only.next_record)
    forward = [position for position in status.positions if _count_forward(position) > 0]
    listed = sum(_count_forward(position) for position in forward)
    # Name the ranges only if they account for every skipped record.
    if listed == total == status.forward:
        ranges = join_some([_describe_range(position) for position in forward], _MOST_NAMED)
        return f"the record at {ranges}" if total == 1 else f"up to {total:,} records at {ranges}"
    # The status lists only some of the partitions, or Kafka has deleted some of the offsets.
    return f"up to {format_count(total, 'record')}"


def find_only_skip(status: RewindStatus) -> RewoundPosition | None:
    """The partition that a Rewind moves forward, if there is exactly one."""
    return next((position for position in status.positions if 0 < _count_forward(position) == status.forward), None)


def _describe_read_skip(position: RewoundPosition, next_record: int) -> str:
    """The skip in a partition whose next record is known. The offsets before that record have none."""
    first = f"{position.topic}/{position.partition}:{next_record}"
    count = position.to - next_record
    if count < 1:
        return f"no committed record (the next one is at {first})"
    return f"the record at {first}" if count == 1 else f"up to {count:,} records at {first} to {position.to - 1}"


def _count_forward(position: RewoundPosition) -> int:
    return 0 if position.from_ is None else position.to - position.from_


def _describe_range(position: RewoundPosition) -> str:
    first = f"{position.topic}/{position.partition}:{position.from_}"
    return first if _count_forward(position) == 1 else f"{first} to {position.to - 1}"


def describe_advance_approval(rewind: Rewind, status: RewindStatus) -> list[str]:
    """Clauses on the scope of an approval that is given while the consumers run; empty for other plans."""
    if not status.in_advance:
        return []
    skips = describe_skips(status)
    wait = format_duration(rewind.wait_for_inactive_seconds)
    if rewind.only_forward:
        effect = "where the group has passed them by the time its consumers stop, it isn't moved"
    else:
        effect = "the group reads again everything from there to where its consumers stop"
    return [
        f"covers the target offsets: {effect}",
        f"allows the group to skip only {skips}" if skips else "doesn't allow the group to skip any record",
        f"ends {wait} after the last approver has approved, if the consumers haven't stopped by then",
    ]
