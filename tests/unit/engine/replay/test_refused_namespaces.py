"""A replay whose namespace is no longer allowed copies nothing more, and goes on when it is allowed again."""

from __future__ import annotations

import pytest

from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.kafka.errors import KafkaUnreachableError
from tests.unit.engine.replay.replay_fakes import JOB, Stage, stage

LOGIN = {"tls": {}, "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"}}


@pytest.fixture
async def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    """A replay that runs, with a password and ACLs of its own."""
    made = stage(monkeypatch)
    data = {"username": "YWRtaW4=", "password": "c2VjcmV0"}
    made.kube.put({"kind": "Secret", "metadata": {"namespace": "kafka", "name": "login"}, "data": data})
    made.cluster(LOGIN)
    made.apply()
    await made.reconcile(2)
    assert made.status["phase"] == "Running"
    assert made.kafka.scram
    assert made.kafka.acls
    made.kafka.at(60, 60, 60)
    return made


async def refused(here: Stage) -> str:
    error = await here.error()
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.CLUSTER_REFUSES_NAMESPACE
    return error.message


async def test_its_workers_lose_their_rights_though_its_spec_cant_be_read(here: Stage) -> None:
    body = here.kube.objects[JOB]
    here.context.index.put(here.kube.put({**body, "spec": {**body["spec"], "novelty": "On"}}))
    here.cluster(LOGIN, allowedNamespaces=[])
    assert "has no workers and no rights" in str(await here.error())
    assert here.workers() == []
    assert not here.kafka.scram
    assert not here.kafka.acls


async def test_its_workers_lose_their_rights_and_get_new_ones_when_it_is_allowed_again(here: Stage) -> None:
    here.cluster(LOGIN, allowedNamespaces=[])
    assert "has no workers and no rights" in await refused(here)
    assert here.workers() == []
    assert not here.kafka.scram
    assert not here.kafka.acls
    here.kafka.did.clear()
    await refused(here)
    assert here.kafka.did == [], "there is nothing left to take"
    here.cluster(LOGIN)
    await here.reconcile(2)
    assert here.status["phase"] == "Running"
    assert here.workers()
    assert here.kafka.acls
    here.kafka.at(100, 100, 100)
    await here.reconcile(2)
    assert here.status["phase"] == "Completed"


async def test_rights_that_cannot_be_taken_now_are_taken_later(here: Stage) -> None:
    here.cluster(LOGIN, allowedNamespaces=[])
    here.kafka.refusal = KafkaUnreachableError("nobody answers")
    assert "may still have their rights" in await refused(here)
    assert here.workers() == []
    here.kafka.refusal = None
    await refused(here)
    assert not here.kafka.acls
