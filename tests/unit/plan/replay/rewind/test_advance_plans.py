"""Plans that are made while a group has members: their approval covers nothing that the approver didn't see."""

from dataclasses import replace

from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.replay.description.rewind import describe_rewind_plan
from sluice.plan.replay.rewind.advance_approval import explain_uncovered_change, keep_targets, plan_in_advance
from sluice.plan.replay.rewind.descriptions import describe_skips
from sluice.plan.replay.rewind.new_group_offsets import PartitionBounds, PositionMove, RewindInput, RewindPlan
from sluice.plan.replay.rewind.plan_status import rewind_status
from tests.unit.plan.replay.rewind.rewind_inputs import NOW, make_input, place, plan_of, rewind, spec, topic

OFFSETS = st.integers(0, 12)
PAIRS = st.tuples(OFFSETS, OFFSETS)


def observe(offsets: tuple[int, int], start: int = 0, end: int = 12) -> RewindInput:
    return make_input(dict(zip((place(0), place(1)), offsets, strict=True)), PartitionBounds(start, end, end))


def plan_early(target: int, offsets: tuple[int, int], *, only_back: bool) -> RewindPlan:
    plan = plan_in_advance(rewind({"offset": target}, onlyBack=only_back), "job", observe(offsets), NOW).plan
    assert plan is not None
    return plan


@given(OFFSETS, PAIRS, PAIRS, OFFSETS, st.booleans())
def test_a_change_is_covered_exactly_if_the_group_then_skips_no_other_record(
    target: int, first: tuple[int, int], later: tuple[int, int], start: int, only_back: bool
) -> None:
    request = rewind({"offset": target}, onlyBack=only_back)
    approved = plan_early(target, first, only_back=only_back)
    now = observe(later, start)
    final = plan_of(request, keep_targets(approved, now))
    seen = {(move.place, offset) for move in approved.moves for offset in range(move.before or 0, move.after)}
    skipped = {(move.place, at) for move in final.moves for at in range(max(start, move.before or 0), move.after)}
    assert (explain_uncovered_change(request, approved, now) is None) == (skipped <= seen)
    assert final.hash == approved.hash


@given(OFFSETS, PAIRS, OFFSETS, PAIRS, st.booleans())
def test_plans_with_different_hashes_look_different(
    target: int, offsets: tuple[int, int], other_target: int, other_offsets: tuple[int, int], only_back: bool
) -> None:
    one = plan_early(target, offsets, only_back=only_back)
    other = plan_early(other_target, other_offsets, only_back=only_back)
    request = spec({"time": "2026-11-24T06:00:00Z"}, onlyBack=only_back)
    tables = [describe_rewind_plan(request, rewind_status(plan, snapshot=False)).table for plan in (one, other)]
    assert one.hash == other.hash or tables[0] != tables[1]


def test_a_recreated_or_truncated_topic_is_not_covered() -> None:
    request = rewind({"offset": 8})
    approved = plan_early(8, (9, 9), only_back=False)
    recreated = replace(observe((9, 9)), topics={"orders": topic("orders", 4, "another")})
    assert explain_uncovered_change(request, approved, observe((9, 9))) is None
    assert explain_uncovered_change(request, approved, recreated) is not None
    assert explain_uncovered_change(request, approved, observe((9, 9), end=7)) is not None


def test_a_small_skip_is_not_hidden_by_many_large_moves_back() -> None:
    back = [PositionMove(place(number), 5000, 8) for number in range(150)]
    plan = RewindPlan(
        group="billing",
        planned_at=NOW,
        snapshot="before",
        moves=(*back, PositionMove(place(150), 7, 8)),
        topic_ids={"orders": "id"},
    )
    assert describe_skips(rewind_status(plan, snapshot=False)) == "the record at orders/150:7"
