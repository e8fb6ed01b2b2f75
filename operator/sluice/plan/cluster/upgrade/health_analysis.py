"""Whether upgraded nodes start, stay ready and catch up, or have crashes and missing images that fail the upgrade.

An upgrade may take days, and a node may stop briefly long after its upgrade, as when its machine is drained. So
deadlines count from when a node became unready, or last made progress. `rollback_cause` decides which trouble counts at
all.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.upgrade import Upgrade, UpgradedNode
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState
from sluice.plan.cluster.upgrade.rollback_cause import (
    Surroundings,
    find_outside_cause,
    is_crash_excused,
    is_sickness_excused,
)
from sluice.plan.cluster.upgrade.soak import UpgradeNode, sort_upgraded
from sluice.plan.text import format_occurrences
from sluice.plan.times import format_time

GRACE: Final = timedelta(seconds=60)
"""The time for which a node may crash, or lack its image, before that counts: a registry may fail briefly, and
Kubernetes retries after ten seconds, and after twenty more."""
SICK_GRACE: Final = timedelta(seconds=30)
"""The time for which an upgraded broker may be a sick leader: followers can fall behind briefly after an election."""
MOST_INTERRUPTIONS: Final = 5
"""The number of times that a node may become unready in one soak, in the same pod and without an outside cause."""


class _Lag(NamedTuple):
    """The number of a node's replicas that lag, and whether the records that they lack are getting fewer."""

    replicas: int
    is_falling: bool


def track_upgraded_nodes(
    members: Sequence[UpgradeNode],
    known: Iterable[UpgradedNode],
    kafka: KafkaState | None,
    policy: Upgrade,
    now: datetime,
    *,
    is_soaking: bool = False,
    gaining: Collection[int] = (),
) -> list[UpgradedNode]:
    """Update the status records of the upgraded ones among ``members``, in the order of their upgrades.

    The upgrade doesn't wait for *idle* nodes, which are down and not needed by Kafka. If such a node has been ready
    with the new revision, a short record of that is appended. Otherwise the revision would be blamed for its absence.

    Args:
        members: all nodes, also those that have left the spec.
        known: the records that the status has now.
        is_soaking: the upgraded nodes have to pass a period of observation before the upgrade continues.
        gaining: ids of the brokers whose lag is falling.
    """
    records = _find_records(members, known)
    started = {member.node.id for member in members if _has_started(member, records.get(member.node.id))}
    behind = count_lagging_replicas(members, kafka)
    around = Surroundings(members, kafka, started, behind, is_soaking)
    tracked: list[UpgradedNode] = []
    for member in sort_upgraded(members):
        node = records.pop(member.node.id)
        is_stale = member.node.why_stale is not None  # its pod isn't of the new revision yet
        lag = _Lag(behind[node.id], is_falling=node.id in gaining)
        tracked.append(node if is_stale else _track_node(member, node, around, lag, policy, now))
    idle = [node for node in records.values() if node.id in started]
    return [*tracked, *(UpgradedNode(id=node.id, since=node.since, was_ready=True) for node in idle)]


def _find_records(members: Sequence[UpgradeNode], known: Iterable[UpgradedNode]) -> dict[int, UpgradedNode]:
    """The record of each upgraded node, by its id. A node that was upgraded again gets a new one."""
    before = {(node.id, node.since): node for node in known}
    upgrades = [
        (member.node.id, format_time(member.since)) for member in members if member.since and not member.rolling_back
    ]
    return {id_: before.get((id_, since)) or UpgradedNode(id=id_, since=since) for id_, since in upgrades}


def _has_started(member: UpgradeNode, node: UpgradedNode | None) -> bool:
    """Whether a node has ever been ready with the new revision."""
    if node is None:
        return False
    return bool(member.ready or node.ready or node.was_ready or node.caught_up or node.interruptions)


def _track_node(
    member: UpgradeNode, node: UpgradedNode, around: Surroundings, lag: _Lag, policy: Upgrade, now: datetime
) -> UpgradedNode:
    """A copy of an upgraded node's status entry ``node``, updated with the node's observed state ``member``.

    A problem counts against the upgrade only if it has no outside cause, such as a lost Kubernetes node. Likewise,
    ``excused_crash`` is the time of the latest crash that wasn't the revision's fault.
    """
    # Catching up once is proof enough: later lag comes from a new disk, or a long absence.
    caught_up = node.caught_up or (member.ready and around.kafka is not None and not lag.replicas)
    outside_cause = None if member.ready and caught_up else find_outside_cause(member, around)
    excused_crash = _format_crash_time(member) if is_crash_excused(member, around) else node.excused_crash
    has_finished_waiting = (node.waits_for and outside_cause is None) or (node.behind_since and caught_up)
    changes: dict[str, object] = {
        "ready": member.ready,
        "was_ready": node.was_ready or _has_stopped(member, node) or None,
        "caught_up": caught_up or None,
        "waits_for": outside_cause,
        "waited_until": format_time(now) if has_finished_waiting else node.waited_until,
        "excused_crash": excused_crash,
        # These three are set again below if the node still can't start, or still lags.
        "hopeless_since": None,
        "behind_since": None,
        "replicas_behind": None,
    }
    if outside_cause is None:  # nothing else explains the node's problems, so they count against the upgrade
        changes |= _track_failures(member, node, excused_crash, now)
        if member.ready and not caught_up:
            changes |= _track_lag(node, lag, policy, now)
    return node.model_copy(update=changes)


def _has_stopped(member: UpgradeNode, node: UpgradedNode) -> bool:
    return node.ready and not member.ready


def _track_failures(
    member: UpgradeNode, node: UpgradedNode, excused_crash: str | None, now: datetime
) -> dict[str, object]:
    """The changes of a node's status entry if the node has stopped unexpectedly, or can't start.

    ``excused_crash`` is the time of the latest crash that wasn't the revision's fault. A *hopeless* node keeps
    crashing, has no image or can't be set up.
    """
    changes: dict[str, object] = {}
    if _has_stopped(member, node) and not member.new_pod and not member.node.restarting:
        changes["interruptions"] = node.interruptions + 1
    crash = _format_crash_time(member)
    is_excused = member.obstacle is None and crash is not None and crash == excused_crash
    if member.hopeless and not is_excused:
        changes["hopeless_since"] = node.hopeless_since or format_time(now)
    return changes


def _format_crash_time(member: UpgradeNode) -> str | None:
    return format_time(member.ended_at) if member.ended_at is not None else None


def _track_lag(node: UpgradedNode, lag: _Lag, policy: Upgrade, now: datetime) -> dict[str, object]:
    """The status fields for the time of a lagging node's latest progress, and for its lagging replicas at that time."""
    progress_now = {"behind_since": format_time(now), "replicas_behind": lag.replicas}
    if node.behind_since is None:
        return progress_now if lag.replicas else {}
    if node.replicas_behind is None:
        return {"behind_since": node.behind_since or format_time(now), "replicas_behind": lag.replicas}
    # Progress is recorded only at intervals, so that the status isn't written for every replica that catches up.
    interval = timedelta(seconds=policy.progress_deadline_seconds / 10)
    is_due = now - datetime.fromisoformat(node.behind_since) >= interval
    if is_due and lag.replicas and (lag.is_falling or lag.replicas < node.replicas_behind):
        return progress_now
    return {"behind_since": node.behind_since, "replicas_behind": node.replicas_behind}


def reset_interruptions(nodes: Iterable[UpgradedNode]) -> list[UpgradedNode]:
    """The records of upgraded nodes with their counts of interruptions at zero, after a soak has passed."""
    return [node.model_copy(update={"interruptions": 0}) for node in nodes]


def list_health_objections(
    upgraded: Sequence[UpgradeNode], nodes: Sequence[UpgradedNode], policy: Upgrade, now: datetime
) -> list[str]:
    """Objections to the upgrade from the upgraded nodes' health; ``nodes``: their records."""
    return [
        why
        for member, node in _pair_with_records(upgraded, nodes)
        if member.node.why_stale is None and (why := _describe_objection(member, node, policy, now))
    ]


def describe_sick_leaders(members: Sequence[UpgradeNode], now: datetime, *, is_soaking: bool) -> list[str]:
    """Objections to the upgrade because followers can't stay in sync with upgraded brokers."""
    return [
        (
            f"the followers of {member.node.name} can't stay in sync with it, although they can with other leaders, so "
            "it is the only in-sync replica of partitions that it leads"
        )
        for member in sort_upgraded(members)
        if member.ready and member.node.sick_since is not None and now - member.node.sick_since >= SICK_GRACE
        if not is_sickness_excused(member, members, is_soaking=is_soaking)
    ]


def describe_lagging_nodes(
    upgraded: Sequence[UpgradeNode], nodes: Sequence[UpgradedNode], policy: Upgrade, now: datetime
) -> list[str]:
    """Messages on upgraded nodes that are ready, but make no progress in catching up."""
    deadline = timedelta(seconds=policy.progress_deadline_seconds)
    return [
        (
            f"{member.node.name} is ready, but didn't catch up with the other nodes within "
            f"{policy.progress_deadline_seconds} s"
        )
        for member, node in _pair_with_records(upgraded, nodes)
        if member.ready and node.behind_since
        # A node that was away for hours has hours of records to copy, perhaps of a single partition.
        if now - datetime.fromisoformat(node.behind_since) > deadline + _time_away(member)
    ]


def _pair_with_records(
    upgraded: Sequence[UpgradeNode], nodes: Sequence[UpgradedNode]
) -> list[tuple[UpgradeNode, UpgradedNode]]:
    by_id = {node.id: node for node in nodes}
    return [(member, by_id[member.node.id]) for member in upgraded]


def _time_away(member: UpgradeNode) -> timedelta:
    if member.since is None or member.ready_since is None:
        return timedelta(0)
    return max(timedelta(0), member.ready_since - member.since)


def count_lagging_replicas(members: Iterable[UpgradeNode], kafka: KafkaState | None) -> Counter[int]:
    """For each node that hasn't caught up, the number of its replicas that lag though there is one to copy from.

    The metadata log counts as a replica. Replicas that are being moved to a node take long, and aren't counted.
    """
    if kafka is None:
        return Counter()
    # Without a leader, no voter has anything to copy from, so none counts as lagging.
    following = set(kafka.quorum.caught_up) if kafka.quorum.leader else {voter.id for voter in kafka.quorum.voters}
    lagging: Counter[int] = Counter()
    for partition in kafka.partitions:
        if partition.isr != partition.replicas and partition.isr & kafka.brokers:
            lagging.update(partition.staying - partition.adding - partition.isr)
    for member in members:
        node = member.node
        if (node.controller and node.id not in following) or (node.broker and node.id not in kafka.brokers):
            lagging[node.id] += 1
    return lagging


def _describe_objection(member: UpgradeNode, node: UpgradedNode, policy: Upgrade, now: datetime) -> str:
    """The way in which an upgraded node has failed, or an empty string if it hasn't.

    ``member`` is the node's observed state, and ``node`` is its entry in the upgrade's status.

    ``waits_for`` is an outside cause of the node's absence, ``hopeless_since`` is the time since which it has been
    crashing or unable to start, and ``worked`` is whether it worked before its upgrade.
    """
    name = member.node.name
    trouble = member.node.trouble or member.node.health.value
    if node.waits_for is not None and not member.ready:
        return ""
    if node.hopeless_since is not None and now - datetime.fromisoformat(node.hopeless_since) >= GRACE:
        return f"{name}: {trouble}"
    is_excused = member.ended_at is not None and format_time(member.ended_at) == node.excused_crash
    if member.restarts > policy.analysis.max_restarts and not is_excused:
        often = format_occurrences(member.restarts)
        return f"the container of {name} was restarted {often}" + (f": {member.ended}" if member.ended else "")
    if node.interruptions > MOST_INTERRUPTIONS:
        return f"{name} became unready {format_occurrences(node.interruptions)} while Sluice was observing it"
    if member.worked and _time_unready(member, node, now) > timedelta(seconds=policy.progress_deadline_seconds):
        return f"{name} wasn't ready within {policy.progress_deadline_seconds} s: {trouble}"
    return ""


def _time_unready(member: UpgradeNode, node: UpgradedNode, now: datetime) -> timedelta:
    if member.ready:
        return timedelta(0)
    waited = datetime.fromisoformat(node.waited_until) if node.waited_until else None
    return now - max(filter(None, (member.since, member.unready_since, member.progress_at, waited)), default=now)
