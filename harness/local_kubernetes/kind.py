"""Kubernetes in Docker, where a Docker daemon is at hand."""

import json
import os
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import yaml

from harness.builds.builders import DOCKER_ADVICE, docker_fault
from harness.builds.cache import ROOT
from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.progress import say, step
from harness.local_kubernetes.state import (
    ClusterError,
    claim_state,
    kubeconfig_path,
    noted_provider,
    remove_state,
    state_folder,
)

NODE_IMAGE: Final = "kindest/node:v1.35.8@sha256:07b2536e30b803ed61d1677a79df6115f798ce64c80f9e22f6ed45afd09323c0"
"""One of the images that the release of kind in ``embedded/kind/go.mod`` was published with: kind promises to work with
these only. It is no older than the ready-made kubectl, and no newer than the one that is built where there is none."""
LOOPBACK: Final = "127.0.0.1"
"""Docker Desktop and rootless Docker have no route to containers, so node ports are published here."""
NODE_PORTS: Final = range(30000, 32768)
"""Kubernetes' usual ones, of which a cluster gets a block."""
BLOCK: Final = 64
"""Each published port costs a process of Docker's. A listener takes one for each broker, and one more."""
READY_SECONDS: Final = 300.0
FAILURE_LOGS: Final = ROOT / "artifacts" / "kind"
_NAME: Final = "sluice"
_LABEL: Final = f"io.x-k8s.kind.cluster={_NAME}"


@dataclass(frozen=True)
class NodeContainer:
    """A node as Docker knows it."""

    name: str
    id: str
    image: str
    state: str
    """Docker's word, such as ``running``, ``exited`` or ``paused``."""


class Kind:
    """A kind cluster called ``sluice``. One of that name that wasn't made with this state folder is left alone."""

    name = "kind"
    made_here = True

    def programs(self) -> None:
        """kind, kubectl and Helm."""
        binaries.kind()
        binaries.any_kubectl()
        binaries.helm()

    def kubectl(self) -> Path:
        """The one on PATH, if it is recent."""
        return binaries.any_kubectl()

    def up(self, nodes: int | None = None) -> None:
        """Create the cluster unless it is there, whole and with so many nodes. Stopped nodes are started."""
        found = _own_containers()
        workers = nodes if nodes is not None and nodes > 1 else 0
        if found and _is_of_earlier_release():
            raise ClusterError(
                f"an earlier release created the kind cluster {_NAME}, without ports on {LOOPBACK}: "
                "remove it with `make cluster-down`"
            )
        whole = bool(found) and {one.id for one in found} == _read_ids(_whole_file())
        if whole and (nodes is None or len(found) == 1 + workers):
            self.programs()
            self._resume(found)
            return
        if found:
            self.down()
        ports = find_free_ports()
        self.programs()
        self._create(workers, ports)

    def down(self) -> None:
        """Delete the cluster and the state folder. Raises ClusterError if the cluster is somebody else's."""
        found = _containers()
        ours = _are_ours(found)
        if found and ours:
            _kind("delete", "cluster", f"--kubeconfig={kubeconfig_path()}")
        remove_state()
        if not ours:
            raise _foreign_cluster_error()

    def load(self, archive: Path) -> None:
        """Load the images of an archive into every node."""
        _kind("load", "image-archive", str(archive))

    def kill_container(self, node: str, container: str) -> None:
        """By the containerd in the node's own container."""
        _run("docker", "exec", node, "ctr", "-n", "k8s.io", "tasks", "kill", "--all", "--signal=SIGKILL", container)

    def status(self) -> list[str]:
        """The node containers, and whether they run."""
        return [
            f"container {one.name}: "
            + ("runs" if one.state == "running" else f"DEAD ({one.state}); `make cluster-up` starts it")
            for one in _own_containers()
        ]

    @property
    def node_address(self) -> str:
        """Where the first node's ports are published."""
        return LOOPBACK

    def _create(self, workers: int, ports: range) -> None:
        claim_state(self.name)
        _whole_file().unlink(missing_ok=True)
        try:
            with step(f"kind create cluster ({1 + workers} containers)"), _noting_containers():
                _kind(
                    "create",
                    "cluster",
                    f"--image={NODE_IMAGE}",
                    f"--kubeconfig={kubeconfig_path()}",
                    "--retain",  # else the kubelet's log goes with a node that fails
                    "--config=-",
                    stdin=yaml.safe_dump(cluster_config(workers, ports)),
                )
            self._wait_for_nodes(1 + workers)
        except ClusterError as error:
            raise ClusterError(self._clear_failed_cluster(str(error), workers)) from error
        _half_file().rename(_whole_file())

    def _clear_failed_cluster(self, output: str, workers: int) -> str:
        """Save the logs of a cluster that didn't come up, delete it, and return the message for the user."""
        shutil.rmtree(FAILURE_LOGS, ignore_errors=True)
        FAILURE_LOGS.mkdir(parents=True)
        (FAILURE_LOGS / "create.log").write_text(output)
        lines = ["kind couldn't create the cluster:", *pick_causes(output)]
        try:
            if _own_containers():
                _kind("export", "logs", str(FAILURE_LOGS))
        except ClusterError as error:  # kind has saved as much as it could
            (FAILURE_LOGS / "export.log").write_text(str(error))
        try:
            self.down()
        except ClusterError as error:
            lines.append(f"Its remains aren't deleted: {error}")
        if workers:
            lines.append("Several nodes may need higher limits of inotify: see docs/development/e2e.md")
        return "\n".join([*lines, f"kind's whole output and the nodes' logs are in {FAILURE_LOGS}"])

    def _resume(self, found: Sequence[NodeContainer]) -> None:
        stopped = [one for one in found if one.state != "running"]
        try:
            for one in stopped:
                say(f"  starting container {one.name}")
                _run("docker", "unpause" if one.state == "paused" else "start", one.name)
            # kind runs a command in the node for this, which can break the cgroups of a node that is still starting.
            if not stopped or not kubeconfig_path().exists():
                _kind("export", "kubeconfig", f"--kubeconfig={kubeconfig_path()}")
            self._wait_for_nodes(len(found))
        except ClusterError as error:
            raise ClusterError(
                f"{error}\nThe kind cluster {_NAME} doesn't come back. If another program has taken one of its ports, "
                "stop that program. Otherwise `make cluster-down` removes the cluster, with its data"
            ) from error

    def _wait_for_nodes(self, count: int) -> None:
        """Wait until all nodes are ready: kind's own ``--wait`` is for the control plane only."""
        deadline = time.monotonic() + READY_SECONDS
        while (fault := self._find_unready_nodes(count)) is not None:
            if time.monotonic() >= deadline:
                raise ClusterError(f"Kubernetes isn't ready after {READY_SECONDS:.0f} s: {fault}")
            time.sleep(1)

    def _find_unready_nodes(self, count: int) -> str | None:
        """The reason that Kubernetes has fewer ready nodes than ``count``; None if it has them."""
        options = (f"--kubeconfig={kubeconfig_path()}", "--request-timeout=10s")
        try:
            nodes = json.loads(_run(str(self.kubectl()), *options, "get", "nodes", "--output=json"))["items"]
        except ClusterError as error:  # an API server that is starting refuses even its administrator
            return str(error).splitlines()[-1]
        for node in nodes:
            ready = {one["type"]: one for one in node["status"].get("conditions", ())}.get("Ready", {})
            if ready.get("status") != "True":
                return f"node {node['metadata']['name']}: {ready.get('message', 'its kubelet has not reported')}"
        return None if len(nodes) >= count else f"{len(nodes)} of {count} nodes have joined"


def cluster_config(workers: int, ports: range) -> dict[str, object]:
    """kind's configuration of a cluster whose node ports are ``ports``, all published by its first node."""
    published = [{"containerPort": port, "hostPort": port, "listenAddress": LOOPBACK} for port in ports]
    nodes: list[dict[str, object]] = [{"role": "control-plane", "extraPortMappings": published}]
    if not workers:
        nodes[0]["labels"] = {"topology.kubernetes.io/zone": "zone-a"}
    nodes += [{"role": "worker", "labels": {"topology.kubernetes.io/zone": f"zone-{zone}"}} for zone in "abc"[:workers]]
    arguments = {"service-node-port-range": f"{ports[0]}-{ports[-1]}"}
    patches = [
        {"kind": "ClusterConfiguration", "apiServer": {"extraArgs": arguments}},
        # From Kubernetes 1.35 on, the kubelet refuses cgroup v1, which some WSL2 and RHEL 8 have.
        {"kind": "KubeletConfiguration", "failCgroupV1": False},
    ]
    return {
        "kind": "Cluster",
        "apiVersion": "kind.x-k8s.io/v1alpha4",
        "nodes": nodes,
        "kubeadmConfigPatches": [yaml.safe_dump(patch) for patch in patches],
    }


def find_free_ports() -> range:
    """The first block of node ports that are all free on this machine. Raises ClusterError if there is none."""
    busy: list[int] = []
    for first in NODE_PORTS[: len(NODE_PORTS) - BLOCK + 1 : BLOCK]:
        block = range(first, first + BLOCK)
        taken = next((port for port in block if not is_port_free(port)), None)
        if taken is None:
            if busy:
                say(f"  port {busy[0]} of {LOOPBACK} is in use, so node ports are {block[0]} to {block[-1]}")
            return block
        busy.append(taken)
    raise ClusterError(
        f"kind needs {BLOCK} free ports in a row on {LOOPBACK}, between {NODE_PORTS[0]} and {NODE_PORTS[-1]}, but "
        f"other programs use some everywhere, such as {busy[0]}: stop the program that `lsof -nP -iTCP:{busy[0]}` names"
    )


def is_port_free(port: int) -> bool:
    """Whether Docker could publish this port."""
    with socket.socket() as probe:
        try:
            probe.bind((LOOPBACK, port))
        except OSError:
            return False
    return True


def pick_causes(output: str) -> list[str]:
    """The lines that say why kind failed: its own error, and the last errors of the command that it ran.

    Hundreds of lines of kubeadm's log, and a stack trace, follow kind's own line.
    """
    lines = [re.sub(r" --publish=\S+", "", line).strip() for line in output.splitlines() if line.strip()]
    at = next((index for index, line in enumerate(lines) if line.startswith("ERROR: ")), None)
    if at is None:
        return lines[-3:]
    after = (line.removeprefix("Command Output: ") for line in lines[at + 1 :])
    errors = [line for line in after if re.match(r"(docker: )?error\b|\[error", line, re.IGNORECASE)]
    return [lines[at], *errors[-3:]]


def _whole_file() -> Path:
    """The ids of the cluster's containers. It is written last: what a killed run leaves is created again."""
    return state_folder() / "whole"


def _half_file() -> Path:
    """The ids of the containers of a cluster that isn't ready yet."""
    return state_folder() / "whole.half"


def _read_ids(file: Path) -> set[str]:
    return set(file.read_text().split()) if file.exists() else set()


def _is_of_earlier_release() -> bool:
    return _whole_file().exists() and not _read_ids(_whole_file())


@contextmanager
def _noting_containers() -> Iterator[None]:
    """Note the ids of the containers that exist afterwards, also after a failure or Ctrl-C."""

    def note() -> None:
        _half_file().write_text("".join(f"{one.id}\n" for one in _containers()))

    try:
        yield
    except BaseException:
        with suppress(ClusterError):  # the first error says more, and containers without a note are left alone
            note()
        raise
    note()


def _containers() -> list[NodeContainer]:
    """Nodes of any cluster of our name; asked of Docker, so that looking whether there is a cluster builds nothing."""
    if (fault := docker_fault()) is not None:
        raise ClusterError(f"kind needs Docker, which doesn't answer: {fault}\n{DOCKER_ADVICE}")
    names = sorted(_run("docker", "ps", "--all", f"--filter=label={_LABEL}", "--format={{.Names}}").split())
    bodies = json.loads(_run("docker", "inspect", "--type=container", *names)) if names else []
    return [
        NodeContainer(name, body["Id"], body["Config"]["Image"], body["State"]["Status"])
        for name, body in zip(names, bodies, strict=True)
    ]


def _are_ours(found: Sequence[NodeContainer]) -> bool:
    """Whether each container was made with this state folder.

    The folder's mark alone doesn't tell: the user may have deleted our cluster, and created another of its name. Only
    for an earlier release, which noted no ids, the image tells, which nobody gets from kind without asking for it.
    """
    marked, ids = noted_provider() == Kind.name, _read_ids(_whole_file()) | _read_ids(_half_file())
    digest = NODE_IMAGE.partition("@")[2]
    return all(marked and (one.image.endswith(digest) if _is_of_earlier_release() else one.id in ids) for one in found)


def _own_containers() -> list[NodeContainer]:
    """Our nodes. Raises ClusterError if the cluster of our name is somebody else's."""
    found = _containers()
    if not _are_ours(found):
        raise _foreign_cluster_error()
    return found


def _foreign_cluster_error() -> ClusterError:
    return ClusterError(
        f"Docker has a kind cluster called {_NAME} that the state folder {state_folder()} doesn't record, so it "
        "is left as it is. If it is from a run with sudo or with another SLUICE_STATE, run in that way again. A run "
        "that was killed may have left it, too. If you "
        f"no longer need it and its data: `kind delete cluster --name {_NAME}`, or without kind "
        f"`docker rm --force --volumes $(docker ps --all --quiet --filter label={_LABEL})`"
    )


def _kind(*arguments: str, stdin: str = "") -> str:
    return _run(str(binaries.kind()), *arguments, f"--name={_NAME}", stdin=stdin)


def _run(*command: str, stdin: str = "") -> str:
    # With this variable, kind would act on the containers of another runtime than the one that is asked here.
    settings = {name: value for name, value in os.environ.items() if name != "KIND_EXPERIMENTAL_PROVIDER"}
    done = subprocess.run(
        command, input=stdin, env=settings, capture_output=True, text=True, errors="replace", check=False
    )
    if done.returncode != 0:
        raise ClusterError(f"`{' '.join(command)}` failed:\n{done.stderr.rstrip()}")
    return done.stdout
