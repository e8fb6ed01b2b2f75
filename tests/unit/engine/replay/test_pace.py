"""What the workers of a replay are told of its pace, and what they may see for it."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.api.replay import ReplayJobSpec
from sluice.api.replay_pace import Pace
from sluice.engine.replay.assignment import worker_rates
from sluice.engine.replay.worker_quota import worker_quota
from sluice.engine.workers.credentials import worker_acls
from sluice.plan.replay.planning.topics import watched_group
from sluice.plan.replay.suspend_resume_cancel import pace_digest
from sluice.plan.warnings.warning_codes import WarningCode
from sluice.worker.assignment import WorkerLimits
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.pauses import LagRule
from sluice.worker.pace.rate import Rates
from sluice.worker.selection.pass_through_or_repack import MOST_TOGETHER
from tests.support.plan_warnings import codes_of
from tests.unit.engine.replay.credentials.logins import login
from tests.unit.engine.replay.replays import JOB, deny_operator

BILLING = {"group": "billing", "lagAbove": 1000}
REDRIVE = {
    "mode": "Redrive",
    "target": None,
    "redrive": {"format": "Sluice", "topics": [{"origin": "again"}]},
    "provenance": "Headers",
}


def spec(pace: dict[str, Any] | None) -> ReplayJobSpec:
    """A Copy from orders to again."""
    said = {"clusterRef": {"name": "demo"}, "source": {"topic": "orders"}, "target": {"topic": "again"}, "pace": pace}
    return ReplayJobSpec.model_validate(said)


@pytest.mark.parametrize(
    ("pace", "told"),
    [
        (None, Rates()),
        ({"recordsPerSecond": 5, "bytesPerSecond": 2000}, Rates(5, 2000)),
        ({"holdWhile": {"throttled": True}}, Rates(throttled=True)),
        ({"holdWhile": {"consumerGroup": BILLING}}, Rates(lag=LagRule("billing", ("again",), 1000, 500))),
        (
            {"holdWhile": {"consumerGroup": {**BILLING, "resumeAt": 0, "topics": ["b", "a"]}}},
            Rates(lag=LagRule("billing", ("b", "a"), 1000, 0)),
        ),
        ({"original": {}}, Rates(original=Rhythm(1.0))),
        ({"original": {"factor": 2.5, "longestGapSeconds": 60}}, Rates(original=Rhythm(2.5, 60))),
    ],
)
def test_what_is_said_is_what_is_told(pace: dict[str, Any] | None, told: Rates) -> None:
    assert worker_rates(spec(pace)) == told
    assert Rates.from_json(told.to_json()) == told


def test_who_waits_for_a_group_sees_its_lag_and_nothing_else_of_it() -> None:
    waiting = spec({"holdWhile": {"consumerGroup": {**BILLING, "topics": ["invoices"]}}})
    more = worker_acls("run", "user", ["orders"], ["again"], watched_group(waiting)) - worker_acls(
        "run", "user", ["orders"], ["again"]
    )
    assert {(acl.resource, acl.name, acl.operation, acl.pattern) for acl in more} == {
        ("Group", "billing", "Describe", "Literal"),
        ("Topic", "invoices", "Describe", "Literal"),
    }
    assert watched_group(spec({"holdWhile": {"throttled": True}})) is None


# -- Kafka's own limit -------------------------------------------------------------------------------------------------


@pytest.fixture
def world(world: World) -> World:
    login(world, "SCRAM-SHA-512")
    return world


async def paced(world: World, **pace: int) -> None:
    """Somebody changes the pace."""
    world.job.edit(pace=pace)
    await world.job.reconcile()


async def test_kafka_holds_the_replays_user_to_its_bytes_whatever_the_pace_becomes(world: World) -> None:
    world.job.apply(pace={"bytesPerSecond": 100_000})
    await world.job.reconcile(2)
    (user,) = world.traces.scram
    assert world.kafka.quotas == {user: {"producer_byte_rate": 110_000.0}}
    world.kafka.quotas.clear()  # by somebody else
    world.now += timedelta(seconds=10)
    await world.job.reconcile()
    assert world.kafka.quotas == {user: {"producer_byte_rate": 110_000.0}}
    await paced(world, recordsPerSecond=5)
    assert user not in world.kafka.quotas
    await paced(world, bytesPerSecond=2048)
    assert world.kafka.quotas == {user: {"producer_byte_rate": 2252.0}}
    world.now += timedelta(minutes=31)  # another user name follows, and the previous one goes
    await world.job.reconcile()
    world.now += timedelta(minutes=16)
    await world.job.reconcile()
    assert user not in world.kafka.quotas
    (after,) = world.traces.scram
    assert world.kafka.quotas[after] == {"producer_byte_rate": 2252.0}
    world.delete(JOB)
    await world.job.reconcile()
    assert not any(world.kafka.quotas.values())
    assert not world.traces.scram


@pytest.mark.parametrize(
    ("more", "low", "high"),
    [
        ({}, 22_000, 11_000_000),
        ({"target": {"topic": "again", "partitioning": "Explicit", "partition": 0}}, 22_000, 11_000_000),
        ({"target": {"topic": "again", "partitioning": "ByKey"}}, 3 * 209_715, 11_000_000),
        ({"validation": {"onInvalid": "DeadLetter", "deadLetterTopic": "bad"}}, 3 * 209_715, 11_000_000),
        (REDRIVE, 3 * 209_715, 11_000_000),
    ],
)
def test_what_goes_out_together_gets_through_kafkas_quota_well_within_a_transaction(
    more: dict[str, Any], low: int, high: int
) -> None:
    body = {"clusterRef": {"name": "demo"}, "source": {"topic": "orders"}, "target": {"topic": "again"}}
    for limit, expected in ((20_000, low), (10_000_000, high)):
        paced = body | {"parallelism": 3, "pace": {"bytesPerSecond": limit}} | more
        assert worker_quota(ReplayJobSpec.model_validate(paced)) == expected
    assert WorkerLimits().transaction_timeout_ms / 2 > MOST_TOGETHER / 209_715 * 1000
    assert worker_quota(ReplayJobSpec.model_validate(body | more)) is None


async def test_a_changed_pace_is_in_the_audit_with_who_changed_it_before_workers_have_it(world: World) -> None:
    world.job.apply(pace={"recordsPerSecond": 100})
    await world.job.reconcile(2)
    assert world.traces.audit[0]["pace"] == {"recordsPerSecond": 100}
    slow = pace_digest(Pace(records_per_second=5))
    world.job.record(steered_by=[{"act": slow, "user": "ann", "at": "2026-11-24T12:00:00Z"}])
    world.traces.refuse_audit("TOPIC_AUTHORIZATION_FAILED")
    with pytest.raises(AssertionError):
        await paced(world, recordsPerSecond=5)
    assert "100" in world.job.pace_of_workers()
    world.traces.refuse_audit(None)
    await world.job.reconcile()
    assert "100" not in world.job.pace_of_workers()
    world.restart()
    await world.job.reconcile()
    assert world.traces.facts == ["Planned", "Started", "PaceChanged"]
    told = world.traces.audit[-1]
    assert (told["by"], told["pace"], told["message"]) == ("ann", {"recordsPerSecond": 5}, "at most 5 records/s")


async def test_a_pace_that_was_changed_while_no_operator_ran_is_in_the_audit_though_nobody_knows_by_whom(
    world: World,
) -> None:
    world.job.apply(pace={"recordsPerSecond": 100})
    await world.job.reconcile(2)
    world.restart()
    await paced(world, recordsPerSecond=5)
    assert world.traces.facts == ["Planned", "Started", "PaceChanged"]
    assert "by" not in world.traces.audit[-1]


async def test_a_pace_that_was_changed_before_it_began_is_in_the_audit(world: World) -> None:
    world.job.apply(pace={"recordsPerSecond": 100})
    await world.job.reconcile()
    world.job.record(steered_by=[{"act": pace_digest(Pace(records_per_second=5)), "user": "ann", "at": "noon"}])
    await paced(world, recordsPerSecond=5)
    assert world.traces.facts == ["Planned", "Started", "PaceChanged"]


async def test_where_quotas_are_not_ours_to_set_it_runs_and_that_is_said(world: World) -> None:
    deny_operator(world, "AlterConfigs")
    deny_operator(world, "DescribeConfigs")
    world.job.apply(pace={"bytesPerSecond": 100_000})
    await world.job.reconcile(2)
    assert codes_of(world.job.status) == [WarningCode.QUOTA_NOT_SET]
    assert world.job.workers()
    world.delete(JOB)
    await world.job.reconcile()
    assert (world.traces.scram, world.job.finalizers) == ({}, [])


async def test_without_a_limit_nobody_is_told_of_quotas(world: World) -> None:
    deny_operator(world, "AlterConfigs")
    deny_operator(world, "DescribeConfigs")
    world.job.apply()
    await world.job.reconcile(2)
    assert not world.job.status["plan"].get("warnings")
