"""A replay whose credentials are revoked: cut off first and told afterwards, whatever refuses and whoever dies."""

import asyncio
import json
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.engine.replay import identity, suspend_resume_cancel
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.workers import credentials
from sluice.journal.ledger import LedgerState
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.replay.suspend_resume_cancel import ControlAct, token_digest
from tests.unit.engine.replay.replays import JOB, put_cluster

LEAKED = "its key leaked"
BOB = json.dumps(
    [{"act": token_digest(ControlAct.REVOKE, LEAKED), "user": "bob", "reason": LEAKED, "at": "2026-11-24T00:00:00Z"}]
)


def condition(world: World, type_: str) -> tuple[str, str]:
    return next((c["reason"], c["message"]) for c in world.job.status["conditions"] if c["type"] == type_)


async def start_copying(world: World, **spec: Any) -> None:
    world.job.apply(**spec)
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    world.traces.at(60, 60, 60)


async def test_acls_go_first_then_what_is_open_is_aborted_and_then_it_is_told(world: World) -> None:
    await start_copying(world, parallelism=3)
    world.traces.did.clear()
    world.job.annotate(**{"revoke": LEAKED, "steered-by": BOB})
    await world.job.reconcile()
    assert world.traces.did == ["rights taken", "transactions of 3 ended", "entered cancelled"]
    assert (world.job.workers(), world.job.secret()) == ([], None)
    await world.job.reconcile()
    assert (world.job.phase, world.job.finalizers) == ("Cancelled", [])
    reason, message = condition(world, "Failed")
    assert reason == "Revoked"
    assert message.startswith(
        "the replay's credentials were revoked at 2026-11-24T00:00:00Z by bob: its key leaked; it has processed 180 "
        "of 300 offsets"
    )
    assert world.traces.facts == ["Planned", "Started", "Revoke", "Cancelled"]
    fact = world.traces.audit[-2]
    assert (fact["by"], fact["reason"]) == ("bob", LEAKED)


async def test_acls_do_not_wait_for_an_audit_that_says_nothing(world: World) -> None:
    await start_copying(world)
    world.traces.did.clear()
    world.traces.refuse_audit("NOT_ENOUGH_REPLICAS")
    world.job.annotate(revoke=LEAKED)
    await world.job.expect_error()
    assert world.traces.did[0] == "rights taken"
    assert (world.job.workers(), world.job.secret()) == ([], None)
    world.traces.refuse_audit(None)
    await world.job.reconcile(2)
    assert world.traces.facts == ["Planned", "Started", "Revoke", "Cancelled"], "it is told when it can be"


async def test_of_credentials_that_are_not_its_own_it_is_said_that_they_are_left(world: World) -> None:
    put_cluster(world, {"tls": {}})
    await start_copying(world)
    world.job.annotate(revoke="its key leaked")
    await world.job.reconcile(2)
    _, message = condition(world, "Failed")
    assert "by an unknown user: its key leaked" in message
    assert message.endswith(
        "The revocation stopped the workers, but their credentials still work: the external cluster requires no "
        "credentials: anybody may read and write"
    )


async def test_one_that_never_began_is_given_up_and_nothing_of_it_asked_for(world: World) -> None:
    world.job.apply()
    world.job.annotate(revoke="never")
    await world.job.reconcile(2)
    assert (world.job.phase, condition(world, "Failed")[0]) == ("Cancelled", "Revoked")
    assert "rights taken" not in world.traces.did
    world.job.apply(uid="2")
    await world.job.reconcile(2)
    assert world.job.phase == "Cancelled"


async def test_a_suspended_replay_can_be_revoked_and_never_resumed(world: World) -> None:
    await start_copying(world)
    world.job.annotate(suspend="one")
    await world.job.reconcile()
    world.job.annotate(revoke="its key leaked", resume="two", cancel="three")
    await world.job.reconcile(2)
    assert condition(world, "Failed")[0] == "Revoked"


async def test_pods_go_while_kafka_is_away(world: World) -> None:
    await start_copying(world)

    world.kafka.unreachable = True
    world.job.annotate(revoke="its key leaked")
    assert isinstance(await world.job.expect_error(), (KafkaUnreachableError, WaitingError))
    assert world.job.workers() == []
    assert world.job.phase == "Running"
    world.kafka.unreachable = False
    await world.job.reconcile(2)
    assert condition(world, "Failed")[0] == "Revoked"


async def test_pods_do_not_wait_for_a_kafka_that_says_nothing(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    await start_copying(world)
    asked, gone, left = asyncio.Event(), asyncio.Event(), asyncio.Event()
    delete = world.context.kube.delete

    async def silence(*_: Any) -> Any:
        asked.set()
        await left.wait()
        raise KafkaUnreachableError("no answer within 30 s")

    async def told(*which: Any, **how: Any) -> Any:
        await delete(*which, **how)
        gone.set()

    with monkeypatch.context() as silent:
        silent.setattr(world.context.kube, "delete", told)
        silent.setattr(world.context.clusters, "connect", silence)
        silent.setattr(credentials, "ACLS_FIRST_SECONDS", 0.01)
        world.job.annotate(revoke="its key leaked")
        revoking = asyncio.create_task(world.job.expect_error())
        await asked.wait()
        assert len(world.job.workers()) == 1
        await gone.wait()
        assert (world.job.workers(), revoking.done()) == ([], False)
        left.set()
        assert isinstance(await revoking, KafkaUnreachableError | WaitingError)
    await world.job.reconcile(2)
    assert condition(world, "Failed")[0] == "Revoked"


@pytest.mark.parametrize("act", ["suspend", "cancel", "revoke"])
async def test_who_stops_it_does_not_wait_for_a_look_that_waits_for_kafka(
    world: World, monkeypatch: pytest.MonkeyPatch, act: str
) -> None:
    await start_copying(world)
    asked = asyncio.Event()

    async def silence(*_: Any, **__: Any) -> Any:
        asked.set()
        await asyncio.Event().wait()

    with monkeypatch.context() as silent:
        silent.setattr(identity, "read_positions", silence)
        silent.setattr(suspend_resume_cancel, "_ASKED_SECONDS", 0.01)
        looking = asyncio.create_task(world.job.reconcile())
        await asked.wait()
        world.job.annotate(**{act: "now"})
        assert await looking == Outcome(requeue_after=0.0)
    await world.job.reconcile()
    assert world.job.status["control"]["wanted"] == act.capitalize()


async def test_acls_are_taken_even_if_the_audit_refuses_but_the_end_waits_for_it(world: World) -> None:
    await start_copying(world)
    world.traces.refuse_audit("TOPIC_AUTHORIZATION_FAILED")
    world.job.annotate(revoke="its key leaked")
    assert isinstance(await world.job.expect_error(), KafkaRefusedError)
    assert "rights taken" in world.traces.did
    assert (world.job.workers(), world.job.phase) == ([], "Running")
    world.traces.refuse_audit(None)
    await world.job.reconcile(2)
    assert world.traces.facts == ["Planned", "Started", "Revoke", "Cancelled"]


async def test_one_that_had_copied_everything_is_complete(world: World) -> None:
    await start_copying(world)
    world.traces.at(100, 100, 100)
    world.job.annotate(revoke="too late")
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"
    assert "rights taken" in world.traces.did


async def test_revoked_and_deleted_at_once_it_is_not_begun_again(world: World) -> None:
    await start_copying(world)
    world.job.annotate(revoke="its key leaked")
    world.delete(JOB)
    await world.job.reconcile()
    assert (world.job.finalizers, world.job.workers()) == ([], [])
    assert LedgerState.CANCELLED in world.traces.ledger
