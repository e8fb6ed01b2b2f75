"""The values that the steps of an Archive's reconciliation share."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sluice.api.objects import Archive
from sluice.api.reasons import Reason
from sluice.archive.repository import ArchiveRepository
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.first_steps import ClusterScan
from sluice.journal.audit_entries import AuditEntry
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import ArchiveCommit, PartitionId
from sluice.plan.archive.health import WriterTrouble
from sluice.plan.archive.repairs import PartitionDamage
from sluice.plan.archive.topic_selection import ArchiveSelection
from sluice.plan.standby.handover import Handover


@dataclass(kw_only=True)
class ArchiveScan(ClusterScan[Archive]):
    """One reconciliation of one Archive.

    Attributes:
        found: the archive in the bucket; None until there is one.
        point: the commit with its newest restore point.
        damage: set by `follow_repairs`.
        is_writer_behind: whether the writer's clock is behind the operator's.
        kafka_id: set with ``cluster`` and ``admin``.
        timeline: set by `follow_timeline`. Steps after it run only while this Archive may write.
        selection: set by `select_archived_topics`.
        trouble: set by the writer's step.
        has_writer_keys: the writer's Secret has the current keys, so that replaced keys may be destroyed.
        has_writer: the writer's step has succeeded.
        failure: the first error of a step that the others continue without.
        newest_handover: the agreement of the newest archive generation; None if it is damaged.
        handover: set by `HandoverSteps.follow_outcome`, if a standby follows this cluster.
        has_reported: whether the pass has reached the report to the standbys.
    """

    found: ArchiveRepository | None = None
    point: ArchiveCommit | None = None
    damage: Mapping[PartitionId, PartitionDamage] = field(default_factory=dict)
    is_writer_behind: bool = False
    kafka_id: str = field(init=False)
    timeline: NewTimeline = field(init=False)
    selection: ArchiveSelection = field(init=False)
    trouble: WriterTrouble | None = None
    has_writer_keys: bool = False
    has_writer: bool = False
    failure: UserError | WaitingError | None = None
    newest_handover: Handover | None = None
    handover: Handover | None = None
    has_reported: bool = False
    _stored: list[Archive] = field(default_factory=list, init=False)
    """The object as last stored. A `ReportingStep` gets a copy of the scan, which shares this list."""

    @property
    def archive(self) -> Archive:
        """The object, with the status that earlier steps have stored."""
        return self._stored[0] if self._stored else self.resources[0]

    @property
    def repository(self) -> ArchiveRepository:
        """The archive in the bucket, for the steps after `create_archive`."""
        if self.found is None:
            raise RuntimeError("the archive isn't open yet")
        return self.found

    def require_writer_keys(self) -> None:
        """Raise `WaitingError` if the writer may still use keys that have been replaced."""
        if not self.has_writer_keys:
            message = "Sluice can't give the archive writer its current keys. See the Ready condition for the reason"
            raise WaitingError(Reason.WORKERS_NOT_STARTED, message)

    async def store(self, fields: Mapping[str, Any]) -> None:
        """Write fields of the status at once, by their JSON names, if they differ. None removes one."""
        archive = self.archive
        stored = archive.status.manifest()
        if any(stored.get(name) != value for name, value in fields.items()):
            await write_fields(self.context, archive, fields)
            written = self.context.archives.find(archive.namespace, archive.name)
            self.resources = self._stored[:] = [
                replace(archive, status=written.status, resource_version=written.resource_version)
            ]

    async def try_audit(self, entry: AuditEntry) -> None:
        """Write an entry to the cluster's audit log, or else publish a Warning."""
        await self.context.audit.try_write([(self.archive, entry)], self.cluster, self.admin)
