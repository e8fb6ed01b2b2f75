"""The end of a hold: somebody released it, or its time is over."""

from collections.abc import Collection, Mapping
from datetime import datetime, timedelta
from typing import Final

from pydantic import ValidationError

from sluice.api.base import GROUP, Model
from sluice.api.objects import RetentionHold
from sluice.api.reasons import Reason
from sluice.api.retention_hold import RELEASE_ANNOTATION, end_of
from sluice.plan.text import name_items

RELEASED_BY: Final = f"{GROUP}/released-by"
"""Annotation in which the admission webhook records a `HoldRelease`, as JSON. Nobody else can write it."""
_MAX_REASON: Final = 1000


class HoldRelease(Model):
    """The user, reason and time of a hold's release."""

    user: str
    reason: str
    at: str


def explain_bad_reason(text: str) -> str | None:
    """The refusal of a hold's release whose reason is empty or too long; else None."""
    if text.strip() and len(text) <= _MAX_REASON:
        return None
    return f"{RELEASE_ANNOTATION} needs a reason of at most {_MAX_REASON:,} characters, for the audit log"


class HoldEnd(Model):
    """The end of a hold: its reason, its message, and the release if a user ended it."""

    reason: Reason
    message: str
    released: HoldRelease | None = None


def read_release(annotations: Mapping[str, str]) -> HoldRelease | None:
    """The release that the admission webhook has recorded in a hold's annotations; None if there is none."""
    try:
        return HoldRelease.model_validate_json(annotations.get(RELEASED_BY) or "")
    except ValidationError:
        return None


def find_hold_end(hold: RetentionHold, now: datetime) -> HoldEnd | None:
    """The way in which the hold has ended (released, expired or deleted); None if it is still in force.

    Deletion doesn't end a hold that keeps topics: Kubernetes asks no admission policy when it deletes a CRD's objects.
    """
    if (release := read_release(hold.annotations)) is not None:
        message = f"{release.user} released this hold at {release.at}: {release.reason}"
        return HoldEnd(reason=Reason.RELEASED, message=message, released=release)
    if hold.spec.until is not None and end_of(hold.spec.until) <= now:
        return HoldEnd(
            reason=Reason.EXPIRED, message=f"this hold has expired, because it was set to last until {hold.spec.until}"
        )
    if hold.deleting and not hold.status.topics:
        return HoldEnd(reason=Reason.RELEASED, message="this hold has ended, because its object is being deleted")
    return None


def hold_time_left(hold: RetentionHold, now: datetime) -> timedelta | None:
    """The remaining time of the hold; None if it has no set end."""
    return None if hold.spec.until is None else end_of(hold.spec.until) - now


def explain_lost_hold(
    topics: Collection[str], in_force: Mapping[str, Collection[str]], present: Collection[str]
) -> str | None:
    """Say why an ended hold can't free its topics: a lost hold shares them, and so their ACLs. None if it can.

    A hold is lost if the audit log has it in force and it has no object: Kubernetes was restored to a day before it.

    Args:
        topics: the topics of the ended hold.
        in_force: the topics of each hold (namespace/name) that has begun and hasn't ended, by the audit log.
        present: the holds that have an object.
    """
    for name, held in sorted(in_force.items()):
        if name not in present and (shared := sorted(set(topics) & set(held))):
            return (
                f"this hold has ended, but its topics remain held. According to the audit log, RetentionHold {name} "
                f"still holds {name_items('topic', shared)}, but that object is missing, which can happen after a "
                "restore from a backup. Apply it again under that name, and release it if it is no longer needed"
            )
    return None
