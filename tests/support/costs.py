"""Tells at the end of a run which test files used the processor most, with all the processes that they started."""

import os
import time
from collections import defaultdict
from collections.abc import Generator
from typing import Final

import pytest

from harness.processes.process_status import list_processes

SHOWN: Final = 20
_PROPERTY: Final = "CPU seconds, and seconds"
"""Under which they go with the reports of a test, from whichever process it ran in."""
_TICKS: Final = os.sysconf("SC_CLK_TCK")
_last = (time.monotonic(), 0.0)


def used() -> float:
    """CPU seconds of this process and of all that it started, also of those that have ended."""
    children: dict[int, list[int]] = defaultdict(list)
    ticks: dict[int, int] = {}
    for status in list_processes():
        children[status.parent].append(status.pid)
        ticks[status.pid] = status.cpu_ticks
    found = [os.getpid()]
    for process in found:
        found += children[process]
    return sum(ticks[process] for process in found) / _TICKS


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Give the reports of a test what was spent since the one before."""
    global _last
    before, _last = _last, (time.monotonic(), used())
    item.user_properties.append((_PROPERTY, [_last[1] - before[1], _last[0] - before[0]]))
    return (yield)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """The table, if there were tests of several files."""
    spent: dict[str, tuple[float, float]] = {}
    for reports in terminalreporter.stats.values():
        for report in reports:
            if getattr(report, "when", None) == "teardown":  # it has what was spent before as well
                file = report.nodeid.partition("::")[0]
                for cpu, seconds in (one for name, one in report.user_properties if name == _PROPERTY):
                    before = spent.get(file, (0.0, 0.0))
                    spent[file] = before[0] + cpu, before[1] + seconds
    if len(spent) < 2:
        return
    terminalreporter.section("files that used the processor most")
    total = tuple(map(sum, zip(*spent.values(), strict=True)))
    for (cpu, seconds), file in [
        (total, "all"),
        *sorted(zip(spent.values(), spent, strict=True), reverse=True)[:SHOWN],
    ]:
        terminalreporter.line(f"{cpu:>7.0f} s of CPU in {seconds:>5.0f} s  {file}")
