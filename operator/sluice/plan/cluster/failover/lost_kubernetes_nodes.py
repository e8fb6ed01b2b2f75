"""Decides when a Kubernetes node is certainly lost, and whether the volumes on it are replaced.

A machine that is merely NotReady may still run its pods and write to its disks. Nothing here follows from that alone.

Replacing a volume can't be undone, and its machine might return. So the spec must allow it, other brokers must have
every record, and a majority of the controllers must work without it.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import Enum
from typing import Final

from sluice.api.body import Body, labels_of, spec_of, status_of
from sluice.api.failover import LostVolume
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeState, PartitionState
from sluice.plan.text import format_count, join_some

Label = tuple[str, str]

_OUT_OF_SERVICE: Final = "node.kubernetes.io/out-of-service"
"""Taint by which an administrator, or a fencing tool, declares that a machine is off and stays off."""
_SHUT_DOWN: Final = "node.cloudprovider.kubernetes.io/shutdown"
"""Taint by which the cloud says that a machine has no power. It may be started again, and has its disks then."""
_NAMES: Final = frozenset({"kubernetes.io/hostname", "topology.topolvm.io/node", "openebs.io/nodename"})
"""Labels that name one machine. A volume that is bound to a zone isn't lost, even if the zone has no machines."""
_REPLACE: Final = '{"spec":{"failover":{"lostVolume":"Replace"}}}'


class PodRemoval(Enum):
    """A way to remove a pod from a lost machine on which Kubernetes would leave it for ever."""

    DELETE = (
        "this Kubernetes node is out of service (taint node.kubernetes.io/out-of-service). Kubernetes doesn't evict "
        "the pod, because the pod tolerates that taint, so Sluice is deleting the pod"
    )
    FORCE = (
        "the cloud provider reports that this Kubernetes node is shut down, so its kubelet can't confirm that the pod "
        "has stopped. Sluice is force-deleting the pod"
    )


def plan_pod_removal(pod: Body, machine: Body | None, now: datetime) -> PodRemoval | None:
    """Decide how to remove a pod from a lost machine; None if Kubernetes does it, or if the pod may still run.

    Kubernetes itself removes pods whose Node object is gone, and those that are being deleted on a machine that is out
    of service. It leaves pods that tolerate every taint, and a machine without power can't confirm that a pod ended.

    Args:
        machine: the Node object of the pod's machine; None if that is gone.
    """
    if machine is None or is_machine_ready(machine):
        return None
    deleted_by = pod["metadata"].get("deletionTimestamp")
    if _has_taint(machine, _OUT_OF_SERVICE):
        return PodRemoval.DELETE if deleted_by is None else None
    # deletionTimestamp is the end of the grace period.
    is_grace_period_over = deleted_by is not None and datetime.fromisoformat(deleted_by) < now
    return PodRemoval.FORCE if is_grace_period_over and _has_taint(machine, _SHUT_DOWN) else None


def volume_machine_labels(volume: Body) -> frozenset[Label]:
    """Node labels that pin a local PersistentVolume to its machines; empty if other machines may reach it."""
    required = (spec_of(volume).get("nodeAffinity") or {}).get("required") or {}
    home_labels: set[Label] = set()
    for term in required.get("nodeSelectorTerms") or ():  # terms are ORed
        names = [
            {(expr["key"], value) for value in expr.get("values") or ()}
            for expr in term.get("matchExpressions") or ()
            if expr["key"] in _NAMES and expr["operator"] == "In"
        ]
        if not names:
            # This term doesn't select a machine by its name, so the volume isn't local.
            return frozenset()
        home_labels |= names[0]
    return frozenset(home_labels)


def describe_lost_machines(on: Collection[Label], machines: Iterable[Body]) -> str | None:
    """Name a volume's lost machines and the cause, for a message; None if any of them is up or may come back.

    Args:
        on: labels of the volume's machines, from `volume_machine_labels`.
        machines: Node objects, at least those that have one of the labels.
    """
    present = [host for host in machines if not labels_of(host).items().isdisjoint(on)]
    if not on or any(is_machine_ready(host) or not _has_taint(host, _OUT_OF_SERVICE) for host in present):
        return None
    names = ", ".join(sorted({value for _, value in on}))
    return f"{names}, {'which is out of service' if present else 'which no longer exists'}"


def takes_pods(machine: Body) -> bool:
    """Whether a Kubernetes Node is ready and not cordoned."""
    return is_machine_ready(machine) and not spec_of(machine).get("unschedulable")


def is_machine_ready(machine: Body) -> bool:
    """Whether a Kubernetes Node has the condition Ready."""
    conditions = status_of(machine).get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def _has_taint(machine: Body, key: str) -> bool:
    return any(taint["key"] == key for taint in spec_of(machine).get("taints") or ())


@dataclass(frozen=True, kw_only=True)
class StrandedNode:
    """A Kafka node whose local volume is on a lost machine, so that its pod can't be scheduled.

    Attributes:
        cluster: name of its MessagingCluster.
        claim: name of its PersistentVolumeClaim.
        where: the lost machines and the cause, for messages.
        place: whether another machine fits the node's rack and node selector.
        stray_folders: the number of stray folders that the volume had at its last check.
    """

    node: NodeState
    cluster: str
    namespace: str
    claim: str
    where: str
    place: bool
    stray_folders: int = 0


@dataclass(frozen=True)
class KeepLostVolume:
    """The volume stays, and the node waits for its machine."""

    why: str


@dataclass(frozen=True)
class ReplaceLater:
    """The volume is replaced as soon as another condition is met."""

    why: str


@dataclass(frozen=True)
class ReplaceVolume:
    """The volume is replaced now."""

    why: str


def plan_lost_volume(
    lost: StrandedNode, policy: LostVolume, coming: Sequence[str], kafka: KafkaState | None
) -> KeepLostVolume | ReplaceLater | ReplaceVolume:
    """Decide whether to keep a lost volume, to wait, or to replace it.

    Args:
        coming: names of other nodes that are starting, perhaps with an empty volume.
        kafka: Kafka's state; None if it can't be asked, or its first quorum isn't complete.
    """
    name, location = lost.node.name, (f"volume {lost.claim} is on Kubernetes node {lost.where}")
    if lost.stray_folders:
        location += (
            f". It has {format_count(lost.stray_folders, 'stray folder')} (see status.strayFolders), whose records may "
            "have no other copy, and are lost if the volume is replaced"
        )
    kubectl = f"kubectl -n {lost.namespace}"
    if policy is LostVolume.RETAIN:
        patch = f"""patch messagingcluster.sluice.dev {lost.cluster} --type=merge -p '{_REPLACE}'"""
        return KeepLostVolume(
            f"{location}. Sluice keeps the volume, in case that Kubernetes node returns. To start {name} elsewhere "
            f"with an empty volume as soon as other brokers have all of its data, run: {kubectl} {patch}"
        )
    soon = (
        f"{location}. Sluice will start {name} elsewhere with an empty volume as soon as that is possible without "
        "data loss. It can't do so yet: "
    )
    if kafka is None:
        return ReplaceLater(
            f"{soon}Kafka isn't responding, or its controllers have never formed their initial quorum. If several "
            "Kubernetes nodes are down, bring one of them back"
        )
    if danger := _explain_danger(lost.node, kafka):
        return ReplaceLater(f"{soon}{danger}")
    if missed := _unmet_conditions(lost, coming, kafka):
        return ReplaceLater(
            f"{soon}{'; '.join(missed)}. To continue immediately, and lose any data that exists only on this volume, "
            f"run: {kubectl} delete persistentvolumeclaim {lost.claim}"
        )
    return ReplaceVolume(
        f"{location}. Sluice is starting {name} elsewhere with an empty volume, and its data will be copied from "
        "other nodes"
    )


def _explain_danger(node: NodeState, kafka: KafkaState) -> str | None:
    """The reason that the volume must not be replaced, even by hand; or None."""
    quorum = kafka.quorum
    # Deleting or tainting a Node object doesn't stop the processes on that Kubernetes node. So Kafka's heartbeats can
    # show that the Kafka node is still running there, although Kubernetes reports it as lost.
    if node.id in kafka.brokers or node.id in quorum.caught_up:
        return (
            f"Kafka still receives heartbeats from {node.name}, so its Kubernetes node is still running. Shut that "
            "Kubernetes node down, so that Sluice can replace the volume"
        )
    if node.controller and len(quorum.caught_up) < quorum.majority:
        return (
            f"a controller with an empty volume can join only when {quorum.majority} controllers are caught up, but "
            f"only {len(quorum.caught_up)} of {len(quorum.voters)} are. Bring back the Kubernetes node of one of the "
            "other controllers"
        )
    # The last leader may be elected again on its return, even with an empty disk, and followers would truncate.
    leaderless = [
        str(partition.name)
        for partition in _partitions_on(node, kafka)
        if len(partition.replicas) > 1 and not _other_complete_brokers(partition, node, kafka)
    ]
    if leaderless:
        return (
            f"no other running broker has every record of {join_some(leaderless)}. Bring back a broker that has them, "
            "or accept the loss of records with an unclean election (spec.failover.uncleanElection)"
        )
    return None


def _unmet_conditions(lost: StrandedNode, coming: Sequence[str], kafka: KafkaState) -> list[str]:
    """The reasons why Sluice doesn't replace a lost volume automatically yet. ``coming``: other nodes that are
    starting.
    """
    reasons, short = [], []
    for partition in _partitions_on(lost.node, kafka):
        others = len(_other_complete_brokers(partition, lost.node, kafka))
        if others < partition.needed:
            short.append(f"{partition.name} ({others} of {partition.needed})")
    if short:
        reasons.append(f"these partitions have too few other in-sync replicas: {join_some(short)}")
    if lost.stray_folders:
        reasons.append("Sluice doesn't delete stray folders without a proof of another copy")
    if coming:
        reasons.append(f"{', '.join(coming)} must be ready first, because Sluice recovers one node at a time")
    if not lost.place:
        reasons.append("no other ready Kubernetes node matches the rack and nodeSelector of its pool")
    return reasons


def _partitions_on(node: NodeState, kafka: KafkaState) -> Iterator[PartitionState]:
    return (partition for partition in kafka.partitions if node.id in partition.replicas)


def _other_complete_brokers(partition: PartitionState, node: NodeState, kafka: KafkaState) -> frozenset[int]:
    """Other unfenced brokers in the partition's ISR: they have every acknowledged record."""
    return (partition.isr & kafka.brokers) - {node.id}
