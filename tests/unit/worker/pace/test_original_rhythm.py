"""Records in the rhythm in which they came."""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.kafka.records.batch import DELETE_HORIZON, assemble_batch, max_timestamp, split_batches
from sluice.kafka.records.records import content_of, read_records, varint
from sluice.plan.replay.position.offset_metadata import Counts, event_time_of
from sluice.worker.pace.original_timing import EventClock, Rhythm
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from tests.unit.kafka.records.sample_batches import change_attributes
from tests.unit.worker.selection.fetched_batches import batch

T = 1_357_000_000_000
GAPS = st.lists(st.integers(0, 100_000), min_size=1, max_size=30)


def play(clock: EventClock, timestamps: list[int], rhythm: Rhythm, now: float) -> list[float]:
    """When each is sent by one who asks whenever he is told to."""
    sent = []
    for timestamp in timestamps:
        while clock.early(timestamp, rhythm, now):
            assert clock.due_at > now
            now = clock.due_at + 1e-6
        sent.append(now)
    return sent


def times(gaps: list[int]) -> list[int]:
    """Timestamps with these gaps, the first one at ``T``."""
    found = [T]
    for gap in gaps:
        found.append(found[-1] + gap)
    return found


def test_records_without_a_timestamp_wait_for_nothing_and_delay_nothing() -> None:
    assert play(EventClock(), [-1, T, -1, T + 2000], Rhythm(), 50.0) == pytest.approx([50, 50, 50, 52])


@given(gaps=GAPS, factor=st.floats(0.1, 1000))
def test_gaps_are_those_of_the_timestamps_divided_by_the_factor(gaps: list[int], factor: float) -> None:
    found = times(gaps)
    sent = play(EventClock(), found, Rhythm(factor), 50.0)
    assert sent[0] == 50.0, "the first is due at once"
    for timestamp, at in zip(found, sent, strict=True):
        assert at == pytest.approx(50.0 + (timestamp - T) / 1000 / factor, abs=1e-2)


@given(gaps=GAPS, factor=st.floats(0.1, 1000), killed=st.floats(0, 1), rested=st.floats(0, 10_000))
def test_another_worker_goes_on_where_the_clock_was_without_waiting_anew_or_hurrying(
    gaps: list[int], factor: float, killed: float, rested: float
) -> None:
    found, rhythm = times(gaps), Rhythm(factor)
    whole = play(EventClock(), found, rhythm, 0.0)
    died = killed * whole[-1]
    clock = EventClock()
    before = play(clock, [t for t, at in zip(found, whole, strict=True) if at <= died], rhythm, 0.0)
    after = found[len(before) :]
    if after:
        clock.early(after[0], rhythm, before[-1])  # it waits for that one when it dies
    reached = clock.reached(died)
    assert reached is not None
    again = died + rested
    sent = play(EventClock(reached), after, rhythm, again)
    for at, planned in zip(sent, whole[len(before) :], strict=True):
        assert at - again == pytest.approx(planned - died, abs=0.05 + 2 / factor)


def test_one_who_was_held_back_shifts_the_rest_and_hurries_for_a_moment_only() -> None:
    rhythm = Rhythm(2.0)
    clock = EventClock()
    found = [T + 1000 * second for second in range(0, 200, 10)]
    assert play(clock, found[:2], rhythm, 0.0) == pytest.approx([0, 5], abs=1e-3)
    sent = play(clock, found[2:], rhythm, 3600.0)  # an hour in which nothing could be written
    assert sent[0] == 3600.0
    assert sent[1] == pytest.approx(3604, abs=1e-3), "a second is made up for"
    assert all(b - a == pytest.approx(5, abs=1e-3) for a, b in pairwise(sent[1:]))
    held = EventClock()
    play(held, found[:1], rhythm, 0.0)
    held.early(found[1], rhythm, 1.0)
    assert held.reached(5000.0) == found[1], "it stands where the next record is due"


def test_long_gaps_are_cut_and_timestamps_that_go_back_wait_for_nothing() -> None:
    rhythm = Rhythm(1.0, longest_gap=60)
    sent = play(EventClock(), [T, T + 10_000, T + 10**12, T + 10**12 + 5000], rhythm, 0.0)
    assert sent == pytest.approx([0, 10, 70, 75], abs=1e-2)
    sent = play(EventClock(), [T, T + 10_000, T - 10**9, T + 12_000], Rhythm(), 0.0)
    assert sent == pytest.approx([0, 10, 10, 12], abs=1e-2)


def test_another_factor_counts_from_now_on() -> None:
    clock = EventClock()
    play(clock, [T], Rhythm(1.0), 0.0)
    assert clock.early(T + 100_000, Rhythm(1.0), 50.0)
    assert clock.early(T + 100_000, Rhythm(10.0), 50.0)
    assert clock.due_at == pytest.approx(55)
    clock.forget()
    assert clock.reached(51.0) is None
    assert not clock.early(T + 100_000, Rhythm(1.0), 52.0)


@pytest.mark.parametrize("bad", [{"factor": 0}, {"factor": -1.0}, {"speed": 2}, {"factor": 1, "longest_gap": 0}, 5])
def test_what_is_no_rhythm_is_refused(bad: object) -> None:
    with pytest.raises(ValueError, match=r"invalid settings|above zero"):
        Rhythm.read(bad)


@given(event=st.none() | st.integers(-(10**6), 10**14), pause=st.sampled_from(["", "lag:5"]))
def test_what_a_clock_shows_is_committed_with_all_else(event: int | None, pause: str) -> None:
    metadata = Counts(records=1, bytes=2).to_offset_metadata((), pause, event)
    assert event_time_of(metadata) == event
    assert Counts.parse(metadata) == Counts(records=1, bytes=2)


@given(
    spans=st.lists(st.lists(st.integers(-500, 500), min_size=1, max_size=6), min_size=1, max_size=20),
    grain=st.integers(0, 800),
)
def test_what_is_written_together_is_of_about_the_same_time_and_nothing_is_lost(
    spans: list[list[int]], grain: int
) -> None:
    data, offset, now = bytearray(), 0, 0
    for number, span in enumerate(spans):
        now += 100 * (number % 3)
        data += batch(offset, len(span), times=[T + now + at for at in span])
        offset += len(span)
    made = PartitionSelection(
        end=offset, from_ms=None, to_ms=None, max_batch_bytes=10**6, where="here", grain_ms=lambda: grain
    )
    pieces = list(made.output_batches(memoryview(data), 0, ()))
    before = [r for b in split_batches(memoryview(data), "here") for r in read_records(b)]
    after = [
        [r for b in split_batches(memoryview(bytearray(piece.view)), "here") for r in read_records(b)]
        for piece in pieces
    ]
    assert [bytes(r.content) for rs in after for r in rs] == [bytes(r.content) for r in before]
    assert [r.timestamp for rs in after for r in rs] == [r.timestamp for r in before]
    for piece, rs in zip(pieces, after, strict=True):
        assert max_timestamp(piece.view) - rs[0].timestamp <= grain
    assert pieces[-1].next_offset == offset


@pytest.mark.parametrize("attributes", [DELETE_HORIZON, 0], ids=["as the cleaner left it", "as a copy has it"])
def test_batches_whose_base_is_when_their_tombstones_go_are_split_all_the_same(attributes: int) -> None:
    horizon, hour = T + 10**9, 3_600_000
    stamps = [T, T + 5, T + hour]
    body = bytearray()
    for number, stamp in enumerate(stamps):
        record = b"\0" + varint(stamp - horizon) + varint(number) + bytes(content_of(b"k", None))
        body += varint(len(record)) + record
    data = change_attributes(bytearray(assemble_batch(bytes(body), 0, len(stamps), horizon, stamps[-1])), attributes)
    made = PartitionSelection(
        end=3, from_ms=None, to_ms=None, max_batch_bytes=10**6, where="here", grain_ms=lambda: 100
    )
    pieces = list(made.output_batches(memoryview(bytearray(data) + batch(3, 1, times=[T + hour])), 0, ()))
    assert [(piece.records, piece.next_offset) for piece in pieces] == [(2, 2), (1, 3)]
    assert [max_timestamp(piece.view) for piece in pieces] == [T + 5, T + hour]
    (whole,) = PartitionSelection(end=3, from_ms=None, to_ms=None, max_batch_bytes=10**6, where="here").output_batches(
        memoryview(bytearray(data)), 0, ()
    )
    assert whole.records == 3, "without a rhythm it goes as it is"
