"""The approval of a promotion or an opening is audited and stored first, and counts only for its own request."""

import json

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.base import REQUESTED_BY
from sluice.journal.standby_record import StandbyRecords
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.standby.opening import UNCANCELLED_PROMOTION
from sluice.plan.times import format_time
from tests.unit.engine.archive.archives import open_bucket
from tests.unit.engine.restore.restores import advance, pass_time, read_restore, story
from tests.unit.engine.restore.small_restores import fail_job, find_access_secret
from tests.unit.engine.standby.promotions import approve
from tests.unit.engine.standby.standbys import (
    FOLLOW,
    archive_primary,
    change_handover,
    change_restore_from,
    make_report,
    promote,
    read_standby,
    start_standby,
)


async def start_lagging_standby(world, approvals=1):
    """Ann's standby needs the primary's approvals, and its workers haven't copied the last record."""
    await start_standby(world, annotations={REQUESTED_BY: "ann"})
    await change_handover(world, primary=make_report(approvals=approvals))
    world.primary.produce("orders", 2, b"last")
    await archive_primary(world)
    await look(world)


async def look(world):
    """Reconcile once, without workers, and without letting time pass."""
    await world.settle(CLUSTER)
    return read_restore(world)


def remove_restore_from(world):
    world.merge(CLUSTER, {"spec": {"restoreFrom": None}})


async def read_promotion(world):
    return (await StandbyRecords(await world.admin(), lambda: None).read()).promotion


def list_promotions(world):
    return [fact for fact in world.read_facts() if fact["fact"] == "Started" and "promotion" in fact]


@pytest.mark.parametrize("noun", ["Failover", "Opening"])
@story
async def test_an_approved_request_is_audited_stored_and_announced(world, noun):
    await start_lagging_standby(world)
    change_restore_from(world, allowMissing=["topics/clicks"])
    await look(world)
    if noun == "Failover":
        promote(world, "Failover")
    else:
        remove_restore_from(world)
    waiting = await look(world)
    assert f"restore approve demo --plan {waiting['planHash']} -n kafka" in waiting["message"]
    assert ("openNow" in waiting["message"], list_promotions(world)) == (False, [])
    approve(world, "bob")

    await look(world)

    stored, (started,) = await read_promotion(world), list_promotions(world)
    newest = (await open_bucket(world)).catalog.head.number
    assert (stored.commit, stored.is_opening) == (newest, noun == "Opening")
    assert [approver.user for approver in stored.approval.approvers] == ["bob"]
    spec = world.resource(CLUSTER).spec.restore_from
    expected = {
        "promotion": noun,
        "reason": stored.request.reason,
        "primary": world.primary.cluster_id,
        "leftBehind": ["clicks"],
        "requestedBy": "ann",
        "at": format_time(world.now),
        "promote": spec and spec.promote.manifest(),
    }
    assert {name: started.get(name) for name in expected} == expected
    assert any(waiting["planHash"] in message for message in world.find_events("Promoting"))


@story
async def test_a_failover_under_a_break_glass_raises_the_alert(world):
    await start_lagging_standby(world)
    promote(world, "Failover")
    glass = {"user": "cy", "reason": "INC-1", "at": format_time(world.now), "planHash": (await look(world))["planHash"]}
    world.merge(CLUSTER, {"metadata": {"annotations": {GLASS_BROKEN_BY: json.dumps(glass)}}})
    await look(world)
    assert world.reasons.count("GlassBroken") == 1


@story
async def test_a_request_that_is_withdrawn_just_before_its_start_is_not_recorded(world):
    await start_lagging_standby(world, approvals=0)
    promote(world, "Failover")
    world.kafka.before_request = lambda _: world.kubernetes.merge(
        *CLUSTER, {"spec": {"restoreFrom": {"promote": None}}}
    )
    await world.try_reconcile(CLUSTER)
    assert (await read_promotion(world), list_promotions(world)) == (None, [])


@pytest.mark.parametrize("has_bucket", [False, True])
@story
async def test_the_status_shows_no_earlier_approval_while_open_now_waits_for_its_own(world, has_bucket):
    await start_lagging_standby(world)
    promote(world, "Failover")
    await look(world)
    approve(world, "bob")
    approved = await look(world)
    world.bucket().unreachable = not has_bucket
    change_restore_from(world, promote={"openNow": f"{read_standby(world)['id']}/INC-1"})

    waiting = await look(world)

    assert (waiting["phase"], "approval" in approved, "approval" in waiting) == ("AwaitingApproval", True, False)
    assert (waiting["planHash"] != approved["planHash"], "can't follow" in waiting["message"]) == (True, not has_bucket)


@pytest.mark.parametrize(("before", "seconds"), [(None, 60), ("opening", 60), ("failover", 300)])
@story
async def test_an_opening_waits_for_the_bucket_longer_if_the_primary_may_be_closed(world, before, seconds):
    await start_lagging_standby(world, approvals=0)
    if before == "failover":
        promote(world, "Failover")
    if before == "opening":
        remove_restore_from(world)
    await look(world)
    world.bucket().unreachable = True
    remove_restore_from(world)
    await look(world)
    await pass_time(world, seconds - 5)
    waiting = await look(world)
    assert (waiting["phase"], world.condition(CLUSTER)[1] == "RestoreBlocked") == ("Running", False)
    await pass_time(world, 5)

    result = await look(world)

    assert (result["phase"], UNCANCELLED_PROMOTION in result["warnings"]) == ("Abandoned", before == "failover")


@pytest.mark.parametrize(("approved", "phase"), [("opening", "Abandoned"), ("failover", "AwaitingApproval")])
@story
async def test_without_the_bucket_only_the_stored_approval_of_the_opening_itself_counts(world, approved, phase):
    await start_lagging_standby(world)
    if approved == "failover":
        promote(world, "Failover")
    else:
        remove_restore_from(world)
    await look(world)
    approve(world, "bob")
    await look(world)
    world.bucket().unreachable = True
    world.merge(CLUSTER, {"metadata": {"annotations": {APPROVED_BY: None}}})
    remove_restore_from(world)
    await look(world)
    await pass_time(world, 300)
    assert ((await look(world))["phase"], len(list_promotions(world))) == (phase, 1)


@story
async def test_a_field_that_is_put_back_at_the_last_moment_keeps_the_standby_closed(world):
    await start_lagging_standby(world)
    world.bucket().unreachable = True
    remove_restore_from(world)
    await look(world)
    approve(world, "bob")
    await pass_time(world, 60)
    world.kafka.before_request = lambda _: world.kubernetes.merge(*CLUSTER, {"spec": {"restoreFrom": FOLLOW}})
    await world.try_reconcile(CLUSTER)
    world.kafka.before_request, world.bucket().unreachable = None, False
    world.deliver(CLUSTER)
    await advance(world, 2)
    assert (world.condition(CLUSTER), list_promotions(world)) == (("True", "Following"), [])


@story
async def test_an_opening_that_waits_without_the_bucket_leaves_no_root_key_to_workers_that_have_failed(world):
    await start_lagging_standby(world)
    assert find_access_secret(world) is not None
    fail_job(world)
    world.bucket().unreachable = True
    remove_restore_from(world)
    assert ((await look(world))["phase"], find_access_secret(world)) == ("AwaitingApproval", None)


@story
async def test_an_opening_that_can_read_but_not_follow_its_archive_reports_the_cause(world):
    await start_lagging_standby(world, approvals=0)
    await (await open_bucket(world)).catalog.amend(NewTimeline(2, "successor-id"))
    remove_restore_from(world)
    await look(world)
    await pass_time(world, 60)
    result = await look(world)
    assert (result["phase"], "successor-id" in " ".join(result["warnings"])) == ("Abandoned", True)
