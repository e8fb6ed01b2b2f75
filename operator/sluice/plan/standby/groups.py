"""The offsets that a standby's consumer groups need, and the changes that lead there."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

from sluice.plan.archive.commits import PartitionId, RestorePoint
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.handover import FinalState
from sluice.plan.standby.record import StandbyRecord

ArchivedGroups = Mapping[str, Mapping[PartitionId, int]]
OffsetsByGroup = Mapping[str, Mapping[TopicPartition, int]]


class PrimaryOffsets(NamedTuple):
    """The primary's offsets in the standby's partitions: the first offset of each, and those of the groups.

    ``untrimmed`` are the partitions from which the operator deletes nothing.
    """

    starts: Mapping[TopicPartition, int]
    groups: OffsetsByGroup
    untrimmed: Collection[TopicPartition]

    def list_by_partition(self) -> dict[TopicPartition, set[int]]:
        """All offsets that have to be translated."""
        offsets = {place: set() if place in self.untrimmed else {start} for place, start in self.starts.items()}
        for committed in self.groups.values():
            for place, offset in committed.items():
                offsets[place].add(offset)
        return offsets


class StandbyGroupChanges(NamedTuple):
    """The groups to delete first, and the offsets to commit afterwards."""

    deletions: list[str]
    commits: OffsetsByGroup


def choose_primary_offsets(
    record: StandbyRecord, positions: Positions, newest: RestorePoint, archived: ArchivedGroups, audit_topic: str
) -> PrimaryOffsets:
    """The first offsets of the ``newest`` restore point, and the ``archived`` groups, which may be older."""
    places, starts = {}, {}
    for at_point in newest.topics:
        topic = record.topics.get(at_point.name)
        if topic is None or topic.source_id != at_point.topic_id:
            continue
        for place, start in zip(topic.places, at_point.starts, strict=False):
            if place in positions:
                places[PartitionId(topic.source_id, place.partition)], starts[place] = place, start
    groups = {
        # A group whose offset the primary has deleted continues at the first record that is left.
        group: {places[at]: max(offset, starts[places[at]]) for at, offset in offsets.items() if at in places}
        for group, offsets in archived.items()
        if not group.startswith(WORKERS_GROUPS)
    }
    # The audit log has the standby's own entries too, and Kafka deletes nothing on request from a compacted topic.
    own = [topic for topic in record.topics.values() if topic.is_journal]
    untrimmed = {place for topic in own if topic.name == audit_topic or topic.is_compacted for place in topic.places}
    return PrimaryOffsets(starts, {group: offsets for group, offsets in groups.items() if offsets}, untrimmed)


def list_final_groups(final: FinalState) -> ArchivedGroups:
    """The groups of a closed primary, in the form that a restore point has."""
    return {
        group: {PartitionId(topic_id, number): at for topic_id, of in topics.items() for number, at in of.items()}
        for group, topics in final.groups.items()
    }


def translate_primary_groups(
    groups: OffsetsByGroup, translated: Mapping[TopicPartition, Mapping[int, int]], firsts: Mapping[TopicPartition, int]
) -> OffsetsByGroup:
    """The groups' offsets on the standby, whose partitions start at ``firsts``.

    A group whose offset has no translation starts at the first record, so that it skips nothing. No offset is below
    that record, because a consumer would apply ``auto.offset.reset`` to such an offset, and might jump to the end.
    """
    return {
        group: {place: max(translated[place].get(offset, 0), firsts.get(place, 0)) for place, offset in offsets.items()}
        for group, offsets in groups.items()
    }


def plan_standby_groups(
    wanted: OffsetsByGroup, present: OffsetsByGroup, followed: Collection[TopicPartition], *, is_last: bool
) -> StandbyGroupChanges:
    """The changes that give the groups the ``wanted`` offsets in the ``followed`` partitions, and no others there.

    The last time, unchanged offsets are committed too, so that they don't expire just after the promotion.
    """
    deletions, commits = [], {}
    for group in sorted(wanted.keys() | present.keys()):
        offsets, before = dict(wanted.get(group, {})), present.get(group, {})
        if any(place in followed and place not in offsets for place in before):
            deletions.append(group)
            offsets |= {place: offset for place, offset in before.items() if place not in followed}
        elif not is_last:
            offsets = {place: offset for place, offset in offsets.items() if before.get(place) != offset}
        if offsets:
            commits[group] = offsets
    return StandbyGroupChanges(deletions, commits)
