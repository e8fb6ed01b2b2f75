"""Compares the target with the book, after a replay has completed and Kafka has checked its retention."""

import math
from collections import defaultdict

from harness.simulation.kafka import NO_TIMESTAMP

PROMISES = {
    **dict.fromkeys(("deleted", "undated", "skipped", "expired", "revived"), "a completed replay has lost nothing"),
    **dict.fromkeys(("repeated", "unrequested"), "a completed replay has repeated nothing"),
    **dict.fromkeys(("misplaced", "reordered"), "a completed replay has misplaced nothing"),
    "altered": "a completed replay has altered nothing",
}
"""The promise that each harm breaks."""
DELETED_BY_CLIENT = "deleted by a client"
COUNTED = frozenset({DELETED_BY_CLIENT})
"""Effects that somebody has requested, but that may surprise the user. Neither a spec nor a setting shows them."""


class Inspection:
    """Create it just before the ReplayJob."""

    def __init__(self, simulation, topics, situation, request):
        self._simulation, self._topics, self._situation = simulation, topics, situation
        self._request = request
        self._requested = simulation.now
        self._ends = topics.list_target_ends()
        logs = simulation.kafka.topics[topics.source].partitions
        self._cut_between_segments = {log.index for log in logs if log.segment_starts[0] == log.start}

    def list_written(self):
        """The records of the source that the target has got since the request."""
        if self._topics.target not in self._topics.target_kafka.topics:
            return []
        return list(filter(self._is_new, self._topics.list_entries(self._topics.target)))

    def has_source_lost_records(self):
        """Whether retention has deleted records of the source since the request."""
        removals = (entry.removal for entry in self._topics.list_entries(self._topics.source))
        return any(one and one.cause == "retention" and one.time > self._requested for one in removals)

    def find_harms(self):
        """The numbers of the affected records, by the keys of `PROMISES` and by `COUNTED`."""
        entries, harms = self._topics.list_entries(self._topics.target), defaultdict(list)
        for harm, original in (*self._find_losses(entries), *self._find_revived(entries)):
            harms[harm].append(original.number)
        for index, entry in enumerate(entries):
            if self._is_new(entry):
                for harm in dict.fromkeys(self._judge_copy(entry, entries[:index], entries[index + 1 :])):
                    harms[harm].append(entry.original.number)
        return dict(harms)

    def _is_new(self, entry):
        return entry.original.topic == self._topics.source and entry.record.offset >= self._ends.get(entry.partition, 0)

    def _list_in_range(self):
        source, request = self._topics.source, self._request
        return [
            one for one in self._topics.book if one.topic == source and one.is_committed and request.has_in_range(one)
        ]

    def _find_losses(self, entries):
        topics, has_start = self._topics, self._request.start is not None
        kept = {one.original.number for one in entries if not one.removal or one.removal.cause == "compaction"}
        copied = {one.original.number for one in entries}
        removals = {one.original.number: one.removal for one in topics.list_entries(topics.source)}
        for original in filter(self._request.selects, self._list_in_range()):
            removal = removals[original.number]
            was_deleted = removal is not None and removal.time <= self._requested
            if original.number in kept or (removal and removal.cause == "compaction"):
                continue
            if not has_start and (
                was_deleted or (original.number in copied and self._is_past_retention(original.time))
            ):
                continue
            if original.number in copied:
                yield "expired", original
            elif was_deleted:
                yield DELETED_BY_CLIENT if self._looks_like_expiry(original, removal) else "deleted", original
            else:
                yield "undated" if original.record.timestamp == NO_TIMESTAMP else "skipped", original

    def _read_source_retention(self):
        source = self._simulation.kafka.topics[self._topics.source]
        is_limited = source.setting("cleanup.policy") == "delete" and source.number("retention.ms") >= 0
        return source.number("retention.ms") / 1000 if is_limited else math.inf

    def _is_past_retention(self, time):
        return self._simulation.now - time > self._read_source_retention()

    def _looks_like_expiry(self, original, removal):
        """Whether a client has left the log as the expiry of records from before the range would have."""
        is_possible = self._read_source_retention() < math.inf and not self._is_past_retention(self._request.since)
        return removal.cause == "DeleteRecords" and is_possible and original.partition in self._cut_between_segments

    def _find_revived(self, entries):
        """The tombstones of the range without which a compacted target keeps a deleted key."""
        topics = self._topics
        if topics.target_kafka.topics[topics.target].setting("cleanup.policy") != "compact":
            return
        newest = {}
        for original in sorted(entry.original for entry in entries if entry.original.topic == topics.source):
            newest[original.record.key] = original
        for original in self._list_in_range():
            copied = newest.get(original.record.key)
            is_alive = copied is not None and copied.order is not None and copied.number < original.number
            if original.order is None and is_alive and not self._request.selects(original):
                yield "revived", original

    def _judge_copy(self, entry, before, after):
        """The harms of one new record, given the target's other records."""
        original = entry.original
        if not self._is_requested(entry, before):
            yield "unrequested"
        for other in (*before, *after):
            if other.original is original and not self._was_gone(other):
                yield from self._name_harm("repeated", other)
        if original.record.key is not None and not self._is_in_place(entry):
            yield "misplaced"
        for other in before:
            if original.record.key is not None and self._overtakes(other, entry):
                yield from self._name_harm("reordered", other)
        if self._is_altered(entry):
            yield "altered"

    def _is_requested(self, entry, before):
        original, request = entry.original, self._request
        deletes_copy = original.order is None and any(one.record.key == entry.record.key for one in before)
        return original.is_committed and (
            request.selects(original) or (request.has_in_range(original) and deletes_copy)
        )

    def _was_gone(self, entry):
        return entry.removal is not None and entry.removal.time <= self._requested

    def _name_harm(self, harm, other):
        """The harm that a copy does beside another record, unless the user has asked for both of them."""
        is_earlier_copy = not self._is_new(other) and other.original.topic == self._topics.source
        return [] if is_earlier_copy and self._request.run_id else [harm]

    def _is_in_place(self, entry):
        topics, situation = self._topics, self._situation
        has_same_layout = (topics.target_count, topics.target_partitioner) == (
            situation.partitions,
            situation.partitioner,
        )
        is_mirrored = has_same_layout and not situation.by_key and entry.partition == entry.original.partition
        return is_mirrored or entry.partition == topics.place_key(entry.record.key)

    def _overtakes(self, other, entry):
        """Whether a newer record of the same key comes before this copy."""
        if (other.partition, other.record.key) != (entry.partition, entry.record.key) or self._was_gone(other):
            return False
        was_written_later = other.original.number > entry.original.number
        if self._is_new(other):
            return was_written_later
        return was_written_later and other.original.time > entry.original.time

    def _is_altered(self, entry):
        copy, original = entry.record, entry.original
        target = self._topics.target_kafka.topics[self._topics.target]
        keeps_times = target.setting("message.timestamp.type") == "CreateTime"
        if (copy.key, copy.headers) != (original.record.key, original.record.headers):
            return True
        if keeps_times and copy.timestamp != original.record.timestamp:
            return True
        if original.order is None or copy.value is None:
            return copy.value != original.record.value
        read = self._topics.values.read(copy.value)
        removed = {"note"} if self._situation.converts and self._situation.schema == "shortened" else set()
        return any(read.get(name) != original.order[name] for name in original.order.keys() - removed)
