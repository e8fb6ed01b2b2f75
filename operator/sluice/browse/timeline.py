"""Reading a topic's timeline: lookups by time at the edges of buckets, checked against a few batches of records."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Final

from sluice.browse.session import BrowseError, KafkaSession
from sluice.browse.timeline_marks import MarkSources
from sluice.kafka.admin.offsets import EARLIEST, LATEST, NEWEST, READ_COMMITTED, READ_UNCOMMITTED
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kafka.records.record_times import TimeReader
from sluice.plan.browse import timeline as plan
from sluice.plan.browse.timeline import CountMethod, Curves, TopicTimeline
from sluice.plan.browse.timeline_marks import MarkPlacer
from sluice.plan.kafka_types import OffsetAndTime, TopicDescription, TopicPartition
from sluice.plan.offset_at_time import DISORDER_MS, RecordTimes, sample_offsets
from sluice.plan.text import format_count, name_items

if TYPE_CHECKING:
    from sluice.kube.client import Kube

MOST_BUCKETS: Final = 500
_SAMPLES: Final = 100
"""Samples within the range, and again behind it, for all partitions together, where lookups mislead."""
_SAMPLE_BYTES: Final = 32 * 1024
_SAMPLE_RECORDS: Final = 100_000
_POINTS: Final = 30_000
"""Records of samples that are counted one by one. Of more, every so-manyth stands for those that follow it."""
_MARKERS: Final = 4
"""Commit markers in a row that a sample passes in search of a record."""
_MISLED: Final = 0.25
"""Share of misplaced records in one sample from which lookups aren't used."""


async def read_timeline(
    kube: Kube | None,
    session: KafkaSession,
    namespace: str,
    topic: str,
    start_ms: int | None,
    end_ms: int | None,
    buckets: int,
) -> TopicTimeline:
    """Count a topic's offsets in at most ``buckets`` round buckets, and mark groups, snapshots and replays on them.

    Raises:
        BrowseError: the topic doesn't exist, or the range is empty.
        KafkaError: no partition answers.
    """
    if start_ms is not None and end_ms is not None and start_ms >= end_ms:
        raise BrowseError("the range ends before it starts: choose a start that is earlier than the end")
    described = (await session.admin.describe_topics([topic])).get(topic)
    if described is None:
        raise BrowseError(f"topic {topic} doesn't exist in Kafka: kubectl sluice topic list shows the topics")
    counter, sources = _OffsetCounter(session, described), MarkSources(kube, session, namespace, described)
    reading = asyncio.create_task(sources.read())
    try:
        curves, edges, method = await counter.trace(start_ms, end_ms, max(2, min(buckets, MOST_BUCKETS)))
        await reading
    finally:
        reading.cancel()
    marks = sources.place(MarkPlacer(topic, described.id, curves, edges)) if curves else []
    complete = method in ("lookup", "read") and not counter.left_out
    notes = [*counter.notes, *(f"{name_items('partition', [*map(str, numbers)], 'are')} left out: {why}"
                               for why, numbers in counter.left_out.items()), *sources.notes]  # fmt: skip
    counts = plan.count_offsets(curves, edges)
    return TopicTimeline(topic, session.identity, edges, counts, method, complete, marks, notes)


class _OffsetCounter:
    """Finds the times of a topic's offsets. ``left_out`` has the partitions without any, by the reason."""

    def __init__(self, session: KafkaSession, topic: TopicDescription) -> None:
        self._session, self._topic, self._topics = session, topic.name, {topic.name: topic}
        self._numbers = [partition.id for partition in topic.partitions]
        self._errors: dict[int, KafkaError] = {}
        self.left_out: dict[str, list[int]] = {}
        self.notes: list[str] = []

    async def trace(self, start_ms: int | None, end_ms: int | None, buckets: int) -> tuple[Curves, range, CountMethod]:
        """The curves of the partitions that have records, the edges of the buckets, and the source of the curves."""
        ends, starts = await self._look_up([LATEST, EARLIEST])
        if not ends and self._errors:
            raise next(iter(self._errors.values()))
        (written,), known = await asyncio.gather(self._look_up([LATEST], READ_UNCOMMITTED), self._look_up([0, NEWEST]))
        edges = plan.choose_edges(self._join(known, ends), start_ms, end_ms, buckets)
        curves = self._join([*known, *await self._look_up(edges)], ends)
        for number in self._numbers:
            if number in self._errors:
                self.left_out.setdefault(self._errors[number].message, []).append(number)
            elif number not in curves and (ends[number].offset or 0) > (starts[number].offset or 0):
                self.left_out.setdefault("Kafka finds no record with a timestamp there", []).append(number)
        if written != ends and await self._is_pinned(written):
            self.notes.append("records from the start of an open transaction on aren't counted until it ends")
        if not curves:
            return curves, edges, "lookup"
        try:
            if not await self._is_misled(curves, edges, open_end=end_ms is None):
                return curves, edges, "lookup"
        except KafkaRefusedError as error:
            self.notes.append(
                f"the bars are unchecked, since {self._session.identity} can't read records ({error.message}). Records "
                "behind a commit marker or a later record may be drawn too late: choose a User that may read the topic"
            )
            return curves, edges, "unchecked"
        curves, method = await self._trace_samples(curves, edges)
        return curves, plan.choose_edges(curves, start_ms, end_ms, buckets), method

    async def _is_pinned(self, written: dict[int, OffsetAndTime]) -> bool:
        """Whether a partition's last stable offset is still before what was written when the reading began."""
        (now,) = await self._look_up([LATEST])
        return any((at.offset or 0) < (written[number].offset or 0) for number, at in now.items() if number in written)

    async def _look_up(self, times: Iterable[int], isolation: int = READ_COMMITTED) -> list[dict[int, OffsetAndTime]]:
        """Each partition's answer for each time. A request names a partition only once, so all are sent at once."""
        places = [TopicPartition(self._topic, number) for number in self._numbers if number not in self._errors]
        ask = self._session.admin.each_offset
        answers = await asyncio.gather(*(ask(dict.fromkeys(places, time), isolation, self._topics) for time in times))
        self._errors |= {place.partition: error for answer in answers for place, error in answer.errors.items()}
        return [{place.partition: at for place, at in answer.found.items()} for answer in answers]

    def _join(self, answers: Sequence[dict[int, OffsetAndTime]], ends: dict[int, OffsetAndTime]) -> Curves:
        curves = {}
        for number in sorted(ends.keys() - self._errors.keys()):
            found = [answer[number] for answer in answers]
            points = [
                (at.offset, at.timestamp_ms) for at in found if at.offset is not None and at.timestamp_ms is not None
            ]
            curves[number] = plan.make_curve(points, ends[number].offset or 0)
        return {number: curve for number, curve in curves.items() if curve.points}

    async def _sample(self, number: int, offset: int, end: int, step: int = 1) -> RecordTimes:
        """The records of a few batches at an offset. Markers are passed forwards, or backwards if ``step`` is -1."""

        def read(at: tuple[TopicPartition, int], data: bytes | None) -> RecordTimes:
            times = TimeReader(_SAMPLE_RECORDS).read_times(data, at[1], self._topic)
            return times.before(end) if times else RecordTimes(at[1], at[1] + 1, complete=False)

        place, at = TopicPartition(self._topic, number), offset
        for _ in range(_MARKERS):
            (times,) = await self._session.admin.read_at([(place, at)], read, _SAMPLE_BYTES, self._topics)
            at = times.end if step > 0 else at - 1
            if times.offsets or not 0 <= at < end:
                break
        return RecordTimes(min(offset, times.start), times.end, times.offsets, times.times_ms, times.complete)

    async def _is_misled(self, curves: Curves, edges: range, *, open_end: bool) -> bool:
        """Whether samples show that lookups put many records too late, or that only a marker is as late as the end."""
        latest = max(curves, key=lambda number: curves[number].points[-1][1])
        (newest, newest_ms), end = curves[latest].points[-1], curves[latest].end
        probes = [(*probe, 1) for probe in plan.choose_probes(curves, edges)] + [(latest, (newest + end) // 2, -1)]
        samples = await asyncio.gather(*(self._sample(n, at, curves[n].end, step) for n, at, step in probes))
        if any(sample.end - sample.start > len(sample.offsets) for sample in samples):
            self.notes.append("the topic has fewer records than offsets, because of transactions or compaction")
        if open_end and max(samples[-1].times_ms, default=newest_ms) < newest_ms - max(DISORDER_MS, edges.step):
            return True
        worst = max(
            plan.misplaced_share(curves[probe[0]], at, edges) for probe, at in zip(probes, samples, strict=True)
        )
        if 0 < worst < _MISLED:
            self.notes.append(f"some timestamps are out of order: up to {worst:.0%} of a sample is drawn too late")
        return worst >= _MISLED

    async def _trace_samples(self, curves: Curves, edges: range) -> tuple[Curves, CountMethod]:
        """Curves by the timestamps of records. A lookup is never too late, so the range begins where it says."""
        each = max(4, _SAMPLES // len(curves))
        every = sum(curve.end - curve.offset_at(edges[0]) for curve in curves.values()) // _POINTS
        unread = 0

        async def trace(number: int, curve: plan.PartitionCurve) -> plan.PartitionCurve:
            nonlocal unread
            start, stop = curve.offset_at(edges[0]), curve.offset_at(edges[-1])
            within = range(start, stop, max(1, -((start - stop) // each)))
            samples, position = [], start
            for goal in sorted({*within, stop, *sample_offsets(stop, curve.end, each), curve.end - 2, curve.end - 1}):
                if position <= goal < curve.end:
                    samples.append(await self._sample(number, goal, curve.end))
                    unread += goal - position + (not samples[-1].complete)
                    position = samples[-1].end
            earlier = [point for point in curve.points if point[0] < start]
            return plan.make_curve([*earlier, *plan.join_samples(samples, curve.end, every).points], curve.end)

        traced = dict(zip(curves, await asyncio.gather(*(trace(*item) for item in curves.items())), strict=True))
        estimated = bool(unread) or every > 1
        source = "are estimated from samples of the records" if estimated else "come from the records themselves"
        self.notes.append(
            f"commit markers or timestamps out of order mislead Kafka's lookups by time here, so the bars {source}"
            + (f"; {format_count(unread, 'offset', 'were')} not read" if unread else "")
        )
        return {n: curve for n, curve in traced.items() if curve.points}, "sampled" if estimated else "read"
