"""Kubernetes' Job controller and the kubelets of its pods. A pod runs the product's worker in this event loop.

A replay's worker, an archive's writer and its maintenance read the pod's volumes, as their command names them. Exit
codes, the Job's ``podFailurePolicy``, ``backoffLimit`` and ``suspend`` work as in Kubernetes. Not modelled: the delay
with which a kubelet shows a changed ConfigMap or Secret.

An injected sidecar is the first container of its pod. It fails at once, or runs until the pod is deleted or past its
deadline. Its exit code would be fatal if it were the worker's.
"""

import asyncio
import base64
import contextlib
import gc
import itertools
import json
from collections import Counter, defaultdict
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import PurePosixPath
from types import SimpleNamespace
from unittest.mock import patch

from harness.simulation.obstacles import QUOTA, build_pending_status, tell_creation
from sluice.kafka.record_errors import ReplayError
from sluice.worker import lifecycle, process
from sluice.worker.archiver import maintenance
from sluice.worker.archiver.assignment import WriterAssignment
from sluice.worker.archiver.maintenance import run_mounted_task
from sluice.worker.archiver.process import ArchiveWriter, open_bucket
from sluice.worker.assignment import Assignment
from sluice.worker.errors import ExitCode, find_exit_code
from sluice.worker.restore.mounted_archive import MountedArchive

_INDEX = "batch.kubernetes.io/job-completion-index"
_JOB_NAME = "batch.kubernetes.io/job-name"
_KILLED = 137
_SIDECAR = {"name": "proxy", "image": "mesh"}
_SIDECAR_END = {"terminated": {"exitCode": 2}}
_CREATE_AGAIN = 60.0
_START_SECONDS = 1.0
_FIRST_BACKOFF, _LONGEST_BACKOFF = 10.0, 600.0


class MountedVolumes:
    """The files of a pod. A volume whose object is gone keeps what it had last, unless it is optional."""

    def __init__(self, server, pod):
        self._server, self._namespace = server, pod["metadata"]["namespace"]
        volumes = {volume["name"]: volume for volume in pod["spec"]["volumes"]}
        self._sources, self._data, self._optional = {}, {}, set()
        for mount in _find_worker(pod["spec"]["containers"])["volumeMounts"]:
            volume = volumes[mount["name"]]
            if "configMap" in volume:
                self._sources[mount["mountPath"]] = ("ConfigMap", volume["configMap"]["name"])
            elif "secret" in volume:
                self._sources[mount["mountPath"]] = ("Secret", volume["secret"]["secretName"])
                if volume["secret"].get("optional"):
                    self._optional.add(mount["mountPath"])

    def mount(self):
        """Whether all volumes could be mounted."""
        return all(self._load(folder) is not None for folder in self._sources)

    def read(self, path):
        folder = str(path.parent)
        text = (self._load(folder) or {}).get(path.name) if folder in self._sources else None
        if text is None:
            raise FileNotFoundError(path)
        return base64.b64decode(text) if self._sources[folder][0] == "Secret" else text.encode()

    def list_files(self, path):
        return list(self._load(str(path)) or ())

    def _load(self, folder):
        kind, name = self._sources[folder]
        if (body := self._server.peek(kind, self._namespace, name)) is not None:
            self._data[folder] = body.get("data") or {}
        elif folder in self._optional:
            self._data[folder] = {}
        return self._data.get(folder)


@dataclass(frozen=True)
class MountedPath:
    """As much of a Path as the worker uses."""

    volumes: MountedVolumes
    path: PurePosixPath

    def __truediv__(self, name):
        return MountedPath(self.volumes, self.path / name)

    def __str__(self):
        return str(self.path)

    @property
    def name(self):
        return self.path.name

    def iterdir(self):
        return [self / name for name in self.volumes.list_files(self.path)]

    def is_file(self):
        return self.name in self.volumes.list_files(self.path.parent)

    def read_bytes(self):
        return self.volumes.read(self.path)

    def read_text(self):
        return self.read_bytes().decode()


@dataclass
class WorkerContainer:
    """A pod's process, from the pod's creation on."""

    namespace: str
    name: str
    job_uid: str
    index: int
    sidecar: str | None
    obstacle: str | None
    task: asyncio.Task | None = None
    worker: process.Worker | ArchiveWriter | None = None
    is_stopping: bool = False


class JobController:
    """Runs all Jobs while ``run`` does.

    Attributes:
        crashes: the exceptions that a worker didn't expect.
        finished: by the UID of a Job, the indexes of its workers that have exited with 0.
        counted: the exit codes, by container, of each pod that has counted against a ``backoffLimit``.
        sidecar: "runs" or "fails", if admission adds one to new pods.
        obstacle: one of `OBSTACLES`, which new pods meet for as long as it is set.
        signed_reader: the way by which workers read the packs of archives.
    """

    def __init__(self, loop, server, now):
        self.containers = {}
        self.crashes = []
        self.finished = defaultdict(set)
        self.counted = []
        self.sidecar = self.obstacle = self.signed_reader = None
        self._is_restored = False
        self._refused = set()
        self._sidecars = {}
        self._loop, self._server, self._now = loop, server, now
        self._changed = asyncio.Event()
        self._numbers = itertools.count(1)
        self._failures = Counter()
        self._not_before = {}

    async def run(self):
        stop_watching = self._server.watch(lambda *_: self._changed.set(), kinds=("Job", "Pod"))
        try:
            # A worker that freezes the collector would keep this history in memory for ever. Only the first
            # controller patches it, because several controllers end in any order.
            without_freezing = patch.object(process, "gc", SimpleNamespace(freeze=lambda: None))
            with without_freezing if process.gc is gc else contextlib.nullcontext():
                while True:
                    await self._changed.wait()
                    self._changed.clear()
                    if self._is_restored:
                        self._is_restored = False
                        self._start_restored_pods()
                    self._stop_deleted_pods()
                    self._stop_sidecars()
                    for job in self._server.peek_all("Job"):
                        self._sync_job(job)
        finally:
            stop_watching()
            for container in self.containers.values():
                container.task.cancel()

    def notice_restore(self):
        """Look at all pods again: Kubernetes tells no watcher that it was restored."""
        self._is_restored = True
        self._changed.set()

    def kill(self, name):
        """End a pod's process at once, as the kernel does for lack of memory."""
        self.containers[name].task.cancel()

    def evict(self, name):
        """Drain a pod's machine: the worker is asked to stop, and no try is used up."""
        container = self.containers[name]
        if self._server.peek("Pod", container.namespace, name):
            disrupted = {"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI"}
            self._server.merge("Pod", container.namespace, name, {"status": {"conditions": [disrupted]}})
        self._stop(container)

    def fail(self, job):
        """End a Job as if its pods had used up their tries."""
        self._end_job(job, "Failed", "BackoffLimitExceeded", "Job has reached the specified backoff limit")

    def find_obstacle(self, job):
        """The obstacle that keeps a worker of a Job from starting, or None."""
        uid = job["metadata"]["uid"]
        met = (one.obstacle for one in self.containers.values() if one.job_uid == uid and one.obstacle)
        return QUOTA if uid in self._refused else next(met, None)

    def has_sidecars(self, job):
        """Whether a sidecar runs on after a worker of a Job."""
        return any(container.job_uid == job["metadata"]["uid"] for container, _ in self._sidecars.values())

    def _stop_deleted_pods(self):
        for container in self.containers.values():
            pod = self._server.peek("Pod", container.namespace, container.name)
            if pod is None or "deletionTimestamp" in pod["metadata"]:
                self._stop(container)

    def _stop_sidecars(self):
        """End the pods in which only the sidecar runs, if they are to end."""
        for name, (container, job_name) in list(self._sidecars.items()):
            pod = self._server.peek("Pod", container.namespace, name)
            if pod is None:
                del self._sidecars[name]
            elif "deletionTimestamp" in pod["metadata"] or "activeDeadlineSeconds" in pod["spec"]:
                del self._sidecars[name]
                self._end_pod(container, job_name, pod)

    def _stop(self, container):
        if container.is_stopping:
            return
        container.is_stopping = True
        if container.worker is None:
            container.task.cancel()
        else:
            container.worker.stop()
            self._loop.call_later(lifecycle.STOP_SECONDS, container.task.cancel)

    def _sync_job(self, job):
        meta, spec = job["metadata"], job["spec"]
        pods = [pod for pod in self._server.peek_all("Pod", meta["namespace"]) if _is_owned(pod, meta["uid"])]
        active = [pod for pod in pods if pod["status"]["phase"] in ("Pending", "Running")]
        if spec.get("suspend") or "deletionTimestamp" in meta or (job.get("status") or {}).get("conditions"):
            self._refused.discard(meta["uid"])
            for pod in active:
                self._server.delete("Pod", meta["namespace"], pod["metadata"]["name"])
            return
        succeeded = {_get_index(pod) for pod in pods if pod["status"]["phase"] == "Succeeded"}
        if len(succeeded) == spec["completions"]:
            self._end_job(job, "Complete", "CompletionsReached", "Reached expected number of succeeded pods")
        elif self._loop.time() >= self._not_before.get(meta["uid"], 0):
            stopping = any(one.job_uid == meta["uid"] and one.is_stopping for one in self.containers.values())
            for index in sorted(set(range(spec["completions"])) - succeeded - set(map(_get_index, active))):
                if self.obstacle == QUOTA:
                    tell_creation(self._server, job, self._now(), QUOTA)
                    self._refused.add(meta["uid"])
                    self._not_before[meta["uid"]] = self._loop.time() + _CREATE_AGAIN
                    self._loop.call_later(_CREATE_AGAIN + 0.001, self._changed.set)
                elif not stopping:
                    self._create_pod(job, index)

    def _end_job(self, job, type_, reason, message):
        condition = {"type": type_, "status": "True", "reason": reason, "message": message}
        meta = job["metadata"]
        self._server.merge("Job", meta["namespace"], meta["name"], {"status": {"conditions": [condition]}})

    def _create_pod(self, job, index):
        meta, template = job["metadata"], job["spec"]["template"]
        name = f"{meta['name']}-{index}-{next(self._numbers)}"
        owner = {"apiVersion": "batch/v1", "kind": "Job", "name": meta["name"], "uid": meta["uid"], "controller": True}
        metadata = {
            "namespace": meta["namespace"],
            "name": name,
            "labels": {**template["metadata"]["labels"], _JOB_NAME: meta["name"]},
            "annotations": {_INDEX: str(index)},
            "ownerReferences": [owner],
        }
        sidecars = [_SIDECAR] if self.sidecar else []
        spec = {**template["spec"], "containers": sidecars + template["spec"]["containers"]}
        self._refused.discard(meta["uid"])
        tell_creation(self._server, job, self._now())
        status = build_pending_status(self.obstacle, "worker") if self.obstacle else {"phase": "Pending"}
        body = {"kind": "Pod", "metadata": metadata, "spec": spec, "status": status}
        self._start_container(self._server.put(body))

    def _start_container(self, pod):
        meta, [job] = pod["metadata"], pod["metadata"]["ownerReferences"]
        name = meta["name"]
        container = WorkerContainer(meta["namespace"], name, job["uid"], _get_index(pod), self.sidecar, self.obstacle)
        self.containers[name] = container
        container.task = asyncio.create_task(self._run_worker(container, pod), name=name)
        container.task.add_done_callback(partial(self._end_worker, container, job["name"]))

    def _start_restored_pods(self):
        """A kubelet runs the pods that a backup of etcd has brought back."""
        for pod in self._server.peek_all("Pod"):
            name, is_active = pod["metadata"]["name"], pod["status"]["phase"] in ("Pending", "Running")
            if is_active and _JOB_NAME in pod["metadata"]["labels"] and name not in {*self.containers, *self._sidecars}:
                self._start_container(pod)

    async def _run_worker(self, container, pod):
        """The exit code and the termination message."""
        volumes = MountedVolumes(self._server, pod)
        await asyncio.sleep(_START_SECONDS)
        while (container.obstacle and container.obstacle == self.obstacle) or not volumes.mount():  # noqa: ASYNC110
            await asyncio.sleep(_FIRST_BACKOFF)  # as a kubelet retries
        container.obstacle = None
        with contextlib.suppress(KeyError):
            state = {"running": {"startedAt": self._make_timestamp()}}
            statuses = [{"name": one["name"], "state": state} for one in pod["spec"]["containers"]]
            if container.sidecar == "fails":
                statuses[0]["state"] = _SIDECAR_END
            running = {"phase": "Running", "startTime": self._make_timestamp(), "containerStatuses": statuses}
            self._server.merge("Pod", container.namespace, container.name, {"status": running | {"conditions": None}})
        try:
            return await self._run_command(container, _find_worker(pod["spec"]["containers"])["command"], volumes)
        except ReplayError as error:
            return find_exit_code(error), {"error": str(error), "advice": error.advice}

    async def _run_command(self, container, command, volumes):
        options = dict(itertools.pairwise(command))
        digest = options.get("--plan-sha256")

        def find(option):
            return MountedPath(volumes, PurePosixPath(options[option])) if option in options else None

        if "archive-maintenance" in command:
            return await run_mounted_task(find("--access"), find("--task"), lambda _: None)
        if "archive-worker" in command:
            assignment = WriterAssignment.read(find("--plan"), digest)
            connect = partial(open_bucket, assignment, find("--bucket"))
            container.worker = ArchiveWriter(assignment, find("--credentials"), find("--topics"), connect)
        else:
            assignment, files = Assignment.read(find("--plan"), digest), (find("--pace"), find("--grant"))
            archives = [MountedArchive(find("--archive"), maintenance.open_store)] if "--archive" in options else []
            container.worker = process.Worker(
                assignment, find("--credentials"), container.index, *files, self.signed_reader, *archives
            )
        counts = await container.worker.run()
        return (ExitCode.STOPPED if counts is None else ExitCode.DONE), {"error": ""}

    def _end_worker(self, container, job_name, task):
        del self.containers[container.name]
        self._changed.set()
        if task.cancelled():
            ended = {"exitCode": int(ExitCode.STOPPED) if container.is_stopping else _KILLED}
        elif task.exception() is not None:
            self.crashes.append(task.exception())
            ended = {"exitCode": int(ExitCode.UNEXPECTED)}
        else:
            code, summary = task.result()
            ended = {"exitCode": int(code), "message": json.dumps({"code": code.name, **summary})}
        if not ended["exitCode"]:
            self.finished[container.job_uid].add(container.index)
        if (pod := self._server.peek("Pod", container.namespace, container.name)) is None:
            return
        worker = {"name": "worker", "state": {"terminated": {**ended, "finishedAt": self._make_timestamp()}}}
        others = [{"name": one["name"], "state": {"running": {}}} for one in pod["spec"]["containers"][:-1]]
        self._server.merge(
            "Pod", container.namespace, container.name, {"status": {"containerStatuses": [*others, worker]}}
        )
        if container.sidecar == "runs" and not container.is_stopping:
            self._sidecars[container.name] = container, job_name
        else:
            self._end_pod(container, job_name, self._server.peek("Pod", container.namespace, container.name))

    def _end_pod(self, container, job_name, pod):
        *others, worker = pod["status"]["containerStatuses"]
        statuses = [*({**one, "state": _SIDECAR_END} for one in others), worker]
        codes = {one["name"]: one["state"]["terminated"]["exitCode"] for one in statuses}
        status = {"phase": "Failed" if any(codes.values()) else "Succeeded", "containerStatuses": statuses}
        self._server.merge("Pod", container.namespace, container.name, {"status": status})
        job = self._server.peek("Job", container.namespace, job_name)
        if any(codes.values()) and job is not None and job["metadata"]["uid"] == container.job_uid:
            self._count_failure(job, pod, codes)

    def _count_failure(self, job, pod, codes):
        uid, loop = job["metadata"]["uid"], self._loop
        action = find_action(job["spec"]["podFailurePolicy"]["rules"], pod, codes)
        self._failures[uid, action] += 1
        if action != "Ignore":
            self.counted.append(codes)
        if action == "FailJob":
            self._end_job(job, "Failed", "PodFailurePolicy", f"Containers failed with exit codes {codes}")
        elif self._failures[uid, "Count"] > job["spec"]["backoffLimit"]:
            self.fail(job)
        else:
            failures = self._failures[uid, "Count"] + self._failures[uid, "Ignore"]
            self._not_before[uid] = loop.time() + min(_LONGEST_BACKOFF, _FIRST_BACKOFF * 2 ** (failures - 1))
            loop.call_at(self._not_before[uid] + 0.001, self._changed.set)

    def _make_timestamp(self):
        return datetime.fromtimestamp(self._now(), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _find_worker(containers):
    return next(one for one in containers if one["name"] == "worker")


def find_action(rules, pod, codes):
    """The action of a ``podFailurePolicy`` for a failed pod, whose containers have these exit codes by their names."""
    conditions = {(one["type"], one["status"]) for one in pod["status"].get("conditions", ())}
    for rule in rules:
        by_condition = any((one["type"], one["status"]) in conditions for one in rule.get("onPodConditions", ()))
        on_exit = rule.get("onExitCodes", {})
        counted = {code for name, code in codes.items() if code and on_exit.get("containerName", name) == name}
        listed = counted.intersection(on_exit.get("values", ()))
        if by_condition or (counted - listed if on_exit.get("operator") == "NotIn" else listed):
            return rule["action"]
    return "Count"


def _get_index(pod):
    return int(pod["metadata"]["annotations"][_INDEX])


def _is_owned(pod, uid):
    return any(owner["uid"] == uid for owner in pod["metadata"].get("ownerReferences", ()))
