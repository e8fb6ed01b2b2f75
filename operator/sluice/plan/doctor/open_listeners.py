"""The doctor's findings on open listeners: those that allow nothing, and the clients that still use them."""

from collections.abc import Iterator
from datetime import datetime

from sluice.api.body import Body, spec_of, status_of
from sluice.api.choices import AuthenticationType
from sluice.api.objects import key_of, ready_condition
from sluice.api.open_listeners import OpenListenerStatus
from sluice.api.reading import read_what_is_known
from sluice.api.reasons import Reason
from sluice.plan.doctor.finding import DoctorFinding, Severity
from sluice.plan.standby.started import reports_standby
from sluice.plan.user.open_listener_messages import describe_listener_use, is_unused_for_a_week


def read_open_listeners(cluster: Body) -> list[OpenListenerStatus]:
    """The status of each open listener in a cluster's spec. It is empty if the operator hasn't reported on it."""
    stored = {entry["name"]: entry for entry in status_of(cluster).get("openListeners") or ()}
    statuses = []
    for listener in spec_of(cluster).get("listeners") or ():
        if listener.get("authentication") != AuthenticationType.NONE:
            continue
        status = read_what_is_known(OpenListenerStatus, stored.get(listener["name"], {}))
        statuses.append(status or OpenListenerStatus(name=listener["name"], user=listener.get("user", "")))
    return statuses


def diagnose_open_listeners(cluster: Body, now: datetime) -> Iterator[DoctorFinding]:
    """A note on the use of each open listener, and a warning for each that allows nothing."""
    key = key_of(cluster)
    is_meant_to_wait = reports_standby(cluster) or ready_condition(cluster).get("reason") == Reason.RESTORING
    for status in read_open_listeners(cluster):
        if status.closed is not None:
            severity = Severity.NOTE if is_meant_to_wait else Severity.WARNING
            what = f"listener {status.name} allows nothing: {status.closed}"
            then = f"kubectl -n {key.namespace} describe users.sluice.dev {status.user}"
            yield DoctorFinding(
                severity=severity,
                about=key,
                reason="OpenListenerClosed",
                what=what,
                blocks="all clients of this listener",
                next=then,
            )
        what = f"listener {status.name} has no authentication: {describe_listener_use(status, now)}"
        blocks = f"nothing, but every client that can reach the listener acts as User {status.user}"
        if is_unused_for_a_week(status, now):
            then = f"kubectl -n {key.namespace} edit messagingclusters.sluice.dev {key.name}"
            yield DoctorFinding(
                severity=Severity.NOTE,
                about=key,
                reason="OpenListenerUnused",
                what=what,
                blocks=blocks,
                next=then,
                since=status.unused_since,
            )
        else:
            yield DoctorFinding(
                severity=Severity.NOTE,
                about=key,
                reason="OpenListener",
                what=what,
                blocks=blocks,
                next="kubectl get pods -A -o wide",
            )
