"""Calculates the date by which retention deletes a key's records, and corrects it when the settings change.

A promised date is corrected only if it becomes too early, so a shorter retention doesn't move it.
"""

import math
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.erasure import ErasurePlan, ErasureResult
from sluice.plan.erasure.refusal import ErasureTarget
from sluice.plan.times import format_time
from sluice.plan.topic.record_lifetime import DeletionDelays, record_lifetime, removal_ms, segment_ms

LAST_MS: Final = datetime(9999, 1, 1, tzinfo=UTC).timestamp() * 1000


class RecordExpiry(NamedTuple):
    """The time at which retention starts to count for a key's records, and the time by which they are deleted."""

    retention_from: datetime | None
    gone_by: datetime | None


def expiry_of(
    target: ErasureTarget, brokers: DeletionDelays, latest_ms: float, known: datetime | None = None
) -> RecordExpiry:
    """Compute when retention deletes records dated up to ``latest_ms``; ``known`` is an earlier ``retention_from``."""
    span, longest = segment_ms(target.values), record_lifetime(target.values, brokers).longest
    start = max(latest_ms + span, _in_ms(known) if known else 0)
    return RecordExpiry(_as_time(start) or known, _as_time(start + longest - span if longest < math.inf else longest))


def corrected_expiry(
    plan: ErasurePlan, result: ErasureResult, target: ErasureTarget, brokers: DeletionDelays, now: datetime
) -> RecordExpiry | None:
    """Recompute the expiry with the topic's present settings; None if the result's date is still true."""
    start, due = expiry_of(target, brokers, _in_ms(plan.searched_at), result.retention_from)
    if due == result.gone_by or (due and result.gone_by and due < result.gone_by):
        return None
    # Records that became too old under a hold are due from its end on.
    return RecordExpiry(start, due and max(due, now + timedelta(milliseconds=removal_ms(target.values, brokers))))


def explain_expiry_delay(result: ErasureResult, target: ErasureTarget, now: datetime) -> str | None:
    """The reason that a key's records stay longer than the result says, such as a new hold; or None."""
    if target.hold is not None:
        return (
            f"{target.hold} now keeps all records of the topic, so the records with the key remain until the hold ends"
        )
    if target.window is not None and result.gone_by is None:
        return (
            f"{target.window} keeps the topic for its deletion window, so the records with the key remain until the "
            "window ends. To end the window now, set spec.window of the DeletedTopic to 0s"
        )
    if is_erasure_overdue(result, now):
        return "the key's records should be gone by now: check whether the topic's retention was raised"
    return None


def is_erasure_overdue(result: ErasureResult, now: datetime) -> bool:
    """Whether the date by which the key's records should be gone has passed."""
    return result.gone_by is not None and now > result.gone_by


def explain_remaining_files(result: ErasureResult, target: ErasureTarget, now: datetime) -> str | None:
    """The reason that records that clients can no longer read are still in brokers' files; None if they are gone."""
    if not target.trimmed or is_erasure_overdue(result, now):
        return None
    until = f" until {format_time(result.gone_by)}" if result.gone_by else ""
    return (
        "clients can no longer read the key's records. However, untilConsumedBy leaves consumed records in their "
        f"segments, so the brokers' files may contain them{until}"
    )


def _in_ms(time: datetime) -> float:
    return time.timestamp() * 1000


def _as_time(ms: float) -> datetime | None:
    return datetime.fromtimestamp(math.ceil(ms / 1000), UTC) if ms < LAST_MS else None
