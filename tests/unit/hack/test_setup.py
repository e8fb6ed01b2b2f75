"""The packages and advice of ``hack/setup.sh``, on machines that are played by a few programs on PATH.

``SLUICE_TEST_SHELL`` names another shell than ``sh``, such as the bash 3.2 of macOS.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from hack.cache import ROOT
from tests.support.played_docker import NO_DAEMON

JAVA_17 = "echo java.base@17.0.15; echo jdk.compiler@17.0.15"
JAVA_OF_MACOS = "echo 'Unable to locate a Java Runtime.' >&2; exit 1"
ROOTFUL = "8000000000 2 systemd true true true [name=seccomp,profile=builtin name=cgroupns]"


class PlayedMachine:
    """A checkout on a root's Debian with nothing installed. Its folder ``bin`` also stands for ``/usr/bin``."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.bin = folder, folder / "bin"
        self.settings = {"PATH": str(self.bin), "HOME": str(folder), "SLUICE_STATE": str(folder / "state")}
        self.bin.mkdir()
        (folder / "hack").mkdir()
        script = (ROOT / "hack" / "setup.sh").read_text().replace("=/usr/bin/", f"={self.bin}/")
        (folder / "hack" / "setup.sh").write_text(script.replace(":/usr/sbin:/sbin", ""))
        for name in ("e2e", "operator", "hack/uv.lock", "requirements-dev.lock", "pyproject.toml", "setup.py"):
            (folder / name).symlink_to(ROOT / name)
        for name in ("awk", "cat", "cut", "df", "dirname", "env", "sed", "sha256sum", "sort", "tail"):
            (self.bin / name).symlink_to(str(shutil.which(name)))
        (self.bin / "sh").symlink_to(os.environ.get("SLUICE_TEST_SHELL") or "/bin/sh")
        log = f'echo "${{0##*/}} $*" >>{folder}/log'
        self.add("dpkg", log)
        self.add("sudo", 'exec "$@"')
        self.add("../hack/uv-install.sh", log)
        self.add("../java", JAVA_17)
        self.add("../python3", '[ "$2" != venv ] || { /bin/mkdir -p .venv/bin; /bin/cp "$0" .venv/bin/python; }')
        self.add(
            "apt-get",
            f"""{log}
            case "$*" in *jre-headless*) /bin/cp java bin ;; esac
            case "$*" in *python3-venv*) /bin/cp python3 bin ;; esac""",
        )
        self.become("Linux x86_64", user=0)

    def add(self, program: str, script: str = "") -> None:
        (self.bin / program).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / program).chmod(0o755)

    def become(self, system: str, *, user: int = 1000, manager: str = "apt-get") -> None:
        name, processor = system.split()
        self.add("uname", f'if [ "$1" = -s ]; then echo {name}; else echo {processor}; fi')
        self.add("id", f"echo {user}")
        if manager != "apt-get":
            (self.bin / "apt-get").rename(self.bin / manager)

    def add_docker(self, info: str = ROOTFUL, containers: str = "") -> None:
        self.add("docker", f"case $1 in info) echo '{info}' ;; ps) echo '{containers}' ;; esac")

    def add_all(self) -> None:
        self.add_docker()
        self.add("mvn")
        for program in ("java", "python3"):
            shutil.copy(self.folder / program, self.bin)

    def set_up(self, what: str = "packages") -> list[str]:
        """Run the script, and return the commands by which it installed something."""
        done = self._run(what)
        assert done.returncode == 0, done.stderr
        return self._read_log()

    def get_refusal(self, what: str = "demo") -> str:
        """Run the script, which has to refuse before it installs anything, and return its message."""
        done = self._run(what)
        assert done.returncode == 1, done.stderr
        assert not self._read_log()
        assert not (self.folder / ".venv").exists()
        return done.stderr

    def _run(self, what: str) -> subprocess.CompletedProcess[str]:
        command = [str(self.bin / "sh"), str(self.folder / "hack" / "setup.sh"), what]
        return subprocess.run(command, env=self.settings, capture_output=True, text=True, check=False)

    def _read_log(self) -> list[str]:
        log = self.folder / "log"
        return log.read_text().splitlines() if log.exists() else []


@pytest.fixture
def machine(tmp_path: Path) -> PlayedMachine:
    return PlayedMachine(tmp_path)


@pytest.mark.parametrize(
    ("docker", "cluster", "images", "containers"),
    [
        (False, "", True, True),
        (True, "", False, False),
        (False, "kubeconfig", True, False),
        (True, "kubeconfig", False, False),
        (True, "embedded", False, True),
        (True, "kind", False, False),
    ],
)
def test_packages_follow_the_kubernetes_that_is_taken_and_who_builds_images(
    docker: bool, cluster: str, images: bool, containers: bool, machine: PlayedMachine
) -> None:
    machine.add("docker", "exit 0" if docker else "exit 1")
    machine.settings["SLUICE_CLUSTER"] = cluster
    packages = machine.set_up()[-1].split()
    assert "maven" in packages
    assert [name in packages for name in ("buildah", "mmdebstrap", "gpg")] == [images] * 3
    assert ("containerd" in packages) is containers


@pytest.mark.parametrize(
    ("answer", "java"),
    [
        ("echo Package: $2", "openjdk-17-jre-headless"),
        ("echo 'N: it is purely virtual' >&2", "default-jre-headless"),
        ("exit 100", "default-jre-headless"),
    ],
)
def test_a_release_without_java_17_gets_its_newer_one(answer: str, java: str, machine: PlayedMachine) -> None:
    machine.add_docker()
    machine.add("apt-cache", answer)
    assert java in machine.set_up()[-1].split()


def test_an_interrupted_installation_is_finished_first(machine: PlayedMachine) -> None:
    first, second, third = machine.set_up()
    assert first.endswith("--configure -a")
    assert second.startswith("apt-get update")
    assert third.startswith("apt-get install")


def test_nothing_is_done_where_all_is_there(machine: PlayedMachine) -> None:
    machine.add_all()
    first = machine.set_up("demo")
    assert all(line.startswith("uv-install.sh") for line in first)
    assert machine.set_up("demo") == first


@pytest.mark.parametrize(("user", "docker"), [(0, False), (1000, True)])
def test_a_bare_debian_gets_everything_in_one_installation(user: int, docker: bool, machine: PlayedMachine) -> None:
    machine.become("Linux x86_64", user=user)
    if docker:
        machine.add_docker()
    [installed] = [line.split() for line in machine.set_up("demo") if line.startswith("apt-get install")]
    assert {"default-jre-headless", "maven", "python3-venv"} <= set(installed)
    assert ("containerd" in installed) is not docker
    assert (machine.folder / ".venv" / ".stamp").exists()


@pytest.mark.parametrize("what", ["all", "demo"])
def test_a_docker_that_does_not_answer_is_quoted(what: str, machine: PlayedMachine) -> None:
    machine.become("Linux x86_64")
    machine.add("docker", f"echo Client:; echo '{NO_DAEMON}' >&2; exit 1")
    said = machine.get_refusal(what)
    assert NO_DAEMON in said
    assert "join the group docker" in said
    assert "maven" in said
    assert "buildah" not in said


def test_root_whose_kind_cluster_has_lost_its_docker_gets_no_other_containerd(machine: PlayedMachine) -> None:
    (machine.folder / "state").mkdir()
    (machine.folder / "state" / ".sluice-cluster").write_text("kind\n")
    machine.add("docker", "exit 1")
    assert "Docker doesn't answer" in machine.get_refusal()


def test_a_user_without_docker_is_not_led_to_a_kubernetes_that_needs_root(machine: PlayedMachine) -> None:
    machine.become("Linux x86_64")
    said = machine.get_refusal()
    assert "sudo apt-get install docker.io" in said
    assert "containerd" not in said


@pytest.mark.parametrize(("processor", "more"), [("arm64", ""), ("x86_64", " rust openssl@3")])
def test_a_new_mac_is_told_everything_at_once(processor: str, more: str, machine: PlayedMachine) -> None:
    machine.become(f"Darwin {processor}", manager="brew")
    machine.add("java", JAVA_OF_MACOS)
    machine.add("python3", "exit 1")
    said = machine.get_refusal()
    assert said.count("brew install --cask docker-desktop") == 1
    assert said.endswith(f"brew install temurin maven go python{more}\n")
    assert "apt" not in said


def test_a_mac_that_has_everything_notices_other_lock_files_without_sha256sum(machine: PlayedMachine) -> None:
    machine.become("Darwin arm64", manager="brew")
    machine.add_all()
    machine.add("go", "echo go1.100.0")
    (machine.bin / "sha256sum").unlink()
    machine.add("shasum", f'[ "$*" = "-a 256" ] && exec {shutil.which("sha256sum")}')
    machine.set_up("demo")
    assert len((machine.folder / ".venv" / ".stamp").read_text().strip()) == 64


@pytest.mark.parametrize("docker", [True, False])
def test_fedora_is_told_its_own_packages(docker: bool, machine: PlayedMachine) -> None:
    machine.become("Linux x86_64", manager="dnf")
    machine.add("python3")
    if docker:
        machine.add_docker()
    said = machine.get_refusal()
    assert said.endswith("sudo dnf install java-devel maven\n")
    assert ("Docker" in said) is ("moby-engine" in said) is not docker


@pytest.mark.parametrize("java", ["echo jdk.compiler@11.0.2", "echo java.base@21.0.1", "exit 1"])
def test_a_java_that_is_old_or_has_no_compiler_is_refused(java: str, machine: PlayedMachine) -> None:
    machine.add_all()
    (machine.folder / "own").mkdir()
    machine.add("../own/java", java)
    machine.settings["PATH"] = f"{machine.folder / 'own'}:{machine.bin}"
    assert "own/java isn't Java 17 or newer with its compiler" in machine.get_refusal()


def test_an_old_python_and_an_old_go_are_named_together(machine: PlayedMachine) -> None:
    machine.become("Linux aarch64")
    machine.add_all()
    machine.add("python3", "exit 1")
    machine.add("go", "echo go1.9.7")
    said = machine.get_refusal()
    assert "Python is older than 3.11" in said
    needed = (ROOT / "e2e/cluster/embedded/helm/go.mod").read_text().partition("\ngo ")[2].split()[0]
    assert f"Go {needed} or newer is missing (this is 1.9.7)" in said


@pytest.mark.parametrize(
    ("info", "containers", "words"),
    [
        (ROOTFUL, "0123456789ab", "kind delete cluster --name sluice"),
        ("2147483648 2 cgroupfs true true true []", "", "Docker has 2048 MiB of memory"),
        ("8000000000 2 systemd true true false [name=rootless]", "", "Delegate=yes"),
        ("8000000000 1 none false false false [name=rootless]", "", "cgroup v2"),
    ],
)
def test_a_docker_in_which_kind_would_fail_stops_only_the_demo(
    info: str, containers: str, words: str, machine: PlayedMachine
) -> None:
    machine.add_all()
    machine.add_docker(info, containers)
    assert words in machine.get_refusal()
    assert machine.set_up("packages") == []


@pytest.mark.parametrize(
    "info", ["4100000000 2 systemd true true true [name=rootless]", "4100000000 1 cgroupfs true true true []"]
)
def test_rootless_docker_and_cgroup_v1_are_each_fine(info: str, machine: PlayedMachine) -> None:
    machine.add_all()
    machine.add_docker(info)
    assert machine.set_up("demo")


def test_a_kubernetes_of_ones_own_needs_a_way_for_images(machine: PlayedMachine) -> None:
    machine.add_all()
    machine.settings["SLUICE_CLUSTER"] = "kubeconfig"
    assert "Set SLUICE_LOAD_COMMAND" in machine.get_refusal()


def test_node_and_npm_are_installed_for_azurite_unless_they_are_there(machine: PlayedMachine) -> None:
    installed = machine.set_up("node")
    assert installed[-1].split()[-2:] == ["nodejs", "npm"]
    machine.add("node")
    machine.add("npm")
    assert machine.set_up("node") == installed
