"""An operator that watches a loopback cluster's pods, the statuses of dead containers, and a client."""

import asyncio
import threading
import time
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import partial
from typing import Any

from confluent_kafka import Producer

from harness.integration.configured_kafka import POOL, RunningCluster, RunningNode
from harness.scenarios.kafka import read_topic
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION
from sluice.api.objects import Key
from sluice.engine.cluster.failover.broker_fencing import BrokerFencer
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.settings import Settings
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.observability.events import Events
from sluice.observability.metrics import Metrics

NAMESPACE, CLUSTER = "here", "demo"
"""Those of `lay_out`."""


class FencingOperator:
    """The part of an operator that fences dead brokers, with what it has told."""

    def __init__(self, cluster: RunningCluster, admin: KafkaAdmin) -> None:
        self.notes: list[str] = []
        self._metrics = Metrics()
        index = Index()
        index.put(_body(cluster))
        elsewhere: Any = None  # no API server is asked
        self._events = Events(self, instance="test")
        context = Context(
            kube=elsewhere,
            clusters=_OneCluster(admin),  # type: ignore[arg-type] # no references are resolved
            index=index,
            events=self._events,
            metrics=self._metrics,
            settings=Settings(namespace=NAMESPACE, identity="test"),
            clock=lambda: datetime.now(UTC),
            enqueue=lambda _: None,
            fence=lambda: None,
        )
        ports = {node.node.name: node.ports["CONTROLLER"] for node in cluster.nodes.values()}
        self._wills = BrokerFencer(context, lambda _, node: f"127.0.0.1:{ports[node.name]}")

    async def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """What an API server does of an Event."""
        self.notes.append(body["note"])
        return dict(body)

    async def notice_pod(self, pod: Mapping[str, Any]) -> dict[str, float]:
        """Show it a pod, and wait; how often each outcome has been counted."""
        self._wills.on_pod_event(pod)
        await self._wills.wait_until_idle()
        await self._events.flush()
        (metric,) = self._metrics.fencings.collect()
        return {s.labels["outcome"]: s.value for s in metric.samples if s.name.endswith("_total")}


class _OneCluster:
    def __init__(self, admin: KafkaAdmin) -> None:
        self._admin = admin

    async def admin_of(self, _: Key) -> KafkaAdmin:
        return self._admin


def pod_of(node: RunningNode) -> dict[str, Any]:
    """The pod of a node whose container has ended, as the API server shows it."""
    code = node.container.exit_code
    ended = {
        "containerID": f"containerd://{node.container.pid}",
        # Docker's and Kubernetes' way to say that a signal ended it.
        "exitCode": 128 - code if code is not None and code < 0 else code,
        "reason": "Error",
        "startedAt": "2026-11-25T00:00:00Z",
        "finishedAt": datetime.now(UTC).isoformat(timespec="seconds"),
        "message": node.termination_log.read_text(),
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": node.node.pod, "namespace": NAMESPACE, "labels": node.node.labels},
        "status": {"containerStatuses": [{"name": "kafka", "state": {"terminated": ended}, "lastState": {}}]},
    }


class Writer:
    """A producer as users' are, which writes all the time: numbers, ascending for each key, a key a partition."""

    def __init__(self, settings: ConnectionSettings, topic: str, partitions: int) -> None:
        # With more in flight, librdkafka may write a record twice when leaders change (its issue 4953).
        config = {**librdkafka_config(settings), "acks": "all", "enable.idempotence": True, "max.in.flight": 1}
        self._producer = Producer(config)
        self._topic = topic
        self._partitions = partitions
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self.acknowledged: list[tuple[str, int]] = []
        """Keys and numbers."""
        self.refused: list[str] = []

    def __enter__(self) -> Writer:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        self._thread.join()
        assert self._producer.flush(PATIENCE) == 0

    async def written_everywhere(self) -> None:
        """Wait until each partition has taken a record that was written from now on."""
        now = time.time_ns()
        async with asyncio.timeout(PATIENCE):
            while True:
                done = {key for key, number in self.acknowledged[-1000:] if number > now}
                if len(done) == self._partitions:
                    return
                await asyncio.sleep(0.02)

    def _run(self) -> None:
        while not self._stopped.wait(0.1):
            for partition in range(self._partitions):
                number, key = time.time_ns(), f"key-{partition}"
                self._producer.produce(
                    self._topic, str(number), key, partition=partition, on_delivery=partial(self._note, key, number)
                )
            self._producer.poll(0)

    def _note(self, key: str, number: int, error: object, _: object) -> None:
        if error is None:
            self.acknowledged.append((key, number))
        else:
            self.refused.append(str(error))


def read_all(settings: ConnectionSettings, topic: str) -> dict[str, list[int]]:
    """Numbers by key, in the order in which they are."""
    found: dict[str, list[int]] = {}
    for read in read_topic(librdkafka_config(settings), topic):
        assert read.key is not None
        assert read.value is not None
        found.setdefault(read.key.decode(), []).append(int(read.value))
    return found


def _body(cluster: RunningCluster) -> dict[str, Any]:
    nodes = [
        {"id": node.node.id, "name": node.node.name, "pool": POOL.name, "ready": True, "current": True}
        for node in cluster.nodes.values()
    ]
    return {
        "apiVersion": API_VERSION,
        "kind": "MessagingCluster",
        "metadata": {
            "namespace": NAMESPACE,
            "name": CLUSTER,
            "uid": "u",
            "resourceVersion": "1",
            "generation": 1,
            "creationTimestamp": "2026-11-25T00:00:00Z",
        },
        "spec": {
            "version": cluster.version,
            "nodePools": [POOL.model_dump(mode="json", by_alias=True, exclude_unset=True)],
        },
        "status": {"nodes": nodes},
    }
