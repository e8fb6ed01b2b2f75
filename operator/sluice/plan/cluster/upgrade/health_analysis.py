"""Whether upgraded nodes start, stay ready and catch up, or have crashes and missing images that fail the upgrade.

An upgrade may take days, and a node may stop briefly long after its upgrade, as when its machine is drained. So
deadlines count from when a node became unready, not from its upgrade.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.upgrade import Upgrade, UpgradedNode
from sluice.plan.cluster.restart_gate import KafkaState
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.text import format_occurrences
from sluice.plan.times import format_time

GRACE: Final = timedelta(seconds=60)
"""The time for which a node may crash, or lack its image, before that counts: a registry may fail briefly, and
Kubernetes retries after ten seconds, and after twenty more."""
MOST_INTERRUPTIONS: Final = 5
"""The number of times a node may become unready in one soak. Draining its machine counts, as does a new certificate."""


def track_upgraded_nodes(
    upgraded: Sequence[UpgradeNode], known: Iterable[UpgradedNode], kafka: KafkaState | None, now: datetime
) -> list[UpgradedNode]:
    """Update the status records of upgraded nodes: readiness, interruptions, crashes and replication lag."""
    before = {(node.id, node.since): node for node in known}
    behind = _lagging_nodes(upgraded, kafka)
    followed_nodes = []
    for member in upgraded:
        if member.since is None:
            continue
        since = format_time(member.since)
        node = before.get((member.node.id, since)) or UpgradedNode(id=member.node.id, since=since)
        if member.node.why_stale is None:  # else its pod isn't of the new revision yet
            caught_up = node.caught_up or (member.ready and kafka is not None and node.id not in behind) or None
            # Catching up once is proof enough: later lag comes from a new disk, or a long absence.
            lags = member.ready and not caught_up and (node.id in behind or node.behind_since is not None)
            node = node.model_copy(
                update={
                    "ready": member.ready,
                    "interruptions": node.interruptions + (node.ready and not member.ready),
                    "hopeless_since": (node.hopeless_since or format_time(now)) if member.hopeless else None,
                    "behind_since": (node.behind_since or format_time(now)) if lags else None,
                    "caught_up": caught_up,
                }
            )
        followed_nodes.append(node)
    return followed_nodes


def reset_interruptions(nodes: Iterable[UpgradedNode]) -> list[UpgradedNode]:
    """The records of upgraded nodes with their counts of interruptions at zero, after a soak has passed."""
    return [node.model_copy(update={"interruptions": 0}) for node in nodes]


def list_health_objections(
    upgraded: Sequence[UpgradeNode], nodes: Sequence[UpgradedNode], policy: Upgrade, now: datetime
) -> list[str]:
    """Objections to the upgrade from the upgraded nodes' health; ``nodes``: their records, in the same order."""
    return [
        why
        for member, node in zip(upgraded, nodes, strict=True)
        if member.node.why_stale is None and (why := _describe_objection(member, node, policy, now))
    ]


def describe_lagging_nodes(
    upgraded: Sequence[UpgradeNode], nodes: Sequence[UpgradedNode], policy: Upgrade, now: datetime
) -> list[str]:
    """Messages on upgraded nodes that are ready, but haven't caught up within the progress deadline."""
    deadline = timedelta(seconds=policy.progress_deadline_seconds)
    return [
        (
            f"{member.node.name} is ready, but didn't catch up with the other nodes within "
            f"{policy.progress_deadline_seconds} s"
        )
        for member, node in zip(upgraded, nodes, strict=True)
        if member.ready and node.behind_since and now - datetime.fromisoformat(node.behind_since) > deadline
    ]


def _lagging_nodes(upgraded: Iterable[UpgradeNode], kafka: KafkaState | None) -> set[int]:
    """Ids of upgraded nodes that haven't caught up with others, though there are some to copy from.

    Replicas that are being moved there take long, and aren't counted.
    """
    if kafka is None:
        return set()
    following = set(kafka.quorum.caught_up) if kafka.quorum.leader else {voter.id for voter in kafka.quorum.voters}
    lacking = {
        broker
        for partition in kafka.partitions
        if partition.isr & kafka.brokers
        for broker in partition.staying - partition.adding - partition.isr
    }
    return {
        node.id
        for node in (member.node for member in upgraded)
        if (node.controller and node.id not in following)
        or (node.broker and (node.id in lacking or node.id not in kafka.brokers))
    }


def _describe_objection(member: UpgradeNode, node: UpgradedNode, policy: Upgrade, now: datetime) -> str:
    name, trouble = member.node.name, member.node.trouble or member.node.health.value
    if member.node.disk_fails:
        return ""  # the revision isn't the cause, so a rollback wouldn't help
    if node.hopeless_since is not None and now - datetime.fromisoformat(node.hopeless_since) >= GRACE:
        return f"{name}: {trouble}"
    if member.restarts > policy.analysis.max_restarts:
        often = format_occurrences(member.restarts)
        return f"the container of {name} was restarted {often}" + (f": {member.ended}" if member.ended else "")
    if node.interruptions > MOST_INTERRUPTIONS:
        return f"{name} became unready {format_occurrences(node.interruptions)} while it was watched"
    if member.worked and _time_unready(member, node, now) > timedelta(seconds=policy.progress_deadline_seconds):
        return f"{name} wasn't ready within {policy.progress_deadline_seconds} s: {trouble}"
    return ""


def _time_unready(member: UpgradeNode, node: UpgradedNode, now: datetime) -> timedelta:
    if member.ready:
        return timedelta(0)
    began = member.unready_since
    if began is None and (node.ready or node.interruptions):
        return timedelta(0)  # it ran, and its next pod is about to be made
    return now - max(filter(None, (member.since, began, member.progress_at)), default=now)
