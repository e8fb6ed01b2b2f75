"""The table of states and wishes: what each combination may and may not lead to."""

from itertools import product

import pytest

from sluice.api.objects import ReplayJob, parse
from sluice.journal.ledger import LedgerState
from sluice.plan.replay.state_machine import ReplayAction, ReplayState, ReplayWish, next_action, state_of, wish_of

IN_OBJECT = {ReplayState.OPEN, ReplayState.ENDED}
ALL = list(product(ReplayState, ReplayWish))
POSSIBLE = [
    (state, wish)
    for state, wish in ALL
    if wish is not ReplayWish.UNDO and (wish is not ReplayWish.DELETE or state in IN_OBJECT)
]
COPIES = {ReplayAction.BEGIN, ReplayAction.CONTINUE}


@pytest.mark.parametrize(("state", "wish"), ALL)
def test_each_combination_has_an_action_or_the_reason_why_it_cannot_occur(state: ReplayState, wish: ReplayWish) -> None:
    if (state, wish) in POSSIBLE:
        assert next_action(state, wish) in ReplayAction
    else:
        with pytest.raises(ValueError, match=r"only a Rewind can be undone|reads no ledger"):
            next_action(state, wish)


def test_each_action_is_reached() -> None:
    assert {next_action(*pair) for pair in POSSIBLE} == set(ReplayAction)


def test_workers_run_only_while_people_want_that_and_only_before_an_end() -> None:
    copying = {pair for pair in POSSIBLE if next_action(*pair) in COPIES}
    assert copying == {(ReplayState.PLANNED, ReplayWish.RUN), (ReplayState.STARTED, ReplayWish.RUN)}


@pytest.mark.parametrize("state", [ReplayState.LOST, ReplayState.COMPLETED])
def test_an_end_in_the_ledger_stays_whatever_people_want(state: ReplayState) -> None:
    assert len({next_action(*pair) for pair in POSSIBLE if pair[0] is state}) == 1


@pytest.mark.parametrize("wish", [ReplayWish.CANCEL, ReplayWish.REVOKE])
def test_cancelling_needs_no_plan_and_can_be_done_again(wish: ReplayWish) -> None:
    states = (ReplayState.NEW, ReplayState.PLANNED, ReplayState.STARTED, ReplayState.CANCELLED)
    assert {next_action(state, wish) for state in states} == {ReplayAction.CANCEL}


def test_a_dry_run_only_plans_and_reports() -> None:
    reports = {ReplayAction.SHOW_PLAN, ReplayAction.SHOW_CANCEL, ReplayAction.SHOW_LOST, ReplayAction.SHOW_DONE}
    of_ledger = {next_action(state, ReplayWish.DRY_RUN) for state in set(ReplayState) - IN_OBJECT}
    assert of_ledger == {ReplayAction.PLAN, *reports}


def test_each_state_of_the_ledger_has_a_row() -> None:
    assert {ReplayState(state) for state in LedgerState} == set(ReplayState) - IN_OBJECT - {ReplayState.NEW}


def job(meta: dict[str, object], status: dict[str, object], *, dry_run: bool = False) -> ReplayJob:
    spec = {"clusterRef": {"name": "demo"}, "source": {"topic": "a"}, "target": {"topic": "b"}, "dryRun": dry_run}
    named = {"name": "job", "namespace": "ns", "uid": "1", "creationTimestamp": "2026-12-01T00:00:00Z", **meta}
    found: ReplayJob = parse({"kind": "ReplayJob", "metadata": named, "spec": spec, "status": status})
    return found


def test_a_deletion_counts_before_a_cancellation_and_that_before_a_pause() -> None:
    cancelled = {"control": {"wanted": "Cancel"}}
    paused = {"annotations": {"sluice.dev/paused": "true"}}
    assert wish_of(job({}, {})) is ReplayWish.RUN
    assert wish_of(job(paused, {})) is ReplayWish.SUSPEND
    assert wish_of(job(paused, cancelled)) is ReplayWish.CANCEL
    assert wish_of(job({**paused, "deletionTimestamp": "2026-12-01T00:00:00Z"}, cancelled)) is ReplayWish.DELETE
    assert wish_of(job(paused, {}, dry_run=True)) is ReplayWish.DRY_RUN


def test_a_dry_run_has_ended_with_its_plan_and_others_with_their_phase() -> None:
    plan = {
        "hash": "h",
        "plannedAt": "2026-12-01T00:00:00Z",
        "sourceTopicId": "s",
        "targetTopicId": "t",
        "offsets": 0,
        "partitions": [],
    }
    assert state_of(job({}, {"phase": "Planned", "plan": plan}, dry_run=True)) is ReplayState.ENDED
    assert state_of(job({}, {"phase": "Planned", "plan": plan})) is ReplayState.OPEN
    assert state_of(job({}, {"phase": "Refused"})) is ReplayState.ENDED
