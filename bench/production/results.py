"""The goals of the figures, and what a part of the benchmark returns."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from bench.earlier_release import SLOWDOWN_GOAL

AT_LEAST: Final = {"histories": 500}
AT_MOST: Final = {
    "violations": 0,
    "soak_growth_mb_per_hour": 10,
    "soak_peak_mb": 350,
    "soak_open_files_growth": 3,
    "soak_threads_growth": 3,
    "soak_restarts": 0,
    "rss_mb_100000": 350,
    "cpu_100000_vs_release": SLOWDOWN_GOAL,
    "roll_look_100000_vs_release": SLOWDOWN_GOAL,
    "longest_step_ms_100000": 500,
}


@dataclass(frozen=True)
class PartResult:
    """The results of one part."""

    figures: Mapping[str, float]
    measured: object
    """The measurements that the figures were computed from, as JSON."""
    shortfalls: Sequence[str] = ()
    """Sentences about what the part should have done, and didn't. Each is a missed goal."""
    is_trial: bool = False
    """A shortened run, which isn't written to the project's results."""

    def list_misses(self) -> list[str]:
        """One sentence for each goal that is missed."""
        misses = list(self.shortfalls)
        for name, value in self.figures.items():
            if value < AT_LEAST.get(name, value):
                misses.append(f"{name} is {value}, and should be at least {AT_LEAST[name]}")
            if value > AT_MOST.get(name, value):
                misses.append(f"{name} is {value}, and should be at most {AT_MOST[name]}")
        return misses
