"""Measures the operator's cost of a replay of 10,000 partitions, and of 10,000 past replays.

Kubernetes and Kafka are test doubles.

The reconciler and its clients are the product's. Each figure is measured in a process of its own.
"""

import asyncio
import multiprocessing
import random
import re
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from bench.step_timer import OperatorStepTimer
from harness.simulated_engine.world import make_context
from harness.simulation.kafka import Kafka, Network, NewRecord
from harness.simulation.kubernetes import ApiServer
from sluice.api.objects import Key
from sluice.engine.replay.reconciler import ReplayJobReconciler
from sluice.engine.runtime.python_gc import freeze_heap
from sluice.journal.ledger import TOPIC, LedgerEntry, LedgerState
from sluice.kafka.admin.client import KafkaAdmin

TOPICS: Final = 100
PARTITIONS: Final = 100
PAST_REPLAYS: Final = 10_000
PAST_PARTITIONS: Final = 50
_ADDRESS: Final = "kafka.example:9092"
_MOST_LOOKS: Final = 10
_REPEAT: Final = {"accept": ["CopiedBefore"]}
"""Comparing a plan with earlier copies of the same records is the work that is measured."""


class ReplayOperator:
    """The reconciler of ReplayJobs, with an external cluster. No worker runs."""

    def __init__(self) -> None:
        self.kafka = Kafka(time.time, random.Random(0), brokers=3)  # noqa: S311
        self.server = ApiServer(lambda: datetime.now(UTC))
        self.network = Network()
        self.network.add(_ADDRESS, self.kafka)
        self.context = make_context(self.server, KafkaAdmin)
        self.context.clock = lambda: datetime.now(UTC)
        self._reconciler = ReplayJobReconciler(self.context)
        self.put("MessagingCluster", "demo", {"external": {"bootstrapServers": [_ADDRESS]}})

    def create_topics(self, source: str, target: str, partitions: int) -> None:
        """Create a source with a record in each partition, and an empty target."""
        for name in (source, target):
            self.kafka.create_topic(name, partitions, {})
        for partition in range(partitions):
            self.kafka.produce(source, partition, b"record")

    def apply(self, name: str, spec: dict[str, Any]) -> Key:
        """Create a ReplayJob."""
        return self.put("ReplayJob", name, {"clusterRef": {"name": "demo"}, **spec})

    async def reconcile_until(self, key: Key, phase: str) -> dict[str, Any]:
        """Reconcile a ReplayJob until it has this phase; its status."""
        for _ in range(_MOST_LOOKS):
            if isinstance(result := (await self._reconciler.reconcile([key]))[key], Exception):
                raise result
            status: dict[str, Any] = self.server.peek(key.kind, key.namespace, key.name).get("status", {})
            if status.get("phase") == phase:
                return status
            await asyncio.sleep(0)
        raise RuntimeError(f"{key} isn't {phase}: {status.get('conditions')}")

    def put(self, kind: str, name: str, spec: dict[str, Any]) -> Key:
        """Create an object."""
        body = {"kind": kind, "metadata": {"namespace": "shop", "name": name}, "spec": spec}
        self.context.index.put(self.server.put(body))
        return Key(kind, "shop", name)


async def measure_stall(operator: ReplayOperator) -> float:
    """The longest step, in milliseconds, from a ReplayJob's creation to the start of its workers."""
    pairs = {f"source-{number}": f"target-{number}" for number in range(TOPICS)}
    for source, target in pairs.items():
        operator.create_topics(source, target, PARTITIONS)
    spec = {
        "source": {"topics": [{"topic": source} for source in pairs]},
        "target": {"topics": [{"source": source, "topic": target} for source, target in pairs.items()]},
    }
    await operator.reconcile_until(operator.apply("earlier", spec), "Running")
    key, timer = operator.apply("later", spec | _REPEAT), OperatorStepTimer()
    freeze_heap()  # the doubles' memory isn't the operator's
    with timer.measuring():
        await asyncio.sleep(0)
        status = await operator.reconcile_until(key, "Running")
        await asyncio.sleep(0)
    _require_warning(status, "ReplayJob shop/earlier")
    return round(timer.longest_seconds * 1000, 1)


async def measure_memory(operator: ReplayOperator) -> float:
    """The growth of the peak memory, in MB, by a Copy and a Rewind beside past replays of the same records."""
    operator.create_topics("source", "target", PAST_PARTITIONS)
    # An empty target would show that the past replays' copies are gone. A newer record would refuse for its order.
    operator.kafka.produce("target", 0, NewRecord(None, b"record", timestamp=operator.kafka.now_ms() - 3_600_000))
    copy = {"source": {"topic": "source"}, "target": {"topic": "target"}}
    await operator.reconcile_until(operator.apply("first", copy), "Running")
    first = LedgerEntry.from_json("", operator.kafka.topics[TOPIC].partitions[0].records()[-1].value.decode())
    states = (LedgerState.PLANNED, LedgerState.STARTED, LedgerState.COMPLETED)
    texts = {state.value: replace(first, state=state).to_json().encode() for state in states}
    for number in range(PAST_REPLAYS):
        for state, text in texts.items():
            operator.kafka.produce(TOPIC, 0, NewRecord(f"{state}:shop/past-{number}/v1/0".encode(), text))
    for batch in operator.kafka.topics[TOPIC].partitions[0].batches:
        batch.encode()  # the double keeps what it has encoded once
    operator.kafka.commit("billing", {("source", partition): 1 for partition in range(PAST_PARTITIONS)})
    freeze_heap()
    before = _read_memory("VmRSS")
    status = await operator.reconcile_until(operator.apply("copy", copy | _REPEAT), "Running")
    _require_warning(status, "more ReplayJobs")
    rewind = {"mode": "Rewind", "rewind": {"group": "billing", "to": {"at": "Earliest"}}}
    await operator.reconcile_until(operator.apply("rewind", rewind), "Completed")
    return round(_read_memory("VmHWM") - before, 1)


def _require_warning(status: dict[str, Any], words: str) -> None:
    if not any(words in warning for warning in status["plan"]["warnings"]):
        raise RuntimeError(f"the plan has overlooked the earlier replays: {status['plan']['warnings']}")


def _read_memory(field: str) -> float:
    (kilobytes,) = re.findall(rf"{field}:\s+(\d+)", Path("/proc/self/status").read_text())
    return int(kilobytes) * 1024 / 1e6


def run_alone(figure: Callable[[ReplayOperator], Awaitable[float]]) -> float:
    """Measure a figure in this process."""

    async def run() -> float:
        operator = ReplayOperator()
        with operator.network.installed():
            return await figure(operator)

    return asyncio.run(run())


def measure() -> dict[str, float]:
    """Measure both figures."""
    figures = {"plan_10000_stall_ms": measure_stall, "history_10000_extra_mb": measure_memory}
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn"), max_tasks_per_child=1) as pool:
        return {name: pool.submit(run_alone, figure).result() for name, figure in figures.items()}
