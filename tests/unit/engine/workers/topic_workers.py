"""Workers that a Topic owns, and objects under their names."""

from harness.simulated_engine.world import World
from sluice.api.objects import Key
from sluice.engine.workers.worker_set import WorkerCluster, WorkerKind, WorkerSet

KIND = WorkerKind("Topic", "archive", lambda owner: str(owner.key))


def make_workers(world: World, name: str = "orders", **changes) -> WorkerSet:
    owner = world.resource(world.put("Topic", name, {"partitions": 2}))
    clusters = [WorkerCluster(cluster=owner.spec.cluster_ref, reads=("orders",))]
    usual = {"has_started": True, "template": None, "backoff_limit": 3, "quota": None}
    return WorkerSet(kind=KIND, owner=owner, clusters=clusters, **usual | changes)


def put_job(world: World, name: str, *command: str, namespace: str = "ns", **parts) -> Key:
    pod = {"containers": [{"name": "worker", "command": list(command)}]}
    metadata = {"namespace": namespace, "name": name}
    world.kubernetes.put({"kind": "Job", "metadata": metadata, "spec": {"template": {"spec": pod}}, **parts})
    return Key("Job", namespace, name)


def put_config_map(world: World, name: str, namespace: str = "ns") -> Key:
    world.kubernetes.put({"kind": "ConfigMap", "metadata": {"namespace": namespace, "name": name}})
    return Key("ConfigMap", namespace, name)
