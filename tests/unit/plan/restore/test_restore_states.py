"""The table of a restore's states and wishes: what each combination may and may not lead to."""

from itertools import product

import pytest

from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.plan.restore.state_machine import (
    RestoreAction,
    RestoreState,
    RestoreWish,
    find_state_in_status,
    find_state_of_copy,
    find_state_without_record,
    next_restore_action,
)

ONLY_IF_WANTED = {RestoreState.NEW, RestoreState.COPYING, RestoreState.COPIED, RestoreState.LOST}
ALL = list(product(RestoreState, RestoreWish))
POSSIBLE = [(state, wish) for state, wish in ALL if wish is RestoreWish.RESTORE or state not in ONLY_IF_WANTED]


def find_pairs(*actions):
    return {pair for pair in POSSIBLE if next_restore_action(*pair) in actions}


@pytest.mark.parametrize(("state", "wish"), ALL)
def test_each_combination_has_an_action_or_the_reason_why_it_cannot_occur(state, wish):
    if (state, wish) in POSSIBLE:
        assert next_restore_action(state, wish) in RestoreAction
    else:
        with pytest.raises(ValueError, match=r"that the status names|wherever its positions are"):
            next_restore_action(state, wish)


def test_each_action_is_reached():
    assert {next_restore_action(*pair) for pair in POSSIBLE} == set(RestoreAction)


def test_topics_and_records_are_written_only_by_a_frozen_plan_that_is_still_wanted():
    wanted = {(RestoreState.FROZEN, RestoreWish.RESTORE), (RestoreState.COPYING, RestoreWish.RESTORE)}
    assert find_pairs(RestoreAction.BEGIN, RestoreAction.COPY) == wanted


def test_only_a_restore_that_has_copied_everything_is_completed():
    assert find_pairs(RestoreAction.COMPLETE) == {(RestoreState.COPIED, RestoreWish.RESTORE)}


def test_a_restore_that_has_begun_is_abandoned_without_a_look_at_its_positions():
    assert {state for state, _ in find_pairs(RestoreAction.ABANDON)} == {RestoreState.FROZEN, RestoreState.STARTED}


@pytest.mark.parametrize("state", [RestoreState.ENDED, RestoreState.FINISHED])
def test_an_end_stays_whatever_people_want(state):
    assert len({next_restore_action(state, wish) for wish in RestoreWish}) == 1


def test_a_status_without_a_kafka_id_opens_no_restore_so_that_none_is_abandoned_for_another_object():
    forgotten = RestoreStatus(phase=RestorePhase.PENDING, archive_id="archive")
    assert find_state_in_status(forgotten) is find_state_in_status(None) is RestoreState.UNKNOWN
    assert find_state_without_record(forgotten) is RestoreState.NEW
    states = {phase.value: find_state_in_status(RestoreStatus(phase=phase, kafka_id="new")) for phase in RestorePhase}
    assert states == {
        **dict.fromkeys(("Pending", "AwaitingApproval", "Running"), RestoreState.OPEN),
        **dict.fromkeys(("Completed", "Abandoned"), RestoreState.ENDED),
        "Refused": RestoreState.REFUSED,
    }


@pytest.mark.parametrize(("offsets", "state"), [([9, 3], "copying"), ([9, 4], "copied"), ([9], "lost")])
def test_the_positions_of_partitions_with_records_decide_how_far_the_copy_is(offsets, state):
    plan = RestorePlan(
        archive_id="a",
        kafka_id="k",
        commit=1,
        newest_commit=1,
        point_ms=0,
        parallelism=1,
        topics=[RestoredTopic(name="t", source_id="id", replicas=1, config={}, starts=[5, 0, 7], ends=[9, 4, 7])],
        groups={},
        acls=[],
        missing=0,
        warnings=[],
    )
    positions = {TopicPartition("t", number): CommittedPosition(offset=offset) for number, offset in enumerate(offsets)}
    assert find_state_of_copy(plan, positions) == state
