"""Builds the notices about a group's offsets, such as offsets that are out of range, and decides which are kept."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from sluice.api.body import status_of
from sluice.api.choices import StartFrom
from sluice.api.group import ConsumerGroupSpec, Notice
from sluice.api.reading import read_what_is_known
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED
from sluice.api.replay_spec import Mode
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.group.snapshot import Positions
from sluice.plan.group.start_positions import KnownTopics, added_partitions, partitions_of, recreated_topics
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.text import describe_partitions, format_count, name_items
from sluice.plan.times import LOSS_REPORTED_FOR, format_time

_SUCCESSIVE: Final = frozenset({Reason.OFFSETS_LOST, Reason.OFFSETS_RESTORED})
"""Reasons that tell of the same offsets, so that only the later one is true."""

AllEnds = Mapping[TopicPartition, PartitionEnds]


def new_notice(reason: Reason, message: str, now: datetime, *, loss: bool, records: int | None = None) -> Notice:
    """A notice about a group's offsets for its status, dated ``now``. ``loss``: records or offsets were lost."""
    return Notice(reason=reason.value, at=now.replace(microsecond=0), message=message, loss=loss, records=records)


def stored_notices(body: Mapping[str, Any] | None) -> list[Notice]:
    """The notices in the body of a ConsumerGroup, as far as this release knows them."""
    notices = (read_what_is_known(Notice, notice) for notice in status_of(body or {}).get("notices") or ())
    return [notice for notice in notices if notice is not None and notice.reason in list(Reason)]


def recent_notices(notices: Iterable[Notice], now: datetime) -> list[Notice]:
    """The notices of the last day."""
    return [notice for notice in notices if now - notice.at < LOSS_REPORTED_FOR]


def with_notice(notices: Sequence[Notice], new: Notice) -> list[Notice]:
    """Add a notice in place of the previous one with its reason, unless only the previous one reports a loss."""
    replaced = _SUCCESSIVE if new.reason in _SUCCESSIVE else {new.reason}
    previous = next((notice for notice in notices if notice.reason == new.reason), None)
    if previous is not None and previous.loss and not new.loss:
        new = previous
    return [*(notice for notice in notices if notice.reason not in replaced), new]


def describe_losses(notices: Iterable[Notice]) -> str:
    """The message of the condition ``OffsetsKept``, the latest loss first; empty without losses."""
    return ". Before that, ".join(
        f"at {format_time(notice.at)}: {notice.message}" for notice in reversed(list(notices)) if notice.loss
    )


def loses_records(positions: Positions, ends: AllEnds) -> bool:
    """Whether out-of-range offsets mean lost records. A gap of one offset may be only a transaction marker."""
    return any(offset != ends[place].start - 1 for place, offset in positions.items())


def moved_to_start_notice(positions: Positions, ends: AllEnds, previous: Iterable[Notice], now: datetime) -> Notice:
    """The notice about positions that are before their partitions' first records, and are moved there."""
    records = sum(ends[place].start - offset for place, offset in positions.items())
    records += sum(earlier.records or 0 for earlier in previous)
    topics = name_items("topic", sorted({place.topic for place in positions}))
    message = (
        f"up to {format_count(records, 'record', 'were')} deleted before the group consumed them, most recently in"
        f" {topics}. Sluice moves the group to the first remaining record, so that the consumers don't skip any more"
        " records. Start the consumers, or increase the retention"
    )
    return new_notice(Reason.POSITION_OUT_OF_RANGE, message, now, loss=loses_records(positions, ends), records=records)


def is_being_rewound(group: str, jobs: Iterable[Mapping[str, Any]]) -> bool:
    """Whether one of these ReplayJobs is an unfinished Rewind of the group, and may change its offsets."""
    for body in jobs:
        spec, status = body["spec"], status_of(body)
        if spec.get("mode") == Mode.REWIND and spec["rewind"]["group"] == group and not spec.get("dryRun"):
            changed = status.get("observedGeneration") != body["metadata"].get("generation", 1)
            if changed or status.get("phase") not in ENDED:
                return True
    return False


def warn_of_member_starts(
    spec: ConsumerGroupSpec,
    topics: Mapping[str, TopicDescription],
    history: KnownTopics,
    committed: Positions,
    ends: AllEnds,
    *,
    members: bool,
) -> str | None:
    """A warning if members may skip records in new partitions, because Sluice couldn't commit a start position first.

    ``members`` is whether the group has members now, and ``history`` has the partitions that it knew before.
    """
    if spec.start_position.from_ is StartFrom.CLIENT or spec.is_share:
        return None
    added = added_partitions(spec.topics, topics, history, committed)
    # With a committed offset, records may have been skipped if it is past the start. Without one, members decide.
    unsafe = {
        place.topic
        for place in added
        if (place in ends and committed[place] > ends[place].start if place in committed else members)
    }
    if not unsafe:
        return None
    return (
        f"the group had members when {describe_partitions([place for place in added if place.topic in unsafe])}"
        " appeared, so Sluice couldn't commit a start position there. Consumers with auto.offset.reset=earliest, as in"
        " a User's Secret, miss nothing. With Kafka's default, they skip the records that arrive before they discover a"
        " new partition. Set auto.offset.reset=earliest in these consumers. To read skipped records, rewind the group"
    )


def warn_of_repeated_start(
    spec: ConsumerGroupSpec, topics: Mapping[str, TopicDescription], history: KnownTopics, committed: Positions
) -> str | None:
    """The warning that a start position is committed in old partitions of a topic where the group has other offsets."""
    topics_with_offsets = {place.topic for place in committed}.intersection(spec.topics)
    added = added_partitions(topics_with_offsets, topics, history, committed)
    old = {*partitions_of(topics_with_offsets, topics)}.difference(committed, added)
    if not old or spec.is_share:
        return None
    return (
        f"the group has no committed offset in {describe_partitions(sorted(old))}, either because its consumers have"
        " never committed there or because the offsets have expired. Sluice commits the start position (from:"
        f" {spec.start_position.from_.value}). If the consumers should continue from a different offset, rewind the"
        " group"
    )


def warn_of_earliest_start(kept: Sequence[TopicPartition]) -> str:
    """The warning about partitions in which ``from: Latest`` gives way to ``untilConsumedBy``."""
    return (
        f"the group has no committed offset in {describe_partitions(kept)}, where records are kept until the group has"
        " consumed them (untilConsumedBy). Sluice therefore ignores from: Latest and starts the group at the first"
        " record, so the group may reprocess records. To skip them, use group rewind --only-forward"
    )


def describe_recreated_topics(
    spec: ConsumerGroupSpec, topics: Mapping[str, TopicDescription], history: KnownTopics
) -> str | None:
    """The message about the group's topics that were deleted and created again, which voids its offsets; else None."""
    if not (names := sorted(recreated_topics(topics, history).intersection(spec.topics))):
        return None
    ids = ", ".join(topics[name].id for name in names[:3])
    return (
        f"{name_items('topic', names, 'were')} deleted and created again (now with id {ids}), or restored from an"
        " archive. Sluice doesn't restore the group's previous offsets there, because they refer to other records"
    )


def describe_unlisted_topics(names: Sequence[str]) -> str:
    """The message about topics with offsets of the group that its ConsumerGroup doesn't name."""
    return (
        f"the group also has offsets in {name_items('topic', names)}, outside of spec.topics. Sluice doesn't measure "
        "lag or commit a start position in unlisted topics. It restores their offsets only if the whole group has "
        "expired. Add the topics to spec.topics, or delete these offsets"
    )
