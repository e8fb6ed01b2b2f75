"""The results of the chaos benchmark, which are stored after each leg and summarized by kind of fault."""

import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from rich.table import Table

from bench.common import keep, versions
from bench.failover.results import distribution
from harness.chaos.experiment import Recovery


@dataclass(frozen=True)
class Leg:
    """A part of a run, with the faults that one seed produced and the violations that were found."""

    seed: int
    seconds: float
    faults: Mapping[str, int]
    acknowledged: int
    unknown: int
    replays: int
    violations: Sequence[str]
    violated: int
    recoveries: Sequence[Recovery]


class Results:
    """The results of all legs, from one or several runs."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._legs: list[Leg] = []

    def load(self) -> None:
        """Read the legs that the result file already contains."""
        if self._file.exists():
            for leg in json.loads(self._file.read_text())["inputs"]["legs"]:
                self._legs.append(Leg(**{**leg, "recoveries": [Recovery(**one) for one in leg["recoveries"]]}))

    def add(self, leg: Leg) -> None:
        """Add a leg, and update the result file."""
        self._legs.append(leg)
        written: dict[str, Any] = {
            "figures": self.figures(),
            "recovery": {
                name: {
                    "until_whole_s": distribution([one.whole for one in of]),
                    "without_writes_s": distribution([one.gap for one in of]),
                }
                for name, of in self._by_kind().items()
            },
            "inputs": {"legs": [asdict(leg) for leg in self._legs]},
            "versions": versions(),
            "machine": {"cores": os.cpu_count(), "load": round(os.getloadavg()[0], 2)},
            "date": datetime.now(UTC).date().isoformat(),
        }
        keep(self._file, written)

    def figures(self) -> dict[str, int]:
        """The totals of all legs."""
        return {
            "faults": sum(sum(leg.faults.values()) for leg in self._legs),
            "acknowledged": sum(leg.acknowledged for leg in self._legs),
            "violations": sum(leg.violated for leg in self._legs),
            "replays": sum(leg.replays for leg in self._legs),
        }

    def table(self) -> Table:
        """A table of the recovery times for each kind of fault, in seconds."""
        shown = Table("FAULT", "TIMES", "IN SYNC P50", "MAX", "NO WRITES P50", "MAX", box=None)
        for column in shown.columns[1:]:
            column.justify = "right"
        for name, of in sorted(self._by_kind().items()):
            whole, gap = distribution([one.whole for one in of]), distribution([one.gap for one in of])
            cells = (whole["p50"], whole["max"], gap["p50"], gap["max"])
            shown.add_row(name, str(len(of)), *(f"{cell:.1f}" for cell in cells))
        shown.caption = "seconds from the end of a fault until all replicas were in sync, and seconds without writes"
        return shown

    def _by_kind(self) -> dict[str, list[Recovery]]:
        found: dict[str, list[Recovery]] = {}
        for leg in self._legs:
            for recovery in leg.recoveries:
                found.setdefault(recovery.what, []).append(recovery)
        return found
