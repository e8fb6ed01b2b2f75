"""The deadline of a switchover. The standby sets it, but the primary enforces it, because the standby may be down."""

from dataclasses import replace

from sluice.api.duration import milliseconds
from sluice.api.standby import Promotion, PromotionMode
from sluice.plan.standby.handover import PromotionRequest
from sluice.plan.times import format_ms


def compute_deadline_ms(wanted: Promotion, approved_ms: int) -> int:
    """The deadline of a promotion that was approved at this time, or 0."""
    is_switchover = wanted.mode is PromotionMode.SWITCHOVER
    return approved_ms + milliseconds(wanted.deadline) if wanted.deadline and is_switchover else 0


def limit_deadline(request: PromotionRequest, now_ms: int) -> PromotionRequest:
    """The request as the primary accepts it. A standby's clock that is ahead must not keep the primary closed."""
    ahead_ms = max(0, request.time_ms - now_ms)
    return replace(request, deadline_ms=request.deadline_ms - ahead_ms) if request.deadline_ms else request


def explain_missed_deadline(request: PromotionRequest, now_ms: int) -> str:
    """Return the reason for cancelling a switchover whose deadline has passed, or an empty string."""
    if not request.deadline_ms or now_ms < request.deadline_ms:
        return ""
    return f"it didn't finish by its deadline, {format_ms(request.deadline_ms)}"


def warn_of_ignored_deadline(wanted: Promotion | None) -> list[str]:
    """A warning if a failover has a deadline."""
    if wanted is None or wanted.deadline is None or wanted.mode is not PromotionMode.FAILOVER:
        return []
    return ["spec.restoreFrom.promote.deadline has no effect, because a failover has no time limit"]
