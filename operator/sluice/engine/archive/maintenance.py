"""Jobs that run a task of `sluice.archive.upkeep.maintenance` with an Archive's bucket and root key."""

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from sluice.api.body import status_of
from sluice.api.objects import Archive
from sluice.engine.archive.writer import ARCHIVE_WORKERS
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.jobs import delete_worker_job, explain_refusals, find_worker_job
from sluice.engine.workers.pods import list_worker_pods
from sluice.kube.errors import KubeError
from sluice.kube.object_events import list_events
from sluice.manifests.archives import ACCESS_FILE, TASK, TASK_FILE, maintenance_program
from sluice.manifests.metadata import secret
from sluice.manifests.workers import (
    WORKER_CONTAINER,
    WorkerObjects,
    is_controlled_by,
    sha256,
    template_revision,
    with_default_resources,
    worker_job,
)
from sluice.plan.pod_start_problems import explain_wait, find_refusal, has_ended, is_late
from sluice.plan.workers.pods import describe_missing_workers, is_lost, worker_state, worker_state_in

_RETRIES: Final = 3


@dataclass(frozen=True)
class MaintenanceState:
    """A task has ended if it has a ``result`` or an ``error``. Until then, ``delay`` says why its pod doesn't run."""

    result: Mapping[str, Any] | None = None
    error: str | None = None
    percent: int | None = None
    delay: str | None = None


def maintenance_objects(archive: Archive, task: str) -> WorkerObjects:
    """The names of the Job and the Secret of a task. An Archive runs one of each task at a time."""
    return replace(ARCHIVE_WORKERS.objects(archive), noun=f"archive-{task}", uid=sha256(f"{archive.uid}/{task}"))


async def run_maintenance(
    context: Context, archive: Archive, task: str, arguments: Mapping[str, Any]
) -> MaintenanceState:
    """Start the task's Job unless it exists with these ``arguments``, and return its state.

    Call it in each pass. Store the result or the error, and then call `end_maintenance`.
    """
    kube = context.kube
    objects = maintenance_objects(archive, task)
    work = json.dumps({"task": task, "archiveId": archive.status.archive_id, "arguments": arguments}, sort_keys=True)
    template = with_default_resources(archive.spec.template, context.settings.worker_resources)
    mark = sha256(f"{work}{template_revision(template)}")
    found = await find_worker_job(kube, objects)
    if found is not None:
        if is_controlled_by(found, archive.uid) and (found["metadata"].get("annotations") or {}).get(TASK) == mark:
            return await _observe(context, objects, found)
        await delete_worker_job(kube, objects)
    settings = context.settings
    access = await context.archives.read_access(archive, for_pod=True)
    job = worker_job(
        objects,
        settings.operator_image,
        1,
        _RETRIES,
        settings.image_pull_secrets,
        template=template,
        program=maintenance_program(objects),
    )
    job["metadata"]["annotations"] = {TASK: mark}
    with explain_refusals():
        await kube.delete("v1", "Secret", archive.namespace, objects.secret)
        await kube.create(secret(objects.meta(objects.secret), {ACCESS_FILE: access.to_json(), TASK_FILE: work}))
        await kube.create_if_absent(job)
    return MaintenanceState()


async def end_maintenance(context: Context, archive: Archive, task: str) -> None:
    """Delete a task's copy of the root key, and its Job."""
    objects = maintenance_objects(archive, task)
    await context.kube.delete("v1", "Secret", archive.namespace, objects.secret)
    await delete_worker_job(context.kube, objects)


async def _observe(context: Context, objects: WorkerObjects, job: Mapping[str, Any]) -> MaintenanceState:
    """Find out whether a task's Job has ended, is delayed, or is making progress."""
    kube = context.kube
    now = context.clock()
    listed = await list_worker_pods(kube, objects.namespace, objects.job)
    pods = [pod for pod in listed if is_controlled_by(pod, job["metadata"]["uid"])]
    if (completed := _find_result(pods)) is not None:
        return completed
    failure = worker_state(job, pods).failure
    if failure is not None:
        return MaintenanceState(error=failure[1])

    pod = next((pod for pod in pods if not has_ended(pod)), None)
    has_succeeded = status_of(job).get("succeeded")
    if has_succeeded or (pod is not None and is_lost(pod, now)):
        await delete_worker_job(kube, objects)  # its pod is gone, so the next pass runs the task again
        return MaintenanceState()
    if pod is None:
        refusal = find_refusal(await list_events(kube, job))
        return MaintenanceState(delay=refusal and describe_missing_workers(job, 1, refusal, None))

    name = pod["metadata"]["name"]
    if is_late(pod, WORKER_CONTAINER, now):
        why = explain_wait(pod, WORKER_CONTAINER, await list_events(kube, pod))
        return MaintenanceState(delay=f"pod {name} {why}")
    return MaintenanceState(percent=await _read_percent(context, objects.namespace, name))


def _find_result(pods: Iterable[Mapping[str, Any]]) -> MaintenanceState | None:
    """The result in the termination message of a pod that has succeeded."""
    for pod in pods:
        ended = worker_state_in(pod, "terminated")
        if ended is None or ended.get("exitCode") != 0:
            continue
        try:
            return MaintenanceState(result=json.loads(ended.get("message") or "")["result"])
        except ValueError, KeyError, TypeError:
            return MaintenanceState(error=f"pod {pod['metadata']['name']} exited without reporting a result")
    return None


async def _read_percent(context: Context, namespace: str, pod: str) -> int | None:
    try:
        log = await context.kube.logs(namespace, pod, WORKER_CONTAINER, lines=5)
    except KubeError:  # the container is starting, or its kubelet doesn't answer
        return None
    percents = re.findall(r'"percent": (\d+)', log)
    return int(percents[-1]) if percents else None
