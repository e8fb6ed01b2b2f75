"""Kubernetes' machines in three zones, and volumes that stay in the zone of their first pod."""

from harness.simulation.subjects.cluster import CLUSTER
from sluice.api.resources import parse_quantity

ZONE_KEY = "topology.kubernetes.io/zone"
HOST_KEY = "kubernetes.io/hostname"
ZONES = ("a", "b", "c")
STORAGE_CLASS = "cloud"
_MACHINES_PER_ZONE = 4


def find_zone(machine):
    return machine.partition("-")[0]


def find_claim_name(pod):
    return next(one["persistentVolumeClaim"]["claimName"] for one in pod["spec"]["volumes"] if one["name"] == "data")


def read_machine_rack(pod):
    """The rack that the image's entrypoint takes from a label of the pod; None if there is none."""
    for variable in pod["spec"]["containers"][0]["env"]:
        if variable["name"] == "SLUICE_RACK":
            return pod["metadata"]["labels"].get(variable["valueFrom"]["fieldRef"]["fieldPath"].split("'")[1])
    return None


def measure_claim(claim):
    """The bytes that a claim asks for."""
    return int(parse_quantity(claim["spec"]["resources"]["requests"]["storage"]))


class Machines:
    """Kubernetes' machines.

    Attributes:
        lost: the names of machines that are off, or out of reach.
        has_local_volumes: whether new volumes stay on their machine, instead of in its zone.
        copies_zone_to_pods: whether pods get their machine's zone label, as from Kubernetes 1.35.
    """

    def __init__(self, server):
        self._server = server
        self.names = [f"{zone}-{number}" for zone in ZONES for number in range(_MACHINES_PER_ZONE)]
        self.lost = set()
        self.has_local_volumes = self.copies_zone_to_pods = False
        server.put({"kind": "StorageClass", "metadata": {"name": STORAGE_CLASS}, "allowVolumeExpansion": True})
        for name in self.names:
            self.start(name)

    def start(self, name):
        self.lost.discard(name)
        labels = {HOST_KEY: name, ZONE_KEY: find_zone(name)}
        status = {"conditions": [{"type": "Ready", "status": "True"}]}
        self._server.put({"kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status})

    def mark_unreachable(self, name):
        self._merge(name, {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}})

    def cordon(self, name, *, unschedulable=True):
        self._merge(name, {"spec": {"unschedulable": unschedulable or None}})

    def taint(self, name):
        """As Karpenter does before it drains a machine, which it doesn't cordon."""
        self._merge(name, {"spec": {"taints": [{"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}]}})

    def release(self, name):
        """Remove the cordon and the taint."""
        self._merge(name, {"spec": {"unschedulable": None, "taints": None}})

    def exists(self, name):
        return self._server.peek("Node", None, name) is not None

    def bind(self, claim_name, machine):
        """Provision a volume for the first pod that uses a claim; returns the claim."""
        claim = self._server.peek("PersistentVolumeClaim", CLUSTER.namespace, claim_name)
        if not claim["spec"].get("volumeName"):
            name = f"pvc-{claim['metadata']['uid']}"
            key, value = (HOST_KEY, machine) if self.has_local_volumes else (ZONE_KEY, find_zone(machine))
            term = {"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}
            spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
            self._server.put({"kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec})
            status = {"phase": "Bound", "capacity": claim["spec"]["resources"]["requests"]}
            patch = {"spec": {"volumeName": name, "storageClassName": STORAGE_CLASS}, "status": status}
            self._server.merge("PersistentVolumeClaim", CLUSTER.namespace, claim_name, patch)
        return claim

    def _merge(self, name, patch):
        if self.exists(name):
            self._server.merge("Node", None, name, patch)
