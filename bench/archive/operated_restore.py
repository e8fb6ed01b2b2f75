"""A restore by the operator's reconciler, with a real API server. This module starts the worker, as a kubelet would.

One worker restores into an external cluster without TLS. It runs the Job's command with the Job's volumes.
"""

import asyncio
import time
import uuid
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import ExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from bench.archive.programs import SLUICE, MeasuredProgram, ProgramCost
from bench.archive.scene import ROOT_KEY, ArchiveServers
from bench.common import until
from bench.earlier_release import CURRENT, make_environment
from harness.integration.replay import write_secret
from harness.integration.served_crds import serve_crds
from harness.integration.world import World, create_namespace
from harness.local_kubernetes.embedded import control_plane
from harness.simulation.bucket import make_root_key
from sluice.archive.store.interface import BucketAddress
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal import audit
from sluice.kube.client import Kube
from sluice.manifests.names import RECORD_TOPIC

_PATIENCE_SECONDS: Final = 3600.0
_LOOK_SECONDS: Final = 0.05


@dataclass(frozen=True)
class OperatedRestore:
    """``seconds`` are from the worker's start until the status says ``Completed``, and ``worker`` is its own cost."""

    seconds: float
    records: int
    worker: ProgramCost


@contextmanager
def start_api_server(servers: ArchiveServers) -> Iterator[Path]:
    """An API server with its etcd. Yields the kubeconfig."""
    folder = servers.make_pod_folder() / "control-plane"
    folder.mkdir()
    with control_plane.start(folder) as running:
        yield running.kubeconfig


@asynccontextmanager
async def restore_by_operator(
    servers: ArchiveServers, kubeconfig: Path, bucket: BucketAddress, topics: list[str], worker_code: str = CURRENT
) -> AsyncIterator[OperatedRestore]:
    """Restore an archive's newest point into the broker. Its ``topics`` stay until the block ends.

    The reconciler is always the current one, and the worker runs ``worker_code``.
    """
    async with World(kubeconfig, f"restore-{uuid.uuid4().hex[:8]}", servers.plain.bootstrap, connects=True) as world:
        await serve_crds(world.as_user)
        await create_namespace(world.as_user, world.namespace)
        yield await _restore(world, servers, bucket, worker_code)
    async with servers.connect() as admin:
        names = [*topics, RECORD_TOPIC, audit.TOPIC]

        async def are_deleted() -> bool:
            return not await admin.describe_topics(names)

        await admin.delete_topics(names)
        await until(are_deleted)


async def _restore(world: World, servers: ArchiveServers, bucket: BucketAddress, worker_code: str) -> OperatedRestore:
    await world.make_secret("bucket", bucket.credentials)
    await world.make_secret("root", {"key": ROOT_KEY})
    storage = {"url": bucket.url, "endpoint": bucket.endpoint, "region": bucket.region, "secretName": "bucket"}
    encryption = {"secretName": "root", "confirmedCopy": make_root_key().name}
    archive = {"topics": {"all": True}, "storage": storage, "encryption": encryption, "keep": "400d"}
    await world.apply("Archive", "main", archive)
    cluster = {"external": {"bootstrapServers": [servers.plain.bootstrap]}, "probe": {"enabled": False}}
    await world.apply("MessagingCluster", world.cluster.name, cluster | {"restoreFrom": {"archive": {"name": "main"}}})
    worker: MeasuredProgram | None = None
    ended_at: float | None = None
    with ExitStack() as stack:
        async with asyncio.timeout(_PATIENCE_SECONDS):
            while True:
                world.now = datetime.now(UTC)
                outcome = (await world.reconcile(world.cluster))[world.cluster]
                status = (await world.status(world.cluster)).get("restore", {})
                if worker is not None and status.get("phase") == "Completed":
                    seconds = round(time.monotonic() - worker.started, 3)
                    return OperatedRestore(seconds, status["records"], await worker.finish(done_at=ended_at))
                if not isinstance(outcome, Outcome) or (await world.condition(world.cluster))[1] == "RestoreBlocked":
                    raise RuntimeError(f"the restore has failed: {outcome!r}, {status}")
                if worker is None and (jobs := await world.list("Job", "batch/v1")):
                    pod = await start_pod(
                        world.as_user, jobs[0], servers.make_pod_folder(), "--shard=0", code=worker_code
                    )
                    worker = stack.enter_context(pod)
                due = time.monotonic() + (outcome.requeue_after or 0)
                while time.monotonic() < due:
                    if worker is not None and (code := worker.poll()) is not None:
                        if code:
                            raise RuntimeError(worker.explain_exit())
                        if ended_at is None:  # the operator watches its Jobs, so a worker's end wakes it
                            ended_at = time.monotonic()
                            break
                    await asyncio.sleep(_LOOK_SECONDS)


async def start_pod(
    kube: Kube, job: Mapping[str, Any], folder: Path, *options: str, code: str = CURRENT
) -> MeasuredProgram:
    """Write the volumes of a Job's pod into ``folder``, and start its command on them."""
    namespace = job["metadata"]["namespace"]
    pod = job["spec"]["template"]["spec"]
    volumes, (container,) = {volume["name"]: volume for volume in pod["volumes"]}, pod["containers"]
    for mount in container["volumeMounts"]:
        volume, path = volumes[mount["name"]], folder / mount["mountPath"].lstrip("/")
        path.mkdir()
        if "secret" in volume:
            found = await kube.get("v1", "Secret", namespace, volume["secret"]["secretName"])
            write_secret(path, (found or {}).get("data") or {})
        elif "configMap" in volume:
            found = await kube.get("v1", "ConfigMap", namespace, volume["configMap"]["name"])
            for name, text in (found or {})["data"].items():
                (path / name).write_text(text)
    arguments = [f"{folder}{word}" if word.startswith("/") else word for word in container["command"][1:]]
    return MeasuredProgram([*SLUICE, *arguments, *options], folder / "worker.log", make_environment(code))
