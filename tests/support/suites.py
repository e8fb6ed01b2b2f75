"""A plugin of the root ``conftest.py``: ``--suite`` chooses tests by ``hack/suites.py``, and CI fails on skips.

A run of a suite also prints each failure immediately, because it may be stopped before pytest prints its summary.
"""

import os
from collections.abc import Generator
from pathlib import Path

import pytest

from hack.phases import FAILING
from hack.suites import BY_NAME, SKIPS, names_test
from harness.builds.cache import ROOT
from harness.local_kubernetes.embedded.binaries import kubernetes_minor
from harness.local_kubernetes.provider import choose

_HOLDS_HERE = {
    "without root": lambda: os.geteuid() != 0,
    # kind runs a newer version than that.
    "before Kubernetes 1.35": lambda: choose().name == "embedded" and kubernetes_minor() < 35,
    "in a shallow clone": lambda: (ROOT / ".git" / "shallow").exists(),
    "on another Kubernetes than the embedded one": lambda: choose().name != "embedded",
}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--suite", choices=list(BY_NAME), help="only the tests of this suite or part of hack/suites.py")


def pytest_configure(config: pytest.Config) -> None:
    # The workers of xdist send their reports to the main process, which prints them.
    if config.getoption("suite") is not None and not hasattr(config, "workerinput"):
        config.pluginmanager.register(_FailurePrinter(config))


class _FailurePrinter:
    """Prints a line for ``hack/phases.py`` as soon as a test fails or a file can't be imported."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._print_if_failed(report)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self._print_if_failed(report)

    def _print_if_failed(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        if report.failed:
            self._config.get_terminal_writer().write(f"\n{FAILING}{report.nodeid}\n", flush=True)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Don't import the files of other suites."""
    name = config.getoption("suite")
    if name is None or not collection_path.match("test_*.py"):
        return None
    return None if BY_NAME[name].may_have(str(collection_path.relative_to(config.rootpath))) else True


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Leave out the tests of other suites in files that they share."""
    if (name := config.getoption("suite")) is not None:
        items[:] = [item for item in items if BY_NAME[name].has(item.nodeid)]


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return _failed_if_unlisted((yield))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return _failed_if_unlisted((yield))


def _failed_if_unlisted[Report: (pytest.TestReport, pytest.CollectReport)](report: Report) -> Report:
    """In CI, turn a skip into a failure unless it is listed for a machine like this."""
    if report.skipped and os.environ.get("CI") and not _is_listed(report.nodeid):
        # pytest counts no failure of a report that has this attribute.
        reason = vars(report).pop("wasxfail", None) or report.longrepr
        report.outcome = "failed"
        report.longrepr = f"CI allows only the skips that SKIPS in hack/suites.py lists for this machine: {reason}"
    return report


def _is_listed(test: str) -> bool:
    places = [where for where, names in SKIPS.items() if any(names_test(name, test) for name in names)]
    return any(_HOLDS_HERE[where]() for where in places)
