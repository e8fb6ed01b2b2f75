"""Another number of workers midway: whoever dies, each partition is one worker's, and in the end the right one's."""

from dataclasses import replace

from hypothesis import given
from hypothesis import strategies as st

from sluice.api.replay_plan import Place, ReplayPlan
from sluice.plan.replay.parallelism_change import partitions_by_worker, pending_handovers, producer_count, reassign_plan
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.plan_input import SourcePartition
from sluice.plan.replay.position.offset_metadata import Counts, PartitionOwner
from sluice.plan.replay.progress import CommittedPosition
from tests.unit.plan.replay.planning.plan_inputs import NOW, make_input, spec

SIZES = (100, 80, 60, 40)


def planned(parallelism: int = 2) -> ReplayPlan:
    partitions = [SourcePartition(earliest=0, stable=size, latest=size) for size in SIZES]
    plan = plan_replay(spec(parallelism=parallelism), [make_input(*partitions)], NOW).plan
    assert plan is not None
    return plan


def begun(*offsets: int) -> dict[Place, CommittedPosition]:
    return {
        ("", number): CommittedPosition(offset=offset, counts=Counts(records=offset, bytes=0))
        for number, offset in enumerate(offsets or (0,) * len(SIZES))
    }


def test_what_is_left_is_shared_out_by_size_and_the_plan_stays_the_one_that_was_approved() -> None:
    plan = planned()
    assert reassign_plan(plan, 2, begun()) is None
    changed = reassign_plan(plan, 3, begun(90, 0, 60, 0))
    assert changed is not None
    assert changed.sharing is not None
    assert (changed.sharing.epoch, changed.sharing.parallelism) == (1, 3)
    assert changed.shards == {("", 0): 2, ("", 1): 0, ("", 2): 0, ("", 3): 1}
    assert changed.model_copy(update={"sharing": None}) == plan
    assert reassign_plan(changed, 3, begun(90, 0, 60, 0)) is None


def test_more_workers_than_partitions_change_nothing() -> None:
    assert reassign_plan(planned(parallelism=4), 9, begun()) is None


def test_what_is_copied_changes_hands_no_more() -> None:
    changed = reassign_plan(planned(), 4, positions := begun(100, 10, 10, 10))
    assert changed is not None
    assert {place for places in pending_handovers(changed, positions).values() for place in places} == {
        ("", 1),
        ("", 2),
        ("", 3),
    }


def test_an_entry_that_the_ledger_has_lost_is_made_up_for() -> None:
    """Positions know of workers of whom the plan doesn't: their partitions are taken from them, and not forgotten."""
    ahead = {place: replace(at, owner=PartitionOwner(3, 7)) for place, at in begun().items()}
    changed = reassign_plan(planned(), 2, ahead)
    assert changed is not None
    assert changed.sharing is not None
    assert changed.sharing.epoch == 4
    assert list(pending_handovers(changed, ahead)) == [7]


def test_workers_of_every_time_are_known_since_each_may_have_a_transaction_open() -> None:
    plan = planned(1)
    assert producer_count(plan) == 1
    for parallelism in (4, 2):
        plan = reassign_plan(plan, parallelism, begun()) or plan
        assert producer_count(plan) == 4
    ahead = {place: replace(at, owner=PartitionOwner(9, 7)) for place, at in begun().items()}
    assert producer_count(reassign_plan(plan, 2, ahead) or plan) == 8


@given(st.lists(st.tuples(st.integers(1, 6), st.integers(0, 4)), max_size=8), st.integers(1, 6))
def test_operators_may_die_after_each_worker_that_gives(steps: list[tuple[int, int]], last: int) -> None:
    """Each step is an operator that wants so many workers, and dies when so many have given what they had."""
    plan, positions = planned(), begun()

    def settle(parallelism: int, lives: int) -> None:
        nonlocal plan
        plan = reassign_plan(plan, parallelism, positions) or plan
        held = partitions_by_worker(plan, positions)
        for shard, places in list(pending_handovers(plan, positions).items())[:lives]:
            assert set(places) <= {p.place for p in held[shard]}, "it is taken from who has it"
            positions.update({place: replace(positions[place], owner=owner) for place, owner in places.items()})

    for parallelism, lives in steps:
        settle(parallelism, lives)
        assert sorted(p.partition for held in partitions_by_worker(plan, positions).values() for p in held) == [
            0,
            1,
            2,
            3,
        ]
    settle(last, len(SIZES))
    assert pending_handovers(plan, positions) == {}
    assert {
        p.place: shard for shard, held in partitions_by_worker(plan, positions).items() for p in held
    } == plan.shards
