"""Caches Kafka's large responses, so that the steps of a cluster's reconciliation request each only once."""

from collections.abc import Mapping, Sequence

from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import LogDir, Reassignment, TopicDescription, TopicPartition


class KafkaSnapshot:
    """All topics and replicas of a cluster. Each part is read when it is first needed, and then doesn't change.

    A snapshot lives for one reconciliation. A step that needs the state after a certain moment makes a new one. Methods
    raise `KafkaError` if Kafka doesn't answer.
    """

    def __init__(self, admin: KafkaAdmin) -> None:
        self.admin = admin
        self._reassignments: Mapping[TopicPartition, Reassignment] | None = None
        self._topics: Mapping[str, TopicDescription] | None = None
        self._log_dirs: Sequence[LogDir] | None = None

    async def reassignments(self) -> Mapping[TopicPartition, Reassignment]:
        """Reassignments that were running before the topics were described."""
        if self._reassignments is None:
            self._reassignments = await self.admin.list_reassignments()
        return self._reassignments

    async def topics(self) -> Mapping[str, TopicDescription]:
        """All topics, by name."""
        if self._topics is None:
            # Moves first: one that ends in between then counts as running, and its extra replicas are explained.
            await self.reassignments()
            self._topics = await self.admin.describe_topics()
        return self._topics

    async def log_dirs(self) -> Sequence[LogDir]:
        """Log folders of the brokers that answer, with the size of every replica."""
        if self._log_dirs is None:
            self._log_dirs = await self.admin.describe_log_dirs()
        return self._log_dirs
