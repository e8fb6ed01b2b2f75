"""Processes and ports of tests."""

import os
import random
import signal
import socket
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from urllib.parse import urlsplit

from harness.processes.process_status import list_processes
from harness.waiting import wait_until

_taken: set[int] = set()


def free_port() -> int:
    """A free port on loopback, another at each call.

    Below the range from which Linux takes ports for outgoing connections: a server that was killed finds its port
    still free. Below those of NodePorts, too, and each of pytest's workers takes its own.
    """
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    while True:
        port = random.randrange(20000 + worker, 30000, workers)  # noqa: S311
        if port in _taken:
            continue
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        _taken.add(port)
        return port


class Process:
    """A process that ends with the tests, also when they are killed."""

    def __init__(self, command: Sequence[str], log: Path, env: Mapping[str, str] | None = None) -> None:
        self.log = log
        with log.open("ab") as output:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=env, start_new_session=True
            )
        # The guard's standard input closes when we die, however that happens.
        self._guard = subprocess.Popen(
            ["sh", "-c", 'read -r _; kill -9 "$1"', "guard", str(self.pid)],
            stdin=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def running(self) -> bool:
        return self.exit_code is None

    @property
    def exit_code(self) -> int | None:
        """None as long as it runs."""
        code = self._process.poll()
        if code is not None:
            self._release()
        return code

    def wait(self, timeout: float = 60) -> int:
        """Wait for its end; the exit code."""
        code = self._process.wait(timeout)
        self._release()
        return code

    def kill(self) -> None:
        """End it and all that it started without warning (SIGKILL)."""
        if self.running:
            os.killpg(self.pid, signal.SIGKILL)
            self._process.wait(30)
            wait_until(lambda: not _group_lives(self.pid), f"the end of process group {self.pid}")
        self._release()

    def children(self) -> list[int]:
        """Processes that it started and that haven't ended."""
        listed = Path(f"/proc/{self.pid}/task/{self.pid}/children")
        return [int(pid) for pid in listed.read_text().split()]

    def stop(self, timeout: float = 30) -> None:
        """Ask it to end (SIGTERM); SIGKILL after ``timeout`` seconds."""
        if self.running:
            self._process.terminate()
            try:
                self._process.wait(timeout)
            except subprocess.TimeoutExpired:
                self.kill()
        self._release()

    def tail(self, characters: int = 3000) -> str:
        """The end of its log."""
        return self.log.read_text(errors="replace")[-characters:]

    def _release(self) -> None:
        # The guard goes first: it must not shoot at a process number that belongs to another by then.
        self._guard.kill()
        self._guard.wait()
        if self._guard.stdin is not None:
            self._guard.stdin.close()


def server_listens(process: Process, url: str) -> bool:
    """Whether connections to ``url`` are accepted. Raises RuntimeError with the server's log if it has ended."""
    if not process.running:
        raise RuntimeError(f"the server for {url} ended with exit code {process.exit_code}:\n{process.tail()}")
    address = urlsplit(url)
    with socket.socket() as probe:
        return probe.connect_ex((address.hostname, address.port)) == 0


def _group_lives(group: int) -> bool:
    """Whether a process of the group hasn't ended, be it that nobody has collected it yet."""
    return any(process.group == group and process.is_running for process in list_processes())
