"""When a machine is lost, and what is on it. That its kubelet says nothing is never enough."""

from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.cluster.failover.lost_kubernetes_nodes import (
    PodRemoval,
    describe_lost_machines,
    plan_pod_removal,
    takes_pods,
    volume_machine_labels,
)
from sluice.plan.doctor.pods_and_volumes import diagnose_lost_volume

NOW = datetime(2026, 11, 25, 12, tzinfo=UTC)
LATER, EARLIER = "2026-11-25T12:00:30Z", "2026-11-25T11:59:30Z"
OFF = "node.kubernetes.io/out-of-service"
NO_POWER = "node.cloudprovider.kubernetes.io/shutdown"
HOST = "kubernetes.io/hostname"
Body = dict[str, Any]


def machine(name: str = "a", *taints: str, ready: str = "Unknown") -> Body:
    return {
        "metadata": {"name": name, "labels": {HOST: name, "topology.kubernetes.io/zone": "z"}},
        "spec": {"taints": [{"key": key, "effect": "NoExecute"} for key in taints]},
        "status": {"conditions": [{"type": "Ready", "status": ready}]},
    }


def pod(ends: str | None = None) -> Body:
    return {"metadata": {"name": "p", **({"deletionTimestamp": ends} if ends else {})}, "spec": {"nodeName": "a"}}


def volume(*terms: list[tuple[str, str, list[str]]]) -> Body:
    found = [{"matchExpressions": [{"key": k, "operator": o, "values": v} for k, o, v in term]} for term in terms]
    return {"metadata": {"name": "v"}, "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": found}}}}


@given(
    taints=st.lists(st.sampled_from(["node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready", "dedicated"])),
    ready=st.sampled_from(["Unknown", "False", "True"]),
    ends=st.sampled_from([None, EARLIER, LATER]),
)
def test_a_machine_that_is_merely_silent_keeps_its_pods_and_volumes(
    taints: list[str], ready: str, ends: str | None
) -> None:
    silent = machine("a", *taints, ready=ready)
    assert plan_pod_removal(pod(ends), silent, NOW) is None
    assert describe_lost_machines({(HOST, "a")}, [silent]) is None


@pytest.mark.parametrize(
    ("body", "on", "how"),
    [
        pytest.param(pod(), machine("a", OFF), PodRemoval.DELETE, id="it tolerates that its machine is off"),
        pytest.param(pod(EARLIER), machine("a", OFF), None, id="Kubernetes does it"),
        pytest.param(pod(EARLIER), None, None, id="Kubernetes does it, as the machine is gone"),
        pytest.param(pod(), machine("a", NO_POWER), None, id="its machine may be started again"),
        pytest.param(pod(LATER), machine("a", NO_POWER), None, id="its grace isn't over"),
        pytest.param(pod(EARLIER), machine("a", NO_POWER), PodRemoval.FORCE, id="nobody can confirm that it has ended"),
        pytest.param(pod(EARLIER), machine("a", NO_POWER, OFF, ready="True"), None, id="its kubelet knows better"),
    ],
)
def test_pods_are_let_go_that_would_hang_on_a_machine_that_is_off(body: Body, on: Body | None, how: PodRemoval) -> None:
    assert plan_pod_removal(body, on, NOW) is how


def test_a_volume_is_lost_with_the_last_machine_that_has_it() -> None:
    both = volume_machine_labels(volume([(HOST, "In", ["a"])], [(HOST, "In", ["b"]), ("disk", "Exists", [])]))
    assert both == {(HOST, "a"), (HOST, "b")}
    others = machine("c", ready="True")
    assert describe_lost_machines(both, [machine("a", OFF), machine("b"), others]) is None
    assert describe_lost_machines(both, [machine("a", OFF), others]) == "a, b, which is out of service"
    assert describe_lost_machines(both, [others]) == "a, b, which no longer exists"


@pytest.mark.parametrize(
    "elsewhere",
    [
        pytest.param({"spec": {}}, id="a disk on the network"),
        pytest.param(
            volume([("topology.kubernetes.io/zone", "In", ["z"])]), id="one in a zone that has no machines now"
        ),
        pytest.param(
            volume([(HOST, "In", ["a"])], [("topology.kubernetes.io/zone", "In", ["z"])]), id="a replicated one"
        ),
        pytest.param(volume([(HOST, "NotIn", ["b"])]), id="anywhere but there"),
    ],
)
def test_what_others_may_reach_is_never_lost(elsewhere: Body) -> None:
    assert volume_machine_labels(elsewhere) == frozenset()
    assert describe_lost_machines(volume_machine_labels(elsewhere), []) is None


def test_new_pods_find_no_place_where_they_are_kept_out() -> None:
    free = machine(ready="True")
    assert takes_pods(free)
    assert not takes_pods(machine())
    assert not takes_pods({**free, "spec": {"unschedulable": True}})


def test_the_doctor_names_a_volume_whose_machine_is_gone_and_where_to_read_on() -> None:
    claim = {
        "metadata": {"name": "data-0", "namespace": "demo", "labels": {"sluice.dev/cluster": "kafka"}},
        "spec": {"volumeName": "v"},
    }
    disk = volume([(HOST, "In", ["a"])])
    assert list(diagnose_lost_volume(claim, [disk], [machine("a", ready="True")])) == []
    (found,) = diagnose_lost_volume(claim, [disk], [machine("b", ready="True")])
    assert (found.reason, found.what) == ("MachineLost", "its volume is on a, which no longer exists")
    assert found.next == "kubectl -n demo describe messagingclusters.sluice.dev kafka"


def test_a_pod_is_not_forced_off_at_the_last_moment_of_its_grace_period():
    assert plan_pod_removal(pod(NOW.isoformat()), machine("a", NO_POWER), NOW) is None


def test_a_machine_that_is_ready_keeps_its_pods_and_volumes_in_spite_of_its_taint():
    ready = machine("a", OFF, ready="True")
    assert plan_pod_removal(pod(), ready, NOW) is None
    assert describe_lost_machines({(HOST, "a")}, [ready]) is None


def test_other_conditions_and_taints_of_a_machine_make_no_difference():
    for ready, how in (("True", None), ("False", PodRemoval.DELETE)):
        host = machine("a", "dedicated", OFF, ready=ready)
        host["status"]["conditions"].append({"type": "DiskPressure", "status": "True"})
        assert plan_pod_removal(pod(), host, NOW) is how


def test_a_machine_without_conditions_or_taints_is_neither_ready_nor_lost():
    new = {"metadata": {"labels": {HOST: "a"}}}
    assert not takes_pods(new)
    assert describe_lost_machines({(HOST, "a")}, [new]) is None


def test_a_volume_that_selects_its_machine_by_a_field_is_never_lost():
    by_field = {"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchFields": []}]}}}}
    assert volume_machine_labels(by_field) == frozenset()
