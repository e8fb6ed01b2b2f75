"""An object that goes on with what another one has begun needs approvals for what that one didn't ask for."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from sluice.journal.ledger import LedgerEntry, LedgerState
from tests.unit.engine.replay.replay_stage import JOB, Stage, stage

AT = "2026-11-24T12:00:00Z"
SKIPS = {"onInvalid": "Skip"}


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    made = stage(monkeypatch)
    made.cluster({}, replayPolicy={"approvals": 1})
    made.topic(schema={"format": "JSONSchema", "definition": "{}"})
    return made


def approve(here: Stage) -> None:
    here.recorded(approved_by=[{"user": "bob", "planHash": here.status["plan"]["hash"], "at": AT}])


async def begun(here: Stage, **spec: Any) -> None:
    """A replay by ann that bob has approved, deleted midway."""
    here.apply(**spec)
    here.recorded(requested_by="ann")
    await here.reconcile(2)
    approve(here)
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
    here.traces.at(50, 50, 50)
    here.delete(JOB)
    await here.reconcile()
    here.restart()


async def again(here: Stage, uid: str = "2", **spec: Any) -> str:
    """The phase after ann has applied it again."""
    here.apply(uid=uid, **spec)
    here.recorded(requested_by="ann")
    await here.reconcile(2)
    return str(here.status["phase"])


async def test_the_same_object_again_goes_on(here: Stage) -> None:
    await begun(here, validation=SKIPS)
    assert await again(here, validation=SKIPS, pace={"recordsPerSecond": 5}, parallelism=2) == "Running"
    assert len(here.workers()) == 1


@pytest.mark.parametrize(
    "more",
    [
        {"validation": {**SKIPS, "samples": "Full"}},
        {"validation": SKIPS, "source": {"topic": "source", "onExpired": "Skip"}},
        {"validation": SKIPS, "ordering": "AcceptReordering"},
    ],
)
async def test_one_that_shows_or_leaves_out_more_waits_for_approvals_of_its_own(here: Stage, more: Any) -> None:
    await begun(here, validation=SKIPS)
    assert await again(here, **more) == "AwaitingApproval"
    message = here.status["conditions"][0]["message"]
    assert message.startswith("the replay had begun with another ReplayJob, and this one has other fields that need")
    assert here.workers() == []
    approve(here)
    await here.reconcile(2)
    assert (here.status["phase"], len(here.workers())) == ("Running", 1)
    assert here.facts()[-2:] == ["Approved", "Started"]
    here.restart()
    await here.reconcile(2)
    assert here.status["phase"] == "Running", "it isn't asked again"


async def test_where_nobody_has_to_approve_it_goes_on(here: Stage) -> None:
    await begun(here, validation=SKIPS)
    here.cluster({})
    assert await again(here, validation={**SKIPS, "samples": "Full"}) == "Running"


@pytest.mark.parametrize(("samples", "phase"), [("Redacted", "Running"), ("Full", "AwaitingApproval")])
async def test_of_what_the_first_release_began_only_the_strictest_goes_on_unasked(
    here: Stage, samples: str, phase: str
) -> None:
    await begun(here, validation=SKIPS)
    started = here.traces.ledger[LedgerState.STARTED]
    assert LedgerEntry.from_json(started.key, started.to_json()) == started
    here.traces.ledger[LedgerState.STARTED] = replace(started, consents=None)
    assert await again(here, validation={**SKIPS, "samples": samples}) == phase


async def test_a_replay_that_runs_while_the_operator_is_upgraded_isnt_asked_about(here: Stage) -> None:
    here.apply(validation={**SKIPS, "samples": "Full"})
    here.recorded(requested_by="ann")
    await here.reconcile(2)
    approve(here)
    await here.reconcile(2)
    for state, entry in here.traces.ledger.items():
        here.traces.ledger[state] = replace(entry, consents=None)
    here.merge(JOB, {"metadata": {"annotations": None}})
    here.restart()
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
