"""The sentences of the warnings in the plan of a Rewind, and of its undo."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.rewind.active_clients import ActiveClients
from sluice.plan.text import describe_partitions, format_count
from sluice.plan.times import format_duration, format_rfc3339
from sluice.plan.warnings.warning_codes import WarningCode, warning_sentence

_NAMED: Final = 5
"""Topics that a warning names."""
Places = Sequence[TopicPartition]


@warning_sentence(WarningCode.RECORDS_SKIPPED)
def warn_of_skipped_records(by_topic: Mapping[str, int], *, also_moves_back: bool) -> str:
    """The group skips unread records."""
    topics = sorted(by_topic.items(), key=lambda item: -item[1])
    each = ", ".join(f"{number:,} in {topic}" for topic, number in topics[:_NAMED])
    more = f" and {format_count(len(topics) - _NAMED, 'other topic')}" if len(topics) > _NAMED else ""
    # The result repeats this warning when it is too late to change the Rewind, so the remedy is no instruction.
    remedy = "; with spec.rewind.onlyBack, a Rewind moves no offset forward" if also_moves_back else ""
    total = sum(by_topic.values())
    return f"the group skips up to {format_count(total, 'record')} that it hasn't read: {each}{more}{remedy}"


@warning_sentence(WarningCode.NO_COMMITTED_OFFSET)
def warn_of_missing_offsets(partitions: Places, records: int) -> str:
    """The Rewind leaves out partitions in which the group has never committed."""
    missed = f", so it may never read up to {format_count(records, 'record')} there" if records else ""
    return (
        f"the group has no committed offset in {describe_partitions(partitions)}, and the Rewind doesn't set "
        f"one{missed}. Where the group starts there depends on spec.startPosition of its ConsumerGroup, or "
        "otherwise on its clients' auto.offset.reset"
    )


@warning_sentence(WarningCode.MOVED_TO_START)
def warn_of_offset_before_start(partitions: Places, offset: int | None) -> str:
    """The requested offset is before the first record; ``offset`` is None if it differs between partitions."""
    return (
        f"{describe_partitions(partitions)} {_verb(partitions, 'start')} after {_name_offset(offset)}, so the first "
        "record is used there"
    )


@warning_sentence(WarningCode.MOVED_TO_END)
def warn_of_offset_after_end(partitions: Places, offset: int | None) -> str:
    """The requested offset is after the last record; ``offset`` is None if it differs between partitions."""
    return (
        f"{describe_partitions(partitions)} {_verb(partitions, 'end')} before {_name_offset(offset)}, so the group is "
        "moved to the end there"
    )


@warning_sentence(WarningCode.OFFSETS_NOT_MOVED)
def warn_of_group_at_end(partitions: Places, offset: int | None) -> str:
    """The requested offset is after the last record, which the group has already read."""
    return (
        f"{describe_partitions(partitions)} {_verb(partitions, 'end')} before {_name_offset(offset)}, and the group is "
        "already at the end there"
    )


@warning_sentence(WarningCode.OFFSET_LOOKS_LIKE_TIME)
def warn_of_time_as_goal(offset: int, time: datetime) -> str:
    """No partition has reached the requested offset, which would be a plausible time."""
    return f"there is no offset {offset} yet. If you meant a time, set spec.rewind.to.time to {format_rfc3339(time)}"


@warning_sentence(WarningCode.APPROVED_TARGET_KEPT)
def warn_of_approved_target(partitions: Places) -> str:
    """A new plan would have other offsets, for example because the partition's end has moved."""
    return (
        f"in {describe_partitions(partitions)}, the group is moved to the approved offset, although the requested "
        "position is now at another offset"
    )


@warning_sentence(WarningCode.MOVED_TO_END)
def warn_of_time_after_end(partitions: Places, time: datetime) -> str:
    """The requested time is after the last record."""
    return (
        f"{describe_partitions(partitions)} {_verb(partitions, 'have')} no record at or after {time.isoformat()}, so "
        "the group is moved to the end there"
    )


@warning_sentence(WarningCode.NOT_REACHED)
def warn_of_only_back(partitions: Places) -> str:
    """The group would have to move forward."""
    return (
        f"the group keeps its offset in {describe_partitions(partitions)}, because it hasn't reached the "
        "requested position there and this Rewind only moves back"
    )


@warning_sentence(WarningCode.ALREADY_PAST)
def warn_of_only_forward(partitions: Places) -> str:
    """The group would have to move back."""
    return (
        f"the group keeps its offset in {describe_partitions(partitions)}, because it has already passed the "
        "requested position there and this Rewind only moves forward"
    )


@warning_sentence(WarningCode.END_IS_STABLE_OFFSET)
def warn_of_stable_end(partitions: Places) -> str:
    """An open transaction limits how far the group can move."""
    return (
        f"a transaction is still open in {describe_partitions(partitions)}, so the last stable offset is used as the "
        "end there"
    )


@warning_sentence(WarningCode.OFFSETS_NOT_MOVED)
def warn_of_deleted_partitions(partitions: Places) -> str:
    """The group has offsets in partitions that were deleted."""
    return (
        f"{describe_partitions(partitions)} no longer {_verb(partitions, 'exist')}, so the group's offsets there "
        "aren't moved"
    )


@warning_sentence(WarningCode.OFFSETS_NOT_MOVED)
def warn_of_partitions_after_snapshot(partitions: Places) -> str:
    """The group began to read partitions after the snapshot was taken."""
    return (
        f"the snapshot has no offset for {describe_partitions(partitions)}, so the group's offsets there aren't moved"
    )


@warning_sentence(WarningCode.CONSUMERS_UNDETECTABLE)
def warn_of_undetectable_consumers() -> str:
    """The group's consumers don't join it."""
    return (
        "the group has never had members, so Sluice can't detect whether its consumers are running (they may use "
        "assign(), as Flink does). If they are running, their next commit overwrites the new offsets. In that "
        "case, stop the consumers and create another Rewind"
    )


@warning_sentence(WarningCode.STATE_NOT_RESET)
def warn_of_streams_state() -> str:
    """The group's application has state."""
    return (
        "the group belongs to a Kafka Streams application, and a Rewind doesn't reset its state stores, so records "
        "that it reads again are added to its state again. To reset the state too, use Kafka's application reset tool"
    )


@warning_sentence(WarningCode.GROUP_ACTIVE)
def warn_of_active_group(clients: ActiveClients, wait_seconds: int) -> str:
    """The group is in use."""
    if wait_seconds:
        return clients.describe(f"the Rewind waits up to {format_duration(wait_seconds)} for you to stop the consumers")
    return clients.describe(
        f"{clients.remedy} first, or set spec.rewind.waitForInactiveSeconds so that the Rewind waits for you to do so"
    )


@warning_sentence(WarningCode.OFFSETS_NOT_MOVED)
def warn_of_undo_in_deleted_topic(partitions: Places) -> str:
    """An undo leaves out a topic that is no longer the same."""
    return (
        f"the offsets in {describe_partitions(partitions)} aren't moved, because the topic was deleted or created "
        "again after the Rewind"
    )


@warning_sentence(WarningCode.OFFSETS_NOT_MOVED)
def warn_of_undo_without_offset(partitions: Places) -> str:
    """An undo has no offset to return to."""
    return (
        f"the group had no committed offset in {describe_partitions(partitions)} before the Rewind, so it keeps its "
        "current offset there"
    )


@warning_sentence(WarningCode.MOVED_TO_NEAREST)
def warn_of_undo_to_nearest(partitions: Places) -> str:
    """An undo can't return to the exact offsets."""
    return (
        f"the previous offsets in {describe_partitions(partitions)} no longer exist, so the nearest existing offsets "
        "are used"
    )


@warning_sentence(WarningCode.CONSUMED_AGAIN)
def warn_of_undo_with_repeats(offsets: int) -> str:
    """An undo moves the group back over records that it has consumed since."""
    return (
        f"the group has consumed more records since the Rewind, so {format_count(offsets, 'offset')} will be "
        "consumed again"
    )


def _name_offset(offset: int | None) -> str:
    return "the requested offset" if offset is None else f"offset {offset}"


def _verb(places: Places, verb: str) -> str:
    return verb if len(places) > 1 else {"have": "has"}.get(verb, f"{verb}s")
