"""What admission and the doctor say about ``growTo`` and the claims' labels and annotations."""

import pytest

from sluice.plan.admission.rules import ClusterView, find_warnings, list_refusals
from sluice.plan.doctor.finding import Severity
from sluice.plan.doctor.object_advice import diagnose_object
from tests.unit.plan.stored_objects import CREATED, body

NODES = [{"id": 100, "name": "demo-b-100", "pool": "b", "ready": True, "current": True}]


def cluster(*, controllers=None, status=None, **storage):
    pools = [
        {"name": "c", "roles": ["controller"], "replicas": 3, "storage": {"size": "10Gi", **(controllers or {})}},
        {"name": "b", "roles": ["broker"], "replicas": 3, "storage": {"size": "500Gi", **storage}},
    ]
    return body("MessagingCluster", "demo", {"nodePools": pools}, status=status or {})


def describe_disk(room="Enough"):
    return {"nodes": NODES, "storage": [{"broker": 100, "room": room, "size": "738.1Gi", "used": "500Gi"}]}


def warn(new, old):
    return [text for text in find_warnings(new, old, ClusterView()) if "volume" in text]


@pytest.mark.parametrize(
    ("storage", "words"),
    [
        ({"growTo": "400Gi"}, "smaller than its storage.size 500Gi"),
        ({"labels": {"sluice.dev/pool": "x"}}, "reserved"),
        ({"labels": {"app.kubernetes.io/instance": "x"}}, "reserved"),
        ({"annotations": {"sluice.dev/encrypted": "true"}}, "reserved"),
        ({"annotations": {"volume.beta.kubernetes.io/storage-class": "other"}}, "reserved"),
        ({"labels": {"cost center": "x"}}, "doesn't accept that key"),
        ({"labels": {"team": "a b"}}, "doesn't accept its value"),
    ],
)
def test_what_cannot_work_is_refused(storage, words):
    (refusal,) = list_refusals(cluster(**storage), None, ClusterView())
    assert words in refusal


def test_what_can_work_is_admitted_without_a_warning():
    new = cluster(growTo="0.5Ti", labels={"example.com/team": ""}, annotations={"Example.com/Note": "a b"})
    assert list_refusals(new, None, ClusterView()) == warn(new, None) == []


def test_whoever_sets_a_limit_for_controllers_learns_that_they_grow_only_when_full():
    new = cluster(controllers={"growTo": "50Gi"})
    assert "only after it is full" in warn(new, cluster())[0]
    assert warn(new, new) == []


@pytest.mark.parametrize(("storage", "field"), [({}, "storage.size"), ({"growTo": "600Gi"}, "storage.growTo")])
def test_whoever_takes_the_limit_below_grown_volumes_learns_that_new_ones_will_be_smaller(storage, field):
    old = cluster(growTo="2Ti", status=describe_disk())
    assert f"Raise {field}" in warn(cluster(**storage), old)[0]
    assert warn(cluster(growTo="1Ti"), old) == warn(cluster(size="750Gi"), old) == []


@pytest.mark.parametrize(
    ("can_grow", "reason", "expected"),
    [
        ("True", "Ready", {"DiskFilling": Severity.NOTE}),
        ("False", "VolumeExpansionFailed", {"DiskFilling": Severity.WARNING, "VolumeExpansionFailed": Severity.ERROR}),
    ],
)
def test_a_filling_disk_worries_the_doctor_only_if_it_cannot_grow(can_grow, reason, expected):
    ready = {"type": "Ready", "status": "True", "reason": "Ready", "lastTransitionTime": CREATED.isoformat()}
    conditions = [ready, ready | {"type": "VolumesCanGrow", "status": can_grow, "reason": reason}]
    filling = cluster(growTo="2Ti", status=describe_disk("Filling") | {"conditions": conditions})
    found = list(diagnose_object(filling, CREATED))
    assert {one.reason: one.severity for one in found} == expected
    assert not any("storage.size" in one.what for one in found)
