"""The replicas of Kafka's and Sluice's internal topics, whose number follows the number of brokers in the spec."""

from collections.abc import Collection, Container, Mapping
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.min_isr_changes import check_min_isr_changes
from sluice.engine.topic.replication_factor import change_replica_counts, eligible_brokers
from sluice.journal import audit, group_snapshots, ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests.names import OFFSET_MAP_TOPIC, RECORD_TOPIC
from sluice.plan.cluster.config.internal_topic_replicas import (
    ReplicaCounts,
    is_fully_replicated,
    plan_fewer_replicas,
    plan_lower_min_insync,
    plan_min_insync,
    plan_more_replicas,
    wanted_copies,
)
from sluice.plan.replicas.replica_surplus import is_internal_topic
from sluice.plan.text import format_count, name_items
from sluice.plan.topic.min_isr_changes import MIN_ISR

_OWN_TOPICS: Final = (ledger.TOPIC, audit.TOPIC, group_snapshots.TOPIC, RECORD_TOPIC, OFFSET_MAP_TOPIC)
"""Sluice's topics that get more replicas. The probe places the replicas of its topic itself."""


async def alter_all_topic_configs(admin: KafkaAdmin, changes: Mapping[str, Mapping[str, str | None]]) -> None:
    """Change the settings of topics.

    Raises:
        KafkaError: Kafka doesn't answer, or refuses any of the changes.
    """
    for error in (await admin.alter_topic_configs(changes)).values():
        if error is not None:
            raise error


class InternalTopics:
    """Raises the replication factor and min ISR of internal topics as a cluster grows, and lowers them again."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._complete: dict[Key, tuple[str, Mapping[str, ReplicaCounts]]] = context.index.make_cluster_cache()
        """UID of each cluster, and the copies that were found there."""

    async def advance(self, cluster: Cluster, brokers: int, existing: Container[str]) -> list[str]:
        """Add replicas to internal topics that have too few; return the reasons why some can't get more now.

        Once the replicas are in sync, min ISR is raised too.

        Args:
            brokers: the number that the spec asks for.
            existing: the names of the cluster's topics. One that is created later has to be checked too.

        Raises:
            KafkaError: Kafka doesn't answer, or refuses.
            ClusterNotReadyError: the cluster has no addresses or credentials yet.
        """
        copies = wanted_copies(cluster.spec.config, brokers, _OWN_TOPICS)
        wanted = {name: counts for name, counts in copies.items() if name in existing}
        if not wanted or self._complete.get(cluster.key) == (cluster.uid, wanted):
            return []

        admin = await self._context.clusters.admin_of(cluster.key)
        topics = (await admin.each_topic(sorted(wanted))).all()
        eligible = eligible_brokers(cluster, await admin.describe_cluster())
        if moves := plan_more_replicas(topics, wanted, eligible):
            growing = name_items("topic", sorted({place.topic for place in moves}))
            message = f"Sluice is adding replicas to {growing}, because the cluster now has more brokers"
            self._context.events.publish(cluster, "Normal", Reason.REASSIGNING, message)
            errors = await change_replica_counts(self._context, cluster, admin, moves)
            return [str(error) for error in errors.values()]
        if not is_fully_replicated(topics, wanted):
            return []  # some are being copied, or a broker is missing

        keys_by_topic = {name: [MIN_ISR] for name in wanted if name in topics}
        if keys_by_topic:
            changes = plan_min_insync(await admin.describe_topic_configs(keys_by_topic), wanted)
            if changes:
                await alter_all_topic_configs(admin, changes)
        self._complete[cluster.key] = (cluster.uid, wanted)
        return []

    async def shrink(self, cluster: Cluster, snapshot: KafkaSnapshot, brokers: int, leaving: Collection[int]) -> None:
        """Drop the replicas of internal topics that would keep the ``leaving`` brokers from being removed.

        Raises:
            KafkaError: Kafka doesn't answer, or refuses.
        """
        admin = snapshot.admin
        topics = await snapshot.topics()
        wanted = wanted_copies(cluster.spec.config, brokers, filter(is_internal_topic, topics))
        planned = plan_fewer_replicas(topics, wanted, brokers, leaving)
        # A partition that is moving lists its old and its new replicas.
        moving = await snapshot.reassignments() if planned else {}
        moves = {place: replicas for place, replicas in planned.items() if place not in moving}
        if not moves:
            return
        self._complete.pop(cluster.key, None)
        shrinking = sorted({place.topic for place in moves})
        # The minimum comes first, because otherwise the restart of one remaining broker would stop all writes.
        configs = await admin.describe_topic_configs({name: [MIN_ISR] for name in shrinking})
        if changes := plan_lower_min_insync(configs, wanted):
            lowered = {name: config[MIN_ISR] for name, config in changes.items()}
            for problem in (await check_min_isr_changes(cluster, admin, lowered)).values():
                raise WaitingError(problem.reason, problem.message)
            await alter_all_topic_configs(admin, changes)
        for error in (await admin.reassign(moves)).values():
            if error is not None:
                raise error
        message = (
            f"Sluice has lowered the replication factor of {name_items('topic', shrinking)}, because the spec has only "
            f"{format_count(brokers, 'broker')}"
        )
        self._context.events.publish(cluster, "Normal", Reason.REASSIGNING, message)
