"""The report of one reconciliation of a standby that hasn't taken over yet."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from sluice.api.objects import Cluster
from sluice.api.restore import RestoreFrom, RestorePhase, RestoreStatus
from sluice.api.standby import MOST_LISTED, Promotion, PromotionMode, StandbyState
from sluice.plan.restore.application_steps import list_application_steps
from sluice.plan.restore.dropped_metadata import warn_of_dropped_metadata
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS, NumberedPoint
from sluice.plan.restore.progress import Positions
from sluice.plan.restore.status_messages import RestoreReport
from sluice.plan.standby import promotion
from sluice.plan.standby import status as standby_status
from sluice.plan.standby.admission import warn_of_ignored_fields
from sluice.plan.standby.allowed_standbys import warn_of_unlisted_failover
from sluice.plan.standby.deadline import warn_of_ignored_deadline
from sluice.plan.standby.description import list_left_behind_in_opening
from sluice.plan.standby.handover import Handover
from sluice.plan.standby.open_access import warn_of_open_standby
from sluice.plan.standby.open_now import is_minute_over, warn_of_ignored_open_now
from sluice.plan.standby.opening import StandbyOpening
from sluice.plan.standby.progress import StandbyProgress
from sluice.plan.standby.promotion import PromotionAction, PromotionBlockers, PromotionDecision
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.vanished_groups import warn_of_vanished_groups
from sluice.plan.standby.ways_out import offer_open_now
from sluice.plan.text import join_sentences
from sluice.plan.times import truncate_to_ms


@dataclass(frozen=True, kw_only=True)
class ObservedStandby:
    """A standby at the end of a reconciliation. ``warnings`` are those of the archive and of the steps.

    ``why_stopped`` is the problem that keeps the workers from copying, if there is one.
    """

    cluster: Cluster
    record: StandbyRecord
    handover: Handover
    positions: Positions
    newest: NumberedPoint
    progress: StandbyProgress
    complete_until: str | None
    groups: int | None
    groups_time: str | None
    warnings: Sequence[str]
    why_stopped: str = ""


def report_standby(
    spec: RestoreFrom, seen: ObservedStandby, blockers: PromotionBlockers, decision: PromotionDecision, now: datetime
) -> RestoreReport:
    """The standby's status, and whether a person has to act."""
    record = seen.record
    status = _describe_following(seen, blockers, decision, now)
    promoted_id = spec.promote.standby_id if spec.promote else None
    ignored_fields = warn_of_ignored_fields(record.id, promoted_id, follows=spec.follow)
    wanted = promotion.find_wanted_promotion(spec, record)
    ignored_in_request = [*warn_of_ignored_deadline(wanted), *warn_of_ignored_open_now(wanted)]
    following = f"this cluster is a standby of Kafka cluster {record.primary_kafka_id}"
    waits = seen.progress.list_waits()
    summary = join_sentences([following, *waits, *blockers.problems, *blockers.differences, *ignored_fields])
    offer = offer_open_now(seen.cluster, record.id) if _needs_open_now(wanted, seen, decision, now) else []
    fields = {
        "message": join_sentences([decision.message or summary, *offer, *ignored_in_request]),
        "commit": seen.progress.commit,
        "newest_commit": seen.newest.commit,
        "groups": seen.groups,
        "missing": list(blockers.entries[:MOST_LISTED]) or None,
        "applications": list_application_steps(seen.newest.point),
        "warnings": [*ignored_fields, *ignored_in_request, *_list_warnings(seen)],
    }
    if decision.action is PromotionAction.APPROVE:
        fields |= {
            "phase": RestorePhase.AWAITING_APPROVAL,
            "approval": None,
            "left_behind": list_left_behind_in_opening(spec),
            "plan_hash": promotion.hash_promotion(spec, record),
        }
    has_lasting_problem = bool(blockers.problems) and decision.action is not PromotionAction.WAIT_FOR_TAIL
    needs_person = decision.action is PromotionAction.BLOCK or has_lasting_problem
    return RestoreReport(status.model_copy(update=fields), needs_person)


def _needs_open_now(
    wanted: Promotion | None, seen: ObservedStandby, decision: PromotionDecision, now: datetime
) -> bool:
    """Whether the message offers ``openNow``. That would replace the primary, so an opening gets it only for pods."""
    approved = seen.record.promotion
    if wanted is None or wanted.mode is not PromotionMode.FAILOVER or approved is None:
        return False
    if decision.action is PromotionAction.WAIT:  # Kubernetes reports no problem of a pod on a node that was just lost
        return is_minute_over(approved.request, truncate_to_ms(now))
    if decision.action is PromotionAction.BLOCK:
        return bool(seen.why_stopped) or not isinstance(wanted, StandbyOpening)
    return False


def _list_failover_blockers(seen: ObservedStandby, blockers: PromotionBlockers) -> list[str]:
    offer = offer_open_now(seen.cluster, seen.record.id)
    problems = [join_sentences([each, *offer]) if each == seen.why_stopped else each for each in blockers.problems]
    return [*problems, *promotion.list_failover_waits(seen.progress)]


def _describe_following(
    seen: ObservedStandby, blockers: PromotionBlockers, decision: PromotionDecision, now: datetime
) -> RestoreStatus:
    """A status that shows how far the standby has followed, and what would block its promotion."""
    filling = _list_filling(seen.progress)
    switchover_blockers = list(blockers.of_switchover)
    if decision.action is PromotionAction.BLOCK and _is_cancelled(seen):
        switchover_blockers.append(decision.message)
    primary = seen.handover.primary
    long_transactions = primary.long_transactions if primary else None
    return standby_status.update_standby(
        standby_status.describe_standby(seen.record, seen.positions, _choose_state(seen)),
        complete_until=seen.complete_until,
        delay_seconds=standby_status.measure_delay_seconds(seen.complete_until, now),
        groups_time=seen.groups_time,
        filling=filling[:MOST_LISTED] or None,
        lost_on_primary=list(seen.progress.lost)[:MOST_LISTED] or None,
        switchover_blockers=switchover_blockers or None,
        failover_blockers=_list_failover_blockers(seen, blockers) or None,
        stop_clients_because=(primary and primary.stop_clients_because) or None,
        long_transactions=None if long_transactions is None else list(long_transactions),
    )


def _list_filling(progress: StandbyProgress) -> list[str]:
    """The topics that are being filled, or that wait for a refill."""
    return sorted({*progress.filling, *(progress.outdated.keys() - progress.lost.keys())})


def _choose_state(seen: ObservedStandby) -> StandbyState:
    approved = seen.record.promotion
    if approved is not None and approved.request.mode is PromotionMode.FAILOVER:
        return StandbyState.PROMOTING
    if promotion.is_own_request(seen.handover, seen.record):
        return StandbyState.SWITCHING_OVER
    if _list_filling(seen.progress):
        return StandbyState.FILLING
    return StandbyState.FOLLOWING


def _is_cancelled(seen: ObservedStandby) -> bool:
    approved = seen.record.promotion
    return approved is not None and seen.handover.find_cancellation(approved.request.id) is not None


def _list_warnings(seen: ObservedStandby) -> list[str]:
    """The warnings that don't depend on the spec."""
    primary = seen.handover.primary
    warnings = [
        *warn_of_unlisted_failover(primary, seen.record.id),
        *seen.warnings,
        *seen.progress.list_warnings(),
        *warn_of_vanished_groups(seen.record.vanished_groups),
        *standby_status.warn_of_other_topics(seen.newest.point),
        *warn_of_dropped_metadata(seen.newest.point, WORKERS_GROUPS),
        *warn_of_open_standby(seen.cluster),
    ]
    if primary:
        warnings += primary.warnings
    return warnings
