"""Runs tests in a forked process, with limits on its time and memory that don't depend on the computer's load."""

import os
import resource
import shutil
import signal
import tempfile
import time
from collections.abc import Callable, Generator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Final

import pytest

from bench.mutants.collection import Case
from bench.mutants.forks import fork

_MORE_MEMORY: Final = 3 * 2**30
_POLL_SECONDS: Final = 0.25

type Observer = Callable[[], object]
"""Called after each test. The result becomes `CaseRun.observed`."""


class Ending(Enum):
    PASSED = auto()
    FAILED = auto()
    STOPPED = auto()
    """The test ran out of time or memory, or its process died."""


@dataclass(frozen=True)
class CaseRun:
    """One run of one test."""

    ending: Ending
    error: str = ""
    """The class of the exception with which the test failed."""
    observed: object = None
    cpu_seconds: float = 0
    own_seconds: float = 0
    """The elapsed time, without the time in which the process waited for a CPU."""
    waited_seconds: float = 0


def run_cases(
    cases: Sequence[Case], prepare: Callable[[], Observer | None], limit: Callable[[Case], tuple[float, float]]
) -> Generator[tuple[Case, CaseRun]]:
    """Run the tests in one new process, until the first that doesn't pass. Close the generator to stop earlier.

    ``prepare`` runs first in that process. ``limit`` returns the CPU seconds and the own seconds that a test may use.
    """
    directory = tempfile.mkdtemp(prefix="mutant-")
    process, connection = fork(partial(_serve, cases, prepare, directory))
    try:
        try:
            connection.recv()
        except EOFError:
            raise RuntimeError("the process for the tests couldn't be prepared") from None
        for case in cases:
            run = _await_run(process, connection, *limit(case))
            yield case, run
            if run.ending is not Ending.PASSED:
                return
    finally:
        for kill in (os.killpg, os.kill):
            with suppress(ProcessLookupError):
                kill(process, signal.SIGKILL)
        os.waitpid(process, 0)
        connection.close()
        shutil.rmtree(directory, ignore_errors=True)


def _await_run(process: int, connection: Connection, most_cpu: float, most_own: float) -> CaseRun:
    first_cpu, first_own = _read_clocks(process)
    while True:
        has_ended = connection.poll(_POLL_SECONDS)
        if has_ended:
            with suppress(EOFError):
                run: CaseRun = connection.recv()
                return run if run.cpu_seconds <= most_cpu else replace(run, ending=Ending.STOPPED)
        cpu, own = _read_clocks(process)
        if has_ended or cpu - first_cpu > most_cpu or own - first_own > most_own:
            return CaseRun(Ending.STOPPED, cpu_seconds=cpu - first_cpu, own_seconds=own - first_own)


def _read_clocks(process: int) -> tuple[float, float]:
    """The CPU seconds of the process and its finished children, and a clock that stops while it waits for a CPU."""
    ticks = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[11:15]
    waited_ns = 0
    with suppress(FileNotFoundError):  # not every kernel has these statistics
        waited_ns = int(Path(f"/proc/{process}/schedstat").read_text().split()[1])
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), time.monotonic() - waited_ns / 1e9


def _serve(
    cases: Sequence[Case], prepare: Callable[[], Observer | None], directory: str, connection: Connection
) -> None:
    observe = prepare()
    _isolate(directory)
    failures = _Failures()
    cases[0].item.config.pluginmanager.register(failures)
    connection.send(None)
    for case, following in zip(cases, [*cases[1:], None], strict=True):
        first_cpu, first_own, start = _read_cpu_seconds(), _read_clocks(os.getpid())[1], time.monotonic()
        case.item.ihook.pytest_runtest_protocol(item=case.item, nextitem=following.item if following else None)
        cpu, own = _read_cpu_seconds() - first_cpu, _read_clocks(os.getpid())[1] - first_own
        waited = time.monotonic() - start - own
        connection.send(CaseRun(failures.ending, failures.error, observe() if observe else None, cpu, own, waited))
        if failures.ending is not Ending.PASSED:
            return


def _read_cpu_seconds() -> float:
    times = os.times()
    return time.process_time() + times.children_user + times.children_system


def _isolate(directory: str) -> None:
    """Give this process its own process group and temporary directory, no terminal, and a limit on its memory."""
    os.setpgid(0, 0)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    tempfile.tempdir = os.environ["TMPDIR"] = directory
    nothing = os.open(os.devnull, os.O_RDWR)
    for descriptor in range(3):
        os.dup2(nothing, descriptor)
    most = int(Path("/proc/self/statm").read_text().split()[5]) * resource.getpagesize() + _MORE_MEMORY
    resource.setrlimit(resource.RLIMIT_DATA, (most, most))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


class _Failures:
    """A plugin that notes the first failure."""

    ending = Ending.PASSED
    error = ""

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.failed and self.ending is Ending.PASSED:
            self.error = call.excinfo.typename if call.excinfo else ""
            self.ending = Ending.STOPPED if self.error == "MemoryError" else Ending.FAILED
        return report
