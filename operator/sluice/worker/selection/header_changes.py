"""Changes of headers: what a replay drops, renames, and adds to mark where a record comes from."""

import re
from collections.abc import Callable, Sequence
from typing import Final

import numpy as np

from sluice.api.choices import Framing
from sluice.api.replay_marks import COUNT_HEADER, JOB_HEADER, SOURCE_HEADER, parse_replay_count
from sluice.kafka.records.codec import ByteRanges, Ints, numbered_texts
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import Header, encode_header, header_prefix, prefix_length, read_headers
from sluice.kafka.records.records import varint
from sluice.schema.framing import APICURIO_HEADER, VALUE_HEADER
from sluice.worker.selection.decode_by_schema_version import compile_versions
from sluice.worker.selection.record_rules import RecordRules

MARKS: Final = frozenset(name.encode() for name in (JOB_HEADER, COUNT_HEADER, SOURCE_HEADER))
_COUNT: Final = COUNT_HEADER.encode()


def count_replays(data: bytes, headers: Sequence[Header]) -> int:
    """Number of times that a record was replayed, according to its marks."""
    return max((parse_replay_count(data[h.begin : h.end]) for h in headers if h.name == _COUNT), default=0)


class HeaderEdit:
    """Header changes that a replay's rules make. ``source``: topic and partition, for the mark."""

    def __init__(self, rules: RecordRules, source: str) -> None:
        stale = _list_stale_headers(rules)
        self._drop = frozenset(name.encode() for name in rules.drop)
        self._rename = {old.encode(): prefix_length(new.encode()) for old, new in rules.rename}
        # Marks are the provenance headers, which identify the ReplayJob and the source record, and count replays.
        self._marks = rules.mark is not None
        self._job = encode_header(JOB_HEADER, (rules.mark or "").encode())
        self._source = prefix_length(SOURCE_HEADER.encode())
        self._place = f"{rules.origin}{source}/".encode()
        names = {*rules.drop, *(old for old, _ in rules.rename)}
        if self._marks:
            names |= {name.decode() for name in MARKS}
        self._prefixes = tuple(prefix.encode() for prefix in (*rules.drop_prefixes, *stale))
        # Only records whose bytes contain one of these can have a header to change, so no others are parsed.
        self._needles = [*(header_prefix(name) for name in sorted(names)), *self._prefixes]
        self._any = re.compile(b"|".join(re.escape(needle) for needle in self._needles)).search

    def tails(self, columns: RecordColumns, chosen: Ints) -> list[ByteRanges] | None:
        """Return the new tail of each ``chosen`` record, or None if no record changes.

        In Kafka's format, a record's tail follows its value: the number of headers, and then the headers. To avoid
        copying, the result is a list of pieces, each with one byte range for every record. Joining a record's ranges
        gives its tail. The pieces are, in this order:

        1. the number of headers;
        2. the original headers, which are empty for a record whose headers are rewritten;
        3. the rewritten headers, which are empty for the other records (this piece may be absent);
        4. two pieces with the provenance headers (marks), if the replay adds them.

        Raise `CorruptBatchError` if headers that have to be read are damaged.
        """
        header_counts = columns.counts[chosen]  # a copy, which is changed below
        # Searching the raw bytes for the names of the affected headers is much faster than parsing each record.
        may_need_changes = header_counts.any() and any(needle in columns.data for needle in self._needles)
        if not may_need_changes and not self._marks:
            return None

        original = ByteRanges(columns.data, columns.headers_at[chosen], columns.ends[chosen])
        rewritten = []
        earlier_replays = np.zeros_like(header_counts)  # how often each record was replayed before, by its old marks
        if may_need_changes:
            changes = self._changes(columns.data, header_counts, original)
            # Each record points to one entry of this table. Entry 0 is for the records that keep their headers.
            table = [b"", *(encoded_headers for _, _, encoded_headers, _ in changes)]
            table_entries = np.zeros_like(header_counts)
            for entry, (record_index, header_count, _, replays) in enumerate(changes, 1):
                table_entries[record_index] = entry
                header_counts[record_index] = header_count
                earlier_replays[record_index] = replays
            rewritten.append(ByteRanges.table(table, table_entries))
            # Empty the original range of each rewritten record, by letting it begin at its end.
            is_rewritten = table_entries > 0
            begins = np.where(is_rewritten, original.ends, original.begins)
            original = ByteRanges(original.data, begins, original.ends)
        if not self._marks:
            return [_each(varint, header_counts), original, *rewritten]

        # The last mark's value names the source record. All bytes before it depend only on the number of replays.
        marks_start = _each(lambda replays: self._first_marks(replays + 1), earlier_replays)
        source_value = numbered_texts(self._place, columns.offsets[chosen])
        return [_each(varint, header_counts + len(MARKS)), original, *rewritten, marks_start, source_value]

    def _changes(self, data: bytes, counts: Ints, headers: ByteRanges) -> list[tuple[int, int, bytes, int]]:
        """Of each record with something to change: its index, how many headers are left, what they are then, and how
        often it was replayed before."""
        rows = np.flatnonzero(counts)
        places = (column[rows].tolist() for column in (headers.begins, headers.ends, counts))
        return [
            (index, *self._change(data, read_headers(data, at, end, count)))
            for index, at, end, count in zip(rows.tolist(), *places, strict=True)
            if self._any(data, at, end)
        ]

    def _change(self, data: bytes, headers: Sequence[Header]) -> tuple[int, bytes, int]:
        """Drop and rename a record's headers. If the edit adds marks, also drop the record's existing marks.

        Return the number of remaining headers, their encoded bytes, and the replay count in the dropped marks (or 0).
        """
        kept: list[bytes] = []
        previous_count = 0
        for name, size_at, begin, end, _ in headers:
            if self._marks and name in MARKS:  # checked first, so that dropping all headers keeps the count
                if name == _COUNT:
                    previous_count = max(previous_count, parse_replay_count(data[begin:end]))
                continue
            if name in self._drop or (name.startswith(self._prefixes) and name not in self._rename):
                continue
            kept.append((self._rename.get(name) or prefix_length(name)) + data[size_at:end])
        return len(kept), b"".join(kept), previous_count

    def _first_marks(self, replay: int) -> bytes:
        """All marks but the place that a record comes from, which is the value of the last one."""
        return self._job + encode_header(COUNT_HEADER, b"%d" % replay) + self._source


def _list_stale_headers(rules: RecordRules) -> tuple[str, ...]:
    """Prefixes of the headers that would name a schema of the source after a conversion."""
    if not rules.mappings or rules.read_by is None or rules.read_there is None:
        return ()
    translated = compile_versions(rules.read_by).finder.reads_headers and rules.read_there.framing == Framing.CONFLUENT
    return (APICURIO_HEADER,) if translated else (APICURIO_HEADER, VALUE_HEADER)


def _each(made: Callable[[int], bytes], numbers: Ints) -> ByteRanges:
    """Result of ``made`` for each number; there are few distinct numbers."""
    lowest = int(numbers.min())
    if lowest == int(numbers.max()):  # as is usual
        return ByteRanges.table([made(lowest)], np.zeros_like(numbers))
    different, which = np.unique(numbers, return_inverse=True)
    return ByteRanges.table([made(number) for number in different.tolist()], which)
