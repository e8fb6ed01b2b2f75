"""Lets committed offsets expire soon, by the request of clients of before Kafka 2.1, which has a retention time."""

from collections.abc import Mapping

from kafka.protocol.consumer import OffsetCommitRequest

from harness.integration.waiting import eventually
from sluice.journal.replay_positions import ask_coordinator, read_offsets
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import OffsetAndMetadata
from sluice.kafka.errors import check_error_code
from sluice.plan.kafka_types import TopicPartition

_OF_OLD = 4
"""Version of OffsetCommit that has a retention time."""


async def expire(
    admin: KafkaAdmin, group: str, places: Mapping[TopicPartition, OffsetAndMetadata], milliseconds: int
) -> None:
    """Have a group's positions expire so soon."""
    make = OffsetCommitRequest.OffsetCommitRequestTopic
    topics = [
        make(
            name=topic,
            partitions=[
                make.OffsetCommitRequestPartition(
                    partition_index=number, committed_offset=at.offset, committed_metadata=at.metadata
                )
            ],
        )
        for (topic, number), at in places.items()
    ]

    async def ask(coordinator: int) -> None:
        request = OffsetCommitRequest(
            group_id=group,
            generation_id_or_member_epoch=-1,
            member_id="",
            retention_time_ms=milliseconds,
            topics=topics,
            max_version=_OF_OLD,
        )
        response = await admin.write(request, group, node=coordinator)
        for topic in response.topics:
            check_error_code(topic.partitions[0].error_code, group)

    await ask_coordinator(admin, group, ask)


async def gone(admin: KafkaAdmin, group: str) -> None:
    """Wait until a group has no positions any more."""

    async def expired() -> bool:
        return not await read_offsets(admin, group)

    await eventually(expired, "positions expire")
