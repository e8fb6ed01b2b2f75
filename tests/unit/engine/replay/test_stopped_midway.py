"""A replay that ends before its last record: how far it is said to have come is how far it came.

Others begin where it stands, so that a record more in the target than was told would be copied twice.
"""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from harness.simulation.lifetime import KilledError, Lifetime
from sluice.engine.replay import cleanup, suspend_resume_cancel
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.audit import AuditLog
from sluice.journal.ledger import Ledger, LedgerState
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.wire import transaction
from tests.unit.engine.replay.replays import JOB


@pytest.fixture
async def world(world: World) -> World:
    """A replay of three workers runs."""
    world.job.apply(parallelism=3, activeDeadlineSeconds=3600)
    await world.job.reconcile(2)
    world.traces.at(60, 60, 60)
    return world


def one_has_failed(world: World) -> None:
    """Kubernetes has given up, and stops those that still run."""
    (workers,) = world.job.workers()
    failed = {"type": "FailureTarget", "status": "True", "message": "shard 0 met an invalid record"}
    world.merge(workers, {"status": {"conditions": [failed]}})


def commit_once_more(world: World, monkeypatch: pytest.MonkeyPatch, *offsets: int) -> None:
    """Workers commit until others take their place."""
    for module in (suspend_resume_cancel, cleanup):
        original = module.end_transactions

        async def last(*args: Any, original: Any = original) -> None:
            world.traces.at(*offsets)
            await original(*args)

        monkeypatch.setattr(module, "end_transactions", last)


def message(world: World) -> str:
    return str(world.job.status["conditions"][0]["message"])


async def test_what_workers_commit_while_they_are_stopped_is_told(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    one_has_failed(world)
    commit_once_more(world, monkeypatch, 60, 75, 60)
    await world.job.reconcile()
    assert world.job.phase == "Failed"
    assert world.job.status["progress"]["positions"] == [60, 75, 60]
    told = world.traces.audit[-1]
    assert (told["fact"], told["records"]) == ("Failed", 195)


async def test_what_comes_to_its_end_while_it_is_stopped_is_complete(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    one_has_failed(world)
    commit_once_more(world, monkeypatch, 100, 100, 100)
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    assert world.traces.facts[-1] == "Completed"


async def test_until_it_is_known_how_far_it_came_it_says_why_it_has_failed(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    one_has_failed(world)

    monkeypatch.setattr(transaction, "_RETRY_SECONDS", 0.0)
    world.kafka.refuses["InitProducerId"] = "CONCURRENT_TRANSACTIONS"
    error = await world.job.expect_error()
    del world.kafka.refuses["InitProducerId"]
    assert isinstance(error, KafkaUnreachableError)
    assert error.message.startswith(
        "the workers failed: shard 0 met an invalid record; the replay's final progress can't be read yet: "
    )
    assert "CONCURRENT_TRANSACTIONS" in error.message
    assert world.job.phase == "Running"
    await world.job.reconcile()
    assert world.job.phase == "Failed"


@pytest.mark.parametrize("why", ["shard 0 met an invalid record", "spec.activeDeadlineSeconds"])
async def test_an_operator_may_die_after_each_effect_and_it_fails_for_the_same_reason(
    world: World, monkeypatch: pytest.MonkeyPatch, why: str
) -> None:
    if "shard" in why:
        one_has_failed(world)
    else:
        world.now += timedelta(hours=1)
    lifetime = Lifetime(monkeypatch)
    lifetime.counts(world.context.kube, "patch", "delete", "apply", "create_if_absent")
    lifetime.counts(suspend_resume_cancel, "end_transactions")
    lifetime.counts(Ledger, "write")
    lifetime.counts(AuditLog, "write")
    for survived in range(20):
        lifetime.left = survived
        world.restart()
        world.deliver(JOB)
        result = await world.job.try_reconcile()
        if isinstance(result, Outcome):
            break
        assert isinstance(result, KilledError), result
        if "transactions of 3 ended" in world.traces.did:
            (workers,) = world.job.workers()
            assert world.get(workers)["spec"]["suspend"], "another worker would move it again"
    assert survived > 2
    assert world.job.phase == "Failed"
    assert why in message(world)


async def test_of_what_is_deleted_the_audit_has_what_was_copied(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    commit_once_more(world, monkeypatch, 60, 75, 60)
    world.delete(JOB)
    await world.job.reconcile()
    told = world.traces.audit[-1]
    assert (told["fact"], told["records"]) == ("Deleted", 195)


async def test_cancelled_and_deleted_at_once_and_applied_again_it_says_how_far_it_came(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    commit_once_more(world, monkeypatch, 60, 75, 60)
    world.job.annotate(cancel="one")
    world.delete(JOB)
    await world.job.reconcile()
    assert world.traces.ledger[LedgerState.CANCELLED].counts.records == 195
    world.restart()
    world.job.apply(uid="2", parallelism=3)
    await world.job.reconcile(2)
    assert "after copying 195 records" in message(world)
