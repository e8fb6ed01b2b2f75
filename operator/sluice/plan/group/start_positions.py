"""Start positions of a consumer group, for partitions in which it has no committed offset."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from sluice.api.body import status_of
from sluice.api.choices import StartFrom
from sluice.api.objects import Cluster, ConsumerGroup
from sluice.plan.ownership import is_status_of_kafka, name_in_kafka
from sluice.plan.topic_partition import TopicPartition, shared_partition

if TYPE_CHECKING:
    from sluice.api.group import ConsumerGroupSpec
    from sluice.plan.kafka_types import TopicDescription


def group_id(group: ConsumerGroup) -> str:
    """Id of the group in Kafka."""
    return group.spec.group_id or group.name


def partitions_of(names: Iterable[str], topics: Mapping[str, TopicDescription]) -> list[TopicPartition]:
    """Partitions of those of the named topics that exist."""
    return [shared_partition(name, part.id) for name in names if name in topics for part in topics[name].partitions]


@dataclass(frozen=True)
class KnownTopics:
    """A group's topics as Sluice knew them before, in the Kafka that the group belongs to.

    Attributes:
        topic_ids: Kafka's ids of the topics in which it has had offsets: one that was created again has another.
        partitions: numbers of partitions that all its topics had, from the first scan on. Higher ones are new.
        unstarted: Kafka's ids of its other topics.
        restored: the topics whose ``partitions`` don't come from the status, but from `restored_starts`.
        is_deleted: somebody has just deleted the group.
    """

    topic_ids: Mapping[str, str] = field(default_factory=dict)
    partitions: Mapping[str, int] = field(default_factory=dict)
    unstarted: Mapping[str, str] = field(default_factory=dict)
    restored: frozenset[str] = frozenset()
    is_deleted: bool = False


def read_started_topics(
    group: ConsumerGroup, cluster: Cluster, cluster_id: str, topics: Mapping[str, TopicDescription]
) -> KnownTopics:
    """The topics in which a group has started, from its status; empty if the status is about another Kafka."""
    known = group.status.topic_ids
    about = is_status_of_kafka(group, cluster, cluster_id)
    if about or (about is None and any(topic.id == known.get(name) for name, topic in topics.items())):
        return KnownTopics(known, group.status.partitions, group.status.unstarted_topic_ids)
    return KnownTopics()


@dataclass(frozen=True)
class StartPlan:
    """Partitions in which an offset must be committed, by where to start."""

    earliest: frozenset[TopicPartition] = frozenset()
    latest: frozenset[TopicPartition] = frozenset()
    at_time: frozenset[TopicPartition] = frozenset()

    @property
    def places(self) -> list[TopicPartition]:
        """All partitions that get a start position, sorted."""
        return sorted(self.earliest | self.latest | self.at_time)

    def leave_out(self, places: Collection[TopicPartition]) -> StartPlan:
        """The plan without these partitions."""
        return StartPlan(*(part.difference(places) for part in (self.earliest, self.latest, self.at_time)))

    def move_to_end(self, places: Collection[TopicPartition]) -> StartPlan:
        """The plan in which these of its partitions start at their end."""
        return StartPlan(self.earliest.difference(places), self.latest.union(places), self.at_time.difference(places))


def plan_start(
    spec: ConsumerGroupSpec,
    topics: Mapping[str, TopicDescription],
    committed: Mapping[TopicPartition, int],
    history: KnownTopics,
    kept: Collection[TopicPartition] = (),
) -> StartPlan:
    """The start position in each partition without a committed offset.

    A partition that was added to a topic starts at its beginning, whatever the spec sets for the first start, and so
    does a topic that was created again: none of their records may be missed. In a partition that the group knew, it
    has never committed, or its offset was deleted: there the group starts as if for the first time, except in
    the partitions that `kept_partitions` has found.
    """
    missing = frozenset(partitions_of(spec.topics, topics)).difference(committed)
    added = missing.intersection(added_partitions(spec.topics, topics, history, committed))
    match spec.start_position.from_:
        case StartFrom.CLIENT:
            return StartPlan()
        case StartFrom.EARLIEST:
            return StartPlan(earliest=missing)
        case StartFrom.LATEST:
            return StartPlan(earliest=added.union(kept), latest=missing.difference(added, kept))
        case StartFrom.TIME:
            return StartPlan(earliest=added, at_time=missing - added)


def kept_partitions(
    group: ConsumerGroup,
    bodies: Iterable[Mapping[str, Any]],
    topics: Mapping[str, TopicDescription],
    committed: Collection[TopicPartition],
    history: KnownTopics,
) -> list[TopicPartition]:
    """Partitions without an offset in which ``from: Latest`` must skip nothing, by the bodies of the group's Topics.

    ``untilConsumedBy`` would take the skipped records for consumed, and delete them. Only a first start may do that.
    """
    if group.spec.start_position.from_ is not StartFrom.LATEST or group.spec.is_share:
        return []
    names = {
        name_in_kafka(body)
        for body in bodies
        for part in (body["spec"], status_of(body))
        if group_id(group) in (part.get("retention") or {}).get("untilConsumedBy", {}).get("groups", ())
    }
    started = {*history.topic_ids, *(place.topic for place in committed)}
    return [place for place in partitions_of(sorted(names & started), topics) if place not in committed]


def recreated_topics(topics: Mapping[str, TopicDescription], history: KnownTopics) -> set[str]:
    """The topics in which the group has had offsets, and that have another id now."""
    return {name for name, id_ in history.topic_ids.items() if name in topics and topics[name].id != id_}


def added_partitions(
    names: Iterable[str],
    topics: Mapping[str, TopicDescription],
    history: KnownTopics,
    committed: Collection[TopicPartition],
) -> list[TopicPartition]:
    """Partitions that the group didn't know: those that were added, and all of a topic that was created again."""
    known = _known_partitions(names, topics, history, committed)
    return [place for place in partitions_of(known, topics) if place.partition >= known[place.topic]]


def _known_partitions(
    names: Iterable[str],
    topics: Mapping[str, TopicDescription],
    history: KnownTopics,
    committed: Collection[TopicPartition],
) -> dict[str, int]:
    """For each topic, the number of partitions that the group knew before. Higher partitions count as added.

    The number is 0 for a topic that was created again. A topic that Sluice sees for the first time is known completely.
    """
    previous_ids, known = {**history.unstarted, **history.topic_ids}, {}
    for name in sorted(name for name in names if name in topics):
        present_count = len(topics[name].partitions)
        if previous_ids.get(name, topics[name].id) != topics[name].id:
            known[name] = 0
        elif name in history.topic_ids and name not in history.partitions:
            # The first release recorded no number. It took every partition without an offset beside others for new.
            places = partitions_of([name], topics)
            has_offset = [place in committed for place in places]
            known[name] = has_offset.index(False) if any(has_offset) and not all(has_offset) else present_count
        else:
            known[name] = min(history.partitions.get(name, present_count), present_count)
    return known


def update_started_topics(
    names: Collection[str],
    topics: Mapping[str, TopicDescription],
    committed: Collection[TopicPartition],
    before: KnownTopics,
) -> KnownTopics:
    """The group's known topic ids and partition counts after a scan. New partitions stay new until all have offsets.

    The group has *started* in a topic once it has had an offset there. The ids of its other topics are kept separately.
    """
    with_offsets = {place.topic for place in committed}
    added = added_partitions(names, topics, before, committed)
    with_new_partitions = {place.topic for place in added if place not in committed}
    started_ids = {name: id_ for name, id_ in before.topic_ids.items() if name in names}
    partitions = {name: count for name, count in before.partitions.items() if name in names}
    seen_ids = dict(before.unstarted)
    for name, known_count in _known_partitions(names, topics, before, committed).items():
        topic = topics[name]
        seen_ids[name] = topic.id
        if name in with_offsets:
            started_ids[name] = topic.id
        partitions[name] = known_count if name in with_new_partitions else len(topic.partitions)
    unstarted = {name: seen_ids[name] for name in sorted(names) if name in seen_ids and name not in started_ids}
    return KnownTopics(dict(sorted(started_ids.items())), dict(sorted(partitions.items())), unstarted)
