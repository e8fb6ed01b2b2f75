"""The Secrets and commands of an Archive's pods: its writer, and its maintenance."""

from base64 import b64decode, b64encode
from collections.abc import Mapping
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.api.body import MutableBody
from sluice.manifests.metadata import secret
from sluice.manifests.pods import container_of
from sluice.manifests.workers import (
    PLAN_FILE,
    WORKER_CONTAINER,
    WorkerObjects,
    WorkerProgram,
    is_controlled_by,
    secret_volume,
)

TOPICS_FILE: Final = "topics"
ACCESS_FILE: Final = "access.json"
TASK_FILE: Final = "task.json"
TASK: Final = f"{GROUP}/task"
"""Annotation of a maintenance Job: the hash of its task."""


def topics_secret_name(objects: WorkerObjects) -> str:
    """Name of the Secret with the writer's topics and keys."""
    return f"{objects.secret}-topics"


def topics_secret(objects: WorkerObjects, topics: bytes) -> MutableBody:
    """The Secret that the writer reads again while it runs."""
    return secret(objects.meta(topics_secret_name(objects)), {}) | {"data": {TOPICS_FILE: b64encode(topics).decode()}}


def read_topics_file(objects: WorkerObjects, found: Mapping[str, Any] | None) -> bytes:
    """The file in that Secret; empty if the Secret is missing or somebody else's."""
    is_own = found is not None and is_controlled_by(found, objects.uid)
    return b64decode((found.get("data") or {}).get(TOPICS_FILE, "")) if found and is_own else b""


def writer_program(objects: WorkerObjects, epoch: int, plan_digest: str, bucket_secret: str | None) -> WorkerProgram:
    """The writer's command and volumes. Without a Secret for the bucket, it uses its pod's identity."""
    command = ["sluice", "archive-worker", "--plan", f"/plan/{PLAN_FILE}", "--plan-sha256", plan_digest]
    command += ["--credentials", "/credentials", "--topics", f"/topics/{TOPICS_FILE}"]
    volumes = {
        "plan": {"configMap": {"name": objects.plan(epoch)}},
        "credentials": secret_volume(objects.source),
        "topics": secret_volume(topics_secret_name(objects)),
    }
    if bucket_secret is None:
        return WorkerProgram(command, volumes)
    return WorkerProgram([*command, "--bucket", "/bucket"], volumes | {"bucket": secret_volume(bucket_secret)})


def runs_program(job: Mapping[str, Any], image: str, program: WorkerProgram | None) -> bool:
    """Whether a Kubernetes Job has this image and command, and mounts the program's Secrets."""
    worker, volumes = container_of(job, WORKER_CONTAINER), job["spec"]["template"]["spec"].get("volumes") or ()
    mounted = {volume["name"]: (volume.get("secret") or {}).get("secretName") for volume in volumes}
    return (
        program is not None
        and (worker.get("image"), worker.get("command")) == (image, list(program.command))
        and all(
            mounted.get(name) == source.get("secret", {}).get("secretName") for name, source in program.volumes.items()
        )
    )


def maintenance_program(objects: WorkerObjects) -> WorkerProgram:
    """The command of a maintenance Job, and the volume with its task, credentials and root key."""
    command = ("sluice", "archive-maintenance", "--access", f"/task/{ACCESS_FILE}", "--task", f"/task/{TASK_FILE}")
    return WorkerProgram(command, {"task": secret_volume(objects.secret)})
