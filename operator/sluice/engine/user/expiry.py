"""Warns that credentials which clients depend on will stop working: metrics for the alerts, and Events."""

from collections.abc import Iterable
from datetime import datetime

from sluice.api.body import status_of
from sluice.api.keys import FormerLogin
from sluice.api.objects import Key, User, is_paused, ready_condition
from sluice.api.reading import read_what_is_known
from sluice.api.reasons import Reason
from sluice.api.user import UserStatus
from sluice.engine.runtime.reconciler import Context
from sluice.plan.user.login_expiry_warnings import ComingEnd, list_coming_ends
from sluice.plan.user.old_login_removal import certificate_times


def measure_expiry(context: Context, key: Key) -> None:
    """Export when the User's certificates expire and are replaced, and when its previous logins that are in use end."""
    body = context.index.get(key)
    if body is None:
        return
    # A renamed User may remain for long, with a status that its successor has outdated.
    stored = {} if "deletionTimestamp" in body["metadata"] else status_of(body)
    status = read_what_is_known(UserStatus, stored) or UserStatus()
    metrics = context.metrics

    is_renewing = ready_condition(body).get("status") == "True" and not is_paused(body)
    expires_at, renews_at = certificate_times(status, renewing=is_renewing)
    secret_labels = (*key, status.secret_name or "")
    metrics.replace(key, metrics.certificate_end, {secret_labels: expires_at.timestamp()} if expires_at else {})
    metrics.replace(key, metrics.certificate_renewal, {secret_labels: renews_at.timestamp()} if renews_at else {})

    ends: dict[tuple[str, ...], ComingEnd] = {
        (key.namespace, key.name, end.login.name): end for end in list_coming_ends(status.former_logins)
    }
    metrics.replace(key, metrics.login_end, {labels: end.at.timestamp() for labels, end in ends.items()})
    metrics.replace(key, metrics.login_warning, {labels: end.warn_at.timestamp() for labels, end in ends.items()})


def warn_of_ending_logins(
    context: Context, user: User, logins: Iterable[FormerLogin], now: datetime
) -> tuple[list[str], list[datetime]]:
    """Publish a Warning Event for each login in use that is about to end, unless the condition already says so.

    Returns:
        The sentences for the condition, and the times at which further warnings are due.
    """
    ends = list_coming_ends(logins)
    due = [end for end in ends if end.warn_at <= now]
    for end in due:
        if not any(end.summary in condition.message for condition in user.status.conditions):
            context.events.publish(user, "Warning", Reason.LOGIN_ENDING, end.describe())
    return [end.summary for end in due], [end.warn_at for end in ends if end.warn_at > now]
