"""Decide when Sluice stops a sick leader by itself (``spec.failover.sickLeader``), and when it starts it again.

The first stop is a restart. A broker that is still sick afterwards catches up, leads again, and loses records again, so
the second stop lasts. An overloaded leader looks like a sick one, and its load moves on to the next leader. Only the
limits here keep Sluice from stopping one broker after another.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.failover import SickLeaderPolicy, SickLeaderStop
from sluice.api.node_restart import NodeRestartState, RequestedRestart
from sluice.api.reasons import Reason
from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeState, PartitionState
from sluice.plan.cluster.restarts.sick_leader_objections import list_unasked_stop_objections
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.problem import Problem
from sluice.plan.text import join_sentences, join_some
from sluice.plan.times import format_time

PATIENCE: Final = timedelta(minutes=2)
"""Time for which Sluice watches a sick leader before it stops it."""
MOST_STOPS: Final = 2
"""Stops within `_RELAPSE`."""
_RELAPSE: Final = timedelta(hours=1)
_HANDOVER: Final = timedelta(minutes=1)
"""Time after a stop in which the followers get in sync with their new leader."""


@dataclass(frozen=True)
class StopSickLeader:
    """Stop this broker now. ``keeps_stopped``: it isn't started again."""

    node: NodeState
    keeps_stopped: bool


@dataclass(frozen=True)
class LeaveSickLeader:
    """Stop no broker now. ``why`` is a sentence for the Ready condition."""

    why: str


def plan_unasked_stop(
    policy: SickLeaderPolicy,
    nodes: Sequence[NodeState],
    kafka: KafkaState | None,
    stops: Sequence[SickLeaderStop],
    watched_since: Mapping[int, datetime],
    now: datetime,
) -> StopSickLeader | LeaveSickLeader:
    """Whether to stop a sick leader that nobody has asked to restart.

    Args:
        stops: the earlier stops, of which the latest is last.
        watched_since: since when this operator has seen each suspect without a gap, by id. It may have been well in
            between, so the time before that doesn't count.
    """
    if policy is not SickLeaderPolicy.RESTART:
        return LeaveSickLeader("With spec.failover.sickLeader: Restart, Sluice would do that by itself")
    sick = [(node, node.sick_since) for node in nodes if node.sick_since is not None]
    if len(sick) != 1:
        return LeaveSickLeader("Sluice stops a sick leader by itself only if there is exactly one")
    node, since = sick[0]
    if limit := _explain_limit(node, stops, now):
        return LeaveSickLeader(f"Sluice doesn't stop it by itself, because {limit}")
    is_relapse = any(stop.broker == node.id and since - datetime.fromisoformat(stop.at) < _RELAPSE for stop in stops)
    if is_relapse and node.leaving:
        return LeaveSickLeader("Sluice doesn't keep it stopped, because it has to hand over its replicas")
    if kafka is None:
        return LeaveSickLeader("Sluice can't stop it by itself while Kafka isn't responding")
    if objections := list_unasked_stop_objections(node, nodes, kafka):
        return LeaveSickLeader(f"Sluice can't stop it by itself: {'; '.join(objections)}")
    if now - max(since, watched_since.get(node.id, now)) < PATIENCE:
        act = "stops it, and keeps it stopped," if is_relapse else "restarts it"
        return LeaveSickLeader(f"Sluice {act} when this has lasted for two minutes")
    return StopSickLeader(node, keeps_stopped=is_relapse)


def _explain_limit(node: NodeState, stops: Sequence[SickLeaderStop], now: datetime) -> str:
    """The earlier stop that rules out another one; empty if there is none."""
    if (kept := find_kept_stop(stops)) is not None:
        return f"it already keeps broker {kept.broker} stopped"
    recent = [stop for stop in stops if now - datetime.fromisoformat(stop.at) < _RELAPSE]
    if other := next((stop for stop in recent if stop.broker != node.id), None):
        return f"it stopped broker {other.broker} for the same symptom at {other.at}. The cluster may be overloaded"
    return "it has already done so twice within an hour" if len(recent) >= MOST_STOPS else ""


def find_kept_stop(stops: Sequence[SickLeaderStop]) -> SickLeaderStop | None:
    """The stop of the broker that Sluice keeps stopped, if there is one."""
    return next((stop for stop in stops if stop.kept_stopped), None)


def track_stops(
    stops: Sequence[SickLeaderStop], running_pods: Mapping[int, str | None], scaled_down: set[int]
) -> list[SickLeaderStop]:
    """Compare the recorded stops with the nodes. ``running_pods``: the UID of each node's pod, by the node's id.

    A stop is recorded first. If its pod still runs, the operator died or was refused, and it decides again. A broker
    that anybody has started isn't kept stopped any more, whether that was a person or an earlier release of Sluice.
    """
    return [
        stop if stop.broker in scaled_down else stop.model_copy(update={"kept_stopped": None})
        for stop in stops
        if stop.broker in scaled_down or running_pods.get(stop.broker) != stop.pod_uid
    ]


def explain_requested_start(stop: SickLeaderStop, generation: int, restart: RequestedRestart | None) -> str:
    """The act of a person that starts a broker that is kept stopped; empty if there is none."""
    if generation != stop.generation:
        return "the spec has changed"
    if restart is None or restart.node != stop.broker or restart.state is not NodeRestartState.RESTARTING:
        return ""
    return "its restart was requested" if restart.requested_at >= stop.at else ""


def explain_need(
    stop: SickLeaderStop, nodes: Sequence[NodeState], kafka: KafkaState | None, now: datetime, *, may_answer: bool
) -> str:
    """The reason that the cluster can't do without a broker that is kept stopped; empty if it can.

    ``may_answer``: Kafka has only just stopped responding, as it does while the controllers elect a leader.
    """
    # Kafka takes seconds to notice that a node is down.
    working = {node.id for node in nodes if node.is_working and node.id != stop.broker}
    if kafka is None:
        is_alone_down = all(node.id in working or node.id == stop.broker for node in nodes)
        return "" if may_answer and is_alone_down else "Kafka isn't responding"
    quorum = kafka.quorum
    if any(voter.id == stop.broker for voter in quorum.voters) and len(quorum.caught_up & working) < quorum.majority:
        return "the controller quorum needs it"
    is_handing_over = now - datetime.fromisoformat(stop.at) < _HANDOVER
    needy = [
        str(partition.name)
        for partition in kafka.partitions
        if _needs(partition, stop.broker, kafka.brokers & working, is_handing_over=is_handing_over)
    ]
    return f"these partitions have too few in-sync replicas without it: {join_some(needy)}" if needy else ""


def _needs(partition: PartitionState, broker: int, serving: frozenset[int], *, is_handing_over: bool) -> bool:
    if broker not in partition.replicas or partition.name.topic == PROBE_TOPIC:
        return False
    available = partition.replicas - partition.adding if is_handing_over else partition.isr
    return len(available & serving) < min(partition.min_isr, partition.copies)


def report_sick_leader(
    cluster: str, node: NodeState, partitions: Sequence[TopicPartition], objections: Sequence[str], outlook: str
) -> Problem:
    """The problem of a sick leader. ``objections``: to its restart; ``outlook``: what Sluice does by itself."""
    which = join_some([str(name) for name in partitions]) if partitions else "some partitions"
    sentences = [
        (
            f"{node.name} (broker {node.id}) is a sick leader: it is the only in-sync replica of {which}, although its "
            "followers are in sync under other leaders. Writes with acks=all fail where min.insync.replicas is above 1"
        ),
        "Check its disk, CPU and network",
    ]
    if objections:
        return Problem(Reason.SICK_LEADER, join_sentences([*sentences, f"It can't restart: {'; '.join(objections)}"]))
    remedy = (
        f"To let a follower lead, run `kubectl sluice node restart {cluster} {node.id}`, which loses the records that "
        "only this broker has acknowledged (acks=1)"
    )
    return Problem(Reason.SICK_LEADER, join_sentences([*sentences, remedy, outlook]))


def report_kept_stop(cluster: str, name: str, stop: SickLeaderStop) -> Problem:
    """The problem of a broker that Sluice keeps stopped. ``name`` is its node's."""
    return Problem(
        Reason.SICK_LEADER,
        f"Sluice has kept {name} (broker {stop.broker}) stopped since {stop.at}, because it became a sick leader again "
        f"within an hour of its restart. Repair its disk, CPU or network, and then start it with `kubectl sluice node "
        f"restart {cluster} {stop.broker}`. It also starts when the spec changes, or when a partition or the quorum "
        "needs it",
    )


def describe_paused_stop(namespace: str, name: str, stop: SickLeaderStop) -> str:
    """The message about a broker that is kept stopped in a paused cluster. ``name`` is its node's."""
    return (
        f"Sluice has kept {name} (broker {stop.broker}) stopped since {stop.at}, because it was a sick leader, and "
        "doesn't start it during the pause, even if a partition or the quorum needs it. To start it, run "
        f"`kubectl -n {namespace} scale statefulset {name} --replicas=1`"
    )


def record_stop(
    stops: Sequence[SickLeaderStop], step: StopSickLeader, pod_uid: str, generation: int, now: datetime
) -> list[SickLeaderStop]:
    """The stops to store before ``step`` is carried out."""
    stop = SickLeaderStop(
        broker=step.node.id,
        at=format_time(now),
        pod_uid=pod_uid,
        generation=generation,
        kept_stopped=step.keeps_stopped or None,
    )
    # One more than the limit counts, because `track_stops` may remove the newest again.
    return [*stops[-MOST_STOPS:], stop]
