"""The local Kubernetes with Docker, against played programs. ``tests/integration/demo`` has the real kind."""

import json
import os
import shutil
import socket
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
import yaml

from harness.builds.builders import find_builder
from harness.local_kubernetes import kind, state
from harness.local_kubernetes.__main__ import main
from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.kind import NODE_IMAGE, Kind, is_port_free
from harness.local_kubernetes.provider import choose
from tests.support.played_docker import KUBEADM_FAILURE, NO_DAEMON, DockerRefusedError, PlayedDocker

FIRST = "sluice-control-plane"
FORBIDDEN = 'Error from server (Forbidden): nodes is forbidden: User "kubernetes-admin" cannot list resource "nodes"'


class PlayedLaptop:
    """Docker, kind and kubectl, in place of ``subprocess.run``."""

    def __init__(self, folder: Path) -> None:
        self.docker = PlayedDocker(folder)
        self.config: dict[str, Any] = {}
        self.busy_ports: set[int] = set()
        self.built: list[str] = []
        self.answers: list[str] = []
        """kubectl's next answers: an error, or the name of a node that isn't ready. After them, all are ready."""
        self.killed = False

    def run(self, command: Sequence[str], **options: Any) -> subprocess.CompletedProcess[str]:
        program, *arguments = command
        try:
            if program == "kind":
                assert "KIND_EXPERIMENTAL_PROVIDER" not in options["env"]
                said = self._run_kind(arguments, options["input"])
            else:
                said = self.docker.run(*arguments) if program == "docker" else self._list_nodes()
        except DockerRefusedError as error:
            return subprocess.CompletedProcess(command, 1, "", f"{error}\n")
        return subprocess.CompletedProcess(command, 0, said, "")

    def build(self, program: str) -> Path:
        self.built.append(program)
        return Path(program)

    def _run_kind(self, arguments: list[str], stdin: str) -> str:
        assert arguments[-1] == "--name=sluice"
        match arguments[:2]:
            case ["create", "cluster"]:
                assert not self.docker.containers()
                self.config = yaml.safe_load(stdin)
                for name in (FIRST, "sluice-worker", "sluice-worker2", "sluice-worker3")[: len(self.config["nodes"])]:
                    self.docker.add_node(name, NODE_IMAGE)
                if self.killed:
                    raise KeyboardInterrupt
                try:
                    self.docker.run("exec", FIRST, "kubeadm", "init")
                except DockerRefusedError as error:
                    failed = "ERROR: failed to create cluster: failed to init node with kubeadm"
                    raise DockerRefusedError(f"{failed}\n\nCommand Output: {error}") from error
                state.kubeconfig_path().touch()
            case ["export", "kubeconfig"]:
                self.docker.run("exec", FIRST, "cat", "/etc/kubernetes/admin.conf")
                state.kubeconfig_path().touch()
            case ["export", "logs"]:
                Path(arguments[2], "journal.log").write_text(self.docker.run("exec", FIRST, "journalctl"))
            case ["delete", "cluster"]:
                self.docker.run("rm", "-f", "-v", *self.docker.containers())
            case _:
                raise NotImplementedError(arguments)
        return ""

    def _list_nodes(self) -> str:
        answer = self.answers.pop(0) if self.answers else ""
        if answer == FORBIDDEN:
            raise DockerRefusedError(answer)
        unready = {"type": "Ready", "status": "False", "message": "cni plugin not initialized"}
        nodes = [
            {
                "metadata": {"name": name},
                "status": {"conditions": [unready if name == answer else {"type": "Ready", "status": "True"}]},
            }
            for name, body in self.docker.containers().items()
            if body["State"]["Status"] == "running"
        ]
        return json.dumps({"items": nodes})


@pytest.fixture
def laptop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> PlayedLaptop:
    played = PlayedLaptop(tmp_path)
    monkeypatch.setenv("SLUICE_STATE", str(tmp_path / "state"))
    monkeypatch.setenv("SLUICE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("KIND_EXPERIMENTAL_PROVIDER", "podman")
    monkeypatch.delenv("SLUICE_CLUSTER", raising=False)
    monkeypatch.setattr(subprocess, "run", played.run)
    monkeypatch.setattr(time, "sleep", lambda _: None)
    monkeypatch.setattr(kind, "FAILURE_LOGS", tmp_path / "logs")
    monkeypatch.setattr(kind, "is_port_free", lambda port: port not in played.busy_ports)
    for program in ("kind", "any_kubectl", "helm"):
        monkeypatch.setattr(binaries, program, lambda program=program: played.build(program))
    return played


@pytest.mark.parametrize(("busy", "first"), [(set(), 30000), ({30000}, 30064), ({30063, 30080}, 30128)])
def test_every_node_port_is_published_on_loopback_beside_busy_ports(
    busy: set[int], first: int, laptop: PlayedLaptop, capsys: pytest.CaptureFixture[str]
) -> None:
    laptop.busy_ports = busy
    Kind().up()
    assert Kind().node_address == "127.0.0.1"
    assert laptop.config["nodes"][0]["extraPortMappings"] == [
        {"containerPort": port, "hostPort": port, "listenAddress": "127.0.0.1"} for port in range(first, first + 64)
    ]
    assert f"service-node-port-range: {first}-{first + 63}" in laptop.config["kubeadmConfigPatches"][0]
    assert (f"is in use, so node ports are {first} to" in capsys.readouterr().out) is bool(busy)


def test_without_enough_free_ports_nothing_is_built(laptop: PlayedLaptop) -> None:
    laptop.busy_ports = set(range(30010, 33000, 50))
    with pytest.raises(state.ClusterError, match=r"64 free ports in a row.*lsof -nP -iTCP:30010"):
        Kind().up()
    assert not laptop.built


def test_a_port_that_a_program_listens_on_is_not_free() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert not is_port_free(port)
    assert is_port_free(port)


@pytest.mark.parametrize("command", ["up", "down", "status"])
@pytest.mark.parametrize("story", ["by hand", "other state", "ours replaced", "half made replaced"])
def test_a_cluster_of_our_name_that_we_did_not_make_is_left_alone(
    story: str, command: str, laptop: PlayedLaptop, capsys: pytest.CaptureFixture[str]
) -> None:
    if story == "ours replaced":
        Kind().up()
    if story == "half made replaced":
        state.claim_state("kind")
    laptop.docker.add_node(FIRST, NODE_IMAGE if story in ("other state", "ours replaced") else "kindest/node:v1.37.0")
    theirs, laptop.built = laptop.docker.containers(), []
    assert main([command]) == 1
    assert "kind delete cluster --name sluice" in capsys.readouterr().err
    assert laptop.docker.containers() == theirs
    assert not laptop.built


def test_our_cluster_stays_until_it_is_removed_or_gets_other_nodes(laptop: PlayedLaptop) -> None:
    Kind().up()
    made = laptop.docker.containers()
    Kind().up()
    assert laptop.docker.containers() == made
    Kind().up(3)
    assert len(laptop.docker.containers()) == 4
    Kind().down()
    Kind().down()
    assert not laptop.docker.containers()
    assert not state.state_folder().exists()


def test_what_a_killed_run_left_is_created_again(laptop: PlayedLaptop) -> None:
    laptop.killed = True
    with pytest.raises(KeyboardInterrupt):
        Kind().up()
    left, laptop.killed = laptop.docker.containers(), False
    Kind().up()
    assert laptop.docker.containers()[FIRST]["Id"] != left[FIRST]["Id"]


@pytest.mark.parametrize("command", ["up", "down"])
@pytest.mark.parametrize("how", ["interrupted", "killed without a chance to note anything"])
def test_a_cluster_that_another_run_made_after_ours_was_killed_is_left_alone(
    how: str, command: str, laptop: PlayedLaptop
) -> None:
    state.claim_state("kind")
    if how == "interrupted":
        laptop.killed = True
        with pytest.raises(KeyboardInterrupt):
            Kind().up()
        laptop.killed = False
    laptop.docker.add_node(FIRST, NODE_IMAGE)
    theirs = laptop.docker.containers()
    assert main([command]) == 1
    assert laptop.docker.containers() == theirs


def test_the_cluster_of_an_earlier_release_is_removed_only_on_request(laptop: PlayedLaptop) -> None:
    (state.claim_state("kind") / "whole").touch()
    laptop.docker.add_node(FIRST, NODE_IMAGE)
    with pytest.raises(state.ClusterError, match=r"without ports on 127\.0\.0\.1: remove it with `make cluster-down`"):
        Kind().up()
    Kind().down()
    assert not laptop.docker.containers()


@pytest.mark.parametrize("how", ["exited", "paused"])
def test_a_stopped_node_is_reported_and_started(
    how: str, laptop: PlayedLaptop, capsys: pytest.CaptureFixture[str]
) -> None:
    Kind().up()
    made = laptop.docker.containers()
    laptop.docker.set_state(FIRST, how)
    assert main(["status"]) == 1
    assert f"container {FIRST}: DEAD ({how})" in capsys.readouterr().out
    laptop.answers = [FORBIDDEN, FIRST]
    Kind().up()
    assert not laptop.answers
    assert laptop.docker.containers() == made
    assert main(["status"]) == 0


def test_a_stopped_node_whose_port_is_taken_keeps_its_data(laptop: PlayedLaptop) -> None:
    Kind().up()
    laptop.docker.set_state(FIRST, "exited")
    laptop.docker.make_fail("start", "Bind for 127.0.0.1:30000 failed: port is already allocated")
    with pytest.raises(state.ClusterError, match=r"(?s)127\.0\.0\.1:30000.*stop that program"):
        Kind().up()
    assert FIRST in laptop.docker.containers()


def test_kubernetes_is_up_only_when_its_workers_are_ready(laptop: PlayedLaptop) -> None:
    laptop.answers = ["sluice-worker", "sluice-worker3"]
    Kind().up(3)
    assert not laptop.answers


def test_a_node_that_never_gets_ready_is_named(laptop: PlayedLaptop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kind, "READY_SECONDS", 0)
    laptop.answers = ["sluice-worker2"]
    with pytest.raises(state.ClusterError, match=r"(?s)node sluice-worker2: cni plugin not initialized.*inotify"):
        Kind().up(3)


def test_a_failed_creation_shows_its_cause_and_keeps_the_logs(laptop: PlayedLaptop) -> None:
    laptop.docker.make_fail("kubeadm", KUBEADM_FAILURE)
    with pytest.raises(state.ClusterError) as failure:
        Kind().up()
    assert str(failure.value).splitlines()[1:] == [
        "ERROR: failed to create cluster: failed to init node with kubeadm",
        "error: error execution phase wait-control-plane: the kubelet is not healthy",
        f"kind's whole output and the nodes' logs are in {kind.FAILURE_LOGS}",
    ]
    assert KUBEADM_FAILURE.strip() in (kind.FAILURE_LOGS / "create.log").read_text()
    assert (kind.FAILURE_LOGS / "journal.log").exists()
    assert not laptop.docker.containers()


def test_a_docker_that_does_not_answer_is_quoted_and_only_root_does_without_it(
    laptop: PlayedLaptop, monkeypatch: pytest.MonkeyPatch
) -> None:
    laptop.docker.make_fail("version", NO_DAEMON)
    monkeypatch.setattr(shutil, "which", lambda program: f"/usr/bin/{program}")
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(state.ClusterError, match=r"(?s)Is the docker daemon running.*join the group docker"):
        choose().up()
    with pytest.raises(RuntimeError, match="Is the docker daemon running"):
        find_builder()
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert (choose().name, find_builder().name) == ("embedded", "buildah")
