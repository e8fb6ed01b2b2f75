"""The end of a RetentionHold."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.plan.hold.release import RELEASED_BY, explain_lost_hold, find_hold_end, hold_time_left
from tests.unit.plan.stored_objects import body

END = datetime(2026, 12, 1, tzinfo=UTC)
RELEASE = {"user": "ann", "reason": "closed", "at": "2026-11-24T00:00:00Z"}


def make_hold(status=None, **spec):
    usual = {"clusterRef": {"name": "demo"}, "topics": ["orders"], "reason": "case"}
    return parse(body("RetentionHold", "case", usual | spec, status=status or {}))


def test_a_hold_expires_at_the_end_of_its_last_day():
    hold, before = make_hold(until="2026-11-30"), END - timedelta(seconds=1)
    assert (find_hold_end(hold, before), hold_time_left(hold, before)) == (None, timedelta(seconds=1))
    assert find_hold_end(hold, END).reason == Reason.EXPIRED
    assert (find_hold_end(make_hold(), END), hold_time_left(make_hold(), END)) == (None, None)


def test_a_release_ends_a_hold_and_is_kept_for_the_audit_log():
    end = find_hold_end(replace(make_hold(until="2026-11-30"), annotations={RELEASED_BY: json.dumps(RELEASE)}), END)
    assert (end.reason, end.released.manifest()) == (Reason.RELEASED, RELEASE)
    assert find_hold_end(replace(make_hold(), annotations={RELEASED_BY: "ann"}), END) is None


def test_a_deletion_ends_only_a_hold_that_keeps_no_topics():
    holding = make_hold({"topics": [{"name": "orders", "cleanupPolicy": "delete", "overridden": False}]})
    assert find_hold_end(replace(holding, deleting=True), END) is None
    assert find_hold_end(replace(make_hold(), deleting=True), END).reason == Reason.RELEASED


@pytest.mark.parametrize(("topics", "present", "waits"), [("ab", [], True), ("ab", ["lost"], False), ("ax", [], False)])
def test_an_ended_hold_waits_only_for_a_missing_hold_that_shares_a_topic(topics, present, waits):
    in_force = {"elsewhere": ["z"], "lost": ["b", "c"]}
    assert (explain_lost_hold(list(topics), in_force, present) is not None) is waits
