"""The confirmation ``promote.openNow``, with which a failover opens a standby with the records that it has."""

import json
from typing import Final

from sluice.api.standby import Promotion, PromotionMode
from sluice.plan.standby.handover import PromotionRequest
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.takeover import name_successor

_FIELD: Final = "spec.restoreFrom.promote.openNow"
_MINUTE_MS: Final = 60_000


def format_open_now(standby_id: str, reason: str) -> str:
    """The value of ``openNow`` that confirms the failover of this standby for this reason."""
    return f"{standby_id}/{reason}"


def opens_now(request: Promotion | None) -> bool:
    """Whether this is a failover whose ``openNow`` repeats the request."""
    if request is None or request.mode is not PromotionMode.FAILOVER:
        return False
    return request.open_now == format_open_now(request.standby_id, request.reason or "")


def warn_of_ignored_open_now(request: Promotion | None) -> list[str]:
    """A warning if ``openNow`` is set, but doesn't apply to the request."""
    if request is None or request.open_now is None or opens_now(request):
        return []
    if request.mode is not PromotionMode.FAILOVER:
        return [f"{_FIELD} has no effect, because it never applies to a switchover"]
    needed = quote_open_now(request.standby_id, request.reason or "")
    return [f"{_FIELD} has no effect, because it confirms another request. This one needs {needed}"]


def quote_open_now(standby_id: str, reason: str) -> str:
    """The value of `format_open_now` as a user can copy it into a manifest."""
    return json.dumps(format_open_now(standby_id, reason), ensure_ascii=False)


def is_minute_over(approved: PromotionRequest, now_ms: int) -> bool:
    """Whether a minute has passed since the approval. That time is in the record, so a restart doesn't extend it."""
    return abs(now_ms - approved.time_ms) >= _MINUTE_MS


def describe_last_minute(record: StandbyRecord, why_unread: str, successor: str) -> str:
    """The message until the standby opens. ``why_unread`` is the error of the archive, if there is one."""
    message = "the failover opens this cluster within a minute, and running workers keep copying until then"
    if successor:
        return (
            f"{message}. However, {name_successor(record, successor)} has already replaced the primary, so this cluster"
            " will only be an independent copy. To keep it closed, remove spec.restoreFrom.promote now"
        )
    if why_unread:
        return f"{message}. Sluice can't close the primary unless the archive becomes available: {why_unread}"
    return message
