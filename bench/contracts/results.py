"""The figures of the contracts benchmark, computed from its runs."""

import statistics
from collections.abc import Mapping, Sequence
from typing import Final

from rich.table import Table

AT_LEAST: Final = {"migrate_vs_python": 8, "migrate_vs_java": 1, "translate_vs_opened": 0.8, "select_vs_python": 1.5}
AT_MOST: Final = {"worker_rss_mb": 250, "misread": 0}
_SPEEDS: Final = {
    "migrate_vs_python": ("sluice-migrate", "python-migrate"),
    "migrate_vs_java": ("sluice-migrate", "java-migrate"),
    "translate_vs_opened": ("sluice-translate", "sluice-opened"),
    "select_vs_python": ("sluice-select", "python-select"),
}

Runs = Mapping[str, Sequence[Mapping[str, float]]]
"""By contestant, the ``seconds``, ``cpu_seconds``, ``rss_mb`` and ``misread`` of each copy."""


def _find_median(runs: Runs, contestant: str, what: str = "seconds") -> float:
    return statistics.median(run[what] for run in runs[contestant])


def compute_figures(runs: Runs, warm_java_seconds: float) -> dict[str, float]:
    """Ratios compare medians. Memory and wrong records are those of all of Sluice's runs."""
    figures = {name: _find_median(runs, theirs) / _find_median(runs, ours) for name, (ours, theirs) in _SPEEDS.items()}
    figures["migrate_vs_warm_java"] = warm_java_seconds / _find_median(runs, "sluice-migrate")
    own = [run for contestant, some in runs.items() if contestant.startswith("sluice-") for run in some]
    figures["worker_rss_mb"] = max(run["rss_mb"] for run in own)
    figures["misread"] = sum(run["misread"] for run in own)
    return {name: round(value, 3) for name, value in figures.items()}


def list_missed(figures: Mapping[str, float]) -> list[str]:
    """The names of the figures that miss their goals."""
    return [name for name, value in figures.items() if not AT_LEAST.get(name, 0) <= value <= AT_MOST.get(name, value)]


def tabulate_runs(runs: Runs) -> Table:
    """A table of the medians and the peak memory."""
    table = Table("BY", "RUNS", "SECONDS", "CPU S", "MB", box=None)
    for column in table.columns[1:]:
        column.justify = "right"
    for contestant, some in sorted(runs.items()):
        times = (f"{_find_median(runs, contestant, what):.2f}" for what in ("seconds", "cpu_seconds"))
        table.add_row(contestant, str(len(some)), *times, f"{max(run['rss_mb'] for run in some):.0f}")
    return table
