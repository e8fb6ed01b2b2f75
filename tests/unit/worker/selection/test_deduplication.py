"""What is left out for other records, against models that remember everything: from any position, after any restart."""

from dataclasses import dataclass

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.kafka.record_errors import RefusedError
from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.offset_metadata import Counts, producers_of
from sluice.schema.schema import Schema
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.deduplication_hash_table import LOWEST, EntryBudget, KeyTable, OffsetSet
from sluice.worker.selection.record_rules import BytesMatch, ExpressionRule, HeaderRule, RecordRules, ValueRule
from tests.unit.kafka.records.sample_batches import CODECS, Row, build_batch
from tests.unit.worker.selection.deduplication import LIMIT, learn, selection
from tests.unit.worker.selection.source_logs import SourceBatch, apply_rules, log_bytes, rows_of, taken

keys = st.none() | st.sampled_from([b"", b"a", b"b", b"c", b"long" * 80])
ids = st.lists(st.tuples(st.just("id"), st.none() | st.sampled_from([b"", b"1", b"2", b"3"])), max_size=2)
WITH_IDS = {b'{"id": 1}': 1, b'{"n": 2, "id": 1.0}': 1, b'{"id": "1"}': "1", b'{"id": null}': None}
values = st.none() | st.sampled_from([b"1", b"-1", b"5", b"not JSON", *WITH_IDS])
SCHEMA = Schema(format="JSONSchema", definition='{"type": "integer", "minimum": 0}')
rows = st.lists(st.tuples(keys, values, ids | st.just([("h", b"x")]), st.integers(-1, 20)), min_size=1, max_size=8)
logs = st.lists(st.builds(SourceBatch, rows, st.sampled_from(CODECS)), min_size=1, max_size=6)
asked_rules = st.builds(
    RecordRules,
    key=st.none() | st.just(BytesMatch(exact=("a", "b"))),
    hash_range=st.none() | st.sampled_from([(0, 50), (50, 100)]),
    headers=st.just(()) | st.just((HeaderRule("id"),)),
    mark=st.none() | st.just("ns/job"),
    latest_per_key=st.booleans(),
    skip_superseded=st.booleans(),
    skip_present=st.booleans(),
    id_header=st.none() | st.just("id"),
    id_field=st.sampled_from([(), ("id",)]),
    expression=st.none()
    | st.builds(ExpressionRule, st.just("value < 5"), st.just(False), st.sampled_from(["Exclude", "Include"])),
    values=st.none() | st.just(ValueRule(SCHEMA, "Skip")),
)


def holds(row: Row, rules: RecordRules) -> bool:
    """What the expression says."""
    if rules.expression is None:
        return True
    return int(row[1]) < 5 if row[1] in (b"1", b"-1", b"5") else rules.expression.on_error == "Include"


@given(st.lists(st.lists(st.tuples(st.integers(-5, 5), st.integers(-9, 9)), max_size=9), max_size=6))
def test_a_table_has_the_largest_number_of_each(rounds: list[list[tuple[int, int]]]) -> None:
    room: list[int] = []
    table, model = KeyTable(room.append), dict[int, int]()
    for pairs in rounds:
        found = np.array(pairs, np.int64).reshape(-1, 2)
        table.add(found[:, 0], found[:, 1])
        for key, value in pairs:
            model[key] = max(value, model.get(key, LOWEST))
        asked = np.arange(-7, 8)
        assert table.largest(asked).tolist() == [model.get(key, LOWEST) for key in range(-7, 8)]
    assert sum(room) == len(model)


@given(st.lists(st.lists(st.integers(0, 30), max_size=9), max_size=6))
def test_offsets_are_a_set_and_take_room_by_their_gaps(rounds: list[list[int]]) -> None:
    room: list[int] = []
    offsets, model = OffsetSet(room.append), set[int]()
    for some in rounds:
        offsets.add(np.array(some, np.int64))
        model |= set(some)
        assert offsets.has(np.arange(-1, 33)).tolist() == [number in model for number in range(-1, 33)]
    assert sum(room) == sum(number - 1 not in model for number in model)


def test_a_worker_remembers_only_so_much_and_says_what_to_do() -> None:
    room = EntryBudget(10)
    tables = KeyTable(room.take), KeyTable(room.take)
    for table in tables:
        table.add(np.arange(5), np.arange(5))
        table.largest(np.arange(5))
    tables[0].add(np.arange(5, 6), np.arange(1))
    with pytest.raises(RefusedError, match=r"spec\.parallelism"):
        tables[0].largest(np.arange(5))


def test_several_replays_share_out_the_keys_that_one_cant_remember() -> None:
    target = log_bytes([SourceBatch([(b"%d" % number, b"v", [], 1) for number in range(100)], 0)])
    remembered = []
    for share in ((0, 50), (50, 100)):
        room: list[int] = []
        made = Deduplicator(RecordRules(hash_range=share, skip_superseded=True), "t/3", room.append)
        learn(selection(RecordRules(), LIMIT), target, 0, made.learn_target)
        empty = selection(RecordRules(), LIMIT)
        learn(empty, target, 0, made.sift)
        remembered.append(sum(room))
    assert sum(remembered) == 100
    assert min(remembered) > 25


def test_many_keys_are_merged_in_parts() -> None:
    table = KeyTable(EntryBudget().take)
    for start in range(0, 300_000, 50_000):
        table.add(np.arange(start, start + 70_000) * 7, np.arange(start, start + 70_000))
    found = table.largest(np.arange(320_000) * 7)
    assert found.tolist() == list(range(320_000))


# -- the model ---------------------------------------------------------------------------------------------------------


@dataclass
class DeduplicationCase:
    """A source, what others have written to its target, and the rules."""

    source: list[SourceBatch]
    target: list[SourceBatch]
    rules: RecordRules

    def deduplicator(self, position: int, end: int) -> Deduplicator:
        """What a worker that begins at this position knows."""
        made = Deduplicator(self.rules, "t/3", EntryBudget().take)
        source = selection(self.rules, end)
        learn(source, log_bytes(self.source), position, made.learn_range)
        learn(selection(RecordRules(), LIMIT), log_bytes(self.target), 0, made.learn_target)
        return made

    def expected(self, end: int) -> tuple[list[tuple[int, Row]], Counts]:
        """What is copied, with its offset, and what isn't."""
        rules, there = self.rules, [row for laid in self.target for row in laid.rows]
        all_rows = list(enumerate(row for laid in self.source for row in laid.rows))[:end]
        chosen = [(offset, row) for offset, row in all_rows if taken(row, rules) and holds(row, rules)]
        if rules.latest_per_key:
            last = {row[0]: offset for offset, row in chosen}
            chosen = [(offset, row) for offset, row in chosen if row[0] is not None and last[row[0]] == offset]
        filtered = len(all_rows) - len(chosen)
        before = len(chosen)
        if rules.skip_present:
            known = {identity(row, rules) for row in there}
            chosen = [(o, row) for o, row in chosen if (mine := own_id(o, row, rules)) is None or mine not in known]
        present = before - len(chosen)
        before = len(chosen)
        if rules.skip_superseded:
            times = [(row[0], row[3] if row[3] >= 0 else 99) for row in there]  # an undated record may be the newest
            newest = {key: max(time for other, time in times if other == key) for key, _ in times}
            chosen = [(o, row) for o, row in chosen if row[0] is None or newest.get(row[0], -2) < row[3]]
        superseded, before = before - len(chosen), len(chosen)
        if rules.values is not None:
            chosen = [(o, row) for o, row in chosen if row[1] in (None, b"1", b"5")]
        return chosen, Counts(
            records=len(chosen),
            bytes=0,
            filtered=filtered,
            superseded=superseded,
            present=present,
            invalid=before - len(chosen),
        )


def identity(row: Row, rules: RecordRules) -> object:
    if rules.id_field and not rules.id_header:
        return WITH_IDS.get(row[1] or b"")
    named = [value for name, value in row[2] if name == (rules.id_header or "sluice-replay-source")]
    return named[-1] if named else None


def own_id(offset: int, row: Row, rules: RecordRules) -> object:
    return identity(row, rules) if rules.id_header or rules.id_field else f"t/3/{offset}".encode()


copies = st.lists(st.integers(0, 40), max_size=8).map(
    lambda offsets: [(b"a", b"v", [("sluice-replay-source", b"t/3/%d" % offset)], 1) for offset in offsets]
)


@settings(max_examples=80)
@given(logs, logs, copies, asked_rules, st.data())
def test_what_is_left_out_is_what_the_documentation_says(
    source: list[SourceBatch], target: list[SourceBatch], marked: list[Row], rules: RecordRules, draw: st.DataObject
) -> None:
    """And a worker that begins again at any position copies exactly what is still missing; each record counts once."""
    case = DeduplicationCase(source, [*target, *([SourceBatch(marked, 0)] if marked else [])], rules)
    end = draw.draw(st.integers(1, sum(len(laid.rows) for laid in source)))
    chosen, counts = case.expected(end)

    def run(position: int) -> tuple[list[Row], list[int], list[Counts]]:
        deduplicating = selection(rules, end, case.deduplicator(position, end))
        pieces = list(deduplicating.output_batches(memoryview(bytearray(log_bytes(source))), position, ()))
        said = [
            Counts(
                records=p.records,
                bytes=0,
                filtered=p.filtered,
                superseded=p.superseded,
                present=p.present,
                invalid=p.invalid,
            )
            for p in pieces
        ]
        return rows_of(pieces), [piece.next_offset for piece in pieces], said

    found, positions, said = run(0)
    assert found == [apply_rules(row, rules, offset) for offset, row in chosen]
    assert sum(said, Counts()) == counts
    assert counts.records + counts.filtered + counts.superseded + counts.present + counts.invalid == end
    assert positions[-1] == end
    index = draw.draw(st.integers(0, len(positions) - 1))
    rest, _, again = run(positions[index])
    assert rest == [apply_rules(row, rules, offset) for offset, row in chosen if offset >= positions[index]]
    assert sum(said[: index + 1] + again, Counts()) == counts


def test_what_an_expression_says_nothing_of_ends_it_while_it_is_looked_through() -> None:
    rules = RecordRules(latest_per_key=True, expression=ExpressionRule("value.n > 5", framed=False, on_error="Fail"))
    source = [SourceBatch([(b"a", b'{"n": 6}', [], 0), (b"b", b"{}", [], 0)], 0)]
    with pytest.raises(InvalidRecordError, match="t-3, offset 1"):
        DeduplicationCase(source, [], rules).deduplicator(0, 2)


def test_our_own_records_say_nothing() -> None:
    made = Deduplicator(RecordRules(skip_superseded=True), "t/3", EntryBudget().take)
    data = build_batch([(b"a", b"v", [], 5)], 0)
    data[43:51] = (7).to_bytes(8, "big")
    from tests.unit.kafka.records.sample_batches import change_attributes

    raw = memoryview(bytearray(change_attributes(data, 0)))
    chosen = selection(RecordRules(), 10)
    assert not [batches for batches, _, _ in chosen.groups(raw, 0, (), frozenset({7})) if batches]
    assert [len(batches) for batches, _, _ in chosen.groups(raw, 0, (), frozenset({8}))] == [1]
    assert made.scans_target


@given(
    st.builds(
        Counts, **dict.fromkeys(("records", "bytes", "filtered", "superseded", "present", "invalid"), st.integers(0, 9))
    ),
    st.frozensets(st.integers(0, 10**6), max_size=4),
)
def test_counts_and_producers_survive_in_a_position(counts: Counts, producers: frozenset[int]) -> None:
    position = Position(offset=3, counts=counts, producers=producers)
    assert Position.committed(3, position.metadata) == position
    assert producers_of("somebody else's") == frozenset()


def test_counts_of_earlier_releases_are_read() -> None:
    assert Counts.parse("r=5;b=70;f=2") == Counts(records=5, bytes=70, filtered=2)
