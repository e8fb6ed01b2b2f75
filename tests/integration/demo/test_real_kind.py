"""The real kind, driven as the demo drives it. Docker is played, so no node runs."""

import os
import sys
from pathlib import Path

import pytest
import yaml

from harness.local_kubernetes import kind, state
from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.kind import Kind
from tests.support import played_docker
from tests.support.played_docker import KUBEADM_FAILURE, PlayedDocker

FIRST = "sluice-control-plane"
PORTS = range(30064, 30128)


@pytest.fixture
def docker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> PlayedDocker:
    binaries.kind()
    program = tmp_path / "docker"
    program.write_text(f'#!/bin/sh\nexec "{sys.executable}" -I -S "{played_docker.__file__}" "{tmp_path}" "$@"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("SLUICE_STATE", str(tmp_path / "state"))
    monkeypatch.setattr(kind, "FAILURE_LOGS", tmp_path / "logs")
    monkeypatch.setattr(kind, "find_free_ports", lambda: PORTS)
    monkeypatch.setattr(Kind, "programs", lambda _: None)
    monkeypatch.setattr(Kind, "_find_unready_nodes", lambda *_: None)
    return PlayedDocker(tmp_path)


def test_kind_publishes_the_node_ports_and_gives_kubeadm_our_settings(docker: PlayedDocker) -> None:
    Kind().up(3)
    made = docker.containers()
    assert len(made) == 4
    assert {f"--publish=127.0.0.1:{port}:{port}/TCP" for port in PORTS} <= set(made[FIRST]["Args"])
    written = {body["kind"]: body for body in yaml.safe_load_all(docker.kubeadm_config(FIRST))}
    assert written["ClusterConfiguration"]["apiServer"]["extraArgs"]["service-node-port-range"] == "30064-30127"
    assert written["KubeletConfiguration"]["failCgroupV1"] is False

    state.kubeconfig_path().unlink()
    Kind().up()
    assert docker.containers() == made
    assert yaml.safe_load(state.kubeconfig_path().read_text())["current-context"] == "kind-sluice"

    Kind().down()
    assert not docker.containers()


def test_a_control_plane_that_fails_leaves_its_cause_and_its_logs_but_no_container(docker: PlayedDocker) -> None:
    docker.make_fail("kubeadm", KUBEADM_FAILURE)
    with pytest.raises(state.ClusterError) as failure:
        Kind().up()
    _, own, kubeadms, _ = str(failure.value).splitlines()
    assert own.startswith("ERROR: failed to create cluster: failed to init node with kubeadm")
    assert kubeadms == "error: error execution phase wait-control-plane: the kubelet is not healthy"
    assert (kind.FAILURE_LOGS / FIRST / "kubelet.log").read_text() == "the journal of the node\n"
    assert not docker.containers()


def test_a_port_that_docker_cannot_publish_is_reported(docker: PlayedDocker) -> None:
    words = "docker: Error response from daemon: Bind for 127.0.0.1:30070 failed: port is already allocated"
    docker.make_fail("run", words)
    with pytest.raises(state.ClusterError) as failure:
        Kind().up()
    assert words in str(failure.value).splitlines()
    assert "--publish" not in str(failure.value)
    assert not state.state_folder().exists()
