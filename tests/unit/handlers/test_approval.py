"""Admission of approvals: who may is for RBAC to say, who did is recorded, and in doubt nothing is written."""

import asyncio
import json
from collections.abc import Mapping, Sequence
from types import SimpleNamespace
from typing import Any

import kopf
import pytest

from sluice.api.base import REQUESTED_BY
from sluice.handlers import admission
from sluice.handlers.approvals import check_approver, guard_restore, record_control_user
from sluice.kube.errors import UnavailableError
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY
from sluice.plan.replay.suspend_resume_cancel import STEERED_BY
from tests.unit.handlers.access_reviews import AccessReviews

FORGED = json.dumps([{"user": "eve", "planHash": "aaa", "at": "2026"}])


def job(**annotations: str) -> dict[str, Any]:
    """A ReplayJob whose plan is aaa; names of annotations are without the group."""
    named = {f"sluice.dev/{name.replace('_', '-')}": text for name, text in annotations.items()}
    metadata = {"namespace": "ns", "name": "job", "annotations": named}
    return {"kind": "ReplayJob", "metadata": metadata, "status": {"plan": {"hash": "aaa"}}}


async def admitted(
    rbac: AccessReviews,
    body: Any,
    old: Any,
    user: str = "bob",
    *,
    warnings: list[str] | None = None,
    service_accounts: Sequence[str] = (),
    **info: Any,
) -> dict[str, str | None]:
    """What admission makes of the annotations."""
    patch: dict[str, Any] = {}
    client: Any = rbac
    userinfo = {"username": user, **info}
    await check_approver(client, body, old, userinfo, patch, service_accounts=service_accounts, warnings=warnings)
    found: dict[str, str | None] = patch.get("metadata", {}).get("annotations", {})
    return found


async def refused(rbac: AccessReviews, body: Any, old: Any, user: str = "bob") -> kopf.AdmissionError:
    with pytest.raises(kopf.AdmissionError) as error:
        await admitted(rbac, body, old, user)
    return error.value


async def test_rbac_is_asked_about_the_caller_as_the_api_server_knows_them() -> None:
    rbac = AccessReviews(("bob", "approve"))
    info = {"uid": "7", "groups": ["ops"], "extra": {"scope": ["x"]}}
    found = await admitted(rbac, job(requested_by="ann", approve="aaa"), job(requested_by="ann"), **info)
    assert rbac.asked == [
        {
            "user": "bob",
            **info,
            "resourceAttributes": {
                "verb": "approve",
                "group": "sluice.dev",
                "resource": "replayjobs",
                "namespace": "ns",
                "name": "job",
            },
        }
    ]
    [recorded] = json.loads(str(found[APPROVED_BY]))
    assert (recorded["user"], recorded["planHash"]) == ("bob", "aaa")


async def test_who_may_not_is_refused_and_told_what_it_takes() -> None:
    error = await refused(AccessReviews(("bob", "break-glass")), job(approve="aaa"), job())
    assert (error.code, "the verb approve on replayjobs" in str(error)) == (403, True)
    error = await refused(AccessReviews(("bob", "approve")), job(break_glass="why"), job())
    assert (error.code, "the verb break-glass on replayjobs" in str(error)) == (403, True)


async def test_what_cannot_be_is_refused_before_anybody_is_asked() -> None:
    rbac = AccessReviews(("ann", "approve"))
    assert "another user must approve it" in str(
        await refused(rbac, job(approve="aaa"), job(requested_by="ann"), "ann")
    )
    assert "aaa" in str(await refused(rbac, job(approve="bbb"), job(requested_by="ann")))
    unplanned = {**job(), "status": {}}
    assert "have a plan yet" in str(await refused(rbac, job(approve="aaa"), unplanned))
    assert rbac.asked == []


@pytest.mark.parametrize("error", [UnavailableError(0, "Unreachable", "nobody answers"), TimeoutError()])
async def test_in_doubt_nothing_is_written(error: Exception) -> None:
    found = await refused(AccessReviews(error=error), job(approve="aaa"), job())
    assert (found.code, "couldn't check whether" in str(found)) == (503, True)


async def test_an_api_server_that_takes_its_time_is_not_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    class Slow(AccessReviews):
        async def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
            await asyncio.Event().wait()
            raise AssertionError

    monkeypatch.setattr(admission, "_REVIEW_SECONDS", 0.01)
    assert "no answer within" in str(await refused(Slow(), job(approve="aaa"), job()))


async def test_the_record_is_admissions_whatever_is_written_there() -> None:
    rbac = AccessReviews()
    assert await admitted(rbac, job(approved_by=FORGED, glass_broken_by="{}"), job()) == {
        APPROVED_BY: None,
        GLASS_BROKEN_BY: None,
    }
    assert await admitted(rbac, job(approved_by=FORGED), None) == {APPROVED_BY: None}
    # A tool that replaces the object takes nothing away.
    assert await admitted(rbac, job(), job(approved_by=FORGED)) == {APPROVED_BY: FORGED}
    assert rbac.asked == []


async def test_a_glass_can_be_broken_by_the_one_who_asked_and_with_the_object_itself() -> None:
    rbac = AccessReviews(("ann", "break-glass"))
    for old, plan in ((None, None), (job(requested_by="ann"), "aaa")):
        found = await admitted(rbac, job(requested_by="ann", break_glass="the shop is down"), old, "ann")
        recorded = json.loads(str(found[GLASS_BROKEN_BY]))
        assert (recorded["user"], recorded["reason"]) == ("ann", "the shop is down")
        assert recorded.get("planHash") == plan


@pytest.mark.parametrize("claim", [{"approve": "aaa"}, {"break_glass": "it is in Git"}])
async def test_a_service_account_approves_only_if_the_chart_names_it(claim: dict[str, str]) -> None:
    account = "system:serviceaccount:argocd:controller"
    rbac = AccessReviews((account, "approve"), (account, "break-glass"))
    old = job(requested_by="ann")
    error = await refused(rbac, job(requested_by="ann", **claim), old, account)
    assert (error.code, rbac.asked) == (403, [])
    assert "add argocd/controller to the Helm value replays.approvingServiceAccounts" in str(error)
    named = ["argocd/controller"]
    found = await admitted(rbac, job(requested_by="ann", **claim), old, account, service_accounts=named)
    assert account in str(found)


async def test_a_replay_from_a_backup_comes_back_without_its_approvals() -> None:
    glass = json.dumps({"user": "dee", "reason": "the shop is down", "at": "2026", "planHash": "aaa"})
    body = job(approve="aaa", approved_by=FORGED, break_glass="the shop is down", glass_broken_by=glass)
    warnings: list[str] = []
    rbac, velero = AccessReviews(), "system:serviceaccount:velero:velero"
    found = await admitted(rbac, body, None, velero, warnings=warnings)
    assert found == {APPROVED_BY: None, GLASS_BROKEN_BY: None}
    assert "a new ReplayJob has no plan yet" in warnings[0]
    assert "dee set it at 2026 for an earlier ReplayJob" in warnings[1]
    assert rbac.asked == []


async def test_a_glass_is_broken_again_by_another_reason() -> None:
    glass = json.dumps({"user": "dee", "reason": "the shop is down", "at": "2026", "planHash": "aaa"})
    rbac = AccessReviews(("dee", "break-glass"))
    found = await admitted(rbac, job(break_glass="it is down again", glass_broken_by=glass), None, "dee")
    assert json.loads(str(found[GLASS_BROKEN_BY]))["reason"] == "it is down again"


async def test_a_second_approver_is_added() -> None:
    rbac = AccessReviews(("bob", "approve"), ("cem", "approve"))
    old = job(requested_by="ann", approve="aaa")
    first = await admitted(rbac, old, job(requested_by="ann"))
    old["metadata"]["annotations"][APPROVED_BY] = first[APPROVED_BY]
    found = await admitted(rbac, job(requested_by="ann", approve="aaa 2"), old, "cem")
    assert [recorded["user"] for recorded in json.loads(str(found[APPROVED_BY]))] == ["bob", "cem"]
    assert REQUESTED_BY not in found


async def test_who_steers_is_recorded_and_nobody_else_can_say_who_it_was() -> None:
    patch: dict[str, Any] = {}
    record_control_user(job(cancel="now", steered_by=FORGED), job(), {"username": "bob"}, patch)
    [recorded] = json.loads(patch["metadata"]["annotations"][STEERED_BY])
    assert (recorded["act"].partition(":")[0], recorded["user"]) == ("cancel", "bob")
    patch = {}
    record_control_user(job(steered_by=FORGED), job(), {"username": "eve"}, patch)
    assert patch == {"metadata": {"annotations": {STEERED_BY: None}}}
    patch = {}
    record_control_user(job(), job(), {"username": "ann"}, patch)
    assert patch == {}


async def admit_cluster(rbac: AccessReviews, user: str, body: Any, old: Any) -> dict[str, str | None]:
    patch: Any = {}
    memo = SimpleNamespace(operator=SimpleNamespace(own=rbac, settings=SimpleNamespace(approving_service_accounts=())))
    await guard_restore(body=body, patch=patch, memo=memo, old=old, userinfo={"username": user}, warnings=[])
    return dict(patch.get("metadata", {}).get("annotations", {}))


async def test_whoever_sets_restore_from_is_its_requester_and_somebody_else_approves() -> None:
    def cluster(archive: str | None, **annotations: str) -> dict[str, Any]:
        spec = {"restoreFrom": {"archive": {"name": archive}}} if archive else {}
        return job(**annotations) | {"spec": spec, "status": {"restore": {"planHash": "aaa"}}}

    rbac, asked = AccessReviews(("ann", "approve"), ("bob", "approve")), cluster("main", requested_by="ann")
    assert await admit_cluster(rbac, "ann", cluster(None), None) == {}
    assert await admit_cluster(rbac, "ann", cluster("main"), cluster(None)) == {REQUESTED_BY: "ann"}
    assert await admit_cluster(rbac, "eve", cluster("main", requested_by="eve"), asked) == {REQUESTED_BY: "ann"}
    assert await admit_cluster(rbac, "bob", cluster("other", requested_by="ann"), asked) == {REQUESTED_BY: "bob"}
    approved = cluster("main", requested_by="ann", approve="aaa")
    with pytest.raises(kopf.AdmissionError, match="ann requested this restore"):
        await admit_cluster(rbac, "ann", approved, asked)
    assert '"user":"bob"' in str((await admit_cluster(rbac, "bob", approved, asked))[APPROVED_BY])
    assert rbac.asked[-1]["resourceAttributes"]["resource"] == "messagingclusters"


@pytest.mark.parametrize(("phase", "requester"), [("Running", "bob"), ("Completed", None)])
async def test_whoever_removes_restore_from_is_the_requester_only_while_it_opens_a_standby(
    phase: str, requester: str | None
) -> None:
    status = {"restore": {"phase": phase, "startTime": "2026-01-01T00:00:00Z", "standby": {}}}
    new = job(requested_by="ann") | {"spec": {}, "status": status}
    old = new | {"spec": {"restoreFrom": {"archive": {"name": "main"}, "follow": True}}}
    assert (await admit_cluster(AccessReviews(), "bob", new, old)).get(REQUESTED_BY) == requester
