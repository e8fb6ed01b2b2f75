"""Evictions of Kafka's pods, as from a machine that is drained: one at a time, and none before the last has caught up.

Kubernetes counts a broker as available as soon as it listens. If the next machine were drained then, partitions with
replicas on both would have too few in sync. So the PodDisruptionBudget blocks evictions once a node goes down, until
any other node could be restarted safely. After a change of the budget, the API server evicts nothing until it has been
computed again, so an eviction can't race with a restart.

A follower can also fall behind while its pod stays ready. So each reconciliation checks the ISRs, and closes the budget
if an eviction would be unsafe. The lagging node may still be evicted: its machine may be the cause.
"""

from __future__ import annotations

import logging

from sluice.engine.cluster.kafka_snapshot import KafkaSnapshot
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.step_values import NodesView
from sluice.engine.cluster.upgrade.restarts import read_kafka_state
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.manifests import labels, names, protection
from sluice.plan.cluster.pod_health import pod_health
from sluice.plan.cluster.restart_gate import KafkaState, NodeState, all_in_sync, can_spare_any_node, find_spare_node
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.kafka_types import QuorumDescription

_LOG = logging.getLogger(__name__)


def allows_eviction(objects: ClusterObjects) -> bool:
    """Whether the cluster's PodDisruptionBudget allows an eviction."""
    budget = objects.get("PodDisruptionBudget", names.disruption_budget(objects.cluster.name))
    return budget is not None and budget["spec"].get("maxUnavailable") != 0


def _unprotected_node(objects: ClusterObjects) -> int | None:
    """Id of the node that the budget doesn't protect."""
    budget = objects.get("PodDisruptionBudget", names.disruption_budget(objects.cluster.name))
    return protection.evictable_node_id(budget) if budget is not None else None


async def sync_disruption_budget(
    objects: ClusterObjects, view: NodesView, kafka: KafkaState | None = None, *, busy: bool = False
) -> bool:
    """Open or close the cluster's PodDisruptionBudget; return whether it is closed.

    A node that isn't ready closes the budget. Only Kafka's state can open it.

    Args:
        kafka: brokers, quorum and partitions; None if Kafka wasn't asked.
        busy: a node is about to go down, or has just come back.
    """
    cluster, nodes = objects.cluster, [member.node for member in view.members]
    evictable = not busy and can_spare_any_node(nodes, kafka, before=allows_eviction(objects))
    spared = None if busy or evictable else find_spare_node(nodes, kafka, before=_unprotected_node(objects))
    await objects.ensure(
        protection.disruption_budget(
            cluster.name, cluster.namespace, cluster.owner_reference(), evictable=evictable, spare=spared
        )
    )
    return not evictable


async def needs_restart_gate(objects: ClusterObjects, snapshot: KafkaSnapshot, quorum: QuorumDescription) -> bool:
    """Whether evictions need a check of every partition: the budget is closed, or a replica or voter lags."""
    return not allows_eviction(objects) or not all_in_sync((await snapshot.topics()).values(), quorum)


async def protect_existing_nodes(context: Context, objects: ClusterObjects) -> None:
    """Update the PodDisruptionBudget while the cluster's spec can't be applied: machines are drained all the same."""
    running = _running_nodes(context, objects)
    if not running.members:
        return
    await sync_disruption_budget(objects, running)
    key = objects.cluster.key
    try:
        state = await read_kafka_state(await context.clusters.admin_of(key))
    except (KafkaError, ClusterNotReadyError) as error:
        _LOG.info("%s: the PodDisruptionBudget stays as it is, since Sluice can't ask Kafka: %s", key, error.message)
        return
    await sync_disruption_budget(objects, running, state)


def _running_nodes(context: Context, objects: ClusterObjects) -> NodesView:
    """Nodes whose StatefulSet isn't scaled to 0."""
    members, now = [], context.clock()
    for body in objects.all("StatefulSet"):
        name, marks = body["metadata"]["name"], body["metadata"].get("labels") or {}
        if labels.NODE_ID in marks and body["spec"].get("replicas") != 0:
            health, _ = pod_health(objects.get("Pod", names.pod(name)), now)
            node = NodeState(
                id=int(marks[labels.NODE_ID]),
                name=name,
                controller=labels.CONTROLLER in marks,
                broker=labels.BROKER in marks,
                health=health,
            )
            members.append(UpgradeNode(node))
    return NodesView({}, members)
