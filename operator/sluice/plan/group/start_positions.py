"""Start positions of a consumer group, for partitions in which it has no committed offset."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from sluice.api.group import ConsumerGroupSpec, StartFrom
from sluice.api.objects import Cluster, ConsumerGroup
from sluice.plan.group.snapshot import places_of
from sluice.plan.kafka_types import TopicDescription, TopicPartition, shared_partition
from sluice.plan.start_by_time import TimeStart
from sluice.plan.status_origin import is_about
from sluice.plan.times import day


def group_id(group: ConsumerGroup) -> str:
    """Id of the group in Kafka."""
    return group.spec.group_id or group.name


def partitions_of(names: Iterable[str], topics: Mapping[str, TopicDescription]) -> list[TopicPartition]:
    """Partitions of those of the named topics that exist."""
    return [shared_partition(name, part.id) for name in names if name in topics for part in topics[name].partitions]


@dataclass(frozen=True)
class Begun:
    """The topics in which a group has started before, in the Kafka that it belongs to.

    Attributes:
        topic_ids: Kafka's ids of the topics: one that was deleted and created again has another.
        partitions: numbers of partitions that the topics had.
    """

    topic_ids: Mapping[str, str] = field(default_factory=dict)
    partitions: Mapping[str, int] = field(default_factory=dict)


def begun_before(
    group: ConsumerGroup, cluster: Cluster, cluster_id: str, topics: Mapping[str, TopicDescription]
) -> Begun:
    """The topics in which a group has started, from its status; empty if the status is about another Kafka."""
    known = group.status.topic_ids
    about = is_about(group, cluster, cluster_id)
    if about or (about is None and any(topic.id == known.get(name) for name, topic in topics.items())):
        return Begun(known, group.status.partitions)
    return Begun()


@dataclass(frozen=True)
class StartPlan:
    """Partitions in which an offset must be committed, by where to start.

    ``order`` has all of them, in commit order: if that is interrupted, the others still count as what they
    are, by `plan_start`.
    """

    earliest: frozenset[TopicPartition] = frozenset()
    latest: frozenset[TopicPartition] = frozenset()
    at_time: frozenset[TopicPartition] = frozenset()
    order: tuple[TopicPartition, ...] = ()


def plan_start(
    spec: ConsumerGroupSpec,
    topics: Mapping[str, TopicDescription],
    committed: Mapping[TopicPartition, int],
    begun: Begun,
) -> StartPlan:
    """The start position in each partition without a committed offset.

    A partition that was added to a topic starts at its beginning, whatever the spec sets for the first start, and so
    does a topic that was created again: none of their records may be missed. In a partition that the group knew, its
    offset has expired or was deleted: there the group starts as if for the first time, as with ``auto.offset.reset``.

    If an interrupted first start hasn't recorded the number of partitions, the group knew the partitions before one
    with a committed offset: see `StartPlan`.
    """
    known = _known_partitions(committed, begun)
    standing = {place.topic for place in committed}
    recreated = {name for name, id_ in begun.topic_ids.items() if name in topics and topics[name].id != id_}

    def is_added(place: TopicPartition) -> bool:
        return place.topic in recreated or (place.topic in standing and place.partition >= known[place.topic])

    missing = sorted(place for place in partitions_of(spec.topics, topics) if place not in committed)
    added = tuple(place for place in missing if is_added(place))
    first = tuple(place for place in reversed(missing) if not is_added(place))
    order = first + added
    match spec.start_position.from_:
        case StartFrom.CLIENT:
            return StartPlan()
        case StartFrom.EARLIEST:
            return StartPlan(earliest=frozenset(order), order=order)
        case StartFrom.LATEST:
            return StartPlan(earliest=frozenset(added), latest=frozenset(first), order=order)
        case StartFrom.TIME:
            return StartPlan(earliest=frozenset(added), at_time=frozenset(first), order=order)


def _known_partitions(committed: Iterable[TopicPartition], begun: Begun) -> dict[str, int]:
    """Numbers of partitions that the group knows, by topic."""
    known = {name: begun.partitions.get(name, 0) for name in begun.topic_ids}
    for place in committed:
        if place.topic not in begun.topic_ids:
            known[place.topic] = max(known.get(place.topic, 0), place.partition + 1)
    return known


def begun_now(
    names: Iterable[str],
    topics: Mapping[str, TopicDescription],
    committed: Collection[TopicPartition],
    before: Begun,
) -> Begun:
    """Topics in which the group has committed offsets, or had some ``before``, as they were at that time."""
    standing, known = {place.topic for place in committed}, _known_partitions(committed, before)
    ids, partitions = {}, {}
    for name in sorted(names):
        if name in standing and name in topics:
            ids[name] = topics[name].id
            places = partitions_of([name], topics)
            # While a new partition has no offset, it is still to be recognised as new.
            complete = all(place in committed for place in places)
            recreated = before.topic_ids.get(name, ids[name]) != ids[name]
            partitions[name] = len(places) if complete else 0 if recreated else known[name]
        elif name in before.topic_ids:
            ids[name], partitions[name] = before.topic_ids[name], before.partitions.get(name, 0)
    return Begun(ids, {name: number for name, number in partitions.items() if number})


def inexact_starts(starts: Mapping[TopicPartition, TimeStart]) -> list[str]:
    """Warnings about partitions in which no offset separates the records before a time from the later ones."""
    warnings = []
    if mixed := sorted(place for place, start in starts.items() if start.unordered):
        warnings.append(
            f"records in {places_of(mixed)} aren't in order of time: the group starts at the first record of that"
            " time, and may also read earlier records that come after it"
        )
    if ahead := sorted(place for place, start in starts.items() if start.passed is not None):
        offset, time_ms = starts[ahead[0]].passed or (0, 0)
        have = "has a record" if len(ahead) == 1 else "have records"
        warnings.append(
            f"{places_of(ahead)} {have} dated ahead of the records around (offset {offset} of {ahead[0]}: "
            f"{day(time_ms)}): the group starts where the other records reach that time"
        )
    return warnings
