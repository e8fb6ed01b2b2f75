"""Each kind that can be approved records its requester and its approvers, and asks RBAC about its own resource."""

import json
from types import SimpleNamespace

import kopf
import pytest

from sluice.api.base import REQUESTED_BY
from sluice.handlers.approvals import guard_erasure, guard_replay, guard_restore, note_replay_users
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY, ApprovalVerb
from sluice.plan.replay.suspend_resume_cancel import STEERED_BY
from tests.unit.handlers.access_reviews import AccessReviews

APPROVE, BREAK_GLASS = ApprovalVerb.APPROVE.annotation, ApprovalVerb.BREAK_GLASS.annotation
BOT = "system:serviceaccount:ci:bot"
KINDS = [
    pytest.param(guard_replay, "ReplayJob", "replayjobs", "replay", id="ReplayJob"),
    pytest.param(guard_erasure, "Erasure", "erasures", "erasure", id="Erasure"),
    pytest.param(guard_restore, "MessagingCluster", "messagingclusters", "restore", id="MessagingCluster"),
]
GUARDS = [guard_replay, guard_erasure, guard_restore]


def build_body(annotations, spec=None):
    return {
        "metadata": {"namespace": "ns", "name": "it", "annotations": annotations},
        "spec": spec or {"restoreFrom": {"archive": {"name": "main"}}},
        "status": {"plan": {"hash": "aaa"}},
    }


REQUESTED = build_body({REQUESTED_BY: "ann"})


async def admit(handler, user, body, old, rbac=None, warnings=None):
    """The annotations that the handler sets."""
    patch = {}
    operator = SimpleNamespace(own=rbac, settings=SimpleNamespace(approving_service_accounts=["ci/bot"]))
    request = {"old": old, "operation": "UPDATE" if old else "CREATE", "userinfo": {"username": user} if user else {}}
    await handler(body=body, patch=patch, memo=SimpleNamespace(operator=operator), warnings=warnings, **request)
    return patch.get("metadata", {}).get("annotations", {})


@pytest.mark.parametrize("handler", [*GUARDS, note_replay_users])
async def test_the_creator_is_the_requester_and_nobody_can_change_that(handler):
    forged = build_body({REQUESTED_BY: "eve"})
    assert await admit(handler, "ann", forged, None) == {REQUESTED_BY: "ann"}
    assert await admit(handler, "bob", forged, REQUESTED) == {REQUESTED_BY: "ann"}
    assert await admit(handler, None, forged, None) == {REQUESTED_BY: ""}


@pytest.mark.parametrize("handler", [guard_replay, note_replay_users])
async def test_the_user_who_cancels_a_replay_is_recorded_once(handler):
    cancelled = build_body({REQUESTED_BY: "ann", "sluice.dev/cancel": "now"})
    recorded = await admit(handler, "bob", cancelled, REQUESTED)
    assert [one["user"] for one in json.loads(recorded[STEERED_BY])] == ["bob"]
    cancelled["metadata"]["annotations"] |= recorded
    assert await admit(handler, "eve", cancelled, cancelled) == {}


async def test_a_time_without_its_zone_is_rejected_as_invalid():
    body = build_body({}, {"rewind": {"to": {"time": "2026-11-24T06:00:00"}}})
    with pytest.raises(kopf.AdmissionError, match="2026-11-24T06:00:00") as error:
        await admit(note_replay_users, "ann", body, None)
    assert error.value.code == 422


@pytest.mark.parametrize(("handler", "kind", "plural", "noun"), KINDS)
async def test_claims_are_judged_for_the_kind_of_their_object(handler, kind, plural, noun):
    claimed = build_body({REQUESTED_BY: "ann", APPROVE: "aaa"})
    rbac, warnings = AccessReviews((BOT, "approve")), []
    recorded = await admit(handler, BOT, claimed, REQUESTED, rbac)
    assert [one["user"] for one in json.loads(recorded[APPROVED_BY])] == [BOT]
    assert [review["resourceAttributes"]["resource"] for review in rbac.asked] == [plural]

    assert await admit(handler, "ann", claimed, None, rbac, warnings) == {}
    assert [kind in warning for warning in warnings] == [True]
    with pytest.raises(kopf.AdmissionError, match=f"this {noun}") as error:
        await admit(handler, "ann", claimed, REQUESTED, rbac)
    assert error.value.code == 422


async def test_an_approval_and_a_break_glass_in_one_update_are_both_checked_and_recorded():
    claimed = build_body({REQUESTED_BY: "ann", APPROVE: "aaa", BREAK_GLASS: "incident"})
    with pytest.raises(kopf.AdmissionError):
        await admit(guard_replay, "bob", claimed, REQUESTED, AccessReviews(("bob", "approve")))
    rbac = AccessReviews(("bob", "approve"), ("bob", "break-glass"))
    assert set(await admit(guard_replay, "bob", claimed, REQUESTED, rbac)) == {APPROVED_BY, GLASS_BROKEN_BY}
