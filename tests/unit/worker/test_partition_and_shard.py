"""The state with which a worker resumes a partition, and the way in which batches move its position."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from sluice.kafka.record_errors import FencedError, PositionLostError
from sluice.kafka.records.leader_epochs import ReplacedError
from sluice.kafka.replay_positions import Position
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import Counts, PartitionOwner
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.replay.position.source_target_offset_mapping import MOST_BOOKMARKS
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import Assignment, KafkaAccess, Partitioning, Slice, StandbyCopy
from sluice.worker.errors import BadPlanError
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate
from sluice.worker.partition import DeadLetterOutbox
from sluice.worker.selection.record_rules import RecordRules, RedriveRules
from sluice.worker.selection.selected_batches import NOTHING, DeadLetterBatch, OutputBatch
from sluice.worker.shard import Shard
from tests.unit.worker.copying import ROUTE, SOURCE, TARGET
from tests.unit.worker.target_kafka import BATCH_BYTES, END, make_copy, queue, write_records

SLICE = Slice(topic=0, partition=2, start=5, end=20, shard=1)
PLACE = TopicPartition("positions", 2)
BEGUN = Position(offset=9, counts=Counts(records=4))
REDRIVE = RedriveRules(format="Connect", ways=(), max_replays=3, skip=False)
STANDBY = StandbyCopy(timeline=1, map_topic_id="map", commits=(1,))
LETTERS = (DeadLetterBatch(write_records(), 2),)


def grain_ms():
    return 50


def resume(position=BEGUN, *, part=SLICE, seen_keys=None, maximum_rate=None, **changes):
    access = KafkaAccess(())
    plan = Assignment(
        name="job",
        source=access,
        target=access,
        group="group",
        transactional_id_prefix="job",
        routes=(replace(ROUTE, positions=PLACE.topic),),
        slices=(part, replace(SLICE, partition=0, shard=0)),
        **changes,
    )
    (partition,) = Shard(plan, 1, seen_keys, grain_ms).partitions({PLACE: position}, maximum_rate)
    return partition


@pytest.mark.parametrize("scans_target", [False, True])
def test_a_resumed_partition_would_commit_the_position_that_it_has_read(scans_target):
    position = replace(
        BEGUN,
        producers=frozenset({11}),
        pause="throttled:5",
        event=77,
        owner=PartitionOwner(3, 1),
        leader_epoch=4,
        bookmarks=(3, 8),
        note=RestoreNote(scanned=7),
        handled=HandledOffsets(9, OffsetRanges.between(5, 7)),
    )
    keys = SimpleNamespace(needs_own=scans_target, own={12})
    partition = resume(position, seen_keys=SimpleNamespace(of=lambda *_: keys), sharing=3, redrive=REDRIVE)
    assert partition.as_position() == replace(position, producers=frozenset({11, 12} if scans_target else ()))
    assert (partition.dirty, partition.fetch_offset, partition.reported_note) == (False, 9, position.note)
    assert (partition.source, partition.committed_as) == (TopicPartition(SOURCE, 2), PLACE)
    assert (partition.selection.deduplicator, keys.own) == (keys, {11, 12} if scans_target else {12})


@pytest.mark.parametrize(
    ("offset", "standby", "is_done"),
    [(4, None, None), (5, None, False), (19, None, False), (20, None, True), (21, None, None), (21, STANDBY, False)],
)
def test_a_position_has_to_be_in_the_range_whose_end_only_a_standby_passes(offset, standby, is_done):
    position = replace(BEGUN, offset=offset)
    if is_done is None:
        with pytest.raises(PositionLostError):
            resume(position)
    else:
        partition = resume(position, standby=standby)
        assert (partition.done, partition.selection.lists_offsets) == (is_done, standby is not None)


def test_only_an_unfinished_partition_has_to_belong_to_the_worker():
    assert resume(replace(BEGUN, offset=20, owner=PartitionOwner(1, 0))).done
    with pytest.raises(FencedError):
        resume(replace(BEGUN, offset=19, owner=PartitionOwner(1, 0)))


def test_the_selection_has_the_limits_of_the_plan():
    rules, rate, gaps = RecordRules(mark="replayed"), MaximumRate(5, None), OffsetRanges.between(11, 13)
    plan = {"rules": rules, "gaps": {2: gaps}, "codecs": {TARGET: 4}, "from_ms": 1, "to_ms": 2}
    selection = resume(maximum_rate=rate, **plan).selection
    assert (selection.rules, selection.maximum_rate, selection.gaps, selection.codecs) == (rules, rate, gaps, [4])
    assert (selection.from_ms, selection.to_ms, selection.grain_ms()) == (1, 2, 50)
    assert (selection.source, selection.where) == ("source/2", "source-2")
    own = resume(part=replace(SLICE, from_ms=3, to_ms=4), from_ms=1, to_ms=2).selection
    assert (own.from_ms, own.to_ms, own.codecs, list(own.gaps), own.routing) == (3, 4, (), [], None)
    assert resume(partitioning=Partitioning(by_key=2)).selection.routing is not None


def test_records_of_a_leader_that_was_elected_after_the_plan_are_not_copied():
    batch = write_records()
    batch[:8], batch[12:16] = (9).to_bytes(8), (5).to_bytes(4)
    resume().selection.epochs.note_batches(batch, batch, 20)
    with pytest.raises(ReplacedError):
        resume(leader_epochs=(4, 5)).selection.epochs.note_batches(batch, batch, 20)


@pytest.mark.parametrize(
    ("redrive", "latest_per_key", "is_recorded"), [(REDRIVE, False, True), (REDRIVE, True, True), (None, False, False)]
)
def test_only_a_redrive_records_the_handled_offsets(redrive, latest_per_key, is_recorded):
    partition = resume(replace(BEGUN, offset=5), redrive=redrive, rules=RecordRules(latest_per_key=latest_per_key))
    partition.queue_batch(OutputBatch(NOTHING, 0, 9, passed_over=OffsetRanges.between(7, 9)))
    expected = HandledOffsets(9, OffsetRanges.between(5, 7)) if is_recorded else None
    assert (partition.as_position().handled, partition.selection.lists_passed_over) == (expected, is_recorded)


def test_a_partition_has_a_limited_number_of_bookmarks_and_then_only_one_target():
    most = tuple(range(MOST_BOOKMARKS))
    assert resume(bookmarks=(most,)).bookmarks == most
    for changes in ({"bookmarks": ((*most, 999),)}, {"bookmarks": ((5,),), "partitioning": Partitioning(by_key=2)}):
        with pytest.raises(BadPlanError):
            resume(**changes)


def test_a_batch_without_records_moves_the_position_with_the_last_batch_before_it():
    copy = make_copy(0)
    assert copy.queue_batch(OutputBatch(NOTHING, 0, 3, filtered=3)) == 0
    assert (copy.position, copy.counts.filtered, copy.dirty, len(copy.queue)) == (3, 3, True, 0)
    queue(copy, 3, pace_seconds=0.25)
    copy.queue_batch(OutputBatch(NOTHING, 0, END, filtered=2))
    assert (copy.position, copy.fetch_offset, copy.queued_seconds) == (3, END, 0.75)
    assert (copy.queued_bytes, copy.batch_bytes) == (3 * BATCH_BYTES, BATCH_BYTES)
    for first, position, seconds in ((3, 4, 0.5), (4, 5, 0.25), (5, END, 0)):
        assert (copy.take().first_offset, copy.position, copy.queued_seconds) == (first, position, seconds)
    assert (copy.done, copy.counts) == (True, Counts(records=3, bytes=3 * BATCH_BYTES, filtered=5))


def test_a_partly_sent_set_needs_a_commit_although_the_position_has_not_moved():
    copy = queue(queue(make_copy(0, 1), ends=False), destination=1)
    copy.take()
    assert (copy.position, copy.dirty, copy.unfinished) == (0, True, True)
    copy.take()
    assert (copy.position, copy.unfinished) == (1, False)


def test_dead_letters_are_queued_when_the_pace_lets_the_position_pass_them():
    dead = DeadLetterOutbox(source=PLACE, destinations=())
    copy = queue(make_copy(0, dead=dead))
    for end in (2, 3):
        assert copy.queue_batch(OutputBatch(NOTHING, 0, end, letters=LETTERS, pace_seconds=end)) == BATCH_BYTES
    copy.pass_letters(lambda _: True)
    assert (copy.position, copy.batch_bytes) == (0, BATCH_BYTES)
    copy.take()
    copy.pass_letters(lambda seconds: seconds < 2)
    assert (copy.position, dead.unfinished, dead.done) == (1, False, False)
    for passed in (1, 2):
        copy.pass_letters(lambda seconds: seconds < 4)
        assert (copy.position, dead.unfinished, dead.queued_bytes) == (1 + passed, True, passed * BATCH_BYTES)
        assert dead.take().records == 2
