"""A topic with records of known ages in a Kafka in memory, and a clock that tests move."""

from __future__ import annotations

from datetime import timedelta
from typing import Any, Final

from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.kafka_types import TopicPartition
from tests.simulation.kafka import NewRecord
from tests.unit.engine.world import CLUSTER, World

DAY: Final = 86_400_000
PLACE: Final = TopicPartition("orders", 0)
KEY: Final = Key("Topic", "ns", "orders")
_KIBIBYTE: Final = bytes(953)
STANDARD: Final = {"name": "standard", "keep": "7d"}


class Stage(World):
    """One Topic, ``orders``."""

    def __init__(self) -> None:
        super().__init__(TopicReconciler)
        self.classes(STANDARD)

    def classes(self, *said: dict[str, str], **external: Any) -> None:
        """Give the cluster these classes."""
        spec = {
            "external": {"bootstrapServers": ["a:1"], **external},
            "allowedNamespaces": ["ns"],
            "retention": {"classes": list(said)},
        }
        self.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)

    def topic(self, of: str | None = "standard", until: dict[str, Any] | None = None, **spec: Any) -> None:
        """Apply the Topic."""
        retention = {"retention": {"class": of, **({"untilConsumedBy": until} if until else {})}} if of else {}
        self.put("Topic", "orders", {"replicas": 1, **retention, **spec})

    def write(self, *ages_in_days: float) -> None:
        """Append a record of each age, in a batch of 1 KiB."""
        for age in ages_in_days:
            self.kafka.produce("orders", 0, NewRecord("k", _KIBIBYTE, (), self.kafka.now_ms() - age * DAY))

    def commit(self, **offsets: int) -> None:
        """Commit offsets of groups."""
        for group, offset in offsets.items():
            self.kafka.commit(group, {PLACE: offset})

    def expire(self, before: int) -> None:
        """Have Kafka's retention remove the records before an offset."""
        partition = self.kafka.find_partition(*PLACE)
        partition.move_start(before, "retention")
        partition.drop_segments()

    def replay(self, name: str, position: int, phase: str = "Running") -> None:
        """Have a replay copy the first four records."""
        key = self.put("ReplayJob", name, {"source": {"topic": "orders"}})
        plan = {"sourceTopicId": self.kafka.topics["orders"].id, "partitions": [{"partition": 0, "start": 0, "end": 4}]}
        status = {"phase": phase, "plan": plan, "progress": {"positions": [position]}}
        self.store({**self.get(key), "status": status})

    def disk(self, percent: int) -> None:
        """Fill the disk that has the partition; another broker's is always full."""
        for node, used in ((0, percent), (1, 99)):
            self.kafka.brokers[node].other_bytes = self.kafka.brokers[node].disk_bytes * used // 100

    @property
    def start(self) -> int:
        """First offset of the partition."""
        return self.kafka.find_partition(*PLACE).start

    @property
    def days(self) -> float:
        """Kafka's retention."""
        return int(self.kafka.topics["orders"].config["retention.ms"]) / DAY

    def told(self, reason: str) -> list[str]:
        """Messages of the Events with a reason."""
        return [message for _, said, message in self.events if said == reason]

    async def look(self, days: float = 1 / 1440) -> None:
        """Let time pass, and reconcile."""
        self.now += timedelta(days=days)
        await self.settle(KEY)

    async def refused(self) -> str:
        """The message of a topic that keeps all that it has."""
        self.now += timedelta(minutes=1)
        before = dict(self.kafka.topics["orders"].config), self.start
        result = (await self.reconcile(KEY))[KEY]
        assert isinstance(result, UserError), result
        assert (self.kafka.topics["orders"].config, self.start) == before
        return result.message
