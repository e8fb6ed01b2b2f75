"""Whether the group of a Rewind belongs to a Kafka Streams application that has changelogs."""

from collections.abc import Iterable

from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.streams_applications import find_streams_applications, has_internal_name


async def has_changelogs(admin: KafkaAdmin, group: str, committed: Iterable[TopicPartition]) -> bool:
    """Look for the group's changelogs among the topics that Sluice may describe."""
    topics = (await admin.each_topic()).found
    names = [name for name in topics if name.startswith(f"{group}-") and has_internal_name(name)]
    if not names:
        return False
    groups = {group, *await admin.list_groups()}
    read_by = {place.topic: [group] for place in committed}
    return any(found.id == group for found in find_streams_applications(groups, names, read_by=read_by))
