"""The offsets that a Redrive has handled: in a position's metadata, and from there to the ledger and the result."""

import random
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.choices import ExpressionProblem
from sluice.api.reasons import Reason
from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.kafka.replay_positions import Position
from sluice.plan.offset_ranges import MOST_RANGES, OffsetRanges
from sluice.plan.replay.handled_dead_letters import collect_handled
from sluice.plan.replay.planning.frozen_plan import explain_large_plan
from sluice.plan.replay.planning.gaps import with_gaps
from sluice.plan.replay.position.expression_problems import ProblemCount
from sluice.plan.replay.position.handled_offsets import HandledOffsets, resume_handled, share_ranges
from sluice.plan.replay.position.offset_metadata import Counts, invalid_sample
from sluice.plan.replay.progress import CommittedPosition, measure_progress
from sluice.plan.replay.status_messages import describe_outcome, report_failed
from tests.unit.plan.replay.filtered_redrives import NOW, SENT, SOME, make_plan


def scatter(count):
    return OffsetRanges.of((2 * number, 2 * number + 1) for number in range(count))


def reread(position):
    return Position.committed(position.offset, position.metadata)


@given(st.sets(st.integers(0, 2**62), max_size=20), st.sampled_from(["", "lag:7", "unread:a|handled,1|"]))
def test_handled_offsets_share_the_metadata_with_everything_else(some, pause):
    handled = HandledOffsets(2**62 + 1, OffsetRanges.of((offset, offset + 1) for offset in some))
    problems = (ProblemCount(ExpressionProblem.NOT_JSON, 1, 4, "handled,1|;"),)
    counts = replace(SENT, problems=problems, samples=(invalid_sample(4, ";h=handled,2|"),))
    position = Position(offset=handled.until, counts=counts, pause=pause, event=5, handled=handled)
    assert reread(position) == position


def test_damaged_metadata_gives_no_error_and_no_offset_beyond_its_position():
    chance = random.Random(1)  # noqa: S311
    whole = Position(offset=14, counts=SENT, pause="lag:7", handled=SOME).metadata
    pieces = [*"0123456789,|;-= ", "", "handled,", "problems,", ";h=", "٣", "9" * 30]
    readable = 0
    for _ in range(5000):
        characters = list(whole)
        for _ in range(chance.randint(1, 4)):
            characters[chance.randrange(len(characters))] = chance.choice(pieces)
        handled = Position.committed(14, "".join(characters)).handled
        if handled is not None:
            readable += 1
            assert handled.offsets == handled.offsets.within(0, handled.until)
            assert HandledOffsets.read(handled.to_text()) in (handled, None)
    assert readable > 100


def test_the_metadata_stays_within_kafkas_limit_and_never_loses_the_ranges():
    handled = HandledOffsets(999, scatter(499))
    samples = tuple(invalid_sample(offset, "ü" * 500) for offset in range(10))
    problems = tuple(ProblemCount(cause, 10**12, 10**12, "ü" * 500) for cause in ExpressionProblem)
    counts = replace(SENT, samples=samples, problems=problems)
    position = Position(offset=999, counts=counts, handled=handled, pause="unread:" + "ü" * 200)

    assert len(position.metadata.encode()) <= 4096
    assert reread(position).handled == handled
    assert [problem.records for problem in reread(position).counts.problems] == [10**12] * len(problems)


def test_the_ranges_make_room_for_a_long_list_of_producers_after_kafka_has_rejected_a_position():
    producers = frozenset(range(10**6, 10**6 + 300))
    most = max(count for count in range(1, 500) if HandledOffsets(999, scatter(count)).fits(MOST_RANGES, rejections=1))
    position = Position(offset=999, counts=SENT, producers=producers, handled=HandledOffsets(999, scatter(499)))
    assert len(position.shorten().metadata) > 4096

    with_fewer = replace(position, handled=HandledOffsets(999, scatter(most))).shorten()

    assert len(with_fewer.metadata) <= 4096
    assert reread(with_fewer).producers == producers


def test_a_shortened_position_keeps_its_numbers():
    problem = ProblemCount(ExpressionProblem.OTHER, 2, 3, "x" * 200)
    counts = replace(SENT, samples=(invalid_sample(1, "x" * 200),), problems=(problem,))

    short = reread(Position(offset=14, counts=counts, handled=SOME, pause="unread:" + "x" * 300).shorten())

    assert len(short.metadata) < 200
    assert short.counts == replace(SENT, problems=(problem._replace(reason="…"),))
    assert short.handled == SOME
    assert short.pause.startswith("unread:")


@given(st.sets(st.integers(0, 2**62), max_size=5))
def test_ranges_that_are_too_long_as_plain_numbers_are_compressed(some):
    handled = HandledOffsets(2**62 + 1, scatter(5000) | OffsetRanges.of((offset, offset + 1) for offset in some))
    assert handled.fits(MOST_RANGES)
    assert HandledOffsets.read(handled.to_text()) == handled


@pytest.mark.parametrize("text", ["z", "z!", "zAAAA", "zü"])
def test_damaged_compressed_ranges_are_unknown(text):
    assert HandledOffsets.read(text) is None


@pytest.mark.parametrize("sizes", [[10**6], [10**6] * 1000, [10**6, *[1] * 999]])
def test_the_ledger_has_room_for_the_shares_of_all_partitions(sizes):
    plan = make_plan(*sizes)
    positions = {}
    for part in plan.partitions:
        offsets = scatter(share_ranges(part.end, sum(sizes), len(sizes)))
        positions[part.place] = CommittedPosition(
            offset=part.end, counts=SENT, handled=HandledOffsets(part.end, offsets)
        )
    assert len(collect_handled(plan, positions)) == len(sizes)


@pytest.mark.parametrize(
    ("committed", "position", "resumed"),
    [(None, 0, HandledOffsets(0)), (SOME, 14, SOME), (SOME, 20, None), (None, 14, None)],
    ids=["at the start", "own commit", "an older worker went on", "only an older worker ran"],
)
def test_a_worker_continues_only_ranges_that_reach_its_position(committed, position, resumed):
    assert resume_handled(committed, 0, position) == resumed


def test_a_partition_whose_ranges_are_unknown_is_named_in_every_result():
    plan = make_plan(14, 14, 14, 14)
    positions = {
        ("", 0): CommittedPosition(offset=14, counts=SENT, handled=SOME),
        ("", 1): CommittedPosition(offset=14, counts=SENT),
        ("", 2): CommittedPosition(offset=14, counts=Counts(records=14)),
        ("", 3): CommittedPosition(offset=14, counts=Counts(filtered=14)),
    }
    assert collect_handled(plan, positions) == {0: SOME.offsets, 2: OffsetRanges.between(0, 14), 3: OffsetRanges()}
    measured, _ = measure_progress(plan, positions, None, NOW)
    clause = "dead letters that were sent from partition 1 still count as waiting"
    assert clause in describe_outcome("orders", plan, measured)
    assert "completed with warnings" in describe_outcome("orders", plan, measured)
    assert clause in report_failed(Reason.WORKER_FAILED, "it failed", measured).message

    entry = LedgerEntry(
        key="key", state=LedgerState.STARTED, uid="uid", plan=plan, max_batch_bytes=0, at=""
    ).with_handled(positions)
    stored = LedgerEntry.from_json("key", entry.with_outcome(LedgerState.COMPLETED, "uid", "", measured).to_json())
    forgotten = measured.model_copy(update={"unrecorded_partitions": None})
    assert stored.apply_counts(forgotten).unrecorded_partitions == [1]


def test_the_ranges_of_a_thousand_partitions_dont_make_the_ledger_entry_too_large():
    plan = make_plan(*[10**12 + 1000] * 1000)
    offsets = OffsetRanges.of((10**12 + 3 * number, 10**12 + 3 * number + 2) for number in range(300))
    position = CommittedPosition(offset=10**12 + 1000, counts=SENT, handled=HandledOffsets(10**12 + 1000, offsets))
    positions = {part.place: position for part in plan.partitions}
    entry = LedgerEntry(
        key="key", state=LedgerState.COMPLETED, uid="uid", plan=plan, max_batch_bytes=0, at=""
    ).with_handled(positions)
    assert len(entry.to_json()) < 700_000
    assert len(measure_progress(plan, positions, None, NOW)[0].unrecorded_partitions) == 1000 - len(entry.handled)


def test_progress_doesnt_count_the_gaps():
    plan = with_gaps(make_plan(14), {0: OffsetRanges.parse("1-8,10-13")})
    progress = [measure_progress(plan, {("", 0): CommittedPosition(offset=at)}, None, NOW)[0] for at in (0, 5, 10, 14)]
    assert [(one.offsets_done, one.percent) for one in progress] == [(0, 0), (1, 50), (2, 100), (2, 100)]


def test_a_plan_with_more_gaps_than_it_can_store_is_refused():
    plan = make_plan(10**6)
    assert explain_large_plan(with_gaps(plan, {0: scatter(MOST_RANGES)})) is None
    assert "choose fewer partitions or an earlier end" in explain_large_plan(
        with_gaps(plan, {0: scatter(MOST_RANGES + 1)})
    )
