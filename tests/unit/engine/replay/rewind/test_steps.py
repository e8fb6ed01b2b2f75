"""The plan that a Rewind carries out is the one that it has stored, reported and had approved."""

import json
from datetime import timedelta
from itertools import count

import pytest

from harness.simulated_engine.world import CLUSTER, once_at
from sluice.api.objects import Key
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.times import format_time
from sluice.plan.warnings.warning_codes import WarningCode
from tests.unit.engine.replay.replays import JOB, add_source, put_cluster, put_object, put_topic
from tests.unit.engine.replay.rewind.approvals import approve, get_plan, request
from tests.unit.engine.replay.rewind.rewinds import GROUP, place

BEFORE_ALL_RECORDS = {"time": "2026-01-01T00:00:00Z"}


def put_group(world, *topics, namespace="ns", name=GROUP):
    key = Key("ConsumerGroup", namespace, name)
    put_object(world, key, {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}, "topics": topics})
    return key


def read_stored(world, kind):
    (text,) = (text for key, text in world.traces.texts.items() if key.startswith(f"{kind}:"))
    return json.loads(text)


def require_approval(world):
    put_topic(world, topicName="orders", replayPolicy={"approvals": 1})


def before_second_look(world, act):
    """Act when a Rewind to a time reads the group again in order to make its plan."""
    looks = count(1)
    world.kafka.before_request = lambda call: call.api == "DescribeGroups" and next(looks) == 2 and act()


# -- the commit --------------------------------------------------------------------------------------------------------


async def test_a_commit_that_kafka_rejects_is_an_error_and_is_made_later(world):
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    world.kafka.refuses["OffsetCommit"] = "GROUP_AUTHORIZATION_FAILED"
    assert isinstance(await world.job.expect_error(), KafkaRefusedError)
    assert world.rewind.did == ["planned", "snapshot"]
    del world.kafka.refuses["OffsetCommit"]
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]


async def test_a_member_that_joins_just_before_the_commit_is_no_error(world):
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    once_at(world.kafka, "before_request", "OffsetCommit", world.rewind.join)
    assert (await world.job.reconcile(), world.rewind.did) == (Outcome(requeue_after=2), ["planned", "snapshot"])


async def test_nothing_moves_in_a_cluster_that_has_become_read_only(world):
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    put_cluster(world, {"readOnly": True})
    world.asked.clear()
    await world.job.expect_error()
    assert (world.rewind.did, world.asked["OffsetFetch"]) == (["planned"], 0)


async def test_the_snapshot_has_all_offsets_of_the_group_in_topics_that_exist(world):
    world.kafka.create_topic("unknown", 1)
    world.kafka.commit(GROUP, {("source", 0): 40, ("unknown", 0): 0})
    world.kafka.hidden_topics.add("unknown")
    put_group(world, "orders", "target")
    await world.rewind.complete()
    text = json.dumps(read_stored(world, "snapshot"))
    assert [name in text for name in ("orders", "source", "target", "unknown")] == [True, True, False, False]


async def test_a_stored_plan_is_reported_before_a_new_object_carries_it_out(world):
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    world.rewind.apply(uid="2")
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.moves) == ("Planned", 0)
    await world.job.reconcile_until("Completed")


async def test_an_outdated_plan_is_replaced_in_the_ledger_before_anything_moves(world):
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    world.kafka.delete_records("orders", 0, 45)
    await world.job.reconcile_until("Completed")
    assert (world.rewind.did[:3], world.rewind.list_offsets()) == (["planned", "planned", "snapshot"], [45, 40, 40])


async def test_a_topic_that_is_deleted_while_the_plan_is_made_refuses_the_rewind(world):
    world.rewind.apply(BEFORE_ALL_RECORDS)
    before_second_look(world, lambda: world.kafka.delete_topic("orders"))
    await world.job.reconcile()
    assert (world.job.phase, GROUP in world.job.message(), world.rewind.did) == ("Refused", True, [])


async def test_a_snapshot_that_gives_the_group_an_offset_needs_the_confirmation_of_repeats(world):
    await world.rewind.complete()
    snapshot = get_plan(world)["snapshot"]
    world.kafka.delete_offset(world.kafka.groups[GROUP], place(0), "expiry")
    put_topic(world, topicName="orders", delivery="AtMostOnce")
    world.rewind.apply({"snapshot": snapshot}, uid="2")
    await world.job.reconcile_until("Refused")
    assert "allowRepeatsIn" in world.job.message()


async def test_a_cancellation_keeps_the_plan_in_the_ledger(world):
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    world.job.annotate(cancel="a")
    await world.job.reconcile_until("Cancelled")
    assert read_stored(world, "cancelled")["rewind"] == read_stored(world, "planned")["rewind"]


async def test_a_dry_run_shows_its_plan_although_the_ledger_has_lost_an_earlier_run(world):
    await world.rewind.complete()
    world.traces.texts.clear()
    world.rewind.apply(uid="2", dryRun=True)
    await world.job.reconcile_until("Planned")


@pytest.mark.parametrize(
    ("is_dry", "phase", "did"), [(True, "Planned", []), (False, "Completed", ["planned", "completed"])]
)
async def test_a_needless_skip_neither_waits_nor_commits(world, is_dry, phase, did):
    require_approval(world)
    world.rewind.join()
    world.job.apply(mode="Rewind", rewind={"group": GROUP, "to": {"offset": 40}, "onlyForward": True}, dryRun=is_dry)
    await world.job.reconcile(3)
    assert (world.job.phase, world.rewind.did) == (phase, did)


async def test_a_group_is_free_as_soon_as_its_consumer_group_in_another_namespace_is_being_deleted(world):
    key = put_group(world, "orders", namespace="elsewhere")
    world.merge(key, {"metadata": {"finalizers": ["sluice.dev/consumergroup"]}})
    world.delete(key)
    await world.rewind.complete()


async def test_another_group_is_suggested_only_for_a_group_without_offsets(world):
    put_group(world, "orders", name="billings")
    world.job.apply(mode="Rewind", rewind={"group": GROUP, "to": {"offset": 1}, "topics": [{"topic": "missing"}]})
    await world.job.reconcile_until("Refused")
    assert "billings" not in world.job.message()


async def test_a_wait_for_members_needs_neither_a_plan_nor_the_ledger(world):
    world.rewind.join()
    world.rewind.apply(wait=600)
    await world.job.reconcile_until("Pending")
    world.asked.clear()
    await world.job.reconcile()
    assert (world.rewind.did, world.asked["Fetch"], world.asked["OffsetFetch"]) == ([], 0, 0)


# -- approvals ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_running", [False, True])
async def test_a_topics_policy_makes_a_rewind_wait_with_a_plan_that_promises_no_snapshot(world, is_running):
    require_approval(world)
    if is_running:
        world.rewind.join()
    plan = await request(world)
    assert (plan.get("inAdvance", False), "snapshot" in plan) == (is_running, False)
    assert ("keep running" in world.job.message(), world.traces.facts) == (is_running, ["Planned"])


async def test_a_plan_that_nobody_has_approved_is_made_in_advance_when_the_consumers_return(world):
    require_approval(world)
    await request(world)
    world.rewind.join()
    await world.job.reconcile()
    assert (world.job.phase, get_plan(world).get("inAdvance")) == ("AwaitingApproval", True)


async def test_clients_that_are_not_members_get_no_plan_in_advance(world):
    require_approval(world)
    await request(world)
    world.rewind.commit(99)
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.did) == ("Pending", ["planned"])


async def approve_in_advance(world, to=None, accept=None):
    require_approval(world)
    world.rewind.join()
    await request(world, to, accept)
    approve(world)
    await world.job.reconcile_until("Pending")


async def test_an_approved_plan_is_kept_without_its_annotation_while_the_consumers_read_on(world):
    await approve_in_advance(world)
    world.merge(JOB, {"metadata": {"annotations": None}})
    world.rewind.commit(90)
    world.restart()
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.did) == ("Pending", ["planned"])


async def test_a_commit_after_the_final_plan_shows_clients_that_are_not_members(world):
    await approve_in_advance(world)
    world.rewind.leave()
    await world.job.reconcile_until("Planned")
    world.rewind.commit(99)
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.moves) == ("Pending", 0)


async def test_a_new_object_does_not_take_over_a_plan_that_was_made_in_advance(world):
    await approve_in_advance(world)
    approved = get_plan(world)
    world.rewind.leave()
    world.rewind.apply(uid="2", wait=600)
    await world.job.reconcile()
    assert (get_plan(world)["hash"] != approved["hash"], "inAdvance" in get_plan(world)) == (True, False)


async def test_approved_targets_are_not_planned_for_a_topic_that_has_just_been_created_again(world):
    await approve_in_advance(world, BEFORE_ALL_RECORDS)
    world.rewind.commit(90)
    world.rewind.leave()
    world.restart()
    before_second_look(world, lambda: add_source(world, "orders"))
    await world.job.reconcile()
    assert world.rewind.did == ["planned"]


async def test_a_replacement_keeps_its_own_warnings_and_says_which_plan_it_replaces(world):
    await approve_in_advance(world, accept=["RecordsSkipped"])
    world.rewind.commit(20)
    world.restart()
    await world.job.reconcile()
    assert set(get_plan(world)["warningCodes"]) == {WarningCode.RECORDS_SKIPPED, WarningCode.PLAN_REPLACED}


async def test_a_break_glass_is_audited_and_reported_once(world):
    require_approval(world)
    world.rewind.join()
    plan = await request(world)
    glass = {"user": "dee", "reason": "incident", "at": format_time(world.now), "planHash": plan["hash"]}
    world.job.record(glass_broken_by=glass)
    await world.job.reconcile_until("Pending")
    world.rewind.leave()
    await world.job.reconcile_until("Completed")
    assert world.read_metric("sluice_replay_glass_broken_total", **JOB._asdict()) == 1
    assert world.traces.facts.count("GlassBroken") == 1


# -- undo --------------------------------------------------------------------------------------------------------------


async def request_undo(world):
    await world.rewind.complete()
    world.rewind.did.clear()
    world.job.annotate(undo="a")


@pytest.mark.parametrize(("offset", "plans"), [(40, 1), (70, 2)])
async def test_an_interrupted_undo_is_planned_again_only_if_the_group_has_moved(world, offset, plans):
    await request_undo(world)
    world.kafka.refuses["OffsetCommit"] = "GROUP_AUTHORIZATION_FAILED"
    await world.job.expect_error()
    del world.kafka.refuses["OffsetCommit"]
    world.kafka.after_write, note_write = None, world.kafka.after_write
    world.rewind.commit(offset)
    world.kafka.after_write = note_write
    world.now += timedelta(seconds=5)
    await world.job.reconcile_until("Undone")
    assert world.rewind.did == ["undoing"] * plans + ["moved", "undone", "unmarked"]
    assert read_stored(world, "undone")["rewind"]["moves"]["orders"][0] == [0, offset, 100]


async def test_an_undo_whose_object_is_deleted_meanwhile_moves_nothing(world):
    await request_undo(world)
    once_at(world.kafka, "before_request", "DescribeGroups", lambda: world.kubernetes.delete(*JOB, force=True))
    assert isinstance(await world.job.try_reconcile(), ChangedError)
    assert world.rewind.did == []


async def test_an_undo_puts_back_the_offsets_of_the_topics_that_still_exist(world):
    world.kafka.commit(GROUP, {("source", 0): 90})
    await request_undo(world)
    world.kafka.delete_topic("source")
    await world.job.reconcile_until("Undone")
    assert world.rewind.list_offsets() == [100, 100, 100]
