"""Many batches and their records at once, as numpy columns. Keys, values and headers stay bytes.

A badly batched topic has thousands of batches in a response, and a Python loop over them costs more than their records.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

import numpy as np

from sluice.kafka.record_errors import CorruptBatchError, OversizeError
from sluice.kafka.records import codec as record_codec
from sluice.kafka.records.batch import CODEC_MASK, CONTROL, HEADER_BYTES, LOG_APPEND_TIME, RecordBatch
from sluice.kafka.records.codec import ByteRanges, Ints, Mask
from sluice.kafka.records.compression import MOST_UNPACKED, NONE, decompress
from sluice.kafka.records.leader_epochs import LeaderEpochs

_ADVICE: Final = (
    "Create another ReplayJob whose range starts at status.progress.positions, and leave this batch out of its range."
    " Alternatively, have the batch copied without decompressing it: don't set fields that inspect records (such as"
    " select and pace), and choose a target that isn't compacted"
)


class TooMuchError(Exception):
    """Several batches together exceed the memory limit when decompressed; fewer at a time may fit."""


@dataclass(slots=True)
class ExpansionFactor:
    """Factor by which records grew when last decompressed. Records decompressed together must fit in memory."""

    factor: float = 16.0


@dataclass(frozen=True, slots=True)
class BatchColumns:
    """Header fields and still compressed records (``payloads``) of batches of one partition and codec, in order.

    ``appended``: whether the broker set the time. ``whole``: the batches themselves, where some may stay as they are.
    """

    codec: int
    payloads: Sequence[memoryview] | ByteRanges
    base_offsets: Ints
    last_offset_deltas: Ints
    base_timestamps: Ints
    max_timestamps: Ints
    appended: Mask
    records: Ints
    whole: Sequence[RecordBatch] = ()

    @property
    def packed_bytes(self) -> int:
        """Total size of the records before decompression."""
        return int(self.payloads.sizes.sum()) if isinstance(self.payloads, ByteRanges) else sum(map(len, self.payloads))

    @property
    def next_offset(self) -> int:
        """The offset after the last batch."""
        return int(self.base_offsets[-1] + self.last_offset_deltas[-1]) + 1

    def halves(self) -> tuple[BatchColumns, BatchColumns]:
        """Split the batches into a first and a second half."""
        middle = len(self.records) // 2
        return self._some(slice(middle)), self._some(slice(middle, None))

    def _some(self, which: slice) -> BatchColumns:
        payloads = self.payloads
        return BatchColumns(
            self.codec,
            payloads.of(which) if isinstance(payloads, ByteRanges) else payloads[which],
            self.base_offsets[which],
            self.last_offset_deltas[which],
            self.base_timestamps[which],
            self.max_timestamps[which],
            self.appended[which],
            self.records[which],
            self.whole[which],
        )

    def unpacked(self, where: str) -> tuple[bytes, Ints]:
        """Decompress all batches. Returns their records' bytes, joined, and the size of each batch's part.

        Raises:
            TooMuchError: together they are larger than there is room for.
            CorruptBatchError: a batch can't be decompressed, or is too large by itself.
        """
        payloads = self.payloads
        if isinstance(payloads, ByteRanges):
            if self.codec == NONE:
                return payloads.joined(), payloads.sizes
            bounds = zip(payloads.begins.tolist(), payloads.ends.tolist(), strict=True)
            payloads = [memoryview(payloads.data)[begin:end] for begin, end in bounds]
        decompressed: list[bytes | memoryview] = []
        room = MOST_UNPACKED
        try:
            for payload in payloads:
                decompressed.append(decompress(self.codec, payload, room))
                room -= len(decompressed[-1])
        except CorruptBatchError as error:
            if decompressed and isinstance(error, OversizeError):
                raise TooMuchError from None
            cause = f"{where}, offset {self.base_offsets[len(decompressed)]}: {error}"
            if isinstance(error, OversizeError):
                raise CorruptBatchError(f"{cause}, which is too large for a worker's memory", advice=_ADVICE) from error
            raise CorruptBatchError(cause) from error
        return b"".join(decompressed), np.fromiter(map(len, decompressed), np.int64, len(decompressed))

    @classmethod
    def of(cls, batches: Sequence[RecordBatch], *, whole: bool = False) -> BatchColumns:
        """Build the columns from batches of one codec. With ``whole``, keep the batches, to copy some unchanged."""

        def column(values: list[int]) -> Ints:
            return np.array(values, np.int64)

        return cls(
            batches[0].codec,
            [batch.view[HEADER_BYTES:] for batch in batches],
            column([batch.base_offset for batch in batches]),
            column([batch.last_offset_delta for batch in batches]),
            column([batch.base_timestamp for batch in batches]),
            column([batch.max_timestamp for batch in batches]),
            np.array([batch.log_append_time for batch in batches], np.bool_),
            column([batch.records for batch in batches]),
            batches if whole else (),
        )


@dataclass(frozen=True, slots=True)
class OpeningLimits:
    """Limits on the ``records`` and bytes (``size``) that are decompressed and parsed together.

    Small batches have fewer than ``small`` bytes each, and fewer than ``few`` records on average.
    """

    records: int
    size: int
    few: int
    small: int


def small_batches(
    data: memoryview, position: int, end: int, limits: OpeningLimits, epochs: LeaderEpochs
) -> list[tuple[BatchColumns, int, int]] | None:
    """Group the small batches of a Fetch response, so that each group can be parsed at once.

    Return each group with the offsets at which the reader is before and after it. Return None if the batches must be
    handled one by one, because they are large or damaged, use different codecs, or contain no wanted record.

    ``data`` contains no aborted transactions, and its last batch may be truncated. The offsets from ``position`` up to
    ``end`` are wanted, but the caller has to drop other records within a batch. The batches' leader epochs are recorded
    in ``epochs``.
    """
    by_column = record_codec.index_batches(data, len(data) // HEADER_BYTES)
    if by_column is None:
        return None
    begins, ends, attributes, records = (by_column[name] for name in ("begins", "ends", "attributes", "records"))
    base_offsets, deltas = by_column["base_offsets"], by_column["last_offset_deltas"]
    next_offsets = np.minimum(base_offsets + deltas + 1, end)
    # Each array has one entry for each batch. A batch is wanted if it has data records in the range.
    is_wanted = (next_offsets > position) & (base_offsets < end) & (records > 0) & (attributes & CONTROL == 0)
    codecs = attributes[is_wanted] & CODEC_MASK
    if (
        not len(codecs)
        or np.any(codecs != codecs[0])
        or np.any(ends - begins >= limits.small)
        or np.sum(records) >= limits.few * len(begins)
    ):
        return None
    epochs.note_batches(data, data[begins[-1] : ends[-1]], end)
    # `chosen` contains the indexes of the wanted batches, and `bounds` cuts that array into groups.
    chosen = np.flatnonzero(is_wanted)
    bounds = [*_groups(records[chosen], (ends - begins)[chosen], limits), len(chosen)]
    groups = []
    for first, last in pairwise(bounds):
        members = chosen[first:last]
        # The position also passes the unwanted batches up to the next group.
        next_group_at = int(chosen[last]) if last < len(chosen) else len(begins)
        columns = BatchColumns(
            int(codecs[0]),
            ByteRanges(data, begins[members] + HEADER_BYTES, ends[members]),
            base_offsets[members],
            deltas[members],
            by_column["base_timestamps"][members],
            by_column["max_timestamps"][members],
            attributes[members] & LOG_APPEND_TIME != 0,
            records[members],
        )
        reached = int(next_offsets[:next_group_at].max())
        groups.append((columns, position, reached))
        position = reached
    return groups


def _groups(records: Ints, sizes: Ints, limits: OpeningLimits) -> Iterator[int]:
    """Start indexes of groups of batches. Each group is within ``limits``, unless it is a single batch."""
    running_records, running_sizes = np.cumsum(records), np.cumsum(sizes)
    start, records_before, size_before = 0, 0, 0
    while start < len(records):
        yield start
        by_records = int(np.searchsorted(running_records, records_before + limits.records, side="right"))
        by_size = int(np.searchsorted(running_sizes, size_before + limits.size, side="right"))
        start = max(start + 1, min(by_records, by_size))
        records_before, size_before = int(running_records[start - 1]), int(running_sizes[start - 1])


@dataclass(frozen=True, slots=True)
class RecordColumns:
    """Parsed records as numpy columns. Positions are indexes of ``data``, and times are Unix milliseconds.

    ``content`` is the position of the key's length; the bytes from there to ``ends`` are copied unchanged unless
    headers change. ``key_sizes`` and ``value_sizes`` are -1 for null. ``counts`` is the number of headers, encoded at
    ``count_at``. ``firsts`` has the index of each batch's first record, and then the number of all records.
    """

    data: bytes
    attributes: Ints
    offsets: Ints
    timestamps: Ints
    content: Ints
    keys: Ints
    key_sizes: Ints
    values: Ints
    value_sizes: Ints
    count_at: Ints
    counts: Ints
    headers_at: Ints
    ends: Ints
    firsts: Ints
    codec: int = 0

    def __len__(self) -> int:
        return len(self.offsets)


def scan_columns(batches: BatchColumns, where: str) -> RecordColumns:
    """Decompress ``batches`` and parse their records into columns.

    Raises:
        CorruptBatchError: the bytes of one are not as many whole records as its header says.
        TooMuchError: as `BatchColumns.unpacked`.
    """
    data, sizes = batches.unpacked(where)
    headers = (
        batches.records,
        sizes,
        batches.last_offset_deltas,
        batches.base_offsets,
        batches.base_timestamps,
        np.where(batches.appended, batches.max_timestamps, -1),
    )
    try:
        columns = record_codec.index_records(data, np.ascontiguousarray(np.stack(headers, 1)))
    except record_codec.BatchesError as error:
        offset, records = (int(of[error.number]) for of in (batches.base_offsets, batches.records))
        raise CorruptBatchError(
            f"{where}, offset {offset}: the batch doesn't contain the {records} records that its header declares"
        ) from None
    firsts = np.concatenate((np.zeros(1, np.int64), np.cumsum(batches.records)))
    return RecordColumns(
        data, firsts=firsts, codec=batches.codec, **dict(zip(record_codec.COLUMNS, columns, strict=True))
    )
