"""The limits of approvals and of a break-glass, and the records that admission keeps of them."""

import json

import pytest

from sluice.api.base import REQUESTED_BY
from sluice.api.erasure import ERASURE
from sluice.api.replay_approval import BrokenGlass, ReplayApproval
from sluice.plan.approval.approvers import (
    APPROVED_BY,
    GLASS_BROKEN_BY,
    ApprovalVerb,
    broken_glass,
    claim_annotation,
    decide_approval,
    explain_bad_glass_reason,
    explain_refused_claim,
    explain_restored_claim,
    parse_plan_hash,
    plan_hash,
    read_approvals,
    service_account_refusal,
)

AT = "2026-11-24T12:00:00Z"
GLASS = BrokenGlass(user="dee", reason="incident", at=AT)


def record_glass(plan=None):
    return dict([claim_annotation(ApprovalVerb.BREAK_GLASS, "incident", "dee", AT, plan, {})])


def record_approvals(*given):
    return {APPROVED_BY: json.dumps([{"user": user, "planHash": plan, "at": AT} for user, plan in given])}


@pytest.mark.parametrize(("length", "is_accepted"), [(0, False), (1, True), (1000, True), (1001, False)])
def test_the_reason_of_a_break_glass_has_up_to_a_thousand_characters(length, is_accepted):
    assert (explain_bad_glass_reason("x" * length) is None) == is_accepted


@pytest.mark.parametrize(("text", "named"), [("aaa", "aaa"), (" aaa  again ", "aaa"), ("", ""), (" ", "")])
def test_an_approval_refers_to_the_plan_in_its_first_word(text, named):
    assert parse_plan_hash(text) == named


def test_an_empty_approval_does_not_fit_an_empty_plan_hash():
    assert explain_refused_claim(ApprovalVerb.APPROVE, "", "bob", "ann", "") is not None


@pytest.mark.parametrize("requester", [None, ""])
def test_anybody_may_approve_if_the_requester_is_unknown(requester):
    for user in ("bob", ""):
        assert explain_refused_claim(ApprovalVerb.APPROVE, "aaa", user, requester, "aaa") is None


@pytest.mark.parametrize(
    ("user", "is_accepted"),
    [
        ("bob", True),
        ("oidc:ci:bot", True),
        ("system:serviceaccount:ci:bot", True),
        ("system:serviceaccount:ci:other", False),
        ("system:serviceaccount:other:bot", False),
    ],
)
def test_people_and_the_listed_service_accounts_may_approve(user, is_accepted):
    assert (service_account_refusal(ApprovalVerb.APPROVE, user, ["ci/bot"]) is None) == is_accepted


@pytest.mark.parametrize(("text", "is_ignored"), [("incident", True), (" incident ", True), ("another", False)])
def test_a_new_object_does_not_repeat_the_break_glass_of_its_backup(text, is_ignored):
    assert (explain_restored_claim(ApprovalVerb.BREAK_GLASS, text, record_glass("aaa")) is not None) == is_ignored
    assert explain_restored_claim(ApprovalVerb.BREAK_GLASS, text, {}) is None


def test_the_records_are_compact_json_with_the_user_the_plan_and_the_time():
    earlier = record_approvals(("bob", "aaa"), ("eve", "old"))
    name, value = claim_annotation(ApprovalVerb.APPROVE, "aaa", "cem", "later", "aaa", earlier)
    expected = [{"user": "bob", "planHash": "aaa", "at": AT}, {"user": "cem", "planHash": "aaa", "at": "later"}]
    assert (name, json.loads(value), " " in value) == (APPROVED_BY, expected, False)
    assert json.loads(record_glass("aaa")[GLASS_BROKEN_BY]) == GLASS.manifest() | {"planHash": "aaa"}


def test_an_approval_that_is_recorded_without_a_plan_is_for_none():
    recorded = dict([claim_annotation(ApprovalVerb.APPROVE, "aaa", "bob", AT, None, {})])
    assert [approval.plan_hash for approval in read_approvals(recorded)] == [""]


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"plan": {"hash": "aaa"}}, "aaa"),
        ({"rewind": {"hash": "bbb"}}, "bbb"),
        ({"restore": {"planHash": "ccc"}}, "ccc"),
        ({"plan": None, "restore": None}, None),
    ],
)
def test_the_plan_of_each_kind_can_be_approved(status, expected):
    assert plan_hash(status) == expected


@pytest.mark.parametrize(
    ("broken_for", "first", "extended", "applies"),
    [
        ("aaa", "old", (), True),
        ("old", None, (), False),
        ("old", None, ("old",), True),
        ("old", None, ("other",), False),
        (None, None, (), True),
        (None, "aaa", (), True),
        (None, "old", (), False),
    ],
)
def test_a_break_glass_covers_its_plan_and_the_extensions_of_that_plan(broken_for, first, extended, applies):
    before = first and ReplayApproval(plan_hash=first, needed=1)
    assert broken_glass(record_glass(broken_for), "aaa", before, extended) == (GLASS if applies else None)


def test_an_extension_keeps_a_break_glass_but_not_the_approvals():
    approved = {REQUESTED_BY: "ann"} | record_approvals(("bob", "old"))
    assert decide_approval("job", approved, 1, "aaa", None, extended=["old"]).waits
    ruling = decide_approval("job", approved | record_glass("old"), 1, "aaa", None, extended=["old"])
    assert ruling.approval == ReplayApproval(plan_hash="aaa", needed=1, approvers=[], broken_glass=GLASS)


def test_only_a_break_glass_for_another_plan_is_mentioned_to_those_who_wait():
    assert "dee" in decide_approval("job", record_glass("old"), 1, "aaa", None, ERASURE).waits
    assert "break-glass" not in decide_approval("job", {}, 1, "aaa", None, ERASURE).waits
