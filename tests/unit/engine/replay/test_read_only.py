"""A replay whose cluster becomes read-only stops writing at once, and goes on when it may."""

from __future__ import annotations

import pytest

from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from tests.unit.engine.replay.replay_stage import CLUSTER, JOB, Stage, stage


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    return stage(monkeypatch)


async def running(here: Stage) -> None:
    here.apply()
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
    here.traces.at(60, 60, 60)


async def stopped(here: Stage) -> None:
    here.cluster({"readOnly": True})
    error = await here.error()
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.READ_ONLY
    assert "continue from their committed positions" in error.message
    assert here.workers() == []
    assert here.status["phase"] == "Suspended"


async def test_its_workers_are_stopped_and_go_on_when_it_may_write_again(here: Stage) -> None:
    await running(here)
    await stopped(here)
    here.cluster({"readOnly": False})
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
    assert here.workers()
    here.traces.at(100, 100, 100)
    await here.reconcile(2)
    assert here.status["phase"] == "Completed"


@pytest.mark.parametrize("trouble", ["a later release's value", "deleted"])
async def test_its_workers_are_stopped_though_nothing_else_can_be_done_with_the_cluster(
    here: Stage, trouble: str
) -> None:
    await running(here)
    if trouble == "deleted":
        here.cluster({"readOnly": True})
        here.delete(CLUSTER)
    else:
        here.cluster({"readOnly": True}, deletionPolicy="Archive")
    assert (await here.error()).reason is Reason.READ_ONLY
    assert here.workers() == []


async def test_its_object_can_be_deleted_and_takes_nothing_with_it(here: Stage) -> None:
    await running(here)
    await stopped(here)
    passwords, acls = dict(here.traces.scram), set(here.traces.acls)
    here.delete(JOB)
    await here.reconcile()
    assert here.finalizers == []
    assert (here.traces.scram, here.traces.acls) == (passwords, acls)


async def test_the_credentials_of_one_that_has_ended_wait_until_they_can_be_removed(here: Stage) -> None:
    await running(here)
    here.traces.at(100, 100, 100)
    await here.reconcile()
    assert here.status["phase"] == "Completed"
    here.cluster({"readOnly": True})
    await here.reconcile()
    assert here.finalizers == ["sluice.dev/replayjob"]
    here.cluster({"readOnly": False})
    await here.reconcile()
    assert here.finalizers == []
