"""Cgroups of the nodes: one parent a node, under which its kubelet puts every pod (cgroup v1, hybrid and v2)."""

import os
import time
from pathlib import Path
from typing import Final

_ROOT: Final = Path("/sys/fs/cgroup")
_PREFIX: Final = "sluice-node-"
_SHARES: Final = {"cpu.shares": "8192", "cpu.weight": "800"}
"""Eight times the default, for v1 and v2. A cgroup gets as much of the processor as a single process beside it, so that
all pods of a node had to share what one busy client of a test got."""


def name(node: int) -> str:
    """Name of the parent of a node's pods, as a kubelet's ``cgroupRoot``."""
    return f"/{_PREFIX}{node}"


def make(node: int) -> None:
    """Make the parent in every controller."""
    for hierarchy in _hierarchies():
        controllers = hierarchy / "cgroup.controllers"
        if controllers.exists():
            _delegate(hierarchy)
        folder = hierarchy / name(node).lstrip("/")
        folder.mkdir(exist_ok=True)
        if controllers.exists():
            _delegate(folder)
        for setting in ("cpuset.cpus", "cpuset.mems"):  # in v1 nothing runs in a cpuset before these are filled in
            if (folder / setting).exists() and not (folder / setting).read_text().strip():
                (folder / setting).write_text((hierarchy / setting).read_text())
        for setting, value in _SHARES.items():
            if (folder / setting).exists():
                (folder / setting).write_text(value)


def processes(node: int | None = None) -> list[int]:
    """Pids of everything that runs in a pod, of one node or of all."""
    return sorted(
        {
            int(pid)
            for parent in _parents()
            if node is None or parent.name == name(node).lstrip("/")
            for folder, _, files in os.walk(parent)
            if "cgroup.procs" in files
            for pid in _lines(Path(folder) / "cgroup.procs")
        }
    )


def find_pod(uid: str) -> Path:
    """The cgroup that controls a pod's CPU time. Raises LookupError if the pod doesn't run on this computer."""
    for parent in _parents():
        if any((parent / setting).exists() for setting in _SHARES):
            for folder in parent.glob(f"kubepods/**/pod{uid}"):
                return folder
    raise LookupError(f"the pod with the uid {uid} has no cgroup")


def remove(timeout: float = 5) -> None:
    """Remove the parents and all below. Raises TimeoutError if something still runs in one."""
    deadline = time.monotonic() + timeout
    while True:
        for parent in _parents():
            for folder, _, _ in os.walk(parent, topdown=False):
                try:
                    os.rmdir(folder)
                except OSError:
                    continue  # busy for another moment: judged below
        left = _parents()
        if not left:
            return
        if time.monotonic() > deadline:
            raise TimeoutError(f"these cgroups stay busy: {', '.join(map(str, left))}")
        time.sleep(0.05)


def _hierarchies() -> list[Path]:
    if (_ROOT / "cgroup.controllers").exists():
        return [_ROOT]
    return [folder for folder in sorted(_ROOT.glob("*")) if (folder / "cgroup.procs").exists()]


def _delegate(folder: Path) -> None:
    """Let the cgroups below use every controller (v2)."""
    for controller in (folder / "cgroup.controllers").read_text().split():
        (folder / "cgroup.subtree_control").write_text(f"+{controller}")


def _parents() -> list[Path]:
    return [folder for hierarchy in _hierarchies() for folder in hierarchy.glob(f"{_PREFIX}[0-9]")]


def _lines(path: Path) -> list[str]:
    try:
        return path.read_text().split()
    except OSError:
        return []  # the cgroup went while we looked
