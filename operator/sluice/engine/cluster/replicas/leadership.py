"""Elects the preferred leaders again once the brokers that were down are serving clients."""

import logging
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.placement import Transfer
from sluice.api.reasons import Reason
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.step_values import KafkaView, NodeDecision
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.observability.metrics import Labels
from sluice.plan.cluster.upgrade.soak import is_soak_running
from sluice.plan.cluster.upgrade.steps import SoakNodes
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.replicas.leadership import Leadership, assess_leadership, may_move_leaders, spread_leaders

_LOG = logging.getLogger(__name__)

_AGAIN: Final = timedelta(minutes=5)
"""The default interval of Kafka's own leader imbalance check."""


class LeaderBalancer:
    """Restores preferred leaders, which Kafka itself does within five minutes, and reports those that are misplaced.

    Checking all partitions is costly. So this runs after a node has become ready, then until all leaders are back,
    and otherwise every few minutes: a broker may lose its session and stay ready.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._restored: dict[Key, tuple[Mapping[str, datetime], datetime]] = {}

    async def advance(
        self, cluster: Cluster, ready: Mapping[str, datetime], decided: NodeDecision, kafka: KafkaView
    ) -> bool:
        """Restore the preferred leaders, and return whether some leaders are still misplaced.

        Nothing is done unless the nodes are ready and no restart is due, or while a restarted broker is still warming
        up (``decided.cold``). ``ready`` has the time of each node's last change of readiness.
        """
        if not (decided.calm and kafka.answers) or kafka.snapshot is None:
            self.clear_metrics(cluster.key)
            return False
        if decided.cold:
            return True
        if isinstance(decided.step, SoakNodes) and not is_soak_running(decided.view.upgrade):
            self._restored.pop(cluster.key, None)  # a soak waits for the leaders
        try:
            return not await self.restore(cluster, kafka.snapshot, ready, kafka.cordons.cordoned)
        except KafkaError as error:  # the cluster serves all the same
            _LOG.info(
                "%s: can't move partition leadership back to the preferred leaders yet: %s", cluster.key, error.message
            )
            self.clear_metrics(cluster.key)
            return True

    async def restore(
        self,
        cluster: Cluster,
        snapshot: KafkaSnapshot,
        ready: Mapping[str, datetime],
        cordoned: frozenset[int] = frozenset(),
    ) -> bool:
        """Elect the preferred leaders, export how many are misplaced, and return whether nothing is left to do.

        ``ready`` has the time of each node's last change of readiness. After a success, the check is skipped for a few
        minutes unless one of these times changes. If the user has disabled Kafka's automatic leader rebalancing, only
        the metric is updated. Raises `KafkaUnreachableError` if no broker responds.
        """
        now = self._context.clock()
        ready_at_last_success, last_success_at = self._restored.get(cluster.key, ({}, now))
        if ready_at_last_success == ready and now - last_success_at < _AGAIN:
            return True

        may_move = may_move_leaders(cluster.spec.config)
        admin = snapshot.admin
        topics = (await snapshot.topics()).values()
        draining = {node.id for node in cluster.status.nodes if node.transfer is Transfer.DRAINING}
        if may_move and await _spread_internal_topics(admin, topics, cordoned | draining):
            return False  # brokers learn of the new preferred leaders a moment later

        leaders = assess_leadership(topics)
        if may_move and leaders.electable:
            await admin.elect_preferred(leaders.electable)
            elected = await admin.describe_topics(sorted({place.topic for place in leaders.electable}))
            before = leaders
            leaders = assess_leadership(elected.get(topic.name, topic) for topic in topics)
            if message := _describe_elections(before, leaders):
                self._context.events.publish(cluster, "Normal", Reason.LEADERS_RESTORED, message)

        self._export_misplaced(cluster, leaders.misplaced)
        if leaders.restored or not may_move:
            self._restored[cluster.key] = dict(ready), now
            return True
        return False

    def _export_misplaced(self, cluster: Cluster, misplaced: Mapping[int, int]) -> None:
        metrics = self._context.metrics
        series: dict[Labels, float] = {
            (cluster.namespace, cluster.name, str(broker)): count for broker, count in misplaced.items()
        }
        metrics.replace(cluster.key, metrics.leaders_astray, series)

    def clear_metrics(self, key: Key) -> None:
        """Drop the counts of misplaced leaders, because the cluster is deleted or nodes are down."""
        self._restored.pop(key, None)
        self._context.metrics.replace(key, self._context.metrics.leaders_astray, {})


async def _spread_internal_topics(
    admin: KafkaAdmin, topics: Iterable[TopicDescription], closed: frozenset[int]
) -> bool:
    """Spread the preferred leaders of Kafka's internal topics over the brokers; return whether any changed.

    A topic waits while it has a replica on a ``closed`` broker: Kafka refuses even a new order if one is cordoned.
    """

    def is_open(topic: TopicDescription) -> bool:
        return all(closed.isdisjoint(partition.replicas) for partition in topic.partitions)

    uneven = [topic.name for topic in topics if topic.internal and spread_leaders(topic) and is_open(topic)]
    if not uneven:
        return False
    # They are described again: a move may have begun since, and another order of the previous replicas would undo it.
    fresh = await admin.describe_topics(uneven)
    orders = {place: order for topic in fresh.values() for place, order in spread_leaders(topic).items()}
    if not orders:
        return False
    errors = await admin.reassign(orders, resizes=False)
    for error in errors.values():
        if error is not None:
            raise error
    return True


def _describe_elections(before: Leadership, after: Leadership) -> str:
    back = {broker: misplaced - after.misplaced.get(broker, 0) for broker, misplaced in before.misplaced.items()}
    parts = [f"{count} to broker {broker}" for broker, count in sorted(back.items()) if count > 0]
    return (f"partition leadership has moved back to the preferred leaders: {', '.join(parts)}") if parts else ""
