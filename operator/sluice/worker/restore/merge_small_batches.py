"""Merges the small batches of many partitions at once, into one batch for each.

A session merges small batches too, but for one partition at a time. With a thousand quiet partitions, the fixed cost of
its calls to numpy is several times that of the records.
"""

from collections.abc import Mapping, Sequence
from itertools import chain

import numpy as np

from sluice.kafka.records.batch import CODEC_MASK, CONTROL, HEADER_BYTES, LOG_APPEND_TIME, assemble_batch, place_batch
from sluice.kafka.records.codec import ByteRanges, Ints, Mask, index_batches, pack_records
from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.compression import NONE
from sluice.kafka.records.leader_epochs import epoch_of


def merge_batches(partitions: Sequence[Sequence[bytearray]]) -> dict[int, memoryview]:
    """Merge each partition's chunks into one batch that keeps the records' offsets.

    The result is keyed by the index in ``partitions``. It leaves out partitions that have a compressed batch, or an
    offset without a record. No chunk may be empty. All partitions are parsed together, because each call to numpy has a
    high fixed cost.

    Raise `CorruptBatchError` if a batch can't be read.
    """
    data = memoryview(b"".join(chain.from_iterable(partitions)))
    batches = index_batches(data, len(data) // HEADER_BYTES)
    if batches is None:
        return {}  # the session reports the damage, with its partition and offset
    # Each partition has `counts` consecutive batches, which start at the index `firsts`.
    byte_ends = np.cumsum([sum(map(len, chunks)) for chunks in partitions])
    ends = batches["ends"].searchsorted(byte_ends, "right")
    counts = np.diff(ends, prepend=0)
    firsts = ends - counts
    can_merge = np.logical_and.reduceat(_find_plain_batches(batches, firsts), firsts)
    if not can_merge.any():
        return {}
    # Parse the records of all partitions that can be merged.
    chosen = {name: column[can_merge.repeat(counts)] for name, column in batches.items()}
    columns = scan_columns(
        BatchColumns(
            NONE,
            ByteRanges(data, chosen["begins"] + HEADER_BYTES, chosen["ends"]),
            chosen["base_offsets"],
            chosen["last_offset_deltas"],
            chosen["base_timestamps"],
            chosen["max_timestamps"],
            chosen["attributes"] & LOG_APPEND_TIME != 0,
            chosen["records"],
        ),
        "a chunk of the archive",
    )
    contents = ByteRanges(columns.data, columns.content, columns.ends)
    # Pack each partition's records, which are the rows from `first` to `end`, into a batch of their own.
    merged = {}
    first = 0
    record_ends = columns.firsts[counts[can_merge].cumsum()]
    for index, end in zip(np.flatnonzero(can_merge).tolist(), record_ends.tolist(), strict=True):
        own = slice(first, end)
        times = columns.timestamps[own]
        payload = pack_records(columns.attributes[own], times - times[0], [contents.of(own)])
        merged[index] = assemble_batch(payload, NONE, end - first, int(times[0]), int(times.max()))
        place_batch(merged[index], int(columns.offsets[first]), epoch_of(partitions[index][-1]))
        first = end
    return merged


def _find_plain_batches(batches: Mapping[str, Ints], firsts: Ints) -> Mask:
    """The batches that have an uncompressed record for every offset, and that leave no gap after the previous batch."""
    offsets = batches["base_offsets"]
    records = batches["records"]
    follows_previous = offsets == np.roll(offsets + records, 1)
    follows_previous[firsts] = True  # a partition's first batch has no previous one
    is_dense = records == batches["last_offset_deltas"] + 1
    is_uncompressed_data = batches["attributes"] & (CODEC_MASK | CONTROL) == 0
    is_plain: Mask = follows_previous & is_dense & is_uncompressed_data
    return is_plain
