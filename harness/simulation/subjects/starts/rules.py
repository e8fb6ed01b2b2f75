"""The manual's rule from a time to an offset. The tests on a real Kafka use it too."""

from itertools import takewhile
from typing import NamedTuple

from harness.simulation.subjects.plan_warnings import list_warned

_HOUR_MS = 3_600_000
_NOTICE_WORDING = {
    "StartDeleted": "is deleted",
    "UndatedRecords": "no timestamp",
    "OlderRecordsRead": "in timestamp order",
}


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


def list_broken_rules(log, time_ms, offset, words, status=None):
    """Each promise that a start at ``offset`` breaks, with the details. The last arguments are for `is_warned`."""
    where = f"{log.name} starts at {offset} for {time_ms}"
    if missed := [entry.offset for entry in log.list_wanted(time_ms) if entry.offset < offset]:
        yield "a group that starts at a time misses no record of that time or later", f"{where}, after {missed}"
    read = log.list_records(offset)
    if not log.start <= offset <= len(log.entries) or (read and 0 <= read[0].timestamp < time_ms):
        yield "a group that starts at a time doesn't begin with an older record", f"{where}: {read[:1]}"
    for promise, code in _list_due_warnings(log, time_ms, read):
        if not is_warned(words, log.name, code, status):
            yield promise, f"{where}, and the user reads: {words}"
    if log.start == 0 and is_warned(words, log.name, "StartDeleted", status):
        yield "no warning says that records are deleted where none is", f"{where}: {words}"


def _list_due_warnings(log, time_ms, read):
    before = log.list_before_time(time_ms)
    is_lost = any(entry.timestamp >= time_ms for entry in log.entries[: log.start])
    if is_lost and all(entry.timestamp < 0 for entry in before):
        yield "a start at a time whose records are deleted says so", "StartDeleted"
    if before and min(before[0].timestamp, before[-1].timestamp) < 0:
        yield "a start at a time names the partitions with undated records", "UndatedRecords"
    if any(0 <= entry.timestamp < time_ms - _HOUR_MS for entry in read[:2]):
        yield "a start at a record that is far ahead of the next one says so", "OlderRecordsRead"


def is_warned(words, partition, code, status=None):
    """Whether the ``words`` that the user was told have a warning with this code that names the partition.

    ``status`` is that of a Rewind. A ConsumerGroup's notices have no codes.
    """
    if status is None:
        return any(partition in text and _NOTICE_WORDING[code] in text for text in words.split("; "))
    first_sentences = [text.split(". ")[0] for text in list_warned(status, code)]
    return any(partition in sentence and sentence in words for sentence in first_sentences)
