"""Switchovers and failovers, as the standby's operator sees them."""

import json
from contextlib import suppress

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.api.base import REQUESTED_BY
from sluice.archive.format.chain import commit_name
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.plan.approval.approvers import GLASS_BROKEN_BY
from sluice.plan.browse.audited_plans import describe_audited_plan
from sluice.plan.standby.handover import HandoverStage, LossReport, PrimaryReport, StrandedOffsets
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    check_restored,
    pass_time,
    read_records,
    read_restore,
    restart_operator,
    run_workers,
    story,
)
from tests.unit.engine.standby.promotions import approve, reach_closed_primary
from tests.unit.engine.standby.standbys import (
    archive_primary,
    change_handover,
    change_restore_from,
    close_primary,
    create_standby,
    find_topic_id,
    make_report,
    promote,
    read_handover,
    read_standby,
    start_standby,
)


@story
async def test_a_deadline_reaches_the_primary(world):
    await start_standby(world)
    promote(world, deadline="10m")
    await advance(world, 1)
    request = (await read_handover(world)).request
    assert request.deadline_ms - request.time_ms == pytest.approx(600_000, abs=1000)


@story
async def test_a_failover_ignores_the_deadline_that_a_merge_patch_keeps_from_a_switchover(world):
    await start_standby(world)
    promote(world, deadline="10m")
    await advance(world, 1)
    world.primary.produce("orders", 2, b"last")
    await archive_primary(world)
    promote(world, "Failover")

    assert "deadline has no effect" in (await advance(world, 1, workers=False))["message"]
    assert (await advance(world))["phase"] == "Completed"
    assert (await read_handover(world)).request.deadline_ms == 0


@story
async def test_a_switchover_waits_for_the_last_records_and_leaves_nothing_behind(world):
    primary = await reach_closed_primary(world)
    assert "the workers are copying the last archived records" in (await advance(world, 2, workers=False))["message"]
    result = await advance(world)
    check_restored(world, primary)
    assert result["message"].startswith("the switchover succeeded")
    assert (result.get("warnings", []), result["standby"]["previousPrimary"]["state"]) == ([], "Closed")
    assert OFFSET_MAP_TOPIC not in world.kafka.topics
    assert not world.find_keys("ConfigMap")


@pytest.mark.parametrize("lives", range(0, 36, 3))
@story
async def test_the_operator_may_die_while_it_finishes_a_switchover(world, lives):
    primary = await reach_closed_primary(world)
    await run_workers(world)
    world.lives = lives
    with suppress(KilledError):
        await world.settle(CLUSTER)
    world.lives = None
    await restart_operator(world)
    if (await read_handover(world)).stage is HandoverStage.PROMOTED:  # it is too late for Git to revert anything
        world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    await advance(world)
    check_restored(world, primary)


@story
async def test_removing_the_request_cancels_a_switchover_and_another_can_follow(world):
    primary = await reach_closed_primary(world)
    change_restore_from(world, promote=None)
    await advance(world, 1)
    assert ((await read_handover(world)).stage, world.condition(CLUSTER)) == ("Open", ("True", "Following"))
    promote(world)
    await advance(world, 1)
    await close_primary(world)
    await advance(world)
    check_restored(world, primary)
    assert world.facts[2:] == ["Planned", "Started", "Cancelled", "Planned", "Started", "Completed"]


@story
async def test_a_switchover_that_the_primary_has_cancelled_is_not_requested_again(world):
    await reach_closed_primary(world)
    await (await open_bucket(world)).handovers.write(1, (await read_handover(world)).cancel("ann asked for it"))
    assert "the switchover was cancelled: ann asked for it" in (await advance(world, 2))["message"]
    assert ((await read_handover(world)).stage, world.condition(CLUSTER)) == ("Open", ("False", "RestoreBlocked"))


@pytest.mark.parametrize(
    ("report", "reason", "solution"),
    [
        (None, "too old for a switchover", None),
        (PrimaryReport(), "Upgrade Sluice in that region to 0.6.0", None),
        (make_report(blockers=("a replay is running",)), "a replay is running", None),
        (make_report(unarchived=("logs",)), 'add "topics/logs"', {"allowMissing": ["topics/logs"]}),
        (make_report(stop_clients_because="no ACLs"), "Stop all its clients", {"promote": {"clientsStopped": True}}),
    ],
)
@story
async def test_the_primary_remains_open_while_a_switchover_is_blocked(world, report, reason, solution):
    await start_standby(world)
    await change_handover(world, primary=report)
    promote(world)
    assert reason in (await advance(world, 1))["message"]
    assert ((await read_handover(world)).stage, world.condition(CLUSTER)) == ("Open", ("False", "RestoreBlocked"))
    if solution:
        change_restore_from(world, **solution)
    else:
        await change_handover(world, primary=make_report())
    await advance(world, 1)
    assert (await read_handover(world)).stage == "Requested"


@story
async def test_a_switchover_is_refused_while_a_topic_is_being_filled(world):
    await create_standby(world)
    await advance(world, 2, workers=False)
    promote(world)
    assert "topic orders is still being filled" in (await advance(world, 1, workers=False))["message"]
    assert (await read_handover(world)).stage == "Open"


@story
async def test_an_unanswered_request_is_withdrawn_when_the_standby_falls_behind(world):
    await start_standby(world)
    promote(world)
    await advance(world, 1)
    await pass_time(world, 300)
    assert "more than 2 minutes behind" in (await advance(world, 1))["message"]
    assert (await read_handover(world)).stage == "Open"


@story
async def test_a_request_for_another_standby_has_no_effect(world):
    await start_standby(world)
    promote(world, "Failover", standbyId="earlier")
    assert "promote has no effect" in (await advance(world, 2))["message"]
    assert (await read_handover(world)).stage == "Open"


@story
async def test_the_start_and_each_promotion_need_their_own_approval(world):
    await create_standby(world, replayPolicy={"approvals": 1}, annotations={REQUESTED_BY: "ann"})
    waiting = await advance(world, 2)
    assert (waiting["phase"], waiting["timeline"]) == ("AwaitingApproval", 1)
    approve(world, "bob")
    await archive_primary(world)  # the approval outlasts its restore point
    await advance(world, 2)
    for _ in range(2):
        change_restore_from(world, promote=None)
        await advance(world, 1)
        promote(world)
        assert (await advance(world, 1))["phase"] == "AwaitingApproval"
        assert (await read_handover(world)).stage == "Open"
        approve(world, "bob")
        await advance(world, 1)
        request = (await read_handover(world)).request
        assert (request.requested_by, request.approvers) == ("ann", ("bob",))
    assert world.facts.count("Approved") == 3
    started = [fact for fact in world.read_facts() if fact["fact"] == "Started"][-1]
    assert [fact.label for fact in describe_audited_plan(started)] == ["Effect", "Reason", "Standby id"]


@pytest.mark.parametrize(("mode", "other"), [("Switchover", None), ("Failover", None), ("Failover", {"reason": "x"})])
@story
async def test_the_approvals_of_a_withdrawn_request_do_not_count_for_an_identical_one(world, mode, other):
    await start_standby(world, annotations={REQUESTED_BY: "ann"})
    await change_handover(world, primary=make_report(approvals=2))
    promote(world, mode)
    await advance(world, 1)
    approve(world, "bob")
    await restart_operator(world)
    assert "has 1 (bob)" in (await advance(world, 1))["message"]
    change_restore_from(world, promote=other)
    await advance(world, 1)
    promote(world, mode)
    assert "has none" in (await advance(world, 1))["message"]
    approve(world, "cy")
    approve(world, "di")
    await advance(world, 1)
    assert (await read_handover(world)).request.approvers == ("cy", "di")


@story
async def test_a_failover_needs_the_approvals_that_the_primary_required(world):
    await start_standby(world)
    await change_handover(world, primary=make_report(approvals=1))
    promote(world, "Failover")
    assert (await advance(world, 2))["phase"] == "AwaitingApproval"


@story
async def test_a_failover_takes_all_that_is_archived_and_later_reports_the_rest(world):
    primary = await start_standby(world)
    primary.produce("orders", 2, b"archived")
    await archive_primary(world)
    archived = read_records(primary)
    primary.produce("orders", 2, b"stranded")
    promote(world, "Failover")
    assert "may be missing" in (await advance(world))["message"]
    assert read_records(world.kafka) == archived
    assert (await read_handover(world)).copied == {find_topic_id(primary, "orders"): {0: 17, 1: 2, 2: 1}}
    assert "previous primary may still accept writes" in world.message(CLUSTER)
    world.merge(*world.find_keys("Archive"), {"status": {"archiveId": read_restore(world)["archiveId"]}})
    await change_handover(world, loss=LossReport(True, (StrandedOffsets("orders", 2, 1, 2),)))
    await advance(world)
    assert "previous primary is closed. It has 1 offset of topic orders" in world.message(CLUSTER)
    assert read_standby(world)["previousPrimary"]["stranded"] == [
        {"topic": "orders", "partition": 2, "start": 1, "end": 2}
    ]


@story
async def test_a_failover_replaces_a_switchover_without_opening_the_primary(world):
    primary = await reach_closed_primary(world)
    promote(world, "Failover")
    await advance(world, 1, workers=False)
    assert (await read_handover(world)).stage == "Closed"
    await advance(world)
    check_restored(world, primary)


@story
async def test_a_group_with_members_stops_the_switchover_while_it_can_be_cancelled(world):
    primary = await reach_closed_primary(world)
    world.kafka.join("billing", ["orders"])
    assert "if group billing has members" in (await advance(world, 2))["message"]
    assert (await read_handover(world)).stage == "Closed"
    world.kafka.leave("billing")
    await advance(world)
    check_restored(world, primary)


@story
async def test_the_break_glass_that_started_a_standby_does_not_promote_it(world):
    glass = json.dumps({"user": "ann", "reason": "hurry", "at": "2026-11-24T00:00:00Z"})
    await start_standby(world, replayPolicy={"approvals": 1}, annotations={GLASS_BROKEN_BY: glass})
    promote(world, "Failover")
    assert (await advance(world, 2))["phase"] == "AwaitingApproval"


@story
async def test_a_failover_waits_for_a_fill_unless_the_topic_is_given_up(world):
    await start_standby(world)
    world.primary.create_topic("huge", 1)
    world.primary.produce("huge", 0, b"one")
    await archive_primary(world)
    await run_workers(world)
    promote(world, "Failover")
    assert 'add "topics/huge"' in (await advance(world, 2, workers=False))["message"]
    change_restore_from(world, allowMissing=["topics/huge"])
    assert "In topic huge, earlier records may be missing too" in (await advance(world, workers=False))["message"]
    assert (await read_handover(world)).copied[find_topic_id(world.primary, "huge")] == {0: 0}


@story
async def test_a_partition_without_a_leader_blocks_a_switchover_but_no_failover(world):
    world.kafka.create_topic("scratch", 3, replicas=1)
    await start_standby(world)
    world.kafka.stop_broker(world.kafka.topics["scratch"].partitions[2].leader)
    await advance(world, 1, workers=False)
    assert read_standby(world)["switchoverBlockers"][0].startswith("the standby has no leader for scratch-2")
    promote(world, "Failover")
    assert (await advance(world, workers=False))["phase"] == "Completed"


@story
async def test_a_failover_keeps_a_topic_that_the_dying_primary_has_cut(world):
    primary = await start_standby(world)
    before = read_records(primary)
    primary.topics["orders"].partitions[1].elect_unclean(0)
    primary.produce("orders", 1, b"other")
    await archive_primary(world)
    promote(world, "Failover")
    assert "In topic orders, earlier records may be missing too" in (await advance(world))["message"]
    assert (read_records(world.kafka), (await read_handover(world)).incomplete) == (before, ("orders",))


@story
async def test_a_failover_reports_partitions_that_were_added_on_the_standby(world):
    await start_standby(world)
    world.kafka.add_partitions("orders", 5)
    promote(world, "Failover")
    assert "somebody has added partitions on the standby" in "".join((await advance(world))["warnings"])
    assert read_standby(world)["incomplete"] == ["orders"]


@story
async def test_a_standby_can_be_abandoned_if_the_bucket_is_lost_during_a_switchover(world):
    await reach_closed_primary(world)
    world.bucket().unreachable = True
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})
    assert (await advance(world, 1, workers=False))["phase"] == "Running"
    await pass_time(world, 300)
    assert "the primary may remain closed" in (await advance(world, 1, workers=False))["warnings"][-1]


@story
async def test_a_failover_can_skip_a_last_commit_that_is_damaged(world):
    await start_standby(world)
    await archive_primary(world)
    await run_workers(world)
    name = commit_name((await open_bucket(world)).catalog.head.number)
    world.bucket().lose(name)
    world.bucket().overwrite(name, b"junk")
    promote(world, "Failover")
    assert (await advance(world, 1, workers=False))["missing"] == [name]
    change_restore_from(world, allowMissing=[name])
    assert (await advance(world))["phase"] == "Completed"
