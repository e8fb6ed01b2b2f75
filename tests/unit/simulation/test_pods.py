"""Sluice's pods in a Kubernetes with a mesh and a quota."""

from harness.simulation.history import story
from harness.simulation.kubernetes import ApiError
from harness.simulation.obstacles import QUOTA
from harness.simulation.subjects.cluster import CLUSTER


def wait_for_a_worker(simulation):
    for _ in range(60):
        if simulation.workers.controller.containers:
            return
        simulation.wait(0.5)
    raise AssertionError("no worker starts")


def test_a_replay_completes_though_its_killed_workers_sidecar_lives_and_a_quota_refuses_the_next():
    with story("pods", 1) as simulation:
        simulation.pods.inject_sidecars(fail=False)
        spec = {"source": {"topic": "events", "range": {}}, "target": {"topic": "events-copy"}}
        attempt = simulation.workers.create("copy", spec)
        simulation.copies.logs["plain"].add(attempt, None)
        wait_for_a_worker(simulation)
        simulation.workers.end_pod(how="kill")
        wait_for_a_worker(simulation)
        simulation.pods.add_obstacle(obstacle="quota", evicts=True, then=130)
        assert QUOTA in attempt.message
        simulation.pods.remove_obstacle(then=70)
        assert attempt.phase == "Completed"
        simulation.wait(40)
        pods = simulation.kubernetes.peek_all("Pod", "shop")
        assert [pod["metadata"]["name"] for pod in pods if pod["status"]["phase"] == "Running"] == []


def test_a_nodes_refused_pod_is_told_in_kubernetes_words():
    with story("keys", 1) as simulation:
        simulation.cluster.nodes.obstacle = QUOTA
        simulation.cluster.delete_pod(node=0, then=60)
        assert (
            f"Kubernetes rejected its pod: pods is forbidden: {QUOTA}" in simulation.get_condition(CLUSTER)["message"]
        )
        simulation.cluster.nodes.obstacle = None
        simulation.cluster.nodes.play()


def test_a_cluster_with_a_missing_pod_is_looked_after_while_events_cant_be_read():
    def fail_events(request):
        if request.key.kind == "Event":
            raise ApiError(500, "InternalError", "etcdserver: request timed out")

    with story("keys", 1) as simulation:
        simulation.kubernetes.before_read = fail_events
        simulation.cluster.nodes.obstacle = QUOTA
        simulation.cluster.delete_pod(node=0, then=60)
        assert "the Events of StatefulSet" in simulation.get_condition(CLUSTER)["message"]
        simulation.kubernetes.before_read = simulation.cluster.nodes.obstacle = None
        simulation.cluster.nodes.play()


def test_nodes_that_velero_restores_into_another_namespace_are_stopped_and_the_originals_are_not():
    with story("keys", 1) as simulation:
        kubernetes, copy = simulation.kubernetes, CLUSTER._replace(namespace="trial")
        pods = [one["metadata"]["uid"] for one in kubernetes.peek_all("Pod", CLUSTER.namespace)]
        for kind in ("PersistentVolumeClaim", "Secret", "ConfigMap", "Pod", "StatefulSet", "MessagingCluster"):
            for body in kubernetes.list(kind, CLUSTER.namespace):
                meta = {part: body["metadata"].get(part) for part in ("name", "labels", "annotations")}
                body.pop("status", None)
                kubernetes.put({**body, "metadata": {**meta, "namespace": copy.namespace}})
        # The original loses its owners too, as by a restore in its own namespace.
        for body in kubernetes.list("StatefulSet", CLUSTER.namespace):
            unowned = {"metadata": {"ownerReferences": None}}
            kubernetes.merge("StatefulSet", CLUSTER.namespace, body["metadata"]["name"], unowned)
        simulation.wait(70)
        assert "any Kafka node here, and has stopped the restored nodes" in simulation.get_condition(copy)["message"]
        assert {one["spec"]["replicas"] for one in kubernetes.peek_all("StatefulSet", copy.namespace)} == {0}
        assert not kubernetes.peek_all("Pod", copy.namespace)
        assert kubernetes.peek_all("PersistentVolumeClaim", copy.namespace)
        assert [one["metadata"]["uid"] for one in kubernetes.peek_all("Pod", CLUSTER.namespace)] == pods
        assert simulation.is_ready(CLUSTER)
