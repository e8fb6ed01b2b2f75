"""Single records, extracted from columns and assembled into new columns."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import accumulate

import numpy as np

from sluice.kafka.records.codec import Ints
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import Header, prefix_length, read_headers
from sluice.kafka.records.records import varint


@dataclass(frozen=True, slots=True)
class RecordRow:
    """One record's bytes from its key's length on, with the positions of its key, value and headers in ``data``."""

    data: bytes
    attributes: int
    timestamp: int
    key: int
    key_size: int
    value: int
    value_size: int
    count_at: int
    count: int
    headers_at: int
    codec: int

    def read_headers(self) -> list[Header]:
        """Parse the record's headers. Raises `CorruptBatchError` if they are damaged."""
        return read_headers(self.data, self.headers_at, len(self.data), self.count)

    def cut_out(self, header: Header) -> bytes:
        """The encoded bytes of one of the record's headers."""
        return prefix_length(header.name) + self.data[header.size_at : header.end]

    def with_headers(self, headers: Sequence[bytes]) -> RecordRow:
        """The record with these headers instead of its own."""
        head = self.data[: self.count_at] + varint(len(headers))
        return replace(self, data=head + b"".join(headers), count=len(headers), headers_at=len(head))

    @property
    def key_and_value(self) -> bytes:
        """The encoded key and value, each prefixed with its length."""
        return self.data[: self.count_at]


def read_row(columns: RecordColumns, index: int) -> RecordRow:
    """The record at ``index``."""
    start = int(columns.content[index])
    return RecordRow(
        data=columns.data[start : int(columns.ends[index])],
        attributes=int(columns.attributes[index]),
        timestamp=int(columns.timestamps[index]),
        key=int(columns.keys[index]) - start,
        key_size=int(columns.key_sizes[index]),
        value=int(columns.values[index]) - start,
        value_size=int(columns.value_sizes[index]),
        count_at=int(columns.count_at[index]) - start,
        count=int(columns.counts[index]),
        headers_at=int(columns.headers_at[index]) - start,
        codec=columns.codec,
    )


def rows_to_columns(rows: Sequence[RecordRow], offsets: Ints) -> RecordColumns:
    """Records as columns, with these offsets."""
    bounds = np.array([0, *accumulate(len(row.data) for row in rows)], np.int64)
    starts = bounds[:-1]

    def column(name: str) -> Ints:
        return np.array([getattr(row, name) for row in rows], np.int64)

    return RecordColumns(
        data=b"".join(row.data for row in rows),
        attributes=column("attributes"),
        offsets=offsets,
        timestamps=column("timestamp"),
        content=starts,
        keys=starts + column("key"),
        key_sizes=column("key_size"),
        values=starts + column("value"),
        value_sizes=column("value_size"),
        count_at=starts + column("count_at"),
        counts=column("count"),
        headers_at=starts + column("headers_at"),
        ends=bounds[1:],
        firsts=np.array([0, len(rows)], np.int64),
    )
