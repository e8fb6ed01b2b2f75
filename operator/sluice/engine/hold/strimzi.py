"""Finds the KafkaTopics of Strimzi that manage held topics. Nothing is requested while there is no hold."""

import asyncio
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.base import ConditionType
from sluice.api.body import MutableBody, status_of
from sluice.api.objects import Cluster, Key, RetentionHold, find_condition
from sluice.api.reasons import Reason
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.plan.hold.strimzi import StrimziTopic, manages_topic, may_be_strimzis, read_strimzi_topic
from sluice.plan.kafka_types import TopicDescription

_KIND: Final = "KafkaTopic"
_API_VERSIONS: Final = ("kafka.strimzi.io/v1", "kafka.strimzi.io/v1beta2")
_USUAL_AGE: Final = timedelta(minutes=5)
"""The time for which a list is used. Strimzi acts on a new KafkaTopic sooner than any check could warn of it."""
_AGE_WHILE_STALLED: Final = timedelta(seconds=20)
"""Less than the interval of a hold's checks, so that each check can notice that the user has acted."""


class StrimziFinding(NamedTuple):
    """The KafkaTopics that manage a hold's topics, and the obstacles to finding all of them."""

    managing: Sequence[StrimziTopic] = ()
    is_forbidden: bool = False
    is_in_doubt: bool = False  # the list is forbidden, and the Kafka cluster may be one of Strimzi's
    error: KubeError | None = None


@dataclass
class _KafkaTopicListing:
    """The managed KafkaTopics at one time, by the names of their topics, and the cluster ids that were looked up."""

    at: datetime
    api_version: str = ""
    by_topic: dict[str, list[StrimziTopic]] = field(default_factory=lambda: defaultdict(list))
    is_forbidden: bool = False
    kafka_ids: dict[Key, str | None] = field(default_factory=dict)


class StrimziTopics:
    """Lists KafkaTopics for all holds together. Kubernetes can't select them by the name of their topic."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._reading = asyncio.Lock()
        self._listing: _KafkaTopicListing | None = None

    async def check(
        self, hold: RetentionHold, cluster: Cluster, topics: Mapping[str, TopicDescription], seen_at: datetime
    ) -> StrimziFinding:
        """Find the KafkaTopics for a hold's topics. A new hold gets a list that isn't older than ``seen_at``."""
        ready = find_condition(hold, ConditionType.READY)
        is_ready = ready is not None and ready.status == "True"
        awaits_user = ready is not None and ready.reason in (Reason.MANAGED_BY_STRIMZI, Reason.STRIMZI_UNCHECKED)
        oldest = seen_at
        if hold.status.held_since is not None:
            oldest -= _AGE_WHILE_STALLED if awaits_user else _USUAL_AGE
        try:
            async with self._reading:
                if self._listing is None or self._listing.at < oldest:
                    self._listing = await self._list()
                listing = self._listing
                managing = [
                    found
                    for name in sorted(topics.keys() & set(hold.spec.topics))
                    for found in listing.by_topic.get(name, ())
                    if manages_topic(found, topics[name], cluster, await self._read_kafka_id(listing, found.kafka))
                ]
        except KubeError as error:  # the next check tries again, and until then the hold stays as ready as it was
            return StrimziFinding(error=None if is_ready else error)
        return StrimziFinding(managing, listing.is_forbidden, listing.is_forbidden and may_be_strimzis(cluster))

    async def _list(self) -> _KafkaTopicListing:
        kube = self._context.kube
        listing = _KafkaTopicListing(self._context.clock())
        # Without the CRD, a list would be forbidden too if the permission is missing. Everybody may ask for the kinds.
        for version in _API_VERSIONS:
            if _KIND in await kube.served_kinds(version):
                listing.api_version = version
                break
        else:
            return listing

        def note(body: MutableBody) -> MutableBody:
            if (found := read_strimzi_topic(body)) is not None:
                listing.by_topic[found.topic_name].append(found)
            return {}  # thousands of bodies don't stay in memory

        try:  # in all namespaces, because Strimzi's needn't be among those that Sluice watches
            await kube.listing(listing.api_version, _KIND, None, keep=note)
        except ForbiddenError:
            listing.is_forbidden = True
        return listing

    async def _read_kafka_id(self, listing: _KafkaTopicListing, kafka: Key | None) -> str | None:
        if kafka is None:
            return None
        if kafka not in listing.kafka_ids:
            try:
                body = await self._context.kube.get(listing.api_version, *kafka)
            except ForbiddenError:  # the topic's id mostly suffices
                body = None
            listing.kafka_ids[kafka] = status_of(body or {}).get("clusterId")
        return listing.kafka_ids[kafka]
