"""Whether a primary can be closed for a switchover."""

from collections.abc import Iterable
from typing import Final

from sluice.api.body import Body, status_of
from sluice.api.erasure_terms import ErasurePhase
from sluice.api.objects import key_of
from sluice.api.replay import ReplayPhase
from sluice.plan.standby.handover import HandoverStage, PrimaryReport, PromotionRequest
from sluice.plan.text import format_count, name_items

SWITCHING: Final = (HandoverStage.CLOSING, HandoverStage.CLOSED)
"""The stages in which the primary rejects writes, but may still be reopened."""
_REQUEST_LIFETIME_MS: Final = 600_000


def read_stage(archive: Body) -> str | None:
    """The stage in an Archive's status, or None if no standby follows the archive."""
    return (status_of(archive).get("handover") or {}).get("stage")


def list_unfinished_work(bodies: Iterable[Body], *, is_closing: bool) -> list[str]:
    """Describe the ReplayJobs, Erasures and other Archives that a switchover would interrupt.

    An Erasure that is still searching when the cluster ``is_closing`` waits, so it doesn't cancel the switchover.
    """
    found = set()
    for body in bodies:
        key, status = key_of(body), status_of(body)
        phase = status.get("phase")
        if key.kind == "ReplayJob" and phase in (ReplayPhase.RUNNING, ReplayPhase.SUSPENDED):
            found.add(f"{key} hasn't finished on the primary: wait for it, or cancel it")
        elif key.kind == "Erasure" and (
            status.get("formerSettings")
            or phase == ErasurePhase.COMPACTING
            or (phase == ErasurePhase.SEARCHING and not is_closing)
        ):
            found.add(f"{key} hasn't finished on the primary: wait for it")
        elif key.kind == "Archive" and read_stage(body) in (*SWITCHING, HandoverStage.PROMOTED):
            found.add(f"the primary is already closed for a standby of {key}")
    return sorted(found)


def explain_stale_request(request: PromotionRequest, now_ms: int) -> str:
    """A standby renews its waiting request. The primary must not be closed for a standby that no longer exists."""
    if now_ms - request.time_ms <= _REQUEST_LIFETIME_MS:
        return ""
    return (
        "the standby hasn't renewed its request for ten minutes: check that its operator is running, and that the"
        " clocks of both operators are correct"
    )


def explain_refused_switchover(report: PrimaryReport, request: PromotionRequest) -> str:
    """Return why the primary doesn't accept a switchover, or an empty string if it does."""
    reasons = list(report.blockers)
    if len(set(request.approvers)) < report.approvals and not request.broken_glass:
        reasons.append(
            f"the primary's policies require {format_count(report.approvals, 'approval')}, but the switchover has"
            f" {len(set(request.approvers))}: request it again, and have it approved"
        )
    if forgotten := sorted(set(report.unarchived).difference(request.left_behind)):
        reasons.append(
            f"{name_items('topic', forgotten, 'contain')} records that aren't archived, and that the standby therefore"
            " doesn't have: correct spec.topics of the primary's Archive"
        )
    if report.stop_clients_because and not request.clients_stopped:
        reasons.append(
            f"Sluice can't close the primary, because {report.stop_clients_because}: stop all of its clients, and then"
            " set spec.restoreFrom.promote.clientsStopped on the standby"
        )
    return "; ".join(reasons)
