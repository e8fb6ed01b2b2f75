"""Finds and kills every process that a command has started, including those that have left its session."""

import os
import secrets
import signal
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from harness.processes.process_status import list_processes

_KILL_SECONDS: Final = 10


class ProcessTree:
    """The processes that have inherited ``environment``, and their descendants.

    The variable identifies a process whose parent has exited, and the parent identifies a process that was given
    another environment.
    """

    def __init__(self) -> None:
        self._variable = f"SLUICE_TREE_{secrets.token_hex(8)}"
        self.environment = {self._variable: "1"}
        self._start_times: dict[int, int] = {}

    def find(self) -> list[int]:
        """The ids of those that are running. They are remembered, so that they are still found without their parent."""
        running = [process for process in list_processes() if process.is_running]
        found = {
            process.pid
            for process in running
            if self._start_times.get(process.pid) == process.start_time or self._is_marked(process.pid)
        }
        while children := {process.pid for process in running if process.parent in found} - found:
            found |= children
        self._start_times = {process.pid: process.start_time for process in running if process.pid in found}
        return sorted(found)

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
