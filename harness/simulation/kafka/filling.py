"""Fills partitions with millions of records cheaply. They share their bytes, and become `Record` only when read."""

from collections.abc import Sequence
from functools import cache

from harness.simulation.kafka.batches import Batch, Record, _encode_record

RECORD_BYTES = 100
"""Of each record, with its share of its batch's header."""
_PER_BATCH = 5000
_HEADER_BYTES = 61


class _LikeRecords(Sequence):
    def __init__(self, offsets, timestamp, appended):
        self._offsets, self._rest = offsets, ((), timestamp, appended)

    def __len__(self):
        return len(self._offsets)

    def __getitem__(self, index):
        offset = self._offsets[index]
        return Record(offset, None, _make_value(offset - self._offsets.start), *self._rest)


@cache
def _make_value(index):
    """The value with which a batch of ``index + 1`` records has `RECORD_BYTES` for each."""
    room = RECORD_BYTES - (0 if index else _HEADER_BYTES)
    return bytes(room - (7 if room < 64 else 9) - (index >= 64))


@cache
def _encode_records():
    return b"".join(_encode_record(record, 0, 0) for record in _LikeRecords(range(_PER_BATCH), 0, 0.0))


def fill_partition(partition, end, timestamp):
    """Append records without keys up to an offset."""
    now, before = partition.topic.kafka.now(), partition.end
    for base in range(before, end, _PER_BATCH):
        offsets = range(base, min(end, base + _PER_BATCH))
        batch = Batch(_LikeRecords(offsets, timestamp, now), base, offsets[-1], timestamp, now)
        batch.leader_epoch, batch.base_timestamp = partition.leader_epoch, timestamp
        batch.body = memoryview(_encode_records())[: RECORD_BYTES * len(offsets) - _HEADER_BYTES]
        partition.batches.append(batch)
    partition.epoch_starts.setdefault(partition.leader_epoch, before)
    partition.end = max(before, end)
