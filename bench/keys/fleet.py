"""The load: a Deployment and a User for each kind of client, with a certificate and with a password."""

import json
import platform
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from importlib.metadata import version
from pathlib import Path
from typing import Final

from bench.keys.client import IDLE, MOUNT, PARTITIONS, REREADS, RESTARTED
from bench.keys.results import Load, Named, judge
from bench.keys.scene import BROKERS, NAME, Scene, watching
from hack import images
from harness.builds import builders
from harness.builds.cache import cached_folder
from harness.scenarios import kafka, objects
from harness.scenarios.environment import load_command, run
from harness.scenarios.kubectl import Body
from harness.waiting import wait_until

RATE: Final = 35
"""The records per second that each client writes."""
_AUTHENTICATIONS: Final = {"tls": "TLS", "scram": "SCRAM-SHA-512"}
_LABEL: Final = "bench.sluice.dev/part"


def client_image() -> str:
    """Build the clients' image, and bring it to the nodes. Returns its name."""
    wanted = f"confluent-kafka=={version('confluent-kafka')}"

    def fetch(folder: Path) -> None:
        command = [sys.executable, "-m", "pip", "download", "--no-deps", "--only-binary=:all:"]
        processor = platform.machine().replace("arm64", "aarch64")
        run([*command, f"--platform=manylinux_2_28_{processor}", "-d", str(folder), wanted])

    here = Path(__file__).parent
    files = {
        "wheels": cached_folder("wheels-bench-client", f"{wanted} {builders.PYTHON.name}", fetch),
        "client.py": here / "client.py",
    }
    image = images.Image(f"{images.REPOSITORY}/bench-client:1", builders.PYTHON, here / "Dockerfile", files, {})
    images.build_on(image.base, builders.find_builder(), [lambda: image])
    run(load_command(image.archive))
    return image.name


class Fleet:
    """The clients of one part, their logs, and the states that Kubernetes has reported for them and for the brokers."""

    def __init__(self, scene: Scene, part: str) -> None:
        self._scene, self._part = scene, part
        self._kinds = {f"{part}-{kind}-{way}": kind for kind in (REREADS, RESTARTED, IDLE) for way in _AUTHENTICATIONS}
        self._logs: dict[str, list[Body]] = {}
        self._followers: list[threading.Thread] = []
        self._addresses: dict[str, str] = {}
        self._named: dict[tuple[str, str], Named] = {}
        self._starts: set[tuple[str, str, int]] = set()
        self.users: dict[str, Body] = {}
        """The latest status of each client's User."""

    @contextmanager
    def running(self) -> Iterator[None]:
        """Start the clients, and stop them at the end."""
        space = self._scene.space
        space.apply([objects.topic(self._part, {"name": NAME}, partitions=PARTITIONS, replicas=BROKERS)])
        space.apply([self._user(name) for name in self._kinds])
        for kind, name in (("topic", self._part), *(("user.sluice.dev", name) for name in self._kinds)):
            space.wait_ready(kind, name)
        with watching(space, "pods", self._pod_seen), watching(space, "user.sluice.dev", self._user_seen):
            space.apply([self._deployment(name) for name in self._kinds])
            try:
                wait_until(lambda: not self.behind(), lambda: f"clients that run: {self.behind()}", every=1)
                yield
            finally:
                space.delete("deployment", *self._kinds)
                for follower in self._followers:
                    follower.join(180)

    def behind(self) -> list[str]:
        """Clients that don't run with their User's present login, or whose restart is due."""
        found = []
        for name in self._kinds:
            status = self.users.get(name, {})
            logs = [log for pod, log in list(self._logs.items()) if pod.startswith(f"{name}-")]
            running = [log for log in logs if not any(line["event"] == "ended" for line in log)]
            logins = [[line["login"] for line in log if line["event"] == "opened"][-1:] for log in running]
            due = any(one["state"] != "UpToDate" for one in status.get("restarts", []))
            if due or logins != [[status.get("login", {}).get("name")]]:
                found.append(name)
        return found

    def restarts(self) -> dict[str, int]:
        """The number of restarts of each broker, in a new pod or a new container."""
        return {pod: starts - 1 for pod, starts in sorted(Counter(pod for pod, _, _ in self._starts).items())}

    def load(self) -> Load:
        """The clients' logs, compared with the topic. To be called when they have stopped."""
        batches = kafka.read_in_batches(self._scene.cluster.client(), self._part)
        stored = Counter((message.value() or b"").decode() for batch in batches for message in batch)
        named = {
            pod: {login: one for (login, client), one in self._named.items() if client == address}
            for pod, address in self._addresses.items()
            if pod.startswith(f"{self._part}-{IDLE}-")
        }
        return judge(self._logs, named, stored)

    def _pod_seen(self, pod: Body) -> None:
        name, labels = pod["metadata"]["name"], pod["metadata"].get("labels", {})
        containers = pod["status"].get("containerStatuses", [])
        if labels.get("app.kubernetes.io/name") == "kafka":
            self._starts.add((name, pod["metadata"]["uid"], sum(one["restartCount"] for one in containers)))
        started = any("waiting" not in one["state"] for one in containers)
        if labels.get(_LABEL) != self._part or not started:
            return
        if "podIP" in pod["status"]:
            self._addresses[name] = pod["status"]["podIP"]
        if name not in self._logs:
            self._logs[name] = []
            self._followers.append(threading.Thread(target=self._follow, args=(name,), daemon=True))
            self._followers[-1].start()

    def _follow(self, pod: str) -> None:
        command = self._scene.space.command("logs", "--follow", pod)
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            for line in process.stdout or ():
                other = {"event": "error", "at": time.time(), "login": "", "text": line.strip()}
                self._logs[pod].append(json.loads(line) if line.startswith('{"event"') else other)

    def _user_seen(self, user: Body) -> None:
        if user["metadata"]["name"] not in self._kinds:
            return
        status = self.users[user["metadata"]["name"]] = user.get("status", {})
        for login in status.get("formerLogins", []):
            if login.get("inUse") and "endsAtLatest" in login:
                named = Named(time.time(), datetime.fromisoformat(login["endsAtLatest"]).timestamp())
                self._named.setdefault((login["name"], login["lastClient"]), named)

    def _user(self, name: str) -> Body:
        acls = [{"resource": kind, "name": self._part, "operations": ["All"]} for kind in ("Topic", "Group")]
        user = objects.user(name, {"name": NAME}, authentication=_AUTHENTICATIONS[name.rpartition("-")[2]], acls=acls)
        by_kind: dict[str, Body] = {
            REREADS: {"secretMountPath": str(MOUNT), "keys": {"unusedFor": "10m"}},
            RESTARTED: {"restartOnRotation": [f"Deployment/{name}"], "keys": {"unusedFor": "10m"}},
            IDLE: {"keys": {"maxOverlap": "1m"}},
        }
        user["spec"] |= by_kind[self._kinds[name]]
        return user

    def _deployment(self, name: str) -> Body:
        labels = {"app": name, _LABEL: self._part}
        container = {
            "name": "client",
            "image": self._scene.image,
            "imagePullPolicy": "Never",
            "args": [self._kinds[name], self._part, str(RATE)],
            "resources": {"requests": {"cpu": "30m"}},
            "volumeMounts": [{"name": "user", "mountPath": str(MOUNT)}],
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        }
        pod = {
            "containers": [container],
            "volumes": [{"name": "user", "secret": {"secretName": f"{name}-kafka"}}],
            "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
            "automountServiceAccountToken": False,
            "terminationGracePeriodSeconds": 150,
        }
        template = {"metadata": {"labels": labels}, "spec": pod}
        spec = {"selector": {"matchLabels": labels}, "minReadySeconds": 3, "template": template}
        return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}
