"""Partitions, offsets and topic ids: the part of `sluice.plan.kafka_types` that a reader of records needs."""

import base64
import uuid
from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import lru_cache
from typing import NamedTuple


class TopicPartition(NamedTuple):
    """One partition of a topic."""

    topic: str
    partition: int

    def __str__(self) -> str:
        return f"{self.topic}-{self.partition}"


def partitions_by_topic(partitions: Iterable[TopicPartition]) -> dict[str, list[int]]:
    """Numbers of partitions by topic, as requests have them."""
    topics: dict[str, list[int]] = defaultdict(list)
    for topic, partition in partitions:
        topics[topic].append(partition)
    return topics


@lru_cache(maxsize=16_384)
def shared_partition(topic: str, partition: int) -> TopicPartition:
    """An interned `TopicPartition`, which saves memory when thousands of groups name the same partition."""
    return TopicPartition(topic, partition)


def format_kafka_id(value: uuid.UUID) -> str:
    """A UUID as Kafka prints it: 22 characters of URL-safe base64."""
    return base64.urlsafe_b64encode(value.bytes).decode().rstrip("=")


@dataclass(frozen=True, slots=True)
class OffsetAndTime:
    """An offset found by time: ``offset`` is None if no record is that late; ``timestamp_ms`` is the record's own.

    For a partition's end offset, ``leader_epoch`` is the leader's epoch; -1 if it isn't known.
    """

    offset: int | None
    timestamp_ms: int | None
    leader_epoch: int = field(default=-1, compare=False)


def kafka_uuid(kafka_id: str) -> uuid.UUID:
    """Parse a topic or cluster id in Kafka's base64 form."""
    return uuid.UUID(bytes=base64.urlsafe_b64decode(kafka_id + "=="))
