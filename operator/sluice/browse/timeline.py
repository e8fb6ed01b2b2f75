"""Reads a topic's timeline by looking up the offset at each boundary between the histogram's time buckets.

The results of the lookups are checked against a few record batches.
"""

import asyncio
from collections.abc import Sequence
from contextlib import AsyncExitStack
from itertools import cycle
from typing import TYPE_CHECKING, Final

from sluice.browse.multi_user_reader import CombinedReader
from sluice.browse.session import BrowseError, KafkaSession, is_denied
from sluice.browse.timeline_marks import MarkSources
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.offsets import READ_COMMITTED, READ_UNCOMMITTED
from sluice.kafka.errors import KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.record_times import TimeReader
from sluice.kafka.time_lookup import EARLIEST, LATEST, NEWEST
from sluice.plan.browse import timeline as plan
from sluice.plan.browse.missing_permission_notes import as_sentence
from sluice.plan.browse.timeline import CountMethod, Curves, PartitionCurve, TopicTimeline
from sluice.plan.browse.timeline_marks import MarkPlacer
from sluice.plan.browse.user_acls import KafkaPermission
from sluice.plan.kafka_types import OffsetAndTime, TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import DISORDER_MS, RecordTimes, sample_offsets
from sluice.plan.text import name_items
from sluice.plan.times import format_ms

if TYPE_CHECKING:
    from sluice.kube.client import Kube

_LOOKUPS: Final = 2000
"""Lookups for one timeline: a broker loads a whole batch for each. So a topic of many partitions has fewer buckets."""
_FEW_BUCKETS: Final = 24
_LOOKUPS_A_CLIENT: Final = 400
_CLIENTS: Final = 3
"""Further clients among which many lookups are divided: a broker answers a connection's requests one by one."""
_SAMPLES: Final = 100
"""Samples within the range, and again behind it, for all partitions together, where lookups mislead."""
_SAMPLE_BYTES: Final = 128 * 1024
_SAMPLE_RECORDS: Final = 100_000
_POINTS: Final = 50_000
"""Records of samples that are counted one by one. Of more, every so-manyth stands for those that follow it."""
_MARKERS: Final = 4
"""Commit markers in a row that a sample passes in search of a record."""
_PAUSES_SECONDS: Final = (0.2, 1.0)
"""Before each further attempt, since a leader may have moved."""
_MISLED: Final = 0.25
"""Share of misplaced records in one sample from which lookups aren't used."""

_Answers = dict[int, OffsetAndTime]
"""The result of one lookup, by partition."""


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
    pauses = list(_PAUSES_SECONDS)
    while True:
        described = (await session.admin.describe_topics([topic])).get(topic)
        if described is None:
            raise BrowseError(f"topic {topic} doesn't exist in Kafka: kubectl sluice topic list shows the topics")
        try:
            return await _read_once(kube, session, namespace, described, start_ms, end_ms, buckets)
        except KafkaUnreachableError:
            if not pauses:
                raise
        await asyncio.sleep(pauses.pop(0))


async def _read_once(
    kube: Kube | None,
    session: KafkaSession,
    namespace: str,
    described: TopicDescription,
    start_ms: int | None,
    end_ms: int | None,
    buckets: int,
) -> TopicTimeline:
    """Make one attempt to read a timeline. The offsets are counted while the sources of the marks are read."""
    topic = described.name
    kafka = CombinedReader(session)
    counter = _OffsetCounter(session, kafka, described)
    sources = MarkSources(kube, session, kafka, namespace, described)
    max_buckets = max(_FEW_BUCKETS, _LOOKUPS // len(described.partitions))
    buckets = max(2, min(buckets, max_buckets))
    reading = asyncio.create_task(sources.read())
    try:
        curves, edges, method = await counter.trace(start_ms, end_ms, buckets)
        await reading
    finally:
        reading.cancel()
        await asyncio.wait([reading])
    marks = sources.place(MarkPlacer(topic, described.id, curves, edges)) if curves else []
    complete = method in ("lookup", "read") and not counter.left_out
    counts = plan.count_offsets(curves, edges)
    notes = [f"{name_items('partition', some, 'are')} left out: {why}" for why, some in counter.left_out.items()]
    if note := _explain_hidden_times(curves, counts):
        notes.append(note)
    notes += counter.notes
    notes += sources.notes
    notes += await kafka.list_notes()
    sentences = [as_sentence(note) for note in notes]
    return TopicTimeline(
        topic=topic,
        identity=session.identity,
        edges=edges,
        counts=counts,
        method=method,
        complete=complete,
        marks=marks,
        notes=sentences,
    )


def _explain_hidden_times(curves: Curves, counts: Sequence[int]) -> str | None:
    """A note if the records' timestamps are too large to be drawn, or are all outside the range."""
    newest = max((time for curve in curves.values() for _, time in curve.points), default=None)
    if newest == plan.LAST_MS:
        return (
            f"records with timestamps after {format_ms(newest)} are shown as if they had that timestamp. Check that "
            "producers set timestamps in milliseconds"
        )
    if newest is not None and not any(counts):
        return "the topic's records are outside this range: leave out --from and --to to see them"
    return None


def _clear_deleted(newest: _Answers, starts: _Answers) -> _Answers:
    """The newest records without the deleted ones, which Kafka reports too."""
    cleared = dict(newest)
    for number, start in starts.items():
        if number in newest and (newest[number].offset or 0) < (start.offset or 0):
            cleared[number] = OffsetAndTime(None, None)
    return cleared


def _extend_blind_curves(curves: Curves, answers: dict[int, _Answers], starts: _Answers) -> Curves:
    """Return the curves of the partitions in which a lookup missed existing records, extended back to the first offset.

    ``answers`` contains the result of each lookup by its time. After DeleteRecords, Kafka finds nothing for the times
    of deleted segments, until it has removed their files.
    """
    extended = {}
    for number, curve in curves.items():
        _, first_ms = curve.points[0]
        _, last_ms = curve.points[-1]
        if any(answer[number].offset is None for time, answer in answers.items() if time <= last_ms):
            first_point = (starts[number].offset or 0, first_ms)
            extended[number] = plan.make_curve([first_point, *curve.points], curve.end)
    return extended


def _rebuild_curve(
    curve: PartitionCurve, start: int, samples: Sequence[RecordTimes], max_points: int
) -> tuple[PartitionCurve, bool]:
    """Replace a curve's points from the offset ``start`` on with up to about ``max_points`` records of the samples.

    Also return whether the new part is exact, which means that each of its records was read and has its own point.
    """
    sampled_records = sum(len(sample.offsets) for sample in samples)
    records_per_point = 1 + sampled_records // (max_points + 1)
    offsets_read = sum(sample.end - sample.start for sample in samples if sample.complete)
    is_exact = records_per_point == 1 and offsets_read >= curve.end - start
    earlier_points = [(offset, time_ms) for offset, time_ms in curve.points if offset < start]
    sampled_points = plan.join_samples(samples, curve.end, records_per_point).points
    return plan.make_curve([*earlier_points, *sampled_points], curve.end), is_exact


class _OffsetCounter:
    """Finds the times of a topic's offsets. ``left_out`` has the partitions without any, by the reason."""

    def __init__(self, session: KafkaSession, kafka: CombinedReader, topic: TopicDescription) -> None:
        self._session = session
        self._kafka = kafka
        self._topic = topic.name
        self._topics = {topic.name: topic}
        self._numbers = [partition.id for partition in topic.partitions]
        self._errors: dict[int, KafkaError] = {}
        self._is_sparse = False
        self.left_out: dict[str, list[str]] = {}
        self.notes: list[str] = []

    async def trace(self, start_ms: int | None, end_ms: int | None, buckets: int) -> tuple[Curves, range, CountMethod]:
        """Return a curve for each partition with records, the times of the buckets' edges, and the method that was
        used.

        A curve maps offsets to timestamps. It is first built from Kafka's lookups by time at the edges. Transaction
        markers and unordered timestamps can make these wrong, so they are checked against a few records. If the check
        fails, the curves are built from records instead.
        """
        ends, starts = await self._look_up([LATEST, EARLIEST])
        if not ends and self._errors:
            raise next(iter(self._errors.values()))
        (uncommitted_ends, newest), (oldest,) = await asyncio.gather(
            self._look_up([LATEST, NEWEST], READ_UNCOMMITTED), self._look_up([0])
        )
        # The newest record may have come just now, or be in an open transaction. Its time bounds the others even so.
        latest_ms = max((at.timestamp_ms or 0 for at in newest.values()), default=0)
        newest = _clear_deleted(newest, starts)
        edges = plan.choose_edges(self._join([oldest, newest], ends), start_ms, end_ms, buckets, latest_ms)
        at_edges = await self._look_up(edges)
        answers = dict(zip([0, *edges], [oldest, *at_edges], strict=True))
        curves = self._join([newest, *answers.values()], ends)
        with_missed_records = _extend_blind_curves(curves, answers, starts)
        curves = {**curves, **with_missed_records}
        if end_ms is None:
            edges = plan.trim_edges(curves, edges)
        self._note_left_out(curves, starts, ends)
        if uncommitted_ends != ends and await self._is_pinned(uncommitted_ends):
            self.notes.append(
                "records after the start of an open transaction aren't counted until the transaction finishes"
            )
        if not curves:
            return curves, edges, "lookup"
        try:
            is_misled = await self._is_misled(curves, edges, open_end=end_ms is None)
        except KafkaRefusedError as error:
            self._note_unchecked(error)
            return curves, edges, "unchecked"
        if is_misled or with_missed_records:
            return await self._trace_by_records(curves, edges, start_ms, end_ms, buckets)
        return curves, edges, "lookup"

    def _note_left_out(self, curves: Curves, starts: _Answers, ends: _Answers) -> None:
        for number in self._numbers:
            if number in self._errors:
                reason = self._session.describe_error(self._errors[number])
            elif number not in curves and (ends[number].offset or 0) > (starts[number].offset or 0):
                reason = "Kafka's lookup by time returned no record with a timestamp"
            else:
                continue
            self.left_out.setdefault(reason, []).append(str(number))

    def _note_unchecked(self, error: KafkaRefusedError) -> None:
        effect = (
            "the bars couldn't be verified: records that follow a transaction marker or a newer record may "
            "be shown later than their timestamps"
        )
        if is_denied(error):
            self._kafka.note_denial(KafkaPermission("Read", "Topic", (self._topic,)), effect)
        else:
            self.notes.append(f"{effect} ({self._session.describe_error(error)})")

    async def _trace_by_records(
        self, curves: Curves, edges: range, start_ms: int | None, end_ms: int | None, buckets: int
    ) -> tuple[Curves, range, CountMethod]:
        """Like `trace`, for a topic in which the ``curves`` from lookups can't be trusted."""
        curves, exact = await self._trace_samples(curves, edges, guessed=False)
        edges = plan.choose_edges(curves, start_ms, end_ms, buckets)
        if not exact and curves and (start_ms, end_ms) != (None, None):  # now it is known where the range lies
            curves, _ = await self._trace_samples(curves, edges, guessed=True)
        source = "come from the records themselves" if exact else "are estimated from samples of the records"
        self.notes.append(
            "Kafka's lookups by time are unreliable in this topic because of transaction markers or out-of-order "
            f"timestamps, so the bars {source}"
        )
        return curves, edges, "read" if exact else "sampled"

    async def _is_pinned(self, written: dict[int, OffsetAndTime]) -> bool:
        """Whether a partition's last stable offset is still before what was written when the reading began."""
        (now,) = await self._look_up([LATEST])
        return any((at.offset or 0) < (written[number].offset or 0) for number, at in now.items() if number in written)

    async def _look_up(self, times: Sequence[int], isolation: int = READ_COMMITTED) -> list[dict[int, OffsetAndTime]]:
        """Return each partition's answer for each time. A partition that fails is noted, and isn't asked again.

        A request can name a partition only once, so each time needs its own request. They are all sent concurrently.
        """
        places = [TopicPartition(self._topic, number) for number in self._numbers if number not in self._errors]
        async with AsyncExitStack() as stack:
            # A broker answers a connection's requests one by one, so many lookups get connections of their own.
            extra_clients = min(_CLIENTS, (len(times) - 1) * len(places) // _LOOKUPS_A_CLIENT)
            clients = [KafkaAdmin(self._session.settings) for _ in range(extra_clients)]
            for client in clients:
                stack.push_async_callback(client.close)
            clients_in_turn = cycle(clients or [self._session.admin])
            lookups = [
                next(clients_in_turn).each_offset(dict.fromkeys(places, time), isolation, self._topics)
                for time in times
            ]
            answers = await asyncio.gather(*lookups)
        for answer in answers:
            self._errors |= {place.partition: error for place, error in answer.errors.items()}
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
        """Return the offsets and timestamps of the records in a few batches at ``offset`` of the partition ``number``.

        If there are only transaction markers, the next offsets before ``end`` are tried, or the previous ones if
        ``step`` is -1. Sets ``_is_sparse`` if the batches show compaction or transactions.
        """

        def read(at: tuple[TopicPartition, int], data: bytes | None) -> RecordTimes:
            times = TimeReader(_SAMPLE_RECORDS).read_times(data, at[1], self._topic)
            if times and data and not self._is_sparse:
                has_gaps = times.complete and times.end - times.start > len(times.offsets)
                self._is_sparse = has_gaps or next(split_batches(memoryview(data), self._topic)).transactional
            return times.before(end) if times else RecordTimes(at[1], at[1] + 1, complete=False)

        place = TopicPartition(self._topic, number)
        at = offset
        for _ in range(_MARKERS):
            (times,) = await self._session.admin.read_at([(place, at)], read, _SAMPLE_BYTES, self._topics)
            at = times.end if step > 0 else at - 1
            if times.offsets or not 0 <= at < end:
                break
        return RecordTimes(min(offset, times.start), times.end, times.offsets, times.times_ms, times.complete)

    async def _is_misled(self, curves: Curves, edges: range, *, open_end: bool) -> bool:
        """Check the ``curves`` from Kafka's lookups by time against samples of records, and return True if they are
        wrong.

        They are if a sample has many records that the curves place too late. In a range with an ``open_end``, they also
        are if the topic's latest timestamp belongs to a transaction marker long after the last record, or if records
        follow the last edge. Smaller problems are added to ``notes``.
        """
        latest = max(curves, key=lambda number: curves[number].points[-1][1])
        newest, newest_ms = curves[latest].points[-1]
        probes = [(number, offset, 1) for number, offset in plan.choose_probes(curves, edges)]
        # The last probe passes markers backwards, to find the last record of the partition with the latest time.
        probes.append((latest, (newest + curves[latest].end) // 2, -1))
        samples = await asyncio.gather(
            *(self._sample(number, offset, curves[number].end, step) for number, offset, step in probes)
        )
        if self._is_sparse:
            self.notes.append("the topic has fewer records than offsets, because of transactions or compaction")
        last_record_ms = max(samples[-1].times_ms, default=newest_ms)
        if open_end and last_record_ms < newest_ms - max(DISORDER_MS, edges.step):
            return True
        # Kafka names no newest record if compaction has emptied the batch with the latest timestamp. The edges then
        # end too early, which the lookup at the last one shows.
        if open_end and any(curve.offset_at(edges[-1]) < curve.end for curve in curves.values()):
            return True
        worst = max(
            plan.misplaced_share(curves[probe[0]], at, edges) for probe, at in zip(probes, samples, strict=True)
        )
        if 0 < worst < _MISLED:
            self.notes.append(
                f"some timestamps are out of order: up to {worst:.0%} of the sampled records are shown later than "
                "their timestamps"
            )
        return worst >= _MISLED

    async def _trace_samples(self, curves: Curves, edges: range, *, guessed: bool) -> tuple[Curves, bool]:
        """Build each partition's curve from the timestamps of its records. Also return whether all records were
        counted.

        A lookup by time never skips a record of that time, so reading starts at the offset that ``curves`` give. If
        they are only ``guessed`` from earlier samples, a margin is read on both sides.
        """
        max_samples = max(4, _SAMPLES // len(curves))
        max_points = _POINTS // len(curves)

        async def trace(number: int, curve: PartitionCurve) -> tuple[PartitionCurve, bool]:
            first_offset, _ = curve.points[0]
            end = curve.end
            margin = (end - first_offset) // max_samples if guessed else 0
            start = max(first_offset, curve.offset_at(edges[0]) - margin)
            stop = min(end, curve.offset_at(edges[-1]) + margin)
            samples = await self._sample_partition(number, range(start, stop), end, max_samples, max_points)
            return _rebuild_curve(curve, start, samples, max_points)

        traced = await asyncio.gather(*(trace(number, curve) for number, curve in curves.items()))
        rebuilt = {number: curve for number, (curve, _) in zip(curves, traced, strict=True) if curve.points}
        return rebuilt, all(is_exact for _, is_exact in traced)

    async def _sample_partition(
        self, number: int, within: range, end: int, max_samples: int, max_points: int
    ) -> list[RecordTimes]:
        """Samples of the offsets ``within`` the timeline, and of those from there to the partition's ``end``."""
        start = within.start
        stop = within.stop
        # Read without gaps up to the partition's end, or else to the timeline's, if that is few enough offsets.
        gapless_end = next(until for until in (end, stop, start) if until - start <= max_points)
        samples: list[RecordTimes] = []
        position = start
        while position < gapless_end and len(samples) < max_samples:
            samples.append(await self._sample(number, position, end))
            position = samples[-1].end
        evenly_spaced = range(start, stop, (stop - start) // max_samples + 1)
        goals = {*evenly_spaced, stop, *sample_offsets(stop, end, max_samples), end - 2, end - 1}
        for goal in sorted(goals):
            if position <= goal < end:
                samples.append(await self._sample(number, goal, end))
                position = samples[-1].end
        return samples
