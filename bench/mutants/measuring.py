"""Measures which lines of the package each test executes."""

import sys
from collections import defaultdict
from collections.abc import Generator, Sequence
from functools import partial
from itertools import batched
from pathlib import Path
from types import CodeType
from typing import Final, cast

import pytest

from bench.mutants.collection import Case
from bench.mutants.coverage_map import CoverageMap, MeasuredCase, save_measurement
from bench.mutants.forks import map_in_forks
from bench.mutants.project import Project
from bench.mutants.runner import Ending, Observer, run_cases

_TOOL: Final = 4
"""An id of ``sys.monitoring`` that Python doesn't reserve."""
_CASES_PER_FILE: Final = 500
_LIMITS: Final = (600.0, 600.0)


def update_map(project: Project, cache: Path, cases: Sequence[Case], jobs: int, *, again: bool = False) -> CoverageMap:
    """Measure the tests that the cache doesn't have, or all of them again, and return the map of these tests."""
    keys = {case.key for case in cases}
    known = {} if again else CoverageMap(cache, keys).cpu_seconds
    missing = [case for case in cases if case.key not in known]
    if missing:
        print(f"Measuring the coverage of {len(missing)} of {len(cases)} tests", flush=True)
    parts = batched(missing, _CASES_PER_FILE, strict=False)
    for _, failed in map_in_forks(partial(_measure, project, cache), parts, jobs):
        for name in failed:
            print(f"Fails without any mutation: {name}", flush=True)
    return CoverageMap(cache, keys)


def _measure(project: Project, cache: Path, cases: Sequence[Case]) -> list[str]:
    """Add the tests that pass to the cache, and return the names of the others."""
    sources = project.read_sources()
    measured: list[MeasuredCase] = []
    failed: list[str] = []
    while rest := cases[len(measured) + len(failed) :]:
        for case, run in run_cases(rest, partial(_start_recording, project, rest[0].item.config), lambda _: _LIMITS):
            if run.ending is Ending.PASSED:
                measured.append(MeasuredCase(case.key, run.cpu_seconds, cast("dict[str, int]", run.observed)))
            else:
                failed.append(case.name)
    if measured:
        save_measurement(cache, sources, measured)
    return failed


def _start_recording(project: Project, config: pytest.Config) -> Observer:
    recorder = _Recorder(project)
    config.pluginmanager.register(recorder)
    return recorder.take_lines


class _Recorder:
    """A plugin that lets Python report each line only once in each test, which adds about a sixth to the time."""

    def __init__(self, project: Project) -> None:
        self._modules = {str(file): project.name_module(file) for file in project.package.rglob("*.py")}
        self._lines: list[tuple[str, int]] = []
        self._of_fixtures: dict[str, list[tuple[str, int]]] = {}
        sys.monitoring.use_tool_id(_TOOL, "mutants")
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.PY_START, self._watch_function)
        sys.monitoring.register_callback(_TOOL, sys.monitoring.events.LINE, self._note_line)
        sys.monitoring.set_events(_TOOL, sys.monitoring.events.PY_START)

    def _watch_function(self, code: CodeType, _: int) -> object:
        if code.co_filename in self._modules:
            sys.monitoring.set_local_events(_TOOL, code, sys.monitoring.events.LINE)
        return sys.monitoring.DISABLE

    def _note_line(self, code: CodeType, line: int) -> object:
        self._lines.append((code.co_filename, line))
        return sys.monitoring.DISABLE

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[object]) -> Generator[None, object, object]:
        """Remember the lines of a fixture that several tests share, because it runs only for the first of them."""
        if fixturedef.scope == "function":
            return (yield)
        sys.monitoring.restart_events()
        start = len(self._lines)
        value = yield
        self._of_fixtures[fixturedef.argname] = self._lines[start:]
        return value

    def pytest_runtest_call(self, item: pytest.Item) -> None:
        for name in getattr(item, "fixturenames", ()):
            self._lines += self._of_fixtures.get(name, ())

    def take_lines(self) -> dict[str, int]:
        """The `MeasuredCase.lines` of the test that has just run."""
        executed, self._lines = self._lines, []
        lines: dict[str, int] = defaultdict(int)
        for file, line in executed:
            lines[self._modules[file]] |= 1 << line
        sys.monitoring.restart_events()
        return dict(lines)
