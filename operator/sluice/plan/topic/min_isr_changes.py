"""Changes of ``min.insync.replicas`` that need a confirmation, because a leader is sick.

Such a change makes Kafka forget the topic's eligible replicas (KIP-966), or those of all topics if the default changes.
No follower can then take over from the sick leader, and restoring the previous value doesn't bring them back.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from sluice.api.failover import Failover
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.plan.kafka_types import LeaderCandidates, TopicPartition
from sluice.plan.problem import Problem
from sluice.plan.text import name_items

MIN_ISR: Final = "min.insync.replicas"
ALL_TOPICS: Final = "*"
"""In place of a topic's name: the cluster's default."""


def refuse_changes(
    cluster: Cluster,
    changes: Mapping[str, str | None],
    partitions: Mapping[TopicPartition, LeaderCandidates],
    serving: Collection[int],
) -> dict[str, Problem]:
    """The problems of the changes that have to wait, by topic. ``serving`` are the brokers that aren't fenced."""
    confirmed = (cluster.spec.failover or Failover()).allow_min_in_sync_replicas
    values = {name: value or "default" for name, value in changes.items()}
    leaders: dict[str, set[int]] = {}
    sick = {entry.broker for entry in cluster.status.sick_leaders}
    for place, found in partitions.items():
        # The status reports a sick leader only after Sluice has watched it, but the eligible replicas exist earlier.
        may_be_sick = len(found.isr) == 1 and any(replica in serving for replica in found.eligible)
        if found.leader is not None and (may_be_sick or found.leader in sick):
            for name in (place.topic, ALL_TOPICS):
                leaders.setdefault(name, set()).add(found.leader)
    unconfirmed = [name for name in values.keys() & leaders if confirmed.get(name) != values[name]]
    return {name: _refuse(cluster, name, values[name], leaders[name]) for name in unconfirmed}


def _refuse(cluster: Cluster, name: str, value: str, leaders: Iterable[int]) -> Problem:
    setting = f"the default {MIN_ISR}" if name == ALL_TOPICS else f"{MIN_ISR} of topic {name}"
    brokers = name_items("broker", [str(leader) for leader in sorted(leaders)])
    return Problem(
        Reason.MIN_IN_SYNC_CHANGE_REFUSED,
        f"{setting} isn't changed for now, because the followers of {brokers} are out of "
        "sync. The change would clear the eligible replicas, so that no follower could take over from a sick leader. "
        "Repair or restart the leader, and Sluice applies the change automatically. To apply it now, set "
        f'"{name}": "{value}" in spec.failover.allowMinInSyncReplicas of {cluster.key}',
        waiting=True,
    )
