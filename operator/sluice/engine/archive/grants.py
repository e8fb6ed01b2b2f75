"""Maintains the Secret with the signed URLs and keys (the *grant*) with which a replay's workers read an archive.

This module also stops all workers that read the archive when an Erasure requires that.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any, Final

from sluice.api.body import labels_of
from sluice.api.objects import Key
from sluice.archive.reading.replay_read_grants import (
    URL_SECONDS,
    ArchiveGrant,
    WantedRanges,
    build_grant,
    find_archived_ends,
)
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.jobs import explain_refusals
from sluice.engine.workers.pods import list_worker_pods
from sluice.engine.workers.worker_set import WorkerSet
from sluice.kube.client import Kube
from sluice.kube.errors import ConflictError, NotFoundError
from sluice.manifests import labels
from sluice.manifests.archive_reader_secrets import (
    AMENDMENTS,
    ARCHIVE_ID,
    GRANT_VERSION,
    RESTARTED_FOR,
    WORKER_JOB,
    grant_secret,
)
from sluice.manifests.workers import is_controlled_by
from sluice.plan.pod_start_problems import has_ended
from sluice.plan.standby.started import is_standby
from sluice.plan.workers.pods import is_lost

if TYPE_CHECKING:
    from sluice.archive.repository import ArchiveRepository

_RENEW_AFTER: Final = timedelta(seconds=URL_SECONDS / 3)
_CHECK_EVERY: Final = timedelta(seconds=10)
SYNCS: Final = 2
"""A kubelet may sync a pod before it has heard of the new Secret, so it is asked once more."""


@dataclass
class _StoredGrant:
    """A grant without its URLs and keys, its Secret's resource version, and the syncs that are still to ask for."""

    grant: ArchiveGrant
    version: str
    made: datetime
    checked: datetime
    syncs: int = SYNCS


class GrantKeeper:
    """Keeps the grants of workers whose `WorkerSet.reads_archive` is set."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._stored: dict[Key, _StoredGrant] = {}

    def forget(self, key: Key) -> None:
        """Drop what is remembered about the grant of an owner."""
        self._stored.pop(key, None)

    async def keep(self, workers: WorkerSet, repository: ArchiveRepository, wanted: WantedRanges) -> None:
        """Create or renew the grant if that is due. Call it every few seconds while the workers are to run.

        Raises:
            ArchiveError: the archive can't be read. The workers go on with the grant that they have, and then wait.
            WaitingError: Kubernetes refuses the Secret.
        """
        await repository.catalog.refresh()
        stored = self._stored.get(workers.owner.key)
        if stored is None or await self._is_due(workers, stored, repository, wanted):
            stored = await self._renew(workers, repository, wanted)
        if stored.syncs:
            await ask_for_sync(self._context.kube, workers, f"{stored.version}.{stored.syncs}")
            stored.syncs -= 1

    async def _is_due(
        self, workers: WorkerSet, stored: _StoredGrant, repository: ArchiveRepository, wanted: WantedRanges
    ) -> bool:
        """Whether the workers need a new grant, which contains their signed URLs and keys for reading the archive.

        They do if the ``stored`` grant is old, the archive was amended, its Secret was changed or deleted, or it no
        longer covers enough of the ``wanted`` ranges. The Secret is read only at intervals, which ``stored.checked``
        records.
        """
        now = self._context.clock()
        if now - stored.made >= _RENEW_AFTER or stored.grant.amendments != repository.catalog.amendments.count:
            return True
        if now - stored.checked >= _CHECK_EVERY:
            found = await self._context.kube.get("v1", "Secret", workers.owner.namespace, workers.objects.grant)
            if found is None or found["metadata"]["resourceVersion"] != stored.version:
                return True
            stored.checked = now
        return stored.grant.is_used_up(wanted, await find_archived_ends(repository, wanted))

    async def _renew(self, workers: WorkerSet, repository: ArchiveRepository, wanted: WantedRanges) -> _StoredGrant:
        """Write a new grant, with signed URLs and keys for the ``wanted`` ranges, to the workers' Secret.

        The loop repeats if the Secret was changed in the meantime, or if the archive got a new amendment, such as an
        erasure, which the grant doesn't reflect.
        """
        kube = self._context.kube
        objects = workers.objects
        while True:
            now = self._context.clock()
            found = await kube.get("v1", "Secret", objects.namespace, objects.grant)
            if found is not None and (found.get("immutable") or not is_controlled_by(found, objects.uid)):
                await kube.delete("v1", "Secret", objects.namespace, objects.grant)
                found = None
            grant = await build_grant(repository, wanted)
            if grant.amendments != repository.catalog.amendments.count:
                continue
            body = grant_secret(objects, grant.archive_id, grant.amendments, grant.to_bytes())
            with explain_refusals():
                if found is None:
                    written = await kube.create(body)
                else:
                    body["metadata"]["resourceVersion"] = found["metadata"]["resourceVersion"]
                    try:
                        written = await kube.patch("v1", "Secret", objects.namespace, objects.grant, body)
                    except ConflictError, NotFoundError:
                        continue
            if grant.amendments == repository.catalog.amendments.count:
                version = written["metadata"]["resourceVersion"]
                stored = self._stored[workers.owner.key] = _StoredGrant(
                    replace(grant, urls={}, keys={}), version, now, now
                )
                return stored


async def ask_for_sync(kube: Kube, workers: WorkerSet, version: str) -> None:
    """Change an annotation of the workers' pods, so that their kubelets deliver the Secret at once."""
    namespace = workers.owner.namespace
    patch = {"metadata": {"annotations": {GRANT_VERSION: version}}}
    for pod in await list_worker_pods(kube, namespace, workers.objects.job):
        if not has_ended(pod):
            with suppress(NotFoundError):
                await kube.patch("v1", "Pod", namespace, pod["metadata"]["name"], patch)


async def withdraw_grants(context: Context, archive_id: str, amendments: int) -> list[str]:
    """Stop all workers of replays and restores that may have read before the archive had so many ``amendments``.

    Their queues may hold records that they read long ago, so their Jobs are deleted. Their owners start new workers.
    Returns the pods that still run, as ``namespace/name``: call it again until there are none.

    Raises:
        ConflictError: a grant was renewed at the same moment; call it again.
    """
    kube = context.kube
    running = []
    for namespace in context.settings.watch_namespaces or (None,):
        for secret in await kube.list("v1", "Secret", namespace, {ARCHIVE_ID: archive_id}):
            running += await _withdraw(context, secret["metadata"], amendments)
    return running


async def _withdraw(context: Context, meta: Mapping[str, Any], amendments: int) -> list[str]:
    """Restart the workers of the grant Secret with this metadata, unless that was done for this many ``amendments``.

    Returns the pods of deleted Jobs that are still running, as ``namespace/name``.
    """
    namespace = meta["namespace"]
    annotations = meta.get("annotations") or {}
    job_name = annotations.get(WORKER_JOB)
    if job_name is None:
        return []
    if _belongs_to_standby(context, meta):  # it fills the topic again, and must not delay the Erasure
        return []

    if _is_older(annotations.get(RESTARTED_FOR, ""), amendments):
        with suppress(NotFoundError):
            await _restart_workers(context.kube, meta, amendments)

    pods = await list_worker_pods(context.kube, namespace, job_name)
    job = await context.kube.get("batch/v1", "Job", namespace, job_name)
    still_running = []
    for pod in pods:
        if has_ended(pod) or is_lost(pod, context.clock()):
            continue
        if job is None or not is_controlled_by(pod, job["metadata"]["uid"]):
            still_running.append(f"{namespace}/{pod['metadata']['name']}")
    return still_running


def _belongs_to_standby(context: Context, meta: Mapping[str, Any]) -> bool:
    for owner in meta.get("ownerReferences") or ():
        if owner["kind"] == "MessagingCluster":
            cluster = get_readable(context, Key(owner["kind"], meta["namespace"], owner["name"]))
            if cluster is not None and is_standby(cluster):
                return True
    return False


def _is_older(recorded: str, amendments: int) -> bool:
    """Whether the number of amendments in an annotation is lower than ``amendments``, or isn't a number."""
    return not recorded.isdecimal() or int(recorded) < amendments


async def _restart_workers(kube: Kube, meta: Mapping[str, Any], amendments: int) -> None:
    """Empty an outdated grant, delete the Job of its workers, and record in the Secret that this was done."""
    namespace = meta["namespace"]
    annotations = meta["annotations"]
    # The Secret of a restore doesn't have this annotation, because its workers read the amendments themselves.
    if AMENDMENTS in annotations and _is_older(annotations[AMENDMENTS], amendments):
        empty = {"metadata": {"resourceVersion": meta["resourceVersion"]}, "data": None}
        await kube.patch("v1", "Secret", namespace, meta["name"], empty)

    job_name = annotations[WORKER_JOB]
    job = await kube.get("batch/v1", "Job", namespace, job_name)
    if job is not None and labels_of(job).get(labels.MANAGED_BY) == "sluice":
        await kube.delete("batch/v1", "Job", namespace, job_name, uid=job["metadata"]["uid"])

    done = {"metadata": {"annotations": {RESTARTED_FOR: str(amendments)}}}
    await kube.patch("v1", "Secret", namespace, meta["name"], done)
