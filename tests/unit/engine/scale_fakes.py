"""Thousands of objects over fakes, with the real index, edge, queue and reconcilers."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from types import SimpleNamespace
from typing import Any

from sluice.api.objects import Key, key_of
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.loop import Workers
from sluice.engine.runtime.queue import Batch
from sluice.engine.topic.drift_scan import Scan
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.user.reconciler import UserReconciler
from sluice.handlers.dispatch import Edge
from tests.unit.engine.engine_fakes import until
from tests.unit.engine.kafka_fakes import CLUSTER, MemoryKube, World
from tests.unit.engine.user.user_fakes import UsersKafka

STATUS = {
    "conditions": [
        {
            "type": "Ready",
            "status": "True",
            "reason": "Ready",
            "message": "",
            "observedGeneration": 1,
            "lastTransitionTime": "2026-01-01T00:00:00Z",
        }
    ],
    "observedGeneration": 1,
    "partitions": 1,
    "replicas": 1,
    "origin": "Created",
}


class DistantKube(MemoryKube):
    """Answers take a turn of the event loop, as an API server's do; what is big isn't copied."""

    def put(self, body: dict[str, Any]) -> dict[str, Any]:
        self.version += 1
        body["metadata"]["resourceVersion"] = str(self.version)
        self.objects[key_of(body)] = body
        return {**body, "metadata": {**body["metadata"]}}

    async def get(self, *args: Any, **kwargs: Any) -> dict[str, Any] | None:
        await asyncio.sleep(0)
        return await super().get(*args, **kwargs)

    async def patch(self, *args: Any, **kwargs: Any) -> dict[str, Any]:
        await asyncio.sleep(0)
        return await super().patch(*args, **kwargs)

    async def list(self, api_version: str, kind: str, namespace: str | None = None) -> list[dict[str, Any]]:
        found = []
        for number, (key, body) in enumerate(list(self.objects.items())):
            if number % 1000 == 0:
                await asyncio.sleep(0)
            if key.kind == kind and namespace in (None, key.namespace):
                found.append(body)
        return found


class DistantKafka(UsersKafka):
    """Answers take a turn of the event loop."""

    async def topics_fingerprint(self, keys: Mapping[str, Sequence[str]]) -> bytes:
        self._count("fingerprint")
        return str(len(keys)).encode()

    def __getattribute__(self, name: str) -> Any:
        found = super().__getattribute__(name)
        if name.startswith("_") or not asyncio.iscoroutinefunction(found):
            return found

        async def later(*args: Any, **kwargs: Any) -> Any:
            await asyncio.sleep(0)
            return await found(*args, **kwargs)

        return later


class Veterans(Workers):
    """Workers that have looked at all there is before."""

    queued = 0
    reconciled = 0

    def _enqueue_at(self, key: Key, due: float) -> None:
        super()._enqueue_at(key, due)
        self.queued += self._leads and key.kind in self._reconcilers

    async def _work(self, batch: Batch) -> None:
        await super()._work(batch)
        self.reconciled += len(batch.keys)

    def lead(self, leads: bool) -> None:
        for kind in self._reconcilers if leads else ():
            for key in self.context.index.keys(kind):
                self._lane(key)
        self._leads = leads


class Town(World):
    """A cluster with thousands of objects, and everything of the operator that looks after them."""

    def __init__(self) -> None:
        super().__init__(TopicReconciler)
        self.kube.__class__ = DistantKube
        clusters: Any = self.context.clusters
        self.kafka = clusters.kafka = DistantKafka()
        self.workers = Veterans(concurrency=16, queue_limit=100_000)
        context = self.context
        context.enqueue = self.workers.enqueue
        self.topic_reconciler = TopicReconciler(context)
        reconcilers = [self.topic_reconciler, UserReconciler(context), ConsumerGroupReconciler(context)]
        self.workers.equip(context, reconcilers)
        resync: Any = SimpleNamespace(relisted=lambda: None)
        self.edge = Edge(context.index, self.workers, context.clusters, resync)

    def people(self, kind: str, names: Sequence[str], spec: Mapping[str, Any], **meta: Any) -> list[Key]:
        """Objects that are there before anybody looks at them."""
        return [self.put(kind, name, spec, **meta) for name in names]

    def topics(self, names: Sequence[str], spec: Mapping[str, Any]) -> list[Key]:
        """Topics that were created, and are as their specs say."""
        keys = self.people("Topic", names, spec, finalizers=[finalizer_of("Topic")])
        for key in keys:
            made = self.kafka.add_topic(key.name)
            self.kube.objects[key]["status"] = {**STATUS, "topicName": made.name, "topicId": made.id}
            self.context.index.put(self.kube.put(self.kube.objects[key]))
        return keys

    def restarted(self) -> None:
        """A node of the cluster becomes ready, or is no longer: whoever uses the cluster is looked at."""
        body = self.kube.objects[CLUSTER]
        nodes = (body.get("status") or {}).get("nodes") or [{"name": "a", "ready": False}]
        body["status"] = {"nodes": [{**node, "ready": not node["ready"]} for node in nodes]}
        self.context.index.put(self.kube.put(body))

    def scan(self, topic: Key) -> None:
        """It is time to compare all topics with Kafka."""
        scan = self.topic_reconciler._scans.setdefault(CLUSTER, Scan(self.context, CLUSTER))
        scan.due = True
        self.workers.enqueue(topic)

    def successes(self, kind: str) -> float:
        """How many reconciliations of a kind have succeeded."""
        labels = {"kind": kind, "outcome": "success"}
        return self.context.metrics.registry.get_sample_value("sluice_reconciles_total", labels) or 0

    async def look(self) -> None:
        """Have the operator do all that is due."""
        task = asyncio.create_task(self.workers.run())
        await until(lambda: self.workers.reconciled and self.workers.idle)
        task.cancel()
        await self.context.events.flush()
