"""A cluster's real StatefulSets and claims on machines in three zones. Tests play the scheduler and the provisioner."""

from sluice.engine.cluster.observation import ensure_nodes, observe_cluster
from sluice.manifests import labels
from tests.unit.engine.cluster.clusters import DEMO, POOL, load_objects

ZONE = "topology.kubernetes.io/zone"
HOST = "kubernetes.io/hostname"
CLAIM = "PersistentVolumeClaim"


def make_pool(replicas, zones="", **more):
    """A pool of combined nodes; ``zones`` has a letter for each zone."""
    return POOL | {"replicas": replicas} | ({"zones": list(zones)} if zones else {}) | more


def add_machines(world, *names, zoned=True, **spec):
    """Machines such as ``a1``, whose first letter is their zone."""
    for name in names:
        marks = {HOST: name} | ({ZONE: name[0], "topology.example.com/zone": f"disk-{name[0]}"} if zoned else {})
        world.kubernetes.put({"kind": "Node", "metadata": {"name": name, "labels": marks}, "spec": spec})


async def apply_pools(world, *pools):
    """Change the spec, and create what it asks for. Returns the observed cluster."""
    world.merge(DEMO, {"spec": {"nodePools": list(pools)}})
    objects = await load_objects(world, world.context.index.resource(DEMO))
    return await ensure_nodes(objects, await observe_cluster(world.context, objects, None))


def list_zones(observed):
    """A letter for each node's zone, or a dash."""
    return "".join(node.zone or "-" for node in observed.desired.nodes)


def bind_volume(world, node, key=ZONE, *values):
    """Give a node's claim a volume that machines with one of these values can use; without values, all machines."""
    here = {"matchExpressions": [{"key": key, "operator": "In", "values": list(values)}]}
    spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}} if values else {}
    world.kubernetes.delete("PersistentVolume", "", f"pv-{node.id}", force=True)
    world.kubernetes.put({"kind": "PersistentVolume", "metadata": {"name": f"pv-{node.id}"}, "spec": spec})
    world.kubernetes.merge(CLAIM, "ns", node.volume_claim, {"spec": {"volumeName": f"pv-{node.id}"}})


async def start_pools(world, *pools):
    """Apply pools with zones, and create each node's volume in its zone."""
    observed = await apply_pools(world, *pools)
    for node in observed.desired.nodes:
        bind_volume(world, node, ZONE, node.zone)
    return observed


def schedule_pod(world, node, machine):
    """Create a node's pod on a machine; None: it fits none."""
    template = world.kubernetes.get("StatefulSet", "ns", node.name)["spec"]["template"]
    unschedulable = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no place"}
    world.kubernetes.delete("Pod", "ns", node.pod, force=True)
    world.kubernetes.put(
        {
            "kind": "Pod",
            "metadata": {**template["metadata"], "namespace": "ns", "name": node.pod},
            "spec": template["spec"] | ({"nodeName": machine} if machine else {}),
            "status": {"conditions": [] if machine else [unschedulable]},
        }
    )


def read_revisions(observed):
    """The revision that the spec asks for, by node id."""
    bodies = observed.desired.stateful_sets
    return {id_: body["metadata"]["annotations"][labels.REVISION_ANNOTATION] for id_, body in bodies.items()}


def forbid_machines(world):
    """Take the permissions that an operator with ``watchNamespaces`` lacks."""
    world.kubernetes.allows = lambda _, asked: asked["resource"] not in ("nodes", "persistentvolumes")
