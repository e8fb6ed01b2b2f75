"""Asks for a rotation or a revocation by an annotation, and waits until the User's status says that it is done."""

import asyncio
import time
from datetime import UTC, datetime
from typing import Final

import typer

from sluice.api.base import PAUSED_ANNOTATION, ConditionType
from sluice.api.choices import AuthenticationType
from sluice.api.keys import REVOKE_ANNOTATION, ROTATE_ANNOTATION
from sluice.api.objects import Cluster, User, find_condition
from sluice.api.restarts import RestartState
from sluice.api.user import UserOrigin
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, with_kubernetes
from sluice.cli.revoke_deleted_user import end_grace, read_user_cluster
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.plan.read_only import is_read_only
from sluice.plan.renames import has_tracking_id
from sluice.plan.text import join_some, name_items
from sluice.plan.times import format_duration, format_time
from sluice.plan.user.acl_and_quota_changes import has_external_credentials, has_no_credentials
from sluice.plan.user.external_rotation import explain_rotation_wait
from sluice.plan.user.old_login_removal import describe_use, recent_clients
from sluice.plan.user.open_listeners import describe_missing_credentials, list_naming_listeners
from sluice.plan.user.rotation import explain_needless_rotation, explain_unrotatable, key_policy
from sluice.plan.user.user_provided_password import describe_source

_POLL_SECONDS: Final = 0.2


@with_kubernetes
async def run_new_keys(kube: Kube, name: str, reason: str, seconds: int, revoke: bool, namespace: str) -> int:
    """Rotate or revoke the credentials of the named User; return exit code 0 once that is confirmed."""
    user: User = await get_resource(kube, "User", namespace, name, to_stop=revoke)
    return await request_new_keys(kube, user, reason, seconds, revoke=revoke)


async def request_new_keys(kube: Kube, user: User, reason: str, seconds: float, *, revoke: bool) -> int:
    """Annotate a User to rotate or revoke its credentials, and wait for its status; return the exit code."""
    if revoke and user.deleting and has_tracking_id(user.annotations) and _loses_access_by_deletion(user):
        return await end_grace(kube, user, reason, seconds)
    cluster = await read_user_cluster(kube, user)
    needless = None if revoke else explain_needless_rotation(user)
    why = needless or explain_refused_request(user, cluster, revoke=revoke)
    if why is not None:
        return print_failure(f"{user.name}: nothing was changed: {why}")
    value = new_request_token(reason)
    annotation = REVOKE_ANNOTATION if revoke else ROTATE_ANNOTATION
    await annotate_resource(kube, user, {annotation: value})
    end = time.monotonic() + seconds
    while _get_completed_request(user, revoke=revoke) != value:
        if (user.status.ignored_requests or {}).get(annotation) == value:
            return print_failure(f"{user.name}: nothing was changed: {_explain_ignored_request(user, cluster)}")
        if revoke and (message := _describe_revocation_without_login(user, value)):
            typer.echo(message)
            return 0
        if time.monotonic() >= end:
            return print_failure(describe_unconfirmed(user, seconds, revoke=revoke))
        await asyncio.sleep(_POLL_SECONDS)
        user = await get_resource(kube, "User", user.namespace, user.name, to_stop=revoke)
    typer.echo(describe_confirmed(user, cluster, revoke=revoke))
    return 0


def _get_completed_request(user: User, *, revoke: bool) -> str | None:
    return user.status.revoke if revoke else user.status.rotate


def _explain_ignored_request(user: User, cluster: Cluster | None) -> str:
    why = explain_unrotatable(user, cluster) if cluster else None
    return why or _explain_no_keys(user)


def _describe_revocation_without_login(user: User, request: str) -> str | None:
    """The message for a revocation that has ended the previous credentials, while the new ones aren't ready yet."""
    login = user.status.next_login
    if not login or login.revoke != request or not login.others_ended:
        return None
    if user.spec.password_secret_ref is not None:
        next_step = (
            f"Write a new password into {describe_source(user)}. Clients then have to log in with the user"
            f" name {login.name}."
        )
    else:
        next_step = (
            f"Sluice writes new credentials to the Secret as soon as it can apply the User again. {_quote_ready(user)}"
        )
    return f"{user.name}: all running brokers now reject this User's previous credentials. {next_step}"


def _loses_access_by_deletion(user: User) -> bool:
    """Whether the User's principal is deleted with it. That isn't so if the principal is somebody else's."""
    is_borrowed = has_external_credentials(user.spec) and user.status.origin is UserOrigin.ADOPTED
    return user.status.user_name is not None and not is_borrowed


def explain_refused_request(user: User, cluster: Cluster | None, *, revoke: bool) -> str | None:
    """The reason that the operator would refuse to rotate or revoke the User's credentials; None if none is known."""
    if user.deleting:
        return (
            "the User is being deleted. If it was renamed, its credentials still work, so repeat this command with "
            f"the new name. {_quote_ready(user)}"
        )
    if has_no_credentials(user.spec):
        return describe_missing_credentials(user, list_naming_listeners(cluster, user) if cluster else [])
    if user.paused and not revoke:
        return f"the User is paused: remove its {PAUSED_ANNOTATION} annotation first"
    if cluster is None:
        return None
    if is_read_only(cluster):
        return (
            f"MessagingCluster {cluster.name} has spec.external.readOnly: true, so Sluice doesn't change credentials "
            "in it"
        )
    if user.status.principals and not revoke:
        return explain_rotation_wait(user.status.former_logins, key_policy(user, cluster), datetime.now(UTC))
    return explain_unrotatable(user, cluster, revoke=revoke)


def describe_unconfirmed(user: User, seconds: float, *, revoke: bool) -> str:
    """The message for a rotation or revocation that the User's status hasn't confirmed within ``seconds``."""
    risk = ", so its credentials may still work" if revoke else ""
    why = _quote_ready(user)
    return (
        f"{user.name}: not confirmed within {format_duration(seconds)}{risk}. The request is still pending, and "
        f"Sluice keeps trying. {why}"
    )


def _quote_ready(user: User) -> str:
    ready = find_condition(user, ConditionType.READY)
    return (
        (f"The User's Ready condition reports: {ready.message}")
        if ready and ready.message
        else ("Check that the operator is running")
    )


def _explain_no_keys(user: User) -> str:
    if user.spec.authentication is AuthenticationType.EXTERNAL:
        return "Sluice doesn't manage the credentials of a User with authentication: External"
    return f"MessagingCluster {user.spec.cluster_ref.name} didn't support key rotation: ask its owner to enable it"


def describe_confirmed(user: User, cluster: Cluster | None, *, revoke: bool) -> str:
    """The message for a completed rotation or revocation: its result, and what is left to do."""
    status = user.status
    noun = "principal" if status.principals else "login"
    new = f"Secret {status.secret_name} now contains the new {noun} {status.login.name if status.login else ''}"
    if not revoke:
        previous = _describe_previous_logins(user, noun)
        return f"{user.name}: {new}.{previous}{_client_lines(user, datetime.now(UTC))}{_restart_lines(user)}"
    message = (
        f"{user.name}: all running brokers now reject this User's previous credentials. {new}. Restart your "
        "clients so that they read the new credentials."
    )
    if status.principals:
        message += (
            "\nWarning: Kafka doesn't close open connections. They keep any access that doesn't depend on this "
            "User's ACLs: through ACLs for User:*, through super.users, or because the cluster has no authorizer."
        )
    if status.tokens is not None and status.tokens.not_before is not None:
        message = (
            f"{user.name}: all running brokers now reject this User's tokens that were issued before "
            f"{format_time(status.tokens.not_before)}. Newer tokens are accepted, so replace the clients' pods, or "
            "make the clients fetch new tokens."
        )
    unready_nodes = [node.name for node in cluster.status.nodes if not node.ready] if cluster else []
    if unready_nodes:
        message += (
            f"\nWarning: {name_items('node', unready_nodes, 'are')} not ready. A node receives the revocation from the "
            "controllers when it reconnects."
        )
    return message + _restart_lines(user)


def _client_lines(user: User, now: datetime) -> str:
    """Further lines about the clients that still use a previous login."""
    return "".join(
        f"\nThe previous login {describe_use(login, addresses)}."
        for login in user.status.former_logins
        if (addresses := recent_clients(login, now))
    )


def _describe_previous_logins(user: User, noun: str) -> str:
    """Further sentences about the logins that a rotation has left valid."""
    status = user.status
    if not status.former_logins:
        return ""
    previous = name_items(noun, [login.name for login in status.former_logins], "remain")
    until = "until the next rotation, or until keys.maxOverlap has passed" if status.principals else "while in use"
    return f" The previous {previous} valid {until}. Restart your clients so that they read the new credentials."


def _restart_lines(user: User) -> str:
    """Further lines about the workloads in ``restartOnRotation``."""
    restarts = user.status.restarts
    coming = [item.workload for item in restarts if item.state in (RestartState.WAITING, RestartState.ROLLING_OUT)]
    lines = []
    if coming:
        lines.append(
            f"Sluice will restart {join_some(coming)}. The User's ClientsRestarted condition shows the progress."
        )
    troubled = [item for item in restarts if item.message and item.workload not in coming]
    lines += [f"Warning: {item.workload}: {item.message}" for item in troubled]
    return "".join(f"\n{line}" for line in lines)
