"""The periods in which clients couldn't write, computed from the times of their acknowledgements."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

STALL_SECONDS: Final = 10.0
"""A stream without an acknowledgement for this long is refused. Elections and group joins take a few seconds."""


@dataclass(frozen=True)
class Outage:
    """A period in which at least one stream was refused. ``end`` is None if the writes never returned."""

    start: float
    end: float | None


def find_outages(streams: Iterable[Sequence[float]], until: float) -> list[Outage]:
    """The outages in streams that should have continued until the time ``until``, in order and without overlaps.

    An outage starts at the last acknowledgement before the first refused write, so it is never measured too short.
    """
    stalls: list[tuple[float, float]] = []
    for stream in streams:
        times = sorted(time for time in stream if time <= until)
        stalls += [(start, end) for start, end in pairwise(times) if end - start > STALL_SECONDS]
        if times and until - times[-1] > STALL_SECONDS:
            stalls.append((times[-1], float("inf")))
    merged: list[list[float]] = []
    for start, end in sorted(stalls):
        if merged and start <= merged[-1][1]:
            merged[-1][1] = max(merged[-1][1], end)
        else:
            merged.append([start, end])
    return [Outage(start, None if end == float("inf") else end) for start, end in merged]


def measure_span(outages: Sequence[Outage]) -> float | None:
    """The seconds from the first outage's start to the last one's end. None without outages, or without an end."""
    if not outages or outages[-1].end is None:
        return None
    return round(outages[-1].end - outages[0].start, 1)
