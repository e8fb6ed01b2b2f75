"""The step of a cluster's reconciliation that restarts at most one node: for an upgrade, a certificate or a request."""

from collections.abc import Awaitable, Callable
from dataclasses import replace

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.eviction_lock import block_evictions
from sluice.engine.cluster.failover.sick_leader_stops import check_stop_again, stop_sick_leader
from sluice.engine.cluster.node_requests import decide_requested_restart, decide_single_restart, delete_requested_pod
from sluice.engine.cluster.nodes import delete_unused_files
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.status import PHASES
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, ObservedCluster
from sluice.engine.cluster.upgrade.restarts import delete_previous_pod, write_template
from sluice.engine.runtime.reconciler import Context
from sluice.observability.metrics import Labels
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode, RestartWait
from sluice.plan.cluster.upgrade.steps import AdvanceNode, DeferRestarts, RecordUpgrade

DecideUpgrade = Callable[[ObservedCluster, KafkaView], Awaitable[NodeDecision]]


async def restart_next_node(
    context: Context, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView, decide: DecideUpgrade
) -> NodeDecision:
    """Take the next step of an upgrade or a rolling restart, or else restart a node on request or for its sickness."""
    decided = await _advance_rolling_restart(context, objects, observed, kafka, decide)
    requested = decide_requested_restart(context, objects, observed, kafka, decided)
    decided = await _carry_out_request(context, objects, observed, kafka, decided, requested)
    decided = await stop_sick_leader(context, objects, kafka, decided)
    cluster = objects.cluster
    if decided.makes_progress:
        export_progress(context, cluster)
    match decided.step:
        case RecordUpgrade(status=changed, message=message, warning=warning) if message:
            # The status write at the end stores the record, and the next reconciliation relies on it.
            reason = Reason.CLIENTS_FAILING if changed.clients_failing_since else PHASES[changed.phase]
            context.events.publish(cluster, "Warning" if warning else "Normal", reason, message)
        case NodesUpToDate() if not decided.view.stale:
            await delete_unused_files(objects, observed.desired.stateful_sets.values())
    return decided


def export_progress(context: Context, cluster: Cluster) -> None:
    """Show that a rolling restart, an upgrade or a trial isn't stuck."""
    progress: dict[Labels, float] = {(cluster.namespace, cluster.name): context.clock().timestamp()}
    context.metrics.replace(cluster.key, context.metrics.roll_progress, progress)


async def _advance_rolling_restart(
    context: Context, objects: ClusterObjects, observed: ObservedCluster, kafka: KafkaView, decide: DecideUpgrade
) -> NodeDecision:
    """Restart the node that ``decide`` chooses, if any, and return the decision that was carried out.

    If Kubernetes refuses the restart of an upgrade (`AdvanceNode`), the upgrade waits, because its order matters. For
    other restarts (`RestartNode`), such as for new certificates, the node is skipped and ``decide`` chooses another.
    The result always has the first decision's view, in which no node is skipped.
    """
    first = await decide(observed, kafka)
    decided = first
    # The result if no node is restarted.
    deferred = first
    while isinstance(decided.step, RestartNode | AdvanceNode):
        node = decided.step.node
        done = await _restart(context, objects, observed, kafka, decided, decided.step)
        if done is not None:
            return replace(done, view=first.view)
        deferred = replace(first, step=DeferRestarts(f"Sluice can't restart {node.name}"))
        if isinstance(decided.step, AdvanceNode):
            break
        observed = _skip_restart(observed, node.id)
        decided = await decide(observed, kafka)
        if isinstance(decided.step, RestartWait):
            return replace(first, step=decided.step)
        if not isinstance(decided.step, RestartNode):
            break
    return deferred


async def restart_single_node(
    context: Context,
    objects: ClusterObjects,
    observed: ObservedCluster,
    kafka: KafkaView,
    decided: NodeDecision,
    node_id: int,
    why: str,
) -> tuple[NodeDecision, str]:
    """Restart a node for a trial if that is safe. Return what was done, and why the restart has to wait, if it does."""
    if decided.is_requested:
        return decided, "a requested restart goes first"
    requested = decide_single_restart(
        context, objects, observed, kafka, replace(decided, request_waits=""), node_id, why
    )
    done = await _carry_out_request(context, objects, observed, kafka, decided, requested)
    return replace(done, request_waits=decided.request_waits), done.request_waits


async def _carry_out_request(
    context: Context,
    objects: ClusterObjects,
    observed: ObservedCluster,
    kafka: KafkaView,
    decided: NodeDecision,
    requested: NodeDecision,
) -> NodeDecision:
    if not (requested.is_requested and isinstance(requested.step, RestartNode)):
        return requested
    done = await _restart(context, objects, observed, kafka, requested, requested.step)
    why = "Kubernetes doesn't accept a change that the restart needs. The cluster's Ready condition has the error"
    return done or replace(decided, request_waits=why)


async def _restart(
    context: Context,
    objects: ClusterObjects,
    observed: ObservedCluster,
    kafka: KafkaView,
    decided: NodeDecision,
    step: RestartNode | AdvanceNode,
) -> NodeDecision | None:
    """Block evictions, write the node's template and delete its pod. Each of these relies on the one before.

    Returns:
        The decision, which is changed to a wait if a pod has gone down in the meantime, or a sick leader has lost its
        successors. None after a refusal.
    """
    name = step.node.name
    with objects.attempt() as blocking:
        if down := await block_evictions(objects):
            why = [f"pod {pod} has just been evicted or has stopped" for pod in down]
            return replace(decided, step=RestartWait(why, blocked=False, brief=True))
    if blocking.failed:
        return None
    if step.node.sick_since is not None and kafka.state is not None:
        stake = await check_stop_again(step.node, observed.view.nodes, kafka)
        if isinstance(stake, RestartWait):
            return replace(decided, step=stake)
        step = replace(step, notes=[stake, *step.notes])
        decided = replace(decided, step=step)
    with objects.attempt(name) as restart:
        if not decided.keeps_template:
            await write_template(objects, observed, step, context.clock())
        elif (stateful_set := objects.get("StatefulSet", name)) is not None:
            objects.refuse_foreign(stateful_set)  # while it is being deleted, it wouldn't create the next pod
        delete_pod = delete_requested_pod if decided.is_requested else delete_previous_pod
        await delete_pod(objects, name)
    if restart.failed:
        return None
    message = ". ".join([f"restarting {name}: {step.why}", *step.notes])
    context.events.publish(objects.cluster, "Normal", Reason.ROLLING, message)
    return decided


def _skip_restart(observed: ObservedCluster, node_id: int) -> ObservedCluster:
    members = [
        replace(member, node=replace(member.node, why_stale=None)) if member.node.id == node_id else member
        for member in observed.view.members
    ]
    return replace(observed, view=replace(observed.view, members=members))
