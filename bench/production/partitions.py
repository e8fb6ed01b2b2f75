"""The operator's memory and CPU time while it drains one of 30 brokers that have 100,000 partitions.

The cluster has three racks, and 5,000 topics with 20 partitions and three replicas each. Partitions contain up to 2
MiB, disks are half full, and each move takes 1 to 8 seconds. The previous release and the current code take turns, each
time on new servers. CPU figures are medians, and the memory and the longest step are those of the current code's worst
run.

The operator runs as a separate process with a real API server. Its probe is running, and its metrics are scraped every
15 seconds. Pods are simulated, and no webhook is registered. Kafka is a stand-in in another process, which serves the
simulation's Kafka double over sockets without TLS.

A run watches the operator for at least 240 seconds and at least three reconciliations. Each reconciliation also checks
all partitions for the PodDisruptionBudget, because moving replicas aren't in sync. The CPU time of a reconciliation
includes everything that the operator's process does in the meantime, so those during which the operator also reconciled
Topics don't count for the median.
"""

import argparse
import asyncio
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

from bench.earlier_release import CURRENT, ROUNDS, compare_with_release, select_code
from bench.objects.clients import side_by_side
from bench.objects.stage import OperatorProcess
from bench.production import large_kafka, timed_operator
from bench.production.results import PartResult
from harness.integration.played_nodes import PlayedNodes
from harness.integration.served_crds import serve_crds
from harness.integration.world import create_namespace
from harness.local_kubernetes.embedded import control_plane
from harness.processes.lifecycle import free_port
from sluice.api.base import API_VERSION
from sluice.kube.client import Kube
from sluice.manifests import labels
from sluice.manifests.metadata import metadata, secret
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.kafka_types import format_kafka_id
from sluice.versions import DEFAULT_KAFKA_VERSION

NAMESPACE: Final = "bench"
CLUSTER: Final = "demo"
SECONDS: Final = 240
"""Long enough for a sample of the partitions' traffic, which the operator takes every 200 seconds at this size."""
TOPIC_OBJECTS: Final = 500
SCRAPE_SECONDS: Final = 15
_LEAST_RECONCILIATIONS: Final = 3
_PATIENCE_SECONDS: Final = 900


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    """Flags that shorten a trial."""
    parser.add_argument(
        "--drain-seconds", type=int, default=SECONDS, help="duration of the measurement while the broker is drained"
    )
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="number of runs of the release and of this code")
    parser.add_argument(
        "--topic-objects", type=int, default=TOPIC_OBJECTS, help="number of topics that have a Topic object"
    )


def measure(options: argparse.Namespace) -> PartResult:
    """Drain a broker with the release and with the current code in turns."""
    details: list[dict[str, Any]] = []

    def run_drain(code: str) -> dict[str, float]:
        measured = _measure_drain(code, options)
        details.append({"code": code, **measured})
        alone = measured["reconciliations_cpu_s"] or [0]
        return {
            **{name: measured[name] for name in ("peak_mb", "cpu_s", "longest_step_ms")},
            # The reconciliation that samples the traffic takes longest, and may be in either list.
            "highest_look_s": max([*alone, *measured["beside_topics_cpu_s"]]),
            "median_look_s": round(statistics.median(alone), 2),
        }

    comparison = compare_with_release(run_drain, options.rounds)
    shortfalls = []
    for measured in details:
        if (count := len(measured["reconciliations_cpu_s"])) < _LEAST_RECONCILIATIONS:
            shortfalls.append(f"only {count} reconciliations of the cluster were measured with {measured['code']}")
        if not measured["partitions_moved"]:
            shortfalls.append(f"the drain has moved no partition with {measured['code']}")
    figures = {
        "rss_mb_100000": max(run["peak_mb"] for run in comparison.runs[CURRENT]),
        "rss_100000_vs_release": comparison.ratio("peak_mb"),
        "cpu_100000_vs_release": comparison.ratio("cpu_s"),
        "roll_look_100000_vs_release": comparison.ratio("highest_look_s"),
        "roll_look_s_100000": comparison.median("highest_look_s"),
        "median_look_s_100000": comparison.median("median_look_s"),
        "longest_step_ms_100000": max(run["longest_step_ms"] for run in comparison.runs[CURRENT]),
    }
    is_trial = options.drain_seconds < SECONDS or options.topic_objects < TOPIC_OBJECTS or options.rounds < ROUNDS
    return PartResult(figures, {**comparison.as_json(), "details": details}, shortfalls, is_trial)


def _measure_drain(code: str, options: argparse.Namespace) -> dict[str, Any]:
    """Start the servers and the operator, remove a broker from the spec, and watch the operator."""
    with tempfile.TemporaryDirectory(prefix="sluice-partitions-") as name:
        folder = Path(name)
        with _start_kafka() as (address, count_moved), control_plane.start(folder / "control-plane") as servers:
            run = _Drain(code, folder, servers.kubeconfig, address, count_moved)
            try:
                return asyncio.run(run.measure(options.topic_objects, options.drain_seconds))
            except BaseException:
                print(run.log.read_text()[-5000:] if run.log.exists() else "", file=sys.stderr)
                raise


class _Drain:
    """One run, from an empty API server to the middle of the drain."""

    def __init__(self, code: str, folder: Path, kubeconfig: Path, kafka: str, count_moved: Callable[[], int]) -> None:
        self._code = code
        self.log = folder / "operator.log"
        self._times = folder / "times.jsonl"
        self._kubeconfig = kubeconfig
        self._kafka = kafka
        self._count_moved = count_moved

    async def measure(self, topic_objects: int, seconds: int) -> dict[str, Any]:
        kube = await Kube.connect(kubeconfig=str(self._kubeconfig), field_manager="bench")
        try:
            await serve_crds(kube)
            await create_namespace(kube, NAMESPACE)
            await kube.create(_identity())
            await kube.apply(_cluster(without=0))
            with self._start_operator() as operator:
                await _start_cluster(kube)
                without_objects = operator.peak_mb
                await side_by_side(partial(kube.create, _topic(name)) for name in large_kafka.TOPICS[:topic_objects])
                await _wait_until(lambda: _has_ready_topics(operator, topic_objects), "the Topics are ready")
                before, began, cpu_before = operator.peak_mb, time.time(), operator.cpu_seconds
                await kube.apply(_cluster(without=1))
                # A busy machine takes longer for as many reconciliations.
                while time.time() < began + seconds or (
                    len(self._read_cpu_seconds(began, beside_topics=False)) < _LEAST_RECONCILIATIONS
                    and time.time() < began + _PATIENCE_SECONDS
                ):
                    await asyncio.sleep(SCRAPE_SECONDS)
                    scraped = await operator.metrics(None)
                peak, watched = operator.peak_mb, time.time() - began
                cpu_seconds = operator.cpu_seconds - cpu_before
                longest_step = await operator.longest_stall()
        finally:
            await kube.close()
        return {
            "topic_objects": topic_objects,
            "seconds": round(watched),
            "peak_without_objects_mb": round(without_objects),
            "peak_before_drain_mb": round(before),
            "peak_mb": round(peak),
            "cpu_s": round(cpu_seconds, 1),
            "longest_step_ms": round(1000 * longest_step),
            "reconciliations_cpu_s": self._read_cpu_seconds(began, beside_topics=False),
            "beside_topics_cpu_s": self._read_cpu_seconds(began, beside_topics=True),
            "partitions_moved": self._count_moved(),
            "scrape_bytes": len(scraped),
        }

    def _read_cpu_seconds(self, since: float, *, beside_topics: bool) -> list[float]:
        """CPU time of the cluster's reconciliations during which Topics were reconciled too, or of the others."""
        lines = map(json.loads, self._times.read_text().splitlines())
        return [
            round(one["cpu_s"], 2) for one in lines if one["began"] > since and one["beside_topics"] == beside_topics
        ]

    @contextmanager
    def _start_operator(self) -> Iterator[OperatorProcess]:
        port = free_port()
        environment = os.environ | {
            **select_code(self._code),
            "KUBECONFIG": str(self._kubeconfig),
            "SLUICE_NAMESPACE": NAMESPACE,
            "SLUICE_POD_NAME": "operator",
            "SLUICE_METRICS_PORT": str(port),
            "SLUICE_WEBHOOK_PORT": str(free_port()),
            timed_operator.KAFKA: self._kafka,
            timed_operator.TIMES: str(self._times),
        }
        command = [sys.executable, "-m", timed_operator.__name__]
        with self.log.open("ab") as log, subprocess.Popen(command, env=environment, stdout=log, stderr=log) as process:
            try:
                yield OperatorProcess(process, port)
            finally:
                process.terminate()


@contextmanager
def _start_kafka() -> Iterator[tuple[str, Callable[[], int]]]:
    """The stand-in's address, and a function that asks it how many moves have ended."""
    command = [sys.executable, "-m", large_kafka.__name__]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        questions, answers = process.stdin, process.stdout
        assert questions is not None
        assert answers is not None

        def count_moved() -> int:
            print(file=questions, flush=True)
            return int(answers.readline())

        try:
            if not (address := answers.readline().strip()):
                raise RuntimeError("the stand-in for Kafka has ended")
            yield address, count_moved
        finally:
            process.kill()


async def _start_cluster(kube: Kube) -> None:
    nodes = PlayedNodes(kube, NAMESPACE, lambda: datetime.now(UTC), lambda: None)

    async def is_ready() -> bool:
        await nodes.play_kubelet()
        body = await kube.get(API_VERSION, "MessagingCluster", NAMESPACE, CLUSTER) or {}
        conditions = body.get("status", {}).get("conditions", ())
        return any((one["type"], one["status"]) == ("Ready", "True") for one in conditions)

    await _wait_until(is_ready, "the cluster is ready")


async def _has_ready_topics(operator: OperatorProcess, count: int) -> bool:
    lines = (await operator.metrics("sluice_object_ready")).splitlines()
    return sum('kind="Topic"' in line and line.endswith(" 1.0") for line in lines) >= count


async def _wait_until(condition: Callable[[], Awaitable[bool]], what: str) -> None:
    latest = time.monotonic() + _PATIENCE_SECONDS
    while not await condition():
        if time.monotonic() > latest:
            raise TimeoutError(f"timed out waiting until {what}")
        await asyncio.sleep(3)


def _identity() -> dict[str, Any]:
    """The Secret that makes the stand-in's cluster and node ids those of the MessagingCluster."""
    identity = ClusterIdentity(
        cluster_id=large_kafka.CLUSTER_ID,
        pools={"controllers": 0, **{rack: brokers[0] for rack, brokers in large_kafka.RACKS.items()}},
        directories={node: format_kafka_id(directory) for node, directory in large_kafka.CONTROLLERS.items()},
        initial_controllers="",
        format_version=DEFAULT_KAFKA_VERSION,
        version=DEFAULT_KAFKA_VERSION,
        bootstrapped=True,
    )
    return secret(metadata(f"{CLUSTER}-identity", NAMESPACE, labels.cluster_labels(CLUSTER)), identity.data())


def _cluster(*, without: int) -> dict[str, Any]:
    """The MessagingCluster, whose pool in the last rack lacks so many brokers."""
    sizes = {rack: len(brokers) for rack, brokers in large_kafka.RACKS.items()}
    sizes[max(sizes)] -= without
    pools = [{"name": "controllers", "roles": ["controller"], "replicas": len(large_kafka.CONTROLLERS)}]
    pools += [{"name": rack, "roles": ["broker"], "replicas": size, "rack": rack} for rack, size in sizes.items()]
    return _manifest(
        "MessagingCluster", CLUSTER, {"nodePools": [pool | {"storage": {"size": "20Gi"}} for pool in pools]}
    )


def _topic(name: str) -> dict[str, Any]:
    return _manifest(
        "Topic", name, {"clusterRef": {"name": CLUSTER}, "partitions": large_kafka.PARTITIONS, "replicas": 3}
    )


def _manifest(kind: str, name: str, spec: Mapping[str, Any]) -> dict[str, Any]:
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec}
