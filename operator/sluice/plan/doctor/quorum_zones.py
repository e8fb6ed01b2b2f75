"""Checks the zones of a cluster's controllers, for when the user may read Kubernetes nodes but the operator may not."""

from collections.abc import Iterator, Sequence

from sluice.api.base import ConditionType
from sluice.api.body import Body, labels_of, status_of
from sluice.api.objects import key_of
from sluice.manifests import labels
from sluice.plan.cluster.nodes.kubernetes_nodes import parse_machine
from sluice.plan.cluster.nodes.zone_spread import ZONE_LABEL, NodePlace, assess_quorum
from sluice.plan.doctor.finding import DoctorFinding
from sluice.plan.doctor.object_advice import ADVICE, format_command


def diagnose_quorum_zones(cluster: Body, pods: Sequence[Body], machines: Sequence[Body]) -> Iterator[DoctorFinding]:
    """A finding if one zone has a majority of the controllers, and the cluster's condition can't tell."""
    status = status_of(cluster)
    states = {condition["type"]: condition["status"] for condition in status.get("conditions") or ()}
    if states.get(ConditionType.QUORUM_SPREAD) != "Unknown" or not machines:
        return
    voters = _locate_controllers(cluster, pods)
    machines_by_name = {machine.name: machine for machine in map(parse_machine, machines)}
    if warning := assess_quorum(voters, machines_by_name):
        key = key_of(cluster)
        advice = ADVICE[warning.reason]
        command = format_command(advice.next, key)
        yield DoctorFinding(
            severity=advice.severity,
            about=key,
            reason=warning.reason.value,
            what=warning.message,
            blocks=advice.blocks,
            next=command,
        )


def _locate_controllers(cluster: Body, pods: Sequence[Body]) -> list[NodePlace]:
    """The Kubernetes node of each controller among the ``pods``, with the label that names its zone."""
    zone_labels = {pool["name"]: pool.get("rackTopologyKey") for pool in cluster["spec"].get("nodePools") or ()}
    controllers = []
    for pod in pods:
        pod_labels = labels_of(pod)
        if labels.CONTROLLER not in pod_labels:
            continue
        node_id = int(pod_labels[labels.NODE_ID])
        # Each Kafka node has its own StatefulSet, with one pod.
        name = pod["metadata"]["name"].removesuffix("-0")
        zone_label = zone_labels.get(pod_labels.get(labels.POOL)) or ZONE_LABEL
        controllers.append(NodePlace(node_id, name, pod["spec"].get("nodeName"), zone_label=zone_label))
    return controllers
