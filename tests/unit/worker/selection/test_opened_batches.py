"""Opened batches against a model: which records are taken, what their headers become, and what the counts say."""

import contextlib
from dataclasses import replace

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from kafka.partitioner.default import murmur2

from sluice.kafka.record_errors import CorruptBatchError, RefusedError
from sluice.kafka.records import columns as batch_columns
from sluice.kafka.records.batch import CODEC_MASK, HEADER_BYTES, assemble_batch, split_batches
from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.compression import LZ4, NONE, ZSTD
from sluice.kafka.records.key_hashes import hash_keys
from sluice.kafka.records.producer_header import seal_batch
from sluice.kafka.records.records import read_records
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import NO_RULES, BytesMatch, HeaderRule, RecordRules
from tests.unit.kafka.records.sample_batches import CODECS, Row, build_batch, change_attributes, read_single_batch
from tests.unit.worker.selection.source_logs import (
    LIMIT,
    SourceBatch,
    apply_rules,
    log_bytes,
    logs,
    names,
    pieces_of,
    rows,
    rows_of,
    taken,
)

texts = st.sampled_from(["", "a", "ab", "1", "ä", "a long beginning"])
matches = st.one_of(
    st.builds(lambda some: BytesMatch(exact=tuple(some)), st.lists(texts, min_size=1, max_size=3)),
    st.builds(lambda some: BytesMatch(prefix=tuple(some)), st.lists(texts.filter(bool), min_size=1, max_size=3)),
    st.builds(lambda one: BytesMatch(regex=one), st.sampled_from(["^a", "b$", "[0-9]", "^$", "a|1"])),
)
header_rules = st.one_of(
    st.builds(HeaderRule, names, st.none() | matches), st.builds(lambda name: HeaderRule(name, absent=True), names)
)
all_rules = st.builds(
    RecordRules,
    key=st.none() | matches,
    hash_range=st.none() | st.sampled_from([(0, 50), (50, 100), (0, 100), (3, 4)]),
    headers=st.lists(header_rules, max_size=2).map(tuple),
    exclude_replayed=st.booleans(),
    drop=st.lists(names, max_size=2).map(tuple),
    rename=st.lists(st.tuples(names, st.sampled_from(["c", "long-name"])), max_size=2, unique_by=lambda p: p[0]).map(
        tuple
    ),
    mark=st.none() | st.just("ns/job"),
)


small_logs = st.sampled_from(CODECS).flatmap(
    lambda codec: st.lists(st.builds(SourceBatch, rows, st.just(codec)), min_size=9, max_size=16)
)
"""Of so many batches that they are read together."""


@settings(max_examples=80)
@given(logs | small_logs, all_rules, st.sampled_from((400, LIMIT)), st.data())
def test_what_is_taken_and_what_becomes_of_it_is_as_said(
    log: list[SourceBatch], rules: RecordRules, limit: int, draw: st.DataObject
) -> None:
    """From any position that was reached, too, with counts that add up to the same."""
    data = log_bytes(log)
    all_rows = [row for laid in log for row in laid.rows]
    end = draw.draw(st.integers(0, len(all_rows)))
    wanted = [(offset, row) for offset, row in enumerate(all_rows[:end]) if taken(row, rules)]

    def expected(position: int) -> list[Row]:
        return [apply_rules(row, rules, offset) for offset, row in wanted if offset >= position]

    try:
        pieces = pieces_of(data, rules, end=end, limit=limit)
    except RefusedError:
        assert limit < LIMIT
        return
    assert rows_of(pieces) == expected(0)
    filtered = sum(piece.filtered for piece in pieces)
    assert filtered == end - len(wanted)
    before = 0
    for piece in pieces:
        before += piece.filtered
        rest = pieces_of(data, rules, piece.next_offset, end, limit)
        assert rows_of(rest) == expected(piece.next_offset)
        assert before + sum(one.filtered for one in rest) == filtered
    assert [piece.next_offset for piece in pieces][-1:] == ([end] if end else [0])


@settings(max_examples=20)
@given(st.lists(rows, min_size=12, max_size=40), st.sampled_from(CODECS))
def test_small_batches_are_merged_and_nothing_else_changes(small: list[list[Row]], codec: int) -> None:
    log = [SourceBatch(few, codec) for few in small]
    pieces = pieces_of(log_bytes(log), NO_RULES)
    assert len(pieces) == 1
    assert rows_of(pieces) == [row for few in small for row in few]
    assert read_single_batch(bytearray(pieces[0].view)).codec == codec


def test_batches_that_are_large_enough_go_whole_even_among_small_ones() -> None:
    large = [(b"k", bytes(20_000), [], 5)]
    log = [*(SourceBatch([(b"s", b"v", [], n)], NONE) for n in range(6)), SourceBatch(large, NONE)]
    log += [SourceBatch([(b"s", b"v", [], n)], NONE) for n in range(60)]
    data = log_bytes(log)
    pieces = pieces_of(data, NO_RULES)
    assert [piece.records for piece in pieces] == [6, 1, 60]
    assert bytes(pieces[1].view) in data


def test_what_is_filtered_only_in_part_leaves_the_other_batches_whole() -> None:
    log = [
        SourceBatch([(b"a", b"v", [], n) for n in range(40)], LZ4),
        SourceBatch([(b"a", b"v", [], 1), (b"b", b"v", [], 2)], LZ4),
    ]
    data = log_bytes(log)
    first, second = pieces_of(data, RecordRules(key=BytesMatch(exact=("a",))))
    assert bytes(first.view) in data
    assert (first.records, second.records, second.filtered) == (40, 1, 1)


def test_markers_between_small_batches_dont_keep_them_apart() -> None:
    from tests.unit.worker.selection.fetched_batches import batch, marker

    data = b"".join(batch(n * 3, 2, producer=7, attributes=0x10) + marker(n * 3 + 2, 7, commit=True) for n in range(20))
    (piece,) = pieces_of(data, NO_RULES)
    assert (piece.records, piece.next_offset) == (40, 60)


def test_a_marked_record_is_marked_anew_and_not_twice() -> None:
    rules = RecordRules(mark="ns/job/run")
    data = bytes(build_batch([(b"k", b"v", [("a", b"1")], 5)], 999))
    for round_ in (1, 2, 3):
        (piece,) = pieces_of(data, rules)
        ((_, _, headers, time),) = rows_of([piece])
        offset = 999 if round_ == 1 else 0
        source = f"t/3/{offset}".encode()
        assert headers == [
            ("a", b"1"),
            ("sluice-replay-job", b"ns/job/run"),
            ("sluice-replay-count", str(round_).encode()),
            ("sluice-replay-source", source),
        ]
        assert time == 5
        seal_batch(piece.view, 1, 1, 0)
        data = bytes(piece.view)


def test_large_numbers_of_records_make_batches_of_a_sensible_size() -> None:
    log = [SourceBatch([(b"k%d" % n, bytes(200), [], n) for n in range(2000)], LZ4) for _ in range(8)]
    pieces = pieces_of(log_bytes(log), RecordRules(mark="ns/job"))
    assert sum(piece.records for piece in pieces) == 16_000
    assert min(piece.records for piece in pieces) > 1500


@pytest.mark.parametrize("codec", CODECS[1:])
@pytest.mark.parametrize("small", [True, False])
def test_batches_that_become_too_much_together_are_opened_in_parts(
    monkeypatch: pytest.MonkeyPatch, codec: int, small: bool
) -> None:
    monkeypatch.setattr(batch_columns, "MOST_UNPACKED", 30_000)
    log = [
        SourceBatch([(b"k%d" % n, bytes(1000), [], n) for n in range(10 if small else 29)], codec) for _ in range(40)
    ]
    data, rules = log_bytes(log), RecordRules(mark="ns/job")
    expected = [apply_rules(row, rules, offset) for offset, row in enumerate(row for laid in log for row in laid.rows)]
    pieces = pieces_of(data, rules)
    assert rows_of(pieces) == expected
    reached = pieces[len(pieces) // 2].next_offset
    assert rows_of(pieces_of(data, rules, reached)) == expected[reached:]
    chosen = PartitionSelection(end=LIMIT, from_ms=None, to_ms=None, max_batch_bytes=LIMIT, where="t-3")
    parts: list[list[int]] = [
        columns.offsets.tolist()
        for batches, position, _ in chosen.groups(memoryview(bytearray(data)), 0, (), frozenset())
        for columns, _ in chosen.opened_in_parts(batches, position)
    ]
    assert len(parts) > 1
    assert [offset for part in parts for offset in part] == list(range(len(expected)))


def test_a_batch_that_becomes_too_much_alone_is_named_with_what_to_do(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(batch_columns, "MOST_UNPACKED", 30_000)
    log = [SourceBatch([(b"k", bytes(size), [], 0)], ZSTD) for size in (10, 20_000, 2_000_000, 10)]
    with pytest.raises(
        CorruptBatchError, match=r"^t-3, offset 2: a batch is larger than .* leave this batch out of its range"
    ):
        pieces_of(log_bytes(log), RecordRules(mark="ns/job"))


def test_a_batch_that_its_codec_cant_read_is_named() -> None:
    good, bad = build_batch([(b"k", b"v", [], 0)], 0, ZSTD), assemble_batch(b"no zstd at all", ZSTD, 1, 0, 0)
    bad[0:8] = (1).to_bytes(8, "big")
    with pytest.raises(CorruptBatchError, match=r"^t-3, offset 1: a batch compressed with zstd can't be read"):
        pieces_of(bytes(good) + bytes(bad), RecordRules(mark="ns/job"))


def test_a_record_that_never_fits_is_named() -> None:
    data = bytes(build_batch([(b"k", bytes(2000), [], 0)], 7))
    with pytest.raises(RefusedError, match=r"t-3, offset 7: .*1000.*max\.message\.bytes"):
        pieces_of(data, NO_RULES, limit=1000)


@given(rows)
def test_keys_are_hashed_as_kafkas_default_partitioner_does(data: list[Row]) -> None:
    columns = scan_columns(BatchColumns.of([read_single_batch(build_batch(data))]), "t")
    asked = np.nonzero(columns.key_sizes >= 0)[0]
    expected = [murmur2(row[0]) & 0xFFFFFFFF for row in data if row[0] is not None]
    assert hash_keys(columns, asked).tolist() == expected


@settings(max_examples=500)
@given(st.binary(max_size=300), st.integers(0, 40), st.sampled_from((NONE, LZ4)), all_rules)
def test_any_bytes_at_all_end_in_a_result_or_in_a_sentence(
    noise: bytes, records: int, codec: int, rules: RecordRules
) -> None:
    raw = bytes(assemble_batch(noise, codec, max(1, records), 0, 0))
    with contextlib.suppress(CorruptBatchError, RefusedError):
        pieces_of(raw * 2, rules)


@settings(max_examples=200)
@given(rows, all_rules, st.data())
def test_damage_under_a_right_crc_ends_in_a_result_or_in_a_sentence(
    data: list[Row], rules: RecordRules, draw: st.DataObject
) -> None:
    raw = build_batch(data)
    for _ in range(draw.draw(st.integers(1, 3))):
        raw[draw.draw(st.integers(HEADER_BYTES, len(raw) - 1))] = draw.draw(st.integers(0, 255))
    change_attributes(raw, 0)
    with contextlib.suppress(CorruptBatchError, RefusedError):
        pieces_of(bytes(raw), replace(rules, mark="ns/job"))


def test_a_length_without_end_is_told_at_once() -> None:
    raw = bytes(assemble_batch(b"\xff" * 2_000_000, NONE, 1, 0, 0))
    with pytest.raises(CorruptBatchError, match="t-3, offset 0"):
        pieces_of(raw, RecordRules(mark="x"), limit=10**7)


@given(rows, st.sampled_from(CODECS), st.integers(0, 2**40))
def test_columns_say_what_records_one_by_one_say(data: list[Row], codec: int, base: int) -> None:
    batch = read_single_batch(build_batch(data, base, codec))
    columns = scan_columns(BatchColumns.of([batch]), "t")
    found = read_records(batch)
    assert columns.offsets.tolist() == [record.offset for record in found]
    assert columns.timestamps.tolist() == [record.timestamp for record in found]
    contents = [columns.data[a:b] for a, b in zip(columns.content, columns.ends, strict=True)]
    assert contents == [bytes(record.content) for record in found]
    assert columns.counts.tolist() == [len(row[2]) for row in data]


def test_the_codec_of_the_source_stays() -> None:
    for codec in CODECS:
        (piece,) = pieces_of(bytes(build_batch([(b"k", b"v", [], 1)], 0, codec)), RecordRules(mark="x"))
        (batch,) = split_batches(piece.view, "t")
        assert batch.attributes & CODEC_MASK == codec


def test_a_compressed_batch_is_split_for_a_target_that_stores_records_uncompressed() -> None:
    rows = [(b"k", bytes(1000), [], number) for number in range(30)]
    selection = PartitionSelection(end=10**6, from_ms=None, to_ms=None, max_batch_bytes=10_000, where="t-0", codecs=[0])
    pieces = list(selection.output_batches(memoryview(bytearray(log_bytes([SourceBatch(rows, 1)]))), 0, ()))
    assert rows_of(pieces) == rows
    assert all(1000 * piece.records < len(piece.view) <= 10_000 for piece in pieces)
