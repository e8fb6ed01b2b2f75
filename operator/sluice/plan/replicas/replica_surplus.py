"""Topics that have more replicas than brokers would remain after a removal or a drain, and who can change that."""

from collections.abc import Mapping
from typing import Final

from sluice.api.topic_names import RESERVED_TOPICS
from sluice.plan.text import format_count, join_some

KAFKA_TOPICS: Final[Mapping[str, str]] = {
    "__consumer_offsets": "offsets.topic.replication.factor",
    "__remote_log_metadata": "rlmm.config.remote.log.metadata.topic.replication.factor",
    "__share_group_state": "share.coordinator.state.topic.replication.factor",
    "__transaction_state": "transaction.state.log.replication.factor",
}
"""Kafka's internal topics, each with the setting by which Kafka creates it."""
_OF_SLUICE: Final = "sluice-"


def is_internal_topic(topic: str) -> bool:
    """Whether a topic belongs to Kafka or Sluice, so that its replication factor follows the number of brokers."""
    return topic in KAFKA_TOPICS or topic.startswith(_OF_SLUICE)


def describe_surplus(copies: Mapping[str, int], remaining: int) -> str:
    """The cause of a refusal. ``copies``: the replication factors that are too high, by topic."""
    topics = join_some([f"{topic} ({count})" for topic, count in sorted(copies.items())])
    return (
        f"{format_count(remaining, 'broker')} would remain, but these topics have a higher replication factor: {topics}"
    )


def have_topic_objects(topics: Mapping[str, int]) -> bool:
    """Whether each of these topics can have a Topic object."""
    return not any(topic.startswith(RESERVED_TOPICS) for topic in topics)
