"""The nodes that a cluster should run now, and the reasons not to create or remove one."""

from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from sluice.api.cluster import NodePool
from sluice.api.reasons import Reason
from sluice.manifests import names
from sluice.manifests.node import Node
from sluice.plan.cluster.nodes.controllers import NEEDS_LATER_METADATA, can_remove_controllers
from sluice.plan.cluster.nodes.identity import ClusterIdentity, controllers_of, first_controllers, nodes_of
from sluice.plan.problem import Problem
from sluice.plan.text import name_items


def long_names_problem(cluster: str, nodes: Iterable[Node]) -> Problem | None:
    """The problem of node names that are too long for Kubernetes; None if all fit."""
    longest = max((node.name for node in nodes), key=len, default="")
    if len(longest) <= names.LONGEST_NODE_NAME:
        return None
    return Problem(
        Reason.INVALID_SPEC,
        f"the name of node {longest} has {len(longest)} characters, but the limit is {names.LONGEST_NODE_NAME}: "
        f"choose a shorter name for cluster {cluster}, or for its pools",
    )


@dataclass(frozen=True)
class LeftoverNode:
    """An existing node that Sluice no longer updates: its pool left the spec, or it was stopped for removal."""

    id: int
    name: str
    pool: str
    broker: bool = True
    controller: bool = False

    @property
    def pod(self) -> str:
        """Name of the node's pod."""
        return names.pod(self.name)

    @property
    def volume_claim(self) -> str:
        """Name of the node's PersistentVolumeClaim."""
        return names.volume_claim(self.name)

    @property
    def is_broker(self) -> bool:
        """Whether the node has the KRaft role broker."""
        return self.broker


@dataclass(frozen=True)
class NodesToRun:
    """The Kafka nodes that a cluster should run now, including those that are still being removed.

    Attributes:
        nodes: every node of the spec, and those that the spec no longer has but whose pool it has.
        leaving: ids of ``nodes`` that the spec no longer has: they are removed once they have no replicas or vote.
        leftover: all other existing nodes.
    """

    nodes: Sequence[Node]
    leaving: frozenset[int] = frozenset()
    leftover: Sequence[LeftoverNode] = ()


def plan_nodes(
    cluster: str,
    namespace: str,
    pools: Sequence[NodePool],
    firsts: Mapping[str, int],
    existing: Mapping[int, str],
    stopped: Collection[int] = (),
) -> NodesToRun:
    """The nodes of the spec, and existing nodes beyond it, which may still have replicas or a quorum vote.

    Args:
        firsts: first node id of each pool.
        existing: pool by node id of every node that has a volume or a StatefulSet.
        stopped: ids of nodes whose StatefulSet is scaled to 0.
    """
    nodes = {node.id: node for node in nodes_of(cluster, namespace, pools, firsts)}
    by_name = {pool.name: pool for pool in pools}
    leaving: set[int] = set()
    leftover: list[LeftoverNode] = []
    for node_id, pool_name in sorted(existing.items()):
        if node_id in nodes:
            continue
        if pool_name not in by_name or node_id in stopped:
            leftover.append(LeftoverNode(node_id, names.node(cluster, pool_name, node_id), pool_name))
            continue
        nodes[node_id] = Node(cluster=cluster, namespace=namespace, pool=by_name[pool_name], id=node_id)
        leaving.add(node_id)
    return NodesToRun([nodes[node_id] for node_id in sorted(nodes)], frozenset(leaving), leftover)


ROLLED_BACK_UPGRADE: Final = Problem(
    Reason.UPGRADE_ROLLED_BACK,
    "The spec contains an upgrade that was rolled back, and the existing nodes run the previous version. Undo the "
    "change in the spec, or retry the upgrade",
)
"""The reason to create no node after a rollback: a new node could only run the revision that failed."""
NEW_CA_NOT_TRUSTED: Final = Problem(
    Reason.ROLLING,
    "The existing nodes must restart first, so that they trust the new CA",
    waiting=True,
)
"""The reason to create no node during a change of the CA: its peers would refuse its certificate."""


def without_new_nodes(planned: NodesToRun, existing: Container[int], why: Problem) -> tuple[NodesToRun, Problem | None]:
    """Drop nodes that don't exist yet from the plan; also return ``why`` with their names, if there are any."""
    new = [node.name for node in planned.nodes if node.id not in existing]
    if not new:
        return planned, None
    kept = replace(planned, nodes=[node for node in planned.nodes if node.id in existing])
    return kept, replace(why, message=f"Sluice hasn't created {', '.join(new)} yet. {why.message}")


def without_successors(
    planned: NodesToRun, existing: Collection[int], previous: Collection[int], format_version: str
) -> tuple[NodesToRun, Problem | None]:
    """Drop new controllers from the plan while Kafka is too old to remove the ``previous`` controllers.

    Kafka couldn't remove the new controllers either. All would vote, and no spec with an odd number could list them.
    """
    if not previous or can_remove_controllers(format_version):
        return planned, None
    allowed = {*existing, *(node.id for node in planned.nodes if not node.is_controller)}
    why = f"The new controllers would replace existing ones, but {NEEDS_LATER_METADATA}"
    return without_new_nodes(planned, allowed, Problem(Reason.SCALE_DOWN_REFUSED, why))


def orphaned_volumes_problem(volumes: Sequence[LeftoverNode]) -> Problem | None:
    """The problem of volumes whose node can't be created, since the spec lacks its pool; None without any."""
    if not volumes:
        return None
    return Problem(
        Reason.SCALE_DOWN_REFUSED,
        f"volumes of {', '.join(volume.name for volume in volumes)} exist, but their pool isn't in spec.nodePools. "
        "The volumes may contain the only copies of some partitions. Add the pool again, so that Sluice can move its "
        "replicas away before it removes the brokers, or delete the volumes",
    )


def first_controllers_problem(identity: ClusterIdentity, pools: Sequence[NodePool]) -> Problem | None:
    """The problem of a spec that dropped an initial controller before the first quorum was complete; or None."""
    wanted = controllers_of(pools, identity.pools)
    missing = [name for node, name in first_controllers(identity).items() if node not in wanted]
    if identity.bootstrapped or not missing:
        return None
    return Problem(
        Reason.CREATING_NODES,
        f"{name_items('controller', missing, 'are')} still needed, because the initial quorum consists of all "
        "controllers in the cluster's original spec, and that quorum hasn't formed yet. Restore the previous "
        "spec.nodePools until the cluster is ready. If the cluster contains no data yet, you can start over instead: "
        "delete the MessagingCluster, its PersistentVolumeClaims and its identity Secret, and create it again",
    )
