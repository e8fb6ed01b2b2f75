"""Background processes that outlive the command that started them, and can be found and stopped reliably.

Each carries the state folder in its environment (what it starts inherits that, as containerd's shims do) and writes its
own pid file before it becomes the program: no moment of a killed ``up`` leaves one that is not found, and no process of
somebody else is ever taken for ours.
"""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final

from harness.processes.process_status import read_process

SELDOM_COLLECTED: Final = {"GOGC": "300"}
"""Programs of Go collect garbage when there is three times as much as is in use, which is little here."""
_MARK: Final = "SLUICE_EMBEDDED_CLUSTER"
_LONGEST_EXEC: Final = 10.0
"""Seconds."""


class Processes:
    """Long-running processes of the cluster in ``state``."""

    def __init__(self, state: Path) -> None:
        self._mark = f"{_MARK}={state}".encode()
        self._environment = {_MARK: str(state)}
        self._pids = state / "run"
        self._commands = state / "commands"
        self.logs = state / "logs"

    def start(self, name: str, command: Sequence[str], environment: Mapping[str, str] | None = None) -> None:
        """Start ``name``, away from our terminal and session; its output goes to ``logs/<name>.log``."""
        self._pids.mkdir(parents=True, exist_ok=True)
        self.logs.mkdir(parents=True, exist_ok=True)
        self._commands.mkdir(parents=True, exist_ok=True)
        (self._commands / name).write_text(json.dumps([list(command), dict(environment or {})]))
        with (self.logs / f"{name}.log").open("ab") as log:
            subprocess.Popen(
                ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self._pids / name), *command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                cwd="/",
                env={**os.environ, **SELDOM_COLLECTED, **self._environment, **(environment or {})},
            )

    def restart(self, name: str) -> None:
        """Start ``name`` as it was started before, unless it runs."""
        if not self._runs(self._pids / name):
            self.start(name, *json.loads((self._commands / name).read_text()))

    def signal(self, name: str, number: signal.Signals) -> None:
        """Send a signal to ``name``; with SIGKILL, wait until it is gone. One that doesn't run gets none."""
        if not self._runs(file := self._pids / name):
            return
        pid = int(file.read_text())
        os.kill(pid, number)
        if number == signal.SIGKILL:
            wait_gone([pid])

    def end(self, name: str) -> None:
        """End ``name`` for good: it isn't missed any more."""
        file = self._pids / name
        if file.exists():
            self.signal(name, signal.SIGKILL)
            file.unlink()

    def alive(self) -> dict[str, bool]:
        """Whether each process that was started still runs."""
        if not self._pids.is_dir():
            return {}
        return {file.name: self._runs(file) for file in sorted(self._pids.iterdir())}

    def tail(self, name: str, characters: int = 2000) -> str:
        """The end of a log."""
        return (self.logs / f"{name}.log").read_text(errors="replace")[-characters:]

    def ours(self) -> list[int]:
        """Pids of all processes that were started here, and of those that they started, whose pid file or not."""
        return [int(entry) for entry in os.listdir("/proc") if entry.isdigit() and self._carries_mark(int(entry))]

    def _runs(self, pid_file: Path) -> bool:
        text = pid_file.read_text().strip()
        return text.isdigit() and self._carries_mark(int(text))

    def _carries_mark(self, pid: int) -> bool:
        if pid == os.getpid():
            return False
        return self._mark in _environment(pid).split(b"\0")


def _environment(pid: int) -> bytes:
    """The environment of a process; empty if it has ended (a zombie's is too) or is the kernel's own.

    In the middle of an exec it reads as empty although the process runs (proc(5): ``env_start`` isn't set yet), for as
    long as it takes to read the program from the disk: that is waited out.
    """
    folder = Path(f"/proc/{pid}")
    deadline = time.monotonic() + _LONGEST_EXEC
    try:
        while not (found := (folder / "environ").read_bytes()) and time.monotonic() < deadline:
            (folder / "exe").readlink()  # raises for a zombie and for the kernel's own
            process = read_process(pid)
            if process is None or process.environment_address:  # it really has none
                return (folder / "environ").read_bytes()
            time.sleep(0.001)
    except OSError:
        return b""
    return found


def command_line(pid: int) -> bytes:
    """Program and arguments of a process, each ended by a zero byte; empty if it has ended."""
    try:
        return Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return b""


def kill(pids: Iterable[int]) -> None:
    """End processes at once (SIGKILL); those that have ended already are fine."""
    for pid in pids:
        try:
            os.kill(pid, signal.SIGKILL)
        except ProcessLookupError:
            continue


def wait_gone(still_there: Iterable[int], timeout: float = 10) -> None:
    """Wait until none of these processes runs (a zombie doesn't). Raises TimeoutError that names the rest."""
    left = set(still_there)
    deadline = time.monotonic() + timeout
    while left := {pid for pid in left if _runs(pid)}:
        if time.monotonic() > deadline:
            raise TimeoutError(f"processes {sorted(left)} don't end although they were killed")
        time.sleep(0.02)


def _runs(pid: int) -> bool:
    process = read_process(pid)
    return process is not None and process.is_running
