"""The Job controller and the kubelet of one namespace. The pods of Sluice's Jobs run as processes."""

import asyncio
import os
import sys
import uuid
from base64 import b64decode
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from harness.builds.cache import ROOT
from harness.integration.world import Body, World
from harness.processes.lifecycle import Process
from sluice.kube.errors import NotFoundError
from sluice.plan.times import format_time
from sluice.worker.errors import ExitCode

SLUICE: Final = (sys.executable, str(ROOT / "operator_image" / "entrypoint"))
_SYNC_SECONDS: Final = 1.0
_INDEX: Final = "batch.kubernetes.io/job-completion-index"


@dataclass
class _PlayedPod:
    name: str
    job: Body
    process: Process
    has_ended: bool = False


class PlayedKubelet:
    """Starts a process for each pod of each Job, replaces it if it fails, and keeps its mounted files current.

    Attributes:
        crashes: the logs of the workers that have ended with an unexpected exception.
    """

    def __init__(self, world: World, folder: Path) -> None:
        self.crashes: list[str] = []
        self._world, self._folder = world, folder
        self._pods: dict[tuple[str, int], _PlayedPod] = {}
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Run pods from now on."""
        self._task = self._task or asyncio.create_task(self._run())

    async def stop(self) -> None:
        """Kill all pods, and start none until `start` is called."""
        task, self._task = self._task, None
        try:
            if task is not None:
                await task
        finally:
            self.kill_pods()

    def check(self) -> None:
        """Fail if a worker or the kubelet itself has crashed since the last call."""
        if self._task is not None and self._task.done():
            self._task.result()
        crashes, self.crashes = self.crashes, []
        assert not crashes, crashes[0]

    def list_processes(self) -> list[Process]:
        """The pods that are running."""
        return [pod.process for pod in self._pods.values() if pod.process.running]

    def kill_pods(self) -> None:
        """Kill all pods without warning."""
        for process in self.list_processes():
            process.kill()

    async def _run(self) -> None:
        while self._task is asyncio.current_task():
            await self._sync()
            await asyncio.sleep(_SYNC_SECONDS)

    async def _sync(self) -> None:
        jobs = [job for job in await self._world.list("Job", "batch/v1") if not job["spec"].get("suspend")]
        wanted = {(job["metadata"]["uid"], index): job for job in jobs for index in range(job["spec"]["completions"])}
        for key, pod in list(self._pods.items()):
            if key not in wanted:
                await asyncio.to_thread(pod.process.stop)
            if pod.process.running or (pod.has_ended and key in wanted):
                continue
            if pod.process.exit_code == ExitCode.UNEXPECTED:
                self.crashes.append(pod.process.tail())
            if key in wanted and pod.process.exit_code in (0, *_list_final_codes(pod.job)):
                await self._report_end(pod)
            else:
                await self._world.as_user.delete("v1", "Pod", self._world.namespace, self._pods.pop(key).name)
        files = await self._read_files() if jobs else {}
        for key, job in wanted.items():
            if _mount_volumes(job, files, self._folder / key[0]) and key not in self._pods:
                await self._start_pod(job, key[1])

    async def _read_files(self) -> dict[tuple[str, str], dict[str, bytes]]:
        return {
            (kind, found["metadata"]["name"]): {
                name: b64decode(text) if kind == "Secret" else text.encode()
                for name, text in found.get("data", {}).items()
            }
            for kind in ("Secret", "ConfigMap")
            for found in await self._world.list(kind)
        }

    async def _start_pod(self, job: Body, index: int) -> None:
        owner, template = {key: job["metadata"][key] for key in ("name", "uid")}, job["spec"]["template"]
        meta = {
            "name": f"{owner['name']}-{index}-{uuid.uuid4().hex[:5]}",
            "namespace": self._world.namespace,
            "labels": template["metadata"]["labels"] | {_INDEX: str(index)},
            "annotations": {_INDEX: str(index)},
            "ownerReferences": [{"apiVersion": "batch/v1", "kind": "Job", "controller": True, **owner}],
        }
        await self._world.as_user.create({**template, "apiVersion": "v1", "kind": "Pod", "metadata": meta})
        root, command = self._folder / owner["uid"], template["spec"]["containers"][0]["command"]
        arguments = [f"{root}{word}" if word.startswith("/") else word for word in command[1:]]
        log, environment = self._folder / f"{owner['name']}-{index}.log", {"JOB_COMPLETION_INDEX": str(index)}
        process = Process([*SLUICE, *arguments], log, os.environ | environment)
        pod = self._pods[owner["uid"], index] = _PlayedPod(meta["name"], job, process)
        await self._report(pod, "Running", {"running": {"startedAt": format_time(datetime.now(UTC))}})

    async def _report_end(self, pod: _PlayedPod) -> None:
        pod.has_ended, code, now = True, pod.process.exit_code, format_time(datetime.now(UTC))
        ended = {"exitCode": code, "finishedAt": now, "message": pod.process.tail(4096).splitlines()[-1]}
        await self._report(pod, "Failed" if code else "Succeeded", {"terminated": ended})
        if code:
            failure = {"type": "FailureTarget", "status": "True", "reason": "PodFailurePolicy"}
            await self._patch_status("batch/v1", "Job", pod.job["metadata"]["name"], {"conditions": [failure]})

    async def _report(self, pod: _PlayedPod, phase: str, state: Body) -> None:
        container = {"name": "worker", "image": "", "imageID": "", "ready": False, "restartCount": 0, "state": state}
        await self._patch_status("v1", "Pod", pod.name, {"phase": phase, "containerStatuses": [container]})

    async def _patch_status(self, version: str, kind: str, name: str, status: Body) -> None:
        with suppress(NotFoundError):  # the operator may just have deleted it
            await self._world.as_user.patch(
                version, kind, self._world.namespace, name, {"status": status}, subresource="status"
            )


def _list_final_codes(job: Body) -> list[int]:
    rules = job["spec"]["podFailurePolicy"]["rules"]
    return [code for rule in rules if rule["action"] == "FailJob" for code in rule["onExitCodes"]["values"]]


def _mount_volumes(job: Body, files: dict[tuple[str, str], dict[str, bytes]], root: Path) -> bool:
    """Write the files that have changed. Returns False if a required Secret or ConfigMap doesn't exist."""
    pod = job["spec"]["template"]["spec"]
    volumes = {volume["name"]: volume for volume in pod["volumes"]}
    for mount in pod["containers"][0]["volumeMounts"]:
        volume, folder = volumes[mount["name"]], root / mount["mountPath"].lstrip("/")
        folder.mkdir(parents=True, exist_ok=True)
        if (source := volume.get("secret") or volume.get("configMap")) is None:
            continue
        key = ("Secret", source["secretName"]) if "secret" in volume else ("ConfigMap", source["name"])
        if key not in files and not source.get("optional"):
            return False
        for name, content in files.get(key, {}).items():
            if not (folder / name).exists() or (folder / name).read_bytes() != content:
                (root / "draft").write_bytes(content)
                (root / "draft").replace(folder / name)
    return True
