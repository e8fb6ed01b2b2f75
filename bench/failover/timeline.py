"""A chart of the time that each write took around an event."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from matplotlib.figure import Figure


@dataclass(frozen=True)
class Timeline:
    """The writes and events around a moment, which is a ``time.monotonic`` value.

    Each write has the time of its acknowledgement and its duration. Each event has its seconds after the moment.
    """

    moment: float
    latencies: Sequence[tuple[float, float]]
    marks: Sequence[tuple[float, str]] = field(default=())

    def slowest(self, bucket: float = 0.1) -> tuple[list[float], list[float]]:
        """The slowest write that was started in each interval of this length, with its time and its duration."""
        found: dict[int, float] = {}
        for acknowledged, latency in self.latencies:
            number = int((acknowledged - latency - self.moment) // bucket)
            found[number] = max(latency, found.get(number, 0.0))
        numbers = sorted(found)
        return [number * bucket for number in numbers], [found[number] for number in numbers]


def draw(
    file: Path, title: str, lines: Mapping[str, Timeline], *, before: float = 5.0, after: float | None = None
) -> None:
    """Draw timelines on top of each other as SVG, for a period before and after their moments."""
    figure = Figure(figsize=(9, 3.5), layout="constrained")
    axes = figure.subplots()
    for name, timeline in lines.items():
        axes.plot(*timeline.slowest(), label=name, linewidth=1)
        for moment, what in timeline.marks:
            axes.axvline(moment, color="grey", linewidth=0.5)
            axes.text(moment, 1, what, transform=axes.get_xaxis_transform(), rotation=90, va="top", ha="right", size=7)
    axes.set(title=title, xlabel="seconds", ylabel="slowest write (s)", yscale="log")
    axes.set_xlim(-before, after)
    axes.grid(visible=True, linewidth=0.3)
    axes.legend(loc="upper right")
    figure.savefig(file, format="svg", metadata={"Date": None})
