"""A topic with records of known ages in a Kafka in memory, and a clock that tests move."""

from __future__ import annotations

from datetime import timedelta
from typing import Any, Final

from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.group.lag import BatchTime
from sluice.plan.kafka_types import LogDir, LogDirReplica, TopicPartition
from tests.unit.engine.kafka_fakes import CLUSTER, World

DAY: Final = 86_400_000
PLACE: Final = TopicPartition("orders", 0)
KEY: Final = Key("Topic", "ns", "orders")
STANDARD: Final = {"name": "standard", "keep": "7d"}


class Stage(World):
    """One Topic, ``orders``."""

    def __init__(self) -> None:
        super().__init__(TopicReconciler)
        self.now = self.context.clock()
        self.context.clock = lambda: self.now
        self.markers: set[int] = set()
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
        """Append a record of each age."""
        times = self.kafka.times.setdefault(PLACE, [])
        times += [int(self.now.timestamp() * 1000 - age * DAY) for age in ages_in_days]
        self.kafka.ends[PLACE] = len(times)

    def commit(self, **offsets: int) -> None:
        """Commit offsets of groups."""
        self.kafka.offsets |= {group: {PLACE: offset} for group, offset in offsets.items()}

    def replay(self, name: str, position: int, phase: str = "Running") -> None:
        """Have a replay copy the first four records."""
        key = self.put("ReplayJob", name, {"source": {"topic": "orders"}})
        plan = {"sourceTopicId": self.kafka.topics["orders"].id, "partitions": [{"partition": 0, "start": 0, "end": 4}]}
        status = {"phase": phase, "plan": plan, "progress": {"positions": [position]}}
        self.context.index.put(self.kube.put({**self.kube.objects[key], "status": status}))

    def disk(self, percent: int, size: int = 4096) -> None:
        """Fill the disk that has the partition; another broker's is always full."""
        replica = LogDirReplica(0, "orders", 0, size, 0)
        self.kafka.folders = [LogDir(0, 100, 100 - percent, (replica,)), LogDir(1, 100, 1, ())]

    @property
    def start(self) -> int:
        """First offset of the partition."""
        return self.kafka.starts.get(PLACE, 0)

    @property
    def days(self) -> float:
        """Kafka's retention."""
        return int(self.kafka.configs["orders"]["retention.ms"]) / DAY

    def told(self, reason: str) -> list[str]:
        """Messages of the Events with a reason."""
        return [message for _, said, message in self.events if said == reason]

    async def look(self, days: float = 1 / 1440) -> None:
        """Let time pass, and reconcile."""
        self._pass(days)
        await self.settle(KEY)

    async def refused(self) -> str:
        """The message of a topic that keeps all that it has."""
        self._pass(1 / 1440)
        before = dict(self.kafka.configs["orders"]), self.start
        result = (await self.reconcile(KEY))[KEY]
        assert isinstance(result, UserError), result
        assert (self.kafka.configs["orders"], self.start) == before
        return result.message

    def _pass(self, days: float) -> None:
        self.now += timedelta(days=days)
        self.kafka.each_batch_time = self._batches  # type: ignore[method-assign]

    async def _batches(self, positions: Any, topics: Any = None) -> Any:
        times = self.kafka.times.get(PLACE, [])
        for place, position in positions.items():
            at = next((at for at in range(position, len(times)) if at not in self.markers), len(times) - 1)
            self.kafka.batches[place] = BatchTime(at, at, times[at], control=at in self.markers)
        return await type(self.kafka).each_batch_time(self.kafka, positions)
