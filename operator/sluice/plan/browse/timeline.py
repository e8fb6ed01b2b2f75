"""Counts a topic's offsets in time buckets of round sizes, and decides whether Kafka's lookups by time are reliable.

A lookup answers with the first offset that is dated at or after a time. So behind a commit marker, or a record dated
ahead, older records seem as late as it is. Samples of records reveal that, and then take the place of the lookups.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import timedelta
from itertools import chain, count, pairwise
from operator import attrgetter, itemgetter
from statistics import median_low
from typing import Any, Final, Literal, NamedTuple

from sluice.plan.browse.replay_outcomes import ReplayOutcome
from sluice.plan.records.offset_at_time import RecordTimes
from sluice.plan.times import FIRST_TIME, format_rfc3339

DAY_MS: Final = 86_400_000
LAST_MS: Final = 1000 * 365 * DAY_MS
"""Later timestamps, such as nanoseconds, are drawn at this time: a date can't express them."""
_SECONDS: Final = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200)
_WIDTHS: Final = (*(1000 * seconds for seconds in _SECONDS), *(DAY_MS * days for days in (1, 2, 4, 7, 14)))
_STEPS: Final = 32
"""Points that are spread over the unread offsets between two samples."""
_JUMP: Final = 20
"""A step in time between two samples that is this many times the usual one is a jump: no records lie within it."""

CountMethod = Literal["lookup", "unchecked", "read", "sampled"]
MarkKind = Literal["group", "snapshot", "replay", "write", "rewind"]


@dataclass(frozen=True)
class PartitionCurve:
    """The sorted (offset, time) ``points`` of a partition. Each stands for the offsets up to the next, or ``end``."""

    points: Sequence[tuple[int, int]]
    end: int

    def time_at(self, offset: int) -> int:
        """The time of the point that stands for an offset."""
        return self.points[max(0, bisect_right(self.points, offset, key=itemgetter(0)) - 1)][1]

    def times_between(self, start: int, end: int) -> list[int]:
        """The times of the points that stand for the offsets from ``start`` to before ``end``, in any order."""
        return [self.time_at(start), *(time for offset, time in self.points if start < offset < end)]

    def offset_at(self, time_ms: int) -> int:
        """The first offset that is dated at or after a time."""
        return next((offset for offset, time in self.points if time >= time_ms), self.end)

    def stretches(self) -> Iterator[tuple[int, int, int]]:
        """Offset, number of offsets, and time of each point."""
        return ((at, until - at, time) for (at, time), (until, _) in pairwise([*self.points, (self.end, 0)]))


Curves = Mapping[int, PartitionCurve]


@dataclass(frozen=True, kw_only=True)
class TimelineMark:
    """A group, snapshot or replay on a timeline. It has no times if it is ``outside`` of the range that is shown."""

    kind: MarkKind
    name: str
    detail: str
    start_ms: int | None
    end_ms: int | None
    outside: Literal["before", "after"] | None = None
    group: str | None = None
    """The group that a Rewind moves."""
    outcome: ReplayOutcome | None = None

    def as_json(self) -> dict[str, Any]:
        """The mark as commands and the dashboard send it."""
        times = {"start": format_edge(self.start_ms), "end": format_edge(self.end_ms)}
        mark = {"kind": self.kind, "name": self.name, "detail": self.detail, **times, "outside": self.outside}
        if self.group is not None:
            mark["group"] = self.group
        if self.outcome is not None:
            mark |= {"effect": self.outcome.effect.value, "summary": self.outcome.summary}
        return mark


@dataclass(frozen=True, kw_only=True)
class TopicTimeline:
    """The offsets of a topic between ``edges``, of which there is one more than ``counts``, or none without records.

    ``method``: by Kafka's ``lookup``, which samples confirm or which is ``unchecked``; or by the records' own
    timestamps, all ``read`` or ``sampled``. ``complete``: the counts cover all partitions, and are no guess.
    """

    topic: str
    identity: str
    edges: Sequence[int]
    counts: Sequence[int]
    method: CountMethod
    complete: bool
    marks: Sequence[TimelineMark]
    notes: Sequence[str]

    def as_json(self) -> dict[str, Any]:
        """The timeline as commands and the dashboard send it."""
        edges = [format_edge(edge) for edge in self.edges]
        return {
            "topic": self.topic,
            "readAs": self.identity,
            "start": edges[0] if edges else None,
            "end": edges[-1] if edges else None,
            "bucketMs": self.edges[1] - self.edges[0] if edges else None,
            "offsets": sum(self.counts),
            "buckets": [
                {"start": start, "end": end, "offsets": offsets}
                for (start, end), offsets in zip(pairwise(edges), self.counts, strict=True)
            ],
            "method": self.method,
            "complete": self.complete,
            "marks": [mark.as_json() for mark in self.marks],
            "notes": list(self.notes),
        }


def format_edge(time_ms: int | None) -> str | None:
    """Unix milliseconds as RFC 3339."""
    return None if time_ms is None else format_rfc3339(FIRST_TIME + timedelta(milliseconds=time_ms))


def choose_edges(curves: Curves, start_ms: int | None, end_ms: int | None, buckets: int, latest_ms: int = 0) -> range:
    """The edges of at most ``buckets`` (two or more) round buckets; an open end of the range is that of the records."""
    times = [time for curve in curves.values() for _, time in curve.points]
    if not times and (start_ms is None or end_ms is None):
        return range(0)
    start = min(times) if start_ms is None else start_ms
    end = max(start, latest_ms, *times) + 1 if end_ms is None else end_ms
    end = max(1, min(end, LAST_MS + 1))
    start = max(0, min(start, end - 1))
    # Use the narrowest round width at which the range fits into the buckets, and align the edges to it.
    widths = chain(_WIDTHS, (30 * DAY_MS * 2**power for power in count()))
    width = next(width for width in widths if (end - 1) // width - start // width < buckets)
    return range(start // width * width, end + width, width)


def trim_edges(curves: Curves, edges: range) -> range:
    """The edges without the empty buckets behind the last record; one bucket stays."""
    last = max((time for curve in curves.values() for _, time in curve.points), default=0)
    return edges[: max(1, bisect_right(edges, last)) + 1]


def count_offsets(curves: Curves, edges: range) -> list[int]:
    """The number of offsets in each bucket."""
    counts = [0] * (len(edges) - 1)
    for curve in curves.values():
        for _, offsets, time in curve.stretches():
            if counts and edges[0] <= time < edges[-1]:
                counts[(time - edges[0]) // edges.step] += offsets
    return counts


class _Stretch(NamedTuple):
    """A run of offsets in one partition to which Kafka's lookups give the same time."""

    partition: int
    first_offset: int
    length: int
    time_ms: int


def choose_probes(curves: Curves, edges: range) -> set[tuple[int, int]]:
    """Choose the partitions and offsets at which records are read to verify Kafka's lookups by time.

    Seven are spread evenly over the offsets within the chart's ``edges``, three over the later offsets, and one is in
    the middle of the longest stretch. A stretch is a run of offsets to which the lookups give the same time.
    """
    stretches = [_Stretch(partition, *stretch) for partition, curve in curves.items() for stretch in curve.stretches()]
    within = [stretch for stretch in stretches if edges[0] <= stretch.time_ms < edges[-1]]
    later = [stretch for stretch in stretches if stretch.time_ms >= edges[-1]]
    longest = sorted(within, key=attrgetter("length"))[-1:]
    probes: set[tuple[int, int]] = set()
    for group, probe_count in ((within, 7), (later, 3), (longest, 1)):
        # Lay the stretches end to end in the order of time, and aim at the middles of equal parts.
        total_length = sum(stretch.length for stretch in group)
        middles = [total_length * (2 * part + 1) // (2 * probe_count) for part in range(probe_count)]
        length_before = 0
        for stretch in sorted(group, key=attrgetter("time_ms")):
            distances = [middle - length_before for middle in middles]
            offsets = [stretch.first_offset + distance for distance in distances if 0 <= distance < stretch.length]
            probes |= {(stretch.partition, offset) for offset in offsets}
            length_before += stretch.length
    return probes


def misplaced_share(curve: PartitionCurve, sample: RecordTimes, edges: range) -> float:
    """The share of a sample's records that lookups have put more than a bucket too late."""
    records = _thin(sample, len(sample.offsets) // 100)
    wrong = sum(time < min(curve.time_at(offset), edges[-1]) - edges.step for offset, time in records)
    return wrong / len(records) if records else 0.0


def join_samples(samples: Sequence[RecordTimes], end: int, every: int) -> PartitionCurve:
    """Build a partition's curve of offsets and times from samples of its records, in ascending order.

    Only one in ``every`` records becomes a point. The unread offsets between two samples get estimated points.
    """
    thinned = [(sample, _thin(sample, every)) for sample in samples]
    dated = [(sample, records) for sample, records in thinned if records]
    points = [point for _, records in dated for point in records]
    gaps = []
    for (sample, records), (next_sample, next_records) in pairwise(dated):
        if sample.end < next_sample.start or not sample.complete:
            gaps.append((records[-1], next_records[0]))
    if gaps:
        usual_ms = median_low(_measure_ms_per_offset(before, after) for before, after in gaps)
        for before, after in gaps:
            points += _fill_gap(before, after, usual_ms)
    return make_curve(points, end)


def _measure_ms_per_offset(before: tuple[int, int], after: tuple[int, int]) -> float:
    first_offset, first_ms = before
    last_offset, last_ms = after
    return abs(last_ms - first_ms) / (last_offset - first_offset)


def _fill_gap(before: tuple[int, int], after: tuple[int, int], usual_ms: float) -> list[tuple[int, int]]:
    """Offsets and times between two records: a straight line, or a step in the middle if the time jumps there."""
    first_offset, first_ms = before
    last_offset, last_ms = after
    offsets = last_offset - first_offset
    elapsed_ms = last_ms - first_ms
    if 0 <= elapsed_ms <= _JUMP * usual_ms * offsets:
        between = range(first_offset + 1, last_offset, max(1, offsets // _STEPS))
        return [(offset, first_ms + elapsed_ms * (offset - first_offset) // offsets) for offset in between]
    if offsets > 1:
        return [((first_offset + last_offset) // 2, last_ms)]
    return []


def make_curve(points: Iterable[tuple[int, int]], end: int) -> PartitionCurve:
    """A curve of the points before ``end``, which may come in any order, and more than once."""
    return PartitionCurve(sorted({offset: min(time, LAST_MS) for offset, time in points if offset < end}.items()), end)


def _thin(sample: RecordTimes, every: int) -> list[tuple[int, int]]:
    """Offset and time of every so-manyth record, and of the last, if they have a timestamp."""
    size = len(sample.offsets)
    chosen = [*range(0, size - 1, max(1, every)), size - 1] if size else []
    return [(sample.offsets[index], sample.times_ms[index]) for index in chosen if sample.times_ms[index] >= 0]
