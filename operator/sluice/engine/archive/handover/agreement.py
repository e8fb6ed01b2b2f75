"""Reads and writes the handover agreement for a primary, and applies the ACLs and the status that follow from it."""

import asyncio
import logging
from collections.abc import Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final, Literal

from sluice.api.archive import HandoverStatus
from sluice.api.base import ConditionType
from sluice.api.objects import Archive
from sluice.api.reasons import Reason
from sluice.concurrent_tasks import run_concurrently
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.conditions import merge_patch, problem_conditions
from sluice.engine.runtime.measurements import MEASURED_CONDITIONS
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.handover.closing import is_closing_acl
from sluice.plan.handover.closure import describe_closure
from sluice.plan.handover.status_messages import build_handover_status
from sluice.plan.hold.deny_acls import EVERYBODY
from sluice.plan.kafka_types import AclBinding
from sluice.plan.standby.allowed_standbys import (
    AgreementName,
    describe_unknown_state,
    describe_unlisted_standbys,
    list_following_standbys,
    warn_of_standby_choice,
)
from sluice.plan.standby.handover import Handover, HandoverStage
from sluice.plan.standby.old_regions import warn_of_old_standbys
from sluice.plan.text import join_sentences

logger = logging.getLogger(__name__)

_BROKER_SECONDS: Final = 5.0
_POLL_SECONDS: Final = 0.1
_OF_READY: Final = (ConditionType.READY, ConditionType.RECONCILING, ConditionType.STALLED)


@dataclass
class PrimaryAgreement:
    """The agreement of the archive generation ``timeline``. Methods raise `NameTakenError` if it is outdated."""

    scan: ArchiveScan
    timeline: int
    handover: Handover

    @property
    def name(self) -> AgreementName:
        """The archive and the archive generation."""
        return AgreementName(self.scan.repository.identity.archive_id, self.timeline)

    async def write(self, changed: Handover) -> None:
        """Store the next version, if it differs."""
        if changed != self.handover:
            self.scan.context.fence()
            self.handover = await self.scan.repository.handovers.write(self.timeline, changed)

    async def deny(self, wanted: AbstractSet[AclBinding]) -> None:
        """Create these ACLs and delete the other ones that it has created. Returns once every broker agrees."""
        await self.change_acls(wanted)
        await self.write(replace(self.handover, denied=tuple(acl for acl in self.handover.denied if acl in wanted)))

    async def change_acls(self, wanted: AbstractSet[AclBinding]) -> None:
        """Make ``wanted`` the Deny ACLs that close the cluster, and wait until every broker reports them.

        Missing ACLs are listed in the agreement before they are created. ACLs that it lists but that aren't wanted are
        deleted from Kafka. Unlike `deny`, this leaves the deleted ACLs in the agreement's list.
        """
        # Anyone with the archive writer's keys can list any ACL in the agreement, so only closing ACLs are accepted.
        wanted = set(filter(is_closing_acl, wanted))
        admin = self.scan.admin
        surplus = set(filter(is_closing_acl, self.handover.denied)) - wanted
        if not wanted and not surplus:
            return
        if missing := wanted - await admin.describe_acls(EVERYBODY):
            await self.write(replace(self.handover, denied=tuple(sorted({*self.handover.denied, *missing}))))
            await admin.create_acls(sorted(missing))
        if surplus:
            await admin.delete_acls(sorted(surplus))
        await admin.refresh_brokers()
        await run_concurrently(*(self._await_acls(node, wanted, surplus) for node in await admin.broker_ids()))

    async def _await_acls(self, node: int, wanted: AbstractSet[AclBinding], deleted: AbstractSet[AclBinding]) -> None:
        try:
            async with asyncio.timeout(_BROKER_SECONDS):
                while True:
                    known = await self.scan.admin.describe_acls(EVERYBODY, node=node)
                    if wanted <= known and known.isdisjoint(deleted):
                        return
                    await asyncio.sleep(_POLL_SECONDS)  # Kafka has no watch for this
        except TimeoutError:
            raise KafkaUnreachableError(f"broker {node} hasn't confirmed the changed ACLs yet") from None

    async def show(self, detail: str = "", shown: Handover | None = None, compacted: Sequence[str] = ()) -> None:
        """Describe the agreement in the Archive's status, with ``detail`` added to the message.

        ``shown`` is described instead of the stored agreement if it is given. ``compacted`` are the compacted topics
        among those with stranded records.
        """
        handover = shown or self.handover
        following = [] if handover.stage is HandoverStage.PROMOTED else list_following_standbys(handover, self.name)
        allowed = self.scan.archive.spec.standbys
        warnings = warn_of_standby_choice(allowed, following)
        if handover.stage is HandoverStage.OPEN:
            notes = [describe_unlisted_standbys(allowed, following), describe_unknown_state(allowed, following)]
            if allowed is None:
                notes += warn_of_old_standbys(handover)
            else:  # this primary then wouldn't close after their failover either
                warnings += warn_of_old_standbys(handover)
            detail = join_sentences(filter(None, [detail, *notes]))
        status = build_handover_status(handover, detail, compacted)
        await self.show_status(status.model_copy(update={"warnings": warnings or None}))

    async def show_status(self, status: HandoverStatus) -> None:
        """Write ``status.handover``, and the Archive's conditions if the cluster is closed. Publish new warnings."""
        scan = self.scan
        archive = scan.archive
        before = archive.status.handover
        fields: dict[str, object] = {}
        if status != before:
            fields["handover"] = merge_patch(before.manifest() if before else {}, status.manifest())
        fields |= _build_closed_conditions(archive, status, scan.context.clock())
        await scan.store(fields)

        known_warnings = (before.warnings if before else None) or ()
        for warning in status.warnings or ():
            if warning not in known_warnings:
                scan.context.events.publish(archive, "Warning", Reason.STANDBY, warning, action="Handover")
        if before is None or before.stage != status.stage or before.stranded_partitions != status.stranded_partitions:
            scan.context.enqueue(scan.cluster.key)

    def describe_fact(self, fact: AuditFact, message: str, **detail: object) -> AuditEntry:
        """An audit entry about the promotion, or about the last cancelled one if the fact is `PRIMARY_REOPENED`."""
        request = self.handover.request
        plan = self.handover.cancelled if request is None or fact is AuditFact.PRIMARY_REOPENED else request.id
        return AuditEntry(fact=fact, detail={"message": message, "timeline": self.timeline, **detail}, plan_hash=plan)

    def publish(self, entry: AuditEntry, type_: Literal["Normal", "Warning"] = "Normal") -> None:
        """Publish an audit entry as an Event."""
        archive = self.scan.archive
        message = entry.detail["message"]
        logger.info("%s: %s", archive.key, message)
        self.scan.context.events.publish(archive, type_, entry.fact.value, message, action="Handover")


def _build_closed_conditions(archive: Archive, status: HandoverStatus, now: datetime) -> dict[str, object]:
    """The status fields that make the Archive of a closed cluster unready. Empty if the cluster is open."""
    closure = describe_closure(status.stage, status.message)
    if closure.problem is None:
        return {}
    # After a promotion, only the new primary's Archive checks the bucket.
    dropped = (*_OF_READY, *MEASURED_CONDITIONS["Archive"]) if closure.is_demoted else _OF_READY
    kept = [condition for condition in archive.status.conditions if condition.type not in dropped]
    closed = problem_conditions(archive, now, closure.problem, own=kept)
    return {"conditions": [condition.manifest() for condition in closed], "observedGeneration": archive.generation}
