"""Adds the settings of a Topic's retention class to its spec, for the steps that follow."""

from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import Reports
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.retention import read_brokers
from sluice.plan.topic.record_lifetime import DeletionDelays
from sluice.plan.topic.retention_classes import class_of, describe_longer_retention, explain_refused_class, with_class

_TIMES_AGAIN: Final = timedelta(minutes=30)
"""Interval at which brokers' deletion delays are read again. They change only with a restart."""


class TopicClasses:
    """Gives Topics the settings of their classes, which depend on how late the brokers delete records."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._known: dict[tuple[str, int], tuple[datetime, DeletionDelays]] = {}
        """The brokers' delays by UID and generation of their cluster."""

    async def add_settings(self, scan: TopicScan) -> Reports:
        """Step: add the settings of their retention classes to the Topics' specs; returns errors for unusable classes.

        Such a Topic is left unchanged in Kafka: without the class's settings it could lose records too early.
        """
        scan.declared = {topic.key: topic.spec for topic in scan.resources}
        with_retention = [topic for topic in scan.resources if topic.spec.retention is not None]
        classes = [class_of(topic.spec, scan.cluster.spec) for topic in with_retention]
        # How late Kafka deletes expired records only matters for a class that guarantees a maximum retention.
        has_maximum = any(class_ is not None and class_.at_most is not None for class_ in classes)
        try:
            delays = await self._read_delays(scan.cluster, scan.admin) if has_maximum else DeletionDelays()
        except KafkaError as error:
            return {topic.key: error for topic in with_retention}

        ready = [topic for topic in scan.resources if topic.spec.retention is None]
        errors = {}
        for topic, class_ in zip(with_retention, classes, strict=True):
            why = explain_refused_class(topic.spec, scan.cluster, delays)
            if class_ is None or why is not None:
                message = f"{why}. Until then, Sluice doesn't change the topic in Kafka"
                errors[topic.key] = UserError(Reason.INVALID_SPEC, message)
            else:
                ready.append(with_class(topic, class_, delays))
        scan.resources = ready  # the later steps see only these Topics
        return errors

    async def _read_delays(self, cluster: Cluster, admin: KafkaAdmin) -> DeletionDelays:
        """The brokers' delays, also those that they will have after their next restart.

        They are read when the cluster's spec has changed, and twice an hour.

        Raises:
            KafkaError: they can't be read.
        """
        now = self._context.clock()
        key = (cluster.uid, cluster.generation)
        self._known = {key: known for key, known in self._known.items() if now - known[0] < _TIMES_AGAIN}
        known = self._known.get(key)
        if known is None:
            known = self._known[key] = now, await read_brokers(admin)
        delays = known[1]
        return delays if cluster.spec.external is not None else delays.or_slower(DeletionDelays.of(cluster.spec.config))


def warn_of_longer_retention(context: Context, cluster: Cluster) -> list[str]:
    """Sentences about topics that keep records for longer than their class says, until somebody confirms."""
    if cluster.spec.retention is None:
        return []
    return describe_longer_retention(cluster.spec.retention, context.index.of_cluster(cluster.key, "Topic"))
