"""Record batches: split, sealed, opened and rebuilt; compared with kafka-python's codec, and fed with damage."""

import contextlib

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.kafka.record_errors import CorruptBatchError, OversizeError
from sluice.kafka.records.batch import (
    CONTROL,
    DELETE_HORIZON,
    HEADER,
    HEADER_BYTES,
    LOG_APPEND_TIME,
    MAX_SEQUENCE,
    assemble_batch,
    next_sequence,
    split_batches,
)
from sluice.kafka.records.compression import LZ4, NONE, ZSTD, compress, decompress
from sluice.kafka.records.producer_header import seal_batch
from sluice.kafka.records.records import Record, content_of, control_type, key_and_value, read_records, write_batch
from tests.unit.kafka.records.sample_batches import (
    CODECS,
    Row,
    build_batch,
    change_attributes,
    read_by_others,
    read_single_batch,
    rows,
)

PACKED = {codec: bytes(compress(codec, b"abcdefgh" * 1_000 + bytes(200_000))) for codec in CODECS}


@given(rows, st.integers(0, 2**60), st.integers(0, 2**15 - 1), st.integers(0, MAX_SEQUENCE))
def test_sealing_changes_the_producer_and_nothing_that_readers_see(
    data: list[Row], producer: int, epoch: int, sequence: int
) -> None:
    raw = build_batch(data, base_offset=77)
    payload = bytes(raw[HEADER_BYTES:])
    seal_batch(read_single_batch(raw).view, producer, epoch, sequence)
    fields = HEADER.unpack_from(raw)
    assert (fields[0], fields[2]) == (0, -1)
    assert fields[5] == 0x10
    assert fields[9:12] == (producer, epoch, sequence)
    assert raw[HEADER_BYTES:] == payload
    assert read_by_others(raw) == [(key, value, headers, time) for key, value, headers, time in data]


def test_the_delete_horizon_is_cleared_so_that_tombstones_live_as_long_as_they_should() -> None:
    raw = change_attributes(build_batch([(b"k", None, [], 5)]), DELETE_HORIZON | ZSTD)
    seal_batch(read_single_batch(raw).view, 1, 2, 3)
    assert HEADER.unpack_from(raw)[5] == 0x10 | ZSTD


@given(rows, st.sampled_from(CODECS), st.integers(0, 2**40))
def test_records_are_read_and_written_as_others_do(data: list[Row], codec: int, base: int) -> None:
    found = read_records(read_single_batch(build_batch(data, base, codec)))
    assert [record.offset for record in found] == list(range(base, base + len(data)))
    assert [record.timestamp for record in found] == [row[3] for row in data]
    view = write_batch(found, codec)
    again = read_single_batch(bytearray(view))
    assert again.records == len(data)
    assert again.codec == codec
    assert again.max_timestamp == max(row[3] for row in data)
    plain = assemble_batch(bytes(decompress(codec, view[HEADER_BYTES:])), NONE, len(data), again.base_timestamp, 0)
    assert read_by_others(plain) == [(key, value, headers, time) for key, value, headers, time in data]


@pytest.mark.parametrize("codec", CODECS)
@pytest.mark.parametrize("size", [0, 1, 1000, 65_536, 200_000])
def test_codecs_give_back_what_they_took(codec: int, size: int) -> None:
    data = (b"abcdefgh" * (size // 8 + 1))[: size // 2] + bytes(n * 7919 % 251 for n in range(size - size // 2))
    assert bytes(decompress(codec, memoryview(compress(codec, data)))) == data


@settings(max_examples=200)
@given(st.sampled_from(CODECS[1:]), st.integers(1, 100_000), st.integers(0, 100_000))
def test_what_a_batch_becomes_is_bounded_to_the_byte(codec: int, size: int, most: int) -> None:
    packed = memoryview(compress(codec, bytes(size)))
    if size <= most:
        assert decompress(codec, packed, most) == bytes(size)
    else:
        with pytest.raises(OversizeError):
            decompress(codec, packed, most)


@settings(max_examples=500)
@given(st.sampled_from(CODECS[1:]), st.lists(st.tuples(st.integers(0, 10**6), st.integers(0, 255)), max_size=4))
def test_nothing_that_is_damaged_becomes_more_than_there_is_room_for(codec: int, damage: list[tuple[int, int]]) -> None:
    packed = bytearray(PACKED[codec])
    for place, byte in damage:
        packed[place % len(packed)] = byte
    with contextlib.suppress(CorruptBatchError):
        assert len(decompress(codec, memoryview(packed), 10_000)) <= 10_000


def test_lz4_frames_have_independent_blocks_as_kafka_demands() -> None:
    frame = compress(LZ4, b"a" * 100_000)
    assert frame[:4] == b"\x04\x22\x4d\x18"
    assert frame[4] & 0x20


@given(rows, rows, st.integers(0, 10**6))
def test_a_batch_cut_off_at_the_end_is_left_for_the_next_fetch(one: list[Row], two: list[Row], cut: int) -> None:
    first, second = build_batch(one), build_batch(two, len(one))
    whole = first + second
    size = len(first) + cut % len(second)
    found = list(split_batches(memoryview(whole[:size]), "t-0"))
    assert [batch.records for batch in found] == [len(one)]


@settings(max_examples=100)
@given(rows, st.data())
def test_damage_is_told_and_never_copied(data: list[Row], draw: st.DataObject) -> None:
    raw = build_batch(data, codec=draw.draw(st.sampled_from(CODECS)))
    place = draw.draw(st.integers(21, len(raw) - 1))
    raw[place] ^= draw.draw(st.integers(1, 255))
    with pytest.raises(CorruptBatchError, match="t-0"):
        list(split_batches(memoryview(raw), "t-0"))


@settings(max_examples=500)
@given(st.binary(max_size=300), st.booleans(), st.sampled_from(range(8)))
def test_any_bytes_at_all_end_in_a_result_or_in_a_sentence(noise: bytes, framed: bool, codec: int) -> None:
    raw = bytearray(noise)
    if framed:
        raw = bytearray(assemble_batch(noise, codec, max(1, len(noise) // 8), 0, 0))
    with contextlib.suppress(CorruptBatchError):
        for batch in split_batches(memoryview(raw), "t-0"):
            read_records(batch)
            control_type(batch)


def test_old_formats_are_refused_with_what_to_do() -> None:
    raw = build_batch([(b"k", b"v", [], 0)])
    raw[16] = 1
    with pytest.raises(CorruptBatchError, match=r"message format v1.*convert"):
        list(split_batches(memoryview(raw), "t-0"))


def test_under_log_append_time_every_record_has_the_batchs_time() -> None:
    raw = change_attributes(build_batch([(b"a", b"1", [], 10), (b"b", b"2", [], 20)]), LOG_APPEND_TIME)
    assert [record.timestamp for record in read_records(read_single_batch(raw))] == [20, 20]


@pytest.mark.parametrize(("key", "value"), [(b"k", b"v"), (None, b""), (b"", None), (None, None)])
def test_key_and_value_of_a_content(key: bytes | None, value: bytes | None) -> None:
    assert key_and_value(content_of(key, value)) == (key, value)


def test_control_batches_say_what_became_of_a_transaction() -> None:
    for kind in (0, 1):
        marker = content_of((0).to_bytes(2, "big") + kind.to_bytes(2, "big"), b"\0" * 6)
        view = write_batch([Record(0, 0, marker)])
        batch = read_single_batch(change_attributes(bytearray(view), CONTROL | 0x10))
        assert batch.control
        assert control_type(batch) == kind


def test_sequences_wrap_as_kafka_counts_them() -> None:
    assert next_sequence(5, 10) == 15
    assert next_sequence(MAX_SEQUENCE, 1) == 0
    assert next_sequence(MAX_SEQUENCE - 2, 10) == 7
