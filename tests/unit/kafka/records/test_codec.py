"""The compiled codec against the one that reads record by record, on whole data and on damaged data."""

import numpy as np
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from sluice.kafka.record_errors import CorruptBatchError
from sluice.kafka.records.batch import HEADER_BYTES, split_batches
from sluice.kafka.records.codec import (
    BATCH_COLUMNS,
    COLUMNS,
    BatchesError,
    ByteRanges,
    index_batches,
    index_records,
    numbered_texts,
    pack_records,
)
from sluice.kafka.records.compiled import time_span
from sluice.kafka.records.records import key_and_value, read_records, varint
from tests.unit.kafka.records.sample_batches import Row, build_batch, rows

damage = st.lists(st.tuples(st.integers(0, 10**6), st.integers(0, 255)), min_size=1, max_size=4)


def row_of(data: bytearray, size: int | None = None) -> list[int]:
    """A batch as `index_records` is told of it."""
    batch = next(split_batches(memoryview(data), "topic-0"))
    size = len(data) - HEADER_BYTES if size is None else size
    return [batch.records, size, batch.last_offset_delta, batch.base_offset, batch.base_timestamp, -1]


@given(st.lists(rows, min_size=1, max_size=3))
def test_columns_say_where_the_parts_of_records_are(log: list[list[Row]]) -> None:
    laid = [build_batch(some, base_offset=100 * number) for number, some in enumerate(log)]
    data = b"".join(one[HEADER_BYTES:] for one in laid)
    found = dict(zip(COLUMNS, index_records(data, np.array([row_of(one) for one in laid])), strict=True))
    expected = [record for one in laid for record in read_records(next(split_batches(memoryview(one), "topic-0")))]
    assert found["offsets"].tolist() == [record.offset for record in expected]
    assert found["timestamps"].tolist() == [record.timestamp for record in expected]
    for index, record in enumerate(expected):
        one = {name: int(column[index]) for name, column in found.items()}
        fields = [
            None if one[f"{name}_sizes"] < 0 else data[one[f"{name}s"] :][: one[f"{name}_sizes"]]
            for name in ("key", "value")
        ]
        assert tuple(fields) == key_and_value(record.content)
        assert data[one["content"] : one["ends"]] == record.content


@given(rows, damage)
def test_damaged_records_are_refused_or_read_as_one_by_one(some: list[Row], damaged: list[tuple[int, int]]) -> None:
    laid = build_batch(some)
    told = row_of(laid)
    records = bytearray(laid[HEADER_BYTES:])
    for place, byte in damaged:
        records[place % len(records)] = byte
    try:
        found = index_records(bytes(records), np.array([told]))
    except BatchesError:
        return
    batch = next(split_batches(memoryview(laid), "topic-0"))
    batch.view[HEADER_BYTES:] = records
    assert found[COLUMNS.index("offsets")].tolist() == [record.offset for record in read_records(batch)]


def test_the_batch_that_ends_within_a_record_is_named() -> None:
    good, bad = (build_batch([(b"key", b"value" * 20, [], 1)] * 2) for _ in range(2))
    data = bytes(good[HEADER_BYTES:] + bad[HEADER_BYTES:-1])
    with pytest.raises(BatchesError) as told:
        index_records(data, np.array([row_of(good), row_of(bad, len(bad) - HEADER_BYTES - 1)]))
    assert told.value.number == 1


def test_a_message_of_an_older_format_is_not_taken_for_a_batch_that_is_cut_off() -> None:
    """It may be shorter than the header of a batch, and would be waited for forever."""
    assert index_batches(memoryview(bytearray(8) + (22).to_bytes(4, "big") + bytes(22)), 10) is None


@example([[(None, None, [], 0), (None, None, [], 0)]], 29, [(8, 128)])
@given(st.lists(rows, min_size=1, max_size=5), st.integers(0, 80), damage | st.just([]))
def test_headers_of_batches_are_read_as_one_by_one(
    log: list[list[Row]], cut: int, damaged: list[tuple[int, int]]
) -> None:
    data = bytearray().join(build_batch(some, base_offset=100 * number) for number, some in enumerate(log))
    for place, byte in damaged:
        data[place % len(data)] = byte
    view = memoryview(data)[: len(data) - cut]
    found = index_batches(view, 10)
    try:
        expected = list(split_batches(view, "topic-0"))
    except CorruptBatchError:
        assert found is None
        return
    assert found is not None
    assert list(found) == list(BATCH_COLUMNS)
    assert found["ends"].tolist() == np.cumsum([len(one.view) for one in expected]).tolist()
    for name in ("base_offset", "last_offset_delta", "base_timestamp", "max_timestamp"):
        assert found[f"{name}s"].tolist() == [getattr(one, name) for one in expected]
    assert found["records"].tolist() == [one.records for one in expected]


@given(st.lists(st.tuples(st.binary(max_size=9), st.integers(-(2**40), 2**40)), min_size=1, max_size=200))
def test_packed_records_are_all_parts_behind_their_heads(some: list[tuple[bytes, int]]) -> None:
    contents, times = [content for content, _ in some], np.array([time for _, time in some])
    parts = [ByteRanges.table(contents, np.arange(len(some))), ByteRanges.table([b"-", b"="], np.arange(len(some)) % 2)]
    expected = b""
    for index, (content, time) in enumerate(some):
        record = b"\0" + varint(time) + varint(index) + content + b"-="[index % 2 :][:1]
        expected += varint(len(record)) + record
    assert pack_records(np.zeros_like(times), times, parts) == expected


@given(st.lists(st.integers(0, 2**63 - 1)), st.binary(max_size=200))
def test_numbers_stand_behind_their_text_and_both_behind_their_length(numbers: list[int], text: bytes) -> None:
    values = [text + b"%d" % number for number in numbers]
    assert numbered_texts(text, np.array(numbers, np.int64)).joined() == b"".join(varint(len(v)) + v for v in values)


@given(rows, st.lists(st.tuples(st.integers(0, 10**6), st.integers(0, 255)), max_size=4))
def test_the_times_of_records_are_found_without_reading_the_rest(
    some: list[Row], damaged: list[tuple[int, int]]
) -> None:
    laid = build_batch(some)
    batch = next(split_batches(memoryview(laid), "topic-0"))
    for place, byte in damaged:
        batch.view[HEADER_BYTES + place % (len(laid) - HEADER_BYTES)] = byte
    found = time_span(batch.view[HEADER_BYTES:], batch.records)
    try:
        times = [record.timestamp - batch.base_timestamp for record in read_records(batch)]
    except CorruptBatchError:
        return  # what is damaged elsewhere isn't seen
    assert found == (min(times), max(times))


@given(st.binary(max_size=300), st.integers(-1, 40))
def test_any_bytes_have_times_or_none(data: bytes, records: int) -> None:
    found = time_span(data, records)
    assert found is None or found[0] <= found[1]
