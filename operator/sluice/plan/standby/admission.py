"""Admission warnings for changes to a standby's spec that probably don't have the effect that the user expects."""

from typing import Final

from sluice.api.body import Body, spec_of
from sluice.api.objects import ready_condition
from sluice.api.reasons import Reason
from sluice.api.standby import Promotion
from sluice.plan.standby.open_now import warn_of_ignored_open_now
from sluice.plan.standby.started import reports_standby

_OPENS: Final = (
    "removing spec.restoreFrom permanently ends this standby, and opens it to clients without closing the primary, as"
    " soon as it has the approvals of a promotion. Make sure that clients use only one of the two clusters"
)


def warn_of_standby_changes(body: Body, old: Body | None) -> list[str]:
    """The warnings for an update of ``spec.restoreFrom``. No change is refused, because Git may repeat any of them."""
    if old is None:
        return []
    wanted = spec_of(body).get("restoreFrom")
    before = spec_of(old).get("restoreFrom")
    if wanted == before:
        return []
    if not reports_standby(old):
        if wanted and wanted.get("follow") and ready_condition(old).get("reason") == Reason.DEMOTED:
            return ["a previous primary can't become a standby. To switch back, create a new cluster as the standby"]
        if wanted is None and before and before.get("follow") and not old.get("status"):  # an earlier manifest
            return [f"unless this cluster has been promoted, {_OPENS}"]
        return []
    if wanted is None:
        return [_OPENS]
    promote = wanted.get("promote") or {}
    standby_id = old["status"]["restore"]["standby"]["id"]
    warnings = warn_of_ignored_fields(standby_id, promote.get("standbyId"), follows=wanted.get("follow"))
    if "openNow" in promote:
        warnings += warn_of_ignored_open_now(Promotion.model_validate(promote))
    return warnings


def warn_of_ignored_fields(standby_id: str, promoted_id: str | None, *, follows: bool | None) -> list[str]:
    """Warnings about the fields ``follow`` and ``promote.standbyId`` if they don't apply to this standby."""
    warnings = []
    if not follows:
        warnings.append(
            "spec.restoreFrom.follow was removed, but the cluster remains a standby. To open the cluster, set follow"
            " again and promote it"
        )
    if promoted_id not in (None, standby_id):
        warnings.append(
            f"spec.restoreFrom.promote has no effect, because its standbyId is {promoted_id}, and the id of this"
            f" standby is {standby_id}"
        )
    return warnings
