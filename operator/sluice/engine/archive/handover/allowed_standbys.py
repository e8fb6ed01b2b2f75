"""Keeps a primary open unless the agreement's request is from a standby in its Archive's ``spec.standbys``."""

from dataclasses import replace

from sluice.api.reasons import Reason
from sluice.engine.archive.handover.agreement import PrimaryAgreement
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.handover.acceptance import SWITCHING, explain_stale_request
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.handover.status_messages import build_refused_promotion_status
from sluice.plan.standby.allowed_standbys import (
    describe_dropped_standby,
    drop_standbys,
    explain_unallowed_request,
)
from sluice.plan.standby.handover import HandoverStage, PrimaryReport
from sluice.plan.standby.old_regions import list_old_standby_blockers


async def explain_unallowed(agreement: PrimaryAgreement) -> str:
    """Return why this primary must not close for the promotion in the agreement, or an empty string if it may.

    If the Archive has ``spec.standbys``, the request has to prove that it is from one of them. That is checked at every
    stage, because anyone with an index key can write any stage to the bucket. A cluster that has begun to close isn't
    checked again, so that a later change of the list or of the keys never reopens it.
    """
    scan = agreement.scan
    handover = agreement.handover
    allowed = scan.archive.spec.standbys
    request = handover.request
    is_accepted = handover.stage in (*SWITCHING, HandoverStage.PROMOTED)
    if allowed is None or (is_accepted and await _has_begun_closing(agreement)):
        return ""
    if request is None:
        return "the agreement in the bucket contains no request of a standby"
    key = await scan.repository.keyrings.read_promotion_key()
    if refusal := explain_unallowed_request(allowed, key, agreement.name, request, handover.stage):
        return refusal
    # The request of an earlier switchover keeps its valid proof.
    return explain_stale_request(request, scan.context.archives.read_clock_ms()) if handover.stage in SWITCHING else ""


async def _has_begun_closing(agreement: PrimaryAgreement) -> bool:
    shown = agreement.scan.archive.status.handover
    if shown is not None and shown.stage in (*SWITCHING, HandoverStage.PROMOTED):
        return True
    if DENY_WRITE not in agreement.handover.denied:
        return False
    try:  # the Archive may have lost its status
        return DENY_WRITE in await agreement.scan.admin.describe_acls(name=DENY_WRITE.name)
    except KafkaRefusedError:  # Sluice doesn't close a cluster with ACLs if it can't read them
        return False


async def drop_removed_standbys(agreement: PrimaryAgreement) -> None:
    """Remove from the agreement the standbys that the user has removed from ``spec.standbys``."""
    scan = agreement.scan
    now_ms = scan.context.archives.read_clock_ms()
    remaining, dropped = drop_standbys(agreement.handover, agreement.name, scan.archive.spec.standbys, now_ms)
    await agreement.write(remaining)
    for standby in dropped:
        message = describe_dropped_standby(standby)
        scan.context.events.publish(scan.archive, "Warning", Reason.STANDBY, message, action="Handover")


def add_standby_choice(agreement: PrimaryAgreement, report: PrimaryReport) -> PrimaryReport:
    """Return the primary's report with the standbys that ``spec.standbys`` allows, and with those that are too old."""
    allowed = agreement.scan.archive.spec.standbys
    report = replace(report, allowed_standbys=None if allowed is None else tuple(sorted(allowed)))
    if agreement.handover.stage in SWITCHING:  # a blocker would cancel the switchover
        return report
    return replace(report, blockers=(*report.blockers, *list_old_standby_blockers(agreement.handover)))


async def refuse_promotion(agreement: PrimaryAgreement, why: str) -> None:
    """Report in both regions that this cluster remains open after a promotion."""
    handover = agreement.handover
    allowed = tuple(sorted(agreement.scan.archive.spec.standbys or ()))
    await agreement.show_status(build_refused_promotion_status(handover, why))
    report = replace(handover.primary or PrimaryReport(), allowed_standbys=allowed)
    await agreement.write(replace(handover, primary=report))
