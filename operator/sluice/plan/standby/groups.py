"""Decides which offsets a standby's consumer groups need, and the commits and deletions that set them."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from sluice.plan.archive.commits import GroupOffsets, PartitionId, RestorePoint
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.handover import FinalState
from sluice.plan.standby.needed_input import NeededStarts
from sluice.plan.standby.record import StandbyRecord

OffsetsByGroup = Mapping[str, Mapping[TopicPartition, int]]
MetadataByGroup = Mapping[str, Mapping[TopicPartition, str]]


class PrimaryOffsets(NamedTuple):
    """The primary's offsets in the standby's partitions: the first offset of each, and those of the groups.

    The standby keeps its records from the offsets in ``kept`` on, which are lower than ``starts`` where the groups may
    need deleted records. ``untrimmed`` are the partitions from which the operator deletes nothing.
    """

    starts: Mapping[TopicPartition, int]
    kept: Mapping[TopicPartition, int]
    groups: OffsetsByGroup
    untrimmed: Collection[TopicPartition]

    def list_by_partition(self) -> dict[TopicPartition, set[int]]:
        """All offsets that have to be translated."""
        offsets = {
            place: set() if place in self.untrimmed else {start, self.kept[place]}
            for place, start in self.starts.items()
        }
        for committed in self.groups.values():
            for place, offset in committed.items():
                offsets[place].add(offset)
        return offsets


class StandbyCommits(NamedTuple):
    """Groups' offsets on the standby, and the metadata of those that have any."""

    offsets: OffsetsByGroup
    metadata: MetadataByGroup

    def list_pairs(self, group: str) -> dict[TopicPartition, tuple[int, str]]:
        """Each offset of one group with its metadata."""
        texts = self.metadata.get(group, {})
        return {place: (offset, texts.get(place, "")) for place, offset in self.offsets.get(group, {}).items()}


class StandbyGroupChanges(NamedTuple):
    """The groups to delete first, and the offsets to commit afterwards."""

    deletions: list[str]
    commits: StandbyCommits


def choose_primary_offsets(
    record: StandbyRecord,
    positions: Positions,
    newest: RestorePoint,
    archived: GroupOffsets,
    needed: NeededStarts,
    audit_topic: str,
) -> PrimaryOffsets:
    """Collect the primary's offsets that a standby needs for its groups and for deleting old records.

    The first offset of each partition comes from the ``newest`` restore point. The groups' offsets come from
    ``archived``, which may be older. ``needed`` has the offsets from which groups may still need records that the
    primary has deleted. Only the partitions that the standby copies are included.
    """
    places = {}
    starts = {}
    kept = {}
    for archived_as, place, start in _list_copied_partitions(record, positions, newest):
        places[archived_as] = place
        starts[place] = start
        kept[place] = start if place in record.losses else min(start, needed.get(archived_as, start))
    groups = {}
    for group, offsets in archived.items():
        if group.startswith(WORKERS_GROUPS):
            continue
        copied = {places[archived_as]: offset for archived_as, offset in offsets.items() if archived_as in places}
        if copied:
            # A group whose offset the primary had already deleted continues at the first record that was left.
            groups[group] = {place: max(offset, kept[place]) for place, offset in copied.items()}
    # The audit log has the standby's own entries too, and Kafka deletes nothing on request from a compacted topic.
    untrimmed = set(record.losses)
    for topic in record.topics.values():
        if topic.is_journal and (topic.name == audit_topic or topic.is_compacted):
            untrimmed.update(topic.places)
    return PrimaryOffsets(starts, kept, groups, untrimmed)


def _list_copied_partitions(
    record: StandbyRecord, positions: Positions, point: RestorePoint
) -> Iterator[tuple[PartitionId, TopicPartition, int]]:
    """Yield each partition that the standby copies: its id in the archive, its name here, and its first offset.

    A partition in which the primary has lost records has its first offset from before the loss. If the groups' offsets
    of that time are unknown, it is left out, so that the groups remain as they are on the standby.
    """
    for place, loss in record.losses.items():
        if loss.groups is not None and place in positions:
            yield record.identify(place), place, loss.start
    for at_point in point.topics:
        topic = record.topics.get(at_point.name)
        if topic is None or topic.source_id != at_point.topic_id:
            continue
        for place, start in zip(topic.places, at_point.starts, strict=False):
            if place in positions and place not in record.losses:
                yield PartitionId(topic.source_id, place.partition), place, start


def find_skipped_topics(
    record: StandbyRecord,
    offsets: PrimaryOffsets,
    translated: Mapping[TopicPartition, Mapping[int, int]],
    firsts: Mapping[TopicPartition, int],
) -> set[str]:
    """The topics in which a group needs deleted records that the standby, which starts at ``firsts``, doesn't have.

    A group needs deleted records if its offset is below the primary's first offset. The standby doesn't have them if it
    started copying at a later offset, or has deleted them since. ``translated`` maps the primary's offsets to the
    standby's, by partition.
    """
    skipped = set()
    for committed in offsets.groups.values():
        for place, offset in committed.items():
            if offset >= offsets.starts[place] or record.topics[place.topic].is_compacted:
                continue  # compaction may raise the start
            if offset < record.fills[place].start or translated[place].get(offset, 0) < firsts.get(place, 0):
                skipped.add(place.topic)
    return skipped


def with_final_groups(point: RestorePoint, final: FinalState | None) -> RestorePoint:
    """The restore point with the groups of a closed primary, if there is one."""
    if final is None:
        return point
    metadata = None if final.streams_metadata is None else _identify_partitions(final.streams_metadata)
    groups = _identify_partitions(final.groups)
    return replace(point, groups=groups, streams_metadata=metadata, other_metadata=final.other_metadata)


def _identify_partitions[T](groups: Mapping[str, Mapping[str, Mapping[int, T]]]) -> dict[str, dict[PartitionId, T]]:
    return {
        group: {PartitionId(topic_id, number): at for topic_id, of in topics.items() for number, at in of.items()}
        for group, topics in groups.items()
    }


def translate_primary_metadata(record: StandbyRecord, point: RestorePoint) -> MetadataByGroup:
    """The metadata of Kafka Streams in the standby's partitions. It contains only times, so it remains as it is."""
    names = {topic.source_id: name for name, topic in record.topics.items()}
    return {
        group: {
            TopicPartition(names[at.topic_id], at.partition): text for at, text in of.items() if at.topic_id in names
        }
        for group, of in (point.streams_metadata or {}).items()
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
    wanted: StandbyCommits, present: StandbyCommits, followed: Collection[TopicPartition], *, is_last: bool
) -> StandbyGroupChanges:
    """The changes that give the groups the ``wanted`` offsets in the ``followed`` partitions, and no others there.

    With ``is_last``, unchanged offsets are committed too, so that they don't expire just after the promotion.
    """
    deletions = []
    commits = {}
    metadata = {}
    for group in sorted(wanted.offsets.keys() | present.offsets.keys()):
        # Both map each partition to a pair of offset and metadata.
        to_commit = wanted.list_pairs(group)
        in_kafka = present.list_pairs(group)
        has_unwanted_offset = any(place in followed and place not in to_commit for place in in_kafka)
        if has_unwanted_offset:
            # To remove an offset, the whole group is deleted. Its offsets in other partitions are then committed again.
            deletions.append(group)
            to_commit |= {place: pair for place, pair in in_kafka.items() if place not in followed}
        elif not is_last:
            to_commit = {place: pair for place, pair in to_commit.items() if in_kafka.get(place) != pair}
        if to_commit:
            commits[group] = {place: offset for place, (offset, _) in to_commit.items()}
            metadata[group] = {place: text for place, (_, text) in to_commit.items() if text}
    return StandbyGroupChanges(deletions, StandbyCommits(commits, metadata))
