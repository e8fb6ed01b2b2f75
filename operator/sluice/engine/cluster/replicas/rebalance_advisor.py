"""The field ``status.rebalanceAdvice``, which is set while a rebalance would make the brokers' load more even."""

import asyncio
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.placement import Transfer
from sluice.api.rebalance_request import BalanceBy, RebalanceAdviceStatus, RebalanceRequest, parse_rebalance_request
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.replicas.rebalance_previews import ObserveReplicas
from sluice.engine.cluster.replicas.traffic_meter import TrafficMeter
from sluice.engine.cluster.step_values import KafkaView, NodeDecision
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError
from sluice.plan.replicas.reassignment_steps import ObservedReplicas
from sluice.plan.replicas.rebalance_advice import advise_rebalance
from sluice.plan.replicas.rebalance_messages import explain_malformed_request
from sluice.plan.replicas.traffic_rates import TrafficMeasurement

_LOG = logging.getLogger(__name__)

_AGAIN: Final = timedelta(minutes=10)
"""The time between two assessments. The status changes only if two in a row agree, so a burst doesn't change it."""


@dataclass(frozen=True)
class _Assessment:
    """The latest assessment of a cluster. ``shown`` is kept until the next one, in case the status write fails."""

    uid: str
    at: datetime
    found: RebalanceAdviceStatus | None
    shown: RebalanceAdviceStatus | None


class RebalanceAdvisor:
    """Keeps measuring the traffic of healthy clusters, and checks every few minutes whether a rebalance would help."""

    def __init__(self, context: Context, meter: TrafficMeter) -> None:
        self._context = context
        self._meter = meter
        self._latest: dict[Key, _Assessment] = context.index.make_cluster_cache()

    async def advise(
        self,
        cluster: Cluster,
        kafka: KafkaView,
        decided: NodeDecision,
        transfers: Mapping[int, Transfer],
        observe: ObserveReplicas,
    ) -> RebalanceAdviceStatus | None:
        """The advice for the status. It is withdrawn when replicas begin to move, and kept during outages."""
        if len(kafka.brokers) == 1:
            return None
        drained = {node.id for node in cluster.status.nodes if node.drain is not None and node.drain.replicas == 0}
        is_moving = bool(transfers.keys() - drained)
        shown = cluster.status.rebalance_advice
        if is_moving:
            self._latest.pop(cluster.key, None)
            shown = None
        # A broker that doesn't answer would delay the reconciliations that have to deal with it.
        if kafka.snapshot is None or not kafka.answers or kafka.fenced or not decided.calm:
            return shown
        await self._meter.sample_routinely(cluster, kafka.snapshot)
        if is_moving:
            return None
        return await self._assess(cluster, kafka.snapshot, observe)

    async def _assess(
        self, cluster: Cluster, snapshot: KafkaSnapshot, observe: ObserveReplicas
    ) -> RebalanceAdviceStatus | None:
        """Check whether a rebalance would help, unless that was done recently, and return the advice for the status.

        The advice that is ``shown`` changes only when two assessments in a row have ``found`` the same, so that a burst
        of traffic doesn't change it. None means that no rebalance is advised.
        """
        now = self._context.clock()
        last = self._latest.get(cluster.key)
        if last is not None and last.uid != cluster.uid:
            last = None
        if last is not None and timedelta(0) <= now - last.at < _AGAIN:
            return last.shown

        shown = cluster.status.rebalance_advice
        measured = await self._meter.read_latest(cluster)
        if measured is None:
            return shown
        try:
            state = await observe(snapshot)
        except KafkaError as error:
            _LOG.info("%s: can't check now whether a rebalance would help: %s", cluster.key, error.message)
            return shown

        found = await _find_advice(cluster, state, measured)
        if last is not None and _is_confirmed(found, last.found, shown):
            shown = found
        self._latest[cluster.key] = _Assessment(cluster.uid, now, found, shown)
        return shown


async def _find_advice(
    cluster: Cluster, state: ObservedReplicas, measured: TrafficMeasurement
) -> RebalanceAdviceStatus | None:
    """The rebalance that would help, without the topics that the last request excluded."""
    topics = [topic.name for topic in state.topics]
    request = _read_last_request(cluster)
    traffic = None if measured.explain_incomplete() else measured.estimate_all()
    advice = await asyncio.to_thread(advise_rebalance, state, traffic, request.find_excluded(topics))
    if advice is None:
        return None
    unmatched = request.find_unmatched(topics)  # which the command would reject
    return RebalanceAdviceStatus(
        by=BalanceBy.TRAFFIC if advice.by_traffic else BalanceBy.BYTES,
        exclude=[pattern for pattern in request.exclude if pattern not in unmatched],
        message=advice.reason,
    )


def _read_last_request(cluster: Cluster) -> RebalanceRequest:
    value = cluster.status.rebalance or ""
    return RebalanceRequest() if explain_malformed_request(value) else parse_rebalance_request(value)


def _is_confirmed(
    found: RebalanceAdviceStatus | None, before: RebalanceAdviceStatus | None, shown: RebalanceAdviceStatus | None
) -> bool:
    """Whether ``found`` replaces the advice that is ``shown``. Two brokers may take turns at being the busiest."""
    return found == before or (shown is None and found is not None and before is not None and found.by is before.by)
