"""A volume on a lost Kubernetes node is replaced only if every condition is met, and no other node is touched."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, lose_connection
from sluice.engine.cluster.failover.lost_kubernetes_nodes import recover_lost_nodes
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from tests.unit.engine.cluster.running_nodes import (
    ask_kafka,
    begin_deletion,
    claim_key,
    list_deleted,
    load,
    make_nodes_world,
    observe,
    pod_key,
    put_pod,
)
from tests.unit.engine.cluster.stray_world import IDENTITY

HOST = "kubernetes.io/hostname"
UNSCHEDULABLE = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no place"}


def put_machine(world, name, marks=None, *, ready=True, **spec):
    status = {"conditions": [{"type": "Ready", "status": str(ready)}]}
    meta = {"name": name, "labels": {HOST: name, **(marks or {})}}
    world.kubernetes.put({"kind": "Node", "metadata": meta, "spec": spec, "status": status})


def put_volume(world, *machines):
    here = {"matchExpressions": [{"key": HOST, "operator": "In", "values": list(machines)}]}
    spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}
    world.kubernetes.put({"kind": "PersistentVolume", "metadata": {"name": "disk-4"}, "spec": spec})


@pytest.fixture
def world():
    """The machine of broker 4 is gone, with its volume."""
    made = make_nodes_world(5, failover={"lostVolume": "Replace"})
    for id_ in range(4):
        put_machine(made, f"machine-{id_}")
    put_volume(made, "machine-4")
    made.kafka.stop_broker(4)
    made.kubernetes.merge(
        *pod_key(4), {"spec": {"nodeName": None}, "status": {"conditions": [UNSCHEDULABLE], "containerStatuses": None}}
    )
    return made


async def recover(world, *, kafka=None, meanwhile=lambda: None, members=None, **desired):
    objects = await load(world)
    observed = observe(world, objects, members=members)
    observed = replace(observed, desired=replace(observed.desired, **desired))
    view = await ask_kafka(world, **kafka or {})
    meanwhile()
    return await recover_lost_nodes(world.context, objects.cluster, objects, observed, view)


async def test_stray_folders_that_are_unknown_or_on_other_brokers_do_not_keep_the_volume(world):
    entries = [{"broker": 1, "folders": 5, "message": "kept"}, {"broker": 4, "message": "unseen"}]
    world.merge(CLUSTER, {"status": {"strayFolders": entries}})
    await recover(world)
    assert list_deleted(world) == [claim_key(4)]


@pytest.mark.parametrize("kafka", [{"unreachable": "no answer"}, {"identity": replace(IDENTITY, bootstrapped=False)}])
async def test_the_volume_waits_for_a_cluster_that_answers_and_has_had_its_first_quorum(world, kafka):
    [problem] = await recover(world, kafka=kafka)
    assert (problem.waiting, list_deleted(world)) == (True, [])


async def test_kafka_is_asked_again_just_before_the_volume_is_replaced(world):
    await recover(world, meanwhile=lambda: setattr(world.kafka, "before_request", lose_connection))
    world.kafka.before_request = None
    await recover(world, meanwhile=lambda: world.kafka.start_broker(4))
    assert list_deleted(world) == []


@pytest.mark.parametrize("is_lost", [False, True])
async def test_kafka_is_not_asked_unless_a_lost_volume_may_be_replaced(world, is_lost):
    if is_lost:
        world.merge(CLUSTER, {"spec": {"failover": None}})
    else:
        put_machine(world, "machine-4", ready=False)
    problems = await recover(world, meanwhile=world.asked.clear)
    assert (len(problems), world.asked, list_deleted(world)) == (is_lost, {}, [])


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda world: world.kubernetes.delete(*claim_key(4), force=True), id="no claim"),
        pytest.param(lambda world: begin_deletion(world, claim_key(4)), id="the claim is being deleted"),
        pytest.param(lambda world: world.kubernetes.merge(*claim_key(4), {"spec": {"volumeName": None}}), id="unbound"),
        pytest.param(lambda world: world.kubernetes.delete("PersistentVolume", "", "disk-4"), id="no volume"),
        pytest.param(lambda world: put_volume(world, "machine-3", "machine-4"), id="another machine has it too"),
        pytest.param(lambda world: put_pod(world, 4, "crashing"), id="its pod is scheduled"),
    ],
)
async def test_a_volume_is_not_lost_without_a_bound_claim_whose_pod_fits_no_machine(world, change):
    change(world)
    assert (await recover(world), list_deleted(world)) == ([], [])


async def test_the_volume_of_a_leaving_broker_is_not_replaced(world):
    assert await recover(world, leaving=frozenset({4})) == []


@pytest.mark.parametrize(
    ("state", "has_machine", "is_left_over", "waits"),
    [
        ("starting", True, False, True),
        ("starting", True, True, True),
        ("starting", False, False, False),
        ("crashing", True, False, False),
        (None, True, False, True),
        (None, True, True, False),
    ],
)
async def test_the_volume_waits_only_for_a_node_that_is_about_to_come_back(
    world, state, has_machine, is_left_over, waits
):
    put_pod(world, 3, state)
    if not has_machine:
        world.kubernetes.delete("Node", "", "machine-3")
    leftover = [LeftoverNode(3, "demo-n-3", "n")] if is_left_over else []
    await recover(world, members=[0, 1, 2, 4] if is_left_over else None, leftover=leftover)
    assert list_deleted(world) == ([] if waits else [claim_key(4)])


async def test_a_pod_on_a_machine_that_is_out_of_service_is_deleted_also_after_a_node_without_a_pod(world):
    put_pod(world, 1, None)
    put_pod(world, 3, "starting")
    for id_ in (2, 3):
        put_machine(world, f"machine-{id_}", ready=False, taints=[{"key": "node.kubernetes.io/out-of-service"}])
    await recover(world)
    assert (list_deleted(world), world.reasons) == ([pod_key(3)], ["MachineLost"] * 2)


async def test_the_volume_waits_for_a_machine_that_fits_the_node_selector(world):
    world.merge(CLUSTER, {"spec": {"template": {"nodeSelector": {"disk": "fast"}}}})
    put_machine(world, "cordoned", {"disk": "fast"}, unschedulable=True)
    await recover(world)
    assert list_deleted(world) == []
    put_machine(world, "free", {"disk": "fast"})
    await recover(world)
    assert list_deleted(world) == [claim_key(4)]


@pytest.mark.parametrize(("policy", "state"), [("Retain", None), ("Replace", "starting")])
async def test_a_missing_permission_is_no_problem_unless_a_volume_may_have_to_be_replaced(world, policy, state):
    world.merge(CLUSTER, {"spec": {"failover": {"lostVolume": policy}}})
    if state:
        put_pod(world, 4, state)
    world.kubernetes.allows = lambda _, asked: asked["resource"] not in ("nodes", "persistentvolumes")
    assert await recover(world) == []
