"""What of a fetched partition goes into the target, and where the position stands after it."""

import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.kafka.records.batch import (
    HEADER_BYTES,
    LOG_APPEND_TIME,
    TRANSACTIONAL,
    AbortedTransaction,
    assemble_batch,
    split_batches,
)
from sluice.kafka.records.compression import CODEC_NAMES, ZSTD, compress
from sluice.kafka.records.records import Record, content_of, read_records, write_batch
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from tests.unit.kafka.records.sample_batches import change_attributes
from tests.unit.worker.selection.fetched_batches import batch, marker, select

BASE_OFFSET = struct.Struct(">q")


def sparse(first: int, offsets: list[int], last_delta: int) -> bytes:
    """A batch as compaction leaves it."""
    body = bytearray()
    for offset in offsets:
        record = bytes([0, 0, (offset - first) * 2]) + bytes(content_of(None, str(offset).encode()))
        body += bytes([len(record) * 2]) + record
    raw = bytearray(assemble_batch(bytes(body), 0, len(offsets), 0, 0))
    raw[0:8] = first.to_bytes(8, "big")
    raw[23:27] = last_delta.to_bytes(4, "big")
    return bytes(change_attributes(raw, 0))


def test_a_whole_batch_goes_as_it_is() -> None:
    data = batch(0, 5)
    chosen, (piece,) = select(data)
    assert chosen == [0, 1, 2, 3, 4]
    assert piece.view == data
    assert piece.next_offset == 5


def test_the_edges_of_the_range_cut_batches() -> None:
    data = batch(0, 10) + batch(10, 10) + batch(20, 10)
    chosen, pieces = select(data, position=7, end=23)
    assert chosen == list(range(7, 23))
    assert [piece.next_offset for piece in pieces] == [10, 20, 23]


def test_aborted_transactions_are_left_out_and_the_same_producers_next_one_is_not() -> None:
    data = (
        batch(0, 2, producer=7, attributes=TRANSACTIONAL)
        + batch(2, 2, producer=8, attributes=TRANSACTIONAL)
        + marker(4, 7, commit=False)
        + batch(5, 2, producer=7, attributes=TRANSACTIONAL)
        + marker(7, 8, commit=True)
        + marker(8, 7, commit=True)
        + batch(9, 1, producer=7)
    )
    chosen, pieces = select(data, aborted=(AbortedTransaction(7, 0),))
    assert chosen == [2, 3, 5, 6, 9]
    assert pieces[-1].next_offset == 10


def test_an_abort_marker_before_the_position_still_ends_its_transaction() -> None:
    aborted = batch(0, 2, producer=7, attributes=TRANSACTIONAL) + marker(2, 7, commit=False)
    committed = batch(3, 2, producer=7, attributes=TRANSACTIONAL) + marker(5, 7, commit=True)

    chosen, _ = select(aborted + committed, position=3, aborted=(AbortedTransaction(7, 0),))

    assert chosen == [3, 4]


def test_gaps_are_closed_and_the_position_passes_them() -> None:
    chosen, (piece,) = select(sparse(10, [11, 14], last_delta=9), position=10)
    assert chosen == [11, 14]
    assert piece.next_offset == 20


def test_a_batch_that_begins_after_the_end_ends_the_range() -> None:
    chosen, (piece,) = select(batch(50, 5), position=10, end=40)
    assert chosen == []
    assert (bytes(piece.view), piece.next_offset) == (b"", 40)


def test_an_empty_batch_moves_the_position() -> None:
    _, (piece,) = select(sparse(0, [], last_delta=9))
    assert (bytes(piece.view), piece.next_offset) == (b"", 10)


def test_times_decide_record_by_record() -> None:
    data = batch(0, 4, times=[5, 30, 10, 19]) + batch(4, 2, times=[1, 2]) + batch(6, 2, times=[12, 11])
    chosen, pieces = select(data, from_ms=10, to_ms=20)
    assert chosen == [2, 3, 6, 7]
    assert pieces[-1].next_offset == 8


@pytest.mark.parametrize("codec", sorted(CODEC_NAMES))
def test_in_the_middle_of_a_range_by_time_batches_go_as_they_are(codec: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(PartitionSelection, "_open", None)
    records = write_batch([Record(0, time, content_of(None, b"0")) for time in (120, 100, 199, 150)])
    data = assemble_batch(compress(codec, records[HEADER_BYTES:]), codec, 4, 120, 199)
    pieces = list(
        PartitionSelection(end=9, from_ms=100, to_ms=200, max_batch_bytes=10**6, where="t-0").output_batches(
            memoryview(bytearray(data)), 0, ()
        )
    )
    assert [piece.view for piece in pieces] == [data]


def test_batches_after_the_range_are_passed_without_opening_them(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(PartitionSelection, "_open", None)

    chosen, (piece,) = select(batch(0, 3, times=[25, 20, 30]), to_ms=20)

    assert (chosen, piece.next_offset) == ([], 3)


def test_a_late_record_is_found_inside_a_batch_of_later_ones() -> None:
    chosen, _ = select(batch(0, 3, times=[25, 19, 30]), to_ms=20)

    assert chosen == [1]


def test_what_was_appended_after_the_range_isnt_unpacked_to_see_that() -> None:
    nothing_that_unpacks = batch(0, 2, attributes=LOG_APPEND_TIME | ZSTD, times=[3, 20])
    chosen, (piece,) = select(nothing_that_unpacks, to_ms=20)
    assert (chosen, piece.next_offset) == ([], 2)


def test_log_append_time_is_written_into_the_records() -> None:
    chosen, (piece,) = select(batch(0, 2, attributes=LOG_APPEND_TIME, times=[3, 9]))
    assert chosen == [0, 1]
    (found,) = split_batches(piece.view, "t")
    assert [record.timestamp for record in read_records(found)] == [9, 9]


def test_between_the_halves_of_a_split_batch_the_position_is_the_next_record() -> None:
    chosen, pieces = select(batch(0, 40), limit=250)
    assert chosen == list(range(40))
    assert len(pieces) > 1
    done = 0
    for piece in pieces:
        done += piece.records
        assert piece.next_offset == done


@given(st.lists(st.tuples(st.integers(1, 5), st.integers(0, 3)), min_size=1, max_size=15), st.data())
def test_each_wanted_offset_once_in_order_from_any_position(layout: list[tuple[int, int]], draw: st.DataObject) -> None:
    """Whatever the layout, starting again at any position that was reached gives exactly what was still missing."""
    data, offset, offsets = b"", 0, []
    for count, gap in layout:
        data += batch(offset, count)
        offsets += range(offset, offset + count)
        offset += count + gap
    end = draw.draw(st.integers(0, offset))
    chosen, pieces = select(data, end=end)
    assert chosen == [o for o in offsets if o < end]
    for piece in pieces:
        rest, _ = select(data, end=end, position=piece.next_offset)
        assert rest == [o for o in offsets if piece.next_offset <= o < end]


def test_of_what_grows_much_when_it_is_unpacked_less_is_opened_together() -> None:
    megabyte = content_of(None, bytes(1024 * 1024))
    data = bytearray()
    for offset in range(40):
        packed = write_batch([Record(offset, offset, megabyte)], ZSTD)
        BASE_OFFSET.pack_into(packed, 0, offset)
        data += packed
    assert len(data) < 20_000
    chosen = PartitionSelection(end=40, from_ms=None, to_ms=None, max_batch_bytes=1_000_000, where="here")

    def sizes() -> list[int]:
        return [len(batches) for batches, _, _ in chosen.groups(memoryview(data), 0, (), frozenset())]

    assert sizes() == [40]  # nobody can know
    chosen.opened(list(split_batches(memoryview(data), "here"))[:1], 0)
    assert max(sizes()) <= 16
    assert sum(sizes()) == 40
