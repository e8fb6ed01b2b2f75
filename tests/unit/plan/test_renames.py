"""A new object takes over from a deleted one, if it arrives in time."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.objects import parse
from sluice.plan.late_requests import deletion_deadline
from sluice.plan.renames import count_grace_left, is_tracked_by_argo_cd, may_succeed, order_by_deletion
from tests.unit.plan.stored_objects import body, topic

NOON = datetime(2026, 11, 24, 12, tzinfo=UTC)
TRACKING_ID = "argocd.argoproj.io/tracking-id"
TENANTS = [{"namespace": "tenant", "prefixes": ["tenant."]}]
SPEC = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["shop", "other", "tenant"], "tenants": TENANTS}
CLUSTER = parse(body("MessagingCluster", "demo", SPEC, namespace="kafka"))


def claim(*, created=-100, deleted=None, has_topic=False, tracked=False, namespace="shop"):
    """A Topic for the topic ``orders``. Its times are seconds after noon."""
    made = topic("object", namespace=namespace, topicName="orders")
    for field, seconds in (("creationTimestamp", created), ("deletionTimestamp", deleted)):
        if seconds is not None:
            made["metadata"][field] = (NOON + timedelta(seconds=seconds)).isoformat()
    if tracked:
        made["metadata"]["annotations"] = {TRACKING_ID: "app"}
    return made | {"status": {"topicName": "orders"} if has_topic else {}}


def test_only_an_object_with_a_tracking_id_is_tracked():
    assert is_tracked_by_argo_cd(claim(tracked=True))
    assert not is_tracked_by_argo_cd(claim())
    assert not is_tracked_by_argo_cd({"metadata": {"annotations": {TRACKING_ID: ""}}})


def test_a_deletion_expires_after_a_quarter_of_an_hour():
    assert deletion_deadline(claim(deleted=0)) == NOON + timedelta(minutes=15)


@pytest.mark.parametrize(
    ("waited", "age", "left"), [(0, 0, 32), (31.5, 31, 0.5), (40, 40, 0), (2, 300, 30), (2, 301, 0), (2, -3600, 30)]
)
def test_the_grace_period_runs_by_the_operators_timer_unless_the_deletion_is_old(waited, age, left):
    assert count_grace_left(claim(deleted=0), waited, NOON + timedelta(seconds=age)) == left


@pytest.mark.parametrize(
    ("old", "new", "succeeds"),
    [
        ({}, {}, True),
        ({"has_topic": False}, {}, False),
        ({}, {"deleted": 0}, False),
        ({}, {"namespace": "other"}, False),
        ({"namespace": "stranger"}, {"namespace": "stranger"}, False),
        ({"namespace": "tenant"}, {"namespace": "tenant"}, False),
        ({}, {"has_topic": True}, False),
        ({"deleted": 0}, {"has_topic": True, "created": 99}, True),
        ({"deleted": 0}, {"created": 0}, True),
        ({"deleted": 0}, {"created": 1}, False),
        ({"deleted": 0, "tracked": True}, {"created": 30}, True),
        ({"deleted": 0, "tracked": True}, {"created": 31}, False),
        ({"deleted": 0}, {"created": 30, "tracked": True}, False),
    ],
)
def test_a_successor_is_of_the_same_namespace_and_arrives_before_the_grace_period_ends(old, new, succeeds):
    assert may_succeed(claim(**{"has_topic": True, **old}), claim(**new), CLUSTER) is succeeds


def test_the_object_that_was_in_charge_last_is_sorted_last():
    claims = [claim(created=-1, deleted=1), claim(created=-9, deleted=2), claim(created=-8, deleted=2)]
    claims += [claim(created=-20), claim(created=-10)]
    assert sorted([claims[at] for at in (4, 2, 3, 1, 0)], key=order_by_deletion) == claims
