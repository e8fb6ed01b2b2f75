"""The doctor names the StorageClass if it is why a node has no volume, or one out of reach."""

from typing import Any

import pytest

from sluice.plan.doctor.cluster_checks import diagnose_cluster
from tests.unit.plan.doctor.facts import NOW, OLD, make_cluster_facts, pod

Body = dict[str, Any]


def claim(storage_class: str | None, phase: str = "Pending") -> Body:
    spec = {"storageClassName": storage_class} if storage_class else {}
    meta = {"name": "data-kafka-nodes-0", "namespace": "demo", "creationTimestamp": OLD}
    return {"metadata": meta, "spec": spec, "status": {"phase": phase}}


def storage_class(name: str, mode: str = "Immediate") -> Body:
    return {"metadata": {"name": name}, "volumeBindingMode": mode}


@pytest.mark.parametrize(
    ("named", "says"),
    [
        (None, "it specifies no StorageClass, and the Kubernetes cluster has no default class"),
        ("fast", "there is no StorageClass fast"),
        ("slow", "StorageClass slow hasn't provisioned one"),
    ],
)
def test_a_claim_without_a_volume_says_why(named: str | None, says: str) -> None:
    found = diagnose_cluster(make_cluster_facts(volumes=[claim(named)], classes=[storage_class("slow")]), NOW)
    [finding] = [one for one in found if one.reason == "NotBound"]
    assert says in finding.what


@pytest.mark.parametrize(
    "words", ["had volume node affinity conflict", "didn't match PersistentVolume's node affinity"]
)
@pytest.mark.parametrize(("mode", "count"), [("Immediate", 1), ("WaitForFirstConsumer", 0)])
def test_a_volume_in_another_zone_than_its_pod_may_run_in_is_the_classes_fault(
    mode: str, count: int, words: str
) -> None:
    message = f"0/3 nodes are available: 3 node(s) {words}."
    scheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    waiting = pod(conditions=[scheduled])
    waiting["spec"] = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-kafka-nodes-0"}}]}
    found = diagnose_cluster(
        make_cluster_facts(pods=[waiting], volumes=[claim("slow", "Bound")], classes=[storage_class("slow", mode)]), NOW
    )
    told = [one.what for one in found if one.reason == "WrongZone"]
    assert len(told) == count
    assert all("volumeBindingMode WaitForFirstConsumer" in what for what in told)
