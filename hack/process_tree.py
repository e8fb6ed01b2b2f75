"""Finds and kills every process that a command has started, including those that have left its session."""

from __future__ import annotations

import os
import secrets
import signal
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_KILL_SECONDS: Final = 10
_START_TIME: Final = 19
"""The position in ``/proc/<pid>/stat``, counted from the state."""


@dataclass(frozen=True)
class _Process:
    """A running process. Its start time distinguishes it from a later process with the same id."""

    pid: int
    start_time: int


class ProcessTree:
    """The processes that have inherited ``environment``, and their descendants.

    The variable identifies a process whose parent has exited, and the parent identifies a process that was given
    another environment.
    """

    def __init__(self) -> None:
        self._variable = f"SLUICE_TREE_{secrets.token_hex(8)}"
        self.environment = {self._variable: "1"}
        self._known: set[_Process] = set()

    def find(self) -> list[int]:
        """The ids of those that are running. They are remembered, so that they are still found without their parent."""
        parents = _list_parents()
        found = {process for process in parents if process in self._known or self._is_marked(process.pid)}
        while True:
            pids = {process.pid for process in found}
            children = {process for process, parent in parents.items() if parent in pids}
            if children <= found:
                self._known = found
                return sorted(pids)
            found |= children

    def kill(self) -> list[int]:
        """Kill them all, including any that start in the meantime. Returns the ids of those that don't exit."""
        deadline = time.monotonic() + _KILL_SECONDS
        while True:
            pids = self.find()
            if not pids or time.monotonic() > deadline:
                return pids
            for pid in pids:
                # A command under sudo can't be killed, and is returned at the end.
                with suppress(ProcessLookupError, PermissionError):
                    os.kill(pid, signal.SIGKILL)
            time.sleep(0.05)

    def _is_marked(self, pid: int) -> bool:
        try:
            return self._variable.encode() in Path(f"/proc/{pid}/environ").read_bytes()
        except OSError:  # it has exited, or belongs to another user
            return False


def _list_parents() -> dict[_Process, int]:
    """The parent's id for every running process of this computer."""
    parents = {}
    for folder in Path("/proc").iterdir():
        if not folder.name.isdigit():
            continue
        try:
            fields = (folder / "stat").read_bytes().rpartition(b")")[2].split()
        except OSError:  # it has exited
            continue
        if fields and fields[0] not in (b"Z", b"X"):
            parents[_Process(int(folder.name), int(fields[_START_TIME]))] = int(fields[1])
    return parents
