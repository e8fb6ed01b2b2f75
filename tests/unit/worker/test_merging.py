"""The merging of many partitions' small batches, compared with the records that went in."""

import random

from harness.simulation.archive_builder import ArchivedRecord, make_batch
from sluice.kafka.records.batch import LOG_APPEND_TIME, make_empty_batch, max_timestamp, split_batches
from sluice.kafka.records.records import each_record
from sluice.worker.restore.merge_small_batches import merge_batches


def make_chunk(*offsets, **options):
    chance = random.Random(offsets[0])  # noqa: S311 - it has to be repeatable
    records = [
        ArchivedRecord(
            chance.choice([None, b"", b"key"]),
            chance.choice([None, b"", chance.randbytes(300)]),
            chance.randrange(2**41),
            chance.choice([(), ((b"name", b"value"),)]),
            offset,
        )
        for offset in offsets
    ]
    return bytearray(make_batch(records, **options))


def read_records(data):
    batches = split_batches(memoryview(data), "test")
    return [(one.offset, one.timestamp, bytes(one.content)) for batch in batches for one in each_record(batch)]


def test_each_partition_gets_one_batch_with_its_own_records_unless_it_has_a_gap_or_compression():
    partitions = [
        [make_chunk(0, 1), make_chunk(2) + make_chunk(3, 4)],
        [make_chunk(5), make_chunk(7)],
        [make_chunk(offset) for offset in range(8, 200)],
        [make_chunk(0, 2), make_chunk(3)],
        [make_chunk(0), make_chunk(1, codec=3)],
        [make_chunk(0), make_empty_batch(1, 0)],
        [make_chunk(2**40), make_chunk(2**40 + 1)],
    ]

    merged = merge_batches(partitions)

    assert list(merged) == [0, 2, 6]
    for index, data in merged.items():
        (batch,) = split_batches(data, "test")
        records = read_records(bytearray().join(partitions[index]))
        assert read_records(data) == records
        assert (batch.next_offset, batch.max_timestamp) == (records[-1][0] + 1, max(time for _, time, _ in records))


def test_records_keep_the_time_that_their_broker_set():
    appended = make_chunk(1, 2, 3, attributes=LOG_APPEND_TIME)
    merged = merge_batches([[make_chunk(0), appended]])[0]
    assert [time for _, time, _ in read_records(merged)[1:]] == [max_timestamp(memoryview(appended))] * 3


def test_a_damaged_batch_gets_no_new_checksum():
    damaged = make_chunk(1)
    damaged[-1] ^= 1
    assert merge_batches([[make_chunk(0), damaged]]) == {}
