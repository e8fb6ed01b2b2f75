"""The measurements of kills and restarts, which are stored after each one and summarized as distributions."""

import json
import math
import os
import statistics
from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass, fields
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from rich.table import Table

from bench.common import keep, versions

PROCESSES: Final = "processes"
RESTARTS: Final = "restarts"
KUBERNETES: Final = "kubernetes"
MACHINES: Final = "machines"
RECOVERY: Final = "recovery"
PARTS: Final = (PROCESSES, RESTARTS, KUBERNETES, MACHINES, RECOVERY)
"""The parts that can be measured separately."""
Kind = tuple[str, bool]
"""A kind of kill: which node is killed, and whether its supervisor reports that to the controllers."""
KINDS: Final[tuple[Kind, ...]] = (("leader", True), ("leader", False), ("controller", True), ("controller", False))
_ALONE: Final = 0.2
"""The ratio between kills with and without fencing. Kills without it take longer, and only their medians are used."""


@dataclass(frozen=True)
class Death:
    """The measurements of one kill, in seconds.

    They are the time until the brokers accepted writes to all of the killed node's partitions again, and each client's
    longest gap between acknowledgements in one of these partitions. Only one Java client runs at a time.
    """

    broker_side: float
    default_client: float
    tuned_client: float
    java_client: float | None = None
    java_tuned_client: float | None = None


CONTAINER_KILLED: Final = "container killed"
NODE_LOST: Final = "machine without power"
RESTARTED: Final = "planned restart"
UPGRADED: Final = "upgrade"
ORPHANED: Final = "upgrade, operator killed"
_FIGURES: Final = {
    CONTAINER_KILLED: "container_kill_p99_s",
    NODE_LOST: "node_lost_p99_s",
    RESTARTED: "planned_restart_p99_s",
    UPGRADED: "upgrade_p99_s",
    ORPHANED: "orphaned_upgrade_p99_s",
}
_RECOVERED: Final = "killed with 10 GB of log in segments of "

_WRITERS: Final = {
    "broker_side": "raw requests",
    "default_client": "librdkafka",
    "tuned_client": "librdkafka, Sluice's config",
    "java_client": "Kafka's Java client",
    "java_tuned_client": "Kafka's Java client, Sluice's config",
}
_PROMISED: Final = {
    "broker_side": "broker_side_",
    "default_client": "",
    "tuned_client": "tuned_",
    "java_client": "java_",
    "java_tuned_client": "java_tuned_",
}
"""The part of a figure's name that identifies each client."""


@dataclass(frozen=True)
class Noticed:
    """The effects of restarts or kills on clients: the seconds without writes in each case, and the clients' errors."""

    pauses: list[float]
    errors: list[str]


def recovered(segments: str) -> str:
    """The name under which a log recovery with segments of this size is stored."""
    return _RECOVERED + segments


def _part_of(what: str) -> str:
    if what.startswith(_RECOVERED):
        return RECOVERY
    return {NODE_LOST: MACHINES, RESTARTED: RESTARTS}.get(what, KUBERNETES)


def name_of(kind: Kind) -> str:
    """The name of a kind of kill in the result file."""
    role, will = kind
    return f"{role} killed, {'with the last will' if will else 'Kafka alone'}"


def percentile(values: Sequence[float], of: float) -> float:
    """The percentile by nearest rank. With fewer than a hundred values, the 99th percentile is the largest value."""
    return sorted(values)[math.ceil(of / 100 * len(values)) - 1]


def distribution(values: Sequence[float]) -> dict[str, float]:
    """The percentiles 50, 95 and 99, the maximum, and the number of values."""
    found = {f"p{of}": round(percentile(values, of), 3) for of in (50, 95, 99)}
    return {**found, "max": round(max(values), 3), "n": len(values)}


class Results:
    """All kills of one run, or of several runs with the same versions on the same computer."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._deaths: dict[Kind, list[Death]] = {kind: [] for kind in KINDS}
        self._noticed: dict[str, Noticed] = {}
        self._loads: list[float] = []
        self._clients = ""
        """A fingerprint of the clients' configuration during the kills."""

    def load(self, parts: Collection[str] = PARTS) -> None:
        """Read some parts from the result file. Raises SystemExit if the file was measured under other conditions."""
        if not self._file.exists():
            return
        kept = json.loads(self._file.read_text())
        ours = {"versions": versions(), "cores": os.cpu_count()}
        theirs = {"versions": kept["versions"], "cores": kept["machine"]["cores"]}
        names = {field.name for field in fields(Death)}
        if ours != theirs or any(set(death) != names for of in kept["inputs"].values() for death in of):
            raise SystemExit(
                f"{self._file} was measured with {theirs}, and this is {ours}, or by another version of this benchmark:"
                " run without --resume, or give another --output"
            )
        others = kept.get("noticed", {}).items()
        self._noticed = {name: Noticed(**of) for name, of in others if _part_of(name) in parts}
        if PROCESSES in parts:
            self._loads = kept["machine"]["load"]
            self._clients = kept.get("clients", "")
            for kind in KINDS:
                self._deaths[kind] = [Death(**death) for death in kept["inputs"].get(name_of(kind), [])]

    def go_on_with(self, clients: str) -> int:
        """Discard the kills that were measured with another client configuration, and return their number.

        ``clients`` is the fingerprint of the configuration that is used from now on.
        """
        others = 0 if clients == self._clients else sum(map(self.count, KINDS))
        if others:
            self._deaths, self._loads = {kind: [] for kind in KINDS}, []
        self._clients = clients
        return others

    def count(self, kind: Kind) -> int:
        """The number of kills of this kind so far."""
        return len(self._deaths[kind])

    def next_kind(self, kills: int) -> Kind | None:
        """The kind that is furthest behind, or None if all have enough. Kinds with fencing need ``kills`` kills."""
        wanted = {kind: kills if kind[1] else math.ceil(kills * _ALONE) for kind in KINDS}
        kind = min(KINDS, key=lambda kind: self.count(kind) / wanted[kind])
        return kind if self.count(kind) < wanted[kind] else None

    def add(self, kind: Kind, death: Death) -> None:
        """Add a kill, and update the result file."""
        self._deaths[kind].append(death)
        self._loads.append(round(os.getloadavg()[0], 2))
        self._write()

    def notice(self, what: str, noticed: Noticed) -> None:
        """Add the effects of one more restart or kill on the clients."""
        before = self._noticed.get(what, Noticed([], []))
        self._noticed[what] = Noticed([*before.pauses, *noticed.pauses], [*before.errors, *noticed.errors])
        self._write()

    def _write(self) -> None:
        written = {
            "figures": self.figures(),
            "distributions": {
                name_of(kind): {name: distribution(values) for name, values in _by_column(of).items()}
                for kind, of in self._deaths.items()
                if of
            }
            | {name: {"default_client": distribution(of.pauses)} for name, of in self._noticed.items()},
            "inputs": {name_of(kind): [asdict(death) for death in of] for kind, of in self._deaths.items()},
            "noticed": {name: asdict(noticed) for name, noticed in self._noticed.items()},
            "versions": versions(),
            "clients": self._clients,
            "machine": {"cores": os.cpu_count(), "load": self._loads},
            "date": datetime.now(UTC).date().isoformat(),
        }
        keep(self._file, written)

    def figures(self) -> dict[str, float]:
        """The figures in seconds. ``…_vs_kafka_default`` is a ratio of medians, for which larger is better."""
        found: dict[str, float] = {}
        for role in ("leader", "controller"):
            if not (willed := self._deaths[role, True]):
                continue
            columns = _by_column(willed)
            for client, figure in _PROMISED.items():
                if client in columns:
                    found[f"{role}_kill_{figure}p99_s"] = percentile(columns[client], 99)
            if alone := self._deaths[role, False]:
                medians = [statistics.median(death.default_client for death in of) for of in (alone, willed)]
                found[f"{role}_kill_vs_kafka_default"] = medians[0] / medians[1]
        for what, of in self._noticed.items():
            name = _FIGURES.get(what) or f"recovery_{what.removeprefix(_RECOVERED).replace(' ', '_')}_segments_s"
            found[name] = percentile(of.pauses, 99)
        if UPGRADED in self._noticed:
            found["upgrade_client_errors"] = len(self._noticed[UPGRADED].errors)
        if ORPHANED in self._noticed:
            found["orphaned_upgrade_client_errors"] = len(self._noticed[ORPHANED].errors)
            found["orphaned_upgrade_operator_kills"] = len(self._noticed[ORPHANED].pauses)
        found["kills"] = sum(len(of) for of in self._deaths.values())
        return {name: round(value, 3) for name, value in found.items()}

    def table(self) -> Table:
        """A table of the distributions, in seconds."""
        shown = Table("EVENT", "FENCING", "CLIENT", "TIMES", "P50", "P95", "P99", "MAX", box=None)
        for column in shown.columns[3:]:
            column.justify = "right"
        for (role, will), of in self._deaths.items():
            for name, values in _by_column(of).items() if of else ():
                shown.add_row(role, "yes" if will else "no", _WRITERS[name], str(len(of)), *_cells(values))
        for what, noticed in self._noticed.items():
            shown.add_row(what, "", _WRITERS["default_client"], str(len(noticed.pauses)), *_cells(noticed.pauses))
        shown.caption = "seconds without writes"
        return shown


def _cells(values: Sequence[float]) -> list[str]:
    found = distribution(values)
    return [f"{found[which]:.2f}" for which in ("p50", "p95", "p99", "max")]


def _by_column(deaths: Sequence[Death]) -> dict[str, list[float]]:
    columns = {name: [getattr(death, name) for death in deaths] for name in _WRITERS}
    return {name: found for name, of in columns.items() if (found := [value for value in of if value is not None])}
