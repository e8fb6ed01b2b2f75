"""The targets of a plan that is approved in advance, the end of that approval, and the changes that it covers."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.api.base import API_VERSION, REQUESTED_BY
from sluice.api.objects import parse
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY
from sluice.plan.group.snapshot import Snapshot
from sluice.plan.late_requests import REQUEST_LIMIT
from sluice.plan.replay.rewind.advance_approval import (
    explain_abandoned_plan,
    explain_outdated_plan,
    explain_uncovered_change,
    find_approval_end,
    has_fixed_target,
    has_unused_break_glass,
    is_approved,
    keep_targets,
    plan_in_advance,
)
from sluice.plan.replay.rewind.new_group_offsets import PartitionBounds, TargetOffset
from sluice.plan.replay.rewind.plan_status import rewind_status
from sluice.plan.times import format_time
from tests.unit.plan.replay.rewind.rewind_inputs import NOW, make_input, place, plan_of, rewind, spec

TO = {"offset": 400}
GROUP = make_input({place(0): 500, place(1): 300})
PLAN = plan_in_advance(rewind(TO), "job", GROUP, NOW).plan
WAIT, SECOND = timedelta(minutes=10), timedelta(seconds=1)


def build_job(approval=None, plan=PLAN, **annotations):
    metadata = {"namespace": "ns", "name": "job", "uid": "1", "resourceVersion": "1"}
    metadata |= {"creationTimestamp": format_time(NOW), "annotations": annotations}
    status = {"rewind": plan and rewind_status(plan, snapshot=False).manifest(), "approval": approval}
    manifest = spec(TO, waitForInactiveSeconds=WAIT.seconds).manifest()
    return parse(
        {"apiVersion": API_VERSION, "kind": "ReplayJob", "metadata": metadata, "spec": manifest, "status": status}
    )


def build_approval(*minutes, glass=None, plan_hash=PLAN.hash):
    """An approval whose approvers, and whose break-glass, came so many minutes after the plan."""
    approvers = [{"user": f"user-{n}", "at": format_time(NOW + timedelta(minutes=n))} for n in minutes]
    broken = glass and {"user": "dee", "reason": "incident", "at": format_time(NOW + timedelta(minutes=glass))}
    return {"planHash": plan_hash, "needed": 2, "approvers": approvers, "brokenGlass": broken}


def test_only_a_time_an_offset_or_a_snapshot_is_known_before_the_consumers_stop():
    goals = [TO, {"time": "2026-11-24T06:00:00Z"}, {"snapshot": "s"}, {"at": "Earliest"}, {"shift": 0}]
    assert [has_fixed_target(rewind(to)) for to in goals] == [True, True, True, False, False]


@pytest.mark.parametrize(("options", "skip_from"), [({}, 300), ({"onlyForward": True}, 300), ({"onlyBack": True}, 400)])
def test_the_approver_sees_the_requested_targets_and_the_most_that_may_be_skipped(options, skip_from):
    plan = plan_in_advance(rewind(TO, **options), "job", GROUP, NOW).plan
    assert plan.targets == {place(0): TargetOffset(400, 400), place(1): TargetOffset(400, skip_from)}
    assert plan.moves == plan_of(rewind(TO, **options), GROUP).moves
    assert (plan.targets_planned_at, plan.snapshot.startswith("job-")) == (format_time(NOW), True)


def test_a_partition_without_an_offset_may_not_skip_records_once_it_has_one():
    snapshot = Snapshot(name="s", group="billing", taken_at="t", topic_ids={}, positions={place(0): 400})
    request = rewind({"snapshot": "s"})
    plan = plan_in_advance(request, "job", make_input({}, snapshot=snapshot), NOW).plan
    assert plan.targets == {place(0): TargetOffset(400, 400)}
    later = [make_input(offsets, snapshot=snapshot) for offsets in ({}, {place(0): 400}, {place(0): 399})]
    assert [explain_uncovered_change(request, plan, group) is None for group in later] == [True, True, False]


def test_a_rewind_that_is_refused_gets_no_plan_in_advance():
    result = plan_in_advance(rewind(TO), "job", make_input({}), NOW)
    assert (result.plan, bool(result.refusal)) == (None, True)


def test_the_hash_covers_the_group_the_targets_the_topics_and_the_time_but_not_the_moves():
    moved = plan_of(rewind(TO), keep_targets(PLAN, make_input({place(0): 600, place(1): 350})))
    assert (moved.hash == PLAN.hash, moved.moves_hash == PLAN.moves_hash) == (True, False)
    assert replace(PLAN, targets=dict(reversed(PLAN.targets.items()))).hash == PLAN.hash
    for change in (
        {"group": "other"},
        {"topic_ids": {"orders": "other"}},
        {"targets_planned_at": format_time(NOW + SECOND)},
        {"targets": {**PLAN.targets, place(1): TargetOffset(400, 299)}},
    ):
        assert replace(PLAN, **change).hash != PLAN.hash


@pytest.mark.parametrize(
    ("group", "is_covered"),
    [
        pytest.param(make_input({place(0): 500}), False, id="an offset has expired"),
        pytest.param(make_input({**GROUP.positions, place(2): 500}), False, id="another partition"),
        pytest.param(make_input(GROUP.positions, PartitionBounds(0, 350, 400)), True, id="the end is the target"),
        pytest.param(make_input(GROUP.positions, PartitionBounds(0, 399, 399)), False, id="the end is before it"),
    ],
)
def test_an_approval_covers_the_same_partitions_while_their_targets_exist(group, is_covered):
    assert (explain_outdated_plan(build_job(), PLAN, group, NOW) is None) == is_covered


@pytest.mark.parametrize(
    ("approval", "minutes"),
    [(build_approval(7, 2), 7), (build_approval(2, glass=5), 5), (build_approval(glass=3), 3)],
)
def test_an_approval_lasts_for_the_wait_from_the_last_person_who_gave_it(approval, minutes):
    job, end = build_job(approval), NOW + timedelta(minutes=minutes) + WAIT
    assert find_approval_end(job) == end
    assert explain_outdated_plan(job, PLAN, GROUP, end - SECOND) is None
    assert explain_outdated_plan(job, PLAN, GROUP, end) is not None


def test_only_the_approval_of_the_present_plan_in_advance_has_an_end():
    usual = plan_of(rewind(TO), GROUP)
    assert find_approval_end(build_job(build_approval(1, plan_hash=usual.hash), usual)) is None
    assert find_approval_end(build_job(build_approval(1), None)) is None
    assert find_approval_end(build_job(build_approval(1, plan_hash="other"))) is None
    assert find_approval_end(build_job()) is None


def test_a_plan_that_nobody_has_approved_is_abandoned_after_its_wait_and_the_limit_of_requests():
    deadline = NOW + WAIT + REQUEST_LIMIT
    assert explain_abandoned_plan(build_job(), PLAN, deadline) is None
    assert explain_abandoned_plan(build_job(), PLAN, deadline + SECOND) is not None
    assert explain_abandoned_plan(build_job(build_approval(60)), PLAN, deadline + SECOND) is None


@pytest.mark.parametrize(
    ("broken_for", "approval", "is_unused"),
    [(None, None, True), (PLAN.hash, None, False), (None, build_approval(glass=1), False)],
)
def test_a_break_glass_from_before_the_plan_is_unused_until_a_plan_has_taken_it(broken_for, approval, is_unused):
    glass = json.dumps({"user": "dee", "reason": "incident", "at": format_time(NOW), "planHash": broken_for})
    assert has_unused_break_glass(build_job(approval, **{GLASS_BROKEN_BY: glass})) == is_unused
    assert not has_unused_break_glass(build_job(approval))


def test_a_plan_is_approved_by_enough_recorded_approvals_or_by_its_status():
    given = json.dumps([{"user": "bob", "planHash": PLAN.hash, "at": format_time(NOW)}])
    job = build_job(**{REQUESTED_BY: "ann", APPROVED_BY: given})
    assert [is_approved(job, PLAN, needed) for needed in (1, 2)] == [True, False]
    assert is_approved(build_job(build_approval(1, 2)), PLAN, 2)
