"""The records of a standby's offset map: their stored form, their size, and what the parser does with other bytes."""

import json
import random

import pytest

from sluice.kafka.records.compression import ZSTD, compress
from sluice.plan.standby.offset_map import MappedPartition, OffsetMapEncoder, OffsetMapPage, parse_map_record

ONE, OTHER = MappedPartition("id", 0, 17, 0), MappedPartition("id", 1, 17, 0)
ODD_VALUES = (None, True, -1, 0, 1, 3, 0.5, 2**63, 2**64 - 1, 2**70, "", "text", [], [[]], [1], {}, {"a": 1})


def encode_page():
    encoder = OffsetMapEncoder()
    encoder.add_partition(ONE, 500, 420)
    encoder.add_partition(OTHER, 80, 75)
    encoder.add_batch(ONE, range(500, 505), 421)
    encoder.add_batch(ONE, [*range(505, 510), *range(513, 518)], 426)
    first = encoder.take_record()
    encoder.note_stored(0)
    encoder.advance(OTHER, 82)
    return [first, encoder.take_record()]


def translate(values, partition, offsets):
    page = OffsetMapPage([partition])
    for offset, value in enumerate(values):
        if (record := parse_map_record(value, 0, offset)) is not None and not page.add(record):
            break
    return [page.ranges[partition].translate(offset) for offset in offsets] if page.ranges else []


def test_the_stored_form_stays_the_same():
    page = encode_page()

    assert page == [
        b'{"format":1,"partitions":[["id",0,17,500,420],["id",1,17,80,75]],'
        b'"runs":[2,0],"source_gaps":[0,3],"target_gaps":[1,0],"records":[10,5]}',
        b'{"format":1,"page":0,"previous":3676075478,"runs":[0,1],"source_gaps":[2],"target_gaps":[0],"records":[0]}',
    ]
    assert translate(page, ONE, (499, 500, 509, 510, 513, 517, 518)) == [None, 421, 430, 431, 431, 435, None]
    assert translate(page, OTHER, (80, 81, 82)) == [75, 75, None]


def test_a_record_of_another_format_is_not_read():
    assert parse_map_record(encode_page()[0].replace(b'"format":1', b'"format":2'), 0, 0) is None


def test_a_busy_partition_takes_less_than_two_bytes_in_each_transaction():
    chance, encoder, size = random.Random(0), OffsetMapEncoder(), 0  # noqa: S311
    ends = {MappedPartition(f"topic {n // 10}", n % 10, 1, 0): chance.randrange(10**9) for n in range(1000)}
    for partition, end in ends.items():
        encoder.add_partition(partition, end, end)
    for markers in range(1, 65):
        for partition, end in ends.items():
            ends[partition] += chance.randint(1, 100)
            encoder.add_batch(partition, range(end, ends[partition]), end + markers)
        size += len(compress(ZSTD, encoder.take_record()))
        encoder.note_stored(markers)

    assert size < 2 * 64 * 1000


def change_value(value, chance):
    if not value or not isinstance(value, (list, dict)) or chance.random() < 0.15:
        return chance.choice(ODD_VALUES)
    key = chance.choice(list(value)) if isinstance(value, dict) else chance.randrange(len(value))
    if chance.random() < 0.15:
        del value[key]
    else:
        value[key] = change_value(value[key], chance)
    return value


@pytest.mark.parametrize("seed", range(3))
def test_no_record_makes_the_reader_raise_or_return_a_negative_offset(seed):
    chance = random.Random(seed)  # noqa: S311
    for _ in range(2000):
        page, index = encode_page(), chance.randrange(2)
        if chance.random() < 0.7:
            page[index] = json.dumps(change_value(json.loads(page[index]), chance)).encode()
        else:
            value, at = page[index], chance.randrange(len(page[index]))
            page[index] = value[:at] + chance.randbytes(chance.randrange(3)) + value[at + chance.choice((0, 1, 99)) :]
        for partition in (ONE, OTHER):
            assert all(target is None or target >= 0 for target in translate(page, partition, (0, 81, 505, 2**62)))
