"""What is done for nodes whose machines are lost: as little as possible, and only what they may."""

from functools import partial
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, NOW, World, edit_replies
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.cluster.failover.lost_kubernetes_nodes import recover_lost_nodes
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import DesiredNodes, KafkaView, NodesView, ObservedCluster
from sluice.engine.cluster.upgrade.restarts import node_states
from sluice.manifests import labels
from sluice.manifests.node import Node
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.problem import Problem
from tests.unit.engine.cluster.clusters import POOL, make_cluster

HOST = "kubernetes.io/hostname"
OFF = {"key": "node.kubernetes.io/out-of-service", "effect": "NoSchedule"}
UNSCHEDULABLE = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no place"}
Body = dict[str, Any]


def machine(name: str, *taints: Body, ready: bool = True) -> Body:
    conditions = [{"type": "Ready", "status": "True" if ready else "Unknown"}]
    marks = {HOST: name, "topology.kubernetes.io/zone": f"zone-{name}"}
    return {
        "kind": "Node",
        "metadata": {"name": name, "labels": marks},
        "spec": {"taints": list(taints)},
        "status": {"conditions": conditions},
    }


@pytest.fixture
def world() -> World:
    """Machines 0 to 2, each with a volume. Broker 2 is away."""
    world = World()
    world.write_events()
    for name in "012":
        here = {"matchExpressions": [{"key": HOST, "operator": "In", "values": [name]}]}
        spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}
        world.kubernetes.put({"kind": "PersistentVolume", "metadata": {"name": f"disk-of-{name}"}, "spec": spec})
        world.kubernetes.put(machine(name))
    world.kafka.voters |= {node: world.kafka.make_directory_id(node) for node in (3, 4)}
    world.kafka.stop_broker(2)
    edit_replies(world.kafka, "DescribeQuorum", partial(_leave_behind, world))
    world.put("MessagingCluster", "demo", world.get(CLUSTER)["spec"])
    return world


@pytest.fixture
def pods(world: World) -> dict[int, Body]:
    """Three nodes, each on its machine; a test says what has become of them."""
    return {number: make_pod(world, number, str(number)) for number in range(3)}


def make_pod(world: World, number: int, on: str | None, **meta: str) -> Body:
    """A pod that is ready if its machine is, or that finds none."""
    ready = on is not None and (world.get(Key("Node", "", on)) or {}).get("status") == machine(on)["status"]
    conditions = [{"type": "Ready", "status": str(ready)}, *([] if on else [UNSCHEDULABLE])]
    return _make_body("Pod", f"demo-n-{number}-0", **meta) | {
        "spec": {"containers": [{"name": "kafka", "image": "kafka"}]} | ({"nodeName": on} if on else {}),
        "status": {"conditions": conditions, "containerStatuses": [{"state": {"running": {}}}] if on else []},
    }


async def recover(
    world: World,
    pods: dict[int, Body],
    policy: str = "Replace",
    *,
    is_removed: bool = False,
    status: Any = None,
    **pool: str,
) -> list[Problem]:
    cluster = make_cluster(nodePools=[POOL | {"replicas": 3, **pool}], failover={"lostVolume": policy}, status=status)
    nodes = [Node(cluster="demo", namespace="ns", pool=cluster.spec.node_pools[0], id=number) for number in range(3)]
    objects = ClusterObjects(world.context.kube, cluster)
    for number in range(3):
        claim = _make_body("PersistentVolumeClaim", f"data-demo-n-{number}")
        for body in (pods[number], claim | {"spec": {"volumeName": f"disk-of-{number}"}}):
            objects._remember(_store(world, body))
    identity = ClusterIdentity(
        cluster_id="c",
        pools={},
        directories={},
        initial_controllers="",
        format_version="4.4.0",
        version="4.4.0",
        bootstrapped=True,
    )
    states = node_states(objects, nodes, {}, {}, NOW)
    desired = DesiredNodes(nodes=nodes, stateful_sets={}, addresses=Addresses(advertised={}, bootstrap={}, hosts={}))
    if is_removed:
        leftover = [LeftoverNode(node.id, node.name, node.pool.name) for node in nodes]
        desired = DesiredNodes(
            nodes=[], stateful_sets={}, addresses=desired.addresses, leaving=frozenset(range(3)), leftover=leftover
        )
    seen = ObservedCluster(
        identity=identity,
        version="4.4.0",
        desired=desired,
        view=NodesView(bodies={}, members=[UpgradeNode(node=state) for state in states]),
    )
    kafka = KafkaView(identity=identity, description=await (await world.admin()).describe_cluster())
    return await recover_lost_nodes(world.context, cluster, objects, seen, kafka)


def list_deleted(world: World) -> list[tuple[str, int | None]]:
    """The objects that the operator has deleted, each with its grace period."""
    deletions = [one for one in world.writes if one.verb == "delete"]
    return [(f"{one.key.kind} {one.key.name}", one.body.get("gracePeriodSeconds")) for one in deletions]


def _store(world: World, body: Body) -> Body:
    world.kubernetes.delete(body["kind"], "ns", body["metadata"]["name"], force=True)
    return world.kubernetes.put(body)


def _leave_behind(world: World, reply: Any, _: int) -> None:
    """Five controllers, of which three are brokers too. Those whose broker is away haven't fetched for long."""
    for voter in reply.topics[0].partitions[0].current_voters:
        if voter.replica_id in world.kafka.brokers and world.kafka.brokers[voter.replica_id].fenced:
            voter.last_fetch_timestamp = voter.last_caught_up_timestamp = world.kafka.now_ms() - 100_000


def _make_body(kind: str, name: str, **meta: str) -> Body:
    marks = labels.cluster_labels("demo")
    return {
        "apiVersion": "v1",
        "kind": kind,
        "metadata": {"name": name, "namespace": "ns", "uid": name, "labels": marks, **meta},
    }


async def test_nothing_is_asked_while_every_node_is_ready(world: World, pods: dict[int, Body]) -> None:
    world.kubernetes.allows = lambda _, asked: asked["resource"] not in ("nodes", "persistentvolumes")
    assert await recover(world, pods) == []


async def test_a_silent_machine_keeps_its_pod(world: World, pods: dict[int, Body]) -> None:
    world.kubernetes.put(machine("2", ready=False))
    pods[2] = make_pod(world, 2, "2")
    assert await recover(world, pods) == []
    assert list_deleted(world) == []


@pytest.mark.parametrize("is_removed", [False, True], ids=["in the spec", "of a removed pool"])
async def test_a_pod_that_tolerates_a_machine_out_of_service_is_deleted_and_not_forced(
    world: World, pods: dict[int, Body], is_removed: bool
) -> None:
    world.kubernetes.put(machine("2", OFF, ready=False))
    pods[2] = make_pod(world, 2, "2")
    assert await recover(world, pods, is_removed=is_removed) == []
    assert list_deleted(world) == [("Pod demo-n-2-0", None)]


async def test_only_without_power_is_a_pod_forced_off(world: World, pods: dict[int, Body]) -> None:
    world.kubernetes.put(machine("2", {"key": "node.cloudprovider.kubernetes.io/shutdown"}, ready=False))
    pods[2] = make_pod(world, 2, "2", deletionTimestamp="2026-11-23T23:59:00Z")
    await recover(world, pods)
    assert list_deleted(world) == [("Pod demo-n-2-0", 0)]


async def test_a_volume_is_kept_with_a_word_on_how_to_have_it_replaced(world: World, pods: dict[int, Body]) -> None:
    world.kubernetes.delete("Node", "", "2")
    pods[2] = make_pod(world, 2, None)
    (problem,) = await recover(world, pods, policy="Retain")
    assert (problem.reason, problem.waiting) == (Reason.MACHINE_LOST, False)
    assert "lostVolume" in problem.message
    assert list_deleted(world) == []


@pytest.mark.parametrize("policy", ["Retain", "Replace"])
async def test_a_lost_volume_with_stray_folders_is_kept(world: World, pods: dict[int, Body], policy: str) -> None:
    world.kafka.stop_broker(2)
    world.kubernetes.delete("Node", "", "2")
    pods[2] = make_pod(world, 2, None)
    entries = [{"broker": 1, "folders": 5, "message": "kept"}, {"broker": 2, "folders": 3, "message": "kept"}]
    (problem,) = await recover(world, pods, policy, status={"strayFolders": entries})
    assert "It has 3 stray folders" in problem.message
    assert list_deleted(world) == []


async def test_of_two_lost_volumes_one_is_given_up_and_the_other_waits(world: World, pods: dict[int, Body]) -> None:
    world.kafka.stop_broker(1)
    for number in (1, 2):
        world.kubernetes.delete("Node", "", str(number))
        pods[number] = make_pod(world, number, None)
    given_up, kept = await recover(world, pods)
    assert "its data will be copied from other nodes" in given_up.message
    assert "demo-n-1 must be ready first" in kept.message
    assert [given_up.waiting, kept.waiting] == [True, True]
    assert list_deleted(world) == [("PersistentVolumeClaim data-demo-n-1", None)]
    assert [(event["type"], event["reason"], event["note"]) for event in await world.flush_events()] == [
        ("Warning", "MachineLost", problem.message) for problem in (given_up, kept)
    ]


async def test_a_node_waits_for_another_that_comes_but_not_for_one_whose_machine_is_silent(
    world: World, pods: dict[int, Body]
) -> None:
    world.kubernetes.delete("Node", "", "2")
    pods[2] = make_pod(world, 2, None)
    pods[1]["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    (problem,) = await recover(world, pods)
    assert "demo-n-1 must be ready first" in problem.message
    world.kubernetes.put(machine("1", ready=False))
    (problem,) = await recover(world, pods)
    assert "its data will be copied from other nodes" in problem.message


async def test_a_volume_stays_while_its_rack_has_no_other_machine(world: World, pods: dict[int, Body]) -> None:
    world.kubernetes.delete("Node", "", "2")
    pods[2] = make_pod(world, 2, None)
    (problem,) = await recover(world, pods, rack="zone-2")
    assert "no other ready Kubernetes node" in problem.message
    world.kubernetes.put(machine("3"))
    world.kubernetes.merge("Node", "", "3", {"metadata": {"labels": {"topology.kubernetes.io/zone": "zone-2"}}})
    await recover(world, pods, rack="zone-2")
    assert list_deleted(world) == [("PersistentVolumeClaim data-demo-n-2", None)]


async def test_a_right_that_is_missing_is_named(world: World, pods: dict[int, Body]) -> None:
    world.kubernetes.allows = lambda _, asked: asked["resource"] not in ("nodes", "persistentvolumes")
    pods[2] = make_pod(world, 2, None)
    (problem,) = await recover(world, pods)
    assert problem.waiting
    assert "doesn't have permission to get and list nodes, and to get persistentvolumes (" in problem.message
    assert "persistentvolumes is forbidden" in problem.message
