"""Runs the previous release beside the current code, so that a goal can be a ratio that holds on any computer.

A benchmark starts its measured process with the variables of `select_code`. That process then imports the package
``sluice`` of the release, but the same Python, the same libraries and the current benchmark. A ratio therefore shows
only what has changed in Sluice's own code.
"""

import compileall
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from statistics import median
from typing import Any, Final

from harness.scenarios.environment import ROOT
from harness.scenarios.releases import PREVIOUS, find_release_code

CURRENT: Final = "current"
"""The code in this checkout. The only other name of code is `PREVIOUS`, the commit of the previous release."""
ROUNDS: Final = 3
SLOWDOWN_GOAL: Final = 1.15
"""The highest allowed ratio to a release. It leaves room for the differences between runs of the same code."""


def find_checkout(code: str) -> Path:
    """The directory with the package, the CRDs and the chart of a release, or of the current code."""
    return ROOT if code == CURRENT else find_release_code(code)


@cache
def select_code(code: str) -> Mapping[str, str]:
    """The environment variables with which a Python process imports this code's package."""
    package = find_checkout(code) / "operator"
    # Otherwise the first run would be charged with the time and the memory that compiling takes.
    compileall.compile_dir(package, quiet=1)
    return {"PYTHONPATH": f"{package}:{ROOT}"}


def make_environment(code: str) -> dict[str, str]:
    """This process's environment with the variables of `select_code`."""
    return {**os.environ, **select_code(code)}


def take_turns[Contestant](contestants: Sequence[Contestant], rounds: int) -> Iterator[Contestant]:
    """Each contestant once in each round. The order is reversed after a round, so that a drift favours nobody."""
    for number in range(rounds):
        yield from reversed(contestants) if number % 2 else contestants


@dataclass(frozen=True, kw_only=True)
class ReleaseComparison:
    """The figures of alternating runs of a release and of the current code."""

    release: str
    """The commit that was measured. In a stored result, it can be older than the previous release."""
    runs: Mapping[str, Sequence[Mapping[str, float]]]
    """The figures of each run, by the name of the code."""

    def median(self, figure: str, code: str = CURRENT) -> float:
        """The median of a figure over the runs of one code."""
        return median(run[figure] for run in self.runs[code])

    def ratio(self, figure: str) -> float:
        """The current code's median, divided by the release's."""
        return round(self.median(figure) / self.median(figure, self.release), 3)

    def as_json(self) -> dict[str, Any]:
        """All runs, for a result file."""
        return {"release": self.release, "runs": self.runs}


def compare_with_release(measure: Callable[[str], Mapping[str, float]], rounds: int = ROUNDS) -> ReleaseComparison:
    """Call ``measure`` with `PREVIOUS` and with `CURRENT` in turns."""
    runs: dict[str, list[Mapping[str, float]]] = {PREVIOUS: [], CURRENT: []}
    for code in take_turns(list(runs), rounds):
        figures = measure(code)
        print(f"{code}:", ", ".join(f"{name} {value:.4g}" for name, value in figures.items()), flush=True)
        runs[code].append(figures)
    return ReleaseComparison(release=PREVIOUS, runs=runs)
