"""The sieve of a search loses no record that has the wanted bytes."""

import random

from sluice.kafka.records.byte_prefilter import MOST_NEEDLES, RecordSieve
from sluice.kafka.records.records import varint


def _frame(*records: bytes) -> bytes:
    return b"".join(varint(len(record)) + record for record in records)


def test_drawn_records_pass_exactly_if_they_have_a_needle_of_each_condition() -> None:
    draw = random.Random(1)  # noqa: S311 - the same cases in each run

    def word(most: int) -> bytes:  # odd bytes, so that no needle reaches across a record's length
        return bytes(draw.choices(b"ace", k=draw.randint(1, most)))

    for _ in range(500):
        records = [word(draw.choice((5, 60))) for _ in range(draw.randint(1, 60))]
        conditions = [[word(9) for _ in range(draw.randint(1, MOST_NEEDLES))] for _ in range(draw.randint(1, 2))]
        wanted = [one for one in records if all(any(needle in one for needle in some) for some in conditions)]
        view = memoryview(bytearray(_frame(*records)))
        assert RecordSieve(conditions).sift(view, len(records)) == (_frame(*wanted), len(wanted))


def test_a_needle_is_found_at_each_place_of_a_long_record_whatever_bytes_it_has() -> None:
    for needle in (b"\0", b"a\0\xff", bytes(range(200))):
        sieve = RecordSieve([[needle]])
        for before in range(400):
            record = b"x" * before + needle + b"x" * (399 - before)
            assert sieve.sift(_frame(b"xx", record), 2) == (_frame(record), 1)


def test_conditions_that_the_sieve_has_no_use_for_let_everything_pass() -> None:
    many = [b"%d" % number for number in range(MOST_NEEDLES + 1)]
    assert RecordSieve([[], [b"", b"z"], many]).sift(_frame(b"a", b"b"), 2) == (_frame(b"a", b"b"), 2)


def test_a_damaged_batch_with_the_needle_is_left_whole_for_the_parser() -> None:
    data, sieve = _frame(b"needle", b"hay"), RecordSieve([[b"needle"]])
    for damaged, records in ((data[:-1], 2), (data, 1), (data, 3), (b"\x01" + data, 2), (b"", 2)):
        assert sieve.sift(damaged, records) == (damaged, records)


def test_damaged_bytes_give_no_more_than_they_have() -> None:
    draw, sieve = random.Random(2), RecordSieve([[b"a", b"needle"], [b"e"]])  # noqa: S311
    for _ in range(3000):
        records = [draw.choice((b"needle", b"hay" * 50, b"x")) for _ in range(draw.randint(1, 9))]
        data = bytearray(_frame(*records))
        for _ in range(draw.randint(1, 3)):
            data[draw.randrange(len(data))] = draw.choice((0, 1, 0x7F, 0x80, 0xFF))
        del data[draw.randint(1, 2 * len(data)) :]
        kept, count = sieve.sift(bytes(data), len(records))
        assert len(kept) <= len(data)
        assert 0 <= count <= len(records)
