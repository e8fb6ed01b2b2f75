"""Tells at the end of a run what the independent checker of replays has found: a plugin of the root ``conftest.py``.

``SLUICE_TEST_CHECKS`` names a file to which the same is added, a line for each check.
"""

import os
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Final

import pytest

from harness.replay_checks.checker import noted

FILE: Final = "SLUICE_TEST_CHECKS"
_PROPERTY: Final = "check of a replay"
"""Under which checks go with the report of their test, from whichever process it ran in."""


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Give the report of a test the checks that it made."""
    if call.when == "call":
        item.user_properties += [(_PROPERTY, [one.faults, one.records, one.result]) for one in noted]
        noted.clear()
    return (yield)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """The table, if there were such tests."""
    rows = sorted(_rows(terminalreporter))
    if not rows or hasattr(terminalreporter.config, "workerinput"):  # one of several processes, which nobody reads
        return
    terminalreporter.section("replays, as an independent client reads them")
    for test, faults, records, result in rows:
        terminalreporter.line(f"{records:>9,} records  {result}  {test}{f' ({faults})' if faults else ''}")
    if name := os.environ.get(FILE):
        path = Path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a") as file:
            file.writelines("\t".join(map(str, row)) + "\n" for row in rows)


def _rows(terminalreporter: pytest.TerminalReporter) -> Iterator[tuple[str, str, int, str]]:
    for reports in terminalreporter.stats.values():
        for report in reports:
            if getattr(report, "when", None) == "call":
                test = report.nodeid.rpartition("::")[2]
                yield from ((test, *said) for name, said in report.user_properties if name == _PROPERTY)
