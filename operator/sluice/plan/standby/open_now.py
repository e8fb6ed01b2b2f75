"""The confirmation ``promote.openNow``, with which a failover opens a standby with the records that it has."""

from __future__ import annotations

import json
from typing import Final

from sluice.api.standby import Promotion, PromotionMode

_FIELD: Final = "spec.restoreFrom.promote.openNow"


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
    return [f"{_FIELD} has no effect, because it confirms another request. This one needs {_quote_value(request)}"]


def _quote_value(request: Promotion) -> str:
    return json.dumps(format_open_now(request.standby_id, request.reason or ""), ensure_ascii=False)
