"""Who lets a replay begin: others than the one who asked, for this plan and no other, as many as were asked for."""

import json
from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.base import REQUESTED_BY
from sluice.api.cluster import MessagingClusterSpec, MessagingClusterStatus
from sluice.api.objects import Cluster, Key
from sluice.plan.approval.approvers import (
    APPROVED_BY,
    GLASS_BROKEN_BY,
    STRICTEST,
    ApprovalRuling,
    ApprovalVerb,
    approvals_needed,
    broken_glass,
    claim_annotation,
    decide_approval,
    explain_refused_claim,
    find_claims,
    read_approvals,
)

AT = "2026-11-24T12:00:00Z"
USERS = st.sampled_from(["ann", "bob", "cem", "dee"])
HASHES = st.sampled_from(["aaa", "bbb"])


def after(*acts: tuple[str, str], asked_by: str | None = "ann") -> dict[str, str]:
    """Annotations after these (user, plan hash) have approved, one after the other."""
    found = {REQUESTED_BY: asked_by} if asked_by is not None else {}
    for user, plan in acts:
        name, value = claim_annotation(ApprovalVerb.APPROVE, plan, user, AT, plan, found)
        found[name] = value
    return found


def ruling(annotations: dict[str, str], needed: int = 1, before: Any = None) -> ApprovalRuling:
    return decide_approval("job", annotations, needed, "aaa", before)


def cluster(approvals: int | None) -> Cluster:
    policy = {} if approvals is None else {"replayPolicy": {"approvals": approvals}}
    return Cluster(
        key=Key("MessagingCluster", "ns", "demo"),
        uid="u",
        generation=1,
        resource_version="1",
        created=datetime(2026, 1, 1, tzinfo=UTC),
        spec=MessagingClusterSpec.model_validate({"external": {"bootstrapServers": ["k:1"]}, **policy}),
        status=MessagingClusterStatus(),
    )


# -- what is needed ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("of_cluster", "of_topic", "expected"),
    [
        (None, None, 0),
        (1, None, 1),
        (None, {"approvals": 2}, 2),
        (2, {"approvals": 0}, 2),
        (0, {"approvals": 1}, 1),
        (None, {}, 0),
        (None, {"approvals": "many"}, STRICTEST),
    ],
)
def test_the_stricter_of_cluster_and_topic_counts(of_cluster: int | None, of_topic: Any, expected: int) -> None:
    topics = [] if of_topic is None else [{"spec": {}}, {"spec": {"replayPolicy": of_topic}}]
    assert approvals_needed(cluster(of_cluster), topics) == expected


def test_where_nothing_is_asked_for_a_replay_begins_and_nothing_is_said_of_it() -> None:
    assert ruling(after(), needed=0) == ApprovalRuling()


# -- who counts --------------------------------------------------------------------------------------------------------


@given(st.lists(st.tuples(USERS, HASHES), max_size=8), st.integers(1, 2), st.sampled_from(["ann", None, ""]))
def test_it_begins_exactly_when_enough_others_have_approved_this_plan(
    acts: list[tuple[str, str]], needed: int, asked_by: str | None
) -> None:
    last_plan = acts[-1][1] if acts else "aaa"
    counted = {user for user, plan in acts if plan == "aaa"} - {asked_by} if last_plan == "aaa" else set()
    # A plan that came between has taken the earlier ones' place.
    since = next((n for n in range(len(acts), 0, -1) if acts[n - 1][1] != "aaa"), 0)
    counted &= {user for user, _ in acts[since:]}
    found = ruling(after(*acts, asked_by=asked_by), needed)
    wanted = needed if asked_by else needed + 1
    assert (found.waits is None) == (len(counted) >= wanted)
    if found.approval is not None:
        assert {approver.user for approver in found.approval.approvers} == counted
        assert (found.approval.plan_hash, found.approval.needed) == ("aaa", wanted)


def test_who_approves_twice_counts_once_and_keeps_the_first_time() -> None:
    first = after(("bob", "aaa"))
    assert claim_annotation(ApprovalVerb.APPROVE, "aaa again", "bob", "later", "aaa", first) == (
        APPROVED_BY,
        first[APPROVED_BY],
    )


def test_what_waits_says_for_whom_and_how() -> None:
    assert ruling(after(("bob", "aaa")), needed=2).waits == (
        "plan aaa needs 2 approvals from someone other than ann, and has 1 (bob) so far. To approve it, run kubectl "
        "sluice replay approve job (or set the annotation sluice.dev/approve: aaa with "
        "kubectl annotate --field-manager=sluice-cli)"
    )
    assert "3 approvals from different people (the requester is unknown), and has none" in str(
        ruling({}, needed=2).waits
    )


def test_a_broken_glass_lets_it_begin_with_whatever_approvals_there_are() -> None:
    annotations = after(("bob", "aaa"))
    name, value = claim_annotation(ApprovalVerb.BREAK_GLASS, " the shop is down ", "ann", AT, "aaa", annotations)
    found = ruling(annotations | {name: value}, needed=2).approval
    assert found is not None
    assert found.broken_glass is not None
    assert (found.broken_glass.user, found.broken_glass.reason) == ("ann", "the shop is down")
    assert [approver.user for approver in found.approvers] == ["bob"]


@pytest.mark.parametrize("broken_for", ["aaa", None])
def test_a_broken_glass_counts_for_one_plan_and_another_one_waits_again(broken_for: str | None) -> None:
    """One that stands in the manifest was broken before there was a plan: it is for the first."""
    name, value = claim_annotation(ApprovalVerb.BREAK_GLASS, "the shop is down", "dee", AT, broken_for, {})
    annotations = after() | {name: value}
    first = ruling(annotations).approval
    assert first is not None
    assert first.broken_glass is not None
    assert ruling(annotations, before=first).approval == first
    said = decide_approval("job", annotations, 1, "bbb", first).waits or ""
    assert said.startswith("plan bbb needs 1 approval")
    assert said.endswith("The break-glass override by dee applied only to an earlier plan")


def test_where_enough_have_approved_no_glass_was_broken() -> None:
    annotations = after(("bob", "aaa"))
    name, value = claim_annotation(ApprovalVerb.BREAK_GLASS, "why", "ann", AT, "aaa", annotations)
    found = ruling(annotations | {name: value}).approval
    assert found is not None
    assert found.broken_glass is None


def test_what_was_decided_stays_when_annotations_vanish_and_policies_change() -> None:
    decided = ruling(after(("bob", "aaa"))).approval
    assert ruling({}, needed=2, before=decided) == ApprovalRuling(decided)
    assert decide_approval("job", {}, 2, "bbb", decided).waits is not None


@given(st.text(max_size=40))
def test_what_is_no_record_of_admission_counts_for_nothing(text: str) -> None:
    assert read_approvals({APPROVED_BY: text}) == [] or json.loads(text)
    assert broken_glass({GLASS_BROKEN_BY: text}, "aaa", None) is None


# -- what admission asks -----------------------------------------------------------------------------------------------


def test_only_what_is_new_is_claimed() -> None:
    old = {"sluice.dev/approve": "aaa"}
    assert find_claims(old, old) == {}
    assert find_claims({}, old) == {}
    assert find_claims({"sluice.dev/approve": "aaa second"}, old) == {ApprovalVerb.APPROVE: "aaa second"}
    assert find_claims({"sluice.dev/break-glass": "why"}, {}) == {ApprovalVerb.BREAK_GLASS: "why"}


@pytest.mark.parametrize(
    ("verb", "text", "user", "plan", "why"),
    [
        (ApprovalVerb.APPROVE, "aaa", "bob", "aaa", None),
        (ApprovalVerb.APPROVE, "aaa 2026-11-24", "bob", "aaa", None),
        (ApprovalVerb.APPROVE, "aaa", "ann", "aaa", "ann requested this replay"),
        (ApprovalVerb.APPROVE, "bbb", "bob", "aaa", "refers to plan bbb, but the plan of this replay is aaa"),
        (ApprovalVerb.APPROVE, "", "bob", "aaa", "refers to plan (none)"),
        (ApprovalVerb.APPROVE, "aaa", "bob", None, "doesn't have a plan yet"),
        (ApprovalVerb.BREAK_GLASS, "the shop is down", "ann", None, None),
        (ApprovalVerb.BREAK_GLASS, "  ", "ann", "aaa", "needs a reason"),
        (ApprovalVerb.BREAK_GLASS, "x" * 1001, "ann", "aaa", "at most 1,000 characters"),
    ],
)
def test_what_cannot_be_is_refused_with_a_sentence(
    verb: ApprovalVerb, text: str, user: str, plan: str | None, why: str | None
) -> None:
    found = explain_refused_claim(verb, text, user, "ann", plan)
    assert found is None if why is None else why in (found or "")
