"""The step that measures the dead-letter topics of groups."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from itertools import islice
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.choices import DeadLetterFormat
from sluice.api.group_dead_letters import DeadLetters, DeadLettersReport, DeadLettersStatus
from sluice.api.group_lag import REPORT_ANNOTATION
from sluice.api.objects import ConsumerGroup, Key, find_condition
from sluice.api.reasons import Reason
from sluice.api.retention_status import Finding
from sluice.engine.group.lag_reporting import metric_labels
from sluice.engine.group.step_interface import GroupScan, GroupStep, ObservedGroup
from sluice.engine.group.waiting_dead_letters import (
    RedriveProgress,
    RedriveProgressReader,
    read_ledger_versions,
    recall_progress,
)
from sluice.engine.group.waiting_groups import WaitingOffsetsKeeper
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.conditions import format_time, make_condition
from sluice.engine.runtime.dead_letter_headers import read_letter_headers
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.replays_and_groups import list_declared_groups
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, ResultsByKey
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.record_times import TimeReader
from sluice.kafka.records.records import each_record, headers_of
from sluice.plan.group import dead_letters, oldest_dead_letter
from sluice.plan.group.dead_letters import (
    HOUR_SECONDS,
    LATEST_RECORDS,
    EndsAtTime,
    Offsets,
    WaitingLetters,
    failure_reason,
    rank_reasons,
)
from sluice.plan.group.hidden_records import explain_hidden_records
from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.group.oldest_dead_letter import MOST_SEARCHED, OldestSearch
from sluice.plan.group.start_positions import group_id, partitions_of
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition, format_by_partition, limit_ranges
from sluice.plan.ownership import find_owners
from sluice.plan.records.offset_at_time import RecordTimes, is_undated
from sluice.plan.replay.planning.redrive_start_offsets import RedriveSource
from sluice.plan.topic.retention_check_findings import update_finding

REASONS_SECONDS: Final = 60.0
"""Shortest time after which new dead letters cause another reading of a topic's reasons."""
_WITHIN: Final = ConditionType.DEAD_LETTERS_WITHIN_LIMIT
_RETAIN: Final = (
    "redrive dead letters sooner, or increase the topic's retention, which counts from their own timestamps"
)
_LAST_SECOND: Final = 253_402_300_799
"""The end of the year 9999; producers may write any timestamp."""

Ranges = Mapping[int, PartitionEnds]
_FETCH_BYTES: Final = 512 * 1024
_MOST_PASSED: Final = 5000
"""Records of one batch that are looked at; the wanted ones may be at its end."""
UNREADABLE: Final = "(unreadable record)"


@dataclass(kw_only=True)
class _DeadLetterCache:
    """Observations of one group's dead-letter topic, which save requests."""

    topic_id: str
    progress: RedriveProgressReader
    keeper: WaitingOffsetsKeeper = field(default_factory=WaitingOffsetsKeeper)
    searches: dict[int, OldestSearch] = field(default_factory=dict)
    marks: list[EndsAtTime] = field(default_factory=list)
    batches: dict[tuple[TopicPartition, int], BatchTime | None] = field(default_factory=dict)
    """The first waiting batch of each partition, with the time of the partition's oldest waiting dead letter."""
    reasons: list[str] = field(default_factory=list)
    read_format: DeadLetterFormat | None = None
    """The format in which ``reasons`` were read; None if they weren't read yet."""
    read_offsets: RangesByPartition = field(default_factory=dict)
    """The offsets that were waiting then."""
    read_at: float = 0.0


@dataclass(frozen=True)
class _Topics:
    """The dead-letter topics of a scan."""

    described: ResultsByKey[str, TopicDescription]
    starts: ResultsByKey[TopicPartition, int]
    ends: ResultsByKey[TopicPartition, int]
    versions: Mapping[str, int] | None
    """By topic id, the version of its replays in the ledger; None if Sluice may not read the ledger."""
    group_ids: Mapping[str, Collection[str]]
    """By topic name, the groups that have their dead letters there, including groups that aren't in this scan."""

    def of(self, name: str) -> tuple[TopicDescription, Ranges]:
        """The topic's description and its partitions' offset ranges; raises the error if any couldn't be read."""
        places = partitions_of([name], self.described.found)
        errors = (answers.errors.get(place) for place in places for answers in (self.starts, self.ends))
        error = self.described.errors.get(name) or next(filter(None, errors), None)
        if error is not None:
            raise error
        if name not in self.described.found:
            message = f"dead-letter topic {name} doesn't exist: create it, or correct spec.deadLetters.topic"
            raise WaitingError(Reason.TOPIC_NOT_FOUND, message)
        ranges = {place.partition: PartitionEnds(self.starts.found[place], self.ends.found[place]) for place in places}
        return self.described.found[name], ranges


class DeadLettersStep(GroupStep):
    """Reports number, age, growth and failure reasons of the dead letters that wait for a Redrive."""

    fields = ("dead_letters",)
    conditions = (_WITHIN,)
    unmeasured = Reason.DEAD_LETTERS_UNKNOWN, ("Sluice can't check the group's dead letters")

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._memories: dict[Key, _DeadLetterCache] = {}

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group has a dead-letter topic, or metrics of a previous one are still to be removed."""
        return group.spec.dead_letters is not None or group.key in self._memories

    async def run(self, scan: GroupScan) -> Reports:
        """Measure each group's dead-letter topic, and compare it with the group's limits."""
        wanted = []
        for observed in scan.groups:
            letters = observed.group.spec.dead_letters
            if letters is None:
                await self.leave(observed.key, None, DepartureReason.GONE)
            else:
                wanted.append((observed, letters))
        if not wanted:
            return {}

        keys = [observed.key for observed, _ in wanted]
        reports: dict[Key, StepReport | Exception] = {}
        try:
            topics = await self._topics(scan, sorted({letters.topic for _, letters in wanted}))
            answers = await call_each(wanted, lambda pair: self._report(scan, *pair, topics))
            reports = dict(zip(keys, answers, strict=True))
        finally:
            for key in keys:
                if not isinstance(reports.get(key), StepReport):
                    self._context.metrics.forget_dead_letters(key)
        return reports

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """Drop the group's cached dead-letter measurements and their metrics."""
        if self._memories.pop(key, None) is not None:
            self._context.metrics.forget_dead_letters(key)

    async def _topics(self, scan: GroupScan, names: Sequence[str]) -> _Topics:
        described = await scan.admin.each_topic(names)
        places = partitions_of(names, described.found)
        starts, ends = await asyncio.gather(
            scan.admin.each_earliest_offset(places, described.found),
            scan.admin.each_latest_offset(places, described.found),
        )
        versions = await read_ledger_versions(self._context, scan, [topic.id for topic in described.found.values()])
        group_ids: dict[str, set[str]] = {}
        for group in list_declared_groups(self._context, scan.cluster):
            if group.spec.dead_letters is not None:
                group_ids.setdefault(group.spec.dead_letters.topic, set()).add(group_id(group))
        return _Topics(described, starts, ends, versions, group_ids)

    async def _report(
        self, scan: GroupScan, observed: ObservedGroup, letters: DeadLetters, topics: _Topics
    ) -> StepReport:
        """Count a group's waiting dead letters, and compare them with its limits.

        A dead letter waits until a Redrive or a dismissal has handled it. Dead letters that Kafka deleted before
        that are reported as a loss.
        """
        group = observed.group
        topic, ranges = topics.of(letters.topic)
        before = _recall_status(group, topic)
        memory = self._recall_cache(scan, group, topic, before)
        if topics.versions is not None:
            await memory.keeper.save(scan, group, topic.name, topics.versions[topic.id])

        async def read_progress(firsts: Offsets) -> RedriveProgress:
            # Sluice may not read the ledger, so no Redrive can have run since the status was written.
            if topics.versions is None:
                return recall_progress(before)
            return await memory.progress.read(scan, topics.versions[topic.id], group.spec.topics, firsts)

        starts = {number: ends.start for number, ends in ranges.items()}
        newly_deleted = await _count_newly_deleted(before, starts, read_progress)
        progress = await read_progress(starts)
        redriven, waiting_ranges = _split_ranges(ranges, progress.reached)
        gaps = progress.gaps

        # The count uses the records' times, which the first call stores in `memory`.
        why_unread = await _read_times(scan, memory, topic, waiting_ranges, gaps)
        waiting = await _count_waiting(scan, memory, topic, waiting_ranges, gaps)
        left = _subtract_gaps(waiting_ranges, gaps)
        reasons = None
        if not why_unread:
            reasons, why_unread = await self._reasons(scan, group, memory, topic, left)
        self._measure(observed, topic.name, waiting)

        deleted = update_finding(before.deleted, newly_deleted, _RETAIN, scan.now)
        self._warn_of_first_loss(group, topic.name, deleted, newly_deleted)
        exceeded_before = dead_letters.recall_exceeded_limits(before, find_condition(group, _WITHIN))
        exceeded = dead_letters.exceeded_limits(letters, waiting)
        # The rate per hour is incomplete until this operator has watched the topic for an hour.
        is_rate_incomplete = memory.marks[0].time > scan.now.timestamp() - HOUR_SECONDS
        if is_rate_incomplete:
            exceeded |= dead_letters.carry_rate_excess(letters, waiting, exceeded_before)

        listed_gaps = limit_ranges(gaps)
        status = DeadLettersStatus(
            topic_id=topic.id,
            starts=[start for _, start in sorted(starts.items())],
            deleted=deleted or before.deleted,
            redriven={str(number): offset for number, offset in sorted(redriven.items())} or None,
            redriven_ranges=format_by_partition(listed_gaps) or None,
            unlisted_partitions=sorted(gaps.keys() - listed_gaps.keys()) or None,
            redriven_by=list(progress.takers) if (redriven or gaps) and progress.takers else None,
            exceeded=exceeded or None,
            oldest=_oldest(memory) if waiting.records else None,
            reasons=reasons or None,
            report=await _answer(scan, group, before, waiting, topic, left if reasons else None),
        )
        note = dead_letters.describe_notes(why_unread)
        other_groups = sorted(set(topics.group_ids.get(topic.name, ())) - {group_id(group)})
        note += dead_letters.describe_sharing(topic.name, other_groups)
        within = self._assess_limits(
            group, letters, waiting, exceeded, note, was_exceeded=bool(exceeded_before), lost=deleted is not None
        )
        return StepReport({"dead_letters": status}, [_add_loss(within, topic.name, deleted)])

    def _recall_cache(
        self, scan: GroupScan, group: ConsumerGroup, topic: TopicDescription, before: DeadLettersStatus
    ) -> _DeadLetterCache:
        memory = self._memories.get(group.key)
        if memory is None or memory.topic_id != topic.id:
            reader = RedriveProgressReader(
                self._context, RedriveSource(scan.cluster.key, topic.name, topic.id), group_id(group)
            )
            memory = _DeadLetterCache(topic_id=topic.id, progress=reader, reasons=before.reasons or [])
            self._memories[group.key] = memory
        return memory

    def _warn_of_first_loss(self, group: ConsumerGroup, topic: str, deleted: Finding | None, new: int) -> None:
        """Publish an Event if the ``new`` deleted dead letters are the first ones in the running count."""
        if new and deleted is not None and deleted.records == new:
            message = dead_letters.deleted_message(topic, deleted)
            self._context.events.publish(group, "Warning", Reason.DEAD_LETTERS_DELETED, message)

    async def _reasons(
        self,
        scan: GroupScan,
        group: ConsumerGroup,
        memory: _DeadLetterCache,
        topic: TopicDescription,
        left: RangesByPartition,
    ) -> tuple[list[str] | None, str | None]:
        """Return the most frequent failure reasons of the dead letters in the ``left`` ranges, cached in ``memory``.

        If the group's namespace may not see the records, return None and an explanation instead. Both values are None
        if the group doesn't specify a format for its dead letters.
        """
        format_ = group.spec.dead_letter_format
        now = scan.now.timestamp()
        if format_ is None:
            return None, None
        claims = self._context.index.claiming(scan.cluster.key, "Topic", [topic.name])
        owner = find_owners(claims, scan.cluster).get(topic.name)
        if why := explain_hidden_records(scan.cluster, group.namespace, topic.name, owner.namespace if owner else None):
            return None, why

        if not any(left.values()):
            memory.reasons = []
            memory.read_format = None
        elif _are_reasons_outdated(memory, format_, left, now):
            memory.reasons = rank_reasons(await latest_reasons(scan.admin, topic, format_, left), memory.reasons)
            memory.read_format = format_
            memory.read_offsets = left
            memory.read_at = now
        return memory.reasons, None

    def _measure(self, observed: ObservedGroup, topic: str, waiting: WaitingLetters) -> None:
        metrics = self._context.metrics
        group = observed.group
        labels = (*metric_labels(observed), topic)
        for gauge, value in (
            (metrics.dead_letters, waiting.records),
            (metrics.dead_letter_seconds, waiting.seconds),
            (metrics.dead_letters_last_hour, waiting.last_hour),
        ):
            metrics.replace(group.key, gauge, {} if value is None else {labels: value})

    def _assess_limits(
        self,
        group: ConsumerGroup,
        letters: DeadLetters,
        waiting: WaitingLetters,
        exceeded: Mapping[str, int],
        note: str,
        *,
        was_exceeded: bool,
        lost: bool,
    ) -> Condition:
        """Return the condition that reports whether the waiting dead letters are within their limits.

        An Event is published when a limit is first exceeded, and when the dead letters are within the limits again. The
        second Event is left out if dead letters were ``lost``. ``note`` is appended to the condition's message.
        """
        previous = find_condition(group, _WITHIN)
        if exceeded:
            message = dead_letters.exceeded_message(letters.topic, exceeded)
            if not was_exceeded:
                self._context.events.publish(group, "Warning", Reason.TOO_MANY_DEAD_LETTERS, message)
            return make_condition(_WITHIN, False, Reason.TOO_MANY_DEAD_LETTERS, message + note)
        if letters.max_seconds is not None and waiting.seconds is None:
            message = f"the age of the dead letters in topic {letters.topic} is unknown"
            if waiting.is_undated:
                message = (
                    f"dead letters in topic {letters.topic} have no timestamp, so their age is unknown. Configure"
                    " their producer to set timestamps, or set message.timestamp.type: LogAppendTime on the topic"
                )
            return make_condition(_WITHIN, None, Reason.DEAD_LETTERS_UNKNOWN, message + note)
        message = f"the dead letters in topic {letters.topic} are within the limits"
        if previous is not None and previous.reason == Reason.TOO_MANY_DEAD_LETTERS and not lost:
            self._context.events.publish(group, "Normal", Reason.WITHIN_LIMIT, message)
        return make_condition(_WITHIN, True, Reason.WITHIN_LIMIT, message + note)


def _are_reasons_outdated(
    memory: _DeadLetterCache, format_: DeadLetterFormat, left: RangesByPartition, now: float
) -> bool:
    """Whether the reasons have to be read again.

    That is immediately so if the format has changed, or if some of their dead letters no longer wait. New dead letters
    may arrive all the time, so they cause a reading only after a while.
    """
    if memory.read_format != format_:
        return True
    if any(offsets - left.get(number, NO_OFFSETS) for number, offsets in memory.read_offsets.items()):
        return True
    return memory.read_offsets != left and now - memory.read_at >= REASONS_SECONDS


def _recall_status(group: ConsumerGroup, topic: TopicDescription) -> DeadLettersStatus:
    """The stored status. If it is about another topic, only its count of deleted dead letters is kept."""
    stored = group.status.dead_letters
    if stored is not None and stored.topic_id == topic.id:
        return stored
    return DeadLettersStatus(topic_id=topic.id, deleted=stored.deleted if stored else None)


async def _count_newly_deleted(
    before: DeadLettersStatus, starts: Offsets, read_progress: Callable[[Offsets], Awaitable[RedriveProgress]]
) -> int:
    """Count the dead letters that Kafka has deleted while they were waiting, since the status ``before`` was written.

    The deleted records are those between a partition's start in the status and its present start in ``starts``.
    """
    if not before.starts:
        return 0
    # The status lists the starts by partition number. A partition that was added since started at offset 0.
    previous_starts = dict.fromkeys(starts, 0) | dict(enumerate(before.starts))
    previous_progress = await read_progress(previous_starts)
    return dead_letters.count_deleted_unread(previous_starts, previous_progress.reached, previous_progress.gaps, starts)


def _split_ranges(ranges: Ranges, reached: Offsets) -> tuple[dict[int, int], Ranges]:
    """The offsets that redrives have reached beyond the partitions' starts, and the ranges that still wait."""
    redriven = {}
    left = {}
    for number, (start, end) in ranges.items():
        first_waiting = max(start, reached.get(number, start))
        if first_waiting > start:
            redriven[number] = first_waiting
        left[number] = PartitionEnds(min(first_waiting, end), end)
    return redriven, left


def _subtract_gaps(ranges: Ranges, gaps: RangesByPartition) -> dict[int, OffsetRanges]:
    return {number: OffsetRanges.between(*ends) - gaps.get(number, NO_OFFSETS) for number, ends in ranges.items()}


def _add_loss(within: Condition, topic: str, deleted: Finding | None) -> Condition:
    """The condition to report. Dead letters that were deleted before their redrive take precedence over limits."""
    if deleted is None:
        return within
    message = f"{dead_letters.deleted_message(topic, deleted)}. Currently, {within.message}"
    return make_condition(_WITHIN, False, Reason.DEAD_LETTERS_DELETED, message)


async def _read_times(
    scan: GroupScan, memory: _DeadLetterCache, topic: TopicDescription, waiting_ranges: Ranges, gaps: RangesByPartition
) -> str | None:
    """Find the time of the oldest waiting dead letter in each partition, and store it in ``memory.batches``.

    Return Kafka's message if Sluice may not read the topic, and None otherwise.
    """
    first_waiting = [
        (TopicPartition(topic.name, number), start) for number, (start, end) in waiting_ranges.items() if start < end
    ]
    # Keep only the cached batches of records that are still the first waiting ones in their partitions.
    cached = {first: memory.batches.get(first) for first in first_waiting}
    memory.batches = {first: batch for first, batch in cached.items() if batch and not batch.control}
    memory.searches = oldest_dead_letter.resume_searches(memory.searches, waiting_ranges, gaps)

    unread = {place: start for place, start in first_waiting if (place, start) not in memory.batches}
    try:
        if unread:
            times = await scan.admin.batch_times(unread, {topic.name: topic})
            memory.batches |= {(place, start): times.get(place) for place, start in unread.items()}
        # Timestamps can be out of order, so a later dead letter may be older than the first one.
        await _continue_searches(scan.admin, memory.searches, topic, waiting_ranges)
    except KafkaRefusedError as error:
        return error.message.rstrip(".")
    for (place, start), batch in memory.batches.items():
        memory.batches[place, start] = memory.searches[place.partition].date_batch(batch)
    return None


async def _continue_searches(
    admin: KafkaAdmin, searches: dict[int, OldestSearch], topic: TopicDescription, left: Ranges
) -> None:
    """Search some more for the oldest dead letter, with one Fetch in each of a few partitions."""
    numbers = oldest_dead_letter.choose_partitions(searches, left)
    if not numbers:
        return

    def read(at: tuple[TopicPartition, int], data: bytes | None) -> RecordTimes | None:
        return TimeReader(MOST_SEARCHED).read_times(data, at[1], topic.name)

    places = [(TopicPartition(topic.name, number), searches[number].position) for number in numbers]
    found = await admin.read_at(places, read, _FETCH_BYTES, {topic.name: topic})
    for number, times in zip(numbers, found, strict=True):
        searches[number] = searches[number].add(times, left[number].end)


async def _count_waiting(
    scan: GroupScan, memory: _DeadLetterCache, topic: TopicDescription, waiting_ranges: Ranges, gaps: RangesByPartition
) -> WaitingLetters:
    """Count the dead letters in the ranges but not in the gaps, and those of them that arrived in the last hour."""
    now = scan.now.timestamp()
    lags = {}
    for number, ends in waiting_ranges.items():
        first_batch = memory.batches.get((TopicPartition(topic.name, number), ends.start))
        lags[number] = dead_letters.measure_waiting(ends, first_batch, now, gaps.get(number, NO_OFFSETS))
    records = {number: lag.records for number, lag in lags.items() if lag.records}
    ages = [lag.seconds for lag in lags.values()]

    # The marks are the partitions' end offsets over the last hour, oldest first.
    mark = EndsAtTime(now, {number: ends.end for number, ends in waiting_ranges.items()})
    memory.marks = dead_letters.update_marks(memory.marks, mark)
    ends_an_hour_ago = await _find_ends_an_hour_ago(scan, memory.marks[0], topic, records)
    last_hour = 0
    for number, count in records.items():
        arrived = OffsetRanges.between(ends_an_hour_ago[number], waiting_ranges[number].end)
        last_hour += min(count, (arrived - gaps.get(number, NO_OFFSETS)).count)

    return WaitingLetters(
        records=sum(records.values()),
        seconds=None if None in ages else max(filter(None, ages), default=0.0),
        last_hour=last_hour,
        ends_an_hour_ago=ends_an_hour_ago,
        is_undated=any(batch and is_undated(batch.timestamp_ms) for batch in memory.batches.values()),
        may_be_older=not oldest_dead_letter.has_searched_all(memory.searches, waiting_ranges),
    )


async def _find_ends_an_hour_ago(
    scan: GroupScan, first_mark: EndsAtTime, topic: TopicDescription, partitions: Collection[int]
) -> dict[int, int]:
    """Return the end offset that each partition had an hour ago.

    ``first_mark`` has the oldest end offsets that the operator remembers. If these are less than an hour old, the
    records' timestamps are used for the time before them.
    """
    hour_ago = scan.now.timestamp() - HOUR_SECONDS
    ends = {number: first_mark.ends.get(number, 0) for number in partitions}
    if first_mark.time <= hour_ago:
        return ends
    times = {TopicPartition(topic.name, number): int(hour_ago * 1000) for number in partitions}
    answers = await scan.admin.each_offset(times, topics={topic.name: topic})
    for place, first in answers.all().items():
        if first.offset is not None:
            ends[place.partition] = min(ends[place.partition], first.offset)
    return ends


async def _answer(
    scan: GroupScan,
    group: ConsumerGroup,
    before: DeadLettersStatus,
    waiting: WaitingLetters,
    topic: TopicDescription,
    readable: RangesByPartition | None,
) -> DeadLettersReport | None:
    """The numbers for ``kubectl sluice group show``, once for each of its requests.

    ``readable`` are the waiting offsets, or None if the group's status must show no failure reasons.
    """
    request = group.annotations.get(REPORT_ANNOTATION)
    if request is None:
        return None
    if before.report is not None and before.report.request == request:
        return before.report
    seconds = None if waiting.seconds is None else int(waiting.seconds)
    format_ = group.spec.dead_letter_format
    report = DeadLettersReport(
        request=request,
        records=waiting.records,
        seconds=seconds,
        may_be_older=waiting.may_be_older or None,
        last_hour=waiting.last_hour,
    )
    if not readable or format_ is None:
        return report
    reasons, is_complete = await read_letter_headers(scan.admin, topic, readable, partial(failure_reason, format_))
    # The numbers of a sample would be taken for those of all dead letters.
    return dead_letters.count_exactly(report, reasons, waiting.ends_an_hour_ago) if is_complete else report


def _oldest(memory: _DeadLetterCache) -> str | None:
    times = [batch.timestamp_ms // 1000 for batch in memory.batches.values() if batch and not batch.control]
    return format_time(datetime.fromtimestamp(min(_LAST_SECOND, *times), UTC)) if times and min(times) >= 0 else None


async def latest_reasons(
    admin: KafkaAdmin, topic: TopicDescription, format_: DeadLetterFormat, waiting: RangesByPartition
) -> list[str]:
    """Reasons of about `LATEST_RECORDS` dead letters: the latest of the partitions in which most are waiting."""
    wanted = {}
    for number, offsets in dead_letters.choose_reason_reads(waiting):
        first, _ = offsets.ranges[0]
        wanted[TopicPartition(topic.name, number), first] = offsets

    def read(at: tuple[TopicPartition, int], data: bytes | None) -> list[str]:
        place, _ = at
        found = reasons_in(data or b"", wanted[at], waiting[place.partition], format_)
        return list(islice(found, LATEST_RECORDS))

    results = await admin.read_at(list(wanted), read, _FETCH_BYTES, {topic.name: topic})
    return [reason for some in results for reason in some]


def reasons_in(data: bytes, wanted: OffsetRanges, waiting: OffsetRanges, format_: DeadLetterFormat) -> Iterator[str]:
    """The failure reasons in the headers of the fetched dead letters that have the ``wanted`` offsets.

    If these lie beyond the part of a batch that is looked at, other ``waiting`` records of the batch take their place.
    """
    try:
        for batch in split_batches(memoryview(data), "dead letters"):
            if not batch.control and wanted.within(batch.base_offset, batch.next_offset):
                _, end = wanted.ranges[-1]
                passed = islice(each_record(batch), _MOST_PASSED)
                records = deque((one for one in passed if one.offset < end and one.offset in waiting), LATEST_RECORDS)
                chosen = [record for record in records if record.offset in wanted] or records
                yield from (failure_reason(format_, headers_of(record.content)) for record in chosen)
    except CorruptBatchError, IndexError:
        yield UNREADABLE
