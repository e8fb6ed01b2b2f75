"""Converts an input with the real command line, checks the result, and compares the listeners."""

import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple

import yaml

from sluice.cli.manifest_files import read_manifests

Body = dict[str, Any]
CLUSTER: Final = "moved"
_COMMAND: Final = Path(sys.executable).with_name("kubectl-sluice")
_LOGINS: Final = {None: "None", "tls": "TLS", "scram-sha-512": "SCRAM-SHA-512", "oauth": "OIDC"}
_PORTS_OF_V1BETA1: Final = {"plain": 9092, "tls": 9093, "external": 9094}


class ListenerAccess(NamedTuple):
    """A listener as its clients know it."""

    port: int
    tls: bool
    login: str
    inside: bool


@dataclass(frozen=True)
class ConvertedInput:
    """One input and its result. ``manifests`` include the ``confirmations`` that the report asked for."""

    name: str
    documents: list[Body]
    manifests: list[Body]
    confirmations: int
    check_errors: list[str]

    @property
    def old_listeners(self) -> list[ListenerAccess]:
        """The listeners in the input."""
        return [one for kafka in find_objects(self.documents, "Kafka") for one in _list_old_listeners(kafka)]

    @property
    def kept_listeners(self) -> list[ListenerAccess]:
        """The listeners in the input that the result has too."""
        clusters = find_objects(self.manifests, "MessagingCluster")
        new = [_describe_new_listener(one) for cluster in clusters for one in cluster["spec"]["listeners"]]
        return [one for one in self.old_listeners if one in new]


def find_objects(documents: Iterable[Body], kind: str) -> list[Body]:
    """The objects of one kind."""
    return [body for body in documents if body.get("kind") == kind]


def convert_input(source: Path) -> ConvertedInput:
    """Convert a file or a directory, add the confirmations that the report asks for, and check the result."""
    done = _run("import", CLUSTER, "--from-strimzi", str(source), "--with-cluster")
    manifests = list(yaml.safe_load_all(done.stdout))
    confirmations = _confirm(manifests, done.stderr)
    errors = _check(manifests) if manifests else done.stderr.splitlines()
    return ConvertedInput(source.name, _read_objects(source), manifests, confirmations, errors)


def convert_documents(documents: Sequence[Body], namespace: str) -> list[Body]:
    """Convert objects with the command line, as if they were all in this namespace."""
    moved = [body | {"metadata": body["metadata"] | {"namespace": namespace}} for body in documents]
    done = _run("import", CLUSTER, "--from-strimzi", "-", "--with-cluster", stdin=yaml.safe_dump_all(moved))
    return list(yaml.safe_load_all(done.stdout))


def _read_objects(source: Path) -> list[Body]:
    objects: list[Body] = []
    for document in read_manifests(str(source), ["Kafka"]).documents:
        if isinstance(document, dict):
            objects += document.get("items") or [document]
    return objects


def _run(*arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run([_COMMAND, *arguments], input=stdin, capture_output=True, text=True, check=False)


def _confirm(manifests: Sequence[Body], report: str) -> int:
    confirmed = 0
    for cluster in find_objects(manifests, "MessagingCluster"):
        for number, listener in enumerate(cluster["spec"]["listeners"]):
            lines = [line for line in report.splitlines() if f"spec.listeners[{number}]" in line]
            if any("allowExternalAccess: true" in line for line in lines):
                listener["allowExternalAccess"] = True
                confirmed += 1
    return confirmed


def _check(manifests: Sequence[Body]) -> list[str]:
    done = _run("check", "-", stdin=yaml.safe_dump_all(manifests))
    return (done.stdout + done.stderr).splitlines() if done.returncode else []


def _list_old_listeners(kafka: Body) -> Iterator[ListenerAccess]:
    listeners = kafka["spec"]["kafka"]["listeners"]
    if isinstance(listeners, dict):
        listeners = [
            {"port": _PORTS_OF_V1BETA1[name], "tls": name != "plain", "type": "internal"} | fields
            for name, fields in listeners.items()
        ]
    for listener in listeners:
        type_ = (listener.get("authentication") or {}).get("type")
        inside = listener["type"] in ("internal", "cluster-ip")
        yield ListenerAccess(listener["port"], listener["tls"], _LOGINS.get(type_, str(type_)), inside)


def _describe_new_listener(listener: Body) -> ListenerAccess:
    inside = listener.get("type", "ClusterIP") == "ClusterIP"
    return ListenerAccess(listener["port"], listener.get("tls", True), listener.get("authentication", "TLS"), inside)
