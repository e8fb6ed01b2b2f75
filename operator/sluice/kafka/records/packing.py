"""Builds new batches from selected records."""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

import numpy as np

from sluice.kafka.record_errors import RefusedError
from sluice.kafka.records.batch import HEADER_BYTES, assemble_batch
from sluice.kafka.records.codec import ByteRanges, Ints, pack_records
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.compression import NONE, compress

BATCH_BYTES: Final = 1024 * 1024
"""Target size of a batch before compression. Larger batches are no faster, and cost consumers memory."""
_HEAD_BYTES: Final = 11
"""Bytes that nearly always suffice for a record's length, timestamp and offset."""


def pack_batches(
    columns: RecordColumns, chosen: Ints, tails: Sequence[ByteRanges] | None, codec: int, limit: int, where: str
) -> Iterator[tuple[memoryview, int]]:
    """Pack the records with the indexes ``chosen`` into batches, and yield each batch with its number of records.

    No batch is larger than ``limit`` bytes, and a record that exceeds the limit alone raises `RefusedError`. ``tails``
    replace each record's header count and headers, which are kept if it is None. ``where`` identifies the partition in
    errors.
    """
    if not len(chosen):
        return
    until = columns.ends if tails is None else columns.count_at
    parts = [ByteRanges(columns.data, columns.content[chosen], until[chosen]), *(tails or ())]
    record_sizes = sum((part.sizes for part in parts), np.full(len(chosen), _HEAD_BYTES))
    running_sizes = np.cumsum(record_sizes)
    total = int(running_sizes[-1])
    # The compressed size isn't known in advance, so `_fitting` splits a batch that turns out too large.
    most = min(max(1, limit - HEADER_BYTES), BATCH_BYTES) if codec == NONE else BATCH_BYTES
    # Make batches of about the same size, rather than full ones and a small rest.
    count = math.ceil(total / most)
    cuts = np.searchsorted(running_sizes, total * np.arange(1, count) / count)
    bounds = [0, *np.unique(cuts[cuts > 0]).tolist(), len(chosen)]
    for start, end in pairwise(bounds):
        some = slice(start, end)
        yield from _fitting(columns, chosen[some], [part.of(some) for part in parts], codec, limit, where)


def _fitting(
    columns: RecordColumns, chosen: Ints, parts: Sequence[ByteRanges], codec: int, limit: int, where: str
) -> Iterator[tuple[memoryview, int]]:
    """One batch, or halves of it where it is too large."""
    batch = _batch(columns, chosen, parts, codec)
    if len(batch) <= limit:
        yield batch, len(chosen)
        return
    if len(chosen) == 1:
        raise RefusedError(
            f"{where}, offset {columns.offsets[chosen[0]]}: the record needs a batch of {len(batch)} bytes, but the"
            f" target accepts at most {limit}; increase max.message.bytes of the target topic"
        )
    half = len(chosen) // 2
    for some in (slice(half), slice(half, None)):
        yield from _fitting(columns, chosen[some], [part.of(some) for part in parts], codec, limit, where)


def _batch(columns: RecordColumns, chosen: Ints, parts: Sequence[ByteRanges], codec: int) -> memoryview:
    timestamps = columns.timestamps[chosen]
    base = int(timestamps[0])
    records = pack_records(columns.attributes[chosen], timestamps - base, parts)
    return assemble_batch(compress(codec, records), codec, len(chosen), base, int(timestamps.max()))
