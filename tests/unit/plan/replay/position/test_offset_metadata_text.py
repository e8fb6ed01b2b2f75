"""The text of a position's metadata, which other releases read too, and Kafka's limit on its size."""

import pytest

from sluice.api.choices import ExpressionProblem
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.position import handled_offsets
from sluice.plan.replay.position.expression_problems import ProblemCount
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import (
    NUMBERS,
    Counts,
    InvalidSample,
    PartitionOwner,
    handled_of,
    is_replay_commit,
    position_owner,
    producers_of,
    transaction_of,
)

MOST_BYTES = 4096
HANDLED = HandledOffsets(9, OffsetRanges.between(2, 7))
SAMPLED = Counts(invalid=1, samples=(InvalidSample(3, "é"),))


def test_each_part_has_its_place_in_the_text():
    counts = Counts(records=1, bytes=2, filtered=3, invalid=4, checksum=5, copies=6, samples=SAMPLED.samples)
    text = counts.to_offset_metadata([12, 11], "lag:7", 0, PartitionOwner(2, 0), "11.3", (4, 9), handled=HANDLED)
    assert text == (
        'r=1;b=2;f=3;i=4;c=5;k=6;by=11,12;w=2.0;in=11.3;m=4,5;h=handled,2,5,2|lag:7;t=0;eg=[[3,"é",null,null]]'
    )
    assert (Counts.parse(text), producers_of(text)) == (counts, {11, 12})
    assert (position_owner(text), transaction_of(text)) == (PartitionOwner(2, 0), "11.3")


def test_a_note_takes_the_place_of_a_pause():
    assert Counts().to_offset_metadata(pause="lag:7", note="5,0") == "r=0;b=0;h=restore,5,0"


@pytest.mark.parametrize(("text", "is_own"), [(None, False), ("", False), ("x;r=1;b=2", False), ("r=0;b=0", True)])
def test_metadata_without_counts_has_no_other_parts(text, is_own):
    assert (is_replay_commit(text), Counts.parse(text), producers_of(text)) == (is_own, Counts(), frozenset())
    assert (position_owner(text), transaction_of(text)) == (None, "")


def fill(counts, excess, **parts):
    """Metadata whose pause makes it longer than Kafka's limit by ``excess`` bytes, unless something gives way."""
    room = MOST_BYTES - len(counts.to_offset_metadata(pause="é", event=1, **parts).encode())
    return counts.to_offset_metadata(pause="é" + "x" * (room + excess), event=1, **parts)


@pytest.mark.parametrize("excess", [0, 1])
def test_samples_are_left_out_only_if_kafka_would_reject_them(excess):
    assert Counts.parse(fill(SAMPLED, excess)).samples == (() if excess else SAMPLED.samples)


@pytest.mark.parametrize("excess", [0, 1])
def test_the_reasons_of_problems_make_room_for_the_handled_offsets(excess):
    problem = ProblemCount(ExpressionProblem.OTHER, 2, 3, "the value has no such field")

    text = fill(Counts(problems=(problem,)), excess, handled=HANDLED)

    assert len(text.encode()) <= MOST_BYTES
    assert handled_of(text) == HANDLED
    assert Counts.parse(text).problems == (problem._replace(reason="…") if excess else problem,)


def test_the_most_handled_offsets_fit_beside_every_problem_and_large_counts():
    large = 10**12
    problems = tuple(ProblemCount(cause, large, large, "x" * 1000) for cause in ExpressionProblem)
    counts = Counts(**dict.fromkeys(NUMBERS, large), samples=SAMPLED.samples, problems=problems)
    handled = HandledOffsets(998, OffsetRanges.of((start, start + 1) for start in range(0, 998, 2)))
    assert len(handled.to_text()) > handled_offsets.MOST_BYTES - 4

    text = counts.to_offset_metadata(
        range(10**6, 10**6 + 50), "lag:7", large, PartitionOwner(2, 0), "11.3", handled=handled
    )

    assert len(text.encode()) <= MOST_BYTES
    assert handled_of(text) == handled
