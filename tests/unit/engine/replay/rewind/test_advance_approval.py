"""A Rewind that is approved while its consumers still run."""

import json
from datetime import timedelta
from functools import partial
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.lifetime import Lifetime
from sluice.api.objects import Key
from sluice.engine.replay.rewind import steps
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal import ledger
from sluice.plan.times import format_time
from sluice.plan.warnings.warning_codes import WarningCode
from tests.unit.engine.replay.replays import JOB, put_cluster, put_object, write_records
from tests.unit.engine.replay.rewind import approvals
from tests.unit.engine.replay.rewind.approvals import approve, get_plan

BOTH_WAYS = ["RecordsSkipped"]
"""An approval limits the skip of a Rewind, so these Rewinds may skip."""
request = partial(approvals.request, accept=BOTH_WAYS)


@pytest.fixture
def world(world: World) -> World:
    """The group runs, and is 20 offsets before the usual target in partition 1."""
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.join()
    world.rewind.commit(60, 20, 40)
    return world


async def get_approved(world: World, to: dict[str, Any] | None = None, **rewind: Any) -> str:
    """A Rewind that is approved and waits for the consumers to stop; returns its plan's hash."""
    plan = await request(world, to, **rewind)
    approve(world)
    await world.job.reconcile_until("Pending")
    return str(plan["hash"])


async def test_the_consumers_stop_only_after_the_approval_and_the_audit_has_the_real_moves(world: World) -> None:
    plan = await request(world)
    assert (plan["inAdvance"], plan["skipped"]) == (True, 20)
    assert [(one["from"], one["target"]) for one in plan["positions"]] == [(60, 40), (20, 40), (40, 40)]
    world.rewind.commit(70, 25, 50)
    world.now += timedelta(hours=3)
    await world.job.reconcile(2)
    assert get_plan(world) == plan, "the approver's plan doesn't change while the group reads on"

    approve(world)
    await world.job.reconcile_until("Pending")
    assert "until 2026-11-24T03:10:00Z" in world.job.message()
    assert "is approved, so stop the consumers now" in world.job.message()
    world.rewind.commit(80, 30, 55)
    world.rewind.leave()
    await world.job.reconcile_until("Completed")

    assert world.rewind.list_offsets() == [40, 40, 40]
    assert (get_plan(world)["hash"], get_plan(world)["skipped"]) == (plan["hash"], 10)
    facts = [record["fact"] for record in world.traces.audit]
    assert facts == ["Planned", "Approved", "Planned", "Started", "Completed"]
    assert world.traces.audit[0]["targets"][1] == ["orders", 1, 40, 20]
    assert world.traces.audit[2]["positions"][0] == ["orders", 0, 80, 40]
    world.job.annotate(undo="a")
    await world.job.reconcile_until("Undone")
    assert world.rewind.list_offsets() == [80, 30, 55]


async def test_consumers_that_stop_before_the_approval_leave_the_plan_as_it_is(world: World) -> None:
    plan = await request(world)
    world.rewind.commit(70)
    world.rewind.leave()
    await world.job.reconcile(3)
    assert (world.job.phase, get_plan(world), world.rewind.moves) == ("AwaitingApproval", plan, 0)
    approve(world)
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]


@pytest.mark.parametrize("offsets", [(None, 19), (39,)], ids=["more in one partition", "the same total elsewhere"])
@pytest.mark.parametrize("stops", [False, True])
async def test_a_skip_that_the_approver_did_not_see_needs_another_approval(
    world: World, offsets: tuple[int | None, ...], stops: bool
) -> None:
    approved = await get_approved(world)
    world.rewind.commit(None, 30)
    world.rewind.commit(*offsets)
    if stops:
        world.rewind.leave()
    world.now += timedelta(minutes=1)
    await world.job.reconcile(4)
    assert (world.job.phase, world.rewind.moves) == ("AwaitingApproval", 0)
    assert get_plan(world)["hash"] != approved
    assert WarningCode.PLAN_REPLACED in get_plan(world)["warningCodes"]


async def test_with_only_back_the_approval_covers_a_target_that_the_group_passes_later(world: World) -> None:
    await get_approved(world, onlyBack=True)
    assert get_plan(world)["positions"][1] == {"topic": "orders", "partition": 1, "from": 20, "to": 20, "target": 40}
    world.rewind.commit(10, 50)
    world.rewind.leave()
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [10, 40, 40]


async def test_a_partition_that_is_added_is_noticed_while_the_consumers_still_run(world: World) -> None:
    await get_approved(world)
    world.kafka.add_partitions("orders", 4)
    world.rewind.commit(None, None, None, 0)
    world.now += timedelta(minutes=1)
    await world.job.reconcile()
    assert (world.job.phase, len(get_plan(world)["positions"])) == ("AwaitingApproval", 4)


async def test_a_target_that_retention_deletes_becomes_the_first_record_with_a_warning(world: World) -> None:
    await get_approved(world)
    world.kafka.delete_records("orders", 0, 45)
    world.rewind.leave()
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [45, 40, 40]
    assert WarningCode.START_DELETED in get_plan(world)["warningCodes"]


async def test_a_target_at_the_end_does_not_follow_new_records(world: World) -> None:
    await get_approved(world, {"offset": 5000})
    write_records(world, 7, topic="orders")
    world.rewind.commit(70)
    world.rewind.leave()
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [100, 100, 100]
    assert WarningCode.APPROVED_TARGET_KEPT in get_plan(world)["warningCodes"]


async def test_the_rewind_is_refused_when_its_approval_ends(world: World) -> None:
    await get_approved(world)
    world.now += timedelta(seconds=600)
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.moves) == ("Refused", 0)
    assert "ended at 2026-11-24T00:10:00Z" in world.job.message()


@pytest.mark.parametrize("delay", ["outage before the approval is seen", "outage", "suspension"])
async def test_no_delay_extends_an_approval(world: World, delay: str) -> None:
    plan = await request(world)
    approve(world)
    if delay != "outage before the approval is seen":
        await world.job.reconcile_until("Pending")
    if delay == "suspension":
        world.job.annotate(suspend="a")
        await world.job.reconcile_until("Suspended")
        world.job.annotate(resume="b")
    world.now += timedelta(seconds=601)
    world.rewind.leave()
    world.restart()
    await world.job.reconcile(5)
    assert (world.job.phase, world.rewind.moves) == ("AwaitingApproval", 0)
    assert get_plan(world)["hash"] != plan["hash"]


async def test_after_an_approval_has_ended_the_same_targets_can_be_approved_again(world: World) -> None:
    ended = await get_approved(world)
    world.now += timedelta(seconds=601)
    world.rewind.leave()
    await world.job.reconcile_until("AwaitingApproval")
    world.rewind.join()
    await world.job.reconcile(3)
    assert (world.job.phase, get_plan(world).get("inAdvance")) == ("AwaitingApproval", True)
    assert get_plan(world)["hash"] != ended
    approve(world)
    await world.job.reconcile_until("Pending")
    world.rewind.leave()
    await world.job.reconcile_until("Completed")


async def test_the_hash_that_an_approver_has_read_does_not_fit_a_replacement_that_waits_longer(world: World) -> None:
    read = await request(world)
    world.now += timedelta(minutes=1)
    world.rewind.apply({"offset": 40}, uid="2", accept=BOTH_WAYS, wait=604_800)
    await world.job.reconcile_until("AwaitingApproval")
    assert get_plan(world)["positions"] == read["positions"]
    assert get_plan(world)["hash"] != read["hash"]


@pytest.mark.parametrize("survived", range(12))
async def test_each_step_may_be_an_operators_last(world: World, monkeypatch: pytest.MonkeyPatch, survived: int) -> None:
    await request(world)
    approve(world)
    lifetime = Lifetime(monkeypatch)
    lifetime.counts(ledger.Ledger, "put")
    lifetime.counts(steps, "move_positions", "remove_rewind_mark")
    lifetime.counts(world.context.kube, "patch")
    lifetime.left = survived
    for turn in range(7):
        if turn == 2:
            world.rewind.commit(70, 30)
            world.rewind.leave()
        if not isinstance(await world.job.try_reconcile(), Outcome):
            lifetime.left = None
            world.restart()
            world.deliver(JOB)
    lifetime.left = None
    await world.job.reconcile_until("Completed")
    assert (world.rewind.list_offsets(), world.rewind.moves) == ([40, 40, 40], 1)


@pytest.mark.parametrize(("minutes", "phase"), [(25, "Completed"), (26, "Refused")])
async def test_removing_the_policy_releases_no_old_request(world: World, minutes: int, phase: str) -> None:
    await request(world)
    world.now += timedelta(minutes=minutes)
    world.rewind.leave()
    put_cluster(world, {}, replayPolicy={"approvals": 0})
    await world.job.reconcile_until(phase)
    assert world.rewind.moves == (phase == "Completed")


async def test_a_break_glass_is_limited_like_an_approval(world: World) -> None:
    plan = await request(world)
    glass = {"user": "dee", "reason": "incident", "at": format_time(world.now), "planHash": plan["hash"]}
    world.job.record(glass_broken_by=glass)
    await world.job.reconcile_until("Pending")
    world.rewind.commit(None, 10)
    world.rewind.leave()
    await world.job.reconcile_until("AwaitingApproval")
    assert world.rewind.moves == 0


async def test_a_break_glass_from_before_the_plan_applies_to_the_plan_after_the_stop(world: World) -> None:
    world.rewind.apply(wait=600)
    world.job.record(glass_broken_by={"user": "dee", "reason": "incident", "at": format_time(world.now)})
    await world.job.reconcile(2)
    assert (world.job.phase, world.job.status.get("rewind")) == ("Pending", None)
    world.rewind.commit(None, 10)
    world.rewind.leave()
    await world.job.reconcile_until("Completed")


async def test_an_object_that_is_applied_again_shows_a_new_plan(world: World) -> None:
    await get_approved(world)
    world.rewind.commit(None, 35)
    world.rewind.apply(uid="2", wait=600, accept=BOTH_WAYS)
    await world.job.reconcile_until("AwaitingApproval")
    assert get_plan(world)["skipped"] == 5


async def test_an_approved_plan_in_the_format_of_0_4_0_outlasts_a_member_that_commits_nothing(world: World) -> None:
    world.rewind.leave()
    plan = await request(world)
    (entry,) = (json.loads(text) for key, text in world.traces.texts.items() if key.startswith("planned:"))
    assert ("targets" in entry["rewind"], "inAdvance" in plan) == (False, False)
    approve(world)
    world.rewind.join()
    world.restart()
    await world.job.reconcile(2)
    assert (world.job.phase, get_plan(world)["hash"]) == ("Pending", plan["hash"])
    world.rewind.leave()
    await world.job.reconcile_until("Completed")


async def test_a_rewind_that_was_already_waiting_for_its_consumers_gets_a_plan_to_approve(world: World) -> None:
    """Release 0.4.0 leaves the same status, whatever the policy is."""
    put_cluster(world, {}, replayPolicy={"approvals": 0})
    world.rewind.apply(wait=600)
    await world.job.reconcile_until("Pending")
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.restart()
    await world.job.reconcile()
    assert (world.job.phase, get_plan(world)["inAdvance"]) == ("AwaitingApproval", True)


@pytest.mark.parametrize("to", [{"shift": -5}, {"at": "Latest"}, {"at": "Earliest"}])
async def test_other_targets_say_before_the_stop_that_an_approval_follows_it(world: World, to: dict[str, Any]) -> None:
    world.rewind.apply(to, wait=600)
    await world.job.reconcile(2)
    assert world.job.phase == "Pending"
    assert "will need 1 approval after the consumers have stopped" in world.job.message()


@pytest.mark.parametrize(
    ("to", "code"),
    [({"offset": 40}, WarningCode.APPROVAL_BEFORE_STOP), ({"shift": 1}, WarningCode.APPROVAL_AFTER_STOP)],
)
async def test_a_dry_run_says_when_the_approval_is_due(world: World, to: dict[str, Any], code: WarningCode) -> None:
    world.rewind.apply(to, wait=600, dryRun=True)
    await world.job.reconcile_until("Planned")
    assert code in get_plan(world)["warningCodes"]


async def test_a_dry_run_for_a_stopped_group_announces_the_approval_too(world: World) -> None:
    world.rewind.leave()
    world.rewind.apply({"offset": 40}, dryRun=True)
    await world.job.reconcile_until("Planned")
    assert WarningCode.APPROVAL_NEEDED in get_plan(world)["warningCodes"]


async def test_a_rewind_that_does_not_wait_is_refused_without_asking_anybody(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.did) == ("Refused", [])


async def test_a_poison_record_is_skipped_once_and_the_other_partitions_are_left_alone(world: World) -> None:
    await get_approved(
        world, {"offset": 21}, topics=[{"topic": "orders", "partitions": [1]}], accept=None, onlyForward=True
    )
    world.rewind.commit(15, None, 90)
    world.rewind.leave()
    await world.job.reconcile_until("Completed")
    assert (world.rewind.list_offsets(), get_plan(world)["skipped"]) == ([15, 21, 90], 1)
    rewind = world.get(JOB)["spec"]["rewind"]
    world.job.apply(uid="2", mode="Rewind", rewind=rewind, runId="twice")
    await world.job.reconcile_until("Completed")
    assert (world.rewind.list_offsets(), world.rewind.moves) == ([15, 21, 90], 1)


async def test_a_mistyped_group_gets_a_suggestion(world: World) -> None:
    spec = {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}, "topics": ["orders"]}
    put_object(world, Key("ConsumerGroup", "ns", "billing"), spec)
    put_object(world, Key("ConsumerGroup", "elsewhere", "bilding"), spec)
    world.job.apply(mode="Rewind", rewind={"group": "biling", "to": {"offset": 1}})
    await world.job.reconcile_until("Refused")
    assert "Did you mean group billing?" in world.job.message()
