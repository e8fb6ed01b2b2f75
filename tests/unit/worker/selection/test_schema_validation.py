"""Opened batches whose values are judged: what is left of them, what is counted, and what is told."""

import json
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.offset_metadata import (
    MOST_SAMPLES,
    Counts,
    InvalidSample,
    invalid_sample,
    limit_samples,
)
from sluice.worker.assignment import Assignment, KafkaAccess
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.record_rules import BytesMatch, DeadLetterTopic, RecordRules, ValueRule
from sluice.worker.selection.selected_batches import OutputBatch
from tests.unit.kafka.records.sample_batches import CODECS, Row
from tests.unit.worker.selection.source_logs import SourceBatch, log_bytes, pieces_of, rows_of
from tests.unit.worker.selection.validated_logs import SCHEMA, logs
from tests.unit.worker.selection.values import make_validator


def rules(on_invalid: str = "Skip", *, full: bool = False, key: BytesMatch | None = None) -> RecordRules:
    return RecordRules(key=key, values=ValueRule(SCHEMA, on_invalid, full))


@given(logs, st.none() | st.just(BytesMatch(prefix=("a",))))
def test_in_batches_as_one_by_one(log: list[SourceBatch], key: BytesMatch | None) -> None:
    judged = make_validator(SCHEMA)
    everything = [row for laid in log for row in laid.rows]
    asked = [
        (offset, row)
        for offset, row in enumerate(everything)
        if key is None or (row[0] is not None and row[0].startswith(b"a"))
    ]
    valid = [row for _, row in asked if row[1] is None or judged(row[1]) is None]
    wrong = [offset for offset, row in asked if row[1] is not None and judged(row[1]) is not None]
    pieces = pieces_of(log_bytes(log), rules(key=key))
    assert rows_of(pieces) == valid
    counts = sum(
        (
            Counts(records=p.records, bytes=len(p.view), filtered=p.filtered, invalid=p.invalid, samples=p.samples)
            for p in pieces
        ),
        Counts(),
    )
    assert (counts.records, counts.filtered) == (len(valid), len(everything) - len(asked))
    assert counts.invalid == len(wrong)
    offsets = [one.offset for one in counts.samples]
    assert offsets == wrong[: len(offsets)]
    assert len(offsets) == min(len(wrong), MOST_SAMPLES)
    position = 0
    for piece in pieces:  # from wherever a worker goes on, the same is still missing, and is counted once
        assert all(position <= one.offset < piece.next_offset for one in piece.samples)
        assert piece.invalid == sum(position <= offset < piece.next_offset for offset in wrong)
        position = piece.next_offset


@given(logs)
def test_dead_letters_are_the_invalid_records_as_they_are_and_say_why(log: list[SourceBatch]) -> None:
    judged = make_validator(SCHEMA)
    dead = DeadLetterTopic("dead", "id", 10**6, "ns/job")
    asked = RecordRules(drop=("h",), values=ValueRule(SCHEMA, "DeadLetter", dead_letters=dead))
    log = [SourceBatch([(k, v, [("h", b"1")], t) for k, v, _, t in laid.rows], laid.codec) for laid in log]
    expected = []
    for offset, row in enumerate(row for laid in log for row in laid.rows):
        if row[1] is not None and (finding := judged(row[1])) is not None:
            why = ("sluice-dead-letter-reason", finding[1].encode())
            place, job = ("sluice-dead-letter-source", f"t/3/{offset}".encode()), ("sluice-dead-letter-job", b"ns/job")
            expected.append((*row[:2], [*row[2], why, place, job], row[3]))
    pieces = pieces_of(log_bytes(log), asked)
    letters = [OutputBatch(letter.view, letter.records, 0) for piece in pieces for letter in piece.letters]
    assert rows_of(letters) == expected
    assert all(sum(letter.records for letter in piece.letters) == piece.invalid for piece in pieces)


ROWS: list[Row] = [(b"k", b"1", [], 0), (b"k", None, [], 0), (b"secret", b'"private"', [], 0), (b"k", b"2", [], 0)]


def test_batches_of_valid_values_go_as_they_are() -> None:
    raw = log_bytes([SourceBatch([row for row in ROWS if row[0] == b"k"], CODECS[-1])])
    (piece,) = pieces_of(raw, rules())
    assert bytes(piece.view) == raw


def test_a_replay_that_is_to_fail_names_the_record_and_not_what_is_in_it() -> None:
    with pytest.raises(InvalidRecordError) as caught:
        pieces_of(log_bytes([SourceBatch(ROWS, 0)]), rules("Fail"))
    assert str(caught.value).startswith("t-3, offset 2: the value is invalid: it doesn't match the schema at /type")
    assert "secret" not in str(caught.value)
    assert "private" not in str(caught.value)
    with pytest.raises(InvalidRecordError, match='key ‟secret”, value ‟"private"”'):
        pieces_of(log_bytes([SourceBatch(ROWS, 0)]), rules("Fail", full=True))


def test_samples_come_back_from_a_positions_metadata() -> None:
    samples = invalid_sample(7, "it isn't; s=x;by=5;eg=[]\n", b"\xffk", "ä".encode()), invalid_sample(9, "no")
    counts = Counts(records=1, bytes=2, invalid=3, samples=samples)
    assert Counts.parse(counts.to_offset_metadata()) == counts
    assert Counts.parse("r=1;b=2;f=3") == Counts(records=1, bytes=2, filtered=3)
    assert Counts(records=1, bytes=2, filtered=3).to_offset_metadata() == "r=1;b=2;f=3"


@given(
    st.lists(
        st.builds(invalid_sample, st.integers(0, 2**60), st.text(), st.none() | st.binary(), st.none() | st.binary())
    )
)
def test_samples_fit_into_metadata_whatever_is_in_them(samples: list[InvalidSample]) -> None:
    counts = Counts()
    for one in samples:
        counts += Counts(invalid=1, samples=(one,))
    assert len(counts.to_offset_metadata().encode()) < 4096
    assert counts.samples[:1] == tuple(samples[:1])
    assert Counts.parse(counts.to_offset_metadata()) == counts


@given(st.integers(0, 180))
def test_samples_give_way_to_what_is_needed(sessions: int) -> None:
    """Producers of a replay that takes months, and counts as large as can be."""
    producers = frozenset(range(2**62, 2**62 + sessions))
    samples = tuple(invalid_sample(2**62, "é" * 240, b"k" * 100, b"v" * 100) for _ in range(MOST_SAMPLES))
    position = Position(
        offset=5,
        counts=Counts(
            **dict.fromkeys(("records", "bytes", "filtered", "superseded", "present", "invalid"), 2**62),
            samples=limit_samples(samples),
        ),
        producers=producers,
    )
    assert len(position.metadata.encode()) <= 4096
    found = Position.committed(5, position.metadata)
    assert found.producers == producers
    assert replace(found.counts, samples=()) == replace(position.counts, samples=())
    assert found.counts.samples == position.counts.samples[: len(found.counts.samples)]


def test_a_workers_plan_says_values_only_if_they_are_looked_at() -> None:
    def plan(asked: RecordRules) -> Assignment:
        return Assignment(
            name="n",
            source=KafkaAccess(("k:1",)),
            target=KafkaAccess(("k:1",)),
            group="g",
            transactional_id_prefix="t",
            routes=(),
            slices=(),
            rules=asked,
        )

    assert Assignment.from_json(plan(rules("Fail", full=True)).to_json()) == plan(rules("Fail", full=True))
    assert "values" not in json.loads(plan(RecordRules(mark="m")).to_json())["rules"]
