"""Caches when each Erasure's certificate was written, so that a cluster's audit log is read only once."""

import asyncio
from dataclasses import dataclass, field
from datetime import datetime

from sluice.api.erasure import ErasureResult
from sluice.api.objects import Cluster, Erasure, Key
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.admin.client import KafkaAdmin


@dataclass
class _KnownCertificates:
    """The times of the certified results in one Kafka, by the Erasure's UID. Complete once ``is_read``."""

    kafka_id: str | None
    times: dict[str, set[datetime]] = field(default_factory=dict)
    is_read: bool = False
    reading: asyncio.Lock = field(default_factory=asyncio.Lock)


class CertificateTimes:
    """Reads each audit log once. Only the leading operator writes there, so it knows of all later certificates."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._known: dict[Key, _KnownCertificates] = context.index.make_cluster_cache()

    def note(self, cluster: Cluster, erasure: Erasure, result: ErasureResult) -> None:
        """Note a certificate before it is written, since a write without an answer may have taken effect."""
        self._find(cluster).times.setdefault(erasure.uid, set()).add(result.at)

    async def has_later(self, cluster: Cluster, admin: KafkaAdmin, erasure: Erasure, result: ErasureResult) -> bool:
        """Whether this Erasure has a certificate from after ``result``. Raises `KafkaError`."""
        known = self._find(cluster)
        async with known.reading:
            if not known.is_read:
                for entry in await self._context.audit.read(admin, [AuditFact.ERASURE_CERTIFICATE]):
                    known.times.setdefault(entry["uid"], set()).add(datetime.fromisoformat(entry["result"]["at"]))
                known.is_read = True
        return any(result.at < at <= self._context.clock() for at in known.times.get(erasure.uid, ()))

    def _find(self, cluster: Cluster) -> _KnownCertificates:
        known = self._known.get(cluster.key)
        if known is None or known.kafka_id != cluster.status.cluster_id:
            known = self._known[cluster.key] = _KnownCertificates(cluster.status.cluster_id)
        return known
