"""Timestamps of the records in fetched batches.

The operator uses this to look at a few records. It has no numpy, which workers read records with.
"""

import ctypes
from array import array
from bisect import bisect_left
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final

from sluice.kafka.record_errors import ReplayError
from sluice.kafka.records.batch import HEADER_BYTES, RecordBatch, split_batches
from sluice.kafka.records.compression import decompress
from sluice.plan.records.offset_at_time import RecordTimes, is_dated

_MOST_UNPACKED: Final = 8 * 1024 * 1024
"""Bytes of one batch without its compression. Of a larger one only the header counts."""
_COLUMNS: Final = 12
"""Numbers that the compiled code tells of each record, and which of them are offset and timestamp."""
_OFFSETS: Final = 1
_TIMES: Final = 2


@dataclass
class TimeReader:
    """Reads records' timestamps. After a budget of ``left`` records, it reads only the headers of batches.

    A header stands for the first record of its batch, so it says nothing if the reading starts inside the batch. With
    ``dates_start`` it then stands for the start: as undated if the first record is, else with the latest timestamp.
    """

    left: int
    dates_start: bool = False

    def read_times(self, data: bytes | None, start: int, where: str) -> RecordTimes | None:
        """Timestamps of the records from offset ``start`` on in a fetched ``data``; None if it is empty or damaged."""
        offsets = array("q")
        times = array("q")
        end = start
        complete = True
        try:
            for batch in split_batches(memoryview(data or b""), where):
                end = batch.next_offset
                if batch.control or not batch.records:
                    continue
                # `left` is the number of records that may still be parsed. Beyond that, a batch's header stands for it.
                records = _records(batch) if batch.records <= self.left else None
                if records is None:
                    complete = False
                    offset, time_ms = self._read_header(batch, start)
                    offsets.append(offset)
                    times.append(time_ms)
                else:
                    self.left -= batch.records
                    offsets += records[0]
                    times += records[1]
        except ReplayError:
            return None
        if end == start:
            return None
        # A batch is fetched whole, also if the offset that was asked for lies in its middle.
        before = bisect_left(offsets, start)
        return RecordTimes(start, end, offsets[before:], times[before:], complete)

    def _read_header(self, batch: RecordBatch, start: int) -> tuple[int, int]:
        """The offset and the timestamp that stand for a batch whose records aren't read."""
        first_ms = batch.first_timestamp
        if first_ms is None:
            first_ms = batch.max_timestamp
        if self.dates_start and batch.base_offset < start < batch.next_offset:
            return start, batch.max_timestamp if is_dated(first_ms) else first_ms
        return batch.base_offset, first_ms


def _records(batch: RecordBatch) -> tuple[array[int], array[int]] | None:
    """Offsets and timestamps of all records; None if the batch isn't what its header says, or too large."""
    try:
        data = bytes(decompress(batch.codec, batch.view[HEADER_BYTES:], _MOST_UNPACKED))
    except ReplayError:
        return None
    rows = batch.records
    appended = batch.max_timestamp if batch.log_append_time else -1
    # The C function takes one row of numbers for the batch, and fills `columns` one column after another. It returns a
    # negative number if it succeeds.
    header = array("q", (rows, len(data), batch.last_offset_delta, batch.base_offset, batch.base_timestamp, appended))
    columns = array("q", bytes(8 * _COLUMNS * rows))
    if _codec().scan(data, 1, header.buffer_info()[0], rows, columns.buffer_info()[0]) >= 0:
        return None
    return columns[_OFFSETS * rows : (_OFFSETS + 1) * rows], columns[_TIMES * rows : (_TIMES + 1) * rows]


@cache
def _codec() -> ctypes.CDLL:
    """The compiled code that workers use by way of numpy (`sluice.kafka.records.codec`)."""
    codec = ctypes.CDLL(str(Path(__file__).with_name("libcodec.so")))
    number, address = ctypes.c_int64, ctypes.c_void_p
    codec.scan.argtypes = (ctypes.c_char_p, number, address, number, address)
    codec.scan.restype = number
    return codec
