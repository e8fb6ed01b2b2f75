"""Updates the PodDisruptionBudget so that Kafka's pods are evicted one at a time, as when a Kubernetes node is drained.

No pod may be evicted until the previously evicted broker has caught up.

Kubernetes counts a broker as available as soon as it listens. If the next machine were drained then, partitions with
replicas on both would have too few in sync. A follower can also fall behind while its pod stays ready. So each
reconciliation checks the in-sync replicas, and writes the budget that `sluice.plan.cluster.restarts.evictions` decides
on.
"""

import logging
from collections.abc import Sequence
from datetime import datetime

from sluice.engine.cluster.drained_machines import find_awaiting_eviction
from sluice.engine.cluster.eviction_lock import block_evictions, read_budget, write_budget
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.pod_templates import note_missing_needs
from sluice.engine.cluster.restart_gate_nodes import add_leftover_nodes, mark_idle_nodes
from sluice.engine.cluster.step_values import NodesView
from sluice.engine.cluster.upgrade.restarts import read_kafka_state
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeState, all_in_sync
from sluice.plan.cluster.restarts.drained_machines import order_by_turn
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, EvictionBudget, plan_budget, tighten_budget
from sluice.plan.kafka_types import QuorumDescription

_LOG = logging.getLogger(__name__)


async def tighten_disruption_budget(objects: ClusterObjects, nodes: Sequence[NodeState]) -> None:
    """Close the budget if a node is down or pinned. Call this before asking Kafka, which may take long or fail."""
    await write_budget(objects, tighten_budget(read_budget(objects), nodes))


async def restrict_evictions(
    objects: ClusterObjects, nodes: Sequence[NodeState], kafka: KafkaState | None, now: datetime, *, busy: bool = False
) -> EvictionBudget | None:
    """Update the PodDisruptionBudget so that it refuses the evictions that aren't safe now.

    If more evictions are safe than before, the budget is closed completely instead, and the looser budget is returned.
    The caller passes it to `allow_evictions`, which first checks that no pod has gone down. Otherwise this returns
    None. ``kafka`` is None if Kafka's state is unknown.
    """
    before = read_budget(objects)
    has_pinned = any(node.is_pinned for node in nodes)
    waiting = await find_awaiting_eviction(objects, nodes) if has_pinned and not busy else []
    wanted = plan_budget(before, nodes, kafka, busy=busy, waiting=order_by_turn(waiting, now))
    is_looser = wanted.allows_more_than(before)
    await write_budget(objects, NO_EVICTIONS if is_looser else wanted)
    return wanted if is_looser else None


async def allow_evictions(objects: ClusterObjects, budget: EvictionBudget) -> None:
    """Write a looser budget, unless a pod has gone down meanwhile. That causes another reconciliation."""
    if not await block_evictions(objects):
        await write_budget(objects, budget)


async def needs_restart_gate(objects: ClusterObjects, snapshot: KafkaSnapshot, quorum: QuorumDescription) -> bool:
    """Whether evictions need a check of every partition: the budget isn't plainly open, or a replica or voter lags."""
    if read_budget(objects) != EvictionBudget(is_open=True):
        return True
    return not all_in_sync((await snapshot.topics()).values(), quorum)


async def protect_existing_nodes(context: Context, objects: ClusterObjects) -> None:
    """Update the PodDisruptionBudget while a reconciliation fails: machines are drained all the same."""
    cluster = objects.cluster
    now = context.clock()
    if all(body["spec"].get("replicas") == 0 for body in objects.all("StatefulSet")):
        return
    await note_missing_needs(objects)
    view = add_leftover_nodes(objects, NodesView(bodies={}, members=[]), now)
    await tighten_disruption_budget(objects, view.nodes)
    state = None
    try:
        state = await read_kafka_state(await context.clusters.admin_of(cluster.key))
    except (KafkaError, ClusterNotReadyError) as error:
        _LOG.info(
            "%s: not allowing more evictions in the PodDisruptionBudget, because Sluice can't query Kafka: %s",
            cluster.key,
            error,
        )
    away = {node.id: node.away_since for node in cluster.status.nodes if node.away_since is not None}
    nodes = mark_idle_nodes(objects, view, state, away, now).nodes
    looser = await restrict_evictions(objects, nodes, state, now)
    if looser is not None:
        await allow_evictions(objects, looser)
