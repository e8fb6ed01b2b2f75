"""The topics and partitions that the archive has records of, but that its last restore point doesn't include."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from sluice.plan.archive.application_topics import list_state_topics
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.writer_full_copy_decisions import is_restorable
from sluice.plan.restore.inherited_defaults import KEEP_ALL
from sluice.plan.streams_applications import has_internal_name
from sluice.plan.text import name_items


@dataclass(frozen=True)
class LateTopics:
    """The additions of a failover to the last restore point.

    Attributes:
        topics: the topics that the restore point doesn't have.
        partitions: by name, the number of partitions of those of its topics that have grown since.
        unfinished: those of the ``topics`` that may be older than the restore point, whose copy wasn't finished.
        left_out: the topics whose archived records can't be copied.
        with_state: those of ``left_out`` that contain state.
    """

    topics: Sequence[TopicAtPoint] = ()
    partitions: Mapping[str, int] = field(default_factory=dict)
    unfinished: Sequence[str] = ()
    left_out: Sequence[str] = ()
    with_state: Sequence[str] = ()

    def add_to(self, wanted: Mapping[str, TopicAtPoint]) -> dict[str, TopicAtPoint]:
        """The ``wanted`` topics of the restore point with the additions, which were empty at that point."""
        extended = {**wanted, **{topic.name: topic for topic in self.topics}}
        for name, count in self.partitions.items():
            topic = wanted[name]
            empty = [0] * (count - len(topic.ends))
            extended[name] = replace(topic, starts=[*topic.starts, *empty], ends=[*topic.ends, *empty])
        return extended

    def select_copied(self, counts: Mapping[str, int]) -> LateTopics:
        """The additions that a standby has made, whose topics have these numbers of partitions."""
        topics = [topic for topic in self.topics if topic.name in counts]
        partitions = {name: count for name, count in self.partitions.items() if counts.get(name) == count}
        return replace(self, topics=topics, partitions=partitions)

    def remove_from_others(self, point: RestorePoint) -> RestorePoint:
        """The restore point without the copied topics among those that it lists as not included."""
        copied = {topic.name for topic in self.topics}
        names = [name for name in point.other_names if name not in copied]
        return replace(point, others=point.others - (len(point.other_names) - len(names)), other_names=names)

    def list_warnings(self) -> list[str]:
        """The warnings in the result of the failover."""
        warnings = []
        if self.topics:
            warnings.append(
                f"{name_items('topic', [topic.name for topic in self.topics], 'were')} in no restore point, so the"
                " archive has the records, but no settings or committed offsets. Such a topic keeps all records until"
                " you set its retention and its cleanup policy"
            )
        if self.partitions:
            warnings.append(
                f"partitions were added to {name_items('topic', sorted(self.partitions))} after the last restore point."
                " Consumer groups have no committed offsets there, so they start according to auto.offset.reset"
            )
        if self.left_out:
            warnings.append(
                f"the archived records of {name_items('topic', self.left_out)} weren't copied, because they are in no"
                " restore point. Such a topic contains state that wouldn't match the consumer groups' offsets, or was"
                " created again after the last restore point"
            )
        return warnings


def find_late_topics(
    point: RestorePoint, at_point: ArchiveCommit, last: ArchiveCommit, with_state: Collection[str]
) -> LateTopics:
    """Find the topics and partitions that the archive's ``last`` commit has in addition to a restore point.

    ``at_point`` is the commit that contains the restore point. ``with_state`` are the names of further topics that are
    useless without a restore point.
    """
    partition_counts = Counter(place.topic_id for place in last.positions)
    grown = _find_grown_topics(point, partition_counts)

    # Only a restore point has a topic's settings. So a late topic keeps all records, and gets the most replicas in use.
    replicas = max((topic.replicas for topic in point.topics), default=1)
    used_names = {topic.name for topic in point.topics}
    topics = []
    left_out = set()
    left_out_state = set()
    for topic_id in _list_late_topic_ids(point, at_point, last):
        name = last.names[topic_id]
        if name in with_state or has_internal_name(name):
            left_out.add(name)
            left_out_state.add(name)
        elif name in used_names:
            left_out.add(name)
        else:
            used_names.add(name)
            empty = [0] * partition_counts[topic_id]
            topics.append(
                TopicAtPoint(topic_id=topic_id, name=name, replicas=replicas, config=KEEP_ALL, starts=empty, ends=empty)
            )
    topics.sort(key=lambda topic: topic.name)

    # A restore point names only some of the topics that it leaves out. If some are unnamed, any topic may be one.
    has_unnamed = point.others > len(point.other_names)
    unfinished = [topic.name for topic in topics if has_unnamed or topic.name in point.other_names]
    return LateTopics(topics, grown, unfinished, sorted(left_out), sorted(left_out_state))


def _find_grown_topics(point: RestorePoint, partition_counts: Counter[str]) -> dict[str, int]:
    """By name, the new number of partitions of the point's topics that have grown. Topics with state don't count.

    ``partition_counts`` has the present numbers by topic id.
    """
    state_ids = list_state_topics(point)
    grown = {}
    for topic in point.topics:
        count = partition_counts[topic.topic_id]
        if count > len(topic.ends) and topic.topic_id not in state_ids and is_restorable(topic.name):
            grown[topic.name] = count
    return grown


def _list_late_topic_ids(point: RestorePoint, at_point: ArchiveCommit, last: ArchiveCommit) -> list[str]:
    """The restorable topics that have records in the ``last`` commit, but that aren't in the restore point.

    For a short time, the archive writer keeps a deleted topic's positions, and reports its partition 0 as stuck. Stuck
    topics come last, so that a recreated topic gets the name instead of the deleted one.
    """
    ids_with_records = {place.topic_id for place, position in last.positions.items() if position.offset}
    new_ids = ids_with_records.difference(topic.topic_id for topic in point.topics)
    late_ids = []
    for topic_id in sorted(new_ids, key=lambda topic_id: (PartitionId(topic_id, 0) in last.stuck, topic_id)):
        name = last.names[topic_id]
        was_deleted_before_point = PartitionId(topic_id, 0) in at_point.stuck and name not in point.other_names
        if not was_deleted_before_point and is_restorable(name):
            late_ids.append(topic_id)
    return late_ids
