"""Where dead letters go by their headers, against a model; and what never happens, whatever stands in headers."""

from collections import defaultdict
from dataclasses import replace

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from kafka.partitioner.default import murmur2

from sluice.api.choices import DeadLetterFormat, Partitioner
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.column_row_conversion import read_row
from sluice.kafka.records.columns import BatchColumns, scan_columns
from sluice.kafka.records.headers import prefix_length
from sluice.kafka.records.key_partition import hash_key
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import MOST_SAMPLES, Counts
from sluice.schema.schema import Schema
from sluice.worker.assignment import Assignment
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.dead_letter_origin import RecordOrigin, failure_header_prefixes
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import (
    NO_RULES,
    BytesMatch,
    DeadLetterTopic,
    ExpressionRule,
    HeaderRule,
    RecordRules,
    ValueRule,
)
from sluice.worker.selection.redrive_routing import RedriveRouting
from sluice.worker.selection.selected_batches import OutputBatch
from sluice.worker.shard import Shard, choose_routing
from tests.unit.engine.topic.keyed_logs import HASHES
from tests.unit.kafka.records.sample_batches import CODECS, Row
from tests.unit.worker.copying import register_destinations
from tests.unit.worker.selection.dead_letters import (
    CONNECT,
    MARKS,
    RULES,
    SHARE,
    SLUICE,
    SMALL_RYE,
    SPRING,
    WAYS,
    Headers,
    headers_of,
    read,
    redriven,
)
from tests.unit.worker.selection.routing import KAFKA_ID, assignment
from tests.unit.worker.selection.source_logs import LIMIT, SourceBatch, keys, log_bytes, logs, rows_of
from tests.unit.worker.selection.values import HEADER, by_guid, encode, in_front, order, with_versions

origins = st.builds(
    RecordOrigin,
    st.text("abc._-", min_size=1, max_size=20),
    st.integers(0, 2**31 - 1),
    st.integers(0, 2**59),
)
formats = st.sampled_from(DeadLetterFormat)


@given(formats, origins, origins)
def test_what_they_write_is_read_and_the_latest_failure_counts(
    format_: DeadLetterFormat, origin: RecordOrigin, inherited: RecordOrigin
) -> None:
    written = [headers_of(format_, inherited._replace(topic="elsewhere")), headers_of(format_, origin)]
    first, second = reversed(written) if format_ is SMALL_RYE else written
    headers: Headers = [("other", b"x"), *first, *second]
    expected = origin if format_ is SHARE else origin._replace(offset=None)
    assert read(format_, headers) == expected
    assert all(name.startswith(failure_header_prefixes(format_)) for name, _ in headers_of(format_, origin))


def retried(topic: str) -> Headers:
    """As Spring writes it for a record that went through retry topics (`@RetryableTopic`)."""
    return [
        ("kafka_original-offset", bytes(8)),
        ("kafka_original-topic", topic.encode()),
        ("kafka_original-partition", (1).to_bytes(4, "big")),
        ("kafka_dlt-original-consumer-group", b"g"),
        ("kafka_exception-fqcn", b"java.lang.IllegalStateException"),
        ("kafka_key-exception-message", b"no"),
        ("retry_topic-attempts", (4).to_bytes(4, "big")),
    ]


def test_dead_letters_of_springs_retry_topics_say_where_they_come_from() -> None:
    headers = retried("invoices")
    assert read(SPRING, headers) == RecordOrigin("invoices", 1)
    assert all(name.startswith(failure_header_prefixes(SPRING)) for name, _ in headers)
    again = headers_of(SPRING, RecordOrigin("invoices-dlt", 0))
    assert read(SPRING, [*headers, *again]) == RecordOrigin("invoices", 1), (
        "which the error handler of the DLT gave up, too"
    )
    assert read(SPRING, [*headers_of(SPRING, RecordOrigin("orders", 2)), *retried("orders.DLT")]) == RecordOrigin(
        "orders", 2
    )


def test_dead_letters_of_smallryes_retry_topics_say_where_they_come_from() -> None:
    headers: Headers = [
        (f"delayed-retry-{name}", value.encode())
        for name, value in (
            ("topic", "tickets_retry_1000"),
            ("partition", "0"),
            ("topic", "tickets"),
            ("partition", "2"),
        )
    ]
    assert read(SMALL_RYE, headers) == RecordOrigin("tickets", 2)
    assert all(name.startswith(failure_header_prefixes(SMALL_RYE)) for name, _ in headers)


names = st.sampled_from([name for one in DeadLetterFormat for name, _ in headers_of(one, RecordOrigin("t", 1, 2))])


@given(formats, st.lists(st.tuples(names, st.none() | st.binary(max_size=24)), max_size=6))
def test_whatever_stands_in_headers_is_a_place_or_none(format_: DeadLetterFormat, headers: Headers) -> None:
    found = read(format_, headers)
    assert found is None or (found.topic and 0 <= found.partition < 2**31)


counted = st.none() | st.sampled_from([b"1", b"2", b"3", b"x"])
places = st.none() | st.builds(RecordOrigin, st.sampled_from(["orders", "payments", "other"]), st.integers(0, 5))
letters = st.tuples(keys, st.binary(max_size=4), places, counted, st.integers(0, 99))


def as_row(key: bytes | None, value: bytes, place: RecordOrigin | None, count: bytes | None, time: int) -> Row:
    headers: Headers = [("own", b"1"), *(headers_of(CONNECT, place) if place else [])]
    return key, value, [*headers, *([("sluice-replay-count", count)] if count is not None else [])], time


@given(st.lists(letters, min_size=1, max_size=20), st.sampled_from(CODECS))
@settings(deadline=None)
def test_each_goes_once_where_its_headers_say_or_is_counted(
    some: list[tuple[bytes | None, bytes, RecordOrigin | None, bytes | None, int]], codec: int
) -> None:
    pieces = redriven([SourceBatch([as_row(*one) for one in some], codec)])
    firsts = {"orders": (0, 3), "payments": (3, 2)}
    expected: dict[int, list[Row]] = defaultdict(list)
    exhausted = unroutable = 0
    for offset, (key, value, place, count, time) in enumerate(some):
        replays = int(count) if count in (b"1", b"2", b"3") else 0
        if replays >= RULES.max_replays:
            exhausted += 1
        elif place is None or place.topic not in firsts:
            unroutable += 1
        else:
            first, partitions = firsts[place.topic]
            number = place.partition
            if number >= partitions:
                number = (number if key is None else murmur2(key) & 0x7FFFFFFF) % partitions
            marks = [("job", b"ns/job"), ("count", str(replays + 1).encode()), ("source", f"dlq/0/{offset}".encode())]
            headers: Headers = [("own", b"1"), *((f"sluice-replay-{name}", said) for name, said in marks)]
            expected[first + number].append((key, value, headers, time))
    found: dict[int, list[Row]] = defaultdict(list)
    for piece in filter(lambda piece: piece.view, pieces):
        found[piece.destination] += rows_of([piece])
    assert found == expected
    counts = sum((piece.counts() for piece in pieces), Counts())
    assert (counts.exhausted, counts.unroutable) == (exhausted, unroutable)
    assert len(counts.samples) == min(unroutable, MOST_SAMPLES)
    assert pieces[-1].ends
    assert pieces[-1].next_offset == len(some)
    assert Counts.parse(counts.to_offset_metadata()) == counts


@given(logs, st.lists(st.tuples(st.integers(0, 60), st.booleans()), min_size=1, max_size=12))
@settings(deadline=None)
def test_what_pointers_point_to_is_sent_as_it_is_and_what_is_gone_is_told(
    log: list[SourceBatch], letters: list[tuple[int, bool]]
) -> None:
    there = [row for laid in log for row in laid.rows]
    by = RedriveRouting(replace(RULES, format="ShareGroup", ways=(replace(WAYS[0], origin_id=KAFKA_ID),)), "dlq-0")
    plain = PartitionSelection(end=10**6, from_ms=None, to_ms=None, max_batch_bytes=LIMIT, where="orders-1")
    for batches, position, _ in plain.groups(memoryview(bytearray(log_bytes(log))), 0, (), frozenset()):
        columns, _ = plain.opened(batches, position)
        found = {
            RecordOrigin("orders", 1, int(offset)): read_row(columns, i) for i, offset in enumerate(columns.offsets)
        }
        by.originals.found.update(found)
    rows: list[Row] = []
    expected: list[Row] = []
    gone = 0
    for number, (offset, copied) in enumerate(letters, 2**50):
        headers = headers_of(SHARE, RecordOrigin("orders", 1, offset))
        rows.append((None, b"only in the copy" if copied else None, headers, number))
        if copied:
            expected.append((None, b"only in the copy", headers, number))
        elif offset < len(there):
            key, value, own, time = there[offset]
            expected.append((key, value, [*own, *headers], time))
        else:
            gone += 1
    selection = PartitionSelection(
        end=10**6,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="dlq-0",
        rules=NO_RULES,
        source="dlq/0",
        routing=by,
    )
    pieces = list(selection.output_batches(memoryview(bytearray(log_bytes([SourceBatch(rows, 0)]))), 0, ()))
    limited = [one for one in expected if replays(one) < RULES.max_replays]
    assert [one for piece in pieces for one in rows_of([piece])] == limited
    counts = sum((piece.counts() for piece in pieces), Counts())
    assert (counts.unresolvable, counts.exhausted) == (gone, len(expected) - len(limited))
    assert all("where there is no record (it may have been deleted)" in one.reason for one in counts.samples)


@pytest.mark.parametrize(
    ("dated", "begins", "sent"),
    [(1_000_000, 1_000_000, 1), (1_059_000, 1_059_000, 1), (1_062_000, 1_061_000, 0), (1_062_000, 999_000, 1)],
)
def test_a_record_of_a_partition_that_is_younger_than_the_pointer_is_not_the_one_that_was_meant(
    dated: int, begins: int, sent: int
) -> None:
    by = RedriveRouting(replace(RULES, format="ShareGroup", ways=(replace(WAYS[0], origin_id=KAFKA_ID),)), "dlq-0")
    plain = PartitionSelection(end=10**6, from_ms=None, to_ms=None, max_batch_bytes=LIMIT, where="orders-1")
    log = log_bytes([SourceBatch([(b"k", b"v", [], dated)], 0)])
    ((batches, position, _),) = plain.groups(memoryview(bytearray(log)), 0, (), frozenset())
    by.originals.found[RecordOrigin("orders", 1, 0)] = read_row(plain.opened(batches, position)[0], 0)
    by.originals.begins_ms[TopicPartition("orders", 1)] = begins
    pointer: Row = (None, None, headers_of(SHARE, RecordOrigin("orders", 1, 0)), 1_000_000)
    selection = PartitionSelection(
        end=10**6,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="dlq-0",
        rules=NO_RULES,
        source="dlq/0",
        routing=by,
    )
    (piece,) = selection.output_batches(memoryview(bytearray(log_bytes([SourceBatch([pointer], 0)]))), 0, ())
    assert (piece.records, piece.unresolvable) == (sent, 1 - sent)
    assert ["newer record" in one.reason for one in piece.samples] == [True] * (1 - sent)


def replays(row: Row) -> int:
    said = [value for name, value in row[2] if name == "sluice-replay-count"]
    return max((int(one) for one in said if one and one.isdigit()), default=0)


@pytest.mark.parametrize(
    ("place", "why"),
    [
        (None, r"don't identify its origin \(format Connect\)"),
        (RecordOrigin("other", 0), "comes from topic ‟other”"),
    ],
)
def test_one_that_cannot_go_back_ends_the_replay_by_name_unless_it_is_to_be_left(
    place: RecordOrigin | None, why: str
) -> None:
    log = [
        SourceBatch(
            [as_row(b"k", b"secret", RecordOrigin("orders", 0), None, 0), as_row(b"k", b"secret", place, None, 0)], 0
        )
    ]
    with pytest.raises(InvalidRecordError, match=rf"dlq-0, offset 1: the record can't be sent back: .*{why}") as caught:
        redriven(log, replace(RULES, skip=False))
    assert "secret" not in str(caught.value)
    assert sum(piece.unroutable for piece in redriven(log)) == 1


def test_the_headers_of_another_format_are_known_by_their_names() -> None:
    letter = [SourceBatch([(b"k", b"v", [("dead-letter-topic", b"orders"), ("dead-letter-partition", b"0")], 0)], 0)]
    (reason,) = [one.reason for piece in redriven(letter) for one in piece.samples]
    assert reason.endswith("(format Connect); they match the format SmallRye: set spec.redrive.format to it")


OF_TARGETS = (
    ("again", Schema(format="JSONSchema", definition='{"type": "string"}')),
    ("orders", Schema(format="JSONSchema", definition='{"type": "integer"}')),
)
TEXT, NUMBER = b'"private"', b"7"


def test_values_are_held_to_what_they_should_be_where_they_go() -> None:
    dead = ValueRule(
        None, "DeadLetter", dead_letters=DeadLetterTopic("dead", "id", LIMIT, "ns/job"), by_target=OF_TARGETS
    )
    orders, payments = RecordOrigin("orders", 2), RecordOrigin("payments", 0)
    rows = [
        as_row(b"0", NUMBER, orders, None, 0),
        as_row(b"1", TEXT, orders, None, 0),
        as_row(b"2", NUMBER, payments, None, 0),
        as_row(b"3", NUMBER, RecordOrigin("other", 0), None, 0),
        as_row(b"4", TEXT, payments, None, 0),
        as_row(b"5", TEXT, orders, b"2", 0),  # which isn't sent anyway
    ]
    pieces = redriven([SourceBatch(rows, 0)], values=dead)
    assert [(piece.destination, row[:2]) for piece in pieces if piece.view for row in rows_of([piece])] == [
        (2, (b"0", NUMBER)),
        (3, (b"4", TEXT)),
    ]
    counts = sum((piece.counts() for piece in pieces), Counts())
    assert (counts.invalid, counts.unroutable, counts.exhausted) == (2, 1, 1)
    assert [(one.offset, one.reason) for one in counts.samples] == [
        (1, "it doesn't match the schema at /type (for topic orders)"),
        (2, "it doesn't match the schema at /type (for topic again)"),
        (3, "it comes from topic ‟other”, which isn't in spec.redrive.topics"),
    ]
    letters = rows_of([OutputBatch(letter.view, letter.records, 0) for piece in pieces for letter in piece.letters])
    assert [row[2][: len(rows[at][2])] for at, row in zip((1, 2), letters, strict=True)] == [rows[1][2], rows[2][2]]
    assert [dict(row[2])["sluice-dead-letter-source"] for row in letters] == [b"dlq/0/1", b"dlq/0/2"]
    with pytest.raises(InvalidRecordError, match=r"dlq-0, offset 1: the value is invalid: .*\(for topic orders\)"):
        redriven([SourceBatch(rows[:2], 0)], values=ValueRule(None, "Fail", by_target=OF_TARGETS))


def test_a_replays_dead_letter_that_is_still_invalid_keeps_its_origin() -> None:
    dead = DeadLetterTopic("dead", "id", LIMIT, "ns/job")
    values = ValueRule(None, "DeadLetter", dead_letters=dead, by_target=OF_TARGETS)
    row: Row = (b"k", TEXT, headers_of(SLUICE, RecordOrigin("orders", 2)), 0)

    pieces = redriven([SourceBatch([row], 0)], replace(RULES, format="Sluice"), values)

    (letter,) = rows_of([OutputBatch(one.view, one.records, 0) for piece in pieces for one in piece.letters])
    assert read(SLUICE, list(letter[2])) == RecordOrigin("orders", 2)


def test_what_a_pointer_points_to_is_judged_and_the_pointer_is_the_dead_letter() -> None:
    rules = replace(RULES, format="ShareGroup", ways=(replace(WAYS[0], origin_id=KAFKA_ID),))
    dead = DeadLetterTopic("dead", "id", LIMIT, "ns/job")
    by = RedriveRouting(rules, "dlq-0", ValueRule(None, "DeadLetter", True, dead, OF_TARGETS))
    plain = PartitionSelection(end=10**6, from_ms=None, to_ms=None, max_batch_bytes=LIMIT, where="orders-1")
    ((batches, position, _),) = plain.groups(
        memoryview(bytearray(log_bytes([SourceBatch([(b"k", TEXT, [], 0)], 0)]))), 0, (), frozenset()
    )
    by.originals.found[RecordOrigin("orders", 1, 0)] = read_row(plain.opened(batches, position)[0], 0)
    pointer: Row = (None, None, headers_of(SHARE, RecordOrigin("orders", 1, 0)), 5)
    asked = RecordRules(values=ValueRule(None, "DeadLetter", True, dead, OF_TARGETS))
    selection = PartitionSelection(
        end=10**6,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="dlq-0",
        rules=asked,
        source="dlq/0",
        routing=by,
    )
    (piece,) = selection.output_batches(memoryview(bytearray(log_bytes([SourceBatch([pointer], 0)]))), 0, ())
    assert (piece.records, piece.invalid) == (0, 1)
    assert (piece.samples[0].key, piece.samples[0].value) == ("k", TEXT.decode())
    (letter,) = rows_of([OutputBatch(letter.view, letter.records, 0) for letter in piece.letters])
    assert (letter[:2], letter[2][:3]) == (pointer[:2], pointer[2])


def test_workers_are_told_the_ways_and_share_one_lane_for_each_target_partition() -> None:
    both = (replace(WAYS[0], target="again"), WAYS[1])
    judged = RecordRules(values=ValueRule(None, "Skip", by_target=OF_TARGETS))
    plan = replace(assignment(None), redrive=replace(RULES, ways=both), rules=judged)
    assert Assignment.from_json(plan.to_json()) == plan
    assert "redrive" not in assignment(None).to_json()
    found = register_destinations(plan)[0]
    assert [(destination.place.topic, destination.place.partition) for destination in found] == [
        *(("again", n) for n in (0, 1, 2)),
        *(("again", n) for n in (0, 1)),
    ]
    assert found[0] is found[3]
    assert Shard(plan, 0, None, lambda: None).target_topics == [("again", KAFKA_ID)] * 2
    by = choose_routing(plan, plan.slices[0])
    assert by is not None
    assert by.destinations == 5


def share(originals, letters, rules=MARKS, codec=0, limit=LIMIT):
    """The rows that a Redrive sends for a share group's letters, and its counts."""
    way = replace(WAYS[0], origin_id=KAFKA_ID, max_batch_bytes=limit)
    by = RedriveRouting(replace(RULES, format="ShareGroup", ways=(way,)), "dlq-0")
    plain = PartitionSelection(end=10**6, from_ms=None, to_ms=None, max_batch_bytes=LIMIT, where="orders-1")
    ((batches, _, _),) = plain.groups(
        memoryview(bytearray(log_bytes([SourceBatch(originals, codec)]))), 0, (), frozenset()
    )
    columns, _ = plain.opened(batches, 0)
    by.originals.found.update(
        {RecordOrigin("orders", 1, index): read_row(columns, index) for index in range(len(columns))}
    )
    rules = replace(rules, mark="ns/job", drop_prefixes=failure_header_prefixes(SHARE))
    selection = PartitionSelection(
        end=10**6,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=limit,
        where="dlq-0",
        rules=rules,
        source="dlq/0",
        routing=by,
    )
    data = memoryview(bytearray(log_bytes([SourceBatch(letters, 0)])))
    ((batches, _, _),) = selection.groups(data, 0, (), frozenset())
    by.originals.learn(*selection.opened(batches, 0))
    pieces = list(selection.output_batches(data, 0, ()))
    return rows_of([piece for piece in pieces if piece.view]), sum((piece.counts() for piece in pieces), Counts())


def letter_for(offset, key=None, value=None, group=b"billing"):
    return key, value, [*headers_of(SHARE, RecordOrigin("orders", 1, offset)), ("__dlq.errors.group", group)], 9000


def test_a_share_groups_copy_comes_back_with_the_headers_and_the_time_of_its_original():
    originals = [(b"k", b"v", [("traceparent", b"t")], 1000), (b"k", b"w", [("sluice-replay-count", b"2")], 1001)]
    (sent,), counts = share(originals, [letter_for(0, b"k", b"v"), letter_for(1, b"k", b"w")])
    assert (sent[:2], sent[2][0], sent[3]) == ((b"k", b"v"), ("traceparent", b"t"), 1000)
    assert not any(name.startswith("__dlq") for name, _ in sent[2])
    assert (counts.exhausted, counts.copies) == (1, 0)


def test_a_copy_is_sent_and_counted_if_its_original_is_gone_or_another_record():
    sent, counts = share([(b"new", b"new", [], 1)], [letter_for(0, b"k", b"v"), letter_for(7, b"k", b"w")])
    assert [one[:2] for one in sent] == [(b"k", b"v"), (b"k", b"w")]
    assert (counts.records, counts.copies, counts.left_out) == (2, 2, 0)
    assert Counts.parse(counts.to_offset_metadata()) == counts


@pytest.mark.parametrize(
    ("rules", "values", "unresolvable"),
    [
        (RecordRules(key=BytesMatch(exact=("k",))), [b"0"], 1),
        (RecordRules(headers=(HeaderRule("sluice-replay-count", BytesMatch(exact=("1",))),)), [b"0"], 1),
        (RecordRules(exclude_replayed=True), [b"1"], 1),
        (RecordRules(expression=ExpressionRule("value == 1", False, "Fail")), [b"1"], 1),
        (RecordRules(headers=(HeaderRule("__dlq.errors.group", BytesMatch(exact=("audit",))),)), [b"1"], 0),
    ],
)
def test_a_selection_sees_the_original_with_kafkas_error_headers(rules, values, unresolvable):
    originals = [(b"k", b"0", [("sluice-replay-count", b"1")], 0), (b"other", b"1", [], 0)]
    sent, counts = share(originals, [letter_for(0), letter_for(1, group=b"audit"), letter_for(7)], rules)
    assert [one[1] for one in sent] == values
    assert (counts.unresolvable, counts.filtered) == (unresolvable, 2 - unresolvable)


def test_each_original_is_read_with_its_own_version_which_its_header_may_name():
    old, new = order(id="long", amount="long"), order(amount="long", id="long")
    payload, schema = encode(old, {"id": 7, "amount": 500}), with_versions({1: old, 2: new})
    originals = [(None, payload, [(HEADER, by_guid(1))], 0), (None, in_front(2) + payload, [], 0)]
    rules = RecordRules(expression=ExpressionRule("value.id == 7", False, "Fail"), read_by=schema)
    (sent,), counts = share(originals, [letter_for(0), letter_for(1), letter_for(7)], rules)
    assert (sent[1], sent[2][0], counts.filtered, counts.unresolvable) == (payload, (HEADER, by_guid(1)), 1, 1)


def test_a_record_at_which_two_groups_failed_is_sent_once():
    letters = [letter_for(0), letter_for(0, b"k", b"v", group=b"audit")]
    sent, counts = share([(b"k", b"v", [], 0)], letters)
    assert (len(sent), counts.present) == (1, 1)
    first_only = RecordRules(headers=(HeaderRule("__dlq.errors.group", BytesMatch(exact=("billing",))),))
    assert len(share([(b"k", b"v", [], 0)], letters, first_only)[0]) == 1


def test_an_original_that_fits_only_when_it_is_compressed_keeps_its_codec():
    (sent,), _ = share([(b"k", bytes(50_000), [], 0)], [letter_for(0)], codec=1, limit=2_000)
    assert sent[1] == bytes(50_000)


@pytest.mark.parametrize(
    ("format_", "times", "expected"),
    [
        (SPRING, [("kafka_dlt-original-timestamp", n.to_bytes(8, "big")) for n in (1000, 5000)], 1000),
        (SPRING, [("kafka_original-timestamp", (1000).to_bytes(8, "big"))], 9000),  # it is of another failure
        (SPRING, [("kafka_dlt-original-timestamp", b"soon")], 9000),
        (SMALL_RYE, [("delayed-retry-original-timestamp", b"1000")], 1000),
        (SMALL_RYE, [], 9000),
    ],
)
def test_the_timestamp_of_the_original_comes_back_where_a_header_has_it(format_, times, expected):
    letter = (b"k", b"v", [*headers_of(format_, RecordOrigin("orders", 0)), *times], 9000)
    (sent,) = rows_of(redriven([SourceBatch([letter], 0)], replace(RULES, format=format_.value)))
    assert sent[3] == expected


@pytest.mark.parametrize("partitioner", ["Murmur2", "CRC32", "FNV1a", "Custom"])
def test_a_letter_whose_partition_is_gone_goes_by_the_declared_partitioner(partitioner: str) -> None:
    sent = [b"", b"\xff" * 300, *(b"key-%d" % 7**number for number in range(30))]
    headers = [prefix_length(n.encode()) + prefix_length(v) for n, v in headers_of(CONNECT, RecordOrigin("orders", 9))]
    batch = write_batch([Record(0, 0, content_of(key, b"v", *headers)) for key in sent])
    columns = scan_columns(BatchColumns.of(list(split_batches(batch, "dlq-0"))), "dlq-0")
    by = RedriveRouting(replace(RULES, ways=(replace(WAYS[0], partitioner=partitioner),)), "dlq-0")
    routed = by.route(columns, np.arange(len(sent)))
    if partitioner == "Custom":
        assert routed.unroutable == len(sent)
        assert "partitioner: Custom" in str(routed.samples[0])
    else:
        assert routed.destinations.tolist() == [HASHES[partitioner](key) % 3 for key in sent]


@pytest.mark.parametrize("partitioner", ["Murmur2", "CRC32", "FNV1a", "Custom"])
@pytest.mark.parametrize("partitions", [1, 3, 12])
def test_by_key_the_previous_partition_counts_only_for_records_without_a_key(partitioner, partitions):
    sent = [None, b"", b"\xff" * 300, *(b"key-%d" % number for number in range(30))]
    letters = [as_row(key, b"v", RecordOrigin("payments", 4), None, 0) for key in sent]
    way = replace(WAYS[1], partitions=partitions, partitioner=partitioner, by_key=True)
    pieces = redriven([SourceBatch(letters, 0)], replace(RULES, ways=(WAYS[0], way)))
    found = {row[0]: piece.destination - 3 for piece in pieces if piece.view for row in rows_of([piece])}
    placed = [] if partitioner == "Custom" and partitions > 1 else sent[1:]
    assert found == {None: 4 % partitions} | {key: HASHES[partitioner](key) % partitions for key in placed}
    assert sum(piece.unroutable for piece in pieces) == len(sent) - len(found)
    if partitioner != "Custom":
        assert all(hash_key(key, Partitioner(partitioner)) % partitions == found[key] for key in placed)
