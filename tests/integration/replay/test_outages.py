"""ReplayJobs during outages of Kafka and Kubernetes nodes, and with unusual names, on real servers."""

import asyncio
import subprocess
from collections import Counter
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from harness.integration.replay import Replay, arrived, fill, smaller, until_moved
from harness.integration.replay_world import apply, job_of, pod, reach_phase, started, topics
from harness.integration.world import World, open_world
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.simulation.jobs import find_action
from harness.waiting import wait_until
from sluice.worker.errors import ExitCode
from sluice.worker.pace.rate import Rates

WORKERS = 8


class PlayedJob:
    """Starts workers again as Kubernetes does by the rules of a Job, but without its pauses."""

    def __init__(self, spec: Mapping[str, Any], replay: Replay) -> None:
        self._spec = spec
        self._replay = replay
        self._failures = 0
        self._pods = {index: replay.start(index) for index in range(spec["completions"])}
        self.ended: Counter[int] = Counter()
        """How often workers ended with each exit code."""

    def restart_ended(self) -> bool:
        """Whether all are done; start those again that may be."""
        for index, worker in list(self._pods.items()):
            if worker.poll() is None:
                continue
            worker.communicate()
            self.ended[worker.returncode] += 1
            if worker.returncode == 0:
                del self._pods[index]
                continue
            self._failures += self._counts(worker)
            assert self._failures <= self._spec["backoffLimit"], "Kubernetes would have given up"
            self._pods[index] = self._replay.start(index)
        return not self._pods

    def _counts(self, worker: subprocess.Popen[str]) -> bool:
        action = find_action(self._spec["podFailurePolicy"]["rules"], {"status": {}}, {"worker": worker.returncode})
        assert action != "FailJob", worker.returncode
        return action == "Count"

    def kill(self) -> None:
        """End them all."""
        for worker in self._pods.values():
            worker.kill()
            worker.communicate()


async def test_eight_workers_recover_from_a_kafka_outage_that_is_longer_than_their_timeout(
    kubeconfig: Path, tmp_path: Path
) -> None:
    with start_cluster(tmp_path / "cluster") as kafka:
        async with open_world(kubeconfig, kafka) as here:
            source, target = await topics(here, WORKERS)
            await asyncio.to_thread(fill, kafka, source, 16_000, WORKERS)
            key = await apply(here, source, target, parallelism=WORKERS, backoffLimit=0)
            await started(here, key)
            _, job = await job_of(here, key)
            assert job is not None
            replay = await pod(here, key, tmp_path / "pod", kafka)
            smaller(replay, stall_seconds=2)
            replay.limit(Rates(records=1_000))
            workers = PlayedJob(job["spec"], replay)
            try:
                await asyncio.to_thread(until_moved, replay, 0)
                kafka.kill(0)

                def all_gave_up() -> bool:
                    workers.restart_ended()
                    return workers.ended[ExitCode.UNREACHABLE] >= WORKERS

                await asyncio.to_thread(wait_until, all_gave_up, "as many workers that gave up as there are")
                await asyncio.to_thread(kafka.start, 0)
                replay.limit(Rates())
                await asyncio.to_thread(wait_until, workers.restart_ended, "the end of all workers")
            finally:
                workers.kill()
            await reach_phase(here, key, "Completed")
            await asyncio.to_thread(arrived, kafka, source, target, "Kafka was away for longer than workers wait")


async def test_a_worker_on_a_failed_kubernetes_node_is_replaced(outside: World, kafka: KafkaCluster) -> None:
    source, target = await topics(outside, 1)
    await asyncio.to_thread(fill, kafka, source, 10)
    key = await apply(outside, source, target)
    await started(outside, key)
    name, _ = await job_of(outside, key)
    kube, space = outside.kube, outside.namespace
    held = "sluice.dev/test"  # as the Job controller's finalizer: it goes when the pod has ended
    meta = {"name": "lost", "namespace": space, "labels": {"batch.kubernetes.io/job-name": name}, "finalizers": [held]}
    spec = {
        "containers": [{"name": "worker", "image": "none"}],
        "automountServiceAccountToken": False,
        "nodeName": "machine-7",
    }
    await kube.create({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec})
    await kube.patch("v1", "Pod", space, "lost", {"status": {"phase": "Running"}}, subresource="status")
    await kube.delete("v1", "Pod", space, "lost")
    outside.now = datetime.now(UTC) + timedelta(seconds=20)  # the API server dates the deletion by the real clock
    await outside.settle(key)
    lost = await kube.get("v1", "Pod", space, "lost")
    assert lost is not None
    assert lost["status"]["phase"] == "Running", "it has time to commit"
    outside.now += timedelta(seconds=100)
    await outside.settle(key)
    lost = await kube.get("v1", "Pod", space, "lost")
    assert lost is not None
    assert lost["status"]["phase"] == "Failed"
    assert ("DisruptionTarget", "True") in {(c["type"], c["status"]) for c in lost["status"]["conditions"]}
    await kube.patch("v1", "Pod", space, "lost", {"metadata": {"finalizers": None}})
    assert await kube.get("v1", "Pod", space, "lost") is None


@pytest.mark.parametrize("name", ["six.hours.v2", "a." * 126 + "b"], ids=["dots", "longest"])
async def test_workers_are_created_for_a_replay_with_any_valid_name(
    outside: World, kafka: KafkaCluster, name: str
) -> None:
    source, target = await topics(outside, 12)
    await asyncio.to_thread(fill, kafka, source, 120, 12)
    key = await apply(outside, source, target, name, parallelism=12)
    for _ in range(3):
        await outside.settle(key)
    (job,) = await outside.kube.list("batch/v1", "Job", outside.namespace)
    assert job["spec"]["completions"] == 12
    assert job["metadata"]["ownerReferences"][0]["name"] == name
