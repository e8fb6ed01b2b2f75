"""Producers and consumers on a Kafka in memory, with both reconcilers, which run only when woken or when they asked."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.objects import Key
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.index import Change, Index
from sluice.engine.runtime.reconciler import Outcome, Reconciler
from sluice.engine.user.reconciler import UserReconciler
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import LogDir, LogDirReplica, TopicPartition
from tests.unit.engine.engine_fakes import NOW
from tests.unit.engine.kafka_fakes import CLUSTER
from tests.unit.engine.user.user_fakes import UsersKafka, UsersWorld

RECORD: Final = 100
"""Bytes of each record."""
FLOOR: Final = 2000
TICK: Final = 15
ORDERS: Final = TopicPartition("orders", 0)
PAUSED: Final = {"sluice.dev/paused": "true"}
RATE: Final = "producer_byte_rate"


class QuotaKafka(UsersKafka):
    """Has sizes of partitions, and a default quota."""

    def __init__(self) -> None:
        super().__init__()
        self.default_quotas: dict[str, float] = {}
        self.default_client_quotas: dict[str | None, dict[str, float]] = {}

    async def each_topic(self, names: Sequence[str] | None) -> Any:
        return await super().each_topic(list(self.topics) if names is None else names)

    async def describe_log_dirs(self) -> list[LogDir]:
        self._count("describe_log_dirs")
        if "disks" in self.refused:
            raise self.refused["disks"]
        places = [TopicPartition(name, one.id) for name, topic in self.topics.items() for one in topic.partitions]
        replicas = tuple(LogDirReplica(0, *place, self.ends.get(place, 0) * RECORD, 0) for place in places)
        return [LogDir(0, 1000, 500, replicas)]

    async def describe_default_quotas(self) -> dict[str, float]:
        return self.default_quotas

    async def describe_client_quotas(self, user: str | None) -> dict[str | None, dict[str, float]]:
        return self.default_client_quotas if user is None else await super().describe_client_quotas(user)


class Plant(UsersWorld):
    """Users write bytes a second as far as their quotas allow, and groups consume records a second."""

    kafka: QuotaKafka

    def __init__(self) -> None:
        super().__init__(["ns", "other"])
        self.connect(QuotaKafka())
        self.now = NOW
        self.context.clock = lambda: self.now
        self.offered: dict[str, tuple[TopicPartition, int]] = {}
        self.capacity: dict[str, int] = {}
        self.commit_seconds = TICK
        self._uncommitted: dict[str, int] = {}
        self.steps: list[tuple[datetime, str, float, float]] = []
        """Each time that a quota made a user slower: when, who, its rate before, and the quota."""
        self._due: dict[Key, datetime] = {}
        self._reconcilers: dict[str, Reconciler] = {}
        for topic in ("orders", "audit"):
            self.kafka.add_topic(topic, **{"compression.type": "producer"})
        alter = self.kafka.alter_user_quotas

        async def watched(user: str, changes: Any) -> None:
            before = self.rate(user) if user in self.offered else 0
            await alter(user, changes)
            if changes.get(RATE) and changes[RATE] < before:
                self.steps.append((self.now, user, before, changes[RATE]))

        self.kafka.alter_user_quotas = watched  # type: ignore[method-assign]
        self.restart()

    def restart(self) -> None:
        """Start another operator, which lists everything."""
        self.context.index = self.context.clusters._index = Index()
        self._reconcilers = {one.kind: one(self.context) for one in (UserReconciler, ConsumerGroupReconciler)}
        self._due.clear()
        self.woken.clear()
        self.context.index.subscribe(
            lambda key, change, *_: self.woken.append(key) if change is Change.OBJECT else None
        )
        for key, body in self.kube.objects.items():
            if key.kind in ("MessagingCluster", *self._reconcilers):
                self.context.index.put(self.kube.put(body))

    def user(self, name: str = "shop", rate: int = 64_000, topic: str = "orders", **spec: Any) -> Key:
        """A User that writes so many bytes a second."""
        meta = {part: spec.pop(part) for part in ("namespace", "annotations") if part in spec}
        acls = [{"resource": "Topic", "name": topic, "operations": ["Write"]}]
        self.offered[name] = TopicPartition(topic, 0), rate
        key = self.put("User", name, {"authentication": "External", "acls": acls, **spec}, **meta)
        # As accepted by an earlier release: a new one would have to be in the cluster's namespace.
        self.context.index.put(self.kube.put({"status": {"origin": "Created"}, **self.kube.objects[key]}))
        return key

    def group(self, name: str = "billing", capacity: int = 100, users: Sequence[Any] = ("shop",), **wanted: Any) -> Key:
        """A group that consumes so many orders a second, and slows these Users at once."""
        meta = {part: wanted.pop(part) for part in ("namespace", "annotations") if part in wanted}
        references = [{"name": user} if isinstance(user, str) else user for user in users]
        backpressure = {"users": references, "minBytesPerSecond": FLOOR, "after": "0s", **wanted}
        spec = {"topics": ["orders"], "lagObjective": {"maxRecords": 1000}}
        self.capacity[name] = capacity
        return self.put("ConsumerGroup", name, spec | ({"backpressure": backpressure} if users else {}), **meta)

    def disks(self, room: str) -> None:
        """Have the cluster report a disk."""
        disk = {"broker": 0, "room": room, "size": "1Gi", "used": "1Gi"}
        self.context.index.put(self.kube.put(self.kube.objects[CLUSTER] | {"status": {"storage": [disk]}}))

    def quota(self, user: str = "shop") -> float | None:
        """A user's limit in Kafka."""
        return self.kafka.quotas.get(user, {}).get(RATE)

    def rate(self, user: str) -> float:
        """Bytes a second that a user writes."""
        offered = self.offered[user][1]
        return min(offered, self.quota(user) or self.kafka.default_quotas.get(RATE) or offered)

    def lag(self, group: str = "billing") -> int:
        """Orders that a group hasn't consumed."""
        return self.kafka.ends.get(ORDERS, 0) - self.kafka.offsets[group][ORDERS]

    def slowed(self, user: Key) -> bool:
        """Whether its status shows anything of backpressure on a User."""
        status = self.status(user)
        return "slowed" in status or any(one["type"] == "Slowed" for one in status["conditions"])

    async def run(self, seconds: int = 0) -> None:
        """Reconcile what is due, now and for so many seconds."""
        await self._work()
        for _ in range(seconds // TICK):
            self.pass_time(TICK)
            await self._work()

    def pass_time(self, seconds: int) -> None:
        """Have clients work while the operator doesn't."""
        self.now += timedelta(seconds=seconds)
        ends = self.kafka.ends
        for user, (place, _) in self.offered.items():
            ends[place] = ends.get(place, 0) + int(self.rate(user) * seconds / RECORD)
        for group, capacity in self.capacity.items():
            if ORDERS in (offsets := self.kafka.offsets.get(group, {})):
                position = offsets[ORDERS] + self._uncommitted.pop(group, 0)
                position = min(ends.get(ORDERS, 0), position + capacity * seconds)
                if self.commit_seconds > TICK and (self.now - NOW).total_seconds() % self.commit_seconds:
                    self._uncommitted[group] = position - offsets[ORDERS]
                else:
                    offsets[ORDERS] = position

    async def _work(self) -> None:
        self.woken += [key for key, at in self._due.items() if at <= self.now]
        while self.woken:
            key = self.woken.pop(0)
            if key.kind not in self._reconcilers or key in self.woken:
                continue
            self._due.pop(key, None)
            self.reconciler = self._reconcilers[key.kind]
            try:
                result = (await self.reconcile(key))[key]
            except KafkaError as error:
                result = error
            assert isinstance(result, (Outcome, UserError, WaitingError, KafkaError)), repr(result)
            after = result.requeue_after if isinstance(result, Outcome) else getattr(result, "retry_after", TICK)
            if after is not None:
                self._due[key] = self.now + timedelta(seconds=after)
