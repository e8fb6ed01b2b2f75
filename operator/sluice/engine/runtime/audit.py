"""The service through which all reconcilers write to the audit log. They build entries for `Context.audit`."""

import asyncio
import logging
from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sluice.api.objects import AnyResource, Cluster, Key
from sluice.api.reasons import Reason
from sluice.journal.audit import TOPIC, AuditLog
from sluice.journal.audit_entries import AuditEntry, AuditFact, AuditRecord
from sluice.journal.internal_topic import protect_internal_topics
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.read_only import is_read_only
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.standby.started import is_standby
from sluice.plan.times import format_time

if TYPE_CHECKING:
    from sluice.engine.runtime.reconciler import Context

_LOG = logging.getLogger(__name__)

_SECONDS: Final = 10.0
"""Longest delay of an act that doesn't depend on the audit log."""
_CHECK_EVERY: Final = timedelta(hours=1)
FEW_ENTRIES: Final = 1000
_REMEMBERED_FOR: Final = timedelta(days=1)
"""Time for which the id of a written entry is kept after a reconciliation last asked for it."""


def _may_protect(cluster: Cluster) -> bool:
    """Whether to deny everybody else to write to the journal. On a standby, that would stop the workers."""
    follows = cluster.spec.restore_from is not None and cluster.spec.restore_from.follow
    return cluster.spec.external is None and not (is_standby(cluster) or (follows and waits_for_restore(cluster)))


class AuditService:
    """Writes entries to the audit logs of all clusters, and reports what a log has lost or lacks.

    A process writes each entry once. Its successor may write it again with the same id, and readers take the first.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._written: dict[tuple[Key, str], datetime] = {}
        """Written entries by object and id, and when each was last asked for."""
        self._prune_at = FEW_ENTRIES
        self._protected: dict[Key, str] = context.index.make_cluster_cache()
        """UIDs of the clusters in which only Sluice may write to the log."""
        self._checked: dict[Key, tuple[datetime, int]] = context.index.make_cluster_cache()
        """The time of the last check of a cluster's log, and its first offset then."""

    def is_unwritten(self, about: AnyResource, entry: AuditEntry) -> bool:
        """Whether this process has not yet written the entry to the audit log."""
        which = about.key, self._record(about, entry).id
        if which not in self._written:
            return True
        self._written[which] = self._context.clock()
        return False

    async def write(
        self,
        about: AnyResource,
        cluster: Cluster,
        admin: KafkaAdmin,
        entries: Sequence[AuditEntry],
        consequence: str | None = None,
    ) -> None:
        """Write entries about an object. They are in the log when this returns.

        Raises:
            KafkaUnreachableError: whether they were written isn't known.
            KafkaRefusedError: Kafka refuses. The message begins with ``consequence``, if there is one.
        """
        try:
            await self._append([(about, entry) for entry in entries], cluster, admin)
        except KafkaRefusedError as error:
            if consequence is None:
                raise
            message = f"{consequence}: Sluice can't write to the audit log: {error.message}"
            raise KafkaRefusedError(error.reason, message, code=error.code) from error

    async def try_write(
        self, entries: Sequence[tuple[AnyResource, AuditEntry]], cluster: Cluster, admin: KafkaAdmin
    ) -> None:
        """Write audit entries for actions that go ahead without them. A failed write becomes a Warning Event.

        Deleting records is the remedy for a full disk, and on an external cluster Sluice may have no permission on the
        log.
        """
        try:
            async with asyncio.timeout(_SECONDS):
                await self._append(entries, cluster, admin)
        except (KafkaError, TimeoutError) as error:
            why = str(error) or f"no answer within {_SECONDS:g} s"
            for about, entry in entries:
                if self.is_unwritten(about, entry):
                    message = (
                        f"this entry is missing from the audit log: {entry.detail['message']}. Sluice can't write to "
                        f"topic {TOPIC}: {why}"
                    )
                    self._warn(about, cluster, Reason.NOT_RECORDED, message)

    def report_missing(self, cluster: Cluster, entry: str) -> None:
        """Report that the entry with this text, which is about a cluster, will never be written."""
        self._warn(cluster, cluster, Reason.NOT_RECORDED, f"this entry is missing from the audit log: {entry}")

    async def read(self, admin: KafkaAdmin, facts: Iterable[AuditFact]) -> list[dict[str, Any]]:
        """The audit entries of the given types, oldest first. They survive a restore of Kubernetes from a backup.

        Raises:
            KafkaError: the log can't be read now.
        """
        return await AuditLog(admin, self._context.fence).read_kinds(facts)

    async def check(self, cluster: Cluster, admin: KafkaAdmin) -> None:
        """Repair a cluster's log and report its losses, once an hour. The next entry may be months away."""
        now = self._context.clock()
        # ``start`` is the log's first offset at the last check.
        last, start = self._checked.setdefault(cluster.key, (now, 0))
        if now - last < _CHECK_EVERY or is_read_only(cluster):
            return
        self._protected.pop(cluster.key, None)  # an administrator may have deleted the ACLs
        try:
            async with asyncio.timeout(_SECONDS):
                about = self._record(cluster, AuditEntry(fact=AuditFact.FACTS_LOST, detail={}))
                start = await self._open(cluster, cluster, admin).check(about, start)
        except (KafkaError, TimeoutError) as error:
            _LOG.info("%s: the audit log can't be checked now: %r", cluster.key, error)
        self._checked[cluster.key] = (now, start)

    async def _append(
        self, entries: Sequence[tuple[AnyResource, AuditEntry]], cluster: Cluster, admin: KafkaAdmin
    ) -> None:
        """Write the entries that this process hasn't written yet, each of which is paired with the object it is about.

        Before the first write to a cluster, ACLs are created where possible, so that only Sluice can write to the log.
        """
        new = [(about, self._record(about, entry)) for about, entry in entries if self.is_unwritten(about, entry)]
        if not new:
            return
        if _may_protect(cluster) and self._protected.get(cluster.key) != cluster.uid:
            await protect_internal_topics(admin, (TOPIC, LEDGER))
            self._protected[cluster.key] = cluster.uid
        await self._open(new[0][0], cluster, admin).write([record for _, record in new])
        now = self._context.clock()
        index = self._context.index
        # Forget old entries and those of deleted objects. The threshold doubles, so that this scan remains rare.
        if len(self._written) >= self._prune_at:
            self._written = {
                (key, id_): asked
                for (key, id_), asked in self._written.items()
                if index.get(key) is not None and now - asked < _REMEMBERED_FOR
            }
            self._prune_at = max(FEW_ENTRIES, 2 * len(self._written))
        for about, record in new:
            self._written[about.key, record.id] = now

    def _open(self, about: AnyResource, cluster: Cluster, admin: KafkaAdmin) -> AuditLog:
        return AuditLog(admin, self._context.fence, partial(self._warn, about, cluster, Reason.FACTS_LOST))

    def _warn(self, about: AnyResource, cluster: Cluster, reason: Reason, message: str) -> None:
        _LOG.warning("%s: %s", about.key, message)
        self._context.events.publish(about, "Warning", reason, message, action="Audit")
        self._context.metrics.audit_failures.count(cluster.key, (cluster.namespace, cluster.name, reason.value))

    def _record(self, about: AnyResource, entry: AuditEntry) -> AuditRecord:
        at = entry.at or format_time(self._context.clock())
        job = entry.job or f"{about.namespace}/{about.name}"
        return AuditRecord(
            fact=entry.fact,
            at=at,
            job=job,
            uid=about.uid,
            run=entry.run,
            plan_hash=entry.plan_hash,
            distinct=entry.distinct,
            detail=entry.detail,
        )
