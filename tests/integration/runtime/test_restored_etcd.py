"""etcd is restored from a backup: the API server goes back in time, and its versions with it."""

import shutil
from pathlib import Path
from typing import Any

from harness.integration.served_crds import serve_crds
from harness.local_kubernetes.embedded import control_plane
from sluice.api.base import API_VERSION
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.loop import ReconcileLoop
from sluice.engine.runtime.resync import Resync
from sluice.engine.runtime.settings import Settings
from sluice.kube.client import Kube

SPEC = {"clusterRef": {"name": "demo"}}


def topic(partitions: int) -> dict[str, Any]:
    metadata = {"name": "orders", "namespace": "default"}
    return {
        "apiVersion": API_VERSION,
        "kind": "Topic",
        "metadata": metadata,
        "spec": {**SPEC, "partitions": partitions},
    }


async def test_the_operator_detects_that_etcd_was_restored_from_a_backup(tmp_path: Path) -> None:
    index, restored = Index(), []
    workers = ReconcileLoop(concurrency=1, queue_limit=Settings(namespace="a", identity="b").queue_limit)

    async def compare(kubeconfig: Path, partitions: int) -> None:
        kube = await Kube.connect(kubeconfig=str(kubeconfig))
        try:
            await serve_crds(kube)
            await kube.apply(topic(partitions))
            resync = Resync(kube, index, workers, namespaces=(), interval=1.0, on_restored=lambda: restored.append(1))
            await resync.compare_now()
        finally:
            await kube.close()

    folder, backup = tmp_path / "control-plane", tmp_path / "backup"
    with control_plane.start(folder) as running:
        await compare(running.kubeconfig, 1)
    shutil.copytree(folder / "etcd", backup)
    with control_plane.start(folder) as running:
        for partitions in range(2, 12):
            await compare(running.kubeconfig, partitions)
    assert restored == [], "a restart of the API server alone takes nothing back"
    shutil.rmtree(folder / "etcd")
    shutil.copytree(backup, folder / "etcd")
    with control_plane.start(folder) as running:
        await compare(running.kubeconfig, 2)
    assert restored
