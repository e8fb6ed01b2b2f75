"""The figures of the groups benchmark, and their goals."""

from collections.abc import Mapping
from typing import ClassVar

from bench.earlier_release import SLOWDOWN_GOAL
from bench.objects.results import Results


class GroupResults(Results):
    """The results, without a column for another tool, because no other tool publishes such figures."""

    wanted: ClassVar[Mapping[str, float]] = {
        "cpu_1000_vs_release": SLOWDOWN_GOAL,
        "cpu_10000_vs_release": SLOWDOWN_GOAL,
        "rss_mb_1000": 200,
        "rss_mb_10000": 450,
        "requests_per_scan": 3,
        "lag_error_s": 15,
        "producer_errors": 0,
        "lag_bounded": 0.2,
    }
    strimzi: ClassVar[Mapping[str, str]] = {}

    def add_worst(self, count: int, **figures: float) -> None:
        """Add the figures for one number of groups, and store the worst of all numbers under the plain names."""
        self.add(**{f"{name}_{count}": value for name, value in figures.items()})
        for name in figures:
            self.add(**{name: max(value for one, value in self.figures().items() if one.startswith(f"{name}_"))})
