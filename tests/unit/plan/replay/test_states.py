"""The table of states and wishes: what each combination may and may not lead to."""

from __future__ import annotations

from itertools import product

import pytest

from sluice.api.objects import ReplayJob, parse
from sluice.journal.ledger import LedgerState
from sluice.plan.replay.states import Action, State, Wish, next_action, state_of, wish_of

IN_OBJECT = {State.OPEN, State.ENDED}
ALL = list(product(State, Wish))
POSSIBLE = [
    (state, wish) for state, wish in ALL if wish is not Wish.UNDO and (wish is not Wish.DELETE or state in IN_OBJECT)
]
COPIES = {Action.BEGIN, Action.GO_ON}


@pytest.mark.parametrize(("state", "wish"), ALL)
def test_each_combination_has_an_action_or_the_reason_why_it_cannot_occur(state: State, wish: Wish) -> None:
    if (state, wish) in POSSIBLE:
        assert next_action(state, wish) in Action
    else:
        with pytest.raises(ValueError, match=r"only a Rewind can be undone|reads no ledger"):
            next_action(state, wish)


def test_each_action_is_reached() -> None:
    assert {next_action(*pair) for pair in POSSIBLE} == set(Action)


def test_workers_run_only_while_people_want_that_and_only_before_an_end() -> None:
    copying = {pair for pair in POSSIBLE if next_action(*pair) in COPIES}
    assert copying == {(State.PLANNED, Wish.RUN), (State.STARTED, Wish.RUN)}


@pytest.mark.parametrize("state", [State.LOST, State.COMPLETED])
def test_an_end_in_the_ledger_stays_whatever_people_want(state: State) -> None:
    assert len({next_action(*pair) for pair in POSSIBLE if pair[0] is state}) == 1


@pytest.mark.parametrize("wish", [Wish.CANCEL, Wish.REVOKE])
def test_cancelling_needs_no_plan_and_can_be_done_again(wish: Wish) -> None:
    states = (State.NEW, State.PLANNED, State.STARTED, State.CANCELLED)
    assert {next_action(state, wish) for state in states} == {Action.CANCEL}


def test_a_dry_run_only_plans_and_reports() -> None:
    reports = {Action.SHOW_PLAN, Action.TELL_CANCEL, Action.TELL_LOST, Action.TELL_DONE}
    of_ledger = {next_action(state, Wish.DRY_RUN) for state in set(State) - IN_OBJECT}
    assert of_ledger == {Action.PLAN, *reports}


def test_each_state_of_the_ledger_has_a_row() -> None:
    assert {State(state) for state in LedgerState} == set(State) - IN_OBJECT - {State.NEW}


def job(meta: dict[str, object], status: dict[str, object], *, dry_run: bool = False) -> ReplayJob:
    spec = {"clusterRef": {"name": "demo"}, "source": {"topic": "a"}, "target": {"topic": "b"}, "dryRun": dry_run}
    named = {"name": "job", "namespace": "ns", "uid": "1", "creationTimestamp": "2026-12-01T00:00:00Z", **meta}
    found: ReplayJob = parse({"kind": "ReplayJob", "metadata": named, "spec": spec, "status": status})
    return found


def test_a_deletion_counts_before_a_cancellation_and_that_before_a_pause() -> None:
    cancelled = {"control": {"wanted": "Cancel"}}
    paused = {"annotations": {"sluice.dev/paused": "true"}}
    assert wish_of(job({}, {})) is Wish.RUN
    assert wish_of(job(paused, {})) is Wish.SUSPEND
    assert wish_of(job(paused, cancelled)) is Wish.CANCEL
    assert wish_of(job({**paused, "deletionTimestamp": "2026-12-01T00:00:00Z"}, cancelled)) is Wish.DELETE
    assert wish_of(job(paused, {}, dry_run=True)) is Wish.DRY_RUN


def test_a_dry_run_has_ended_with_its_plan_and_others_with_their_phase() -> None:
    plan = {
        "hash": "h",
        "plannedAt": "2026-12-01T00:00:00Z",
        "sourceTopicId": "s",
        "targetTopicId": "t",
        "offsets": 0,
        "partitions": [],
    }
    assert state_of(job({}, {"phase": "Planned", "plan": plan}, dry_run=True)) is State.ENDED
    assert state_of(job({}, {"phase": "Planned", "plan": plan})) is State.OPEN
    assert state_of(job({}, {"phase": "Refused"})) is State.ENDED
