"""An operator of some namespaces, with only the chart's permissions, of which one is deleted and comes back."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from kubernetes import client, config

from harness.chart.helm import Helm, HelmError
from harness.integration.release import Release, as_service_account
from harness.integration.replica import Replica, running_replica
from harness.integration.waiting import eventually
from harness.integration.world import World, create_namespace
from harness.local_kubernetes.embedded import binaries
from harness.waiting import PATIENCE
from sluice.api.base import API_VERSION, GROUP, VERSION
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.resync import Resync
from sluice.kube.client import Kube
from sluice.kube.remove_finalizers import remove_finalizers


@dataclass
class WatchingRelease:
    """A release that watches two namespaces, ``stays`` and ``goes``."""

    api: client.ApiClient
    kube: Kube
    release: Release
    stays: str
    goes: str
    kubeconfig: Path
    folder: Path

    @property
    def namespaces(self) -> list[str]:
        return [self.stays, self.goes]

    def account(self, name: str) -> Path:
        """Kubeconfig of a ServiceAccount of the release."""
        return as_service_account(self.api, self.kubeconfig, self.release.namespace, name, self.folder)

    def operator(self) -> AbstractContextManager[Replica]:
        """A replica with the permissions and the settings of the chart's pod."""
        name = f"{self.release.name}-sluice"
        return running_replica(
            self.account(name),
            self.release.namespace,
            self.folder,
            SLUICE_WATCH_NAMESPACES=",".join(self.namespaces),
            SLUICE_LEASE=f"{name}-operator",
            SLUICE_SERVICE=f"{name}-webhook",
            SLUICE_WEBHOOK_CONFIGURATION=self.release.cluster_name,
        )

    async def topic(self, namespace: str, name: str, **meta: Any) -> None:
        """Apply a Topic."""
        meta = {"namespace": namespace, "name": name, **meta}
        spec = {"clusterRef": {"name": "demo"}}
        await self.kube.apply({"apiVersion": API_VERSION, "kind": "Topic", "metadata": meta, "spec": spec})

    async def finalizers(self, namespace: str, name: str) -> list[str]:
        """What a Topic is held by."""
        body = await self.kube.get(API_VERSION, "Topic", namespace, name)
        assert body is not None
        found: list[str] = body["metadata"].get("finalizers", [])
        return found

    async def wait_until_reconciled(self, namespace: str, name: str) -> None:
        """Until the operator has made what this Topic wants."""

        async def made() -> Any:
            return await self.kube.get("v1", "ConfigMap", namespace, name)

        await eventually(made, f"{namespace}/{name} is looked after", seconds=60)

    async def delete_namespace(self) -> None:
        """Delete ``goes`` with everything in it, as a controller would, which doesn't run here."""
        rbac = client.RbacAuthorizationV1Api(self.api)
        core = client.CoreV1Api(self.api)
        rbac.delete_namespaced_role(self.release.cluster_name, self.goes)
        rbac.delete_namespaced_role_binding(self.release.cluster_name, self.goes)
        client.CustomObjectsApi(self.api).delete_collection_namespaced_custom_object(
            GROUP, VERSION, self.goes, "topics"
        )
        await remove_finalizers(self.kube, (self.goes,))
        core.delete_collection_namespaced_config_map(self.goes)
        core.delete_namespace(self.goes)
        core.replace_namespace_finalize(self.goes, {"metadata": {"name": self.goes}, "spec": {"finalizers": []}})
        assert await self.kube.get("v1", "Namespace", None, self.goes) is None

    async def run_job(self, name: str) -> None:
        """Do what a Job of the chart does, with its permissions and settings, as a kubelet and a controller would."""
        batch = client.BatchV1Api(self.api)

        async def there() -> Any:
            return await self.kube.get("batch/v1", "Job", self.release.namespace, name)

        pod = (await eventually(there, f"Job {name} is made", seconds=60))["spec"]["template"]["spec"]
        [container] = pod["containers"]
        environment = os.environ | {entry["name"]: entry["value"] for entry in container["env"]}
        environment["KUBECONFIG"] = str(self.account(pod["serviceAccountName"]))
        command = [sys.executable, *container["command"][1:]]
        process = await asyncio.create_subprocess_exec(*command, env=environment)
        assert await process.wait() == 0
        assert (await there())["spec"]["completions"] == 0, "it completes though a sidecar keeps its pod running"
        now = datetime.now(UTC).isoformat()
        conditions = [
            {"type": kind, "status": "True", "lastTransitionTime": now} for kind in ("SuccessCriteriaMet", "Complete")
        ]
        status = {"startTime": now, "completionTime": now, "conditions": conditions}
        batch.patch_namespaced_job_status(name, self.release.namespace, {"status": status})

    async def answers_admission(self, replica: Replica) -> bool:
        """Whether a replica answers what the API server asks of a webhook."""
        metadata = {"name": "asked", "namespace": self.stays, "uid": "u", "creationTimestamp": "2099-01-01T00:00:00Z"}
        spec = {"clusterRef": {"name": "demo"}}
        request = {
            "uid": "r",
            "operation": "CREATE",
            "userInfo": {"username": "jane", "groups": []},
            "resource": {"group": GROUP, "version": VERSION, "resource": "topics"},
            "namespace": self.stays,
            "name": "asked",
            "object": {"apiVersion": API_VERSION, "kind": "Topic", "metadata": metadata, "spec": spec},
            "oldObject": None,
            "dryRun": False,
        }
        envelope = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}
        url = f"https://127.0.0.1:{replica.webhook_port}/validate-topics"
        async with aiohttp.ClientSession() as session, session.post(url, json=envelope, ssl=False) as answer:
            return bool((await answer.json())["response"]["allowed"])


@pytest.fixture
async def watching(world: World, tmp_path: Path) -> AsyncIterator[WatchingRelease]:
    """A release in the world's namespace; the CRDs are there already, hence the ownership."""
    kube, kubeconfig, own = world.as_user, world.kubeconfig, world.namespace
    stays, goes = [await create_namespace(kube, f"{own}-{what}") for what in ("stays", "goes")]
    with config.new_client_from_config(str(kubeconfig)) as api:
        release = Release(Helm(binaries.helm(), tmp_path), kubeconfig, own)
        release.install({"watchNamespaces": [stays, goes]}, "--take-ownership")
        yield WatchingRelease(api, kube, release, stays, goes, kubeconfig, tmp_path)
        try:
            release.uninstall()
        except HelmError as error:
            if "not found" not in str(error):  # the test has uninstalled it
                raise


async def test_deleting_and_recreating_a_watched_namespace_does_not_affect_the_other_namespaces(
    watching: WatchingRelease,
) -> None:
    both = watching.namespaces
    with watching.operator() as replica:
        for namespace in both:
            await watching.topic(namespace, "before")
            await watching.wait_until_reconciled(namespace, "before")
        await watching.delete_namespace()
        await watching.topic(watching.stays, "after")
        await watching.wait_until_reconciled(watching.stays, "after")

    with watching.operator() as replica:
        await eventually(replica.ready, "it is ready without the one that is gone", seconds=60)
        await watching.topic(watching.stays, "later")
        await watching.wait_until_reconciled(watching.stays, "later")
        assert await watching.answers_admission(replica)
        assert await replica.metric("sluice_namespaces_left_out", namespace=watching.goes) == 1
        assert await replica.metric("sluice_namespaces_left_out") == 1

        meta = {"metadata": {"name": watching.goes}}
        await watching.kube.create({"apiVersion": "v1", "kind": "Namespace", **meta})
        await watching.topic(watching.goes, "again")
        assert replica.process.poll() is None, "without its Role it can do nothing there"
        watching.release.upgrade({"watchNamespaces": both})
        assert replica.process.wait(60) == 0, "it ends, so that Kubernetes starts it anew"

    with watching.operator() as replica:
        await watching.wait_until_reconciled(watching.goes, "again")
        assert await replica.metric("sluice_namespaces_left_out") == 0


async def test_the_resync_drops_the_objects_of_a_deleted_namespace_and_continues_with_the_others(
    watching: WatchingRelease,
) -> None:
    operator = await Kube.connect(kubeconfig=str(watching.account(f"{watching.release.name}-sluice")))
    index, workers = Index(), ReconcileLoop(concurrency=1, queue_limit=10)
    absent: list[list[str]] = []
    namespaces = watching.namespaces
    resync = Resync(
        operator, index, workers, namespaces=namespaces, interval=600, on_absent=lambda a: absent.append([*a])
    )
    try:
        for namespace in namespaces:
            await watching.topic(namespace, "before")
        await resync.compare_now()
        await watching.delete_namespace()
        await watching.topic(watching.stays, "after")
        assert await resync.compare_now() == 1
        assert sorted(key.name for key in index.keys("Topic")) == ["after", "before"]
        assert absent == [[], [watching.goes]]
    finally:
        await operator.close()


async def test_uninstalling_removes_finalizers_in_the_remaining_watched_namespaces(watching: WatchingRelease) -> None:
    elsewhere = watching.release.namespace
    for namespace in (watching.stays, elsewhere):
        await watching.topic(namespace, "held", finalizers=["sluice.dev/topic"])
    await watching.delete_namespace()
    uninstalled = asyncio.create_task(asyncio.to_thread(watching.release.uninstall, f"--timeout={PATIENCE:g}s"))
    await watching.run_job(f"{watching.release.name}-sluice-uninstall")
    await uninstalled
    assert await watching.finalizers(watching.stays, "held") == []
    assert await watching.finalizers(elsewhere, "held") == ["sluice.dev/topic"], "only those of the list are let go"
    rbac = client.RbacAuthorizationV1Api(watching.api)
    left = rbac.list_cluster_role(label_selector="app.kubernetes.io/component=uninstall").items
    assert [role.metadata.name for role in left if role.metadata.name.startswith(elsewhere)] == []


async def test_finalizers_in_a_namespace_that_is_no_longer_watched_can_be_removed_manually(
    watching: WatchingRelease,
) -> None:
    await watching.topic(watching.goes, "held", finalizers=["sluice.dev/topic", "example.org/other"])
    watching.release.upgrade({"watchNamespaces": [watching.stays]})
    command = [str(Path(sys.executable).parent / "sluice"), "let-go", watching.goes]
    environment = os.environ | {"KUBECONFIG": str(watching.kubeconfig)}
    process = await asyncio.create_subprocess_exec(*command, env=environment, stdout=asyncio.subprocess.PIPE)
    said, _ = await process.communicate()
    assert (process.returncode, said.decode()) == (0, f"{watching.goes}: finalizers removed from 1 object\n")
    assert await watching.finalizers(watching.goes, "held") == ["example.org/other"]
