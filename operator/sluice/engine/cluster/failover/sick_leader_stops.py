"""Stops a sick leader automatically, keeps it stopped if it becomes sick again, and starts it again later.

A broker is kept stopped while its StatefulSet is scaled to 0 *and* the status records that. Sluice scales up a
StatefulSet without such a record, so a lost status starts the broker.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from sluice.api.body import MutableBody, labels_of
from sluice.api.failover import Failover, SickLeader, SickLeaderStop
from sluice.api.reasons import Reason
from sluice.engine.cluster.eviction_lock import block_evictions
from sluice.engine.cluster.failover.sick_leaders import describe_stake, read_state_for_stop
from sluice.engine.cluster.objects import ClusterObjects, stopped_node_ids
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, SickLeaderReport
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.manifests import labels, names
from sluice.plan.cluster.failover import sick_leader_stops
from sluice.plan.cluster.failover.sick_leader_stops import LeaveSickLeader, StopSickLeader, find_kept_stop
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeState
from sluice.plan.cluster.restarts.evictions import EvictionBudget
from sluice.plan.cluster.restarts.restart_gate import RestartNode, RestartWait
from sluice.plan.cluster.restarts.sick_leader_objections import list_sick_leader_objections
from sluice.plan.cluster.upgrade.steps import RecordUpgrade
from sluice.plan.times import format_time

_STOPPED_AGAIN: Final = 10.0
"""Seconds between checks whether a partition needs a broker that is kept stopped. A pod that fails is seen at once."""


async def track_stops(context: Context, objects: ClusterObjects) -> None:
    """Bring the recorded stops up to date, and start a stopped broker if a person wants that.

    This comes before the nodes are planned: a stopped broker that the spec no longer has would count as removed.
    """
    cluster = objects.cluster
    if not cluster.status.sick_leader_stops:
        return
    pods = {
        int(pod["metadata"]["labels"][labels.NODE_ID]): pod["metadata"]["uid"]
        for pod in objects.all("Pod")
        if labels.NODE_ID in labels_of(pod) and "deletionTimestamp" not in pod["metadata"]
    }
    stops = sick_leader_stops.track_stops(cluster.status.sick_leader_stops, pods, stopped_node_ids(objects))
    await _store(context, objects, stops)
    if (kept := find_kept_stop(stops)) is not None:
        why = sick_leader_stops.explain_requested_start(kept, cluster.generation, cluster.status.restart)
        await _start(context, objects, kept, why)


async def start_needed_broker(
    context: Context, objects: ClusterObjects, nodes: Sequence[NodeState], kafka: KafkaView
) -> None:
    """Start the broker that is kept stopped, if a partition or the quorum needs it."""
    kept = find_kept_stop(objects.cluster.status.sick_leader_stops)
    # A broker that this reconciliation has stopped still looks as if it ran.
    if kept is not None and any(node.id == kept.broker and node.stopping for node in nodes):
        why = sick_leader_stops.explain_need(kept, nodes, kafka.state, context.clock(), may_answer=kafka.may_answer)
        await _start(context, objects, kept, why)


async def _start(context: Context, objects: ClusterObjects, kept: SickLeaderStop, why: str) -> None:
    """Start the broker for the reason ``why``. Without a reason, it remains stopped."""
    if not why:
        return
    stateful_set = _find_stateful_set(objects, kept.broker)
    name = stateful_set["metadata"]["name"]
    with objects.attempt(name):
        await objects.patch(stateful_set, {"spec": {"replicas": 1}})
        context.events.publish(objects.cluster, "Normal", Reason.SICK_LEADER, f"starting {name} again, because {why}")
        stops = objects.cluster.status.sick_leader_stops
        await _store(context, objects, [stop.model_copy(update={"kept_stopped": None}) for stop in stops])


def _find_stateful_set(objects: ClusterObjects, node_id: int) -> MutableBody:
    return next(body for body in objects.all("StatefulSet") if labels_of(body).get(labels.NODE_ID) == str(node_id))


async def _store(context: Context, objects: ClusterObjects, stops: list[SickLeaderStop]) -> None:
    cluster = objects.cluster
    if stops != cluster.status.sick_leader_stops:
        fields = {"sickLeaderStops": [stop.manifest() for stop in stops] or None}
        await conditions.write_fields(context, cluster, fields)
        objects.cluster = replace(cluster, status=cluster.status.model_copy(update={"sick_leader_stops": stops}))


async def check_stop_again(node: NodeState, nodes: Sequence[NodeState], kafka: KafkaView) -> RestartWait | str:
    """Read Kafka again just before a sick leader stops. Return a wait, or the sentence on the records at stake."""
    checked = await _read_again(node, kafka)
    if isinstance(checked, RestartWait):
        return checked
    state, stake = checked
    objections = list_sick_leader_objections(node, nodes, state)
    return RestartWait(objections, blocked=True) if objections else stake


async def _read_again(node: NodeState, kafka: KafkaView) -> tuple[KafkaState, str] | RestartWait:
    """Kafka's present state and the records at stake. Counting may take seconds, so the state is read last."""
    if kafka.snapshot is None or kafka.state is None:
        return RestartWait([f"Kafka isn't responding, so Sluice can't check who could replace {node.name}"], True)
    try:
        stake = await describe_stake(kafka.snapshot.admin, node, kafka.state)
        state = await read_state_for_stop(kafka.snapshot.admin, node)
    except KafkaError as error:
        return RestartWait([f"Sluice can't check who could replace {node.name}: {error.message}"], blocked=True)
    if not state.list_alone(node.id):
        return RestartWait([f"{node.name} has just stopped being a sick leader"], blocked=False, brief=True)
    return state, stake


def _plan(
    context: Context, objects: ClusterObjects, decided: NodeDecision, kafka: KafkaView, state: KafkaState | None
) -> StopSickLeader | LeaveSickLeader:
    cluster = objects.cluster
    return sick_leader_stops.plan_unasked_stop(
        (cluster.spec.failover or Failover()).sick_leader,
        decided.view.nodes,
        state,
        cluster.status.sick_leader_stops,
        kafka.sick_leaders.watched_since,
        context.clock(),
    )


async def stop_sick_leader(
    context: Context, objects: ClusterObjects, kafka: KafkaView, decided: NodeDecision
) -> NodeDecision:
    """Stop a sick leader if ``spec.failover`` allows that, and no other node restarts. Return what was done."""
    if decided.restarts or isinstance(decided.step, RecordUpgrade):
        return decided
    step = _plan(context, objects, decided, kafka, kafka.state)
    if isinstance(step, LeaveSickLeader):
        return decided
    with objects.attempt(step.node.name):
        if await block_evictions(objects):
            return decided
        checked = await _read_again(step.node, kafka)
        if isinstance(checked, RestartWait):
            return decided
        state, stake = checked
        if _plan(context, objects, decided, kafka, state) == step:
            return replace(decided, step=await _stop(context, objects, step, stake), is_unasked=True)
    return decided


async def _stop(context: Context, objects: ClusterObjects, step: StopSickLeader, stake: str) -> RestartNode:
    """Record the stop, and then delete the node's pod or scale its StatefulSet to 0."""
    cluster = objects.cluster
    name = step.node.name
    pod = next(pod for pod in objects.all("Pod") if pod["metadata"]["name"] == names.pod(name))
    stops = sick_leader_stops.record_stop(
        cluster.status.sick_leader_stops, step, pod["metadata"]["uid"], cluster.generation, context.clock()
    )
    await _store(context, objects, stops)
    if step.keeps_stopped:
        await objects.patch(_find_stateful_set(objects, step.node.id), {"spec": {"replicas": 0}})
        act, why = "stopping", "it is a sick leader again within an hour of its restart, so it remains stopped"
    else:
        await objects.delete(pod)
        act, why = "restarting", "it has been a sick leader for two minutes"
    context.events.publish(cluster, "Warning", Reason.SICK_LEADER, f"{act} {name}: {why}. {stake}")
    return RestartNode(step.node, why)


async def announce_eviction(
    context: Context, objects: ClusterObjects, nodes: Sequence[NodeState], kafka: KafkaView, budget: EvictionBudget
) -> bool:
    """Check again that a sick leader which ``budget`` leaves out may stop, and publish what its eviction would lose."""
    for node in nodes:
        if node.sick_since is None or node.id not in budget.unprotected:
            continue
        stake = await check_stop_again(node, nodes, kafka)
        if isinstance(stake, RestartWait):
            return False
        message = f"the PodDisruptionBudget allows the eviction of {node.name}. {stake}"
        context.events.publish(objects.cluster, "Warning", Reason.SICK_LEADER, message)
    return True


def report_sick_leaders(
    context: Context, objects: ClusterObjects, kafka: KafkaView, decided: NodeDecision
) -> SickLeaderReport:
    """The status of the sick leaders and of their stops, and the problems for the Ready condition."""
    cluster = objects.cluster
    nodes = decided.view.nodes
    stops = cluster.status.sick_leader_stops
    entries = []
    problems = []
    again = kafka.sick_leaders.again
    kept = find_kept_stop(stops)
    if kept is not None and kept.broker in stopped_node_ids(objects):
        name = _find_stateful_set(objects, kept.broker)["metadata"]["name"]
        problems.append(sick_leader_stops.report_kept_stop(cluster.name, name, kept))
        again = min(again, _STOPPED_AGAIN)
    for node in nodes:
        if node.sick_since is None or (decided.is_unasked and problems):
            continue
        entries.append(SickLeader(broker=node.id, since=format_time(node.sick_since)))
        step = _plan(context, objects, decided, kafka, kafka.state)
        outlook = step.why if isinstance(step, LeaveSickLeader) and not decided.restarts else ""
        objections = list_sick_leader_objections(node, nodes, kafka.state) if kafka.state else ()
        partitions = kafka.sick_leaders.partitions.get(node.id, ())
        problems.append(sick_leader_stops.report_sick_leader(cluster.name, node, partitions, objections, outlook))
    return SickLeaderReport(entries, stops, problems, again)
