"""The pod failures that count towards a Job's backoff limit, with the real Job controller. The test is the kubelet."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from harness.integration.waiting import eventually
from harness.local_kubernetes.embedded import binaries, control_plane
from harness.simulation.jobs import find_action
from sluice.kube.client import Kube
from sluice.manifests.workers import WorkerObjects, worker_job


@pytest.fixture(scope="module")
def with_job_controller(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Kubeconfig of an API server of its own: the controller would create pods for other tests' Jobs."""
    folder = tmp_path_factory.mktemp("job-controller")
    program = binaries.kubernetes("kube-controller-manager") / "kube-controller-manager"
    with control_plane.start(folder) as running, (folder / "controller.log").open("w") as log:
        options = [f"--kubeconfig={running.kubeconfig}", "--controllers=job", "--leader-elect=false", "--secure-port=0"]
        with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", program, *options], stdout=log, stderr=log) as process:
            yield running.kubeconfig
            process.kill()


def make_failed_status(codes: dict[str, int]) -> dict[str, Any]:
    """Status of a pod whose containers have these exit codes; ``init`` is an init container."""
    statuses = [{"name": name, "state": {"terminated": {"exitCode": code}}} for name, code in codes.items()]
    return {
        "phase": "Failed",
        "conditions": [{"type": "Initialized", "status": str("init" not in codes)}],
        "initContainerStatuses" if "init" in codes else "containerStatuses": statuses,
    }


@pytest.mark.parametrize(
    ("codes", "action"),
    [
        ({"worker": 0, "proxy": 2}, "Ignore"),
        ({"worker": 17, "proxy": 137}, "Ignore"),
        ({"worker": 137, "proxy": 17}, "Count"),
        ({"worker": 12, "proxy": 0}, "FailJob"),
        ({"init": 2}, "Count"),
    ],
)
async def test_only_failures_of_the_worker_or_of_its_start_count_towards_the_backoff_limit(
    with_job_controller: Path, codes: dict[str, int], action: str
) -> None:
    name = "-".join(f"{container}{code}" for container, code in codes.items())
    owner = {"apiVersion": "sluice.dev/v1alpha1", "kind": "ReplayJob", "name": name, "uid": "0a1b2c3d-0000"}
    job = worker_job(
        WorkerObjects(kind="ReplayJob", noun="replay", name=name, namespace="default", uid=owner["uid"], owner=owner),
        "image",
        1,
        0,
    )
    pod_spec, status = job["spec"]["template"]["spec"], make_failed_status(codes)
    pod_spec["containers"].insert(0, {"name": "proxy", "image": "mesh"})
    pod_spec["initContainers"] = [{"name": "init", "image": "mesh"}]
    kube = await Kube.connect(kubeconfig=str(with_job_controller))
    selector = {"batch.kubernetes.io/job-name": job["metadata"]["name"]}

    async def read_action() -> str | None:
        # The controller removes a pod's finalizer after it has noted the failure in the Job.
        is_counted = any(
            not one["metadata"].get("finalizers") for one in await kube.list("v1", "Pod", "default", selector)
        )
        (found,) = await kube.list("batch/v1", "Job", "default", {"sluice.dev/replayjob": name})
        reasons = {one["reason"] for one in found["status"].get("conditions", ())}
        if reasons:
            return "FailJob" if "PodFailurePolicy" in reasons else "Count"
        has_failed = found["status"].get("failed") or found["status"].get("uncountedTerminatedPods")
        return "Ignore" if is_counted and not has_failed else None

    try:
        await kube.create(job)
        (pod,) = await eventually(lambda: kube.list("v1", "Pod", "default", selector))
        await kube.patch("v1", "Pod", "default", pod["metadata"]["name"], {"status": status}, subresource="status")
        assert await eventually(read_action) == action
    finally:
        await kube.close()
    assert find_action(job["spec"]["podFailurePolicy"]["rules"], {"status": status}, codes) == action, "the double"
