"""Offsets that have vanished in a topic with ``delivery: AtMostOnce``, where no record may be delivered twice.

Unless the last scan saw the offsets, nobody knows how far the group had come: a start position, a snapshot and the
offsets that a deletion window has saved may all be behind its last commit, and the end would skip records. So a person
decides. The end is only the start of a group that somebody has deleted, or of a partition that had no known offset.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence

from sluice.api.body import Body, spec_of, status_of
from sluice.plan.group.start_positions import KnownTopics, added_partitions, partitions_of
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.ownership import name_in_kafka
from sluice.plan.text import describe_partitions, name_items


def find_second_starts(
    names: Iterable[str],
    topics: Mapping[str, TopicDescription],
    history: KnownTopics,
    committed: Collection[TopicPartition],
) -> list[TopicPartition]:
    """The partitions without an offset in which the group may have consumed records before.

    If all its offsets in a topic are gone, that includes new partitions: it may have lost offsets there too.
    """
    with_offsets = {place.topic for place in committed}.intersection(names)
    emptied = {name for name in names if name in topics and history.topic_ids.get(name) == topics[name].id}
    new = added_partitions(with_offsets, topics, history, committed)
    return sorted({*partitions_of(with_offsets | emptied, topics)}.difference(committed, new))


def find_topics_kept_for(group: str, bodies: Iterable[Body]) -> set[str]:
    """The topics that delete records once this group has passed them, by the bodies of Topics and DeletedTopics."""
    return {
        name_in_kafka(body)
        for body in bodies
        for retention in _list_retentions(body)
        if group in retention.get("untilConsumedBy", {}).get("groups", ())
    }


def _list_retentions(body: Body) -> list[Body]:
    """The retention that is asked for, and the one in effect. A Topic may be deleted before its change is applied."""
    deleted = body["spec"].get("former") or {}
    parts = body["spec"], status_of(body), spec_of(deleted), deleted
    return [part.get("retention") or {} for part in parts]


def describe_start_at_end(group: str, places: Sequence[TopicPartition]) -> str:
    """The warning that a group goes to the end."""
    return (
        f"{_describe_loss(group, places)}. To avoid delivering records twice, Sluice moves the group to the end of"
        " these partitions, so the group skips any unread records. If its consumers can handle duplicates, rewind"
        " it with group rewind --allow-repeats-in"
    )


def describe_needed_decision(group: str, places: Sequence[TopicPartition], snapshot: str | None) -> str:
    """The message for a group that may neither go back nor go to the end without a person's decision."""
    repeat = (
        f"rewind the group to snapshot:{snapshot} with group rewind --allow-repeats-in"
        if snapshot
        else "remove spec.delivery from the Topic until the group has committed offsets again"
    )
    return (
        f"{_describe_loss(group, places)}. Sluice doesn't commit an offset, because an earlier offset would deliver"
        " records twice, and the end offset would skip records that the group hasn't read. If"
        f" the consumers can handle duplicates, {repeat}. Otherwise, set the group's offsets with"
        " kafka-consumer-groups.sh --reset-offsets before the consumers start"
    )


def describe_exception(names: Sequence[str]) -> str:
    """The sentence that follows another message about lost offsets; empty without topics that forbid repeats."""
    if not names:
        return ""
    return (
        f". However, {name_items('topic', names, 'have')} delivery: AtMostOnce, so Sluice commits no offset"
        " there that could deliver records twice"
    )


def warn_of_restored_groups(names: Sequence[str]) -> list[str]:
    """The warning of a restore from an archive that brings back groups' offsets in topics that forbid repeats."""
    if not names:
        return []
    return [
        f"{name_items('topic', names, 'have')} delivery: AtMostOnce, but the restore resets consumer groups to their"
        " offsets at the restore point, so they will reprocess the records that they consumed after the restore point."
        " To avoid duplicates, rewind the groups to Latest before their consumers start"
    ]


def _describe_loss(group: str, places: Sequence[TopicPartition]) -> str:
    topics = name_items("topic", sorted({place.topic for place in places}), "have")
    return (
        f"group {group} has no committed offset in {describe_partitions(places)}, although it may have consumed"
        f" records there before, and {topics} delivery: AtMostOnce"
    )
