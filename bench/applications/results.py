"""The figures that follow from the measured rounds, and their goals."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from bench.applications.application import Recovery

AT_MOST: Final = {
    "switchover_wrong_results": 0,
    "disaster_lost_results": 0,
    "disaster_repeated_s": 1,
    "false_gaps": 0,
}
Round = Mapping[str, Any]
_OFFSET_RANGE: Final = re.compile(r"\d+ to \d+ of [\w.-]+-\d+")


@dataclass(frozen=True)
class RecoveryReports:
    """Sluice's own reports about a recovery.

    Attributes:
        archive: the gaps in the previous primary's archive.
        messages: the result, its warnings, and the output of the command.
        incomplete: the topics that a promotion reports as incomplete.
        confirmed: the entries that a restore required in ``allowMissing``.
    """

    archive: Sequence[str]
    messages: Sequence[str]
    incomplete: Sequence[str]
    confirmed: Sequence[str]


def count_gaps(reports: RecoveryReports) -> int:
    """The number of reported gaps. They are all false, because nothing in a round deletes an unprocessed record."""
    ranges = {found for message in reports.messages for found in _OFFSET_RANGE.findall(message)}
    return len(ranges.union(reports.archive)) + len(reports.incomplete) + len(reports.confirmed)


def forget_applications(rounds: Sequence[Round], number: int, names: Collection[str]) -> list[Round]:
    """The measured rounds of a recovery, without the results that running these applications again will replace."""
    kept: list[Round] = []
    for one in rounds:
        if one["round"] != number:
            kept.append(one)
        elif others := {name: result for name, result in one["applications"].items() if name not in names}:
            kept.append({**one, "applications": others})
    return kept


def compute_figures(measured: Mapping[str, Sequence[Round]]) -> dict[str, float]:
    """The figures, from the rounds of each recovery. A figure that no round has measured is left out."""
    rounds = [one for of_recovery in measured.values() for one in of_recovery]
    switchovers = _list_results(measured.get(Recovery.SWITCHOVER, ()))
    disasters = _list_results([*measured.get(Recovery.FAILOVER, ()), *measured.get(Recovery.RESTORE, ())])
    repeated = [result["repeated_s"] for result in disasters if result["repeated_s"] is not None]

    figures: dict[str, float] = {"recoveries": len(switchovers) + len(disasters)}
    if switchovers:
        figures["switchover_wrong_results"] = sum(result["wrong"] for result in switchovers)
    if disasters:
        figures["disaster_lost_results"] = sum(result["lost"] for result in disasters)
    if repeated:
        figures["disaster_repeated_s"] = max(repeated)
    if rounds:
        figures["false_gaps"] = sum(one["gaps"] for one in rounds)
    return figures


def list_missed(figures: Mapping[str, float], all_recoveries: int) -> list[str]:
    """The figures that miss their goals. ``all_recoveries`` is the value of ``recoveries`` after a complete run."""
    missed = [name for name, goal in AT_MOST.items() if figures.get(name, 0) > goal]
    if figures["recoveries"] < all_recoveries:
        missed.append("recoveries")
    return missed


def _list_results(rounds: Sequence[Round]) -> list[Mapping[str, Any]]:
    return [result for one in rounds for result in one["applications"].values()]
