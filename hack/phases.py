"""Runs targets of the Makefile in parallel, logs their output, and reports the time that each took."""

import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from hack.process_tree import ProcessTree
from harness.builds.cache import ROOT

LOGS: Final = ROOT / "artifacts" / "logs"
CLOSING: Final = re.compile(r"^(=+ )?\d+ (passed|failed|error|skipped|deselected|warning|xfailed|xpassed).* in [\d.]+s")
FAILURE: Final = re.compile(r"^(FAILED|ERROR) \S+\.py\b")
FAILING: Final = "FAILING "
"""The start of the line that ``tests/support/suites.py`` prints as soon as a test fails."""
GRACE_SECONDS: Final = 60
"""The time that an interrupted phase gets to clean up."""
COLOURS: Final = re.compile(r"\x1b\[[0-9;]*m")


@dataclass
class Result:
    """How a phase went."""

    name: str
    """The arguments of ``make``: a target, and perhaps variables."""
    seconds: float
    code: int
    closing: list[str]
    """pytest's closing lines: one for each failed test, and the totals."""
    cores: float = 0
    """How many of the machine's cores were at work meanwhile, whoever for."""
    stopped: bool = False
    """Whether it was stopped at the deadline. The code then shows only whether a test had failed before that."""


def log_of(name: str) -> Path:
    """The file with all that a phase said."""
    return LOGS / f"{'-'.join(word.rpartition('=')[2] for word in name.split())}.log"


class Phase:
    """``make <name>`` while it runs: what it says goes to our output after ``prefix``, and to its log."""

    def __init__(self, name: str, prefix: str = "") -> None:
        self._name = name
        self._prefix = prefix
        self._started = self._ended = time.monotonic()
        self._closing: list[str] = []
        self._failing: list[str] = []
        self._tree = ProcessTree()
        self._process = subprocess.Popen(
            ["make", "--no-print-directory", *name.split()],
            cwd=ROOT,
            env={**os.environ, **self._tree.environment},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            bufsize=1,
            # Linux shares the processor among sessions, so a phase with many processes doesn't starve another.
            start_new_session=True,
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def wait(self, deadline: float | None) -> None:
        """Wait for its end, but not beyond ``deadline``, which is in seconds since the epoch."""
        self._reader.join(None if deadline is None else max(0, deadline - time.time()))

    def finish(self) -> Result:
        """Return its result. If it is still running, stop it first, and kill everything that it has started."""
        if not self._reader.is_alive():
            return Result(self._name, self._ended - self._started, self._process.wait(), self._closing)
        # The interruption itself can make tests fail, so only what is known before it counts.
        failing = list(self._failing)
        code = self._process.poll()
        print(f"\nThe time is up: stopping `make {self._name}`.", flush=True)
        self._tree.find()
        self.stop()
        if left := self._tree.kill():
            print(f"These processes of `make {self._name}` couldn't be killed:", *left, flush=True)
        self._reader.join(5)
        seconds = time.monotonic() - self._started
        if code is not None:  # make had finished, and a process that it left behind kept the output open
            return Result(self._name, seconds, code, self._closing)
        return Result(self._name, seconds, 1 if failing else 0, failing, stopped=True)

    def stop(self) -> None:
        """Interrupt all that it runs, as Ctrl-C does, so that fixtures clean up; kill it if that takes too long."""
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGINT)
            try:
                self._process.wait(GRACE_SECONDS)
            except subprocess.TimeoutExpired:
                os.killpg(self._process.pid, signal.SIGKILL)

    def _read(self) -> None:
        with log_of(self._name).open("w", buffering=1) as log:
            for line in self._process.stdout or ():
                sys.stdout.write(self._prefix + line)
                sys.stdout.flush()
                # The end of the output may be all that remains of a run on another machine.
                if CLOSING.match(bare := COLOURS.sub("", line).rstrip()) or FAILURE.match(bare):
                    self._closing.append(bare)
                elif bare.startswith(FAILING):
                    self._failing.append(bare)
                log.write(line)
        self._ended = time.monotonic()


def cpu_seconds() -> float:
    """CPU time of the whole machine: pods are no children of ours."""
    user, nice, system, _, _, irq, softirq, *_ = map(int, Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def run_phases(names: Sequence[str], deadline: float | None = None) -> list[Result]:
    """Run phases side by side, each to its end or until ``deadline``, which is in seconds since the epoch."""
    LOGS.mkdir(parents=True, exist_ok=True)
    print(f"\n── {' and '.join(names)} ".ljust(81, "─"), flush=True)
    targets = {name: name.split()[0] for name in names}
    width = max(map(len, targets.values()))
    running: list[Phase] = []
    begun, used = time.monotonic(), cpu_seconds()
    try:
        running.extend(Phase(name, f"{targets[name]:<{width}} │ " if len(names) > 1 else "") for name in names)
        for phase in running:
            phase.wait(deadline)
        with ThreadPoolExecutor() as pool:  # so that late phases clean up at the same time
            results = list(pool.map(Phase.finish, running))
        cores = (cpu_seconds() - used) / (time.monotonic() - begun)
        return [replace(result, cores=cores) for result in results]
    except BaseException:
        for phase in running:
            phase.stop()
        raise


def report(results: Sequence[Result]) -> None:
    """Print where the time went, and what pytest said."""
    print("\n── where the time went " + "─" * 57)
    print(f"{'phase':<40}{'seconds':>9}{f'of {os.cpu_count()} cores':>13}  result")
    for result in results:
        how = "ok" if result.code == 0 else f"FAILED ({result.code})"
        if result.stopped:
            how = "stopped" if result.code == 0 else "FAILED, then stopped"
        print(f"{result.name:<40}{result.seconds:>9.1f}{result.cores:>13.1f}  {how}")
    for result in results:
        if result.code != 0:
            print(f"\n`make {result.name}` failed. All it said: {os.path.relpath(log_of(result.name), ROOT)}")
            if result.name.split()[0] == "e2e":
                print("Objects, events and logs of each failed scenario: artifacts/")
    print()
    for result in results:
        for line in result.closing:
            print(f"{result.name.split()[0]}: {line}")
    sys.stdout.flush()
