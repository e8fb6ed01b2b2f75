"""The approve and break-glass annotations that admission acts on, rejects or ignores."""

import pytest

from sluice.api.erasure import ERASURE
from sluice.plan.admission.request_annotations import find_effective_claims, review_claims
from sluice.plan.approval.approvers import ApprovalVerb

APPROVAL, GLASS = {ApprovalVerb.APPROVE: "aaa"}, {ApprovalVerb.BREAK_GLASS: "incident"}


def build_erasure(claims):
    return {"metadata": {"annotations": {verb.annotation: text for verb, text in claims.items()}}}


@pytest.mark.parametrize(
    ("before", "effective", "warnings"),
    [(None, GLASS, 1), ({}, APPROVAL | GLASS, 0), (GLASS, APPROVAL, 0), (APPROVAL | GLASS, {}, 0)],
)
def test_new_claims_take_effect_except_the_approval_of_a_new_object(before, effective, warnings):
    body, old = build_erasure(APPROVAL | GLASS), None if before is None else build_erasure(before)
    verdict = review_claims(body, old, ERASURE)
    assert find_effective_claims(body, old, ERASURE) == effective
    assert (verdict.refusals, ["Erasure" in warning for warning in verdict.warnings]) == ([], [True] * warnings)


def test_a_break_glass_without_a_reason_is_rejected_only_when_it_is_set():
    body = build_erasure({ApprovalVerb.BREAK_GLASS: " "})
    assert [len(review_claims(body, old, ERASURE).refusals) for old in (None, build_erasure({}), body)] == [1, 1, 0]
