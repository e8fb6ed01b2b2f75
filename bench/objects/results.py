"""The figures of the objects benchmark, their goals, and Strimzi's figures."""

import json
import os
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import ClassVar, Final

from rich.table import Table

from bench.common import keep, versions
from bench.earlier_release import SLOWDOWN_GOAL, ReleaseComparison

WANTED: Final[Mapping[str, float]] = {
    "rss_2000_mb": 150,
    "rss_10000_mb": 300,
    "restart_writes": 0,
    "cpu_2000_vs_release": SLOWDOWN_GOAL,
    "idle_2000_vs_release": SLOWDOWN_GOAL,
    "idle_10000_vs_release": SLOWDOWN_GOAL,
    "writes_per_create": 2,
}
"""The highest allowed value of each figure. Times are only reported, because they depend mostly on the computer."""
STRIMZI: Final[Mapping[str, str]] = {
    "ready_2000_s": "72 to 94",
    "cpu_2000_s": "50 to 58",
    "rss_2000_mb": "360",
    "alter_2000_s": "42 to 63",
    "delete_2000_s": "23 to 27",
    "restart_2000_steady_s": "18 to 22",
    "single_p50_ms": "125 to 164",
}
"""The figures of Strimzi's topic operator on the same kind of computer. They were measured once, by another program."""


class Results:
    """The figures of this run, and of earlier runs with the same versions and the same number of cores."""

    wanted: ClassVar[Mapping[str, float]] = WANTED
    strimzi: ClassVar[Mapping[str, str]] = STRIMZI

    def __init__(self, file: Path) -> None:
        self._file = file
        self._figures: dict[str, float] = {}
        self._loads: dict[str, float] = {}
        self._comparisons: dict[str, object] = {}

    def load(self) -> None:
        """Read the figures in the result file, if they were measured under the same conditions."""
        if not self._file.exists():
            return
        kept = json.loads(self._file.read_text())
        if kept["versions"] == versions() and kept["machine"]["cores"] == os.cpu_count():
            self._figures = kept["figures"]
            self._loads = kept["machine"]["load"]
            self._comparisons = kept.get("comparisons", {})

    def add(self, **figures: float) -> None:
        """Add figures, and update the result file."""
        for name, value in figures.items():
            self._figures[name] = round(value, 3 if value < 2 else 1)
            self._loads[name] = round(os.getloadavg()[0], 2)
        written = {
            "figures": self.figures(),
            **({"strimzi": dict(self.strimzi)} if self.strimzi else {}),
            "comparisons": self._comparisons,
            "versions": versions(),
            "machine": {"cores": os.cpu_count(), "load": self._loads},
            "date": datetime.now(UTC).date().isoformat(),
        }
        keep(self._file, written)

    def add_comparison(self, name: str, comparison: ReleaseComparison, **figures: float) -> None:
        """Add the runs of a comparison with a release, and the figures that were computed from them."""
        self._comparisons[name] = comparison.as_json()
        self.add(**figures)

    def stalled(self, seconds: float) -> None:
        """Record the longest time for which the event loop of an operator process was blocked."""
        self.add(longest_stall_ms=max(1000 * seconds, self._figures.get("longest_stall_ms", 0)))

    def figures(self) -> dict[str, float]:
        """The figures by name."""
        return dict(self._figures)

    def table(self) -> Table:
        """A table of the figures and their goals."""
        shown = Table("FIGURE", "SLUICE", "GOAL", *(["STRIMZI"] if self.strimzi else []), box=None)
        for name, value in self._figures.items():
            wanted = f"≤ {self.wanted[name]:g}" if name in self.wanted else ""
            shown.add_row(name, f"{value:g}", wanted, *([self.strimzi.get(name, "")] if self.strimzi else []))
        return shown
