"""The sizes of partitions on their leaders' disks."""

import logging
from collections.abc import Mapping

from kafka.protocol.admin import DescribeLogDirsRequest

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.admin.requests import RequestChannel
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import PartitionDescription, TopicPartition

log = logging.getLogger(__name__)


async def read_partition_sizes(
    admin: RequestChannel, places: Mapping[TopicPartition, PartitionDescription]
) -> dict[TopicPartition, int]:
    """The sizes that the leaders report. Some services report none, so callers have to work without them."""
    by_leader: dict[int, dict[str, list[int]]] = {}
    for place, partition in places.items():
        if partition.leader is not None:
            by_leader.setdefault(partition.leader, {}).setdefault(place.topic, []).append(place.partition)
    sizes: dict[TopicPartition, int] = {}

    async def ask(leader: int) -> None:
        topic_type = DescribeLogDirsRequest.DescribableLogDirTopic
        request = DescribeLogDirsRequest(
            topics=[topic_type(topic=name, partitions=numbers) for name, numbers in by_leader[leader].items()]
        )
        try:
            response = await admin.read(request, f"disks of broker {leader}", node=leader)
        except KafkaError as error:
            log.debug("broker %d doesn't report the sizes of its partitions: %s", leader, error.message)
            return
        for topic in (topic for folder in response.results for topic in folder.topics):
            for replica in (partition for partition in topic.partitions if not partition.is_future_key):
                sizes[TopicPartition(topic.name, replica.partition_index)] = replica.partition_size

    await run_concurrently(*map(ask, by_leader))
    return sizes
