"""The epochs, shares and handovers of a reassignment, and of the one that only fences the workers."""

from dataclasses import replace

import pytest

from sluice.plan.replay.parallelism_change import (
    pending_handovers,
    plan_unassignment,
    producer_count,
    reassign_plan,
    shard_count,
)
from sluice.plan.replay.planning.frozen_plan import plan_replay
from sluice.plan.replay.planning.plan_input import SourcePartition
from sluice.plan.replay.position.offset_metadata import PartitionOwner
from sluice.plan.replay.progress import CommittedPosition
from tests.unit.plan.replay.planning.plan_inputs import NOW, make_input, spec

A, B, C = PLACES = [("", number) for number in range(3)]


def make_plan(parallelism=2, starts=(0, 0, 0)):
    """Two workers copy A, and B with C."""
    ends = zip(starts, (100, 80, 60), strict=True)
    partitions = [SourcePartition(earliest=start, stable=end, latest=end) for start, end in ends]
    return plan_replay(spec(parallelism=parallelism), [make_input(*partitions)], NOW).plan


def at(*offsets, owners=(None, None, None)):
    return {
        place: CommittedPosition(offset=offset, owner=owner)
        for place, offset, owner in zip(PLACES, offsets, owners, strict=True)
    }


def test_the_share_of_a_worker_is_the_sum_of_what_its_partitions_have_left():
    sharing = reassign_plan(make_plan(3), 1, at(101, 70, 55)).sharing
    assert (sharing.epoch, sharing.shards, sharing.left, sharing.producers) == (1, [0, 0, 0], [15], 3)


def test_a_plan_whose_ranges_start_late_keeps_its_assignment():
    assert reassign_plan(make_plan(starts=(90, 0, 0)), 2, at(90, 0, 0)) is None


def test_each_reassignment_has_the_epoch_after_the_latest_that_the_plan_or_a_position_has():
    first = reassign_plan(make_plan(), 3, at(0, 0, 0))
    handed_over = at(0, 0, 0, owners=[PartitionOwner(1, shard) for shard in range(3)])
    assert reassign_plan(first, 3, handed_over) is None
    assert reassign_plan(first, 1, at(0, 0, 0)).epoch == 2
    ahead = handed_over | {B: replace(handed_over[B], owner=PartitionOwner(2, 0))}
    assert reassign_plan(first, 3, ahead).epoch == 3


def test_a_plan_without_partitions_has_one_worker():
    empty = make_plan().model_copy(update={"partitions": []})
    assert (shard_count(empty), producer_count(empty), shard_count(make_plan())) == (1, 1, 2)


def test_a_partition_is_handed_over_until_it_is_complete_or_has_its_new_owner():
    plan = reassign_plan(make_plan(), 3, at(0, 0, 0))
    assert pending_handovers(make_plan(), at(0, 0, 0)) == {}
    assert pending_handovers(plan, at(100, 79, 0, owners=(None, None, PartitionOwner(1, 2)))) == {
        1: {B: PartitionOwner(1, 1)}
    }


@pytest.mark.parametrize(
    ("is_reassigned", "owner", "epoch"), [(False, None, 1), (True, None, 2), (True, PartitionOwner(4, 1), 5)]
)
def test_unassigned_partitions_get_an_epoch_that_no_worker_has(is_reassigned, owner, epoch):
    plan = reassign_plan(make_plan(), 3, at(0, 0, 0)) if is_reassigned else make_plan()
    assert plan_unassignment(plan, at(0, 80, 0, owners=(None, None, owner))) == {
        0: {A: PartitionOwner(epoch, 0)},
        1: {C: PartitionOwner(epoch, 1)},
    }
