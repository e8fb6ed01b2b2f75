"""The termination message in the status of a node's pod: its text, and whether the disk was the cause.

The container's first process writes it (broker_image/README.md). If that process is killed too, the message has the
epochs that `broker_fencing` reads instead.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Any, Final

from sluice.plan.cluster.nodes.kafka_container_status import is_serving, kafka_status

_DISK: Final = re.compile(r"^disk (\w+): (.+?)\s*$", re.MULTILINE)
_DISK_VALUES: Final = re.compile(r"^disk-values: (\{.*\})\s*$", re.MULTILINE)
_FATAL: Final = re.compile(r"^fatal: (.+?)\s*$", re.MULTILINE)
_REFUSED: Final = "refused to start: "
"""Prefix of the entrypoint's message if it refuses to start Kafka, as with a disk of another cluster."""
_MACHINE_DOWN: Final = "Unknown"
"""containerd's termination reason for a container that went down with its machine."""


class DiskTrouble(StrEnum):
    """The reason that Kafka can't work with its disk, in the supervisor's words."""

    FULL = "full"
    UNWRITABLE = "unwritable"
    FAILED = "failed"
    """The disk can be written, but Kafka met an I/O error, such as an unreadable file."""


_DISK_ADVICE: Final[Mapping[DiskTrouble, str]] = {
    DiskTrouble.FULL: (
        "its disk is full ({detail}): raise storage.size in its pool, or storage.growTo if the volume has reached that "
        "size. If the volume is a directory on the Kubernetes node's disk, free up space there instead. Kafka starts "
        "again as soon as 64 MiB are free"
    ),
    DiskTrouble.UNWRITABLE: (
        "its disk isn't writable ({detail}): check the volume and the Kubernetes node, then delete the pod so that "
        "the volume is mounted again"
    ),
    DiskTrouble.FAILED: (
        "its disk has I/O errors ({detail}): replace the volume if other replicas of its partitions are in sync. A "
        "new pod would otherwise use the same volume again"
    ),
}


@dataclass(frozen=True)
class FullDisk:
    """A node's file system when it was found full, in bytes."""

    size: int
    free: int


@dataclass(frozen=True, kw_only=True)
class TerminationMessage:
    """The disk fault or fatal error in a container's termination message. ``text``: its first line, unless JSON."""

    text: str = ""
    disk: DiskTrouble | None = None
    detail: str = ""
    """Description of the disk's fault."""
    error: str = ""
    """The error that Kafka ended with, in its own words."""
    full_disk: FullDisk | None = None
    retries_disk: bool = False
    """The container has waited for its disk, and ended so that the next container starts Kafka."""

    @property
    def disk_advice(self) -> str:
        """The disk's fault and the remedy; empty if the disk wasn't the cause."""
        return _DISK_ADVICE[self.disk].format(detail=self.detail) if self.disk is not None else ""


def termination_message(container: Mapping[str, Any]) -> TerminationMessage:
    """Parse the latest termination message in a container's status, from its present or previous run."""
    return _read(str(last_termination(container).get("message") or ""))


def measure_full_disk(pod: Mapping[str, Any] | None) -> int | None:
    """The bytes that a node's file system had when it was found full; None unless the node still waits for room."""
    full = read_full_disk(pod)
    return full.size if full else None


def read_full_disk(pod: Mapping[str, Any] | None) -> FullDisk | None:
    """The supervisor's measurement of a full disk; None unless the node still waits for room."""
    words = termination_message(kafka_status(pod))
    return words.full_disk if words.disk is DiskTrouble.FULL and not is_serving(pod) else None


def infrastructure_failure_time(pod: Mapping[str, Any] | None) -> datetime | None:
    """The time at which Kafka's container last ended, if its disk or its machine was the cause; else None."""
    container = kafka_status(pod)
    ended, words = last_termination(container), termination_message(container)
    if words.disk is None and not words.retries_disk and ended.get("reason") != _MACHINE_DOWN:
        return None
    return datetime.fromisoformat(ended["finishedAt"])


def describe_termination(container: Mapping[str, Any]) -> str:
    """Error that Kafka ended with, or the reason that Kubernetes gives; empty if the container never ended."""
    ended, words = last_termination(container), termination_message(container)
    if words.error or not ended:
        return words.error
    if words.text.startswith(_REFUSED):
        return words.text
    reason = ended.get("reason")
    code = f"exit code {ended.get('exitCode', 'unknown')}"
    return f"{reason}, {code}" if reason and reason not in ("Error", "Completed") else code


def last_termination(container: Mapping[str, Any]) -> Mapping[str, Any]:
    """The container's most recent ``terminated`` state; empty if it never ended."""
    states = (container.get(state) or {} for state in ("state", "lastState"))
    return next((state["terminated"] for state in states if state.get("terminated")), {})


def _read(message: str) -> TerminationMessage:
    first = message.partition("\n")[0].strip()
    first_line = "" if first.startswith("{") else first
    fatal = _FATAL.search(message)
    error = fatal[1] if fatal else ""
    values = _read_disk_values(message)
    match = _DISK.search(message)
    if match is None or match[1] not in set(DiskTrouble):
        return TerminationMessage(text=first_line, error=error, retries_disk=values.get("retry") is True)
    return TerminationMessage(
        text=first_line, disk=DiskTrouble(match[1]), detail=match[2], error=error, full_disk=_find_full_disk(values)
    )


def _read_disk_values(message: str) -> Mapping[str, object]:
    """The values in the ``disk-values`` line, if there is one."""
    line = _DISK_VALUES.search(message)
    if line is None:
        return {}
    try:
        return dict(json.loads(line[1]))
    except ValueError, RecursionError:
        return {}


def _find_full_disk(values: Mapping[str, object]) -> FullDisk | None:
    size, free = values.get("sizeMiB"), values.get("freeMiB")
    if not isinstance(size, int) or not isinstance(free, int):
        return None
    return FullDisk(size=size * 2**20, free=free * 2**20)
