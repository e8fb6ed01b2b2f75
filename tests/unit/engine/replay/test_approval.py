"""A replay that needs approval: nothing is made for it before, everything about it is in the audit first."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.journal.ledger import LedgerState
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.replay.planning.frozen_plan import warn_of_changed_schemas
from sluice.plan.replay.suspend_resume_cancel import ControlAct, token_digest
from sluice.schema.schema import Schema
from sluice.worker.selection.record_rules import ValueRule
from tests.support.plan_warnings import warnings_of
from tests.unit.engine.replay.replays import JOB, make_replay_world, put_cluster, put_topic, write_records
from tests.unit.engine.replay.rewind.rewinds import add_rewind

AT = "2026-11-24T12:00:00Z"


@pytest.fixture
def world(world: World) -> World:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    return world


def approve(world: World, *users: str, plan: str | None = None) -> None:
    named = plan or world.job.status["plan"]["hash"]
    world.job.record(approved_by=[{"user": user, "planHash": named, "at": AT} for user in users])


async def waiting(world: World) -> str:
    """A replay by ann that waits; its sentence."""
    world.job.apply()
    world.job.record(requested_by="ann")
    await world.job.reconcile(3)
    assert world.job.phase == "AwaitingApproval"
    return message(world)


def message(world: World) -> str:
    found: str = next(c["message"] for c in world.job.status["conditions"] if c["type"] == "Ready")
    return found


async def events(world: World) -> dict[str, str]:
    """Type of each Event by its reason, in order."""
    await world.context.events.flush()
    return {one.body["reason"]: one.body["type"] for one in world.writes if one.key.kind == "Event"}


def made(world: World) -> list[Any]:
    """What a replay has that may move something."""
    return world.job.list_keys("Job", "Secret", "ConfigMap")


# -- waiting -----------------------------------------------------------------------------------------------------------


async def test_until_it_is_approved_there_is_a_plan_and_nothing_else(world: World) -> None:
    said = await waiting(world)
    plan = world.job.status["plan"]["hash"]
    assert f"plan {plan} needs 1 approval from someone other than ann, and has none" in said
    assert "kubectl sluice replay approve job" in said
    assert (made(world), world.traces.did, world.traces.positions) == ([], ["entered planned"], {})
    assert world.traces.facts == ["Planned"]
    assert {c["type"]: c["status"] for c in world.job.status["conditions"]} == {
        "Ready": "False",
        "Reconciling": "True",
        "Planned": "True",
    }
    writes = len(world.writes)
    await world.job.reconcile(2)
    assert len(world.writes) == writes


@pytest.mark.parametrize("user", ["ann", ""])
async def test_the_one_who_asked_counts_for_nothing(world: World, user: str) -> None:
    await waiting(world)
    world.job.record(requested_by=user)
    approve(world, "ann")
    await world.job.reconcile(2)
    assert (world.job.phase, made(world)) == ("AwaitingApproval", [])


async def test_approved_it_runs_and_the_status_keeps_by_whom(world: World) -> None:
    await waiting(world)
    plan = world.job.status["plan"]
    approve(world, "bob")
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["plan"]) == ("Running", plan)
    assert world.job.status["approval"] == {
        "planHash": plan["hash"],
        "needed": 1,
        "approvers": [{"user": "bob", "at": AT}],
    }
    assert world.traces.facts == ["Planned", "Approved", "Started"]


async def test_an_approval_of_another_plan_is_none(world: World) -> None:
    await waiting(world)
    approve(world, "bob", plan="0000000000")
    await world.job.reconcile()
    assert world.job.phase == "AwaitingApproval"


async def test_the_topics_policy_counts_where_it_is_stricter(world: World) -> None:
    put_topic(world, replayPolicy={"approvals": 2})
    assert "needs 2 approvals" in await waiting(world)
    approve(world, "bob")
    await world.job.reconcile()
    assert "has 1 (bob)" in message(world)
    approve(world, "bob", "cem")
    await world.job.reconcile()
    assert world.job.phase == "Running"


async def test_history_leaves_a_guarded_topic_only_with_the_approvals_that_it_asks_for(world: World) -> None:
    put_cluster(world, {})
    put_topic(world, topicName="source", replayPolicy={"approvals": 1})
    assert "needs 1 approval from someone other than ann" in await waiting(world)
    approve(world, "bob")
    await world.job.reconcile()
    assert world.job.phase == "Running"


def fill_and_compact_target(world: World) -> None:
    write_records(world, 1, topic="target")
    world.kafka.set_config("target", {"cleanup.policy": "compact"})


@pytest.mark.parametrize(
    ("use", "why"),
    [
        (fill_and_compact_target, "topic target is compacted"),
        (
            lambda world: world.kafka.produce("target", 0, "v", transaction=world.kafka.begin()),
            "topic target is being written to",
        ),
    ],
)
async def test_a_target_that_has_come_into_use_since_the_plan_was_made_is_left_alone(
    world: World, use: Any, why: str
) -> None:
    await waiting(world)
    world.now += timedelta(days=3)
    use(world)
    approve(world, "bob")
    await world.job.reconcile()
    assert (world.job.phase, made(world), world.traces.positions) == ("Refused", [], {})
    assert f"the replay was planned at 2026-11-24T00:00:00Z, but can no longer run: {why}" in message(world)


async def test_by_a_schema_that_changed_since_it_is_another_plan_of_the_same_range_and_needs_approval(
    world: World,
) -> None:
    put_topic(world, schema={"format": "JSONSchema", "definition": '{"type": "object"}'})
    world.job.apply(validation={})
    await world.job.reconcile(2)
    before = world.job.status["plan"]
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    write_records(world, 800)
    world.now += timedelta(days=3)
    approve(world, "bob", "cem")
    await world.job.reconcile(2)
    plan = world.job.status["plan"]
    assert (world.job.phase, made(world)) == ("AwaitingApproval", [])
    assert plan["partitions"] == before["partitions"]
    assert (plan["hash"] != before["hash"], plan["schemaHash"] != before["schemaHash"]) == (True, True)
    assert warn_of_changed_schemas(before["hash"]) in warnings_of(plan)
    approve(world, "bob", "cem")
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["approval"]["planHash"]) == ("Running", plan["hash"])
    assert world.job.plan_of_workers().rules.values == ValueRule(Schema(format="JSONSchema", definition="{}"), "Fail")
    assert world.traces.facts == ["Planned", "Approved", "Approved", "Planned", "Approved", "Approved", "Started"]


async def test_a_glass_that_was_broken_for_the_plan_before_doesnt_let_another_one_begin(world: World) -> None:
    put_topic(world, schema={"format": "JSONSchema", "definition": '{"type": "object"}'})
    world.job.apply(validation={})
    await world.job.reconcile(2)
    before = world.job.status["plan"]["hash"]
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    world.now += timedelta(days=3)
    world.job.record(glass_broken_by={"user": "dee", "reason": "the shop is down", "at": AT, "planHash": before})
    await world.job.reconcile(2)
    assert (world.job.phase, made(world)) == ("AwaitingApproval", [])
    assert "The break-glass override by dee applied only to an earlier plan" in message(world)
    again = {"user": "dee", "reason": "still down", "at": AT, "planHash": world.job.status["plan"]["hash"]}
    world.job.record(glass_broken_by=again)
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["approval"]["brokenGlass"]["reason"]) == ("Running", "still down")
    assert world.traces.facts == ["Planned", "GlassBroken", "Planned", "GlassBroken", "Started"]


async def test_a_policy_that_is_lifted_lets_it_begin(world: World) -> None:
    await waiting(world)
    put_cluster(world, {})
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert "approval" not in world.job.status


async def test_what_has_begun_is_stopped_neither_by_policies_nor_by_annotations_that_vanish(world: World) -> None:
    await waiting(world)
    approve(world, "bob")
    await world.job.reconcile()
    put_cluster(world, {}, replayPolicy={"approvals": 2})
    world.merge(JOB, {"metadata": {"annotations": None}})
    world.restart()
    world.traces.at(50, 50, 50)
    world.now += timedelta(seconds=3)
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["progress"]["records"]) == ("Running", 150)


async def test_a_dry_run_needs_nobody_and_leaves_no_trace(world: World) -> None:
    world.job.apply(dryRun=True)
    await world.job.reconcile(3)
    assert (world.job.phase, world.traces.facts) == ("Planned", [])


async def test_a_broken_glass_lets_it_begin_and_nobody_misses_it(world: World) -> None:
    await waiting(world)
    world.job.record(glass_broken_by={"user": "ann", "reason": "the shop is down", "at": AT})
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert world.job.status["approval"]["brokenGlass"] == {"user": "ann", "reason": "the shop is down", "at": AT}
    loud = "with 0 of 1 required approval, because ann used the break-glass override: the shop is down"
    assert loud in message(world)
    assert world.traces.facts == ["Planned", "GlassBroken", "Started"]
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    assert (world.job.phase, loud in message(world)) == ("Completed", True)


@pytest.mark.parametrize(("lets_it", "loud"), [("Approved", "Normal"), ("GlassBroken", "Warning")])
async def test_each_step_is_an_event_and_a_broken_glass_a_warning(world: World, lets_it: str, loud: str) -> None:
    await waiting(world)
    if lets_it == "Approved":
        approve(world, "bob")
    else:
        world.job.record(glass_broken_by={"user": "ann", "reason": "the shop is down", "at": AT})
    await world.job.reconcile()
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    told = await events(world)
    assert list(told) == ["Planned", "AwaitingApproval", lets_it, "Running", "Completed"]
    assert told[lets_it] == loud
    counted = world.context.metrics.registry.get_sample_value("sluice_replay_glass_broken_total", JOB._asdict())
    assert counted == (1 if lets_it == "GlassBroken" else None)


@pytest.mark.parametrize(("act", "phase"), [("suspend", "Suspended"), ("cancel", "Cancelled")])
async def test_while_it_waits_it_can_be_suspended_and_cancelled(world: World, act: str, phase: str) -> None:
    await waiting(world)
    world.job.annotate(**{act: "one"})
    await world.job.reconcile(2)
    assert (world.job.phase, made(world)) == (phase, [])
    world.job.annotate(resume="2026-11-24T12:00:00Z")
    await world.job.reconcile(2)
    assert world.job.phase == ("AwaitingApproval" if act == "suspend" else "Cancelled")


async def test_deleted_before_it_began_and_applied_again_it_waits_with_a_range_of_its_own(world: World) -> None:
    await waiting(world)
    before = world.job.status["plan"]
    approve(world, "bob")
    world.delete(JOB)
    await world.job.reconcile()
    assert world.traces.facts == ["Planned", "Deleted"]
    world.restart()
    world.now += timedelta(days=4)
    world.job.apply(uid="2")
    world.job.record(requested_by="ann")
    await world.job.reconcile(3)
    assert (world.job.phase, made(world)) == ("AwaitingApproval", [])
    assert world.job.status["plan"]["plannedAt"] > before["plannedAt"], "`to: Latest` is as of now"


# -- the audit ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("code", "error"),
    [("NOT_ENOUGH_REPLICAS", KafkaUnreachableError), ("TOPIC_AUTHORIZATION_FAILED", KafkaRefusedError)],
)
async def test_what_cannot_be_audited_does_not_begin(world: World, code: str, error: Any) -> None:
    await waiting(world)
    approve(world, "bob")
    world.traces.refuse_audit(code)
    found = await world.job.expect_error()
    assert error is type(found)
    assert (made(world), world.traces.positions, LedgerState.STARTED in world.traces.ledger) == ([], {}, False)
    world.traces.refuse_audit(None)
    await world.job.reconcile()
    assert world.job.phase == "Running"


async def test_an_end_is_told_only_once_it_is_audited(world: World) -> None:
    await waiting(world)
    approve(world, "bob")
    await world.job.reconcile()
    world.traces.at(100, 100, 100)
    world.traces.refuse_audit("NOT_ENOUGH_REPLICAS")
    await world.job.expect_error()
    assert world.job.phase == "Running"
    world.traces.refuse_audit(None)
    world.restart()
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    assert world.traces.facts == ["Planned", "Approved", "Started", "Completed"]
    done = world.traces.audit[-1]
    assert (done["records"], done["bytes"], done["job"]) == (300, 3000, "ns/job")


async def test_acts_are_audited_by_their_tokens_and_operators_that_repeat_it_make_no_second_fact(world: World) -> None:
    await waiting(world)
    approve(world, "bob")
    await world.job.reconcile()
    for act, token in (("suspend", "one"), ("resume", "2026-12-24T12:00:00Z"), ("suspend", "two"), ("cancel", "three")):
        world.job.annotate(**{act: token})
        world.restart()
        await world.job.reconcile(2)
    assert world.traces.facts == [
        "Planned",
        "Approved",
        "Started",
        "Suspend",
        "Resume",
        "Suspend",
        "Cancel",
        "Cancelled",
    ]
    assert len(world.traces.audit) > len(world.traces.facts)


async def test_who_cancels_is_in_the_audit(world: World) -> None:
    await waiting(world)
    world.job.record(
        cancel="now", steered_by=[{"act": token_digest(ControlAct.CANCEL, "now"), "user": "eve", "at": AT}]
    )
    await world.job.reconcile(2)
    told = {record["fact"]: record for record in world.traces.audit}
    assert (told["Cancel"]["by"], told["Cancel"]["askedAt"]) == ("eve", AT)


# -- Rewinds -----------------------------------------------------------------------------------------------------------


async def test_a_rewind_waits_for_approval_and_all_of_it_is_audited(monkeypatch: pytest.MonkeyPatch) -> None:
    world = add_rewind(make_replay_world(monkeypatch))
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.apply()
    world.job.record(requested_by="ann")
    await world.job.reconcile_until("AwaitingApproval")
    await world.job.reconcile(2)
    planned = world.job.status["rewind"]["hash"]
    assert f"plan {planned} needs 1 approval from someone other than ann" in world.job.message()
    assert (world.rewind.list_offsets(), world.rewind.did) == ([100, 100, 100], ["planned"])
    world.job.record(approved_by=[{"user": "bob", "planHash": planned, "at": AT}])
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]
    assert world.job.status["approval"]["approvers"] == [{"user": "bob", "at": AT}]
    world.job.annotate(undo="now")
    await world.job.reconcile_until("Undone")
    assert world.rewind.list_offsets() == [100, 100, 100]
    facts = [(record["fact"], record["planHash"] == planned) for record in world.traces.audit]
    assert facts == [
        ("Planned", True),
        ("Approved", True),
        ("Started", True),
        ("Completed", True),
        ("Undo", False),
        ("Planned", False),
        ("Started", False),
        ("Undone", True),
    ]


async def test_the_policy_of_a_topic_holds_for_rewinds_in_it(monkeypatch: pytest.MonkeyPatch) -> None:
    world = add_rewind(make_replay_world(monkeypatch))
    put_topic(world, topicName="orders", replayPolicy={"approvals": 2})
    world.rewind.apply()
    await world.job.reconcile_until("AwaitingApproval")
    assert world.rewind.list_offsets() == [100, 100, 100]


async def test_a_plan_that_has_changed_needs_another_approval(monkeypatch: pytest.MonkeyPatch) -> None:
    world = add_rewind(make_replay_world(monkeypatch))
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.apply()
    world.job.record(requested_by="ann")
    await world.job.reconcile_until("AwaitingApproval")
    world.job.record(approved_by=[{"user": "bob", "planHash": world.job.status["rewind"]["hash"], "at": AT}])
    world.rewind.commit(90)  # consumers were there meanwhile
    world.now += timedelta(minutes=5)
    await world.job.reconcile_until("AwaitingApproval")
    assert world.rewind.moves == 0


async def test_a_rewind_that_cannot_be_audited_moves_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    world = add_rewind(make_replay_world(monkeypatch))
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    world.traces.refuse_audit("TOPIC_AUTHORIZATION_FAILED")
    with pytest.raises(AssertionError, match="can't write to the audit log"):
        await world.job.reconcile(3)
    assert world.rewind.list_offsets() == [100, 100, 100]
