"""Changes of ``min.insync.replicas`` that need a confirmation, because a leader is sick or missing.

Such a change makes Kafka forget the topic's eligible replicas (KIP-966), or those of all topics if the default changes.
No follower can then take over from a sick leader, and a partition without a leader needs an unclean election.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from sluice.api.failover import Failover
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.plan.kafka_types import LeaderCandidates, TopicPartition
from sluice.plan.problem import Problem
from sluice.plan.text import join_some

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
    causes: dict[str, set[str]] = {}
    sick = {entry.broker for entry in cluster.status.sick_leaders}
    for place, found in partitions.items():
        # The status reports a sick leader only after Sluice has watched it, but the eligible replicas exist earlier.
        may_be_sick = len(found.isr) == 1 and any(replica in serving for replica in found.eligible)
        if found.leader is None and (found.eligible or found.last_known):
            cause = f"topic {place.topic} has a partition without a leader"
        elif found.leader is not None and (may_be_sick or found.leader in sick):
            cause = f"the followers of broker {found.leader} are out of sync"
        else:
            continue
        for name in (place.topic, ALL_TOPICS):
            causes.setdefault(name, set()).add(cause)
    unconfirmed = [name for name in values.keys() & causes if confirmed.get(name) != values[name]]
    return {name: _refuse(cluster, name, values[name], causes[name]) for name in unconfirmed}


def _refuse(cluster: Cluster, name: str, value: str, causes: Iterable[str]) -> Problem:
    setting = f"the default {MIN_ISR}" if name == ALL_TOPICS else f"{MIN_ISR} of topic {name}"
    return Problem(
        Reason.MIN_IN_SYNC_CHANGE_REFUSED,
        f"{setting} isn't changed for now, because {join_some(sorted(causes))}. The change would clear the eligible "
        "replicas, without which Kafka can't elect a leader. Repair or restart the broker, and Sluice applies the "
        "change automatically. To apply it now, set "
        f'"{name}": "{value}" in spec.failover.allowMinInSyncReplicas of {cluster.key}',
        waiting=True,
    )
