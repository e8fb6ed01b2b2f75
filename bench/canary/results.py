"""The result file, which keeps every case that has run, and the figures that follow from those cases."""

import json
import os
import statistics
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from rich.table import Table

from bench.common import keep, versions
from harness.builds.cache import locked
from harness.canary.bad_changes import BAD_CHANGES, SICK_LEADER
from harness.canary.case import Case
from harness.canary.further_changes import FURTHER_CHANGES
from harness.canary.harmless import HARMLESS
from harness.canary.limits import HARMFUL_LIMITS, HARMLESS_LIMITS
from harness.canary.outages import Outage, measure_span
from harness.canary.silences import HIDDEN_REFUSAL, STOPPED_CLIENTS
from harness.canary.trial import Findings

PARTS: Final = {
    "bad": (*BAD_CHANGES, SICK_LEADER),
    "harmless": HARMLESS,
    "further": FURTHER_CHANGES,
    "limits": (*HARMFUL_LIMITS, *HARMLESS_LIMITS),
    "silences": (HIDDEN_REFUSAL, *STOPPED_CLIENTS),
}
CASES: Final = {case.name: case for part in PARTS.values() for case in part}

PASSED: Final = "passed"
FAILED: Final = "failed"
NOT_MEASURED: Final = "not measured"

Entry = Mapping[str, Any]
"""The stored result of one case."""


def describe(case: Case, findings: Findings) -> dict[str, Any]:
    """The entry of a case in the result file."""
    result = NOT_MEASURED if findings.not_measured else PASSED if findings.passed else FAILED
    return {"description": case.description, "result": result, **asdict(findings)}


def compute_figures(cases: Mapping[str, Entry]) -> dict[str, float]:
    """The figures of the cases that have run. A figure that no case has measured is left out."""

    def select(wanted: Iterable[Case]) -> list[Entry]:
        return [cases[case.name] for case in wanted if case.name in cases]

    figures: dict[str, float | None] = {}
    if bad := select(BAD_CHANGES):
        figures["bad_changes_stopped"] = sum(entry["result"] == PASSED for entry in bad)
        prompt = [entry for entry in bad if entry["result"] == PASSED and entry["rolled_back"] and not entry["paused"]]
        spans = [span for entry in prompt if (span := measure_span(_read_outages(entry))) is not None]
        figures["client_outage_s"] = round(statistics.median(spans), 1) if spans else None
    if limits := select(HARMFUL_LIMITS):
        figures |= _compute_limit_figures(limits)
    if hidden := select([HIDDEN_REFUSAL]):
        figures["hidden_refusals_stopped"] = sum(entry["result"] == PASSED for entry in hidden)
    if stopped := select(STOPPED_CLIENTS):
        figures["stopped_client_rollbacks"] = sum(entry["rolled_back"] for entry in stopped)
    if harmless := select([*HARMLESS, *HARMLESS_LIMITS]):
        figures["false_rollbacks"] = sum(map(_count_false_actions, harmless))
        figures["harmless_cases_passed"] = sum(entry["result"] == PASSED for entry in harmless)
    for entry in select([SICK_LEADER]):
        if entry["result"] != NOT_MEASURED:
            outages = _read_outages(entry)
            figures["sick_leader_outage_s"] = measure_span(outages[:1])
            figures["sick_leader_relapse_s"] = measure_span(outages[1:])
    if further := select(FURTHER_CHANGES):
        figures["further_changes_stopped"] = sum(_find_first_result(entry) == PASSED for entry in further)
    # A later run of a case doesn't bring back the records that an earlier run has lost.
    runs = [run for entry in cases.values() for run in (*entry.get("earlier_runs", ()), entry)]
    counted = [run["lost"] for run in runs if run["lost"] is not None]
    figures["lost_records"] = sum(counted) if counted else None
    figures["cases_not_measured"] = sum(entry["result"] == NOT_MEASURED for entry in cases.values())
    return {name: value for name, value in figures.items() if value is not None}


def _compute_limit_figures(entries: Sequence[Entry]) -> dict[str, float | None]:
    """If an outage had no end, or a case ended before it had counted, the figure isn't known."""
    measured = [entry for entry in entries if entry["result"] != NOT_MEASURED]
    spans = [measure_span(_read_outages(entry)) for entry in measured]
    elsewhere = [entry["facts"].get("outages_on_other_brokers") for entry in measured]
    return {
        "harmful_limits_stopped": sum(entry["result"] == PASSED for entry in entries),
        "limit_outage_s": None if None in spans else max(filter(None, spans), default=None),
        "other_broker_outages": None if None in elsewhere or not elsewhere else sum(elsewhere),
    }


def _read_outages(entry: Entry) -> list[Outage]:
    return [Outage(**outage) for outage in entry["outages"]]


def _count_false_actions(entry: Entry) -> int:
    """A rollback counts once, including the stops that it causes. Otherwise, each unasked stop counts."""
    return 1 if entry["rolled_back"] else max(0, len(entry["stops"]) - int(entry["asked_stops"]))


def _find_first_result(entry: Entry) -> str:
    results = [run["result"] for run in (*entry.get("earlier_runs", ()), entry)]
    return next((result for result in results if result != NOT_MEASURED), NOT_MEASURED)


class Results:
    """The result file. Several threads or processes can add cases to it."""

    def __init__(self, file: Path) -> None:
        self._file = file

    def add(self, case: Case, findings: Findings, circumstances: Mapping[str, Any]) -> None:
        """Store a case. If it has run before, the file keeps the earlier runs without their timelines."""
        with locked("bench-canary"):
            cases = self._read_cases()
            entry = describe(case, findings) | {**circumstances, "date": datetime.now(UTC).date().isoformat()}
            if previous := cases.get(case.name):
                summary = {key: value for key, value in previous.items() if key not in {"timeline", "earlier_runs"}}
                entry["earlier_runs"] = [*previous.get("earlier_runs", ()), summary]
            cases[case.name] = entry
            cases = {name: cases[name] for name in CASES if name in cases}
            about = {"versions": versions(), "machine": {"cores": os.cpu_count()}}
            keep(self._file, {"figures": compute_figures(cases), **about, "cases": cases})

    def figures(self) -> Mapping[str, float]:
        """The figures by name."""
        return compute_figures(self._read_cases())

    def table(self) -> Table:
        """One row for each case."""
        table = Table("case", "result", "Sluice", "stops", "outages", "lost", "problems")
        for name, entry in self._read_cases().items():
            actions = ["paused"] * entry["paused"] + [upgrade.get("phase", "") for upgrade in entry["upgrades"]]
            spans = [measure_span([outage]) for outage in _read_outages(entry)]
            table.add_row(
                name,
                entry["result"],
                ", ".join(actions),
                str(len(entry["stops"])),
                ", ".join("no end" if span is None else f"{span:.0f} s" for span in spans),
                "unknown" if entry["lost"] is None else f"{entry['lost']} of {entry['acknowledged']:,}",
                "; ".join(filter(None, [entry["not_measured"], *entry["problems"]])),
            )
        return table

    def _read_cases(self) -> dict[str, Any]:
        cases: dict[str, Any] = json.loads(self._file.read_text())["cases"] if self._file.exists() else {}
        return cases
