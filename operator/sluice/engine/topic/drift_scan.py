"""Periodic detection of topics that were changed in Kafka, by a cheap fingerprint of all of a cluster's topics."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Collection, Mapping
from itertools import batched
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.objects import Cluster, Key, Topic, is_paused, key_of
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.queue import LARGEST_BATCH
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.leftover_data import read_leftover_data
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.requests import NAMES_PER_REQUEST
from sluice.plan.ownership import name_in_kafka
from sluice.plan.topic.leftover_data import LeftoverData
from sluice.plan.topic.record_lifetime import CLASS_KEYS

SCAN_SECONDS: Final = 60.0
"""Interval between scans of a cluster."""
VERIFIED_SECONDS: Final = 1.5 * SCAN_SECONDS
FINGERPRINTS_KEPT: Final = 32


class DriftScan:
    """Detects drift between one cluster's Topics and Kafka.

    A timer enqueues any one Topic of the cluster, whose reconciliation takes a fingerprint of all topics and of their
    objects' generations. All Topics are reconciled only if that fingerprint isn't known to be free of drift.
    """

    def __init__(self, context: Context, cluster: Key) -> None:
        self._context = context
        self._cluster = cluster
        self._timer: asyncio.TimerHandle | None = None
        self._good: set[bytes] = set()
        self._verified_until = 0.0
        self._rules: object = None, None
        self._leftover_data = LeftoverData()
        self.due = False
        """Whether the next reconciliation of any topic is to scan."""

    @property
    def verified(self) -> bool:
        """Whether a recent scan has found no drift."""
        return _now() < self._verified_until

    def schedule(self) -> None:
        """Start the timer for the next drift scan, unless it is running."""
        if self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(SCAN_SECONDS, self._start_scan)

    def note_cluster_spec(self, cluster: Mapping[str, Any] | None) -> None:
        """Forget the trusted fingerprints if the cluster's retention classes, broker config or tenants have changed."""
        spec = spec_of(cluster or {})
        classes = (spec["retention"], spec.get("config")) if spec.get("retention") else None
        if (classes, spec.get("tenants")) != self._rules:
            self._rules = classes, spec.get("tenants")
            self._distrust()

    def note_leftover_data(self, cluster: Cluster) -> None:
        """Forget the trusted fingerprints if the leftover data has changed, which Topics with ``atMost`` report."""
        classes = cluster.spec.retention.classes if cluster.spec.retention else []
        if all(class_.at_most is None for class_ in classes):
            return
        data = read_leftover_data(self._context, cluster)
        if data != self._leftover_data:
            self._leftover_data = data
            self._distrust()

    def _distrust(self) -> None:
        self._good.clear()
        self._verified_until = 0.0

    async def find_difference(self, admin: KafkaAdmin) -> bytes | None:
        """Take the topics' fingerprint, and return it unless it is known to be free of drift."""
        fingerprint = await self._fingerprint(admin)
        self.due = False
        if fingerprint in self._good:
            self._verified_until = _now() + VERIFIED_SECONDS
            return None
        self._verified_until = 0.0
        return fingerprint

    async def read_topics(self, *, except_for: Collection[Key]) -> AsyncIterator[list[Topic]]:
        """The cluster's Topics that can be read, and are neither paused nor being deleted, some at a time.

        Parsing thousands at once would block the event loop.
        """
        keys = [key_of(body) for body in self._context.index.of_cluster(self._cluster, "Topic")]
        for some in batched([key for key in keys if key not in except_for], LARGEST_BATCH, strict=False):
            await asyncio.sleep(0)  # if all of them are being deleted, the caller waits for nothing
            topics = [get_readable(self._context, key) for key in some]
            yield [topic for topic in topics if topic is not None and not topic.deleting and not topic.paused]

    def trust(self, fingerprint: bytes) -> None:
        """Record that all topics matched their specs under this fingerprint."""
        if len(self._good) >= FINGERPRINTS_KEPT:
            self._good.clear()
        self._good.add(fingerprint)
        self._verified_until = _now() + VERIFIED_SECONDS

    def _start_scan(self) -> None:
        self._timer = None
        key = self._pick_topic()
        if key is not None:  # else the next topic that comes arms it again
            self.due = True
            self._context.enqueue(key)
            self.schedule()

    def _pick_topic(self) -> Key | None:
        """Any reconcilable Topic of the cluster, to carry the drift scan."""
        for body in self._context.index.of_cluster(self._cluster, "Topic"):
            if "deletionTimestamp" in body["metadata"] or is_paused(body):
                continue  # before it is read into types, which costs if there are thousands
            topic = get_readable(self._context, key_of(body))
            if topic is None:
                continue
            try:
                self._context.clusters.resolve(topic.spec.cluster_ref, topic.namespace)
            except WaitingError:
                continue
            return topic.key
        return None

    async def _fingerprint(self, admin: KafkaAdmin) -> bytes:
        """Fingerprint of Kafka's topics and the Topics' generations, since a changed Topic must be compared again."""
        keys: dict[str, list[str]] = {}
        versions: list[str] = []
        bodies = self._context.index.of_cluster(self._cluster, "Topic")  # reading a thousand into types costs
        for some in batched(bodies, NAMES_PER_REQUEST, strict=False):
            for body in some:
                metadata = body["metadata"]
                versions.append(f"{metadata['uid']} {metadata.get('generation')}")
                keys[name_in_kafka(body)] = _config_keys(body)
            await asyncio.sleep(0)
        objects = hashlib.sha256("\n".join(sorted(versions)).encode()).digest()
        return objects + await admin.topics_fingerprint(dict(sorted(keys.items())))


def _config_keys(body: Mapping[str, Any]) -> list[str]:
    keys = set(status_of(body).get("configKeys") or ())
    config = body["spec"].get("config")
    if isinstance(config, Mapping):
        keys.update(config)
    if body["spec"].get("retention"):
        keys.update(CLASS_KEYS)
    return sorted(keys)


def _now() -> float:
    return asyncio.get_running_loop().time()
