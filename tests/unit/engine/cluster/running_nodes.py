"""A cluster whose nodes have StatefulSets, pods and volumes, and the values that its reconciliation passes on."""

from dataclasses import replace
from datetime import timedelta

from harness.simulated_engine.world import CLUSTER, World, refuse_writes
from sluice.api.cluster import NodePool, PodTemplate
from sluice.api.objects import Key
from sluice.engine.cluster.eviction_lock import read_budget, write_budget
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.restart_gate_nodes import add_leftover_nodes
from sluice.engine.cluster.step_values import DesiredNodes, KafkaView, NodesView, ObservedCluster
from sluice.engine.cluster.upgrade.restarts import node_states, read_kafka_state
from sluice.manifests import labels, names
from sluice.manifests.node import Node
from sluice.manifests.pods import PodDependency
from sluice.manifests.statefulset import NodeFileSources, node_stateful_set
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.times import format_time
from tests.unit.engine.cluster.clusters import POOL, load_objects
from tests.unit.engine.cluster.stray_world import IDENTITY

SECOND, MINUTE = timedelta(seconds=1), timedelta(minutes=1)
BUDGET = Key("PodDisruptionBudget", CLUSTER.namespace, names.disruption_budget(CLUSTER.name))
FINALIZERS = ["example.com/wait"]
MISSING_FILES = frozenset({PodDependency("ConfigMap", "config")})
"""A value for ``objects.absent`` with which no node would start again."""

_ENDED = {
    "exitCode": 1,
    "finishedAt": "2026-01-01T00:00:00Z",
    "message": 'disk full: 0 MiB of 1024 MiB are free\ndisk-values: {"freeMiB":0,"sizeMiB":1024}',
}
_DISK_FULL = {"lastState": {"terminated": _ENDED}}
_CONTAINERS = {
    "ready": {},
    "ready after a full disk": _DISK_FULL,
    "starting": {},
    "pending": {},
    "crashing": {"state": {"waiting": {"reason": "CrashLoopBackOff"}}},
    "full": _DISK_FULL,
}


def make_nodes_world(count=3, **spec):
    """Nodes that have been ready for an hour. The first three are controllers too."""
    world = World()
    world.kubernetes.runs_controllers = False
    world.merge(CLUSTER, {"spec": {"external": None, "nodePools": [POOL | {"replicas": count}], **spec}})
    for id_ in range(3, count):
        world.kafka.start_broker(id_)
    world.start_nodes()
    for kind, name in (("ConfigMap", "config"), ("Secret", "tls"), ("Secret", "identity")):
        marks = labels.cluster_labels(CLUSTER.name) | {labels.PART: "files"}
        world.kubernetes.put(
            {"kind": kind, "metadata": {"namespace": CLUSTER.namespace, "name": name, "labels": marks}}
        )
    for id_ in range(count):
        add_node(world, id_)
    return world


def make_node(id_, roles=None):
    pool = NodePool.model_validate(POOL | {"roles": roles or (POOL["roles"] if id_ < 3 else ["broker"])})
    return Node(cluster=CLUSTER.name, namespace=CLUSTER.namespace, pool=pool, id=id_)


def stateful_set_key(id_):
    return Key("StatefulSet", CLUSTER.namespace, make_node(id_).name)


def pod_key(id_):
    return Key("Pod", CLUSTER.namespace, make_node(id_).pod)


def claim_key(id_):
    return Key("PersistentVolumeClaim", CLUSTER.namespace, make_node(id_).volume_claim)


def build_stateful_set(world, id_, image="kafka:1", roles=None):
    return node_stateful_set(
        make_node(id_, roles),
        image=image,
        files=NodeFileSources("config", "tls", "identity"),
        template=PodTemplate(),
        client_ports={},
        memory_limit=None,
        owner=world.resource(CLUSTER).owner_reference(),
    )


def add_node(world, id_, roles=None):
    world.kubernetes.put(build_stateful_set(world, id_, roles=roles))
    meta = {"namespace": CLUSTER.namespace, "name": claim_key(id_).name, "labels": make_node(id_, roles).labels}
    world.kubernetes.put(
        {
            "kind": "PersistentVolumeClaim",
            "metadata": meta,
            "spec": {"storageClassName": "fast", "volumeName": f"disk-{id_}"},
        }
    )
    put_pod(world, id_)


def put_pod(world, id_, state="ready", age=60 * MINUTE):
    """Replace a node's pod by one that has been in this state for some time. None leaves the node without a pod."""
    key = pod_key(id_)
    world.kubernetes.delete(*key, force=True)
    if state is None:
        return
    template = world.get(stateful_set_key(id_))["spec"]["template"]
    is_ready = state.startswith("ready")
    status = {
        "phase": "Pending" if state == "pending" else "Running",
        "conditions": [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": format_time(world.now - age)}],
        "containerStatuses": [{"name": "kafka", "ready": is_ready, "state": {"running": {}}, **_CONTAINERS[state]}],
    }
    meta = {**template["metadata"], "namespace": key.namespace, "name": key.name}
    spec = template["spec"] | {"nodeName": f"machine-{id_}"}
    world.kubernetes.put({"kind": "Pod", "metadata": meta, "spec": spec, "status": status})


def begin_deletion(world, key):
    """Delete an object whose finalizer keeps it."""
    body = world.get(key)
    body["metadata"] |= {"deletionTimestamp": format_time(world.now), "finalizers": FINALIZERS}
    world.kubernetes.put(body)


def scale(world, id_, replicas):
    world.kubernetes.merge(*stateful_set_key(id_), {"spec": {"replicas": replicas}})


def count_replicas(world, id_):
    return world.get(stateful_set_key(id_))["spec"]["replicas"]


def refuse(world, key):
    refuse_writes(world.kubernetes, key, 403, "Forbidden", "denied by a policy")


def list_deleted(world):
    return [write.key for write in world.writes if write.verb == "delete"]


async def load(world):
    return await load_objects(world, world.resource(CLUSTER))


async def get_budget(world):
    return read_budget(await load(world))


async def set_budget(world, budget):
    await write_budget(await load(world), budget)


def observe(world, objects, *, members=None, stale=()):
    """The nodes as the spec has them, or only the ``members``. The ``stale`` ones are to get another image."""
    ids = range(objects.cluster.spec.node_pools[0].replicas) if members is None else members
    nodes = [make_node(id_) for id_ in ids]
    present = {node.id: objects.get("StatefulSet", node.name) for node in nodes}
    bodies = {id_: body for id_, body in present.items() if body} | {
        id_: build_stateful_set(world, id_, "kafka:2") for id_ in stale
    }
    states = node_states(objects, nodes, bodies, {}, world.now)
    view = NodesView(bodies=bodies, members=[UpgradeNode(node=state) for state in states])
    desired = DesiredNodes(
        nodes=nodes, stateful_sets=bodies, addresses=Addresses(advertised={}, bootstrap={}, hosts={})
    )
    return ObservedCluster(
        identity=IDENTITY, version="4.4.0", desired=desired, view=add_leftover_nodes(objects, view, world.now)
    )


def change_member(observed, id_, node=None, **changes):
    """``node``: the changes of the member's `NodeState`."""
    members = [
        replace(one, node=replace(one.node, **(node or {})), **changes) if one.node.id == id_ else one
        for one in observed.view.members
    ]
    return replace(observed, view=replace(observed.view, members=members))


async def ask_kafka(world, **changes):
    admin = await world.admin()
    description, state = await admin.describe_cluster(), await read_kafka_state(admin)
    return replace(
        KafkaView(identity=IDENTITY, description=description, snapshot=KafkaSnapshot(admin), state=state), **changes
    )
