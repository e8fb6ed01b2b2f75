"""A timeline as text, without colours: bars, an axis of time, and two lines for each mark."""

import math
import textwrap
from collections.abc import Iterator, Sequence
from typing import Final

from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.browse.timeline import DAY_MS, TimelineMark, TopicTimeline, format_edge
from sluice.plan.text import format_count
from sluice.plan.times import format_duration

MARGIN: Final = 10
"""Columns beside the bars: a count or a mark's kind, the axis, and the arrow of a mark behind the range."""
_ROWS: Final = 8
_MARKS: Final = 6
"""Most marks of one kind that are drawn."""
_BLOCKS: Final = " ▁▂▃▄▅▆▇█"
_ASCII: Final = str.maketrans(f"{_BLOCKS}│└─┬━●", " ...:::##|+-+=o")


def draw_timeline(timeline: TopicTimeline, width: int, encoding: str) -> str:
    """The picture of a timeline, in at most ``width`` columns if it has at most ``width - MARGIN`` buckets."""
    edges = timeline.edges
    counts = timeline.counts
    if not counts:
        return f"{timeline.topic} has no records to draw"
    scale = max(1, (width - MARGIN) // len(counts))
    guess = {"sampled": "about ", "unchecked": "unchecked: "}.get(timeline.method, "")
    heading = (
        f"{timeline.topic}: {guess}{format_count(sum(counts), 'offset')} from {format_edge(edges[0])} to "
        f"{format_edge(edges[-1])}, {format_duration((edges[1] - edges[0]) / 1000)} per bar"
    )
    lines = [*_wrap(heading, width), *_draw_bars(counts, scale), *_draw_axis(edges, scale)]
    for kind in dict.fromkeys(mark.kind for mark in timeline.marks):
        lines += _draw_marks(timeline, kind, scale, width)
    text = "\n".join(line.rstrip() for line in lines)
    if not encoding.lower().startswith("utf"):
        return text.translate(_ASCII).encode("ascii", "backslashreplace").decode()
    return text


def _draw_marks(timeline: TopicTimeline, kind: str, scale: int, width: int) -> Iterator[str]:
    """The lines for the first few marks of one kind. Marks within the picture's range take precedence."""
    marks = [mark for mark in timeline.marks if mark.kind == kind]
    if kind == "snapshot":
        marks.reverse()
    marks.sort(key=lambda mark: mark.outside is not None)
    for mark in marks[:_MARKS]:
        yield f"{kind:<8}{_draw_span(mark, timeline.edges, scale)}"
        yield from _wrap(f"{mark.name}: {mark.detail}", width, indent=MARGIN - 1)
    if len(marks) > _MARKS:
        more = format_count(len(marks) - _MARKS, f"more {kind}")
        yield from _wrap(f"and {more}: see -o yaml", width, indent=MARGIN - 1)


def _wrap(text: str, width: int, indent: int = 0) -> list[str]:
    lines = textwrap.wrap(escape_controls(text), max(MARGIN, width - indent), break_on_hyphens=False)
    return [" " * indent + line for line in lines]


def _draw_bars(counts: Sequence[int], scale: int) -> Iterator[str]:
    """Rows of bars. Heights are rounded up, so that a single record is seen."""
    top = max(counts)
    eighths = [-(-count * 8 * _ROWS // max(1, top)) for count in counts]
    for row in reversed(range(_ROWS if top else 1)):
        label = (f"{top:,}" if top < 1_000_000 else f"{top:.1e}") if row == _ROWS - 1 else ""
        yield f"{label:>7} │" + "".join(_BLOCKS[max(0, min(8, height - 8 * row))] * scale for height in eighths)


def _draw_axis(edges: Sequence[int], scale: int) -> list[str]:
    """Return the line of the time axis and the line of its labels in UTC.

    ``edges`` are the times between the bars, and ``scale`` is a bar's width in columns. Each label begins at its tick,
    at round times where these fit.
    """
    step_ms = edges[1] - edges[0]
    columns = (len(edges) - 1) * scale
    shown = _choose_label_part(step_ms, edges[-1] - edges[0])
    bars_per_label = _choose_label_distance(shown.stop - shown.start, step_ms, scale)
    axis = ["─"] * columns
    labels = ""
    for index, edge in enumerate(edges):
        column = index * scale
        label = str(format_edge(edge))[shown].replace("T", " ")
        has_tick = (edge // step_ms) % bars_per_label == 0
        if has_tick and column + len(label) <= columns + 1:
            axis[column] = "┬"
            labels = labels.ljust(column) + label
    return [f"{'0':>7} └{''.join(axis)}", f"{'UTC':>7}  {labels}"]


def _choose_label_part(step_ms: int, total_ms: int) -> slice:
    """The part of a time such as ``2026-01-31T12:00:00Z`` that a label shows."""
    if step_ms >= DAY_MS:
        return slice(0, len("2026-01-31"))
    start = len("2026-") if total_ms > DAY_MS else len("2026-01-31T")
    stop = len("2026-01-31T12:00") if step_ms >= 60_000 else len("2026-01-31T12:00:00")
    return slice(start, stop)


def _choose_label_distance(label_width: int, step_ms: int, scale: int) -> int:
    """The number of bars from one label to the next. A distance that divides a day, or is whole days, is preferred."""
    least = math.ceil((label_width + 2) / scale)
    for bars in range(least, 3 * least):
        distance_ms = bars * step_ms
        if DAY_MS % distance_ms == 0 or distance_ms % DAY_MS == 0:
            return bars
    return least


def _draw_span(mark: TimelineMark, edges: Sequence[int], scale: int) -> str:
    if mark.start_ms is None or mark.end_ms is None:
        return "<" if mark.outside == "before" else " " * (1 + (len(edges) - 1) * scale) + ">"
    first, last = ((time - edges[0]) * scale // (edges[1] - edges[0]) for time in (mark.start_ms, mark.end_ms))
    return " " * (1 + first) + ("●" if first == last else "━" * (last - first + 1))
