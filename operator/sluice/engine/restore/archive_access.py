"""The Secret with which a restore's workers open the archive. It has the root key, so it exists only while they run."""

from typing import Final

from sluice.api.objects import Archive, Key
from sluice.archive.repository import ArchiveRepository
from sluice.engine.archive.grants import SYNCS, ask_for_sync
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.jobs import explain_refusals
from sluice.engine.workers.worker_set import WorkerSet
from sluice.manifests.archive_reader_secrets import archive_access_secret
from sluice.manifests.workers import WorkerObjects, is_controlled_by
from sluice.worker.restore.options import ACCESS_FILE, OPTIONS_FILE, RestoreOptions

_SECRET: Final = "v1", "Secret"


class ArchiveAccessKeeper:
    """Keeps that Secret as the Archive's Secrets and the restore's options are."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._syncs: dict[Key, list[str]] = {}
        """The syncs that are still to ask of the kubelets, each with a value of its own."""

    def forget(self, key: Key) -> None:
        """Drop what is remembered about a cluster's Secret."""
        self._syncs.pop(key, None)

    async def keep(
        self, workers: WorkerSet, archive: Archive, repository: ArchiveRepository, options: RestoreOptions
    ) -> None:
        """Create or update the Secret. Call it every few seconds while the workers are to run.

        Raises:
            ArchiveError: a Secret of the Archive is missing.
            WaitingError: Kubernetes refuses the Secret.
        """
        kube = self._context.kube
        objects = workers.objects
        key = workers.owner.key
        access = await self._context.archives.read_access(archive, for_pod=True)
        files = {ACCESS_FILE: access.to_json(), OPTIONS_FILE: options.to_json()}
        wanted = archive_access_secret(objects, repository.identity.archive_id, files)
        found = await kube.get(*_SECRET, objects.namespace, objects.archive_access)
        if found is not None and (found.get("immutable") or not is_controlled_by(found, objects.uid)):
            await self.withdraw(objects)
            found = None
        if found is None or found.get("data") != wanted["data"]:
            with explain_refusals():
                version = (await kube.apply(wanted))["metadata"]["resourceVersion"]
            self._syncs[key] = [f"{version}.{number}" for number in range(SYNCS)]
        # After a change, each of the next calls asks the kubelets once to refresh the Secret in the workers' pods.
        if syncs := self._syncs.get(key):
            await ask_for_sync(kube, workers, syncs.pop())

    async def withdraw(self, objects: WorkerObjects) -> None:
        """Delete the Secret."""
        await self._context.kube.delete(*_SECRET, objects.namespace, objects.archive_access)
