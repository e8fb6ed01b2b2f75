"""``sluice doctor --bundle``: a support archive with objects, Events, logs and findings, without secrets."""

import io
import os
import tarfile
from collections.abc import Iterable, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final

import yaml

from sluice import __version__
from sluice.api.body import Body, spec_of, status_of
from sluice.cli.doctor.collect import DoctorCollector
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.kube.port_forward import fetch_pod_page
from sluice.manifests import labels
from sluice.plan.doctor.cluster_checks import ClusterFacts
from sluice.plan.doctor.redaction import Redactor
from sluice.plan.times import format_time

LINES: Final = 1000
"""Most lines of each container's log in the archive."""
_CLUSTER_KINDS: Final = (
    ("apps/v1", "StatefulSet"),
    ("v1", "Service"),
    ("v1", "ConfigMap"),
    ("v1", "Secret"),
    ("policy/v1", "PodDisruptionBudget"),
    ("networking.k8s.io/v1", "NetworkPolicy"),
)
"""Kinds of objects that are created for a cluster, and found by its label."""
_REPLAY_KINDS: Final = (("batch/v1", "Job"), ("v1", "ConfigMap"), ("v1", "Secret"))


class SupportBundle:
    """Collects the files of a support archive, and redacts secrets from each."""

    def __init__(self, kube: Kube, collector: DoctorCollector, facts: ClusterFacts) -> None:
        self._kube = kube
        self._collector = collector
        self._facts = facts
        self._redactor = Redactor()
        self._files: dict[str, str] = {}
        self._missing: list[str] = []

    async def write(self, path: Path, findings: Mapping[str, str], now: datetime) -> None:
        """Collect everything, and write the archive whole or not at all; ``findings`` are the doctor's files by name.

        Raises:
            FileExistsError: the path exists.
            OSError: the archive can't be written.
            KubeError: the API server doesn't answer.
        """
        await self._collect_secrets()
        for name, text in findings.items():
            self._add(name, text)
        for body in await self._objects():
            self._add_object(body)
        for namespace in self._namespaces():
            await self._add_events(namespace)
        for pod in self._pods():
            await self._add_logs(pod)
        for operator in self._facts.operators:
            for pod in operator.pods:
                await self._add_metrics(pod)
        self._add("versions.yaml", yaml.safe_dump(await self._versions(now), sort_keys=False))
        self._add("README.txt", self._readme())
        write_bundle(path, self._files, now)

    def _namespaces(self) -> list[str]:
        bodies: Iterable[Body] = (*self._facts.objects, *(operator.deployment for operator in self._facts.operators))
        return sorted({self._facts.key.namespace, *(body["metadata"]["namespace"] for body in bodies)})

    def _pods(self) -> list[Body]:
        return [*self._facts.pods, *(pod for operator in self._facts.operators for pod in operator.pods)]

    async def _collect_secrets(self) -> None:
        """Read the Secrets of the archive's namespaces, only so that their values can be redacted."""
        secrets: list[Body] = []
        for namespace in self._namespaces():
            secrets += await self._collector.list_kind("v1", "Secret", namespace)
        if "Secret" in self._collector.hidden:
            self._missing.append(
                f"Secrets could not be read ({self._collector.hidden['Secret']}), so their values were removed only"
                " where a name suggests a secret. Check the bundle before you share it."
            )
        self._redactor = Redactor(secrets)

    async def _objects(self) -> list[Body]:
        facts = self._facts
        key = self._facts.key
        bodies: list[Body] = [*facts.objects, *facts.pods, *facts.volumes, *facts.machines]
        if facts.cluster is not None:
            bodies.append(facts.cluster)
        for operator in facts.operators:
            bodies += [operator.deployment, *operator.pods, *operator.webhooks, *filter(None, [operator.lease])]
        for namespace in self._namespaces():
            for version, kind in _CLUSTER_KINDS:
                if namespace == key.namespace or kind == "Secret":
                    bodies += await self._collector.list_kind(version, kind, namespace, {labels.CLUSTER: key.name})
            for version, kind in _REPLAY_KINDS:
                bodies += await self._collector.list_kind(version, kind, namespace, {labels.REPLAY_JOB: "*"})
        return bodies

    def _add_object(self, body: Body) -> None:
        meta = body["metadata"]
        text = yaml.safe_dump(self._redactor.body(body), sort_keys=False, allow_unicode=True)
        self._add(f"objects/{meta.get('namespace', '_cluster')}/{body['kind']}/{meta['name']}.yaml", text)

    async def _add_events(self, namespace: str) -> None:
        bodies = await self._collector.list_kind("v1", "Event", namespace)
        if bodies:
            bodies.sort(key=lambda body: str(body.get("lastTimestamp") or body.get("eventTime") or ""))
            cleaned = [self._redactor.body(body) for body in bodies]
            self._add(f"events/{namespace}.yaml", yaml.safe_dump_all(cleaned, sort_keys=False, allow_unicode=True))

    async def _add_logs(self, pod: Body) -> None:
        spec = spec_of(pod)
        for container in [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]:
            await self._add_container_logs(pod["metadata"]["namespace"], pod["metadata"]["name"], container["name"])

    async def _add_container_logs(self, namespace: str, pod: str, container: str) -> None:
        """Add a container's current log, and the log of its previous run if there is one."""
        path = f"logs/{namespace}/{pod}/{container}"
        try:
            current = await self._kube.logs(namespace, pod, container, lines=LINES, previous=False)
        except KubeError as error:
            self._missing.append(f"{path}.log: {error}")
            return
        self._add(f"{path}.log", current)
        try:
            previous = await self._kube.logs(namespace, pod, container, lines=LINES, previous=True)
        except KubeError:  # most containers have no previous run
            return
        if previous:
            self._add(f"{path}.previous.log", previous)

    async def _add_metrics(self, pod: Body) -> None:
        meta = pod["metadata"]
        name = f"metrics/{meta['namespace']}/{meta['name']}.txt"
        containers = [container for container in pod["spec"]["containers"] if container["name"] == "operator"]
        ports = [port for container in containers for port in container.get("ports") or ()]
        number = next((port["containerPort"] for port in ports if port.get("name") == "metrics"), None)
        if number is None:
            self._missing.append(f"{name}: the pod has no port named metrics")
            return
        try:
            self._add(name, await fetch_pod_page(self._kube, meta["namespace"], meta["name"], number, "/metrics"))
        except KubeError as error:
            self._missing.append(f"{name}: {error}")

    async def _versions(self, now: datetime) -> dict[str, Any]:
        images = {
            container["image"]
            for pod in self._pods()
            for container in spec_of(pod).get("containers") or ()
            if container.get("image")
        }
        return {
            "at": format_time(now),
            "client": __version__,
            "kubernetes": (await self._kube.version()).get("gitVersion"),
            "kafka": status_of(self._facts.cluster or {}).get("version"),
            "images": sorted(images),
        }

    def _readme(self) -> str:
        hidden = [f"{kind} objects: {why}" for kind, why in self._collector.hidden.items() if kind != "Secret"]
        lines = [
            f"Support bundle for {self._facts.key}, written by `kubectl sluice doctor`.",
            "Secrets are listed with their names and keys; their values were removed everywhere.",
            "",
            "findings.txt, findings.json  each problem, when it started, what it blocks, and the command to run next",
            "versions.yaml                versions of the client, Kubernetes, Kafka and the images",
            "objects/                     Kubernetes objects, by namespace and kind",
            "events/                      Kubernetes Events, by namespace",
            f"logs/                        each container's current and previous log, up to {LINES} lines each",
            "metrics/                     the operator's metrics",
        ]
        absent = [*self._missing, *hidden]
        lines += ["", "Not included:" if absent else "Nothing is missing."]
        lines += [f"- {line}" for line in absent]
        return "\n".join(lines) + "\n"

    def _add(self, name: str, text: str) -> None:
        self._files[name] = self._redactor.text(text)


def write_bundle(path: Path, files: Mapping[str, str], now: datetime) -> None:
    """Write the files as a tar.gz that only its owner may read.

    Raises:
        FileExistsError: the path exists.
        OSError: the archive can't be written.
    """
    if path.exists():
        raise FileExistsError(f"{path} already exists")
    draft = path.with_name(f".{path.name}.{os.getpid()}")
    try:
        descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "wb") as file, tarfile.open(fileobj=file, mode="w:gz") as archive:
            for name in sorted(files):
                member = tarfile.TarInfo(f"sluice-bundle/{name}")
                data = files[name].encode("utf-8", "replace")
                member.size, member.mode, member.mtime = len(data), 0o600, int(now.timestamp())
                archive.addfile(member, io.BytesIO(data))
        os.link(draft, path)
    finally:
        draft.unlink(missing_ok=True)
