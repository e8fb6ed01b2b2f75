"""A cluster's reaction to outside changes and failures, on a real API server. Pods and Kafka are simulated."""

from datetime import timedelta
from typing import Any

import pytest

from harness.integration.world import Body, World
from sluice.api.base import API_VERSION
from sluice.engine.cluster.kafka_admin_steps import BRIEF_OUTAGE, SILENCE
from sluice.engine.cluster.status import KAFKA_AGAIN
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaUnreachableError
from sluice.manifests.metadata import decode_secret
from sluice.manifests.pdb_and_network_policies import unprotected_node_ids
from sluice.plan.kafka_types import QuorumDescription, Reassignment, TopicPartition
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    resource_versions,
    settle_cluster,
    settle_without_keys,
)


def service(name: str, world: World) -> Body:
    """A Service of somebody who knows nothing of Sluice."""
    meta = {"name": name, "namespace": world.namespace, "labels": {"app": "shop"}}
    return {"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": {"ports": [{"port": 80}]}}


def policy(world: World) -> Body:
    """A NetworkPolicy of somebody, under the name that the cluster's has."""
    meta = {"name": "demo-nodes", "namespace": world.namespace}
    spec = {"podSelector": {"matchLabels": {"app": "shop"}}}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": meta, "spec": spec}


async def test_nothing_is_created_for_a_deleted_cluster_that_is_still_in_the_cache(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    world.index.put(await world.body(world.cluster))
    await world.as_user.delete(API_VERSION, "MessagingCluster", world.namespace, "demo")
    for body in await world.list("StatefulSet", "apps/v1"):
        await world.as_user.delete("apps/v1", "StatefulSet", world.namespace, body["metadata"]["name"])
    result = (await world.reconcilers["MessagingCluster"].reconcile([world.cluster]))[world.cluster]
    assert isinstance(result, Outcome)
    assert await world.list("StatefulSet", "apps/v1") == []
    assert world.index.get(world.cluster) is None, "and the next look forgets it"


async def test_a_concurrent_change_causes_another_reconciliation_and_no_error_condition(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    world.index.put(await world.body(world.cluster))
    before = await ready_condition(world)
    await apply_cluster(world, config={"log.cleaner.threads": "2"})
    result = (await world.reconcilers["MessagingCluster"].reconcile([world.cluster]))[world.cluster]
    assert result == Outcome(requeue_after=1.0)
    assert await ready_condition(world) == before


async def test_a_short_outage_of_kafka_is_not_reported_and_a_longer_one_is(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    before = await resource_versions(world)

    async def electing() -> None:
        raise KafkaUnreachableError("the controllers elect a leader")

    with monkeypatch.context() as kafka:
        kafka.setattr(world.nodes.kafka, "describe_quorum", electing)
        assert (await reconcile_cluster(world)).requeue_after == KAFKA_AGAIN
        assert await resource_versions(world) == before
        world.now += BRIEF_OUTAGE
        await reconcile_cluster(world)
        told = await ready_condition(world)
        assert (told["status"], told["reason"]) == ("False", "KafkaUnreachable")
        assert "the controllers elect a leader" in told["message"]
    await settle_cluster(world)


async def test_objects_of_another_owner_block_the_cluster_and_are_not_changed(world: World) -> None:
    theirs = await world.as_user.create(service("demo-tls-bootstrap", world))
    await apply_cluster(world)
    with pytest.raises(UserError, match="Service demo-tls-bootstrap already exists"):
        await reconcile_cluster(world)
    found = await world.as_user.get("v1", "Service", world.namespace, "demo-tls-bootstrap")
    assert found is not None
    assert found["metadata"]["resourceVersion"] == theirs["metadata"]["resourceVersion"]
    await world.as_user.delete("v1", "Service", world.namespace, "demo-tls-bootstrap")
    await settle_cluster(world)


async def test_a_network_policy_is_deleted_only_if_the_cluster_owns_it(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    await apply_cluster(world, networkPolicy={"enabled": False})
    await settle_cluster(world)
    assert await world.list("NetworkPolicy", "networking.k8s.io/v1") == []
    await world.as_user.create(policy(world))
    await settle_cluster(world)
    assert len(await world.list("NetworkPolicy", "networking.k8s.io/v1")) == 1


async def test_a_field_that_kubernetes_does_not_know_is_reported_as_an_invalid_spec(world: World) -> None:
    await apply_cluster(world, template={"affinity": {"nodeAfinity": {}}})
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["reason"] == "InvalidSpec"
    assert "nodeAfinity" in ready["message"]


async def test_brokers_of_a_removed_pool_keep_running_unchanged_while_they_have_replicas(world: World) -> None:
    await apply_cluster(world)
    pools = (await world.body(world.cluster))["spec"]["nodePools"]
    more = {"name": "more", "roles": ["broker"], "replicas": 2, "storage": {"size": "1Gi"}}
    await apply_cluster(world, nodePools=[*pools, more])
    await settle_cluster(world)
    before, pods = await resource_versions(world), world.nodes.revisions()
    # Somebody moves the partition just now, to brokers of this very pool.
    world.nodes.kafka.placed = (0, 100, 101)
    world.nodes.kafka.moving = {TopicPartition("orders", 0): Reassignment((0, 100, 101), (100, 101), ())}
    await apply_cluster(world)
    await reconcile_cluster(world)
    await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["status"] == "True"
    assert "moving replicas off demo-more-100, demo-more-101" in ready["message"]
    body = await world.body(world.cluster)
    [going] = [c for c in body["status"]["conditions"] if c["type"] == "Reconciling"]
    assert going["reason"] == "ReassignmentBlocked"
    assert "another tool is moving" in going["message"]
    assert [node["id"] for node in body["status"]["nodes"]] == [0, 1, 2, 100, 101]
    assert all(node["ready"] and node["current"] for node in body["status"]["nodes"])
    after = await resource_versions(world)
    mine = f"MessagingCluster {world.cluster.name}"
    assert {name for name in before if name != mine and after.get(name) != before[name]} == set()
    assert world.nodes.revisions() == pods
    assert world.nodes.kafka.defaults["min.insync.replicas"].value == "2"


async def test_controllers_that_kafka_cannot_remove_are_not_replaced_so_that_the_edit_can_be_undone(
    world: World,
) -> None:
    await apply_cluster(world, version="4.3.1")
    before = await settle_cluster(world)
    pods, [pool] = world.nodes.revisions(), before["spec"]["nodePools"]
    await apply_cluster(world, version="4.4.0", nodePools=[{**pool, "name": "others"}])
    for _ in range(3):
        await reconcile_cluster(world)
    ready, status = await ready_condition(world), (await world.body(world.cluster))["status"]
    assert (ready["status"], ready["reason"]) == ("False", "ScaleDownRefused")
    assert "hasn't created demo-others-100, demo-others-101, demo-others-102 yet" in ready["message"]
    assert "restore the previous spec.nodePools" in ready["message"]
    assert (status["version"], status["listeners"]) == ("4.3.1", before["status"]["listeners"])
    assert (world.nodes.kafka.voters, world.nodes.revisions()) == ({0, 1, 2}, pods)
    [budget] = await world.list("PodDisruptionBudget", "policy/v1")
    # The previous pool is healthy, so the refused edit doesn't block drains. All its nodes stay protected.
    assert (budget["spec"]["maxUnavailable"], unprotected_node_ids(budget)) == (1, set())

    await apply_cluster(world, version="4.3.1")
    await settle_cluster(world)
    assert (world.nodes.kafka.voters, world.nodes.revisions()) == ({0, 1, 2}, pods)


async def test_feature_levels_are_not_raised_while_controllers_of_a_previous_pool_run_the_previous_version(
    world: World,
) -> None:
    def pools(controllers: str) -> list[dict[str, object]]:
        roles = {controllers: "controller", "brokers": "broker"}
        return [{"name": name, "roles": [roles[name]], "replicas": 3, "storage": {"size": "1Gi"}} for name in roles]

    world.nodes.kafka.features, world.nodes.kafka.placed = {"metadata.version": (30, 30)}, (100, 101, 102)
    await apply_cluster(world, version="4.3.1", nodePools=pools("first"))
    await settle_cluster(world)
    world.nodes.kafka.features = {"metadata.version": (30, 33)}
    upgrade = {"canary": {"soakSeconds": 0}, "soakSeconds": 0, "finalize": "AfterSoak"}
    await apply_cluster(world, version="4.4.0", nodePools=pools("second"), upgrade=upgrade)
    for _ in range(25):
        await reconcile_cluster(world)
    status = (await world.body(world.cluster))["status"]
    assert (status["upgrade"]["phase"], status["formatVersion"]) == ("Complete", "4.3.1")
    assert {node["pool"] for node in status["nodes"]} == {"first", "brokers"}
    assert "raise the feature levels after it has removed demo-first-0" in (await ready_condition(world))["message"]


async def test_a_missing_load_balancer_address_delays_only_the_nodes_that_need_it(world: World) -> None:
    outside = {"name": "lb", "port": 9096, "type": "LoadBalancer"}
    inside = {"name": "tls", "port": 9093}
    controllers = {"name": "c", "roles": ["controller"], "replicas": 3, "storage": {"size": "1Gi"}}
    brokers = {"name": "b", "roles": ["broker"], "replicas": 2, "storage": {"size": "1Gi"}}
    spec: dict[str, Any] = {"nodePools": [controllers, brokers], "listeners": [inside, outside]}
    await apply_cluster(world, **spec)
    await reconcile_cluster(world)
    assert (await reconcile_cluster(world)).requeue_after == 10
    made = {body["metadata"]["name"] for body in await world.list("StatefulSet", "apps/v1")}
    assert made == {"demo-c-0", "demo-c-1", "demo-c-2"}, "a broker without an address can't be made"
    assert len(await world.list("PersistentVolumeClaim")) == 5
    body = await world.body(world.cluster)
    ready = await ready_condition(world)
    assert ready["reason"] == "WaitingForAddress"
    assert "demo-lb-100" in ready["message"]
    assert "Stalled" not in {c["type"] for c in body["status"]["conditions"]}
    assert [node["ready"] for node in body["status"]["nodes"]] == [True, True, True, False, False]

    for number, name in enumerate(("demo-lb-bootstrap", "demo-lb-100", "demo-lb-101")):
        await _assign(world, name, f"192.0.2.{number}")
    body = await settle_cluster(world)
    servers = {item["name"]: item["bootstrapServers"] for item in body["status"]["listeners"]}
    assert servers["lb"] == "192.0.2.0:9096"
    told = {line for item in await world.list("ConfigMap") for line in str(item.get("data")).split(",")}
    assert {"LB://192.0.2.1:9096", "LB://192.0.2.2:9096"} <= {line.partition("\\n")[0] for line in told}

    # An address that goes for a while restarts nobody, and what needs none goes on.
    pods, secrets = world.nodes.revisions(), await resource_versions(world)
    await _assign(world, "demo-lb-101", None)
    await apply_cluster(world, **spec, config={"log.cleaner.threads": "2", "queued.max.requests": "400"})
    for _ in range(12):
        await reconcile_cluster(world)
    assert (await ready_condition(world))["reason"] == "WaitingForAddress"
    assert world.nodes.kafka.defaults["log.cleaner.threads"].value == "2"
    changed = {name for name, uid in world.nodes.revisions().items() if pods[name] != uid}
    assert changed == {"demo-c-0-0", "demo-c-1-0", "demo-c-2-0", "demo-b-100-0"}
    for name in ("Secret demo-node-certificates", "Secret demo-b-101-listeners"):
        assert (await resource_versions(world))[name] == secrets[name]
    await _assign(world, "demo-lb-101", "192.0.2.2")
    await settle_cluster(world)
    assert world.nodes.revisions()["demo-b-101-0"] != pods["demo-b-101-0"]


async def _assign(world: World, name: str, address: str | None) -> None:
    ingress = [{"ip": address}] if address else []
    status = {"status": {"loadBalancer": {"ingress": ingress}}}
    await world.as_user.patch("v1", "Service", world.namespace, name, status, subresource="status")


async def test_a_value_that_kafka_rejects_does_not_block_the_safe_defaults(world: World) -> None:
    world.nodes.kafka.refuses = {"log.retention.ms"}
    await apply_cluster(world, config={"log.retention.ms": "for ever"})
    for _ in range(4):
        await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["reason"] == "KafkaRefused"
    assert "log.retention.ms" in ready["message"]
    assert world.nodes.kafka.defaults["min.insync.replicas"].value == "2"
    assert world.nodes.kafka.defaults["unclean.leader.election.enable"].value == "false"


async def test_the_initial_quorum_is_not_recorded_until_every_controller_has_joined(world: World) -> None:
    async def recorded() -> str:
        return decode_secret(await world.as_user.get("v1", "Secret", world.namespace, "demo-identity"))["bootstrapped"]

    world.nodes.kafka.unheard = {2}
    await apply_cluster(world)
    for _ in range(4):
        await reconcile_cluster(world)
    assert await recorded() == "false"
    assert "haven't formed their initial quorum" in (await ready_condition(world))["message"]
    world.nodes.kafka.unheard = set()
    await settle_cluster(world)
    assert await recorded() == "true"


async def test_a_conflict_that_admission_now_rejects_is_reported_and_the_cluster_remains_ready(world: World) -> None:
    pool = {"name": "nodes", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}
    await apply_cluster(world, nodePools=[{**pool, "jvm": {"heap": "2g"}, "resources": {"limits": {"memory": "2Gi"}}}])
    await settle_cluster(world)
    ready = await ready_condition(world)
    assert ready["status"] == "True"
    assert "Set the heap to half of the limit" in ready["message"]


async def test_the_status_points_to_the_cause_when_a_nodes_pod_is_never_created(world: World) -> None:
    await apply_cluster(world)
    for _ in range(3):  # and nobody plays the kubelet
        world.index.put(await world.body(world.cluster))
        await world.reconcilers["MessagingCluster"].reconcile([world.cluster])
    assert "check the Events of StatefulSet demo-nodes-0" in (await ready_condition(world))["message"]


async def test_a_cluster_is_ready_when_its_brokers_serve_requests_and_not_when_their_pods_are_ready(
    world: World,
) -> None:
    world.nodes.kafka.fenced = {2}
    await apply_cluster(world)
    for _ in range(4):
        await reconcile_cluster(world)
    ready = await ready_condition(world)
    assert ready["status"] == "False"
    assert "demo-nodes-2: it is running, but has not registered as a broker yet" in ready["message"]
    world.nodes.kafka.fenced = set()
    await settle_cluster(world)


async def test_a_volume_on_a_lost_kubernetes_node_is_abandoned_only_on_request_and_only_once(world: World) -> None:
    await apply_cluster(world)
    await settle_cluster(world)
    lost = await _strand(world, "demo-nodes-2", f"machine-{world.namespace}")

    await reconcile_cluster(world)
    assert (await ready_condition(world))["reason"] == "MachineLost"
    assert "Stalled" in {c["type"] for c in (await world.body(world.cluster))["status"]["conditions"]}
    assert await _claim(world, lost) == lost

    await apply_cluster(world, failover={"lostVolume": "Replace"})
    world.nodes.kafka.isr = {0}
    await reconcile_cluster(world)
    assert "too few other in-sync replicas: orders-0 (1 of 2)" in (await ready_condition(world))["message"]
    assert await _claim(world, lost) == lost

    world.nodes.kafka.isr = None
    await reconcile_cluster(world)
    assert "its data will be copied from other nodes" in (await ready_condition(world))["message"]
    # Kubernetes' own controller, which isn't here, lets a claim go that no pod uses.
    name = lost["metadata"]["name"]
    await world.as_user.patch("v1", lost["kind"], world.namespace, name, {"metadata": {"finalizers": None}})
    await reconcile_cluster(world)
    made = await _claim(world, lost)
    assert made["metadata"]["uid"] != lost["metadata"]["uid"]
    assert "volumeName" not in made["spec"]

    await world.as_user.delete("v1", "Pod", world.namespace, "demo-nodes-2-0")
    await settle_cluster(world)
    assert (await _claim(world, lost))["metadata"]["uid"] == made["metadata"]["uid"]


async def _strand(world: World, node: str, machine: str) -> Body:
    """Have a node's volume on a machine that doesn't exist any more, and its pod without one; returns the claim."""
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}]}
    spec = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "local": {"path": "/disk"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
    }
    await world.as_user.create(
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": machine}, "spec": spec}
    )
    kept_out = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no machine"}
    conditions = [{"type": "Ready", "status": "False"}, kept_out]
    pod, status = f"{node}-0", {"status": {"phase": "Pending", "conditions": conditions, "containerStatuses": None}}
    await world.as_user.patch("v1", "Pod", world.namespace, pod, status, subresource="status")
    await world.nodes.play_kubelet()
    bound = {"spec": {"volumeName": machine}}
    return await world.as_user.patch("v1", "PersistentVolumeClaim", world.namespace, f"data-{node}", bound)


async def _claim(world: World, like: Body) -> Body:
    found = await world.as_user.get("v1", like["kind"], world.namespace, like["metadata"]["name"])
    assert found is not None
    return found


@pytest.mark.parametrize(("days", "stopped"), [(0, [1]), (300, [1]), (0, [0, 1, 2])])
async def test_manually_scaled_down_nodes_are_restored_while_a_release_waits_for_a_maintenance_window(
    world: World, days: int, stopped: list[int]
) -> None:
    """As what it was, and with a new certificate if that is due."""
    await apply_cluster(world)
    await settle_cluster(world)
    image = world.nodes.pods["demo-nodes-1-0"]["spec"]["containers"][0]["image"]
    world.now += timedelta(days=days)
    world.restart_operator(broker_image="next:{version}")
    none = {"spec": {"replicas": 0}}
    for node in stopped:
        await world.as_user.patch("apps/v1", "StatefulSet", world.namespace, f"demo-nodes-{node}", none)
    await world.nodes.play_kubelet()
    assert world.nodes.pods.keys().isdisjoint(f"demo-nodes-{node}-0" for node in stopped)
    await reconcile_cluster(world)
    assert {pod["spec"]["containers"][0]["image"] for pod in world.nodes.pods.values()} == {image}
    assert len(world.nodes.pods) == 3


async def test_nodes_with_expired_certificates_are_restarted_after_a_minute_without_a_response(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nobody can ask Kafka before most of them have new ones."""
    await settle_without_keys(world)
    before = set(world.nodes.revisions().values())
    answer = world.nodes.kafka.describe_quorum

    async def expired() -> QuorumDescription:
        if len(before & set(world.nodes.revisions().values())) > 1:
            raise KafkaUnreachableError("certificate has expired")
        return await answer()

    monkeypatch.setattr(world.nodes.kafka, "describe_quorum", expired)
    world.now += timedelta(days=400)
    await reconcile_cluster(world)
    assert set(world.nodes.revisions().values()) == before, "it may be a hiccup"
    world.now += SILENCE
    for _ in range(3):
        await reconcile_cluster(world)
    assert not set(world.nodes.revisions().values()) & before
    await settle_cluster(world)


async def test_pods_that_kubernetes_rejects_do_not_block_the_reconciliation_of_the_rest_of_the_cluster(
    world: World,
) -> None:
    await apply_cluster(world)
    pools = (await settle_cluster(world))["spec"]["nodePools"]
    pods = world.nodes.revisions()
    mistyped = [{**pools[0], "resources": {"limits": {"memory": "1GB"}}}]
    world.nodes.kafka.refuses = {"log.retention.ms"}
    await apply_cluster(world, nodePools=mistyped, config={"log.cleaner.threads": "2", "log.retention.ms": "for ever"})
    for _ in range(4):
        await reconcile_cluster(world)
    told = (await ready_condition(world))["message"]
    assert "Kubernetes rejected the StatefulSet" in told
    assert "invalid value for log.retention.ms" in told
    assert world.nodes.kafka.defaults["log.cleaner.threads"].value == "2"
    assert world.nodes.revisions() == pods
    await apply_cluster(world, config={"log.cleaner.threads": "2"})
    await settle_cluster(world)
