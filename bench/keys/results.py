"""The check of the clients' logs, and the figures of all parts. Each part is stored when it ends."""

import json
import os
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from rich.table import Table

from bench.common import keep, versions
from harness.builds.cache import locked

_NOT_REFUSED: Final = ("allowed", "control refused")


@dataclass(frozen=True)
class Named:
    """A User's status has listed a client that uses an old login: when that was seen, and when the login ends."""

    at: float
    ends: float


@dataclass
class Load:
    """The clients' account of one part.

    Attributes:
        errors: by their text, without those of an idle client that was named, after its overlap.
        cut_off: previous logins of idle clients that were named in time, and refused after their overlap.
        connections: new connections beside those that write and read.
        disconnects: reports of a lost connection, which librdkafka opens again by itself.
    """

    pods: int = 0
    acknowledged: int = 0
    lost: int = 0
    doubled: int = 0
    read: int = 0
    connections: int = 0
    disconnects: int = 0
    cut_off: int = 0
    errors_after_overlap: int = 0
    errors: dict[str, int] = field(default_factory=dict)


def judge(
    logs: Mapping[str, Sequence[Mapping[str, Any]]], named: Mapping[str, Mapping[str, Named]], stored: Counter[str]
) -> Load:
    """Compare each pod's log with the values in the topic. ``named`` contains the idle pods' old logins."""
    load, errors = Load(pods=len(logs), doubled=stored.total() - len(stored)), Counter[str]()
    cut_off = set()
    for pod, log in logs.items():
        if not log or log[-1]["event"] != "ended":
            errors[f"{pod}: its log is incomplete"] += 1
        for line in log:
            if line["event"] == "closed":
                numbers = set(range(*line["sent"])) - set(line["unacknowledged"])
                load.acknowledged += len(numbers)
                load.lost += sum(f"{pod} {number}" not in stored for number in numbers)
                load.read += line["read"]
                load.connections += line["connections"]
                load.disconnects += line["disconnects"]
            elif line["event"] == "error":
                login = named.get(pod, {}).get(line["login"])
                if login is not None and login.at < login.ends <= line["at"]:
                    cut_off.add(line["login"])
                    load.errors_after_overlap += 1
                else:
                    errors[f"{pod}: {line['text']}"] += 1
    load.cut_off, load.errors = len(cut_off), dict(errors)
    return load


class Results:
    """The parts in a file. Runs of different parts may write to it side by side."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self.parts: dict[str, Any] = {}

    def add(self, name: str, part: Mapping[str, Any]) -> None:
        """Store a part, replacing an earlier part with the same name."""
        about = {"date": datetime.now(UTC).date().isoformat(), "machine_load": round(os.getloadavg()[2], 1)}
        with locked("bench-keys"):
            self.parts = json.loads(self._file.read_text())["parts"] if self._file.exists() else {}
            self.parts[name] = {**part, **about}
            machine = {"cores": os.cpu_count()}
            keep(self._file, {"figures": self.figures(), "parts": self.parts, "versions": versions(), **machine})

    def figures(self) -> dict[str, float]:
        """The figures by name. A figure is missing if its part hasn't run."""
        return self._of_rotations() | self._of_clients() | self._of_attempts()

    def table(self) -> Table:
        """A table with the result of each part."""
        shown = Table("PART", "RESULT", box=None)
        for name, part in self.parts.items():
            if "unfinished" in part:
                shown.add_row(name, f"ended early: {part['unfinished']}")
            if "load" in part:
                shown.add_row(name, f"{part['load']}, restarts: {part['broker_restarts']}")
            for way, answers in part.get("answers", {}).items():
                shown.add_row(way, str(answers))
        return shown

    def _of_rotations(self) -> dict[str, float]:
        found: dict[str, float] = {}
        asked, timed, quorum = (self.parts.get(name, {}) for name in ("rotations", "minutes", "quorum"))
        if done := asked.get("rotations"):
            found["rotations"] = len(done)
            found["operator_kills"] = sum(one["operator_killed_at"] is not None for one in done)
            found["restarts_per_ca_rotation"] = round(sum(asked["broker_restarts"].values()) / len(done), 3)
        if renewals := timed.get("renewals"):
            found |= {name: timed[name] for name in ("minutes", "renewals", "least_validity_s")}
            found["broker_restarts_per_renewal"] = round(sum(timed["broker_restarts"].values()) / renewals, 3)
        if "seconds" in quorum:
            found["restarts_per_quorum_ca_rotation"] = max(quorum["broker_restarts"].values())
        return found

    def _of_clients(self) -> dict[str, float]:
        loads = [Load(**part["load"]) for part in self.parts.values() if "load" in part]
        if not loads:
            return {}
        return {
            "client_errors": sum(sum(load.errors.values()) for load in loads),
            "acknowledged": sum(load.acknowledged for load in loads),
            "lost_records": sum(load.lost for load in loads),
            "new_connections": sum(load.connections for load in loads),
            "named_and_cut_off": sum(load.cut_off for load in loads),
            "errors_after_overlap": sum(load.errors_after_overlap for load in loads),
        }

    def _of_attempts(self) -> dict[str, float]:
        part = self.parts.get("attempts", {})
        if not part.get("revocations"):
            return {}
        answers = sum(map(Counter[str], part["answers"].values()), Counter[str]())
        revocations = part["revocations"]
        return {
            "revoke_s": max(one["refused_s"] for one in revocations),
            "revoke_after_request_s": round(max(one["refused_s"] - one["requested_s"] for one in revocations), 2),
            "attempts_refused": sum(times for answer, times in answers.items() if answer not in _NOT_REFUSED),
            "attempts_allowed": answers["allowed"],
            "controls_refused": answers["control refused"],
        }
