"""The manual's rule from a time to an offset. The tests on a real Kafka use it too."""

import re
from itertools import takewhile
from typing import NamedTuple

_HOUR_MS = 3_600_000
# The second wording of each is that of release 0.3.0, on which the benchmark runs this theme too.
NO_OFFSET = "no committed offset|no position"
_UNORDERED = "in timestamp order|in order of time"


class LogEntry(NamedTuple):
    """A record, also of an aborted transaction, or a transaction marker. ``timestamp`` is -1 if it has none."""

    offset: int
    timestamp: int
    is_marker: bool = False


class PartitionLog(NamedTuple):
    """All that was ever written to a partition. What is before ``start`` is deleted."""

    name: str
    entries: list[LogEntry]
    start: int

    @property
    def kept(self):
        return [entry for entry in self.entries if entry.offset >= self.start]

    def list_records(self, since_offset=0):
        return [entry for entry in self.kept if not entry.is_marker and entry.offset >= since_offset]

    def list_before_time(self, time_ms):
        """The kept entries before the first one that is dated at or after the time."""
        return list(takewhile(lambda entry: entry.timestamp < time_ms, self.kept))

    def list_wanted(self, time_ms):
        """The records of the time or later, and the undated ones that directly precede the first of them."""
        undated = takewhile(lambda entry: entry.timestamp < 0, reversed(self.list_before_time(time_ms)))
        return sorted([*undated, *(entry for entry in self.list_records() if entry.timestamp >= time_ms)])


def list_broken_rules(log, time_ms, offset, words):
    """Each promise that a start at ``offset`` breaks, with the details. ``words`` are what the user was told."""
    where = f"{log.name} starts at {offset} for {time_ms}"
    if missed := [entry.offset for entry in log.list_wanted(time_ms) if entry.offset < offset]:
        yield "a group that starts at a time misses no record of that time or later", f"{where}, after {missed}"
    read = log.list_records(offset)
    if not log.start <= offset <= len(log.entries) or (read and 0 <= read[0].timestamp < time_ms):
        yield "a group that starts at a time doesn't begin with an older record", f"{where}: {read[:1]}"
    for promise, phrase in _list_due_warnings(log, time_ms, read):
        if not is_warned(words, log.name, phrase):
            yield promise, f"{where}, and the user reads: {words}"
    if log.start == 0 and is_warned(words, log.name, "is deleted"):
        yield "no warning says that records are deleted where none is", f"{where}: {words}"


def _list_due_warnings(log, time_ms, read):
    before = log.list_before_time(time_ms)
    is_lost = any(entry.timestamp >= time_ms for entry in log.entries[: log.start])
    if is_lost and all(entry.timestamp < 0 for entry in before):
        yield "a start at a time whose records are deleted says so", "is deleted"
    if before and min(before[0].timestamp, before[-1].timestamp) < 0:
        yield "a start at a time names the partitions with undated records", "no timestamp"
    if any(0 <= entry.timestamp < time_ms - _HOUR_MS for entry in read[:2]):
        yield "a start at a record that is far ahead of the next one says so", _UNORDERED


def is_warned(words, partition, phrase):
    """Whether one of the warnings has the phrase (a regular expression), and names the partition."""
    return any(re.search(phrase, warning) and partition in warning for warning in words.split("; "))
