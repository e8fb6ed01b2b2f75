"""A timeline as text, without colours: bars, an axis of time, and two lines for each mark."""

from __future__ import annotations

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
    edges, counts = timeline.edges, timeline.counts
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
        marks = [mark for mark in timeline.marks if mark.kind == kind]
        shown = sorted(marks[::-1] if kind == "snapshot" else marks, key=lambda mark: mark.outside is not None)
        for mark in shown[:_MARKS]:
            lines.append(f"{kind:<8}{_draw_span(mark, edges, scale)}")
            lines += _wrap(f"{mark.name}: {mark.detail}", width, indent=MARGIN - 1)
        if len(marks) > _MARKS:
            lines += _wrap(f"and {format_count(len(marks) - _MARKS, f'more {kind}')}: see -o yaml", width, MARGIN - 1)
    text = "\n".join(line.rstrip() for line in lines)
    if not encoding.lower().startswith("utf"):
        return text.translate(_ASCII).encode("ascii", "backslashreplace").decode()
    return text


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
    """The axis and its labels in UTC. Each label begins at its tick, at round times where these fit."""
    step, columns = edges[1] - edges[0], (len(edges) - 1) * scale
    days = edges[-1] - edges[0] > DAY_MS
    part = slice(0, 10) if step >= DAY_MS else slice(5 if days else 11, 16 if step >= 60_000 else 19)
    least = -(-(part.stop - part.start + 2) // scale)
    every = next((n for n in range(least, 3 * least) if DAY_MS % (n * step) == 0 or n * step % DAY_MS == 0), least)
    axis, labels = ["─"] * columns, ""
    for index, edge in enumerate(edges):
        label = str(format_edge(edge))[part].replace("T", " ")
        if edge // step % every == 0 and index * scale + len(label) <= columns + 1:
            axis[index * scale] = "┬"
            labels = labels.ljust(index * scale) + label
    return [f"{'0':>7} └{''.join(axis)}", f"{'UTC':>7}  {labels}"]


def _draw_span(mark: TimelineMark, edges: Sequence[int], scale: int) -> str:
    if mark.start_ms is None or mark.end_ms is None:
        return "<" if mark.outside == "before" else " " * (1 + (len(edges) - 1) * scale) + ">"
    first, last = ((time - edges[0]) * scale // (edges[1] - edges[0]) for time in (mark.start_ms, mark.end_ms))
    return " " * (1 + first) + ("●" if first == last else "━" * (last - first + 1))
