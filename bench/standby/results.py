"""The figures that follow from the measured rounds, and their goals."""

from collections.abc import Mapping, Sequence
from statistics import median
from typing import Any, Final

from bench.standby.contestants import SLUICE, TUNED_PEER

AT_LEAST: Final = {
    "switchovers": 20,
    "failovers": 20,
    "undisturbed_switchovers": 5,
    "catch_up_vs_mirrormaker": 2,
    "histories": 500,
}
AT_MOST: Final = {
    "violations": 0,
    "failed_histories": 0,
    "switchover_gap_s": 30,
    "undisturbed_violations": 0,
    "undisturbed_gap_s": 18,
    "dollars_per_month": 12,
    "failover_loss_s": 15,
    "standby_delay_p99_s": 20,
    "cpu_vs_mirrormaker": 0.25,
}
_DOLLARS: Final = {"PUT": 5e-6, "LIST": 5e-6, "GET": 0.4e-6, "DELETE": 0}
_SECONDS_OF_30_DAYS: Final = 30 * 86_400
Rounds = Sequence[Mapping[str, Any]]


def compute_figures(part: str, measured: Mapping[str, Rounds]) -> dict[str, float]:
    """The figures of one part, from each contestant's rounds. A peer's figures start with its name."""
    own = {contestant: _summarize(part, rounds) for contestant, rounds in measured.items()}
    figures = {
        name if contestant == SLUICE else f"{contestant.replace('-', '_')}_{name}": value
        for contestant, summary in own.items()
        for name, value in summary.items()
    }
    if part == "catch-up" and {SLUICE, TUNED_PEER} <= own.keys():
        figures["catch_up_vs_mirrormaker"] = own[TUNED_PEER]["catch_up_s"] / own[SLUICE]["catch_up_s"]
        figures["cpu_vs_mirrormaker"] = own[SLUICE]["catch_up_cpu_s"] / own[TUNED_PEER]["catch_up_cpu_s"]
    return {name: round(value, 3) for name, value in figures.items()}


def _summarize(part: str, rounds: Rounds) -> dict[str, float]:
    def collect(key: str) -> list[Any]:
        return [one[key] for one in rounds]

    if part == "switchovers":
        violations = sum(sum(counts.values()) for counts in collect("violations"))
        return {"switchovers": len(rounds), "violations": violations, "switchover_gap_s": median(collect("gap_s"))}
    if part == "undisturbed":
        count, violations, gap = _summarize("switchovers", rounds).values()
        return {"undisturbed_switchovers": count, "undisturbed_violations": violations, "undisturbed_gap_s": gap}
    if part == "idle":
        return {"dollars_per_month": max(map(_price_idle_month, rounds))}
    if part == "failovers":
        return {"failovers": len(rounds), "failover_loss_s": max(collect("loss_s"))}
    if part == "delay":
        return {"standby_delay_p99_s": max(collect("p99_s"))}
    return {"catch_up_s": median(collect("seconds")), "catch_up_cpu_s": median(collect("cpu_seconds"))}


def _price_idle_month(counts: Mapping[str, Any]) -> float:
    """The warm-up includes the steps that the operator repeats every hour, so it counts once for each hour."""
    idle, warm_up = (
        sum(_DOLLARS[kind] * number for kind, number in counts[key].items()) for key in ("idle", "warm_up")
    )
    return float(idle / counts["seconds"] + warm_up / 3600) * _SECONDS_OF_30_DAYS


def list_missed(figures: Mapping[str, float]) -> list[str]:
    """The figures that miss their goals."""
    return [
        name for name, value in figures.items() if not AT_LEAST.get(name, value) <= value <= AT_MOST.get(name, value)
    ]
