"""``revoke user`` for a deleted User that is still in its grace period.

The request ends the grace period, and the deletion that follows removes the User's access.
"""

import asyncio
import time
from typing import Final

import typer

from sluice.api.base import API_VERSION
from sluice.api.keys import REVOKE_ANNOTATION
from sluice.api.objects import Cluster, User, cluster_key, clusters_of, parse
from sluice.cli.kubernetes import annotate_resource, new_request_token
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, NotFoundError
from sluice.plan.ownership import name_in_kafka
from sluice.plan.read_only import is_read_only
from sluice.plan.times import format_duration
from sluice.plan.user.acl_and_quota_changes import user_name
from sluice.plan.user.user_provided_password import describe_source

_POLL_SECONDS: Final = 0.2


async def end_grace(kube: Kube, user: User, reason: str, seconds: float) -> int:
    """Have a deleted User lose its access now; return exit code 0 once that is confirmed."""
    try:
        await annotate_resource(kube, user, {REVOKE_ANNOTATION: new_request_token(reason)})
    except NotFoundError:
        typer.echo(f"{user.name}: the deletion has just finished", err=True)

    end = time.monotonic() + seconds
    while True:
        is_gone = await _is_gone(kube, user)
        # This is read second, because the User may be gone only because a successor has taken over.
        if (successor := await _find_successor(kube, user)) is not None:
            return print_failure(
                f"{user.name}: User {successor} now has the same name in Kafka, and may have taken over the "
                f"credentials. Repeat this command for {successor}"
            )
        if is_gone:
            return await _report_deletion(kube, user)
        if time.monotonic() >= end:
            return print_failure(
                f"{user.name}: the deletion hasn't finished within {format_duration(seconds)}, so the credentials may "
                "still work. Sluice keeps trying. See the User's Ready condition"
            )
        await asyncio.sleep(_POLL_SECONDS)


async def read_user_cluster(kube: Kube, user: User) -> Cluster | None:
    """The User's cluster; None if it is missing, or in a namespace that this person may not read."""
    key = cluster_key(user.spec.cluster_ref, user.namespace)
    try:
        body = await kube.get(API_VERSION, key.kind, key.namespace, key.name)
    except ForbiddenError:
        return None
    return None if body is None else parse(body, to_act=False)


async def _is_gone(kube: Kube, user: User) -> bool:
    body = await kube.get(API_VERSION, *user.key)
    return body is None or body["metadata"]["uid"] != user.uid


async def _find_successor(kube: Kube, user: User) -> str | None:
    """The name of another User of the namespace with the same name in the same Kafka cluster."""
    cluster = cluster_key(user.spec.cluster_ref, user.namespace)
    for body in await kube.list(API_VERSION, "User", user.namespace):
        is_same_principal = name_in_kafka(body) == user_name(user) and cluster in clusters_of(body)
        if is_same_principal and body["metadata"]["uid"] != user.uid:
            return str(body["metadata"]["name"])
    return None


async def _report_deletion(kube: Kube, user: User) -> int:
    cluster = await read_user_cluster(kube, user)
    if cluster is None or cluster.deleting or is_read_only(cluster):
        key = cluster_key(user.spec.cluster_ref, user.namespace)
        return print_failure(
            f"{user.name}: the User is deleted, but this command can't confirm that its access has ended, because "
            f"{key} is deleted or read-only, or you may not read it. If access remains, a PrincipalKept Event in "
            f"namespace {user.namespace} reports it"
        )
    message = f"{user.name}: the User is deleted, and its access has ended."
    if user.spec.password_secret_ref is not None:
        message += f" Write a new password into {describe_source(user)} before another User uses it."
    typer.echo(message)
    return 0
