"""Reads the status of this computer's processes from ``/proc``."""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class ProcessStatus:
    """Fields of ``/proc/<pid>/stat``.

    Attributes:
        is_running: false for a process that has exited, but that its parent hasn't collected yet.
        cpu_ticks: the CPU time of the process, and of the children that it has collected.
        start_time: distinguishes the process from a later one with the same id.
        environment_address: 0 in the middle of an exec.
    """

    pid: int
    is_running: bool
    parent: int
    group: int
    cpu_ticks: int
    start_time: int
    environment_address: int


def read_process(pid: int) -> ProcessStatus | None:
    """The status of a process, or None if there is no such process."""
    try:
        line = Path(f"/proc/{pid}/stat").read_bytes()
    except OSError:
        return None
    # The program's name comes before these fields, and may contain spaces and parentheses.
    fields = line.rpartition(b")")[2].split()
    if not fields:
        return None
    return ProcessStatus(
        pid=pid,
        is_running=fields[0] not in (b"Z", b"X"),
        parent=int(fields[1]),
        group=int(fields[2]),
        cpu_ticks=sum(map(int, fields[11:15])),
        start_time=int(fields[19]),
        environment_address=int(fields[47]),
    )


def list_processes() -> list[ProcessStatus]:
    """The status of every process."""
    found = (read_process(int(folder.name)) for folder in Path("/proc").glob("[0-9]*"))
    return [process for process in found if process is not None]
