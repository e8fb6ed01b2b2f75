"""A replay whose namespace is no longer allowed copies nothing more, and goes on when it is allowed again."""

from __future__ import annotations

import pytest

from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from tests.unit.engine.replay.replay_stage import LOGIN, Stage, stage


@pytest.fixture
async def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    """A replay that runs, with a password and ACLs of its own."""
    made = stage(monkeypatch)
    made.cluster(LOGIN)
    made.apply()
    await made.reconcile(2)
    assert made.status["phase"] == "Running"
    assert made.traces.scram
    assert made.traces.acls
    made.traces.at(60, 60, 60)
    return made


async def refused(here: Stage) -> str:
    error = await here.error()
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.CLUSTER_REFUSES_NAMESPACE
    return error.message


async def test_its_workers_lose_their_rights_though_its_spec_cant_be_read(here: Stage) -> None:
    here.know_later_fields()
    here.edit(novelty="On")
    here.cluster(LOGIN, allowedNamespaces=[])
    assert "has no workers and no rights" in str(await here.error())
    assert here.workers() == []
    assert not here.traces.scram
    assert not here.traces.acls


async def test_its_workers_lose_their_rights_and_get_new_ones_when_it_is_allowed_again(here: Stage) -> None:
    here.cluster(LOGIN, allowedNamespaces=[])
    assert "has no workers and no rights" in await refused(here)
    assert here.workers() == []
    assert not here.traces.scram
    assert not here.traces.acls
    here.traces.did.clear()
    await refused(here)
    assert here.traces.did == [], "there is nothing left to take"
    here.cluster(LOGIN)
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
    assert here.workers()
    assert here.traces.acls
    here.traces.at(100, 100, 100)
    await here.reconcile(2)
    assert here.status["phase"] == "Completed"


async def test_rights_that_cannot_be_taken_now_are_taken_later(here: Stage) -> None:
    here.cluster(LOGIN, allowedNamespaces=[])
    here.kafka.unreachable = True
    assert "may still have their rights" in await refused(here)
    assert here.workers() == []
    here.kafka.unreachable = False
    await refused(here)
    assert not here.traces.acls
