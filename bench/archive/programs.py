"""Runs a program, and measures its duration, CPU time and peak memory from the start of its process."""

import asyncio
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from harness.processes.lifecycle import free_port

SLUICE: Final = (sys.executable, str(Path(__file__).parents[2] / "operator_image" / "entrypoint"))
"""The command ``sluice`` of this tree, as a container starts it."""
POLL_SECONDS: Final = 0.01
PATIENCE_SECONDS: Final = 300.0


@dataclass(frozen=True)
class ProgramCost:
    """Seconds until a program's work was done, the CPU seconds of its whole life, and its largest resident size."""

    seconds: float
    cpu_seconds: float
    rss_mb: float


class MeasuredProgram:
    """A process whose output goes to ``log``. The end of a ``with`` block kills it."""

    def __init__(self, command: Sequence[str], log: Path, environment: Mapping[str, str] | None = None) -> None:
        self.log = log
        self.started = time.monotonic()
        self.cpu_seconds = self.rss_mb = 0.0
        with log.open("wb") as output:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment
            )

    def __enter__(self) -> MeasuredProgram:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def poll(self) -> int | None:
        """The exit code, or None while it runs. Each call notes its memory: ``ru_maxrss`` may be its parent's."""
        if self._process.returncode is None:
            pid = self._process.pid
            with suppress(ProcessLookupError):
                if found := re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text()):
                    self.rss_mb = int(found[1]) / 1024
            ended, status, usage = os.wait4(pid, os.WNOHANG)
            if ended:
                self._process.returncode = os.waitstatus_to_exitcode(status)
                self.cpu_seconds = usage.ru_utime + usage.ru_stime
        return self._process.returncode

    def send_signal(self, number: signal.Signals) -> None:
        """Signal it, unless it has ended."""
        if self.poll() is None:
            os.kill(self._process.pid, number)

    def kill(self) -> None:
        """End it without warning."""
        self.send_signal(signal.SIGKILL)
        while self.poll() is None:
            time.sleep(POLL_SECONDS)

    def explain_exit(self) -> str:
        """The program's exit code and the end of its log."""
        return f"{self.log.stem} has exit code {self.poll()}:\n{self.log.read_text(errors='replace')[-2000:]}"

    async def finish(self, expected_code: int = 0, done_at: float | None = None) -> ProgramCost:
        """Wait for its end, which counts unless its work was ``done_at`` an earlier time.

        Raises:
            RuntimeError: it has another exit code.
        """
        async with asyncio.timeout(PATIENCE_SECONDS):
            while self.poll() is None:  # noqa: ASYNC110 - each look notes its memory
                await asyncio.sleep(POLL_SECONDS)
        if self.poll() != expected_code:
            raise RuntimeError(self.explain_exit())
        seconds = (done_at or time.monotonic()) - self.started
        return ProgramCost(round(seconds, 3), round(self.cpu_seconds, 3), round(self.rss_mb, 1))


def start_operator(folder: Path, kubeconfig: Path, namespace: str) -> MeasuredProgram:
    """Start ``sluice operator``, with its log in ``folder``."""
    settings = {"NAMESPACE": namespace, "POD_NAME": "operator", "METRICS_PORT": free_port()}
    settings["WEBHOOK_PORT"] = free_port()
    environment = {**os.environ, "KUBECONFIG": str(kubeconfig)}
    environment |= {f"SLUICE_{name}": str(value) for name, value in settings.items()}
    return MeasuredProgram([*SLUICE, "operator"], folder / f"operator-{time.monotonic_ns()}.log", environment)
