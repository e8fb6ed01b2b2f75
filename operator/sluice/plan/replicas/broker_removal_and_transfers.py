"""Decides which brokers are drained, replaced, filled or balanced, and the steps that remove a broker."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import Enum

from sluice.api.cluster_status import NodeStatus
from sluice.api.placement import NewBrokers, Rebalance, Transfer
from sluice.api.reasons import Reason
from sluice.plan.problem import Problem
from sluice.plan.replicas.drains import DrainRequests, has_drain_begun
from sluice.plan.replicas.move_selection import PlacedPartition
from sluice.plan.replicas.replica_surplus import describe_surplus, have_topic_objects, is_internal_topic
from sluice.plan.times import format_time


def plan_transfers(
    before: Sequence[NodeStatus],
    brokers: Collection[int],
    leaving: Collection[int],
    replaced: Collection[int],
    policy: Rebalance | None,
    *,
    balance: bool = False,
    drains: DrainRequests | None = None,
) -> dict[int, Transfer]:
    """Decide which brokers are drained, replaced, filled or balanced, by id. Other brokers are left out.

    Args:
        before: ``status.nodes``; empty if the MessagingCluster is new.
        brokers: brokers that the spec asks for.
        leaving: brokers that it no longer asks for.
        replaced: brokers whose replicas were recreated elsewhere during a long absence.
        balance: a user has requested a rebalance.
        drains: brokers that a user has asked to drain.
    """
    drains = drains or DrainRequests()
    previous = {node.id: node.transfer for node in before}
    # A drain may have been refused after the broker had given replicas away. Once it is no longer requested, it counts
    # as a cancelled drain.
    drain_begun = {node.id for node in before if has_drain_begun(node.drain)}
    previous |= dict.fromkeys(drain_begun - drains.requested, Transfer.DRAINING)
    is_new_cluster = not previous
    fills_new_brokers = (policy or Rebalance()).new_brokers is NewBrokers.FILL

    # A filling ends only when the drain has been checked against Kafka, because a refusal would otherwise cut it short.
    draining = [broker for broker in drains.accepted if previous.get(broker) is not Transfer.FILLING]
    by_broker = dict.fromkeys([*leaving, *draining], Transfer.DRAINING)
    for broker in brokers:
        if broker in by_broker:
            continue
        # Only joining brokers are filled: an older imbalance may be intended, and a new release must not move data. A
        # broker whose removal or drain was cancelled has given replicas away, so it counts as joining.
        is_new_broker = broker not in previous and not is_new_cluster
        joins = is_new_broker or previous.get(broker) in (Transfer.FILLING, Transfer.DRAINING)
        if broker in replaced:
            by_broker[broker] = Transfer.REPLACED
        elif joins and fills_new_brokers:
            by_broker[broker] = Transfer.FILLING
        elif balance and not is_new_cluster:
            by_broker[broker] = Transfer.BALANCING
    return by_broker


def needs_rebalance(before: Iterable[NodeStatus], token: str | None, used: str | None) -> bool:
    """Whether a rebalance of replicas was requested by annotation, and isn't finished.

    Args:
        token: value of the annotation; None cancels the rebalance.
        used: the value that the status has recorded.
    """
    return token is not None and (token != used or any(node.transfer is Transfer.BALANCING for node in before))


def away_since(
    before: Iterable[NodeStatus], brokers: Iterable[int], serving: Collection[int] | None, now: datetime
) -> dict[int, str]:
    """The time since which each fenced or missing broker is away. ``serving``: None if Kafka can't be asked."""
    known = {node.id: node.away_since for node in before if node.away_since is not None}
    if serving is None:
        return known
    return {broker: known.get(broker, format_time(now)) for broker in brokers if broker not in serving}


def find_gone_brokers(
    away: Mapping[int, str], up_since: datetime | None, patience: timedelta | None, now: datetime
) -> frozenset[int]:
    """Brokers that have been away for so long that their replicas are recreated on other brokers.

    Args:
        away: the start of each broker's absence.
        up_since: the time since which any broker serves. An outage of the whole cluster before that doesn't count.
        patience: the time to wait for a broker; None: for ever.
    """
    if patience is None or up_since is None:
        return frozenset()
    return frozenset(
        id_ for id_, since in away.items() if now - max(up_since, datetime.fromisoformat(since)) >= patience
    )


def find_removal_problem(partitions: Iterable[PlacedPartition], staying: int, leaving: Sequence[str]) -> Problem | None:
    """The refusal to remove brokers if some partitions have more replicas than brokers would remain; else None.

    ``staying`` is the number of brokers that would remain, and ``leaving`` has the names of the others. If only
    internal topics are affected, the removal just waits, because Sluice lowers their replication factor.
    """
    # The replication factor of each topic that would have too few brokers.
    copies: dict[str, int] = {}
    for partition in partitions:
        if len(partition.replicas) > staying:
            copies[partition.name.topic] = max(len(partition.replicas), copies.get(partition.name.topic, 0))
    if not copies:
        return None
    names = ", ".join(leaving)
    of_users = {topic: count for topic, count in copies.items() if not is_internal_topic(topic)}
    if not of_users:
        return Problem(
            Reason.REASSIGNING,
            f"{names} can't be removed yet: {describe_surplus(copies, staying)}. Sluice lowers it as soon as no nodes "
            "are restarting and the replicas that remain are in sync, unless spec.config sets that factor",
            waiting=True,
        )
    if have_topic_objects(of_users):
        remedy = "lower spec.replicas of these Topics first"
    else:
        remedy = "lower the replication factor of these topics with kafka-reassign-partitions.sh first"
    return Problem(
        Reason.SCALE_DOWN_REFUSED,
        f"{names} can't be removed: {describe_surplus(of_users, staying)}. No replicas are moved. Restore the pool or "
        f"its previous number of nodes, or {remedy}",
    )


class RemovalStep(Enum):
    """The next step in removing a broker."""

    MOVE = "other brokers take over its replicas"
    REVIVE = "it is started again, since it has the only copy of a partition"
    STOP = "it has no replicas, and is stopped"
    WAIT = "it is stopping"
    UNREGISTER = "Kafka forgets it"
    DELETE = "its objects in Kubernetes are deleted"


@dataclass(frozen=True)
class LeavingBroker:
    """The observed state of a broker that is being removed.

    Attributes:
        has_replicas: whether any partition has, or gets, a replica on it.
        needed: whether one of its partitions has no leader.
        stop_requested: its StatefulSet is scaled to 0.
        runs: it has a pod, or serves.
    """

    has_replicas: bool
    needed: bool
    stop_requested: bool
    runs: bool
    registered: bool


def next_removal_step(broker: LeavingBroker) -> RemovalStep:
    """The next step in removing a broker, from its observed state alone, so that every step can be repeated.

    A topic created just as the broker stops may still get replicas there. So replicas are checked again before the
    broker is unregistered, and until then it can be started again.
    """
    if broker.has_replicas:
        return RemovalStep.REVIVE if broker.stop_requested and broker.needed else RemovalStep.MOVE
    if not broker.stop_requested:
        return RemovalStep.STOP
    if broker.runs:
        return RemovalStep.WAIT
    # Kafka keeps the registration of a stopped broker until it is unregistered. That request contains no epoch, so it
    # would also unregister a broker that is running, and must only be sent after the stop.
    return RemovalStep.UNREGISTER if broker.registered else RemovalStep.DELETE
