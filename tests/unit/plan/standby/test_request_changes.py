"""A changed request for a promotion loses its approvals, and keeps its break-glass only if it just gives up more."""

import json
from dataclasses import replace

import pytest

from sluice.api.base import REQUESTED_BY
from sluice.api.restore import RestoreFrom
from sluice.plan.approval.approvers import GLASS_BROKEN_BY, RecordedGlassBreak
from sluice.plan.standby.promotion import hash_promotion
from sluice.plan.standby.record import RequestExtension
from sluice.plan.standby.request_changes import list_covered_extensions, list_extended_plans, track_promotion_request
from tests.unit.plan.standby.standby_records import make_record

FOLLOWING = replace(make_record(), random_id="s1")
WITHDRAWN = RestoreFrom.model_validate({"archive": {"name": "main"}, "follow": True})
OPEN_NOW = "s1/INC-1"


def request(*missing, **promote):
    promote = {"mode": "Failover", "standbyId": "s1", "reason": "INC-1"} | promote
    return RestoreFrom.model_validate(WITHDRAWN.manifest() | {"allowMissing": missing or None, "promote": promote})


def track(*specs, glass=None):
    """The record after cy has applied these specs in turn, and the plan hash of each."""
    annotations = {REQUESTED_BY: "cy"}
    if glass is not None:
        annotations[GLASS_BROKEN_BY] = json.dumps({"user": "ann", "reason": "why", "at": "t", "planHash": glass})
    record, hashes = FOLLOWING, []
    for spec in specs:
        record = track_promotion_request(spec, record, annotations)
        hashes.append(hash_promotion(spec, record))
    return record, hashes


@pytest.mark.parametrize("spec", [WITHDRAWN, request(standbyId="another")])
def test_a_spec_without_a_request_for_this_standby_changes_nothing(spec):
    assert track(spec, spec)[0] == FOLLOWING


def test_a_request_keeps_its_plan_until_it_is_withdrawn():
    record, (first, repeated, _, again) = track(request(), request(), WITHDRAWN, request())
    assert (first == repeated != again, record.cancellations, record.extensions) == (True, 1, ())


@pytest.mark.parametrize(
    ("before", "after", "added", "opens_now"),
    [
        (request("topics/a"), request("topics/c", "topics/a", "topics/b"), ("topics/b", "topics/c"), False),
        (request("topics/a"), request("topics/a", openNow=OPEN_NOW), (), True),
        (request(), request("topics/a", openNow=OPEN_NOW), ("topics/a",), True),
        (request(openNow=OPEN_NOW), request("topics/a", openNow=OPEN_NOW), ("topics/a",), False),
    ],
)
def test_giving_up_more_is_an_extension_of_the_previous_plan(before, after, added, opens_now):
    record, (first, second, repeated) = track(before, after, after)
    assert record.extensions == (RequestExtension(first, "cy", added, opens_now),)
    assert (first != second == repeated, record.allow_missing) == (True, tuple(after.allow_missing))


@pytest.mark.parametrize(
    "other",
    [
        WITHDRAWN,
        request(openNow=OPEN_NOW),
        request("topics/b", openNow=OPEN_NOW),
        request("topics/a", "topics/b"),
        request("topics/a", "topics/b", reason="INC-2"),
        request("topics/a", "topics/b", mode="Switchover"),
    ],
)
def test_any_other_change_ends_all_extensions(other):
    record, hashes = track(request(), request("topics/a", openNow=OPEN_NOW), other)
    assert (record.extensions, record.cancellations, len(set(hashes))) == ((), 2, 3)


def test_a_switchover_has_no_extensions():
    assert track(request(mode="Switchover"), request("topics/a", mode="Switchover"))[0].extensions == ()


@pytest.mark.parametrize(("glass", "is_noted"), [(None, False), ("other", False), (0, True), (1, True)])
def test_an_entry_that_keeps_the_plan_is_noted_once_and_only_under_a_break_glass(glass, is_noted):
    plain, extended, with_gap = request(), request("topics/a"), request("topics/a", "offsets/gap")
    _, plans = track(plain, extended)
    glass = plans[glass] if is_noted else glass
    record, hashes = track(plain, extended, with_gap, with_gap, extended, with_gap, glass=glass)
    assert set(hashes[1:]) == {plans[1]}
    assert [one.allow_missing for one in record.extensions] == [("topics/a",), ("offsets/gap",)][: 1 + is_noted]


def test_an_extension_by_an_unknown_user_names_nobody():
    record = track_promotion_request(request("topics/a"), track(request())[0], {})
    assert [one.user for one in record.extensions] == [""]


@pytest.mark.parametrize(("plan", "covered"), [("a", "abbc"), ("b", "bbc"), ("c", "c"), ("d", ""), (None, "")])
def test_a_break_glass_covers_the_extensions_from_its_plan_on(plan, covered):
    record = replace(FOLLOWING, extensions=tuple(RequestExtension(each, "cy", (), True) for each in "abbc"))
    glass = RecordedGlassBreak(user="ann", reason="why", at="t", plan_hash=plan)
    assert list_extended_plans(record) == list("abbc")
    assert "".join(one.plan_hash for one in list_covered_extensions(record, glass)) == covered
