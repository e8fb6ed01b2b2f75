"""The Secrets of workers that read an archive: a replay's has a grant, and a restore's the root key."""

from base64 import b64encode
from collections.abc import Mapping
from typing import Final

from sluice.api.base import GROUP
from sluice.api.body import MutableBody
from sluice.manifests.metadata import secret
from sluice.manifests.pods import container_of
from sluice.manifests.workers import WORKER_CONTAINER, WorkerObjects

GRANT_FILE: Final = "grant"
_GRANT_FOLDER: Final = "/grant"
_ARCHIVE_FOLDER: Final = "/archive"
_ARCHIVE_OPTION: Final = "--archive"
ARCHIVE_ID: Final = f"{GROUP}/granted-archive"
"""Label of the Secret, by which an Erasure finds the workers."""
AMENDMENTS: Final = f"{GROUP}/amendments"
"""Annotation of the Secret: the number of the archive's amendments that the grant applies."""
RESTARTED_FOR: Final = f"{GROUP}/restarted-for-amendments"
"""Annotation of the Secret: workers that may have had a grant with fewer amendments were told to stop."""
WORKER_JOB: Final = f"{GROUP}/worker-job"
"""Annotation of the Secret: the name of the Kubernetes Job that mounts it."""
GRANT_VERSION: Final = f"{GROUP}/grant-version"
"""Annotation of a worker's pod. A change makes its kubelet deliver the Secret at once."""


def grant_secret(objects: WorkerObjects, archive_id: str, amendments: int, grant: bytes) -> MutableBody:
    """The Secret with a serialized grant, which is renewed in place."""
    meta = objects.meta(objects.grant)
    meta["labels"] = {**meta["labels"], ARCHIVE_ID: archive_id}
    meta["annotations"] = {AMENDMENTS: str(amendments), WORKER_JOB: objects.job}
    return secret(meta, {}) | {"data": {GRANT_FILE: b64encode(grant).decode()}}


def archive_access_secret(objects: WorkerObjects, archive_id: str, files: Mapping[str, str]) -> MutableBody:
    """The Secret with which a restore's workers open the archive, which is updated in place."""
    meta = objects.meta(objects.archive_access)
    meta["labels"] = {**meta["labels"], ARCHIVE_ID: archive_id}
    meta["annotations"] = {WORKER_JOB: objects.job}
    return secret(meta, files)


def mount_grant(job: MutableBody, objects: WorkerObjects) -> None:
    """Give the workers of a Kubernetes Job their grant."""
    _mount_secret(job, objects.grant, _GRANT_FOLDER, ["--grant", f"{_GRANT_FOLDER}/{GRANT_FILE}"])


def mount_archive_access(job: MutableBody, objects: WorkerObjects) -> None:
    """Give the workers of a Kubernetes Job the root key and the bucket's credentials."""
    _mount_secret(job, objects.archive_access, _ARCHIVE_FOLDER, [_ARCHIVE_OPTION, _ARCHIVE_FOLDER])


def _mount_secret(job: MutableBody, name: str, folder: str, option: list[str]) -> None:
    """Only an optional volume loses the files of a deleted Secret."""
    volume = folder.lstrip("/")
    source = {"secretName": name, "defaultMode": 0o440, "optional": True}
    job["spec"]["template"]["spec"]["volumes"].append({"name": volume, "secret": source})
    worker = container_of(job, WORKER_CONTAINER)
    worker["volumeMounts"].append({"name": volume, "mountPath": folder, "readOnly": True})
    worker["command"].extend(option)
