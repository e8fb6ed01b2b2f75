"""Reads how long a Kafka cluster keeps records: the brokers' delays in deleting them, and each topic's retention."""

from collections.abc import Mapping
from functools import reduce
from itertools import batched
from typing import Final

from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.importing.inventory import Inventory
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import is_dated
from sluice.plan.settings.temporary_topic_overrides import OwnSettings
from sluice.plan.topic.record_lifetime import LIFETIME_KEYS, DeletionDelays
from sluice.plan.topic.retention_report import KeptTopic, RetentionFacts

_FIRST: Final = 0
"""Unix milliseconds: the first record at or after this time is the first one."""
_TOPICS_AT_ONCE: Final = 1000


async def read_brokers(admin: KafkaAdmin) -> DeletionDelays:
    """Read the brokers' settings that delay the deletion of records, taking the slowest value of each.

    Raises:
        KafkaError: a broker doesn't answer, or we may not read its configuration.
    """
    cluster = await admin.describe_cluster()
    configs = await admin.describe_broker_configs([broker.id for broker in cluster.active_brokers])
    each = [DeletionDelays.of({key: entry.value for key, entry in config.items()}) for config in configs.values()]
    return reduce(DeletionDelays.or_slower, each) if each else DeletionDelays()


async def read_retention_inventory(admin: KafkaAdmin, own: OwnSettings) -> Inventory:
    """An inventory that has only how long each topic keeps records.

    Raises:
        KafkaError: the cluster doesn't answer, or we may not read it.
    """
    cluster = await admin.describe_cluster()
    brokers = await read_brokers(admin)
    described = {name: topic for name, topic in (await admin.describe_topics()).items() if not topic.internal}
    topics: dict[str, KeptTopic] = {}
    for names in batched(sorted(described), _TOPICS_AT_ONCE, strict=False):
        configs = await admin.describe_topic_configs(dict.fromkeys(names, LIFETIME_KEYS))
        oldest = await _oldest(admin, {name: described[name] for name in configs})
        for name, config in configs.items():
            values = {key: entry.value for key, entry in config.items()}
            own_values = {key: entry.value for key, entry in own(described[name], config).items()}
            topics[name] = KeptTopic.of(values, brokers, oldest.get(name), own_values)
    return Inventory(cluster_id=cluster.cluster_id, retention=RetentionFacts(topics=topics))


async def _oldest(admin: KafkaAdmin, topics: Mapping[str, TopicDescription]) -> dict[str, int]:
    """Timestamp of the first record that each topic has; topics without any are left out, as are silent partitions."""
    places = [TopicPartition(name, part.id) for name, topic in topics.items() for part in topic.partitions]
    answers = await admin.each_offset(dict.fromkeys(places, _FIRST), topics=topics)
    times = {place: answer.timestamp_ms for place, answer in answers.found.items()}

    # Where records were deleted, the lookup may find a transaction marker or nothing, so the first batch is read.
    doubtful = [place for place, answer in answers.found.items() if answer.offset != 0]
    earliest = (await admin.each_earliest_offset(doubtful, topics)).found
    starts = {place: answers.found[place].offset or first for place, first in earliest.items()}
    batches = await admin.each_batch_time({place: start for place, start in starts.items() if start}, topics)
    for place, batch in batches.found.items():
        if batch.control:  # only markers are left
            times[place] = None
        elif is_dated(batch.timestamp_ms) and (times[place] is None or batch.first > starts[place]):
            times[place] = batch.timestamp_ms

    oldest: dict[str, int] = {}
    for place, time in times.items():
        if time is not None:
            oldest[place.topic] = min(time, oldest.get(place.topic, time))
    return oldest
