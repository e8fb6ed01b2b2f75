"""The runs of the search benchmark, and the figures that are computed from them."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from statistics import median
from typing import Any, Final

from rich.table import Table

from bench.earlier_release import CURRENT, SLOWDOWN_GOAL
from bench.replay.measured import Run
from harness.scenarios.releases import PREVIOUS

WAYS: Final = ("config", "user")
"""The ways in which the command gets its credentials: from a file, or through Kubernetes."""
_AT_LEAST: Final = {"key_vs_kcat": 1.25, "text_vs_kcat": 1.25}
_AT_MOST: Final = {"missed": 0, "rss_mb": 200, "timeline_vs_release": SLOWDOWN_GOAL, "timeline_rss_mb": 200}

Runs = dict[tuple[str, str, str], list[Run]]


@dataclass
class SearchResults:
    """Runs by task (``key`` or ``text``), topic and contestant; ``missed``: records found by only one."""

    runs: Runs = field(default_factory=lambda: defaultdict(list))
    missed: int = 0

    def _seconds(self, task: str, who: str) -> dict[str, float]:
        of = {topic: runs for (did, topic, by), runs in self.runs.items() if (did, by) == (task, who)}
        return {topic: median(run.seconds for run in runs) for topic, runs in of.items()}

    def _compare(self, task: str, peer: str, *ways: str) -> float:
        theirs = self._seconds(task, peer)
        return min(theirs[topic] / ours for way in ways for topic, ours in self._seconds(task, way).items())

    def figures(self) -> dict[str, float]:
        """Each figure is for the slower topic and the slower source of credentials, unless its name specifies one."""
        figures = {
            "key_vs_kcat": self._compare("key", "kcat", *WAYS),
            "text_vs_kcat": self._compare("text", "kcat", *WAYS),
            "missed": self.missed,
            "rss_mb": max(run.rss_mb for (_, _, who), runs in self.runs.items() if who in WAYS for run in runs),
            "key_with_config_vs_kcat": self._compare("key", "kcat", "config"),
            "text_with_config_vs_kcat": self._compare("text", "kcat", "config"),
            "key_vs_kcat_keys_only": self._compare("key", "kcat-keys", *WAYS),
            "text_vs_kcat_defaults": self._compare("text", "kcat-defaults", *WAYS),
        }
        for task in ("key", "text"):
            for topic, theirs in self._seconds(task, "kcat").items():
                figures[f"{task}_{topic}_vs_kcat"] = theirs / max(self._seconds(task, way)[topic] for way in WAYS)
        return {name: round(value, 3) for name, value in figures.items()}

    def table(self) -> Table:
        """A table of the medians."""
        return _tabulate_runs(self.runs, "task", "topic", "by")


@dataclass
class TimelineResults:
    """Runs of ``topic timeline`` by topic, source of credentials and code."""

    runs: Runs = field(default_factory=lambda: defaultdict(list))

    def figures(self) -> dict[str, float]:
        """Each figure is for the worse topic and the worse source of credentials, unless its name specifies one."""
        seconds = {names: median(run.seconds for run in runs) for names, runs in self.runs.items()}
        ours = {(topic, way): taken for (topic, way, code), taken in seconds.items() if code == CURRENT}
        cpu = {names: median(run.cpu_seconds for run in runs) for names, runs in self.runs.items()}
        figures = {
            "timeline_vs_release": max(cpu[*case, CURRENT] / cpu[*case, PREVIOUS] for case in ours),
            "timeline_s": max(ours.values()),
            "timeline_with_config_s": max(taken for (_, way), taken in ours.items() if way == "config"),
            "timeline_rss_mb": max(run.rss_mb for case in ours for run in self.runs[*case, CURRENT]),
        }
        return {name: round(value, 3) for name, value in figures.items()}

    def table(self) -> Table:
        """A table of the medians."""
        return _tabulate_runs(self.runs, "topic", "credentials", "code")


def list_misses(figures: Mapping[str, float]) -> list[str]:
    """The figures that miss their goal."""
    return [name for name, value in figures.items() if not _AT_LEAST.get(name, 0) <= value <= _AT_MOST.get(name, value)]


def describe_runs(runs: Runs) -> dict[str, Any]:
    """All runs as JSON."""
    return {", ".join(names): [asdict(run) for run in of] for names, of in runs.items()}


def _tabulate_runs(runs: Runs, *headings: str) -> Table:
    table = Table(*headings, "seconds", "CPU seconds")
    for names, of in runs.items():
        seconds, cpu = median(run.seconds for run in of), median(run.cpu_seconds for run in of)
        table.add_row(*names, f"{seconds:.2f}", f"{cpu:.2f}")
    return table
