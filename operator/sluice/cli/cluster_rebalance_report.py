"""The output of ``sluice rebalance --dry-run``: each broker's load before and after, and the moves that it takes."""

import os
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import Final

import typer

from sluice.api.rebalance_request import BalanceBy
from sluice.cli.printing import format_fields, format_line, format_table, join_sections
from sluice.plan.replicas.cluster_load import NEGLIGIBLE
from sluice.plan.replicas.rebalance_report import RebalanceReport, ReportedBroker, ReportedLoad
from sluice.plan.text import describe_bytes, format_bytes, format_count
from sluice.plan.times import format_duration, format_time

_COLUMNS: Final = 80
_WIDEST_BAR: Final = 20
_SHORTEST_SECONDS: Final = 60
_UNEVEN: Final = 1.25
_NEGLIGIBLE_RATE: Final = 100 * 1024
_BARS: Final = "In the bars, # remains, - is moved away and + is added."
_TOTAL: Final = "Total traffic includes what a broker writes as a follower."
_CHANGE: Final = re.compile(r"(?<=[ #])(-+|\++)(?=[ .])")
"""The part of a bar that the rebalance removes or adds."""


@dataclass(frozen=True)
class _Chart:
    """A bar and two figures for each broker. ``value`` is the bar's length in any unit, and ``text`` the figure."""

    heading: str
    value: Callable[[ReportedBroker, ReportedLoad], float]
    text: Callable[[ReportedBroker, ReportedLoad], str]

    def draw(self, brokers: Sequence[ReportedBroker], width: int) -> list[tuple[str, str, str]]:
        """The cells of each broker's row, and of the row that compares the highest value with the average."""
        before, after = ([self.value(one, getattr(one, when)) for one in brokers] for when in ("before", "after"))
        scale = width / (max(*before, *after) or 1)
        rows = [
            (_draw_bar(old * scale, new * scale, width), self.text(one, one.before), self.text(one, one.after))
            for one, old, new in zip(brokers, before, after, strict=True)
        ]
        return [*rows, ("", _format_imbalance(before), _format_imbalance(after))]


def format_report(cluster: str, report: RebalanceReport, command: str) -> str:
    """The preview for people. ``command`` starts the rebalance."""
    has_work = bool(report.moves or report.leader_changes)
    load = "traffic and bytes" if report.by is BalanceBy.TRAFFIC else "bytes"
    legend = []
    if has_work:
        legend.append(_BARS)
    if report.measured_until:
        legend.append(_TOTAL)
    return join_sections(
        format_line("", f"Preview of a rebalance of {cluster} by {load}. Nothing was changed."),
        _format_charts(report.brokers, _chart_disks(report.brokers), _LEADERS),
        _format_charts(report.brokers, _PRODUCED, _WRITTEN) if report.measured_until else "",
        "\n".join(legend),
        format_fields(_list_facts(report)),
        f"To start this rebalance, run:\n  {command}" if has_work else _describe_idle(report),
    )


def _format_disk(broker: ReportedBroker, load: ReportedLoad) -> str:
    if load.disk_used_bytes is None or not broker.disk_bytes:
        return _format_size(load.stored_bytes)
    return f"{_format_size(load.stored_bytes)} ({100 * load.disk_used_bytes / broker.disk_bytes:.0f}%)"


def _format_size(size: int) -> str:
    """Bytes with at most three digits, unless the whole number has four."""
    return re.sub(r"(?<=\d{3})\.\d", "", format_bytes(size))


def _chart_disks(brokers: Sequence[ReportedBroker]) -> _Chart:
    """The chart of the stored bytes. A rebalance evens out their share of each disk, so the bars show that share."""
    typical = fmean([broker.disk_bytes for broker in brokers if broker.disk_bytes] or [1])
    return _Chart("DATA (DISK USED)", lambda one, load: load.stored_bytes / (one.disk_bytes or typical), _format_disk)


def _chart_traffic(heading: str, rate: Callable[[ReportedLoad], int | None]) -> _Chart:
    return _Chart(heading, lambda _, load: rate(load) or 0, lambda _, load: f"{_format_size(rate(load) or 0)}/s")


_LEADERS: Final = _Chart("LEADERS", lambda _, load: load.leaders, lambda _, load: str(load.leaders))
_PRODUCED: Final = _chart_traffic("LEADER TRAFFIC", lambda load: load.produced_bytes_per_second)
_WRITTEN: Final = _chart_traffic("TOTAL TRAFFIC", lambda load: load.written_bytes_per_second)


def _format_charts(brokers: Sequence[ReportedBroker], left: _Chart, right: _Chart) -> str:
    """Two charts side by side, with the widest bars that fit into 80 columns."""
    names = [*(str(broker.id) for broker in brokers), "max/avg"]
    headings = ("BROKER", left.heading, "BEFORE", "AFTER", right.heading, "BEFORE", "AFTER")
    for width in range(_WIDEST_BAR, 0, -1):
        left_rows = left.draw(brokers, max(width, len(left.heading)))
        right_rows = right.draw(brokers, max(width, len(right.heading)))
        rows = [(name, *first, *second) for name, first, second in zip(names, left_rows, right_rows, strict=True)]
        table = format_table(headings, rows)
        if max(map(len, table.splitlines())) <= _COLUMNS:
            break
    return table if os.environ.get("NO_COLOR") else _CHANGE.sub(_colour_change, table)


def _colour_change(change: re.Match[str]) -> str:
    return typer.style(change[0], fg=typer.colors.GREEN if "+" in change[0] else typer.colors.RED)


def _draw_bar(before: float, after: float, width: int) -> str:
    old = round(before)
    new = round(after)
    return f"{'#' * min(old, new) + '-' * (old - new) + '+' * (new - old):.<{width}}"


def _format_imbalance(values: Sequence[float]) -> str:
    return f"{max(values) / fmean(values):.2f}" if any(values) else ""


def _list_facts(report: RebalanceReport) -> Iterator[tuple[str, str]]:
    if report.measured_from and report.measured_until:
        period = format_duration((report.measured_until - report.measured_from).total_seconds())
        yield "Traffic", f"measured for {period}, until {format_time(report.measured_until)}"
    if report.excluded_topics:
        yield "Excluded", format_count(report.excluded_topics, "topic")
    if report.leader_changes:
        yield "New leaders", f"{format_count(report.leader_changes, 'partition')}, without copying any data"
    if report.moves:
        yield from _describe_moves(report)
    for sentence in report.limits:
        yield "Still uneven", sentence
    for sentence in report.notes:
        yield "Note", sentence
    rates = [broker.after.produced_bytes_per_second or 0 for broker in report.brokers] or [0]
    highest = max(rates)
    mean = fmean(rates)
    if report.by is BalanceBy.BYTES and highest > _UNEVEN * mean + _NEGLIGIBLE_RATE:
        yield "Note", "the traffic remains uneven. To balance it too, add --by traffic"
    if report.by is BalanceBy.TRAFFIC and _UNEVEN * mean < highest <= mean + NEGLIGIBLE:
        yield "Note", f"Sluice ignores differences in traffic of up to {describe_bytes(NEGLIGIBLE)} per second"


def _describe_moves(report: RebalanceReport) -> Iterator[tuple[str, str]]:
    racks = f", {report.rack_repairs:,} of them to spread over more racks" if report.rack_repairs else ""
    yield "Moves", f"{format_count(report.moves, 'partition')}{racks}"
    stored_bytes = sum(broker.before.stored_bytes for broker in report.brokers)
    share = 100 * report.bytes_to_move / (stored_bytes or 1)
    yield "To copy", f"{describe_bytes(report.bytes_to_move)}, which is {share:.1f}% of all data"
    if largest := [topic for topic in report.topics[:3] if topic.bytes_to_move]:
        yield "Largest parts", ", ".join(f"{topic.name} ({describe_bytes(topic.bytes_to_move)})" for topic in largest)
    rate = f"{describe_bytes(report.bytes_per_second)} per second"
    if report.seconds is None:
        needed = describe_bytes(report.needed_bytes_per_second)
        yield (
            "Time",
            f"the moves would never finish, because producers write faster than replicas may be copied ({rate}). Raise "
            f"spec.rebalance.bytesPerSecond above {report.needed_bytes_per_second} ({needed}) first",
        )
    elif report.seconds < _SHORTEST_SECONDS:
        yield "Time", f"less than a minute, at {rate} for each broker"
    else:
        yield "Time", f"about {format_duration(round(report.seconds / 60) * 60)}, at {rate} for each broker"


def _describe_idle(report: RebalanceReport) -> str:
    if report.limits:
        return "A rebalance would change nothing, for the reasons above."
    what = "The brokers are" if report.by is BalanceBy.TRAFFIC else "The stored data is"
    return f"{what} balanced, so a rebalance would change nothing."
