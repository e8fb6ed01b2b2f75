"""The *opening* of a standby, which a user requests by removing ``spec.restoreFrom``.

An opening is a failover that leaves out the one write which makes the standby the primary. It is expressed as an
implied spec, so that it gets its approvals and its records from the code of a failover.
"""

from collections.abc import Sequence
from typing import Final

from pydantic import Field

from sluice.api.restore import RestoredArchive, RestoreFrom, RestorePhase
from sluice.api.standby import Promotion, PromotionMode
from sluice.plan.restore.status_messages import RestoreReport
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.ways_out import quote_topic_entries
from sluice.plan.text import name_items

HOW_TO_CONFIRM: Final = (
    "To change allowMissing, put spec.restoreFrom back with the entries, and remove it again when the cluster's Ready"
    " condition has changed"
)
UNCANCELLED_PROMOTION: Final = (
    "Sluice couldn't cancel the promotion in the archive's bucket, so the primary may remain closed. Check the status"
    " of the primary's Archive"
)
_REMOVED: Final = (
    "spec.restoreFrom was removed, so this standby will open as an independent copy unless you put the field back"
)


class StandbyOpening(Promotion):
    """The implied request to open a standby."""

    opens: bool = Field(
        default=True, description="No manifest has this field, so an opening's approvals never apply to a failover."
    )


def imply_opening(spec: RestoreFrom | None, record: StandbyRecord) -> RestoreFrom | None:
    """The spec that stands in for a removed ``restoreFrom``; None if the standby's own ``spec`` applies.

    Removing the field requests an opening, which turns the standby into an independent copy. An opening runs as a
    failover that doesn't replace the primary, so the result requests a failover. Once the record has an
    ``opened_commit``, it is too late to stop the opening by putting the field back.
    """
    if spec is not None and not record.opened_commit:
        return None
    return RestoreFrom(
        archive=RestoredArchive(name=record.archive),
        allow_missing=list(record.allow_missing) or None,
        follow=True,
        promote=StandbyOpening(
            mode=PromotionMode.FAILOVER, standby_id=record.id, reason="spec.restoreFrom was removed"
        ),
    )


def name_promotion(wanted: Promotion) -> str:
    """The noun for a request in messages."""
    return "opening" if isinstance(wanted, StandbyOpening) else wanted.mode.lower()


def refuse_erased_keys(names: Sequence[str]) -> str:
    """The sentences of a standby that can't open, because only the archive could help to remove these topics' keys."""
    return (
        f"Meanwhile, it doesn't open, because {name_items('topic', names)} may contain an erased key. To open it"
        f" with that key, add {quote_topic_entries(names)} to spec.restoreFrom.allowMissing, and then repeat the"
        " Erasure for this cluster. To open it without such a topic, delete the topic on the standby"
    )


def explain_opening(report: RestoreReport) -> RestoreReport:
    """The report for a reader who may not know that the field is gone, for example after a revert in Git."""
    if (status := report.status) is None:
        return report
    is_filling = status.standby is not None and bool(status.standby.filling)
    may_confirm = status.phase is RestorePhase.RUNNING and (report.is_blocked or is_filling)
    message = f"{_REMOVED}; {status.message}" + (f". {HOW_TO_CONFIRM}" if may_confirm else "")
    return report._replace(status=status.model_copy(update={"message": message}))
