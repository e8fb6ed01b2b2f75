"""The format of a standby's offset map, which stores the standby's offset of every record that was copied.

Offsets differ between the two clusters, because transaction markers, aborted records and compacted records use up
offsets without being copied. A *run* is a sequence of records whose offsets are consecutive in both clusters. A run
without records states that the copy has passed some offsets of the source.

Each worker writes the runs of a transaction to its own partition of the map, in that same transaction. The records
are JSON, and form *pages*. The first record of a page lists all of the worker's partitions with their offsets so far,
which allows a binary search for the page. Runs are stored as differences, which compress to a few bytes:

    {"format": 1, "partitions": [["<topic id>", 0, 17, 500, 420], ["<topic id>", 1, 17, 80, 75]],
     "runs": [2, 0], "source_gaps": [0, 3], "target_gaps": [1, 0], "records": [10, 5]}

Here partition 0, which was filled from archive commit 17, has two runs. The source's offsets 500 to 509 are at 421 to
430, and 513 to 517 are at 431 to 435. Instead of ``partitions``, the page's other records contain the offset of the
first one (``page``) and the CRC-32 of the one before (``previous``). So a reader notices if a record was lost.

Workers load this module, so it does without the models of the API.
"""

import zlib
from array import array
from bisect import bisect_right
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import accumulate
from typing import Any, Final, NamedTuple

import orjson

_FORMAT: Final = 1
_PAGE_RECORDS: Final = 64
_PAGE_RUNS: Final = 65_536
"""A lookup reads a whole page, so these limit its work and memory."""
_LEAST_RUNS_EACH: Final = 16
"""With very many partitions, a page has room for so many runs of each. Otherwise their list would be most of it."""
_COLUMNS: Final = ("source_gaps", "target_gaps", "records")


class MappedPartition(NamedTuple):
    """One fill of a standby's partition. ``topic_id`` is the standby's, and ``shard`` is the partition of the map."""

    topic_id: str
    partition: int
    fill_commit: int
    shard: int


class PageStart(NamedTuple):
    """A partition's ``row`` in a page's list, and its next offsets in the source and the target before that page."""

    row: int
    source: int
    target: int


class OffsetMapRecord(NamedTuple):
    """A parsed record of the map. Only the first one of a page has ``starts``.

    The runs of the partition in row ``n`` are those from ``bounds[n]`` to ``bounds[n + 1]`` in each of the ``columns``.
    """

    offset: int
    page: int
    previous: int
    checksum: int
    starts: Mapping[MappedPartition, PageStart]
    bounds: Sequence[int]
    columns: Sequence[Sequence[int]]

    def starts_after(self, partition: MappedPartition, offset: int) -> bool:
        """Whether a source offset belongs to an earlier page. A partition that isn't listed was added later."""
        return (start := self.starts.get(partition)) is not None and start.source > offset


def parse_map_record(value: bytes, shard: int, offset: int) -> OffsetMapRecord | None:
    """Parse the record at ``offset`` in the map's partition ``shard``. Returns None if it isn't in this format.

    The first record of a page lists the page's partitions with their starting offsets. Each later record instead has
    the offset of that first record (``page``) and the checksum of the record before it (``previous``). ``runs`` has
    each partition's number of runs, and every column has one entry for each run.
    """
    try:
        document = orjson.loads(value)
        # The runs of the page's partition n are at bounds[n]:bounds[n + 1] in each column.
        bounds = list(accumulate(_read_numbers(document["runs"]), initial=0))
        columns = [_read_numbers(document[name]) for name in _COLUMNS]
        starts = {}
        for row, (topic_id, *numbers) in enumerate(document.get("partitions", ())):
            partition, commit, source, target = _read_numbers(numbers)
            starts[MappedPartition(topic_id, partition, commit, shard)] = PageStart(row, source, target)
        if starts:  # the first record of a page
            page, previous = offset, 0
            fits_page = len(document["partitions"]) == len(bounds) - 1
        else:
            page, previous = _read_numbers([document["page"], document["previous"]])
            fits_page = page < offset
        run_count = bounds[-1]
        if document["format"] != _FORMAT or not fits_page or any(len(column) != run_count for column in columns):
            return None
    except ValueError, TypeError, KeyError, OverflowError:
        return None
    return OffsetMapRecord(offset, page, previous, zlib.crc32(value), starts, bounds, columns)


def _read_numbers(value: Any) -> array[int]:
    """Convert a list of JSON, raising `TypeError` or `OverflowError` unless it contains only natural numbers."""
    numbers = array("Q")
    numbers.fromlist(value)
    return numbers


class MappedRange(NamedTuple):
    """All runs of a partition from the source offset ``first`` up to some later offset.

    ``runs`` contains three numbers for each: its end in the source, its end in the target, and its number of records.
    """

    first: int
    runs: array[int]

    def translate(self, offset: int) -> int | None:
        """The target offset at which to continue for a source offset, or None if that is outside of this range."""
        if offset < self.first or (at := self._find_run(offset)) == len(self.runs):
            return None
        source_end, target_end, records = self.runs[at : at + 3]
        return target_end - min(records, source_end - offset)

    def cut(self, offset: int, most_runs: int) -> MappedRange:
        """The part that starts at one of this range's offsets."""
        at = self._find_run(offset)
        return MappedRange(offset, self.runs[at : at + 3 * most_runs])

    def _find_run(self, offset: int) -> int:
        return 3 * bisect_right(memoryview(self.runs)[::3], offset)


class OffsetMapPage:
    """Adds up the records of one page to the ``ranges`` of the ``wanted`` partitions."""

    def __init__(self, wanted: Iterable[MappedPartition]) -> None:
        self._wanted = wanted
        self._last: OffsetMapRecord | None = None
        self._rows: list[tuple[int, array[int]]] = []
        self.ranges: dict[MappedPartition, MappedRange] = {}

    def add(self, record: OffsetMapRecord) -> bool:
        """Append the runs in the page's next record to the ``ranges`` of the wanted partitions.

        A run is a sequence of records whose offsets are consecutive in both clusters. The record stores each run as two
        gaps after the previous run, and a number of records. These become the run's end in the source, its end in the
        target, and that number.

        Return False if the record doesn't continue the page. No more records may be added then.
        """
        if (last := self._last) is None:
            # The first record lists the partitions. Each range begins with an empty run at its starting offsets.
            for partition in self._wanted:
                if (start := record.starts.get(partition)) is not None:
                    self.ranges[partition] = MappedRange(start.source, array("Q", (start.source, start.target, 0)))
                    self._rows.append((start.row, self.ranges[partition].runs))
        elif (record.page, record.previous, len(record.bounds)) != (last.page, last.checksum, len(last.bounds)):
            return False
        self._last, bounds, (source_gaps, target_gaps, records) = record, record.bounds, record.columns
        try:
            for row, runs in self._rows:
                for at in range(bounds[row], bounds[row + 1]):
                    # runs[-3] and runs[-2] are the previous run's ends in the source and in the target.
                    count = records[at]
                    runs.fromlist([runs[-3] + source_gaps[at] + count, runs[-2] + target_gaps[at] + count, count])
        except OverflowError:
            return False
        return True


@dataclass(slots=True)
class _WaitingRuns:
    """A partition's runs that aren't in a record yet, as three differences each, and the offsets after them."""

    source: int
    target: int
    runs: array[int] = field(default_factory=lambda: array("q"))

    def find_start(self) -> tuple[int, int]:
        records = sum(self.runs[2::3])
        return self.source - sum(self.runs[::3]) - records, self.target - sum(self.runs[1::3]) - records


class OffsetMapEncoder:
    """Makes the map's records for one session of a worker. It starts a new page, so it never has to read the map."""

    def __init__(self) -> None:
        self._partitions: dict[MappedPartition, _WaitingRuns] = {}
        self._page: int | None = None
        self._previous = self._records_left = self._runs_left = 0
        self.waiting_runs = 0

    def add_partition(self, partition: MappedPartition, position: int, target_end: int) -> None:
        """Add a partition, before the first record is taken. ``target_end`` is 0 if no record was copied yet."""
        # The first run starts from 0, so that it also covers the offsets before the first one that the archive has.
        self._partitions[partition] = _WaitingRuns(position if target_end else 0, target_end)

    def add_batch(self, partition: MappedPartition, offsets: Sequence[int], target: int) -> None:
        """Note that the records with these ascending source offsets were written from the offset ``target`` on."""
        waiting, begin = self._partitions[partition], 0
        # If the offsets have gaps, each gap ends a run.
        if offsets[-1] - offsets[0] >= len(offsets):
            for end in range(1, len(offsets)):
                if offsets[end] != offsets[end - 1] + 1:
                    self._add_run(waiting, offsets[begin], target + begin, end - begin)
                    begin = end
        self._add_run(waiting, offsets[begin], target + begin, len(offsets) - begin)

    def advance(self, partition: MappedPartition, position: int) -> None:
        """Note that no other record before the source offset ``position`` is copied."""
        if (waiting := self._partitions[partition]).target and position > waiting.source:
            self._add_run(waiting, position, waiting.target, 0)

    def _add_run(self, waiting: _WaitingRuns, source: int, target: int, records: int) -> None:
        if waiting.runs and source == waiting.source and target == waiting.target:
            waiting.runs[-1] += records
        else:
            waiting.runs.fromlist([source - waiting.source, target - waiting.target, records])
            self.waiting_runs += 1
        waiting.source, waiting.target = source + records, target + records

    def take_record(self) -> bytes:
        """Encode as many waiting runs as the page has room for. Call `note_stored` before taking the next record.

        The record starts a new page if the present page is full, or if there is none yet. It then lists all partitions
        with their offsets. Otherwise it refers to the page's first record and to the checksum of the record before it.
        Each waiting run consists of three numbers, one for each column.
        """
        document: dict[str, object] = {"format": _FORMAT}
        if self._records_left and self._runs_left:
            document |= {"page": self._page, "previous": self._previous}
        else:
            document["partitions"] = [(*key[:3], *waiting.find_start()) for key, waiting in self._partitions.items()]
            self._page, self._records_left = None, _PAGE_RECORDS
            self._runs_left = max(_PAGE_RUNS, _LEAST_RUNS_EACH * len(self._partitions))
        counts, taken = [], array("q")
        for waiting in self._partitions.values():
            counts.append(count := min(len(waiting.runs) // 3, self._runs_left))
            if count:
                taken += waiting.runs[: 3 * count]
                del waiting.runs[: 3 * count]
                self._runs_left -= count
        self.waiting_runs -= sum(counts)
        self._records_left -= 1
        document |= {"runs": counts} | {name: taken[at::3].tolist() for at, name in enumerate(_COLUMNS)}
        value = orjson.dumps(document)
        self._previous = zlib.crc32(value)
        return value

    def note_stored(self, offset: int) -> None:
        """Note the offset that the last record has in the map."""
        if self._page is None:
            self._page = offset
