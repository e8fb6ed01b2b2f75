"""Topics, their windows and holds against a Kafka in memory, with a clock that tests move."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import timedelta
from typing import Any

import pytest

from sluice.api.objects import Key, key_of
from sluice.engine.group import window_offsets
from sluice.engine.hold import reconciler as holds
from sluice.engine.runtime.reconciler import Outcome, Reconciler
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.window import journal
from sluice.engine.window.reconciler import DeletedTopicReconciler
from sluice.journal.audit_entries import AuditRecord
from sluice.kube.errors import AlreadyExistsError, NotFoundError
from sluice.plan.group.lag import BatchTime
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.window.opening import restoring_topic
from tests.unit.engine.audit_fakes import use_audit_log
from tests.unit.engine.engine_fakes import NOW
from tests.unit.engine.kafka_fakes import CLUSTER, World

OWN = {"nodePools": [{"name": "kafka", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}]}
EXTERNAL = {"external": {"bootstrapServers": ["a:1"]}}
CLASSES = (
    {"name": "standard", "keep": "7d", "deletionWindow": "30d"},
    {"name": "plain", "keep": "7d"},
    {"name": "payments", "keep": "400d", "atLeast": "365d"},
    {"name": "personal", "keep": "20d", "atMost": "30d", "deletionWindow": "10d"},
)
ORDERS = TopicPartition("orders", 0)
DAY = 86_400_000


def with_journals_in_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    """Have ledger and audit log be those of the `Shop` whose Kafka they are given."""

    async def nothing(*_: Any) -> None:
        pass

    use_audit_log(monkeypatch, lambda kafka: kafka.journal)
    for module in (journal, window_offsets):
        monkeypatch.setattr(module, "keep_others_out", nothing)
        monkeypatch.setattr(module, "Ledger", lambda kafka, _: kafka.journal)
    monkeypatch.setattr(holds, "_PAUSE", 0.0)


class Written:
    """Ledger and audit log."""

    def __init__(self) -> None:
        self.ledger: dict[str, str] = {}
        self.facts: dict[str, AuditRecord] = {}

    async def write(self, records: list[AuditRecord]) -> None:
        for record in records:
            self.facts.setdefault(record.id, record)

    async def put(self, key: str, value: str) -> None:
        self.ledger[key] = value

    async def values(self, wanted=lambda *_: True) -> dict[str, str]:
        return {key: value for key, value in self.ledger.items() if value and wanted(key, value)}


class Shop(World):
    """Namespace ``ns`` has its Topics in a cluster of another namespace, which allows ``other`` as well."""

    def __init__(self, kind: Mapping[str, Any] = OWN) -> None:
        super().__init__(TopicReconciler, allowed=["ns", "other"])
        self._kind, self._made = kind, 0
        self.now, self.journal = NOW, Written()
        self.results: dict[Key, Outcome | Exception] = {}
        self.context.clock = lambda: self.now
        self.kafka.journal = self.journal  # type: ignore[attr-defined]
        self.kube.create = self._create  # type: ignore[method-assign]
        self.classes(*CLASSES)
        self.restart()

    def classes(self, *said: Mapping[str, str]) -> None:
        """Change the cluster's classes."""
        spec = {**self._kind, "allowedNamespaces": ["ns", "other"], "retention": {"classes": list(said)}}
        self.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)

    def restart(self) -> None:
        """A new process lists everything."""
        made = (holds.RetentionHoldReconciler, TopicReconciler, DeletedTopicReconciler)
        self._all: list[Reconciler] = [make(self.context) for make in made]
        self._list()

    def _list(self) -> None:
        for kind in ("RetentionHold", "Topic", "DeletedTopic"):
            self.context.index.replace(kind, [body for key, body in self.kube.objects.items() if key.kind == kind])

    async def _create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        return self.create(body)

    def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Create an object, as the API server does."""
        key = key_of(body)
        if key in self.kube.objects:
            raise AlreadyExistsError(409, "AlreadyExists", str(key))
        if Key("Namespace", "", key.namespace) not in self.kube.objects:
            raise NotFoundError(404, "NotFound", key.namespace)
        self._made += 1
        made = {"uid": f"uid-{self._made}", "generation": 1, "creationTimestamp": f"{self.now:%FT%TZ}"}
        return self.kube.put({**body, "metadata": {**body["metadata"], **made}})

    def topic(self, of: str | None = "standard", *, namespace: str = "ns", name: str = "orders", **spec: Any) -> Key:
        """Create a Topic for topic ``orders`` that deletes it, or change the Topic."""
        old = self.kube.objects.get(Key("Topic", namespace, name), {}).get("metadata", {})
        self._made += 1
        said = {"topicName": "orders", "replicas": 1, "deletionPolicy": "Delete", **spec}
        said |= {"retention": {"class": of}} if of else {}
        kept = {"uid": old.get("uid", f"uid-{self._made}"), "annotations": old.get("annotations", {})}
        return self.put("Topic", name, said, namespace=namespace, **kept)

    async def in_use(self, of: str | None = "standard", **spec: Any) -> Key:
        """A Topic whose topic has records, of which group ``billing`` has read some."""
        key = self.topic(of, **spec)
        await self.run()
        self.kafka.ends[ORDERS] = 100
        self.kafka.batches[ORDERS] = BatchTime(0, 99, int(self.now.timestamp() * 1000), control=False)
        self.kafka.offsets["billing"] = {ORDERS: 40, TopicPartition("another", 0): 7}
        return key

    async def deleted(self, of: str | None = "standard", **spec: Any) -> Key:
        """The DeletedTopic of such a Topic."""
        self.delete(await self.in_use(of, **spec))
        await self.run()
        (window,) = self.windows()
        return window

    def windows(self, namespace: str = CLUSTER.namespace) -> list[Key]:
        """The DeletedTopics of a namespace."""
        return [key for key in self.kube.objects if (key.kind, key.namespace) == ("DeletedTopic", namespace)]

    def restore(self, window: Key, **metadata: Any) -> Key:
        """Create the Topic that the command creates."""
        found = self.context.index.resource(window)
        assert found is not None
        body = restoring_topic(found)
        with suppress(AlreadyExistsError):
            self.create({**body, "metadata": {**body["metadata"], **metadata}})
        return Key("Topic", metadata.get("namespace", "ns"), body["metadata"]["name"])

    async def run(self, *, days: float = 0, topics: bool = True) -> None:
        """Let time pass, then reconcile everything, or all but ``topics``, until nothing changes any more."""
        self.now += timedelta(days=days)
        for _ in range(10):
            before = (self.kube.version, len(self.kube.objects))
            for reconciler in (one for one in self._all if topics or one.kind != "Topic"):
                self._list()
                lanes: dict[str, list[Key]] = {}
                for key in self.context.index.keys(reconciler.kind):
                    lanes.setdefault(reconciler.lane(key), []).append(key)
                for keys in lanes.values():
                    self.results |= dict.fromkeys(keys, Outcome()) | dict(await reconciler.reconcile(keys))
            if before == (self.kube.version, len(self.kube.objects)):
                return
        raise AssertionError("the reconcilers don't come to rest")

    def said(self) -> list[str]:
        """Facts in the audit log."""
        return [record.fact.value for record in self.journal.facts.values()]

    def days(self) -> float:
        """``retention.ms`` of topic ``orders``."""
        return int(self.kafka.configs["orders"]["retention.ms"]) / DAY
