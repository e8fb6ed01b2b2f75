"""The filter leaves out the records of erased keys, and nothing else."""

import hashlib
import hmac
import random
from unittest.mock import Mock

import pytest
from crc32c import crc32c
from kafka.record.default_records import DefaultRecordBatch

from harness.simulation.archive_builder import ArchivedRecord, make_batch, parse_batches
from sluice.archive.erased_keys import cut_batches, erase_key, find_erased_end, remove_erased
from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import DELETE_HORIZON, LOG_APPEND_TIME, TRANSACTIONAL, split_batches
from sluice.kafka.records.compression import CODEC_NAMES
from sluice.kafka.records.leader_epochs import epoch_of
from sluice.kafka.records.records import Record, write_batch
from sluice.plan.archive.commits import PartitionId

PLACE = PartitionId("orders-id", 0)
RECORDS = [
    ArchivedRecord(b"ann", b"1", 900, (), 10),
    ArchivedRecord(b"bob", None, 500, ((b"h", None), (b"h", b"")), 11),
    ArchivedRecord(None, b"3", 100, (), 13),
    ArchivedRecord(b"", b"4", 700, (), 14),
    ArchivedRecord(b"ann", None, 950, (), 17),
]


def filter_batches(data: bytes, key: bytes = b"ann", end: int = 100) -> memoryview:
    return remove_erased(memoryview(bytearray(data)), PLACE, [erase_key("uid", key, {PLACE: end})])


@pytest.mark.parametrize("codec", CODEC_NAMES, ids=CODEC_NAMES.get)
def test_other_records_keep_their_offsets_times_and_headers(codec):
    data = filter_batches(make_batch(RECORDS, codec, epoch=7, attributes=TRANSACTIONAL))
    assert parse_batches(data) == RECORDS[1:4]
    (batch,) = split_batches(data, "the result")
    assert (batch.base_offset, batch.next_offset, batch.codec, batch.transactional) == (10, 18, codec, True)
    assert (batch.first_timestamp, batch.max_timestamp) == (500, 700)


def test_one_pass_tells_which_erasures_had_records():
    wanted = {"ann": (b"ann", 100), "ann too": (b"ann", 11), "too early": (b"bob", 11), "absent": (b"eve", 100)}
    erased, found = [erase_key(uid, key, {PLACE: end}) for uid, (key, end) in wanted.items()], set()
    assert parse_batches(remove_erased(memoryview(make_batch(RECORDS)), PLACE, erased, found)) == RECORDS[1:4]
    assert found == {"ann", "ann too"}


def test_another_client_reads_the_filtered_batch():
    batch = DefaultRecordBatch(bytes(filter_batches(make_batch(RECORDS, codec=1))))
    assert batch.validate_crc()
    assert [(r.offset, r.timestamp, r.key) for r in batch] == [(r.offset, r.timestamp, r.key) for r in RECORDS[1:4]]


@pytest.mark.parametrize("attributes", [LOG_APPEND_TIME, DELETE_HORIZON])
def test_times_stay_in_batches_that_the_broker_has_stamped_or_cleaned(attributes):
    data = make_batch(RECORDS, attributes=attributes)
    assert parse_batches(filter_batches(data)) == parse_batches(data)[1:4]


def test_records_written_after_the_erasure_stay():
    assert parse_batches(filter_batches(make_batch(RECORDS), end=17)) == RECORDS[1:]


def test_the_empty_key_is_not_the_null_key():
    assert [record.offset for record in parse_batches(filter_batches(make_batch(RECORDS), b""))] == [10, 11, 13, 17]


def test_batches_without_the_key_stay_byte_for_byte_and_emptied_ones_go():
    first, others, last = make_batch(RECORDS[:1]), make_batch(RECORDS[1:4], codec=4), make_batch(RECORDS[4:])
    assert filter_batches(first + others + last) == others


def test_a_record_is_hashed_once_however_many_keys_are_erased(monkeypatch):
    erased = [erase_key(f"uid-{n}", b"%d" % n, {PLACE: 100 + n}) for n in range(1000)]
    erased += [erase_key("again", b"ann", {PLACE: 17}), erase_key("first", b"ann", {PLACE: 5})]
    hashed, digest = [], hmac.digest
    monkeypatch.setattr(hmac, "digest", lambda salt, key, name: hashed.append(key) or digest(salt, key, name))
    assert parse_batches(remove_erased(memoryview(bytearray(make_batch(RECORDS))), PLACE, erased)) == RECORDS[1:]
    assert len(hashed) == 4


def test_a_chunk_without_the_key_is_not_copied():
    data = memoryview(bytearray(make_batch(RECORDS)))
    erased = [erase_key("a", b"eve", {PLACE: 100}), erase_key("b", b"ann", {PLACE._replace(partition=1): 100})]
    assert remove_erased(data, PLACE, erased) is data


@pytest.mark.parametrize("codec", CODEC_NAMES, ids=CODEC_NAMES.get)
def test_a_malformed_batch_is_refused_or_comes_out_readable(codec):
    draw, refused = random.Random(codec), 0  # noqa: S311
    for _ in range(300):
        data = bytearray(make_batch(RECORDS, codec))
        data[draw.randrange(21, len(data))] = draw.randrange(256)
        data[17:21] = crc32c(data[21:]).to_bytes(4, "big")
        try:
            filtered = filter_batches(data)
        except CorruptBatchError:
            refused += 1
        else:
            assert len(list(split_batches(filtered, "the result"))) == 1
    assert refused


def test_each_partition_is_erased_up_to_the_highest_end_that_it_has_itself():
    second = PLACE._replace(partition=1)
    erased = (erase_key("a", b"ann", {PLACE: 17}), erase_key("b", b"bob", {PLACE: 11, second: 30}))
    assert [find_erased_end(PLACE._replace(partition=number), erased) for number in range(3)] == [17, 30, 0]
    assert (find_erased_end(PLACE, erased[1:]), find_erased_end(PLACE, ())) == (11, 0)


def test_a_key_that_was_erased_in_another_partition_stays_even_at_the_first_offset():
    erased = [erase_key("a", b"ann", {PLACE._replace(partition=1): 9}), erase_key("b", b"bob", {PLACE: 9})]
    data = memoryview(make_batch([RECORDS[0]._replace(offset=0)]))
    assert remove_erased(data, PLACE, erased) is data


def test_a_list_of_erased_keys_may_grow_between_two_chunks():
    erased = [erase_key("a", b"ann", {PLACE: 11})]
    assert find_erased_end(PLACE, erased) == 11
    erased.append(erase_key("b", b"bob", {PLACE: 12}))
    assert find_erased_end(PLACE, erased) == 12


def test_the_salt_depends_only_on_the_topics_in_which_records_are_hidden():
    other = PartitionId("clicks-id", 0)
    assert erase_key("a", b"ann", {PLACE: 1, other: 0}).salt == erase_key("b", b"bob", {PLACE: 5}).salt
    assert erase_key("a", b"ann", {PLACE: 1, other: 1}).salt == hashlib.sha256(b"clicks-id orders-id").digest()


def test_batches_from_the_end_of_the_erasure_on_stay_without_being_hashed(monkeypatch):
    first, others, last = make_batch(RECORDS[:1]), make_batch(RECORDS[1:4]), make_batch(RECORDS[4:])
    erased = [erase_key("uid", b"ann", {PLACE: 11})]
    monkeypatch.setattr(hmac, "digest", digest := Mock(wraps=hmac.digest))
    assert remove_erased(memoryview(first + others + last), PLACE, erased) == others + last
    assert digest.call_count == 1


def test_only_an_erasures_own_tombstones_can_be_kept():
    marked = ((b"sluice-erasure", b""),)
    own = ArchivedRecord(b"ann", None, 960, marked, 19)
    data = memoryview(make_batch([*RECORDS, ArchivedRecord(b"ann", b"5", 955, marked, 18), own]))
    erased = [erase_key("uid", b"ann", {PLACE: 100})]
    assert parse_batches(remove_erased(data, PLACE, erased, keeps_tombstones=True)) == [*RECORDS[1:4], own]
    assert parse_batches(remove_erased(data, PLACE, erased)) == RECORDS[1:4]


@pytest.mark.parametrize(("end", "kept"), [(13, 2), (14, 3), (16, 4)])
def test_the_last_batch_is_cut_before_the_end_and_keeps_its_epoch(end, kept):
    data = cut_batches(memoryview(make_batch(RECORDS[:1]) + make_batch(RECORDS[1:], epoch=7)), end)
    assert parse_batches(data) == RECORDS[:kept]
    _, last = split_batches(memoryview(data), "the result")
    assert (last.base_offset, last.next_offset, epoch_of(last.view)) == (11, end, 7)


def test_a_batch_without_a_record_before_the_end_still_reaches_that_end():
    data = filter_batches(make_batch([RECORDS[0], RECORDS[3]], epoch=7))
    (batch,) = split_batches(memoryview(cut_batches(data, 13)), "the result")
    assert (batch.records, batch.next_offset, epoch_of(batch.view)) == (0, 13, 7)


def test_further_chunks_do_not_go_through_the_same_erased_keys_again():
    passes = []

    class CountedKeys(tuple):
        __slots__ = ()

        def __iter__(self):
            passes.append(None)
            return super().__iter__()

    erased = CountedKeys([erase_key("uid", b"ann", {PLACE: 11})])
    find_erased_end(PLACE, erased)
    passes.clear()
    assert (find_erased_end(PLACE, ()), find_erased_end(PLACE, erased), passes) == (0, 11, [])


def test_a_record_that_ends_before_its_key_is_refused():
    with pytest.raises(CorruptBatchError):
        filter_batches(write_batch([Record(0, 1, memoryview(b"\x80"))]))
