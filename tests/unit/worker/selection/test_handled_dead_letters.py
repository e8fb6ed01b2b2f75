"""At each position that a worker may commit, the handled offsets include exactly the dead letters that it sent."""

from dataclasses import replace
from typing import NamedTuple

from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.worker.assignment import TopicRoute
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate
from sluice.worker.partition import PartitionCopy
from sluice.worker.selection.dead_letter_origin import RecordOrigin
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.record_rules import BytesMatch
from sluice.worker.selection.recording_limit import RecordingLimit
from sluice.worker.selection.redrive_routing import RedriveRouting
from tests.unit.worker.selection.dead_letters import CONNECT, MARKS, RULES, headers_of
from tests.unit.worker.selection.source_logs import LIMIT, build_batch, rows_of

DLQ = TopicPartition("dlq", 0)


class Letter(NamedTuple):
    matches: bool = True
    is_in_time: bool = True
    is_in_gap: bool = False
    origin: RecordOrigin = RecordOrigin("orders", 0, 0)


origins = st.builds(RecordOrigin, st.sampled_from(["orders", "stray"]), st.integers(0, 2), st.just(0))
letters = st.builds(Letter, st.booleans(), st.booleans(), st.booleans(), origins)


def write_log(batches, holes):
    """The log, and its dead letters by offset. ``holes`` offsets without a record follow each batch."""
    data = bytearray()
    by_offset = {}
    offset = 0
    for batch in batches:
        rows = []
        for letter in batch:
            key = b"yes" if letter.matches else b"no"
            by_offset[offset + len(rows)] = letter
            rows.append((key, b"%d" % (offset + len(rows)), headers_of(CONNECT, letter.origin), 9 * letter.is_in_time))
        data += build_batch(rows, offset, 0)
        offset += len(rows) + holes
    return data, by_offset


def redrive(data, start, end, gaps=NO_OFFSETS, rate=None, most_ranges=1000):
    """The positions that may be committed, and the offsets of the dead letters that were sent."""
    rules = replace(MARKS, key=BytesMatch(exact=("yes",)))
    selection = PartitionSelection(
        end=end,
        from_ms=5,
        to_ms=None,
        max_batch_bytes=LIMIT,
        where="dlq-0",
        rules=rules,
        source="dlq/0",
        routing=RedriveRouting(RULES, "dlq-0"),
        maximum_rate=rate,
    )
    partition = PartitionCopy(
        source=DLQ,
        destinations=(),
        route=TopicRoute(source="dlq", source_id="", target="", target_id="", positions="dlq", max_batch_bytes=LIMIT),
        committed_as=DLQ,
        selection=replace(selection, gaps=gaps, lists_passed_over=True),
        position=start,
        committed=start,
        fetch_offset=start,
        handled=HandledOffsets(start),
    )
    limit = RecordingLimit(HandledOffsets(start), most_ranges)
    for batch in limit.select(partition.selection, memoryview(data), start, ()):
        partition.queue_batch(batch)
    sent = []
    positions = [partition.as_position()]
    while partition.queue:
        sent += [int(value) for _, value, _, _ in rows_of([partition.take()])]
        if not partition.open:
            positions.append(partition.as_position())
    return positions, sent


@given(
    st.lists(st.lists(letters, min_size=1, max_size=4), min_size=1, max_size=14),
    st.integers(0, 1),
    st.tuples(st.integers(0, 3), st.integers(0, 3)),
    st.sampled_from([None, MaximumRate(1, None)]),
    st.sampled_from([1, 2, 1000]),
)
def test_handled_offsets_are_those_that_were_sent(batches, holes, margins, rate, most_ranges):
    data, by_offset = write_log(batches, holes)
    start = margins[0]
    end = max(start, max(by_offset) + 1 - margins[1])
    gaps = OffsetRanges.of((offset, offset + 1) for offset, letter in by_offset.items() if letter.is_in_gap)
    planned = {offset: letter for offset, letter in by_offset.items() if start <= offset < end and offset not in gaps}
    selected = {offset for offset, letter in planned.items() if letter.matches and letter.is_in_time}

    positions, sent = redrive(data, start, end, gaps, rate, most_ranges)
    reached = positions[-1].offset
    assert sorted(sent) == sorted(one for one in selected if planned[one].origin.topic == "orders" and one < reached)
    assert reached == end or len(positions[-1].handled.offsets.ranges) >= most_ranges
    for position in positions:
        assert position.handled.until == position.offset
        handled = {offset for offset in planned if offset in position.handled.offsets}
        assert handled == {offset for offset in sent if offset < position.offset}


def test_transaction_markers_dont_split_the_ranges():
    batches = [[Letter(matches=number >= 500)] for number in range(1000)]
    data, _ = write_log(batches, holes=1)
    positions, _ = redrive(data, 0, 1999)
    assert str(positions[-1].handled.offsets) == "1000-1998"


def test_a_worker_stops_within_a_batch_before_the_first_dead_letter_that_it_cant_record():
    data, _ = write_log([[Letter(), Letter(matches=False)] * 600], holes=0)
    positions, sent = redrive(data, 0, 1200, most_ranges=100)
    assert (positions[-1].offset, sent) == (200, list(range(0, 200, 2)))
