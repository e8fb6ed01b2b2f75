"""The packages and advice of ``hack/setup.sh``, on machines that are played by a few programs on PATH.

``SLUICE_TEST_SHELL`` names another shell than ``sh``, such as the bash 3.2 of macOS.
"""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.builds.cache import ROOT
from tests.support.played_docker import NO_DAEMON

JAVA = "echo java.base@25.0.3; echo jdk.compiler@25.0.3"
PYTHON_VERSION = (ROOT / ".python-version").read_text().strip()
JAVA_OF_MACOS = "echo 'Unable to locate a Java Runtime.' >&2; exit 1"
ROOTFUL = "8000000000 2 systemd true true true [name=seccomp,profile=builtin name=cgroupns]"


class PlayedMachine:
    """A checkout on a root's Debian that has Python, Java and Maven, and nothing else."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.bin = folder, folder / "bin"
        self.settings = {"PATH": str(self.bin), "HOME": str(folder), "SLUICE_STATE": str(folder / "state")}
        self.bin.mkdir()
        (folder / "hack").mkdir()
        script = (ROOT / "hack" / "setup.sh").read_text()
        (folder / "hack" / "setup.sh").write_text(script.replace(":/usr/sbin:/sbin", ""))
        for name in ("harness", "operator", "hack/uv.lock", "requirements-dev.lock", "pyproject.toml", "setup.py"):
            (folder / name).symlink_to(ROOT / name)
        (folder / ".python-version").write_text(f"{PYTHON_VERSION}\n")
        for name in ("awk", "cat", "cut", "df", "dirname", "env", "sed", "sha256sum", "sort", "tail"):
            (self.bin / name).symlink_to(str(shutil.which(name)))
        (self.bin / "sh").symlink_to(os.environ.get("SLUICE_TEST_SHELL") or "/bin/sh")
        log = f'echo "${{0##*/}} $*" >>{folder}/log'
        self.add("dpkg", log)
        self.add("sudo", 'exec "$@"')
        self.add("../hack/uv-install.sh", log)
        self.add("java", JAVA)
        self.add("mvn", "echo Apache Maven 3.10.3")
        self.add_python("python3", PYTHON_VERSION)
        self.add("apt-get", log)
        self.become("Linux x86_64", user=0)

    def add(self, program: str, script: str = "") -> None:
        (self.bin / program).write_text(f"#!/bin/sh\n{script}\n")
        (self.bin / program).chmod(0o755)

    def add_python(self, program: str, version: str) -> None:
        create = '/bin/mkdir -p .venv/bin; /bin/cp "$0" .venv/bin/python'
        self.add(program, f'case "$*" in -c*) echo {version} ;; "-m venv"*) {create} ;; esac')

    def become(self, system: str, *, user: int = 1000, manager: str = "apt-get") -> None:
        name, processor = system.split()
        self.add("uname", f'if [ "$1" = -s ]; then echo {name}; else echo {processor}; fi')
        self.add("id", f"echo {user}")
        if manager != "apt-get":
            (self.bin / "apt-get").rename(self.bin / manager)

    def add_docker(self, info: str = ROOTFUL, containers: str = "") -> None:
        self.add("docker", f"case $1 in info) echo '{info}' ;; ps) echo '{containers}' ;; esac")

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
    packages = " ".join(machine.set_up()).split()
    assert [name in packages for name in ("buildah", "mmdebstrap", "gpg")] == [images] * 3
    assert ("containerd" in packages) is containers


def test_an_interrupted_installation_is_finished_first(machine: PlayedMachine) -> None:
    first, second, third = machine.set_up()
    assert first.endswith("--configure -a")
    assert second.startswith("apt-get update")
    assert third.startswith("apt-get install")


def test_nothing_is_done_where_all_is_there(machine: PlayedMachine) -> None:
    machine.add_docker()
    first = machine.set_up("demo")
    assert all(line.startswith("uv-install.sh") for line in first)
    assert machine.set_up("demo") == first


def test_a_debian_without_docker_gets_everything_in_one_installation(machine: PlayedMachine) -> None:
    [installed] = [line.split() for line in machine.set_up("demo") if line.startswith("apt-get install")]
    assert {"buildah", "containerd"} <= set(installed)
    assert (machine.folder / ".venv" / ".stamp").exists()


@pytest.mark.parametrize("what", ["all", "demo"])
def test_a_docker_that_does_not_answer_is_quoted(what: str, machine: PlayedMachine) -> None:
    machine.become("Linux x86_64")
    machine.add("docker", f"echo Client:; echo '{NO_DAEMON}' >&2; exit 1")
    machine.add("mvn", "exit 127")
    said = machine.get_refusal(what)
    assert NO_DAEMON in said
    assert "join the group docker" in said
    assert "Maven" in said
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
    (machine.bin / "mvn").unlink()
    machine.add("python3", "exit 1")
    said = machine.get_refusal()
    assert said.count("brew install --cask docker-desktop") == 1
    assert said.endswith(f"brew install temurin maven go python@{PYTHON_VERSION}{more}\n")
    assert "apt" not in said


def test_a_mac_that_has_everything_notices_other_lock_files_without_sha256sum(machine: PlayedMachine) -> None:
    machine.become("Darwin arm64", manager="brew")
    machine.add_docker()
    machine.add("go", "echo go1.100.0")
    (machine.bin / "sha256sum").unlink()
    machine.add("shasum", f'[ "$*" = "-a 256" ] && exec {shutil.which("sha256sum")}')
    machine.set_up("demo")
    assert len((machine.folder / ".venv" / ".stamp").read_text().strip()) == 64


def test_fedora_is_told_its_own_packages(machine: PlayedMachine) -> None:
    machine.become("Linux x86_64", manager="dnf")
    assert "sudo dnf install moby-engine" in machine.get_refusal()
    assert machine.get_refusal("browser").endswith("sudo dnf install chromium\n")


@pytest.mark.parametrize("java", ["echo jdk.compiler@21.0.2", "echo java.base@25.0.1", "exit 1"])
def test_a_java_that_is_old_or_has_no_compiler_is_refused(java: str, machine: PlayedMachine) -> None:
    machine.add("java", java)
    assert "Java 25 or newer with its compiler is missing" in machine.get_refusal()


def test_an_old_python_maven_and_go_are_named_together(machine: PlayedMachine) -> None:
    machine.become("Linux aarch64")
    machine.add_docker()
    machine.add_python("python3", "3.11")
    machine.add("mvn", "echo Apache Maven 3.9.9")
    machine.add("go", "echo go1.9.7")
    said = machine.get_refusal()
    assert f"Python {PYTHON_VERSION} with its venv module is missing" in said
    assert "Maven 3.10 or newer is missing" in said
    assert "Go 1.27.0 or newer is missing (this is 1.9.7)" in said


def test_the_environment_gets_the_projects_python_even_if_it_had_another_one(machine: PlayedMachine) -> None:
    machine.add_python("python3", "3.99")
    machine.add_python(f"python{PYTHON_VERSION}", PYTHON_VERSION)
    (machine.folder / ".venv" / "bin").mkdir(parents=True)
    machine.add_python("../.venv/bin/python", "3.11")
    machine.set_up("python")
    assert f"echo {PYTHON_VERSION} " in (machine.folder / ".venv" / "bin" / "python").read_text()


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
    machine.add_docker()
    machine.add_docker(info, containers)
    assert words in machine.get_refusal()
    assert machine.set_up("packages") == []


@pytest.mark.parametrize(
    "info", ["4100000000 2 systemd true true true [name=rootless]", "4100000000 1 cgroupfs true true true []"]
)
def test_rootless_docker_and_cgroup_v1_are_each_fine(info: str, machine: PlayedMachine) -> None:
    machine.add_docker()
    machine.add_docker(info)
    assert machine.set_up("demo")


def test_a_kubernetes_of_ones_own_needs_a_way_for_images(machine: PlayedMachine) -> None:
    machine.add_docker()
    machine.settings["SLUICE_CLUSTER"] = "kubeconfig"
    assert "Set SLUICE_LOAD_COMMAND" in machine.get_refusal()


def test_an_old_node_is_refused(machine: PlayedMachine) -> None:
    machine.add("npm")
    machine.add("node", "echo v18.19.0")
    assert "Node.js 26 or newer with npm is missing" in machine.get_refusal("node")
    machine.add("node", "echo v26.15.1")
    assert machine.set_up("node") == []
