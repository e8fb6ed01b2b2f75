"""The samples of each cluster's traffic. The cluster's reconciler takes them, and all who move replicas read them."""

import asyncio
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from sluice.api.objects import Cluster, Key
from sluice.plan.replicas.rebalance_types import PartitionTraffic
from sluice.plan.replicas.traffic_rates import TrafficMeasurement, measure_traffic
from sluice.plan.replicas.traffic_samples import LogAnswers, TrafficHistory

if TYPE_CHECKING:
    from sluice.engine.runtime.reconciler import Context

_OUTDATED_AFTER: Final = timedelta(minutes=20)
"""The age of the last sample from which no move waits or is cancelled because of the measurement."""


@dataclass
class TrafficSamples:
    """A cluster's history.

    Attributes:
        uid: the cluster's.
        failure: the reason that the last sample failed, if it did.
        rates: the traffic that the history yields, once it was needed. With 100,000 partitions, that takes seconds.
    """

    uid: str
    history: TrafficHistory = field(default_factory=TrafficHistory)
    tried_at: datetime | None = None
    failure: str | None = None
    rates: PartitionTraffic | None = None

    async def add(self, answers: LogAnswers) -> None:
        """Add a sample to the history."""
        self.history = await asyncio.to_thread(self.history.add, answers)
        self.rates = None

    async def measure(self) -> TrafficMeasurement | None:
        """The measurement that the samples so far yield; None if there are too few."""
        return await asyncio.to_thread(measure_traffic, self.history)


class ClusterTraffic:
    """The samples of all clusters. They are lost when the operator stops."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._samples: dict[Key, TrafficSamples] = context.index.make_cluster_cache()

    def samples_of(self, cluster: Cluster) -> TrafficSamples:
        """The samples of a cluster, without those of an earlier cluster of the same name."""
        samples = self._samples.get(cluster.key)
        if samples is None or samples.uid != cluster.uid:
            samples = self._samples[cluster.key] = TrafficSamples(cluster.uid)
        return samples

    async def read_rates(self, cluster: Cluster) -> PartitionTraffic:
        """The present traffic of a cluster's partitions; empty if there is no recent measurement."""
        samples = self.samples_of(cluster)
        history = samples.history
        if history.latest is None or self._context.clock() - history.latest.at > _OUTDATED_AFTER:
            return {}
        if samples.rates is not None:
            return samples.rates
        measurement = await samples.measure()
        rates = {} if measurement is None else measurement.estimate_all()
        if samples.history is history:  # a sample may have arrived in the meantime
            samples.rates = rates
        return rates
