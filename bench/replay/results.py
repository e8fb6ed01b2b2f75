"""The measurements of replays, which are stored for each input and summarized as figures and a table."""

import json
import os
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from rich.table import Table

from bench.common import keep, versions
from bench.replay.inputs import BADLY_BATCHED, BY_TIME, ENCRYPTED, OPENED, WELL_BATCHED, WHOLE
from bench.replay.long_range import Look, projected
from bench.replay.measured import Run
from bench.replay.peers import MIRRORMAKER

Runs = Mapping[str, Sequence[Run]]
"""The runs of each contestant."""
_MEASURED: Final = ("sluice", "sluice-tls", "sluice-opened", "sluice-since", "sluice-since-tls")
_FEWEST_LOOKS: Final = 4
"""The number of progress checks that a projection needs. A scaled-down input has fewer."""


def median(runs: Sequence[Run], what: str = "seconds") -> float:
    """The median of one attribute of the runs."""
    return float(statistics.median(getattr(run, what) for run in runs))


def label_contestant(contestant: str) -> str:
    """A contestant's name for the terminal. The result file has the raw producer's runs under ``limit``."""
    return contestant.replace("limit", "raw-producer")


class Results:
    """The results of one run, or of several runs with the same versions on the same computer.

    An input's results are always replaced together, because only contestants that took turns on the same input and
    broker are comparable.
    """

    def __init__(self, file: Path) -> None:
        self._file = file
        self._inputs: dict[str, dict[str, Any]] = {}
        self._runs: dict[str, Runs] = {}
        self._looks: list[Look] = []

    def load(self) -> None:
        """Read the result file. Raises SystemExit if it was measured under other conditions."""
        if not self._file.exists():
            return
        kept = json.loads(self._file.read_text())
        ours = {"versions": versions() | {"mirrormaker": MIRRORMAKER}, "cores": os.cpu_count()}
        theirs = {"versions": kept["versions"], "cores": kept["machine"]["cores"]}
        if ours != theirs:
            raise SystemExit(
                f"{self._file} was measured with {theirs}, and this is {ours}: measure all inputs, or give another"
                " --output"
            )
        for name, of in kept["inputs"].items():
            self._inputs[name] = of
            self._runs[name] = {by: [Run(**run) for run in runs] for by, runs in of["runs"].items()}
        self._looks = [Look(**look) for look in kept["long_range"]]

    def add(self, name: str, records: int, runs: Runs) -> None:
        """Add the runs of one input, and update the result file."""
        self._runs[name] = runs
        self._inputs[name] = {
            "records": records,
            "date": datetime.now(UTC).date().isoformat(),
            "load": round(os.getloadavg()[0], 2),
            "runs": {by: [_rounded(run) for run in of] for by, of in runs.items()},
        }
        self._write()

    def add_looks(self, looks: Sequence[Look]) -> None:
        """Add the progress checks of the long range, and update the result file."""
        self._looks = list(looks)
        self._write()

    def _write(self) -> None:
        written = {
            "figures": self.figures(),
            "inputs": self._inputs,
            "long_range": [_rounded(look) for look in self._looks],
            "versions": versions() | {"mirrormaker": MIRRORMAKER},
            "machine": {"cores": os.cpu_count()},
        }
        keep(self._file, written)

    def figures(self) -> dict[str, float]:
        """The figures of the measured inputs, computed from medians.

        ``<a>_vs_<b>`` is the speed of ``a`` divided by the speed of ``b``. ``cpu_per_gb_vs_<b>`` is a replay's CPU time
        divided by that of ``b``, for the same records.
        """
        found: dict[str, float] = {}
        if well := [runs for kind in WELL_BATCHED if (runs := self._runs.get(kind.name))]:
            for limit in ("limit", "limit-parallel"):
                found[f"exact_vs_{limit.replace('-', '_')}"] = min(_faster(runs, "sluice", limit) for runs in well)
        if whole := self._runs.get(WHOLE.name):
            for peer in ("librdkafka", "mirrormaker", "kcat"):
                found[f"exact_vs_{peer}"] = _faster(whole, "sluice", peer)
            for peer in ("librdkafka", "kcat"):
                cpu = median(whole["sluice"], "cpu_seconds") / median(whole[peer], "cpu_seconds")
                found[f"cpu_per_gb_vs_{peer}"] = cpu
        if opened := self._runs.get(OPENED.name):
            found["opened_vs_librdkafka"] = _faster(opened, "sluice-opened", "librdkafka-opened")
        if badly := self._runs.get(BADLY_BATCHED.name):
            found["badly_batched_vs_librdkafka"] = _faster(badly, "sluice", "librdkafka")
        if by_time := self._runs.get(BY_TIME.name):
            found["by_time_vs_whole"] = _faster(by_time, "sluice-since", "sluice")
        if encrypted := self._runs.get(ENCRYPTED.name):
            found |= _over_tls(encrypted)
        found["worker_rss_mb"] = max(
            run.rss_mb for runs in self._runs.values() for name in _MEASURED for run in runs.get(name, ())
        )
        found |= projected(self._looks) if len(self._looks) >= _FEWEST_LOOKS else {}
        return {name: round(value, 3) for name, value in found.items()}

    def table(self) -> Table:
        """A table of the medians, the peak memory, and the speed relative to the raw producer."""
        shown = Table("INPUT", "RECORDS", "BY", "RUNS", "SECONDS", "RECORDS/S", "CPU S", "MB", "VS RAW", box=None)
        for column in shown.columns[3:]:
            column.justify = "right"
        for name, runs in self._runs.items():
            limit = next((limit for limit in ("limit", "limit-tls") if limit in runs), None)
            records = self._inputs[name]["records"]
            for contestant, of in runs.items():
                shown.add_row(
                    name,
                    f"{records:,}",
                    label_contestant(contestant),
                    str(len(of)),
                    f"{median(of):.2f}",
                    f"{records / median(of):,.0f}",
                    f"{median(of, 'cpu_seconds'):.2f}",
                    f"{max(run.rss_mb for run in of):.0f}",
                    f"{_faster(runs, contestant, limit):.0%}" if limit else "",
                )
        return shown


def _faster(runs: Runs, one: str, than: str) -> float:
    return median(runs[than]) / median(runs[one])


def _over_tls(runs: Runs) -> dict[str, float]:
    whole, by_time, limit = (median(runs[name]) for name in ("sluice-tls", "sluice-since-tls", "limit-tls"))
    cpu, cpu_by_time = (median(runs[name], "cpu_seconds") for name in ("sluice-tls", "sluice-since-tls"))
    return {
        "tls_vs_limit": limit / whole,
        "tls_vs_reading_and_limit": (median(runs["reading-tls"]) + limit) / whole,
        "tls_vs_librdkafka": median(runs["librdkafka-tls"]) / whole,
        "by_time_tls_vs_whole_tls": whole / by_time,
        "by_time_tls_vs_librdkafka": median(runs["librdkafka-tls"]) / by_time,
        "tls_cpu_vs_plain": cpu / median(runs["sluice"], "cpu_seconds"),
        "by_time_tls_cpu_vs_whole_tls": cpu_by_time / cpu,
    }


def _rounded(measured: Run | Look) -> dict[str, float]:
    return {name: round(value, 3) for name, value in asdict(measured).items()}
