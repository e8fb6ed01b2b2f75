"""Measures the time and resources of one copy, in this process, in another process, or in finished programs."""

import os
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_TICKS: Final = os.sysconf("SC_CLK_TCK")


@dataclass(frozen=True)
class Run:
    """The measurements of one copy.

    They are the seconds until the last acknowledgement, the client's CPU seconds in that time, and the peak resident
    size of its processes in MB. Neither time includes the start of the program.
    """

    seconds: float
    cpu_seconds: float
    rss_mb: float


class Watch:
    """A stopwatch for a running process, which starts when it is created."""

    def __init__(self, process: int | None = None) -> None:
        """Measure ``process``, or the current process by default."""
        self._folder = Path("/proc") / ("self" if process is None else str(process))
        self._cpu = self._cpu_seconds()
        self._begun = time.monotonic()

    def read(self) -> Run:
        """The time and resources that the process has used so far."""
        return Run(time.monotonic() - self._begun, self._cpu_seconds() - self._cpu, self._status("VmHWM"))

    @property
    def rss_now_mb(self) -> float:
        """The resident size at this moment."""
        return self._status("VmRSS")

    def _cpu_seconds(self) -> float:
        after_name = (self._folder / "stat").read_text().rpartition(")")[2].split()
        return (int(after_name[11]) + int(after_name[12])) / _TICKS

    def _status(self, name: str) -> float:
        status = (self._folder / "status").read_text()
        (line,) = [line for line in status.splitlines() if line.startswith(f"{name}:")]
        return int(line.split()[1]) / 1024
