"""The table of each key's last record, against a dictionary."""

import random
from unittest.mock import patch

import numpy as np
import pytest

from harness.simulation.archive_builder import ArchivedRecord, make_batch
from sluice.kafka.records import key_table
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.key_table import KeySpace, LastOffsetTable, digest_keys


def parse(pairs, first=0):
    records = [ArchivedRecord(key, value, 1, (), first + number) for number, (key, value) in enumerate(pairs)]
    batches = list(split_batches(memoryview(bytearray(make_batch(records))), "a test's batch"))
    return scan_columns(BatchColumns.of(batches), "a test's batch")


@pytest.mark.parametrize(
    ("size", "digest"),
    [
        (0, "a3817f04ba25a8e66df67214c7550293"),
        (1, "da87c1d86b99af44347659119b22fc45"),
        (7, "a1f1ebbed8dbc153c0b84aa61ff08239"),
        (8, "3b62a9ba6258f5610f83e264f31497b4"),
        (9, "264499060ad9baabc47f8b02bb6d71ed"),
        (16, "6ee2a4ca67b054bbfd3315bf85230577"),
        (63, "5150d1772f50834a503e069a973fbd7c"),
    ],
)
def test_the_hash_is_siphash_as_openssl_computes_it(size, digest):
    highs, lows = digest_keys(bytes(range(16)), parse([(bytes(range(size)), b"")]), np.arange(1))
    assert (highs.tobytes() + lows.tobytes()).hex() == digest


def list_last(log):
    """The indexes of the last record of each key, without tombstones, and of all records without a key."""
    last = {index if key is None else key: index for index, (key, _) in enumerate(log)}
    return sorted(index for index in last.values() if log[index][1] is not None)


def scan_in_passes(logs, starts, most):
    space = KeySpace([(start, start + len(log)) for start, log in zip(starts, logs, strict=True)])
    parsed = [parse(log, start) for start, log in zip(starts, logs, strict=True)]
    found = [[] for _ in logs]
    first = passes = 0
    while first < len(logs) * space.width:
        table = LastOffsetTable(space, first, most)
        for begin in range(0, max(map(len, logs)), 50):
            for number, columns in enumerate(parsed):
                chosen = np.arange(begin, min(begin + 50, len(columns)))
                table.add(number, columns, chosen, columns.value_sizes[chosen] < 0)
        for number, distances in table.finish().items():
            found[number] += distances.tolist()
        first = table.end
        passes += 1
    return [sorted(indexes) for indexes in found], passes


def draw_log(chance, keys, records):
    pool = [None, b"", *(chance.randbytes(chance.randrange(20)) for _ in range(keys))]
    return [(chance.choice(pool), chance.choice([None, b"a", b"b"])) for _ in range(records)]


@pytest.mark.parametrize("seed", range(20))
def test_passes_find_exactly_the_last_records_in_any_amount_of_memory(seed):
    chance = random.Random(seed)  # noqa: S311 - it has to be repeatable
    logs = [draw_log(chance, chance.randrange(100), chance.randrange(1, 400)) for _ in range(chance.randrange(1, 6))]
    starts = [chance.choice([0, 7, 2**50]) for _ in logs]
    with patch.object(key_table, "_LEAST_WAITING", chance.choice([1, 16, 4096])):
        found, _ = scan_in_passes(logs, starts, chance.choice([10, 50, 10_000]))
    assert found == [list_last(log) for log in logs]


def test_keys_that_share_a_slot_are_told_apart_by_the_rest_of_their_hashes():
    log = draw_log(random.Random(1), 100, 1000)  # noqa: S311 - it has to be repeatable
    with patch.object(key_table, "_SLOT_BITS", 4), patch.object(key_table, "_LEAST_WAITING", 64):
        found, _ = scan_in_passes([log], [0], 40)
    assert found == [list_last(log)]


def test_every_pass_but_the_last_fills_the_table():
    log = [(b"%d" % (number % 100), b"value") for number in range(300)]
    assert scan_in_passes([log] * 24, [0] * 24, 400)[1] == 6
