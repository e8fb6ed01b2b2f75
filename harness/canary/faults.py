"""Faults that are confined to single pods of the embedded Kubernetes cluster, and disappear with those pods."""

import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from harness.chaos.faults import REPLICATION_PORT
from harness.local_kubernetes.embedded import cgroups, packages
from harness.scenarios.kubectl import Body

_PERIOD_MICROS: Final = 100_000


def reject_followers(pod: Body, followers: Iterable[Body]) -> None:
    """Make a broker reject the other brokers' connections, while it still sends heartbeats and fetches from them.

    The kubelet and the operator use the same port, and can still connect.
    """
    packages.find_system_programs()
    containers = cgroups.find_pod(pod["metadata"]["uid"]).glob("*/cgroup.procs")
    pid = next(pid for container in containers for pid in container.read_text().split())
    sources = ",".join(follower["status"]["podIP"] for follower in followers)
    rule = ["INPUT", "-s", sources, "-p", "tcp", "--dport", str(REPLICATION_PORT), "-j", "REJECT"]
    command = ["nsenter", f"--net=/proc/{pid}/ns/net", "iptables", "--wait", "-I", *rule, "--reject-with", "tcp-reset"]
    subprocess.run(command, check=True)


@contextmanager
def limit_cpu(pods: Iterable[Body], cores: float) -> Iterator[None]:
    """Limit each pod to a fraction of a CPU core."""
    groups = [cgroups.find_pod(pod["metadata"]["uid"]) for pod in pods]
    try:
        for group in groups:
            _write_quota(group, round(cores * _PERIOD_MICROS))
        yield
    finally:
        for group in filter(Path.exists, groups):
            _write_quota(group, None)


def _write_quota(group: Path, micros: int | None) -> None:
    if (group / "cpu.max").exists():  # cgroup v2
        (group / "cpu.max").write_text(f"{micros or 'max'} {_PERIOD_MICROS}")
    else:
        (group / "cpu.cfs_quota_us").write_text(str(micros or -1))
