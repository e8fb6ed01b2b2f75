"""The offset ranges that an erasure searches for a key, and the records that it has found there."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.erasure import ErasureMethod, ErasurePlan, KeyInPartition, RecordPlace
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.times import truncate_to_ms

MOST_OFFSETS: Final = 400
"""Most offsets with the key that are stored for a partition: about as many fit into a replay's CEL filter."""
MOST_SCHEMAS: Final = 100
_LONGEST_HEADER: Final = 100
_SECOND: Final = timedelta(seconds=1)
_PROMPT_SEARCH: Final = timedelta(seconds=5)
"""A search that begins so soon ignores other keys' timestamps, or a clock that is ahead could fail every attempt."""


class ReplicaSpan(NamedTuple):
    """A range of offsets to search. ``end`` is exclusive (None: the present end); ``broker`` None means the leader."""

    partition: int
    start: int = 0
    end: int | None = None
    broker: int | None = None


@dataclass(kw_only=True)
class KeySearch:
    """The progress of searching a range of offsets for a key, and the records found. Its size is bounded.

    Attributes:
        at: the time at which ``end`` was fixed: later records aren't read.
        value: offset of the last record with the key that isn't a tombstone.
        requested_at: the time of the erasure's request, if it is unknown where the partition ended at that time.
        is_past_request: whether the search has reached a batch that was written after ``requested_at``.
        late_value: offset of a value of the key that is known to have been written after ``requested_at``.
        latest_ms: the latest timestamp of all records.
        schema_ids: with ``any_id``, all of the key's (`split_schema_id`); else the others under which it has a value.
        any_id: whether records under other schema ids count as the key's, their tombstones included.
        header: the header with the key's schema id, if a record has one.
        has_damage: some archived records couldn't be read, so they may have the key.
    """

    span: ReplicaSpan
    position: int
    end: int
    at: datetime
    records: int = 0
    offsets: list[int] = field(default_factory=list)
    last: int = -1
    value: int | None = None
    requested_at: datetime | None = None
    is_past_request: bool = False
    late_value: int | None = None
    latest_ms: int = 0
    schema_ids: set[int] = field(default_factory=set)
    any_id: bool = False
    header: bytes | None = None
    has_damage: bool = False

    @property
    def done(self) -> bool:
        """Whether the search has reached the end of its range."""
        return self.position >= self.end

    def note_batch(self, latest_ms: int) -> None:
        """Note the latest timestamp of a batch, before its records. A transaction marker has the broker's time.

        If a batch was written after the request, so were all that follow it, whatever their own timestamps are.
        """
        if self.requested_at is not None and self.at - self.requested_at > _PROMPT_SEARCH:
            self.is_past_request = self.is_past_request or self._is_after_request(latest_ms)

    def note(self, offset: int, *, tombstone: bool, timestamp_ms: int = 0) -> None:
        """Count a record that has the key."""
        self.records += 1
        self.last = offset
        if len(self.offsets) < MOST_OFFSETS:
            self.offsets.append(offset)
        if not tombstone:
            self.value = offset
            if self.is_past_request or self._is_after_request(timestamp_ms):
                self.late_value = offset

    def _is_after_request(self, timestamp_ms: int) -> bool:
        """Whether a timestamp is from the time between the request and the start of this search.

        Offsets can't tell that, so producers' clocks have to. A timestamp far beyond the search's start is wrong, and
        mustn't prevent the erasure. The allowance for that is the search's delay, so a prompt search trusts no clock.
        Both times are cut to seconds.
        """
        if self.requested_at is None:
            return False
        latest = self.at + (self.at - self.requested_at)
        return truncate_to_ms(self.requested_at + _SECOND) <= timestamp_ms < truncate_to_ms(latest + _SECOND)

    def extend(self, end: int, at: datetime) -> None:
        """Move the end of the range to where the partition ends at the time ``at``."""
        self.position = min(self.position, self.end)  # batches beyond the previous end were passed, but not searched
        self.end = end
        self.at = at

    def match_key(self, key: bytes, other: bytes, header: bytes | None, *, tombstone: bool) -> bool:
        """Whether a record's key, ``other``, counts as the erased ``key``. Keys may start with a schema registry's id.

        Keys that differ only in that id count if ``any_id`` is set. The method also updates the search: it adds the
        record's id to ``schema_ids``, and remembers a matching record's ``header``.

        ``header`` is the record's header with the schema id. Its key then has no id in front, whatever its first bytes
        are.
        """
        # Both are pairs of a schema id (0 for none) and the rest of the key.
        ours = split_schema_id(key)
        theirs = (0, other) if header and other != key else split_schema_id(other)
        if ours[1] != theirs[1]:
            return False
        counts = self.any_id or other == key
        # Without `any_id`, only the ids under which the key still has a value are noted, for a refusal.
        should_note_id = self.any_id or not (counts or tombstone)
        if should_note_id and len(self.schema_ids) < MOST_SCHEMAS:
            self.schema_ids.add(theirs[0])
        if counts and header and len(header) <= _LONGEST_HEADER:
            self.header = header
        return counts


def split_schema_id(key: bytes) -> tuple[int, bytes]:
    """Split a key in a schema registry's wire format (a zero, four bytes of id) into id and payload; else 0 and all."""
    schema_id = int.from_bytes(key[1:5], "big")
    return (schema_id, key[5:]) if key[5:] and key[0] == 0 and schema_id else (0, key)


def add_schema_ids(plan: ErasurePlan, known: Iterable[int] | None, readings: Sequence[KeySearch]) -> ErasurePlan:
    """The plan with these searches' header, and their schema ids beside the ``known``; no ids if that is None."""
    ids = (
        None if known is None else sorted({*known, *(number for reading in readings for number in reading.schema_ids)})
    )
    header = next((reading.header.hex() for reading in readings if reading.header), plan.key_header)
    return plan.model_copy(update={"schema_ids": ids, "key_header": header})


def list_erased_keys(key: bytes, plan: ErasurePlan) -> dict[bytes, bytes | None]:
    """The forms in which the key was found, each with its header. Consumers can't read an id that no record had."""
    payload = split_schema_id(key)[1]
    forms = [b"\0" + number.to_bytes(4) + payload if number else payload for number in plan.schema_ids or ()] or [key]
    bare = payload if payload in forms else key
    return {form: bytes.fromhex(plan.key_header) if plan.key_header and form == bare else None for form in forms}


def may_have_schema_id(key: bytes, readings: Iterable[KeySearch]) -> bool:
    """Whether the key looks as if a schema registry's serializer had written it."""
    return bool(split_schema_id(key)[0]) or any(reading.header for reading in readings)


def search_spans(topic: TopicDescription, method: ErasureMethod) -> list[ReplicaSpan]:
    """The spans of the first search: all partitions; with compaction each replica, since followers may have more."""
    whole = [ReplicaSpan(part.id) for part in topic.partitions]
    return replica_spans(topic, whole) if method is ErasureMethod.COMPACTION else whole


def replica_spans(topic: TopicDescription, spans: Iterable[ReplicaSpan]) -> list[ReplicaSpan]:
    """Repeat each span for every replica of its partition: brokers compact their replicas independently."""
    return [span._replace(broker=broker) for span in spans for broker in topic.partitions[span.partition].replicas]


def fullest_readings(readings: Iterable[KeySearch]) -> list[KeySearch]:
    """For each partition, the search of the replica that has the most records with the key."""
    most = {search.span.partition: search for search in sorted(readings, key=lambda search: search.records)}
    return [most[number] for number in sorted(most)]


def unsearched_spans(topic: TopicDescription, plan: ErasurePlan) -> list[ReplicaSpan]:
    """The offsets written since the plan's search, including all of any partitions added since."""
    ends = dict(enumerate(plan.ends))
    return [ReplicaSpan(part.id, ends.get(part.id, 0)) for part in topic.partitions]


def spans_since_tombstones(tombstones: Iterable[RecordPlace]) -> list[ReplicaSpan]:
    """The span from each tombstone to the end of its partition, on the leader."""
    return [ReplicaSpan(place.partition, place.offset) for place in tombstones]


def spans_before_tombstones(topic: TopicDescription, tombstones: Iterable[RecordPlace]) -> list[ReplicaSpan]:
    """The span before each tombstone in its partition, on each replica."""
    return replica_spans(topic, (ReplicaSpan(place.partition, 0, place.offset) for place in tombstones))


def single_offset_spans(topic: TopicDescription, places: Iterable[RecordPlace]) -> list[ReplicaSpan]:
    """A span of one offset for each of these records, on each replica."""
    return replica_spans(topic, (ReplicaSpan(place.partition, place.offset, place.offset + 1) for place in places))


def searched_until(readings: Iterable[KeySearch]) -> datetime:
    """The time up to which these searches have covered all records."""
    return min(search.at for search in readings)


def partitions_with_key(readings: Iterable[KeySearch], known: Iterable[KeyInPartition] = ()) -> list[KeyInPartition]:
    """Sum up the key's records by partition, adding these searches to the ``known`` counts of earlier offsets."""
    by_partition = {part.partition: part for part in known}
    for reading in readings:
        if reading.records:
            number = reading.span.partition
            before = by_partition.get(number)
            by_partition[number] = KeyInPartition(
                partition=number,
                records=reading.records + (before.records if before else 0),
                first=before.first if before else reading.offsets[0],
                last=reading.last,
            )
    return [by_partition[number] for number in sorted(by_partition)]


def last_places(readings: Iterable[KeySearch]) -> list[RecordPlace]:
    """Partition and offset of the last record with the key in each partition."""
    last: dict[int, int] = defaultdict(int)
    for reading in readings:
        if reading.records:
            last[reading.span.partition] = max(last[reading.span.partition], reading.last)
    return [RecordPlace(partition=number, offset=offset) for number, offset in sorted(last.items())]


def find_value(readings: Iterable[KeySearch], ends: Sequence[int] = ()) -> RecordPlace | None:
    """The place of a record with the key that isn't a tombstone, and isn't before its partition's entry in ``ends``."""
    starts = dict(enumerate(ends))
    for search in readings:
        if search.value is not None and search.value >= starts.get(search.span.partition, 0):
            return RecordPlace(partition=search.span.partition, offset=search.value)
    return None


def find_late_value(readings: Iterable[KeySearch]) -> RecordPlace | None:
    """The place of a value of the key that was written between the erasure's request and its first search."""
    hits = ((search.span.partition, search.late_value) for search in readings if search.late_value is not None)
    return next((RecordPlace(partition=number, offset=offset) for number, offset in hits), None)


def extend_ends(ends: Sequence[int], readings: Sequence[KeySearch]) -> list[int]:
    """Move each partition's end past the key's last record, but no further.

    Kafka may have deleted later values of the key that an archive still has, and these must not be hidden.
    """
    known = dict(enumerate(ends))
    return [max(known.get(search.span.partition, 0), search.last + 1) for search in readings]


def offsets_of(readings: Sequence[KeySearch]) -> Mapping[int, Sequence[int]] | None:
    """Offsets of all records with the key, by partition; None if there are more than `MOST_OFFSETS` in one."""
    if any(search.records > len(search.offsets) for search in readings):
        return None
    return {search.span.partition: search.offsets for search in readings if search.records}
