"""The figures of the archive benchmark, computed from the measurements of its parts."""

import statistics
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from rich.table import Table

from bench.earlier_release import CURRENT, SLOWDOWN_GOAL, ReleaseComparison
from bench.simulation import histories

AT_LEAST: Final = {
    "archive_vs_limit": 0.85,
    "archive_vs_oso": 2.2,
    "restore_vs_oso": 2.5,
    "restore_vs_replay": 0.7,
    "slow_link_share": 0.7,
    "faults": 300,
    "aged_histories": 500,
}
AT_MOST: Final = {
    "cpu_vs_oso": 0.33,
    "point_age_p99_s": 30,
    "puts_per_minute": 60,
    "worker_rss_mb": 250,
    "aged_restore_vs_release": SLOWDOWN_GOAL,
    "restore_400d_vs_release": SLOWDOWN_GOAL,
    "compacted_restore_size": 3,
    "many_keys_restore_size": 1.5,
    "plan_year_vs_release": SLOWDOWN_GOAL,
    "erasure_growth": 2.5,
    "expiry_rss_mb": 300,
    "idle_dollars_per_month": 5,
    "violations": 0,
    "aged_violations": 0,
}
COPY_PARTS: Final = ("200 B", "1 kB")
_SPEEDS: Final = {
    "archive_vs_limit": (("tenfold",), "archive", "limit"),
    "archive_vs_oso": (("tenfold",), "archive", "oso-defaults-backup"),
    "archive_vs_oso_tuned": (("tenfold",), "archive", "oso-tuned-backup"),
    "short_archive_vs_limit": (COPY_PARTS, "archive", "limit"),
    "restore_vs_oso": (COPY_PARTS, "restore", "oso-defaults-restore"),
    "restore_vs_oso_tuned": (COPY_PARTS, "restore", "oso-tuned-restore"),
    "restore_vs_replay": (COPY_PARTS, "restore", "replay"),
}
"""For each figure, the parts that count, our contestant, and the one that it is compared with."""
_CPU_TIMES: Final = {
    "archive_cpu_vs_oso": (COPY_PARTS, "archive", "oso-tuned-backup"),
    "restore_cpu_vs_oso": (COPY_PARTS, "restore", "oso-tuned-restore"),
}
_OUR_WORKERS: Final = ("archive", "follow", "restore")
_COMMITS_OF_30_DAYS: Final = 30 * 8640
_SECONDS_OF_30_DAYS: Final = 30 * 86_400
_DOLLARS: Final = {"PUT": 5e-6, "LIST": 5e-6, "GET": 0.4e-6, "DELETE": 0}
"""The price of one request."""

MeasuredParts = Mapping[str, Mapping[str, Any]]
"""The measurements of each part, as JSON."""


def _find_median(costs: Sequence[Mapping[str, float]], what: str) -> float:
    return statistics.median(cost[what] for cost in costs)


def _list_ratios(parts: MeasuredParts, names: Sequence[str], ours: str, theirs: str, what: str) -> list[float]:
    """For each of the named parts in which both have run, our median divided by theirs."""
    each = [parts[name]["costs"] for name in names if name in parts]
    return [_find_median(costs[ours], what) / _find_median(costs[theirs], what) for costs in each if theirs in costs]


def _list_costs(parts: MeasuredParts) -> Iterator[tuple[str, str, Sequence[Mapping[str, float]]]]:
    for name, part in parts.items():
        yield from ((name, contestant, costs) for contestant, costs in part.get("costs", {}).items())


def _list_worker_sizes(parts: MeasuredParts) -> list[float]:
    """The peak memory of each of the current code's workers, including those that took turns with a release."""
    runs = [cost for _, who, costs in _list_costs(parts) if who in _OUR_WORKERS for cost in costs]
    for comparison in parts.get("aged", {}).get("comparisons", {}).values():
        runs += comparison["runs"][CURRENT]
    return [run["rss_mb"] for run in runs]


def _price_requests(counts: Mapping[str, int]) -> float:
    return sum(_DOLLARS[kind] * count for kind, count in counts.items())


def _price_idle_month(counts: Mapping[str, Mapping[str, int]], seconds: float) -> float:
    """The warm-up includes the hourly checks and a day's new keys, so it counts once for each hour."""
    steady = (_price_requests(counts["operator"]) + _price_requests(counts["writer"])) / seconds
    hourly = _price_requests(counts["warm_up"]) / 3600
    summaries = _price_requests({"PUT": 1, "GET": 65}) / 640  # one for 64 commits, which take longer than the run
    return (steady + hourly + summaries) * _SECONDS_OF_30_DAYS


def _extrapolate_hours(short: Mapping[str, float], long: Mapping[str, float], what: str, wanted: int) -> float:
    """The hours of a restore with the ``wanted`` commits or copied batches, on the line through two others."""
    for_each = (long["seconds"] - short["seconds"]) / (long[what] - short[what])
    return (long["seconds"] + for_each * (wanted - long[what])) / 3600


def _compute_aged_figures(quiet: Mapping[str, Any]) -> dict[str, float]:
    short, long = quiet["restores"]
    figures = {
        "aged_restore_vs_replay": quiet["costs"]["replay"][0]["seconds"] / short["seconds"],
        "aged_restore_30d_hours": _extrapolate_hours(short, long, "commits", _COMMITS_OF_30_DAYS),
    }
    if comparisons := quiet.get("comparisons"):
        figures["aged_restore_vs_release"] = ReleaseComparison(**comparisons["history"]).ratio("cpu_seconds")
        figures["restore_400d_vs_release"] = ReleaseComparison(**comparisons["compacted"]).ratio("cpu_seconds")
    if worst := quiet.get("worst"):
        smaller, larger = quiet["compacted"]
        figures["restore_400d_hours"] = _extrapolate_hours(smaller, larger, "commits", worst["compacted"]["commits"])
        with_history = _extrapolate_hours(short, long, "commits", worst["for_ever"]["commits"])
        with_copy = _extrapolate_hours(short, quiet["after_large_copy"], "copied", worst["for_ever"]["copied"])
        figures["restore_400d_for_ever_hours"] = with_history + with_copy - short["seconds"] / 3600
    return figures


def compute_figures(parts: MeasuredParts) -> dict[str, float]:
    """The figures of the parts that were measured. Where there are several values, the worst counts."""
    figures: dict[str, float] = {}
    for name, comparison in _SPEEDS.items():
        if ratios := _list_ratios(parts, *comparison, "seconds"):
            figures[name] = 1 / max(ratios)
    for name, comparison in _CPU_TIMES.items():
        if ratios := _list_ratios(parts, *comparison, "cpu_seconds"):
            figures[name] = max(ratios)
            figures["cpu_vs_oso"] = max(figures.get("cpu_vs_oso", 0), *ratios)
    if sizes := _list_worker_sizes(parts):
        figures["worker_rss_mb"] = max(sizes)
    if following := parts.get("following"):
        figures["point_age_p99_s"] = following["point_age_p99_s"]
        figures["puts_per_minute"] = following["puts"] * 60 / following["seconds"]
    if slow := parts.get("slow-link"):
        figures["slow_link_share"] = slow["committed_bytes"] / (slow["link_bytes_per_second"] * slow["seconds"])
    if year := parts.get("year"):
        figures["plan_year_vs_release"] = ReleaseComparison(**year["comparison"]).ratio("planned_cpu_seconds")
        figures["plan_year_s"] = max(plan["planned_s"] for plan in year["plans"] if not plan["added_latency_s"])
        figures["plan_year_remote_s"] = max(plan["planned_s"] for plan in year["plans"] if plan["added_latency_s"])
        figures["grant_year_s"] = max(plan["granted_s"] for plan in year["plans"] if not plan["added_latency_s"])
    if erasures := parts.get("erasures"):
        before = sum(erasures["bytes_before"].values())
        figures["erasure_growth"] = sum(erasures["bytes_after"].values()) / before
        figures["erasure_peak_growth"] = erasures["peak_bytes"] / before
        figures["erasure_reads_before"] = erasures["requests_before"]
        figures["erasure_reads_after"] = erasures["requests_after"]
    if quiet := parts.get("aged"):
        figures |= _compute_aged_figures(quiet)
    if compacted := parts.get("compacted"):
        figures["compacted_restore_size"] = compacted["largest_bytes"] / compacted["compacted_bytes"]
    if many_keys := parts.get("many-keys"):
        figures["many_keys_restore_size"] = many_keys["largest_bytes"] / many_keys["compacted_bytes"]
    if sizes := [parts[name]["rss_mb"] for name in ("expiry", "expiry-minio") if name in parts]:
        figures["expiry_rss_mb"] = max(sizes)
    if idle := parts.get("idle"):
        months = [_price_idle_month(counts, idle["seconds"]) for counts in idle["buckets"].values()]
        figures["idle_dollars_per_month"] = max(months)
    if faults := parts.get("faults"):
        figures["faults"] = sum(faults["while_archiving"].values()) + sum(faults["while_restoring"].values())
        figures["violations"] = len(faults["violations"])
    if aged := parts.get(histories.PART):
        figures["aged_histories"] = aged["histories"]
        figures["aged_violations"] = histories.count_violations(aged)
    return {name: round(value, 3) for name, value in figures.items()}


def list_missed(figures: Mapping[str, float]) -> list[str]:
    """The names of the figures that miss their goals."""
    return [name for name, value in figures.items() if not AT_LEAST.get(name, 0) <= value <= AT_MOST.get(name, value)]


def label_contestant(contestant: str) -> str:
    """A contestant's name for the terminal. The result file has the raw uploader's runs under ``limit``."""
    return "raw-uploader" if contestant == "limit" else contestant


def tabulate_costs(parts: MeasuredParts) -> Table:
    """A table of the medians and the peak memory."""
    table = Table("PART", "BY", "RUNS", "SECONDS", "CPU S", "MB", box=None)
    for column in table.columns[2:]:
        column.justify = "right"
    for name, contestant, costs in _list_costs(parts):
        times = (f"{_find_median(costs, what):.2f}" for what in ("seconds", "cpu_seconds"))
        label = label_contestant(contestant)
        table.add_row(name, label, str(len(costs)), *times, f"{max(cost['rss_mb'] for cost in costs):.0f}")
    return table
