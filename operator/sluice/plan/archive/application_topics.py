"""The applications in a restore point, and the topics in which they keep their state."""

from collections import defaultdict

from sluice.plan.archive.commits import RestorePoint
from sluice.plan.streams_applications import StreamsApplication, find_streams_applications, has_internal_name


def list_applications(point: RestorePoint) -> list[StreamsApplication]:
    """The Kafka Streams applications that have committed offsets and internal topics in a restore point."""
    topics = {topic.topic_id: topic for topic in point.topics if has_internal_name(topic.name)}
    if not topics:
        return []
    read_by: dict[str, set[str]] = defaultdict(set)
    for group, offsets in point.groups.items():
        for place in offsets:
            if place.topic_id in topics:
                read_by[topics[place.topic_id].name].add(group)
    settings = {topic.name: topic.config for topic in topics.values()}
    return find_streams_applications(point.groups, settings, read_by=read_by, settings=settings)


def list_state_topics(point: RestorePoint) -> frozenset[str]:
    """The ids of the topics that must match the groups' offsets: changelogs, repartition topics, Connect's offsets."""
    names = {name for found in list_applications(point) for name in (*found.changelogs, *found.repartitions)}
    return frozenset(
        topic.topic_id for topic in point.topics if topic.name in names or topic.topic_id in point.connect_offsets
    )
