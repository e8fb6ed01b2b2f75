"""How pods are read."""

from datetime import UTC, datetime, timedelta
from typing import Any, cast

import pytest

from sluice.api.objects import Cluster, parse
from sluice.engine.cluster.certificates import ClusterCertificates
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.upgrade.restarts import find_cold_brokers, node_states, why_stale
from sluice.kube import pki
from sluice.manifests import labels, names, node_files
from sluice.manifests.node import Node
from sluice.plan.cluster.nodes.kafka_container_status import serving_since
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.pods.pod_health import pod_health, unready_since
from sluice.plan.cluster.upgrade.soak import UpgradeNode

NOW = datetime(2026, 11, 24, tzinfo=UTC)


def demo() -> Cluster:
    """A cluster of one node."""
    meta = {"namespace": "here", "name": "demo", "uid": "u", "creationTimestamp": "2026-11-24T00:00:00Z"}
    pool = {"name": "nodes", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}
    found: Cluster = parse({"kind": "MessagingCluster", "metadata": meta, "spec": {"nodePools": [pool]}})
    return found


def written(time: datetime) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ")


def health_of(body: dict[str, Any] | None) -> tuple[NodeHealth, str]:
    return pod_health(body, NOW)


def pod(*, ready: bool = False, container: dict[str, Any] | None = None, **status: Any) -> dict[str, Any]:
    conditions = [{"type": "Ready", "status": "True" if ready else "False"}, *status.pop("conditions", ())]
    statuses = [{"name": "kafka", **container}] if container else []
    return {
        "metadata": {"name": "demo-nodes-0-0"},
        "status": {"conditions": conditions, "containerStatuses": statuses, **status},
    }


def test_a_pod_that_is_ready_or_on_its_way_is_let_alone() -> None:
    assert health_of(pod(ready=True))[0] is NodeHealth.READY
    assert health_of(None)[0] is NodeHealth.STARTING
    assert health_of(pod(container={"state": {"running": {}}, "restartCount": 0}))[0] is NodeHealth.STARTING
    leaving = {**pod(ready=True), "metadata": {"deletionTimestamp": "2026-11-24T00:00:00Z"}}
    assert health_of(leaving)[0] is NodeHealth.STARTING


def test_a_pod_that_a_quota_may_keep_from_being_created_points_to_its_stateful_set() -> None:
    assert "check the Events of its StatefulSet" in health_of(None)[1]


@pytest.mark.parametrize("reason", ["CrashLoopBackOff", "ImagePullBackOff", "CreateContainerConfigError"])
def test_a_container_that_cannot_run_is_stuck_and_the_message_says_why(reason: str) -> None:
    container = {"state": {"waiting": {"reason": reason, "message": "no such image"}}, "restartCount": 0}
    health, trouble = health_of(pod(container=container))
    assert health is NodeHealth.STUCK
    assert reason in trouble
    assert "no such image" in trouble


def crashed(*, ran: timedelta, ago: timedelta) -> dict[str, Any]:
    """A container that runs again, and isn't ready, after its third crash."""
    ended = {"exitCode": 1, "startedAt": written(NOW - ago - ran), "finishedAt": written(NOW - ago)}
    return {"state": {"running": {}}, "lastState": {"terminated": ended}, "restartCount": 3, "ready": False}


def test_a_container_between_two_crashes_is_stuck_too() -> None:
    container = crashed(ran=timedelta(seconds=20), ago=timedelta(minutes=4))
    assert health_of(pod(container=container)) == (
        NodeHealth.STUCK,
        "it has crashed 3 times (exit code 1): see the log of its pod",
    )


@pytest.mark.parametrize(
    ("ran", "ago"),
    [
        pytest.param(timedelta(days=40), timedelta(seconds=5), id="its restarts are those of a long life"),
        pytest.param(timedelta(seconds=20), timedelta(minutes=30), id="it has been reading its log for half an hour"),
    ],
)
def test_a_container_that_recovers_after_a_crash_is_let_alone(ran: timedelta, ago: timedelta) -> None:
    assert health_of(pod(container=crashed(ran=ran, ago=ago))) == (NodeHealth.STARTING, "it is starting")


def test_a_container_that_waits_for_its_disk_is_stuck_and_the_message_says_what_to_do() -> None:
    container = crashed(ran=timedelta(days=40), ago=timedelta(hours=5))
    container["lastState"]["terminated"]["message"] = "it was fenced\ndisk full: 0 MiB of 1024 MiB are free"
    health, trouble = health_of(pod(container=container))
    assert health is NodeHealth.STUCK
    assert trouble.startswith("its disk is full (0 MiB of 1024 MiB are free): raise storage.size")


def test_a_container_that_ended_since_there_is_room_again_is_not_taken_for_a_crash() -> None:
    container = crashed(ran=timedelta(seconds=20), ago=timedelta(seconds=5))
    container["lastState"]["terminated"] |= {
        "exitCode": 0,
        "message": 'the disk is tried again\ndisk-values: {"retry":true}',
    }
    assert health_of(pod(container=container)) == (NodeHealth.STARTING, "it is starting")


def test_what_a_container_refused_is_told() -> None:
    container = {"state": {"waiting": {"reason": "CrashLoopBackOff"}}, "restartCount": 5}
    ended = {"exitCode": 1, "message": "refused to start: the volume belongs to node 3\n"}
    _, trouble = health_of(pod(container={**container, "lastState": {"terminated": ended}}))
    assert "exit code 1: refused to start: the volume belongs to node 3" in trouble


def test_a_container_of_whose_end_nothing_is_known_is_let_alone() -> None:
    container = {**crashed(ran=timedelta(), ago=timedelta()), "lastState": {"terminated": {"exitCode": 137}}}
    assert health_of(pod(container=container))[0] is NodeHealth.STARTING


def test_a_pod_that_finds_no_place_is_stuck() -> None:
    unscheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no room"}
    assert health_of(pod(conditions=[unscheduled])) == (NodeHealth.STUCK, "its pod can't be scheduled: no room")


def test_kafka_serves_whatever_becomes_of_the_containers_beside_it() -> None:
    started = written(NOW - timedelta(minutes=5))
    kafka = {"name": "kafka", "ready": True, "restartCount": 0, "state": {"running": {"startedAt": started}}}
    shipper = {"name": "shipper", "ready": False, "restartCount": 9, "state": {"waiting": {"reason": "ErrImagePull"}}}
    beside = pod(containerStatuses=[shipper, kafka])
    assert health_of(beside) == (NodeHealth.READY, "")
    assert serving_since(beside) == NOW - timedelta(minutes=5)
    assert unready_since(beside) is None
    before = pod(containerStatuses=[kafka], initContainerStatuses=[{**shipper, "name": "agent"}])
    assert health_of(before) == (NodeHealth.READY, ""), "an init container that goes on running is a sidecar, too"
    assert health_of(pod(containerStatuses=[shipper, {**kafka, "ready": False}]))[0] is NodeHealth.STARTING


def test_a_pod_whose_machine_is_out_of_reach_is_not_ready_though_its_containers_were() -> None:
    kafka = {"name": "kafka", "ready": True, "restartCount": 0, "state": {"running": {"startedAt": written(NOW)}}}
    assert health_of(pod(containerStatuses=[kafka, {**kafka, "name": "shipper"}]))[0] is NodeHealth.STARTING


def test_until_when_a_sidecar_may_keep_a_stopped_node_away_is_told() -> None:
    leaving = {"metadata": {"deletionTimestamp": "2026-11-24T00:00:00Z"}, "spec": {"containers": [{}]}}
    assert health_of(leaving)[1] == "its pod is stopping"
    leaving["spec"]["containers"].append({"name": "shipper"})
    assert health_of(leaving)[1].endswith(
        "stopping (containers that ignore SIGTERM are killed at 2026-11-24T00:00:00Z)"
    )


def test_an_init_container_that_fails_again_and_again_is_named() -> None:
    ended = {"terminated": {"exitCode": 3, "reason": "Error"}}
    fetch = {"name": "fetch", "ready": False, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": ended}
    health, trouble = health_of(
        pod(container={"state": {"waiting": {"reason": "PodInitializing"}}}, initContainerStatuses=[fetch])
    )
    assert health is NodeHealth.STUCK
    assert trouble.startswith("init container fetch doesn't complete: CrashLoopBackOff (exit code 3)")


def test_since_when_a_pod_is_not_ready_is_read_from_what_is_known_of_it() -> None:
    then = written(NOW - timedelta(minutes=5))
    flapped = pod()
    flapped["status"]["conditions"][0]["lastTransitionTime"] = then
    new = {"metadata": {"creationTimestamp": then}}
    leaving = {**pod(ready=True), "metadata": {"deletionTimestamp": then}}
    assert {unready_since(one) for one in (flapped, new, leaving)} == {NOW - timedelta(minutes=5)}
    assert unready_since(pod(ready=True)) is None
    assert unready_since(None) is None


def made(revision: str, *, image: str = "i", config: str = "demo-config-1", tls: str = "demo-tls-1") -> dict[str, Any]:
    spec = {
        "containers": [{"name": "kafka", "image": image}],
        "volumes": [{"name": "config", "configMap": {"name": config}}, {"name": "tls", "secret": {"secretName": tls}}],
    }
    return {"metadata": {"annotations": {labels.REVISION_ANNOTATION: revision}}, "spec": spec}


def desired(**differences: str) -> dict[str, Any]:
    template = made("2", **differences)
    return {"metadata": template["metadata"], "spec": {"template": template}}


def test_why_a_node_must_be_restarted_is_told_by_what_differs() -> None:
    assert why_stale(made("2"), desired()) is None
    assert why_stale(None, desired()) is None
    assert why_stale(made("1"), desired(image="j")) == "change to image j"
    assert why_stale(made("1"), desired(config="demo-config-2")) == "the configuration has changed"
    assert why_stale(made("1"), desired(tls="demo-tls-2")) == "the node's certificate or trusted CAs have changed"
    assert why_stale(made("1"), desired()) == "the pod template has changed"


@pytest.mark.parametrize(("days", "certificate_expired"), [(364, False), (365, True)])
def test_a_node_that_runs_with_a_certificate_that_has_ended_is_cut_off_though_its_pod_is_ready(
    days: int, certificate_expired: bool
) -> None:
    cluster = demo()
    objects = ClusterObjects(cast(Any, None), cluster)
    pair = pki.issue_certificate(pki.make_authority("CA", NOW), names.NODE_PRINCIPAL, (), NOW)
    [one] = [Node(cluster="demo", namespace="here", pool=pool, id=0) for pool in cluster.spec.node_pools or ()]
    keys = node_files.tls_secret(
        one, cert_pem=pair.cert_pem, key_pem=pair.key_pem, cluster_ca_pem="", clients_ca_pem="", owner={}
    )
    volumes = [{"name": "tls", "secret": {"secretName": keys["metadata"]["name"]}}]
    anew = {"kind": "StatefulSet", "metadata": {"name": one.name}, "spec": {"template": {"spec": {"volumes": []}}}}
    for body in (keys, anew, {**pod(ready=True), "kind": "Pod", "spec": {"volumes": volumes}}):
        objects._remember(body)
    ends = ClusterCertificates(cast(Any, None), objects).node_expiry
    [state] = node_states(objects, [one], {}, ends, NOW + timedelta(days=days))
    assert state.health is NodeHealth.READY
    assert state.certificate_expired is certificate_expired


def back(id: int, ago: float) -> UpgradeNode:
    """A broker that became ready some seconds ago."""
    state = NodeState(id=id, name=f"demo-{id}", controller=False, broker=True, health=NodeHealth.READY)
    return UpgradeNode(node=state, ready_since=NOW - timedelta(seconds=ago))


def test_a_broker_that_is_back_is_relied_upon_when_it_has_been_warmed_up() -> None:
    """Until then the others may not even know its new address."""
    members = [back(0, 3600), back(1, 5)]
    assert find_cold_brokers(members, {}, NOW) == {1: "demo-1"}
    assert find_cold_brokers(members, {1: NOW - timedelta(seconds=20)}, NOW) == {1: "demo-1"}, (
        "that was before it was restarted"
    )
    assert find_cold_brokers(members, {1: NOW - timedelta(seconds=1)}, NOW) == {}
    assert find_cold_brokers([back(2, 31)], {}, NOW) == {}, "the probe has troubles of its own"
