"""``python -m sluice.kube.remove_finalizers``: removes the finalizers from every object once the operator is gone.

The chart runs it after `helm uninstall`. Without it, an object deleted later, and its namespace with it, would wait for
ever for an operator that no longer exists. Nothing in Kafka is touched; an operator that is installed again puts its
finalizers back.
"""

import asyncio
import logging
import os
from typing import Any, Final

from sluice.api.base import API_VERSION, GROUP
from sluice.api.objects import KINDS, key_of
from sluice.kube.client import Kube
from sluice.kube.errors import ConflictError, KubeError, NotFoundError

_LOG: Final = logging.getLogger(__name__)
_PREFIX: Final = f"{GROUP}/"


async def remove_finalizers(kube: Kube, namespaces: tuple[str, ...] = ()) -> int:
    """Remove Sluice's finalizers from its objects in these namespaces, or in all; return how many objects had one."""
    count = 0
    for kind in KINDS:
        for namespace in namespaces or (None,):
            try:
                bodies = await kube.list(API_VERSION, kind, namespace)
            except NotFoundError:  # its CRD was deleted before the operator, and all objects with it
                break
            for body in bodies:
                count += await _remove_from_object(kube, body)
    return count


async def _remove_from_object(kube: Kube, body: dict[str, Any]) -> bool:
    key = key_of(body)
    current: dict[str, Any] | None = body
    while current is not None:
        metadata = current["metadata"]
        finalizers = metadata.get("finalizers") or []
        kept = [name for name in finalizers if not name.startswith(_PREFIX)]
        if kept == finalizers:
            return False
        # The version makes sure that nobody else's finalizer, added meanwhile, is removed.
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": kept}}
        try:
            await kube.patch(API_VERSION, key.kind, key.namespace, key.name, patch)
        except ConflictError:
            current = await kube.get(API_VERSION, key.kind, key.namespace, key.name)
            continue
        except NotFoundError:
            return False
        _LOG.info("removed the operator's finalizer from %s", key)
        return True
    return False


async def complete_job(kube: Kube, namespace: str, name: str) -> None:
    """Have the Job of this process complete, even if an injected sidecar keeps its pod running.

    An indexed Job that is scaled to no completions has succeeded, and Kubernetes deletes its pod.
    """
    try:
        await kube.patch("batch/v1", "Job", namespace, name, {"spec": {"completions": 0, "parallelism": 0}})
    except KubeError as error:  # the work is done, and a pod without a sidecar ends by itself
        _LOG.warning("Job %s completes only when all containers of its pod have ended: %s", name, error)


async def main() -> None:
    """Run the command for ``SLUICE_WATCH_NAMESPACES``, then complete its own Job, ``SLUICE_JOB`` (namespace/name)."""
    watched = os.environ.get("SLUICE_WATCH_NAMESPACES", "")
    kube = await Kube.connect()
    try:
        count = await remove_finalizers(kube, tuple(name for name in watched.split(",") if name))
        _LOG.info("finalizers removed from %d objects", count)
        if job := os.environ.get("SLUICE_JOB"):
            await complete_job(kube, *job.split("/"))
    finally:
        await kube.close()


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    asyncio.run(main())
