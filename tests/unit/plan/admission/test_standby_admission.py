"""The warnings for changes to a standby's spec."""

from datetime import UTC, datetime

import pytest

from sluice.api.base import API_VERSION
from sluice.plan.admission.review import review_spec
from sluice.plan.admission.rules import ClusterView

FOLLOW = {"archive": {"name": "main"}, "follow": True}
STANDBY = {"id": "s1", "state": "Following", "primaryKafkaId": "east", "timeline": 1}
RESTORE = {"phase": "Running", "startTime": "2026-01-01T00:00:00Z", "standby": STANDBY}


def list_warnings(before, wanted, status):
    def make_cluster(restore_from):
        spec = {"external": {"bootstrapServers": ["kafka:9092"]}}
        if restore_from:
            spec |= {"restoreFrom": restore_from}
        meta = {"name": "west", "namespace": "ns"}
        return {"apiVersion": API_VERSION, "kind": "MessagingCluster", "metadata": meta, "spec": spec, "status": status}

    verdict = review_spec(make_cluster(wanted), make_cluster(before), ClusterView(), datetime.now(UTC))
    assert not verdict.refusals
    return verdict.warnings


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        (None, "without closing the primary"),
        (FOLLOW | {"follow": False}, "remains a standby"),
        (FOLLOW | {"promote": {"mode": "Switchover", "standbyId": "s0"}}, "the id of this standby is s1"),
    ],
)
def test_a_change_that_is_no_promotion_gets_a_warning_until_the_standby_is_promoted(wanted, expected):
    [warning] = list_warnings(FOLLOW, wanted, {"restore": RESTORE})
    assert expected in warning
    assert not list_warnings(FOLLOW, wanted, {"restore": RESTORE | {"phase": "Completed"}})


def test_a_comparison_of_manifests_warns_of_the_removal_although_it_has_no_status():
    [warning] = list_warnings(FOLLOW, None, {})
    assert warning.startswith("unless this cluster has been promoted, removing spec.restoreFrom")
    assert not list_warnings(FOLLOW | {"follow": False}, None, {})


def test_a_promotion_gets_no_warning():
    wanted = FOLLOW | {"promote": {"mode": "Switchover", "standbyId": "s1"}}
    assert not list_warnings(FOLLOW, wanted, {"restore": RESTORE})


@pytest.mark.parametrize(
    ("mode", "value", "expected"),
    [
        ("Failover", "s1/INC-7", None),
        ("Failover", "s1/INC-6", 'This one needs "s1/INC-7"'),
        ("Failover", "s0/INC-7", 'This one needs "s1/INC-7"'),
        ("Failover", "true", 'This one needs "s1/INC-7"'),
        ("Switchover", "s1/INC-7", "never applies to a switchover"),
    ],
)
def test_open_now_gets_a_warning_unless_it_repeats_the_request_of_a_failover(mode, value, expected):
    wanted = FOLLOW | {"promote": {"mode": mode, "standbyId": "s1", "reason": "INC-7", "openNow": value}}
    warnings = list_warnings(FOLLOW, wanted, {"restore": RESTORE})
    assert [expected in warning for warning in warnings] == ([True] if expected else [])


def test_a_previous_primary_cannot_follow_its_successor():
    ready = {"type": "Ready", "status": "False", "reason": "Demoted", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    [warning] = list_warnings(None, FOLLOW, {"conditions": [ready]})
    assert "create a new cluster" in warning
