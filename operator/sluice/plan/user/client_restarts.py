"""Restarts of a User's clients: which workloads are due, whose turn it is, and who may ask for them.

The User's status remembers what is done, since GitOps tools may replace a workload. The workload's pod template shows
whether the restart that is due has begun, so a restart that is repeated after an interruption changes nothing.
"""

import hashlib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.base import GROUP
from sluice.api.body import Body, annotations_of, spec_of, status_of
from sluice.api.certificates import KeysStatus
from sluice.api.keys import REVOKE_ANNOTATION, ROTATE_ANNOTATION, FormerLogin
from sluice.api.reasons import Reason
from sluice.api.restarts import Restart, RestartState
from sluice.manifests import labels
from sluice.manifests.client_config import LONGEST_LABEL
from sluice.plan.maintenance_windows import RestartPermission
from sluice.plan.text import format_count, format_occurrences
from sluice.plan.times import describe_duration, format_time, parse_zoned_time
from sluice.plan.user.restart_trouble import TROUBLE as TROUBLE

ENDED: Final = "ended"
"""Stands for a digest when the pods' credentials are about to become invalid without an overlap."""
_ATTEMPTS: Final = 3
_WAITING: Final = timedelta(minutes=5)
_CHECK_INTERVALS: Final = {
    RestartState.ROLLING_OUT: timedelta(seconds=5),
    RestartState.STUCK: timedelta(seconds=30),
    RestartState.MISSING: timedelta(minutes=1),
    RestartState.MANUAL: timedelta(minutes=1),
}
_REASONS: Final = {
    RestartState.STUCK: Reason.ROLLOUT_STUCK,
    RestartState.MANUAL: Reason.MANUAL_RESTART_NEEDED,
    RestartState.MISSING: Reason.WORKLOAD_NOT_FOUND,
    RestartState.ROLLING_OUT: Reason.ROLLING,
    RestartState.WAITING: Reason.WAITING_FOR_WINDOW,
}
"""Reason of the condition by the state of a workload, the gravest first."""

_BY_HAND: Final = "kubectl.kubernetes.io/restartedAt"
_DEADLINE_SECONDS: Final = 600
"""Kubernetes' default for Deployments; the other kinds have none."""


_LIST: Final = "restartOnRotation"
_HARMLESS: Final = frozenset({_LIST, "acls", "quotas"})
"""Fields that neither change credentials nor decide when they change. Every other field counts, also a new one."""


@dataclass(frozen=True, kw_only=True)
class Workload:
    """The facts about a workload that decide on its restart.

    Attributes:
        mark: value of the User's annotation in its pod template.
        by_hand: time of the last ``kubectl rollout restart``.
        wanted: pods that it should have.
        updated: pods with the present template.
        running: whether it has a pod that is ready.
        rolled_out: all pods have the present template, and are available.
        obstacle: the reason that Kubernetes doesn't replace all pods by itself.
        deadline: time without progress after which a rollout is stuck.
        of_sluice: it runs Kafka's nodes, or something else of Sluice.
    """

    mark: str | None
    by_hand: datetime | None
    wanted: int
    updated: int
    running: bool
    rolled_out: bool
    obstacle: str | None
    deadline: timedelta
    of_sluice: bool


def restart_annotation(user: str) -> str:
    """Key of the pod template annotation by which this User restarts workloads. A workload may have two Users."""
    if len(user) > LONGEST_LABEL:
        user = f"{user[:46]}-{hashlib.sha256(user.encode()).hexdigest()[:16]}"
    return f"restart.{GROUP}/{user}"


def restart_patch(user: str, mark: str) -> dict[str, Any]:
    """The merge patch that restarts a workload by setting its annotation to ``mark``. Repeating it changes nothing."""
    return {"spec": {"template": {"metadata": {"annotations": {restart_annotation(user): mark}}}}}


def parse_workload(body: Body, user: str) -> Workload:
    """Read the rollout state of a Deployment, StatefulSet or DaemonSet, and this User's restart mark in it."""
    metadata, spec, status = body["metadata"], body["spec"], status_of(body)
    if body["kind"] == "DaemonSet":
        wanted = status.get("desiredNumberScheduled", 0)
        names = ("currentNumberScheduled", "updatedNumberScheduled", "numberAvailable", "numberReady")
    else:
        wanted = spec.get("replicas", 1)
        names = ("replicas", "updatedReplicas", "availableReplicas", "readyReplicas")
    present, updated, available, ready = (status.get(name, 0) for name in names)
    current = status.get("observedGeneration", 0) >= metadata["generation"]
    annotations = annotations_of(spec["template"])
    return Workload(
        mark=annotations.get(restart_annotation(user)),
        by_hand=parse_zoned_time(annotations.get(_BY_HAND, "")),
        wanted=wanted,
        updated=updated if current else 0,
        running=ready > 0,
        rolled_out=current and min(updated, available) >= max(wanted, present),
        obstacle=_find_obstacle(spec),
        deadline=timedelta(seconds=spec.get("progressDeadlineSeconds", _DEADLINE_SECONDS)),
        of_sluice=(metadata.get("labels") or {}).get(labels.MANAGED_BY) == "sluice",
    )


def _find_obstacle(spec: Body) -> str | None:
    strategy = spec.get("updateStrategy") or {}
    if spec.get("paused"):
        return "its rollouts are paused: run kubectl rollout resume"
    if strategy.get("type") == "OnDelete":
        return "its updateStrategy is OnDelete: delete its pods"
    if (strategy.get("rollingUpdate") or {}).get("partition"):
        return (
            "its updateStrategy sets a partition, so pods with a lower ordinal aren't replaced: set the partition to 0"
        )
    return None


@dataclass(frozen=True)
class SecretContents:
    """The facts about a User's Secret that decide whether its workloads are restarted.

    Attributes:
        digest: hash of its user name and certificates.
        login: its user name.
        previous: logins that are still valid; None if the User has no logins.
        withheld: workloads that may not be restarted if the digest is new.
    """

    digest: str
    login: str | None
    previous: Sequence[FormerLogin] | None = None
    withheld: Collection[str] = ()


def public_digest(login: str | None, certificates: Collection[str]) -> str:
    """Digest of what is public in a Secret. People who may not read it see this, so no password goes into it."""
    return hashlib.sha256("\n".join([login or "", *sorted(certificates)]).encode()).hexdigest()[:12]


def restart_mark(restart: Restart) -> str:
    """Value of the pod template's annotation for the restart that is due."""
    return f"{format_time(restart.due_since)} {restart.credentials}" if restart.due_since else ""


def restart_before_change(
    name: str, known: Restart | None, secret: SecretContents | None, *, running: bool, ending: bool
) -> Restart:
    """The status record of a workload, with the credentials that its pods have before Sluice changes the Secret.

    Args:
        name: the workload.
        known: its record in the status.
        secret: None if there is no Secret.
        running: the workload has ready pods. Without a Secret they have the credentials of a previous one.
        ending: the pods' password ends in this reconciliation, which the digest doesn't show.
    """
    if known is None:
        first = secret.digest if secret else ENDED if running else None
        known = Restart(
            workload=name, state=RestartState.UP_TO_DATE, credentials=first, login=secret.login if secret else None
        )
    return _amend(known, credentials=ENDED) if ending and known.credentials else known


def update_restart(restart: Restart, workload: Workload | None, secret: SecretContents, now: datetime) -> Restart:
    """Update a workload's restart record from its rollout and the Secret. ``workload`` is None if it doesn't exist.

    A restart becomes due when the Secret's digest differs from the credentials in the record. It has begun once the pod
    template has Sluice's mark or a user has restarted the workload, and is finished when the rollout is complete.
    """
    settled = Restart(
        workload=restart.workload,
        state=RestartState.UP_TO_DATE,
        credentials=secret.digest,
        login=secret.login,
        restarted_at=restart.restarted_at,
    )
    if workload is None:
        why = "it doesn't exist in this namespace: create it, or correct spec.restartOnRotation"
        return _amend(settled, state=RestartState.MISSING, message=why)
    if workload.of_sluice:
        why = "it belongs to Sluice, and isn't a Kafka client of yours: remove it from spec.restartOnRotation"
        return _amend(settled, state=RestartState.MANUAL, message=why)
    if restart.credentials not in (None, secret.digest):
        restart = _amend(
            restart,
            credentials=secret.digest,
            due_since=now,
            urgent=restart.urgent or restart.credentials == ENDED or None,
            withheld=restart.workload in secret.withheld or None,
            attempts=None,
        )
    if restart.due_since is None:
        return settled
    # A manual restart counts if it came after the change. Its time is from the user's clock, which may be ahead.
    by_hand = workload.by_hand is not None and restart.due_since < workload.by_hand <= now + timedelta(minutes=5)
    if workload.mark != restart_mark(restart) and not by_hand:
        return _update_unbegun(restart, workload, now)
    return _amend(settled, restarted_at=now) if workload.rolled_out else _update_rollout(restart, workload, now)


def _update_unbegun(restart: Restart, workload: Workload, now: datetime) -> Restart:
    """The record of a due restart that hasn't begun: waiting for its turn, or left to the user to carry out."""
    if restart.progress_at and (workload.rolled_out or now - restart.progress_at >= workload.deadline):
        restart = _amend(restart, progress_at=None, updated_pods=None)  # the rollout for an earlier change is over
    if restart.withheld:
        why = "the user who revoked the credentials may not restart it"
    elif (restart.attempts or 0) >= _ATTEMPTS:
        why = f"something has removed Sluice's annotation from its pod template {format_occurrences(_ATTEMPTS)}"
    else:
        return _amend(restart, state=RestartState.WAITING, message=None)
    return _amend(
        restart, state=RestartState.MANUAL, message=f"{why}: run kubectl rollout restart {_kubectl_name(restart)}"
    )


def _update_rollout(restart: Restart, workload: Workload, now: datetime) -> Restart:
    """The record of a restart whose pods are being replaced: rolling out, or stuck by an obstacle or its deadline."""
    moved = restart.state is RestartState.WAITING or workload.updated > (restart.updated_pods or 0)
    since = now if moved or restart.progress_at is None else restart.progress_at
    restart = _amend(restart, progress_at=since, updated_pods=workload.updated)
    progress = f"{workload.updated:,} of {format_count(workload.wanted, 'pod')} replaced"
    if workload.obstacle is not None:
        return _amend(restart, state=RestartState.STUCK, message=workload.obstacle)
    if now - since >= workload.deadline:
        why = (
            f"{progress}, and no progress for {describe_duration(workload.deadline)}: "
            f"run kubectl describe {_kubectl_name(restart)}"
        )
        return _amend(restart, state=RestartState.STUCK, message=why)
    return _amend(restart, state=RestartState.ROLLING_OUT, message=progress)


def mark_restart_begun(restart: Restart, workload: Workload | None, secret: SecretContents, now: datetime) -> Restart:
    """The record of a workload that has just been patched."""
    return update_restart(_amend(restart, attempts=(restart.attempts or 0) + 1, progress_at=now), workload, secret, now)


def mark_restart_refused(restart: Restart, why: str) -> Restart:
    """The record of a workload whose patch the API server has refused."""
    return _amend(restart, state=RestartState.STUCK, message=f"Sluice can't restart it, and will retry: {why}")


def explain_restart_wait(
    restart: Restart, all_: Sequence[Restart], secret: SecretContents, window: RestartPermission
) -> str | None:
    """The reason that a due restart can't begin now; None if it can.

    A stuck rollout may be the fault of the new credentials, so it delays the clients that still work.
    """
    urgent = _is_urgent(restart, secret, window)
    for other in all_:
        rolling = other.progress_at is not None and other.state in (RestartState.ROLLING_OUT, RestartState.WAITING)
        if rolling or (other.state is RestartState.STUCK and not urgent):
            return f"waiting for the rollout of {other.workload}"
    if urgent or window.open:
        return None
    if window.opens is None:
        return "none of the windows in spec.restartWindows ever opens: correct their schedules"
    return f"waiting for the restart window that opens at {format_time(window.opens)}"


def _is_urgent(restart: Restart, secret: SecretContents, window: RestartPermission) -> bool:
    """Whether the pods' credentials have ended, or end before the next window."""
    if restart.urgent or secret.previous is None or restart.login == secret.login:
        return bool(restart.urgent)
    previous = next((entry for entry in secret.previous if entry.name == restart.login), None)
    if previous is None:
        return True
    end = previous.ends_at_latest
    return not window.open and end is not None and (window.opens is None or end <= window.opens)


def trust_deadline(keys: KeysStatus, *, by_certificate: bool) -> datetime | None:
    """The time in a CA rotation from which pods with the old Secret can't connect; None if there is no such time."""
    clients = keys.clients_ca.former_trusted_until if by_certificate else None
    return min(filter(None, [keys.ca.signs_at, keys.certificates.signs_at, clients]), default=None)


def mark_if_urgent(restart: Restart, deadline: datetime | None, window: RestartPermission) -> Restart:
    """Mark a due restart as urgent if no restart window opens before ``deadline``, when its pods lose access."""
    too_late = deadline is not None and not window.open and (window.opens is None or deadline <= window.opens)
    return _amend(restart, urgent=True) if too_late and restart.due_since else restart


def next_restart(restarts: Sequence[Restart], secret: SecretContents, window: RestartPermission) -> Restart | None:
    """The workload to restart now."""
    due = (record for record in restarts if record.state is RestartState.WAITING)
    return next((record for record in due if explain_restart_wait(record, restarts, secret, window) is None), None)


def with_wait_reasons(restarts: Sequence[Restart], secret: SecretContents, window: RestartPermission) -> list[Restart]:
    """The restart records, with a message on each waiting one that says what it waits for."""
    return [
        _amend(record, message=explain_restart_wait(record, restarts, secret, window) or "it will be restarted next")
        if record.state is RestartState.WAITING
        else record
        for record in restarts
    ]


def summarize_restarts(restarts: Sequence[Restart]) -> tuple[Reason, str]:
    """Reason and message of the condition ``ClientsRestarted``."""
    states = {record.state for record in restarts}
    reason = next((reason for state, reason in _REASONS.items() if state in states), Reason.UP_TO_DATE)
    if reason is Reason.WAITING_FOR_WINDOW and any(record.progress_at or record.attempts for record in restarts):
        reason = Reason.ROLLING
    message = ". ".join(f"{record.workload}: {record.message}" for record in restarts if record.message)
    return reason, message or "no restart is due"


def next_restart_check(restarts: Sequence[Restart], window: RestartPermission, now: datetime) -> datetime | None:
    """The time of the next check; Sluice doesn't watch workloads."""
    coming = [now + _CHECK_INTERVALS[record.state] for record in restarts if record.state in _CHECK_INTERVALS]
    for record in restarts:
        if record.state is RestartState.WAITING:
            soon = now + _CHECK_INTERVALS[RestartState.ROLLING_OUT]
            coming += [soon] if record.progress_at else [min(window.opens or now + _WAITING, now + _WAITING)]
    return min(coming, default=None)


def restarts_by_workload(restarts: Sequence[Restart]) -> Mapping[str, Restart]:
    """Index restart records by workload, such as ``Deployment/billing``."""
    return {record.workload: record for record in restarts}


def _kubectl_name(restart: Restart) -> str:
    return restart.workload.lower()


def _amend(restart: Restart, **fields: Any) -> Restart:
    return restart.model_copy(update=fields)


def listed_workloads(body: Body | None) -> list[str]:
    """Workloads in ``restartOnRotation``. Mutating admission comes before validation, so the field may be anything."""
    names = _spec(body).get(_LIST)
    return [name for name in names if isinstance(name, str)] if isinstance(names, list) else []


def workloads_to_authorize(body: Body, old: Body | None) -> list[str]:
    """The workloads that the author of a change to a User needs the permission to restart. Revocations are exempt."""
    now, before = _spec(body), _spec(old)
    changed = {name for name in now.keys() | before.keys() if now.get(name) != before.get(name)}
    if changed - _HARMLESS or _sets_annotation(body, old, ROTATE_ANNOTATION):
        return listed_workloads(body)
    return [name for name in listed_workloads(body) if name not in listed_workloads(old)]


def requests_revocation(body: Body, old: Body | None) -> bool:
    """Whether a change of a User sets the revoke annotation to a new value."""
    return _sets_annotation(body, old, REVOKE_ANNOTATION)


def _spec(body: Body | None) -> Body:
    return spec_of(body or {})


def _sets_annotation(body: Body, old: Body | None, name: str) -> bool:
    now, before = (annotations_of(obj).get(name) for obj in (body, old))
    return bool(now) and now != before
