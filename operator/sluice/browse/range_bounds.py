"""Finds the offsets for ``--from`` and ``--to``, by the rules of a replay's plan."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from pydantic import ValidationError

from sluice.api.base import problems
from sluice.api.replay_range import Range
from sluice.browse.session import BrowseError, InvalidRangeError, KafkaSession
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.offset_at_time import find_undated_partitions
from sluice.kafka.range_end import EndCandidate, read_range_ends
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.fetch_loop import BatchSampler, offsets_for_time
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange, clamp_span
from sluice.plan.group.snapshot_choice import Snapshots
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.records.offset_at_time import TimeBounds
from sluice.plan.replay import range_parsing
from sluice.plan.replay.planning import range as planned
from sluice.plan.text import name_items
from sluice.plan.times import format_rfc3339, guess_time, round_to_ms_or_none
from sluice.plan.warnings.start_warnings import warn_of_deleted_start, warn_of_undated_range

_Spans = Mapping[TopicPartition, PartitionSpan]


@dataclass(frozen=True)
class _RequestedRange:
    """The values of ``--from`` and ``--to``: as typed, parsed (``first`` and ``last``), and as a replay's range."""

    from_text: str | None
    to_text: str | None
    first: Mapping[str, Any]
    last: Mapping[str, Any]
    model: Range

    @property
    def starts_at_earliest(self) -> bool:
        """Whether the range starts wherever the partitions start, instead of at an offset, a time or a snapshot."""
        return "at" in self.first

    @property
    def ends_at_latest(self) -> bool:
        """Whether the range ends wherever the partitions end, instead of at an offset, a time or a snapshot."""
        return "at" in self.last

    @property
    def has_inverted_offsets(self) -> bool:
        """Whether the range ends at an offset that is lower than the offset at which it starts."""
        return "offset" in self.last and self.first.get("offset", 0) > self.last["offset"]


@dataclass(frozen=True)
class _RangeStarts:
    """Each partition's first offset, and the partitions whose start Kafka has deleted, or that have no timestamps."""

    offsets: Mapping[TopicPartition, int]
    deleted: list[TopicPartition]
    undated: set[TopicPartition]


async def narrow_range(
    session: KafkaSession,
    brokers: BrokerConnections,
    topic: str,
    whole: ResolvedRange,
    typed: tuple[str | None, str | None],
    namespace: str | None,
    now: datetime,
) -> ResolvedRange:
    """Narrow ``whole``, the range of all offsets in a topic, to the values of ``--from`` and ``--to`` in ``typed``.

    The result includes notes for the person, for example if Kafka has deleted the start of the range.
    """
    now = now.replace(microsecond=0)
    request = _parse_range(typed, whole, now)
    snapshots = await _find_snapshots(session, request.model, namespace, now)
    _check_range(request.model, topic, whole.topic_id, brokers.sizes[topic], snapshots)
    in_kafka = {TopicPartition(topic, span.partition): span for span in whole.spans}
    asked = {place: planned.resolve_range(request.model, place, now, snapshots) for place in in_kafka}
    since, until = _require_ordered_times(request, asked.values())
    from_ms = round_to_ms_or_none(since)
    to_ms = round_to_ms_or_none(until)

    finder = _OffsetFinder(brokers, in_kafka, asked)
    starts = await finder.find_starts(from_ms)
    ends, may_miss_late = await finder.find_ends(to_ms, request.model.lateness_seconds, read_to_end=whole.read_to_end)
    ends_after_last = request.ends_at_latest or any(ends[place] > span.end for place, span in in_kafka.items())
    narrowed = replace(
        whole,
        spans=finder.clamp_spans(starts.offsets, ends),
        from_ms=from_ms,
        to_ms=to_ms,
        start=_freeze(request.first, since),
        end=_freeze(request.last, until),
        grows=until > now if until else ends_after_last,
        expired=bool(starts.deleted) and not request.starts_at_earliest,
        undated=bool(starts.undated),
        from_offset=request.first.get("offset", 0),
    )

    if narrowed.expired:
        start = since or min(starts.offsets[place] for place in starts.deleted)
        narrowed = narrowed.with_note(warn_of_deleted_start(start, _name_partitions(starts.deleted)).text)
    elif starts.deleted and not request.ends_at_latest and await finder.ends_before_first_record(ends, to_ms):
        # A range from the earliest record asks for no deleted records, unless its end is deleted too.
        gone = f"the beginning of {_name_partitions(starts.deleted)} is deleted"
        narrowed = replace(narrowed, expired=True).with_note(f"the range ends before Kafka's first record, and {gone}")
    for note in _list_warnings(request, starts, may_miss_late=may_miss_late):
        narrowed = narrowed.with_note(note)
    return narrowed


def _require_ordered_times(
    request: _RequestedRange, asked: Iterable[planned.AskedBounds]
) -> tuple[datetime | None, datetime | None]:
    """Return the times at which the range starts and ends, or None for a bound that isn't a time.

    Raises `InvalidRangeError` if the range ends before it starts, by time or by offset.
    """
    # Unlike offsets, which may come from a snapshot, the times are the same for all partitions.
    bounds = next(iter(asked))
    since = bounds.from_time
    until = bounds.to_time
    if (since and until and since > until) or request.has_inverted_offsets:
        raise InvalidRangeError(
            f"the range ends before it starts: --to {request.to_text} is before --from {request.from_text}"
        )
    return since, until


def _parse_range(typed: tuple[str | None, str | None], whole: ResolvedRange, now: datetime) -> _RequestedRange:
    from_text, to_text = typed
    highest = max(span.end for span in whole.spans)
    partitions = list(dict.fromkeys(span.partition for span in whole.spans))
    try:
        first = _parse("--from", from_text, range_parsing.EARLIEST, now, highest)
        last = _parse("--to", to_text, range_parsing.LATEST, now, highest)
        model = Range.model_validate({"from": first, "to": last, "partitions": partitions})
    except ValidationError as error:
        raise InvalidRangeError(f"the range is invalid: {'; '.join(problems(error))}") from error
    except ValueError as error:
        raise InvalidRangeError(str(error)) from error
    return _RequestedRange(from_text, to_text, first, last, model)


def _check_range(chosen: Range, topic: str, topic_id: str, size: int, snapshots: Snapshots) -> None:
    """Raise BrowseError if a replay's plan would reject the range for a topic with ``size`` partitions."""
    partitions = tuple(
        PartitionDescription(id=number, leader=None, leader_epoch=-1, replicas=(), isr=()) for number in range(size)
    )
    source = TopicDescription(topic, topic_id, partitions)
    refusal = planned.explain_refused_range(
        chosen, source, snapshots, snapshot_remedy="set a time or an offset instead"
    )
    if refusal:
        raise BrowseError(refusal)


class _OffsetFinder:
    """Queries Kafka for the offsets of a range. ``kept``: the offsets that each partition contains."""

    def __init__(
        self, brokers: BrokerConnections, kept: _Spans, asked: Mapping[TopicPartition, planned.AskedBounds]
    ) -> None:
        self._brokers = brokers
        self._kept = kept
        self._asked = asked
        self._sampler = BatchSampler(brokers)

    async def find_starts(self, from_ms: int | None) -> _RangeStarts:
        """The first offsets of the range, which starts at a time if ``from_ms`` is set."""
        kept = self._kept
        if from_ms is None:
            starts = {place: bounds.from_offset or 0 for place, bounds in self._asked.items()}
            deleted = [place for place, span in kept.items() if starts[place] < span.start]
            return _RangeStarts(starts, deleted, set())

        offsets = await offsets_for_time(self._brokers, kept, from_ms)
        at_time = {place: TimeBounds.of(span.start, offsets.get(place), span.end) for place, span in kept.items()}
        starts = {place: bounds.found for place, bounds in at_time.items()}
        # Records of the range may have been deleted if it starts at the first remaining record that has a timestamp.
        # A lookup of time 0 finds that record.
        trimmed = [place for place, span in kept.items() if span.start > 0]
        first_dated = await offsets_for_time(self._brokers, trimmed, 0)
        deleted = [place for place, bounds in at_time.items() if bounds.is_beginning_deleted(first_dated.get(place))]
        undated = await find_undated_partitions(self._sampler.read_at, at_time)
        return _RangeStarts(starts, deleted, undated)

    async def find_ends(
        self, to_ms: int | None, lateness_seconds: int, *, read_to_end: bool
    ) -> tuple[dict[TopicPartition, int], bool]:
        """Return the offsets at which reading stops, and whether records of the range may have arrived after them.

        Timestamps can be out of order. So for a range that ends at the time ``to_ms``, the search for each end starts
        ``lateness_seconds`` later, and samples the records from there on. With ``read_to_end``, samples aren't
        enough: reading stops early only if all later records were seen.
        """
        ends = {
            place: self._kept[place].end if bounds.to_offset is None else bounds.to_offset
            for place, bounds in self._asked.items()
        }
        if to_ms is None:
            return ends, False
        late_ms = max(0, to_ms + lateness_seconds * 1000)
        late_offsets = await offsets_for_time(self._brokers, self._kept, late_ms)
        candidates = {}
        for place, offset in late_offsets.items():
            span = self._kept[place]
            begin = max(offset, span.start, self._asked[place].from_offset or 0)
            if begin < span.end:
                candidates[place] = EndCandidate(begin, span.end, to_ms, late_ms)
        tails = await read_range_ends(self._sampler.read_at, candidates, 1)
        tails = {place: tail for place, tail in tails.items() if tail.certain or not read_to_end}
        ends |= {place: tail.end for place, tail in tails.items()}
        may_miss_late = any(not tail.certain and tail.end < self._kept[place].end for place, tail in tails.items())
        return ends, may_miss_late

    def clamp_spans(
        self, starts: Mapping[TopicPartition, int], ends: Mapping[TopicPartition, int]
    ) -> tuple[PartitionSpan, ...]:
        """Each partition's offsets from its start to its end, limited to those that Kafka contains."""
        return tuple(
            clamp_span(place.partition, starts[place], ends[place], span.start, span.end)
            for place, span in self._kept.items()
        )

    async def ends_before_first_record(self, ends: Mapping[TopicPartition, int], to_ms: int | None) -> bool:
        """Whether, in every partition, the range ends before the first record that Kafka still contains."""
        if to_ms is not None:
            ends = await offsets_for_time(self._brokers, self._kept, to_ms)
        return all(ends.get(place, span.end) <= span.start for place, span in self._kept.items())


def _list_warnings(request: _RequestedRange, starts: _RangeStarts, *, may_miss_late: bool) -> Iterator[str]:
    for flag, text, other in (("--from", request.from_text, request.last), ("--to", request.to_text, request.first)):
        is_other_a_time = "ago" in other or "time" in other
        if range_parsing.parse_bare_number(text) is not None and is_other_a_time:
            yield (
                f"{flag} {text} is treated as an offset, although the other end of the range is a time. If you meant "
                f"a time in the past, add a unit: {text}h"
            )
    if starts.undated:
        yield warn_of_undated_range(_name_partitions(starts.undated)).text
    if may_miss_late:
        yield (
            "to catch records that arrived late, reading continued until timestamps were one hour past the end of "
            "the range. To find records that arrived even later, use --read-to-end"
        )


def _name_partitions(places: Iterable[TopicPartition]) -> str:
    return name_items("partition", [str(place.partition) for place in sorted(places)])


def _parse(flag: str, text: str | None, named: str, now: datetime, highest: int) -> Mapping[str, Any]:
    number = range_parsing.parse_bare_number(text)
    if number is not None and number > highest and (time := guess_time(number)) is not None:
        raise ValueError(
            f"{flag} {text} may be an offset or the time {format_rfc3339(time)}: write offset:{text} or time:{text}"
        )
    return range_parsing.parse_copy_bound(flag, text or named, named, now)


def _freeze(bound: Mapping[str, Any], time: datetime | None) -> str | None:
    """A bound as it is typed, so that it means the same tomorrow; None for the edge of a partition."""
    if "offset" in bound:
        return f"{range_parsing.OFFSET if guess_time(bound['offset']) else ''}{bound['offset']}"
    if at := bound.get("snapshotAt"):
        return f"{range_parsing.SNAPSHOT}{at['group']}@{at['time']}"
    if "snapshot" in bound:
        return f"{range_parsing.SNAPSHOT}{bound['snapshot']}"
    return None if time is None else format_rfc3339(time)


async def _find_snapshots(session: KafkaSession, chosen: Range, namespace: str | None, now: datetime) -> Snapshots:
    """Read the offset snapshots that the range refers to, if any, from Sluice's own topics in Kafka."""
    if not (named := planned.range_snapshots(chosen)):
        return {}
    if namespace is None:
        raise BrowseError("a snapshot belongs to a namespace: specify the namespace with -n")
    from sluice.journal import group_snapshots, ledger
    from sluice.journal.rewind_ledger import RewindLedger
    from sluice.journal.snapshot_lookup import look_up_snapshots

    def refuse_writes() -> None:
        raise RuntimeError("looking for a snapshot writes nothing")

    rewinds = RewindLedger(ledger.Ledger(session.admin, refuse_writes))
    try:
        topic = group_snapshots.SnapshotTopic(session.admin, refuse_writes)
        return await look_up_snapshots(rewinds, topic, namespace, named, now)
    except KafkaRefusedError as error:
        raise BrowseError(
            f"{session.identity} can't read snapshots ({error.code}): choose a User with ACLs for Read and"
            f" DescribeConfigs on topics {group_snapshots.TOPIC} and {ledger.TOPIC}, or set a time instead"
        ) from error
