"""Removing ``restoreFrom`` opens a standby as a failover would, but leaves the primary and the archive alone."""

import json
from contextlib import suppress

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError
from sluice.api.base import REQUESTED_BY
from sluice.archive.format.chain import commit_name
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY
from sluice.plan.approval.plan_description import PlanFact
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.browse.audited_plans import describe_audited_plan
from sluice.plan.standby.handover import PrimaryReport
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import (
    advance,
    pass_time,
    read_records,
    read_restore,
    read_unconsumed,
    restart_operator,
    run_workers,
    story,
)
from tests.unit.engine.standby.click_counter import (
    CHANGELOG,
    archive_without_point,
    count_behind_a_transaction,
    read_values,
)
from tests.unit.engine.standby.promotions import approve, reach_closed_primary
from tests.unit.engine.standby.standbys import (
    FOLLOW,
    archive_primary,
    change_handover,
    change_restore_from,
    check_copy,
    follow,
    promote,
    read_handover,
    read_standby,
    start_standby,
)


def set_restore_from(world, value):
    world.merge(CLUSTER, {"spec": {"restoreFrom": value}})


async def start_guarded_standby(world):
    """Only the primary has a policy."""
    primary = await start_standby(world, annotations={REQUESTED_BY: "ann"})
    await change_handover(world, primary=PrimaryReport(approvals=1))
    await advance(world, 1)
    return primary


async def check_primary_untouched(world):
    handover = await read_handover(world)
    assert (handover.stage, handover.request, handover.copied, handover.standbys) == ("Open", None, None, {})


@story
async def test_an_opened_standby_has_the_last_records_groups_and_settings(world):
    primary = await start_standby(world)
    primary.produce("orders", 2, b"last 0", b"last 1")
    primary.commit("billing", {("orders", 2): 1})
    await archive_primary(world)
    set_restore_from(world, None)

    assert "the workers are copying the last archived" in (await advance(world, 2, workers=False))["message"]
    assert "promotion" not in read_standby(world)
    result = await advance(world)

    assert (result["phase"], result.get("warnings", [])) == ("Abandoned", [])
    assert "It hasn't replaced the primary" in result["message"]
    assert f"written after {result['pointTime']} may be missing" in result["message"]
    check_copy(world)
    assert world.kafka.topics["orders"].config == primary.topics["orders"].config
    refusal = await world.try_reconcile(*world.find_keys("Archive"))
    assert (refusal.reason, world.find_keys("Job")) == ("OtherTimeline", [])
    await check_primary_untouched(world)


@story
async def test_an_opened_standby_has_the_tail_and_the_topics_of_no_restore_point(world):
    primary, _ = await count_behind_a_transaction(world)
    primary.create_topic("new", 1)
    primary.produce("new", 0, b"n1")
    await archive_without_point(world)
    set_restore_from(world, None)

    assert (await advance(world, 8))["phase"] == "Abandoned"

    assert read_values(world.kafka, "orders", 1) == ["c 0", "c 1", "behind"]
    assert (read_values(world.kafka, CHANGELOG), read_values(world.kafka, "new")) == (["1", "2", "3", "4"], ["n1"])
    assert read_unconsumed(world.kafka, "counter") == {("clicks", 0): []}


@story
async def test_a_standby_keeps_following_until_its_opening_is_approved(world):
    primary = await start_guarded_standby(world)
    set_restore_from(world, None)
    primary.produce("orders", 2, b"later")

    waiting = await follow(world)

    assert world.condition(CLUSTER) == ("False", "AwaitingApproval")
    assert "unless you put the field back; the opening is waiting" in waiting["message"]
    check_copy(world)
    approve(world, "ann")
    assert (await advance(world, 1))["phase"] == "AwaitingApproval"
    approve(world, "bob")
    assert (await advance(world))["phase"] == "Abandoned"
    assert world.facts.count("Approved") == 1
    await check_primary_untouched(world)


@story
async def test_the_approver_of_an_opening_sees_the_topics_that_the_removed_spec_gave_up(world):
    await start_guarded_standby(world)
    change_restore_from(world, allowMissing=["topics/clicks"])
    await follow(world)
    set_restore_from(world, None)

    assert (await follow(world))["leftBehind"] == ["clicks"]

    approve(world, "bob")
    assert "leftBehind" not in await advance(world)
    started = [fact for fact in world.read_facts() if fact["fact"] == "Started"][-1]
    assert PlanFact("May leave behind", "clicks") in describe_audited_plan(started)


@story
async def test_a_record_that_the_brokers_fail_to_report_does_not_open_the_standby_without_its_approvals(world):
    await start_guarded_standby(world)
    world.kafka.hidden_topics.add(RECORD_TOPIC)
    assert f"brokers to report topic {RECORD_TOPIC}" in (await advance(world, 1, workers=False))["message"]
    assert "failoverBlockers" in read_standby(world)
    set_restore_from(world, None)
    await restart_operator(world)

    assert f"topic {RECORD_TOPIC} exists" in (await advance(world, 2, workers=False))["message"]

    world.kafka.hidden_topics.clear()
    assert (await advance(world, 2))["phase"] == "AwaitingApproval"


@story
async def test_a_standby_whose_opening_waits_for_approval_still_deletes_the_topics_that_the_primary_has_deleted(world):
    world.kafka.create_topic("clicks", 1)
    primary = await start_guarded_standby(world)
    set_restore_from(world, None)
    primary.delete_topic("clicks")

    assert (await follow(world))["phase"] == "AwaitingApproval"

    check_copy(world)


@pytest.mark.parametrize("is_approved", [False, True])
@story
async def test_putting_the_field_back_continues_the_standby_and_discards_the_approvals(world, is_approved):
    primary = await start_guarded_standby(world)
    standby_id = read_standby(world)["id"]
    set_restore_from(world, None)
    await advance(world, 1)
    primary.produce("orders", 2, b"later")
    await archive_primary(world)
    if is_approved:
        approve(world, "bob")
    await advance(world, 1, workers=False)

    set_restore_from(world, FOLLOW)
    await follow(world)

    assert (world.condition(CLUSTER), read_standby(world)["id"]) == (("True", "Following"), standby_id)
    assert not world.deleted_topics
    check_copy(world)
    set_restore_from(world, None)
    assert "has none" in (await advance(world, 1))["message"]


@story
async def test_the_approval_of_an_opening_does_not_count_for_a_failover_with_the_same_reason(world):
    await start_guarded_standby(world)
    set_restore_from(world, None)
    await advance(world, 1)
    approve(world, "bob")
    set_restore_from(world, FOLLOW)
    promote(world, "Failover", reason="spec.restoreFrom was removed")

    assert (await advance(world, 2))["phase"] == "AwaitingApproval"


@story
async def test_removing_the_field_reopens_a_closed_primary_without_an_approval(world):
    await reach_closed_primary(world)
    await change_handover(world, primary=PrimaryReport(approvals=1))
    set_restore_from(world, None)

    assert (await advance(world, 1, workers=False))["phase"] == "AwaitingApproval"
    assert (await read_handover(world)).stage == "Open"


@pytest.mark.parametrize("lives", range(0, 45, 5))
@story
async def test_the_operator_may_die_while_it_opens_a_standby_and_the_field_may_return(world, lives):
    await start_standby(world)
    set_restore_from(world, None)
    world.lives = lives
    with suppress(KilledError):
        await world.settle(CLUSTER)
    world.lives = None
    await restart_operator(world)
    set_restore_from(world, FOLLOW)

    result = await advance(world, 3)

    assert result["phase"] == "Abandoned" or world.condition(CLUSTER) == ("True", "Following")
    assert "orders" not in world.deleted_topics
    check_copy(world)
    assert (await read_handover(world)).stage == "Open"


@story
async def test_a_brief_outage_of_the_bucket_costs_no_records(world):
    primary = await start_standby(world)
    primary.produce("orders", 2, b"last")
    await archive_primary(world)
    world.bucket().unreachable = True
    set_restore_from(world, None)
    assert "can't follow its archive" in (await advance(world, 2, workers=False))["message"]

    world.bucket().unreachable = False

    assert (await advance(world))["phase"] == "Abandoned"
    check_copy(world)


@pytest.mark.parametrize("loss", ["bucket", "object"])
@story
async def test_without_its_archive_a_standby_still_needs_the_primarys_approvals_and_then_opens(world, loss):
    await start_guarded_standby(world)
    if loss == "bucket":
        world.bucket().unreachable = True
    else:
        world.delete(*world.find_keys("Archive"), force=True)
    await restart_operator(world)
    set_restore_from(world, None)
    await advance(world, 1, workers=False)
    await pass_time(world, 600)
    assert (await advance(world, 1, workers=False))["phase"] == "AwaitingApproval"

    glass = {"user": "cy", "reason": "INC-2", "at": "2026-11-24T00:00:00Z", "planHash": read_restore(world)["planHash"]}
    world.merge(CLUSTER, {"metadata": {"annotations": {GLASS_BROKEN_BY: json.dumps(glass), APPROVED_BY: None}}})
    result = await advance(world, 1, workers=False)

    assert result["phase"] == "Abandoned"
    assert "Repeat recent Erasures" in result["warnings"][-1]
    assert "GlassBroken" in world.facts
    check_copy(world)


@story
async def test_a_standby_of_a_replaced_primary_opens_with_what_it_has(world):
    await start_standby(world)
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "other"))
    set_restore_from(world, None)
    await advance(world, 1, workers=False)
    await pass_time(world, 60)

    assert (await advance(world, 1, workers=False))["phase"] == "Abandoned"
    check_copy(world)


@story
async def test_damage_blocks_an_opening_until_the_field_returns_with_the_confirmation(world):
    primary = await start_standby(world)
    await archive_primary(world)
    await run_workers(world)
    name = commit_name((await open_bucket(world)).catalog.head.number)
    world.bucket().lose(name)
    world.bucket().overwrite(name, b"junk")
    set_restore_from(world, None)
    await advance(world, 1, workers=False)
    await pass_time(world, 600)
    blocked = await advance(world, 1, workers=False)
    assert (blocked["missing"], "put spec.restoreFrom back" in blocked["message"]) == ([name], True)

    set_restore_from(world, FOLLOW)
    change_restore_from(world, allowMissing=[name])
    await advance(world, 1, workers=False)
    set_restore_from(world, None)

    assert (await advance(world))["phase"] == "Abandoned"
    assert read_records(world.kafka) == read_records(primary)
