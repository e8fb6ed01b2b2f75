"""Groups with snapshots in a Kafka in memory, with a clock, and an operator that can die after any effect."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.journal import group_snapshots
from sluice.journal.internal_topic import KeyAndValue, Wanted
from sluice.journal.ledger import Ledger
from sluice.journal.snapshot_format import snapshot_from
from sluice.kafka.errors import KafkaError
from sluice.plan.group.members import Member, Membership
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.kafka_types import ConfigValue, TopicPartition
from tests.unit.engine.engine_fakes import NOW
from tests.unit.engine.kafka_fakes import World, refusal

A, B = TopicPartition("a", 0), TopicPartition("a", 1)
RUNNING = Membership("Stable", "classic", (Member("m-1", "m", "10.0.0.1"),))


class Killed(BaseException):
    """The operator dies here."""


class MemoryTopic:
    """The topic of snapshots. ``write_error`` comes after the records are stored if ``stores_anyway`` is set."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.records: list[KeyAndValue] = []
        self.reads = self.writes = 0
        self.read_error: KafkaError | None = None
        self.write_error: KafkaError | None = None
        self.stores_anyway = False
        monkeypatch.setattr(group_snapshots, "InternalTopic", lambda *_: self)

    async def ensure(self) -> Any:
        return SimpleNamespace(topic_id="id")

    async def append_many(self, _: str, records: Sequence[KeyAndValue]) -> None:
        self.writes += 1
        if self.write_error is None or self.stores_anyway:
            self.records += records
        if self.write_error is not None:
            raise self.write_error

    async def read(self, wanted: Wanted) -> list[KeyAndValue]:
        self.reads += 1
        if self.read_error is not None:
            raise self.read_error
        return [record for record in self.records if wanted(*record)]

    def stored(self) -> dict[str, Snapshot]:
        """The snapshots that compaction leaves, by name."""
        last = {(key or b"").decode().partition("/")[2]: value for key, value in self.records}
        return {name: snapshot_from(name, value) for name, value in last.items() if value}


class Groups(World):
    """A topic ``a`` of two partitions that end at 100, in a Kafka that keeps offsets for seven days."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(ConsumerGroupReconciler, allowed=["ns", "other"])
        self.now = NOW + timedelta(minutes=10)
        self.context.clock = lambda: self.now
        self.topic = MemoryTopic(monkeypatch)
        self.kafka.add_topic("a", 2)
        self.kafka.ends |= {A: 100, B: 100}
        self.retention: str | None = "10080"
        self.effects_left: int | None = None
        self.ledger = {"completed:ns/copy": '{"state":"completed","uid":"1"}'}
        self.ledger_error: KafkaError | None = None
        monkeypatch.setattr(Ledger, "values", self._ledger_values)
        monkeypatch.setattr(self.kafka, "describe_broker_configs", self._broker_configs)
        monkeypatch.setattr(self.kafka, "delete_group", self._delete_group, raising=False)
        for owner, name in (
            (self.kafka, "alter_group_offsets"),
            (self.kafka, "delete_group"),
            (self.topic, "append_many"),
            (self.kube, "patch"),
        ):
            monkeypatch.setattr(owner, name, self._mortal(getattr(owner, name)))

    def group(self, name: str = "g", *, annotations: dict[str, str] | None = None, **spec: Any) -> Key:
        """A ConsumerGroup that starts at the end, so that a start position skips records."""
        namespace = spec.pop("namespace", "ns")
        full = {"topics": ["a"], "startPosition": {"from": "Latest"}, "snapshots": {}, **spec}
        full = {field: value for field, value in full.items() if value is not None}
        return self.put("ConsumerGroup", name, full, namespace=namespace, annotations=annotations or {})

    async def after(self, key: Key, **time: float) -> None:
        """Scan the group so much later."""
        self.now += timedelta(**time)
        await self.settle(key)

    async def killed(self, key: Key, effects: int) -> bool:
        """Scan with an operator that dies after so many effects and one more, and start another; whether it died."""
        self.effects_left = effects
        try:
            await self.reconcile(key)
        except Killed:
            return True
        finally:
            self.effects_left = None
            self.restart()
            if key in self.kube.objects:
                self.context.index.put(self.kube.objects[key])
        return False

    def lose_kubernetes(self, key: Key) -> None:
        """Remove the object without its finalizer, and start another operator."""
        self.context.index.remove(key, self.kube.objects.pop(key)["metadata"]["uid"])
        self.context.index._gone.clear()  # the next object gets the same UID here
        self.restart()

    def kept(self, key: Key) -> list[str]:
        """The snapshots that the status names."""
        return list(self.status(key)["snapshots"].get("kept", ()))

    def reasons(self) -> list[str]:
        """Reasons of the Events so far."""
        return [reason for _, reason, _ in self.events]

    def _mortal(self, effect: Callable[..., Awaitable[Any]]) -> Callable[..., Awaitable[Any]]:
        async def act(*args: Any, **kwargs: Any) -> Any:
            result = await effect(*args, **kwargs)
            if self.effects_left == 0:
                raise Killed
            self.effects_left = self.effects_left and self.effects_left - 1
            return result

        return act

    async def _ledger_values(self, wanted) -> dict[str, str]:
        if self.ledger_error is not None:
            raise self.ledger_error
        return {key: text for key, text in self.ledger.items() if wanted(key, text)}

    async def _broker_configs(self, brokers: Sequence[int]) -> dict[int, dict[str, ConfigValue]]:
        if self.retention is None:
            raise refusal("CLUSTER_AUTHORIZATION_FAILED")
        return {broker: {"offsets.retention.minutes": ConfigValue(self.retention, False)} for broker in brokers}

    async def _delete_group(self, name: str) -> None:
        if name in self.kafka.memberships:
            raise refusal("NON_EMPTY_GROUP")
        self.kafka.offsets.pop(name, None)
