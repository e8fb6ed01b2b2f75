"""Helpers that run thousands of objects on the test doubles, with the real index, edge, queue and reconcilers."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any
from unittest.mock import Mock

from harness.simulated_engine.world import CLUSTER, World, until
from harness.simulation.kubernetes.store import EtcdSnapshot, StoredObject
from sluice.api.objects import Key
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.queue import DueKeys
from sluice.engine.topic.drift_scan import DriftScan
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.user.reconciler import UserReconciler
from sluice.handlers.index_and_admission_dispatch import Dispatcher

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


class CountingLoop(ReconcileLoop):
    """A queue that counts keys, and has seen every object before it leads."""

    queued = 0
    reconciled = 0

    def _enqueue_at(self, key: Key, due: float) -> None:
        super()._enqueue_at(key, due)
        self.queued += self._leads and key.kind in self._reconcilers

    async def _work(self, batch: DueKeys) -> None:
        await super()._work(batch)
        self.reconciled += len(batch.keys)

    def set_leading(self, leads: bool) -> None:
        if leads:
            for kind in self._reconcilers:
                for key in self.context.index.keys(kind):
                    self._lane(key)
        self._leads = leads


def make_crowded_world() -> tuple[World, CountingLoop, Dispatcher]:
    """A world with the reconcilers of Topics, Users and ConsumerGroups, their queue, and what feeds it."""
    world = World(TopicReconciler, UserReconciler, ConsumerGroupReconciler)
    loop, context = CountingLoop(concurrency=16, queue_limit=100_000), world.context
    context.enqueue = loop.enqueue
    loop.set_reconcilers(context, list(world.reconcilers.values()))
    return world, loop, Dispatcher(context.index, loop, context.clusters, Mock())


def put_many(world: World, kind: str, names: Sequence[str], spec: Mapping[str, Any]) -> list[Key]:
    """Store objects before anybody looks at them."""
    return _store_copies(world, world.put(kind, names[0], spec), {name: {} for name in names})


def put_topics(world: World, names: Sequence[str], spec: Mapping[str, Any]) -> list[Key]:
    """Store Topics that were created, and are as their specs say."""
    ids = {name: world.kafka.create_topic(name, replicas=1).id for name in names}
    statuses = {name: {"status": {**STATUS, "topicName": name, "topicId": ids[name]}} for name in names}
    return _store_copies(world, world.put("Topic", names[0], spec, finalizers=[finalizer_of("Topic")]), statuses)


def _store_copies(world: World, first: Key, parts: Mapping[str, Any]) -> list[Key]:
    """Replace an object by copies with these names and further parts; `put` would take seconds for them."""
    model, etcd = world.kubernetes.peek(*first), world.kubernetes.snapshot()
    copies = []
    for version, (name, more) in enumerate(parts.items(), etcd.version + 1):
        own = {"name": name, "uid": f"uid-ns-{name}", "resourceVersion": str(version)}
        copies.append(StoredObject({**model, **more, "metadata": model["metadata"] | own}, {}))
    others = [one for one in etcd.objects if one.key != first]
    world.kubernetes.restore(EtcdSnapshot(etcd.version + len(copies), (*others, *copies)))
    for one in copies:
        world.context.index.put(one.copy_body())
    return [one.key for one in copies]


def change_all_unheard(world: World, kind: str, spec: Mapping[str, Any]) -> None:
    """Change the specs of a kind, and don't tell the index."""
    etcd = world.kubernetes.snapshot()
    objects = [one for one in etcd.objects if one.key.kind != kind]
    for version, body in enumerate(world.kubernetes.peek_all(kind), etcd.version + 1):
        changed = StoredObject({**body, "spec": body["spec"] | spec}, {})
        objects.append(changed.with_metadata(resourceVersion=str(version), generation=2))
    world.kubernetes.restore(EtcdSnapshot(etcd.version + len(objects), tuple(objects)))


def add_ready_node(world: World) -> None:
    """A node of the cluster becomes ready: whoever uses the cluster is looked at."""
    node = {"id": 0, "name": "a", "pool": "a", "ready": True, "current": True}
    world.merge(CLUSTER, {"status": {"nodes": [node]}})


def make_scan_due(world: World, loop: CountingLoop, topic: Key) -> None:
    """It is time to compare all topics with Kafka."""
    scan = world.reconcilers["Topic"]._scans.setdefault(CLUSTER, DriftScan(world.context, CLUSTER))
    scan.due = True
    loop.enqueue(topic)


def count_successes(world: World, kind: str) -> float:
    """How many reconciliations of a kind have succeeded."""
    return world.read_metric("sluice_reconciles_total", kind=kind, outcome="success") or 0


async def work_off(world: World, loop: CountingLoop) -> None:
    """Have the operator do all that is due."""
    task = asyncio.create_task(loop.run())
    await until(lambda: loop.reconciled and loop.idle)
    task.cancel()
    await world.context.events.flush()
