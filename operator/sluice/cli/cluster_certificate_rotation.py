"""Asks for new certificates or CAs of a cluster by annotations, and waits for the cluster's status."""

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

import typer

from sluice.api.base import PAUSED_ANNOTATION, ConditionType
from sluice.api.certificates import NOUNS, KeysStatus, Subject
from sluice.api.objects import Cluster, find_condition, key_of, parse_status
from sluice.api.user import UserStatus
from sluice.cli.kubernetes import (
    annotate_resource,
    get_resource,
    list_cluster_users,
    new_request_token,
    wait_for_resource,
    with_kubernetes,
)
from sluice.cli.printing import print_note
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.login_classes import explain_missing_keys
from sluice.plan.times import format_duration
from sluice.plan.user.old_login_removal import list_clients_without_reload

_POLL_SECONDS: Final = 0.5
_SLOW: Final = (Subject.CA, Subject.QUORUM_CA)
"""Rotations that take an overlap of CAs or restarts. Without ``--wait``, the command ends once they have begun."""


@with_kubernetes
async def run_rotation(
    kube: Kube, name: str, subjects: Sequence[Subject], reason: str, seconds: int, wait: bool, namespace: str
) -> int:
    """Rotate the certificates or CAs of the named MessagingCluster; return exit code 0 once that is confirmed."""
    cluster: Cluster = await get_resource(kube, "MessagingCluster", namespace, name)
    return await request_rotation(kube, cluster, subjects, reason, seconds, wait=wait)


async def request_rotation(
    kube: Kube, cluster: Cluster, subjects: Sequence[Subject], reason: str, seconds: float, *, wait: bool
) -> int:
    """Annotate a cluster to rotate these certificates or CAs, and wait for its status; return the exit code."""
    if (why := explain_refused_rotation(cluster)) is not None:
        return print_failure(f"{cluster.name}: nothing was changed: {why}")
    if Subject.CA in subjects:
        await _warn_of_clients(kube, cluster)
    value = new_request_token(reason)
    await annotate_resource(kube, cluster, {subject.annotation: value for subject in subjects})

    def is_done(current: Cluster) -> bool:
        return all(_is_answered(current, subject, value, wait=wait) for subject in subjects)

    cluster = await wait_for_resource(kube, cluster, is_done, seconds, poll_seconds=_POLL_SECONDS)
    failed = False
    for subject in subjects:
        status = cluster.status.keys or KeysStatus()
        if _is_answered(cluster, subject, value, wait=wait):
            problem = status.of(subject).refused
        else:
            problem = _describe_unconfirmed(cluster, subject, value, seconds)
        if problem:
            typer.echo(f"{cluster.name}: {problem}", err=True)
            failed = True
        else:
            typer.echo(f"{cluster.name}: {_describe_state(status, subject)}")
    return 1 if failed else 0


async def _warn_of_clients(kube: Kube, cluster: Cluster) -> None:
    """List the clients that are known not to reload their Secret. A leaked CA must be replaced in any case."""
    try:
        users, is_partial = await list_cluster_users(kube, cluster)
    except ForbiddenError:
        users, is_partial = [], True
    for user in users:
        for client in list_clients_without_reload(parse_status(UserStatus, user), datetime.now(UTC)):
            print_note(f"warning: {key_of(user)}: {client}. Restart such clients so that they load the new ca.crt")
    if is_partial:
        print_note("you may not list all Users, so there may be clients that don't reload their credentials")


def explain_refused_rotation(cluster: Cluster) -> str | None:
    """The reason that the operator wouldn't rotate this cluster's certificates or CAs, or None."""
    if cluster.spec.external is not None:
        return "the cluster is external, so Sluice doesn't manage its certificates"
    if cluster.paused:
        return f"the cluster is paused: remove its {PAUSED_ANNOTATION} annotation first"
    return explain_missing_keys(cluster) if cluster.status.keys is None else None


def _current_step(status: KeysStatus, subject: Subject) -> str | None:
    """The step that a rotation is at, or None. Except for the quorum's CA, the last is that brokers reload files."""
    loading = None if subject is Subject.QUORUM_CA else status.certificates.under_way
    return status.of(subject).under_way or loading


def _is_answered(cluster: Cluster, subject: Subject, value: str, *, wait: bool) -> bool:
    """Whether the command can stop waiting for the rotation that the annotation ``value`` requests.

    It can if the rotation was rejected or has finished. Without ``wait``, a slow rotation of a CA only has to have
    started, and for the listeners' CA, the time from which it signs has to be known.
    """
    status = cluster.status.keys or KeysStatus()
    if status.of(subject).request != value:
        return False
    if status.of(subject).refused or _current_step(status, subject) is None:
        return True
    return not wait and subject in _SLOW and (subject is not Subject.CA or status.ca.signs_at is not None)


def _describe_state(status: KeysStatus, subject: Subject) -> str:
    if (step := _current_step(status, subject)) is not None:
        return f"Sluice is replacing {NOUNS[subject]}: {step}"
    return f"Sluice has replaced {NOUNS[subject]}"


def _describe_unconfirmed(cluster: Cluster, subject: Subject, value: str, seconds: float) -> str:
    status = cluster.status.keys or KeysStatus()
    if status.of(subject).request == value:
        why = _describe_state(status, subject)
    else:
        ready = find_condition(cluster, ConditionType.READY)
        says = f". The cluster's Ready condition reports: {ready.message}" if ready else ""
        why = f"Sluice hasn't started to replace {NOUNS[subject]}. Check that the operator is running{says}"
    return f"not complete within {format_duration(seconds)}. The request is still pending. {why}"
