"""The steps of a promotion up to the point of no return, which is one write to the agreement in the bucket."""

from dataclasses import replace

from sluice.api.base import REQUESTED_BY
from sluice.api.reasons import Reason
from sluice.api.replay_approval import ReplayApproval
from sluice.api.standby import Promotion, PromotionMode, StandbyState
from sluice.engine.restore.finishing import audit_restore_start
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.runtime.approval_bypass_reporting import report_broken_glass
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.standby.agreement import sign_takeover
from sluice.engine.standby.approvals import judge_approvals
from sluice.engine.standby.offsets import follow_offsets
from sluice.engine.standby.proofs import add_proof
from sluice.engine.standby.step import KnownStandby, StandbyPass
from sluice.engine.standby.tail import give_up_tail
from sluice.engine.standby.topics import look_for_other_writers
from sluice.engine.standby.workers import StandbyWorkers
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.journal.restore_record import RestoreRecord, RestoreStage
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.restore.frozen_plan import NumberedPoint, RestorePlan
from sluice.plan.standby.deadline import compute_deadline_ms
from sluice.plan.standby.handover import FinalState, HandoverStage, PromotionRequest
from sluice.plan.standby.key_removal import find_erased_topics
from sluice.plan.standby.opening import name_promotion
from sluice.plan.standby.promotion import hash_promotion, is_own_request, list_left_behind
from sluice.plan.standby.record import ApprovedPromotion, StandbyRecord
from sluice.plan.standby.status import describe_standby
from sluice.plan.standby.tail import include_failover_tail
from sluice.plan.standby.takeover import cancel_own_switchover
from sluice.plan.text import describe_partitions
from sluice.plan.times import format_time


async def approve_promotion(step: StandbyPass, wanted: Promotion, newest: NumberedPoint) -> str | None:
    """Record the promotion if it has its approvals, and return None. Otherwise, return what it is waiting for."""
    ruling = judge_approvals(step.current, step.record, wanted)
    if ruling.waits is not None:
        return ruling.waits
    catalog = step.repository.catalog
    await catalog.refresh()  # thoroughly, since a failover loses every commit that it doesn't see
    commit = catalog.head.number if catalog.head else 0
    await record_approval(step.current, step.known, wanted, ruling.approval, step.plan_at(newest), commit)
    return None


async def record_approval(
    current: RestorePass,
    known: KnownStandby,
    wanted: Promotion,
    approval: ReplayApproval | None,
    plan: RestorePlan,
    commit: int = 0,
) -> ApprovedPromotion:
    """Write an approved promotion to the audit log, and then to the standby's record. This needs no bucket.

    ``commit`` is the archive commit that a failover has to reach.
    """
    record = known.record
    request = _build_request(current, record, wanted, approval)
    approved = ApprovedPromotion(request=request, approval=approval, commit=commit, is_opening=current.is_opening)
    if record.tail_commit:  # a changed request continues the last stage, because no record can follow a tail
        approved = replace(approved, last_commit=record.last_commit, tail_commit=record.tail_commit)
    record = replace(record, promotion=approved)

    await require_unchanged(current.context, current.cluster)
    report_broken_glass(current.context, current.cluster, approval)
    noun = name_promotion(wanted)
    status = describe_standby(record, {}, StandbyState.PROMOTING)
    audited = RestoreRecord(RestoreStage.COPYING, plan, status, request.requested_by)
    detail: dict[str, object] = {
        "promotion": noun.capitalize(),
        "reason": request.reason,
        "primary": record.primary_kafka_id,
        "leftBehind": list(request.left_behind),
    }
    if not current.is_opening:
        detail["promote"] = wanted.manifest()
    await audit_restore_start(current, audited, detail, format_time(current.context.clock()))

    await known.save(current, record)
    current.context.events.publish(current.cluster, "Normal", Reason.PROMOTING, f"{noun} {request.id} is starting")
    return approved


def _build_request(
    current: RestorePass, record: StandbyRecord, wanted: Promotion, approval: ReplayApproval | None
) -> PromotionRequest:
    cluster = current.cluster
    archives = current.context.archives
    glass = approval.broken_glass if approval else None
    return PromotionRequest(
        id=hash_promotion(current.restore_from, record),
        mode=wanted.mode,
        kafka_id=record.kafka_id,
        cluster=f"{cluster.namespace}/{cluster.name}",
        time_ms=archives.read_clock_ms(),
        requested_by=cluster.annotations.get(REQUESTED_BY, ""),
        reason=wanted.reason or "",
        approvers=tuple(given.user for given in approval.approvers) if approval else (),
        broken_glass=f"{glass.user}: {glass.reason}" if glass else "",
        clients_stopped=wanted.clients_stopped,
        left_behind=list_left_behind(current.restore_from),
        deadline_ms=compute_deadline_ms(wanted, archives.read_clock_ms()),
    )


async def cancel_promotion(step: StandbyPass, workers: StandbyWorkers) -> None:
    """Let the primary open again, and forget the promotion's approvals."""
    record = step.record
    if is_own_request(step.handover, record):
        await step.agree(cancel_own_switchover(step.handover, record))
    if record.promotion is not None:
        request = record.promotion.request
        if record.takeover is not None and record.takeover.number > step.handover.number:
            # A takeover that timed out may yet arrive, unless another entry has taken its place.
            await step.agree(replace(step.handover, cancelled=request.id, cancelled_because=""))
        message = f"{request.mode.lower()} {request.id} was cancelled, and this cluster hasn't become the primary"
        if record.promotion.is_opening:
            message = f"opening {request.id} was cancelled, and this cluster remains a standby"
        await _audit_cancellation(step.current, request, message)
        record = await give_up_tail(step, workers)
        await step.save(replace(record, promotion=None, cancellations=record.cancellations + 1))
        step.publish(Reason.PROMOTING, message)


async def _audit_cancellation(current: RestorePass, request: PromotionRequest, message: str) -> None:
    cluster = current.cluster
    detail = {"message": message, "by": cluster.annotations.get(REQUESTED_BY, "")}
    entry = AuditEntry(fact=AuditFact.CANCELLED, detail=detail, run=current.run_name, plan_hash=request.id)
    await current.context.audit.write(
        cluster, cluster, current.admin, [entry], "the cancellation can't finish until it is recorded in the audit log"
    )


async def take_over(
    step: StandbyPass, request: PromotionRequest, newest: NumberedPoint, applied: NumberedPoint
) -> None:
    """Make the last checks, and make this cluster the primary in the agreement, unless it is only opening.

    Everything that a person might have to fix comes before that write, while the primary can still open again.

    ``newest`` is the archive's newest restore point, and ``applied`` is the one that all partitions have reached. A
    standby that is opening as an independent copy notes that commit in its own record instead.
    """
    current = step.current
    record = step.record
    final = step.handover.final if request.mode is PromotionMode.SWITCHOVER else None
    if final is not None:
        await _require_all_records(step, final)
    await look_for_other_writers(step, await current.admin.describe_topics(list(record.topics)))
    newest = include_failover_tail(record, newest)
    applied = include_failover_tail(record, applied)
    await follow_offsets(step, newest.point, applied.point, final, is_last=True)
    erased = (await step.repository.catalog.refresh_amendments()).erased
    # If a topic was found to differ, or a key was just erased, the next reconciliation decides again.
    if step.record is not record or find_erased_topics(record, erased) - step.given_up:
        raise ChangedError(str(current.cluster.key))
    await require_unchanged(current.context, current.cluster)
    if record.promotion is not None and record.promotion.is_opening:
        await step.save(replace(record, promotion=replace(record.promotion, opened_commit=applied.commit)))
        return
    request = await add_proof(step, await sign_takeover(step, request), HandoverStage.PROMOTED)
    promoted = replace(step.handover, stage=HandoverStage.PROMOTED, request=request, final=final)
    await step.agree(replace(promoted, point_commit=applied.commit))


async def _require_all_records(step: StandbyPass, final: FinalState) -> None:
    """Compare offsets too, so that the promise of a switchover doesn't rest on the workers' notes alone."""
    last = await step.read_point_before(final.commit)
    if last is None:
        raise block_restore("the primary's last restore point has expired. Cancel the switchover, and start it again")
    topics = step.record.topics
    positions = step.positions
    if short := [
        place
        for name, topic in step.list_wanted(last).items()
        if name not in step.residency.forbidden
        for number, end in enumerate(topic.ends)
        if (place := TopicPartition(name, number)) not in positions
        or topics[name].source_id != topic.topic_id
        or positions[place].offset < end
    ]:
        raise block_restore(
            f"the standby doesn't have all records that the closed primary had in {describe_partitions(short)}. Cancel"
            " the switchover, and start it again"
        )
