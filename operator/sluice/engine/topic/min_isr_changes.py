"""Reads whether changes of ``min.insync.replicas`` would clear eligible replicas that a sick leader depends on."""

from collections.abc import Mapping

from sluice.api.objects import Cluster
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.problem import Problem
from sluice.plan.topic.min_isr_changes import ALL_TOPICS, refuse_changes


async def check_min_isr_changes(
    cluster: Cluster, admin: KafkaAdmin, changes: Mapping[str, str | None]
) -> dict[str, Problem]:
    """The problems of the changes that have to wait, by topic or `ALL_TOPICS`. None removes a topic's setting."""
    if not changes or cluster.spec.external is not None:  # Sluice stops no leader of an external cluster
        return {}
    topics = await admin.describe_topics() if ALL_TOPICS in changes else changes
    partitions = await admin.describe_all_candidates(list(topics))
    serving = {broker.id for broker in (await admin.describe_cluster()).active_brokers}
    return refuse_changes(cluster, changes, partitions, serving)
