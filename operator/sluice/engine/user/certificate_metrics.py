"""Metrics of a User's certificates. They come from its status, so that a paused or failing User has them too."""

from __future__ import annotations

from sluice.api.objects import Key, is_paused, ready_condition
from sluice.api.reading import read_what_is_known
from sluice.api.user import UserStatus
from sluice.engine.runtime.reconciler import Context
from sluice.plan.user.former_logins import certificate_times


def measure_certificates(context: Context, key: Key) -> None:
    """Export when the first certificate expires that the User's clients depend on, and when it is to be replaced."""
    if (body := context.index.get(key)) is None:
        return
    status = read_what_is_known(UserStatus, body.get("status") or {}) or UserStatus()
    times = certificate_times(status, renewing=ready_condition(body).get("status") == "True" and not is_paused(body))
    metrics, labels = context.metrics, (*key, status.secret_name or "")
    for gauge, time in zip((metrics.certificate_end, metrics.certificate_renewal), times, strict=True):
        metrics.replace(key, gauge, {labels: time.timestamp()} if time else {})
