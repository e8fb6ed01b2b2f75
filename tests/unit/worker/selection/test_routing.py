"""Records that are shared out to several partitions: each once, in order, where a Java client would put its key."""

from collections import defaultdict
from dataclasses import replace

from hypothesis import given, settings
from hypothesis import strategies as st
from kafka.partitioner.default import murmur2

from sluice.kafka.replay_positions import Position
from sluice.plan.records.key_partitioning import KeyPlacement
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Assignment, Partitioning
from sluice.worker.selection.deduplication import Deduplicator
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import NO_RULES, BytesMatch, DeadLetterTopic, RecordRules, ValueRule
from sluice.worker.selection.selected_batches import OutputBatch
from sluice.worker.selection.target_partition_choice import KeyRouting
from sluice.worker.shard import Shard, choose_routing
from tests.unit.kafka.records.sample_batches import Row
from tests.unit.worker.copying import register_destinations
from tests.unit.worker.selection.routing import assignment, count_records, letters, rows_by_destination
from tests.unit.worker.selection.source_logs import LIMIT, SourceBatch, log_bytes, logs, pieces_of
from tests.unit.worker.selection.validated_logs import SCHEMA
from tests.unit.worker.selection.validated_logs import logs as valued_logs


def shared_out(data: bytes, by: KeyRouting, rules: RecordRules = NO_RULES, position: int = 0) -> list[OutputBatch]:
    selection = PartitionSelection(
        end=10**6, from_ms=None, to_ms=None, max_batch_bytes=LIMIT, where="t-3", rules=rules, source="t/3", routing=by
    )
    return list(selection.output_batches(memoryview(bytearray(data)), position, ()))


@given(logs, st.integers(1, 7), st.data())
@settings(deadline=None)
def test_each_record_comes_once_and_those_of_a_key_in_order(
    log: list[SourceBatch], destinations: int, data: st.DataObject
) -> None:
    by = KeyRouting(KeyPlacement(destinations), data.draw(st.integers(0, destinations - 1)))
    expected: dict[int, list[Row]] = defaultdict(list)
    for laid in log:
        for row in laid.rows:
            expected[by.source if row[0] is None else (murmur2(row[0]) & 0x7FFFFFFF) % destinations].append(row)
    pieces = shared_out(log_bytes(log), by)
    assert rows_by_destination(pieces) == expected
    assert sum(piece.records for piece in pieces) == sum(len(laid.rows) for laid in log)


@given(logs, st.integers(1, 5))
@settings(deadline=None)
def test_the_position_moves_only_where_all_before_it_was_written(log: list[SourceBatch], destinations: int) -> None:
    rules = RecordRules(key=BytesMatch(prefix=("a",)), mark="ns/job")
    pieces = shared_out(log_bytes(log), KeyRouting(KeyPlacement(destinations), 0), rules)
    rows = [row for laid in log for row in laid.rows]
    taken = [(row[0] or b"").startswith(b"a") for row in rows]
    written = left_out = position = 0
    for piece in pieces:
        written += piece.records
        left_out += piece.filtered
        if piece.ends:
            position = piece.next_offset
            assert written == sum(taken[:position])
            assert left_out == position - written
        else:
            assert piece.next_offset == position
    assert position == len(rows)
    assert pieces[-1].ends


@given(valued_logs, st.integers(1, 5))
@settings(deadline=None)  # the first one loads the library of schemas
def test_what_is_left_out_is_told_once_with_the_last_share(log: list[SourceBatch], destinations: int) -> None:
    dead = DeadLetterTopic("dead", "id", LIMIT, "ns/job")
    rules = RecordRules(key=BytesMatch(prefix=("a",)), values=ValueRule(SCHEMA, "DeadLetter", dead_letters=dead))
    whole, shared = (
        pieces_of(log_bytes(log), rules),
        shared_out(log_bytes(log), KeyRouting(KeyPlacement(destinations), 0), rules),
    )
    assert count_records(shared) == count_records(whole)
    assert letters(shared) == letters(whole)
    assert not any(piece.letters or piece.invalid or piece.filtered for piece in shared if not piece.ends)


@given(logs, st.integers(1, 5))
@settings(deadline=None)
def test_the_latest_of_each_key_is_the_latest_of_its_source_partition(
    log: list[SourceBatch], destinations: int
) -> None:
    data = log_bytes(log)
    rules = RecordRules(latest_per_key=True)
    deduplicator = Deduplicator(rules, "t/3", lambda _: None)
    plain = PartitionSelection(
        end=10**6,
        from_ms=None,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="t-3",
        rules=rules,
        source="t/3",
        deduplicator=deduplicator,
    )
    for batches, position, _ in plain.groups(memoryview(bytearray(data)), 0, (), frozenset()):
        deduplicator.learn_range(*plain.opened(batches, position))
    shared = replace(plain, routing=KeyRouting(KeyPlacement(destinations), 0))
    latest = {row[0]: row for laid in log for row in laid.rows if row[0] is not None}
    found = rows_by_destination(list(shared.output_batches(memoryview(bytearray(data)), 0, ())))
    assert {row[0]: row for of in found.values() for row in of} == latest
    assert sum(map(len, found.values())) == len(latest)


def test_what_goes_to_one_partition_shares_one_sequence_of_one_producer() -> None:
    plan = assignment(Partitioning(fixed=((0, 4), (1, 4), (2, 0))))
    first, second, third = register_destinations(plan)
    assert [destination.place.partition for destination in (*first, *second, *third)] == [4, 4, 0]
    assert first[0] is second[0]
    assert {choose_routing(plan, s) for s in plan.slices} == {None}, "whole batches stay whole"


def test_source_partitions_share_their_destinations_since_a_thousand_times_a_thousand_would_fill_the_memory() -> None:
    shard = Shard(assignment(Partitioning(by_key=2)), 0, None, lambda: None)
    partitions = shard.partitions(dict.fromkeys(shard.committed_as, Position(offset=0, counts=Counts())))
    assert [len(p.destinations) for p in partitions] == [2, 2, 2]
    assert len({id(destination) for p in partitions for destination in p.destinations}) == 2


def test_records_without_a_key_go_by_their_partition_so_that_they_stay_in_order() -> None:
    plan = assignment(Partitioning(by_key=2))
    assert [choose_routing(plan, s) for s in plan.slices] == [KeyRouting(KeyPlacement(2), n) for n in range(3)]
    assert [destination.place.partition for destination in register_destinations(plan)[2]] == [0, 1]


def test_a_plan_is_read_as_it_was_written_and_says_nothing_new_where_partitions_stay() -> None:
    for partitioning in (None, Partitioning(by_key=7), Partitioning(fixed=((0, 4), (1, 4)))):
        plan = assignment(partitioning)
        assert Assignment.from_json(plan.to_json()) == plan
    assert "partitioning" not in assignment(None).to_json()
    assert replace(assignment(None), partitioning=None) == assignment(None)
