"""Asks for a rotation or a revocation by an annotation, and waits until the User's status says that it is done."""

from __future__ import annotations

import asyncio
import secrets
import time
from datetime import UTC, datetime
from typing import Final

import typer

from sluice.api.base import API_VERSION, PAUSED_ANNOTATION, ConditionType
from sluice.api.keys import REVOKE_ANNOTATION, ROTATE_ANNOTATION
from sluice.api.objects import Cluster, User, cluster_key, parse
from sluice.cli.kubernetes import annotate, current_namespace, kubernetes, one
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError
from sluice.plan.replay.control import token
from sluice.plan.text import named
from sluice.plan.user.rotation import unsupported

_PAUSE: Final = 0.2


def run_request(
    name: str, reason: str, seconds: int, namespace: str | None, context: str | None, *, revoke: bool
) -> int:
    """Ask for it; the exit code says whether it was done."""

    async def run() -> int:
        async with kubernetes(context) as kube:
            user: User = await one(kube, "User", where, name)
            return await request(kube, user, reason, seconds, revoke=revoke)

    where = namespace or current_namespace(context)
    return asyncio.run(run())


async def request(kube: Kube, user: User, reason: str, seconds: float, *, revoke: bool) -> int:
    """As `run_request`, for a User that was read."""
    cluster = await _cluster(kube, user)
    if (why := refusal(user, cluster)) is not None:
        typer.echo(f"{user.name}: nothing was changed: {why}", err=True)
        return 1
    value = " ".join([token(datetime.now(UTC), secrets.token_hex(4)), *reason.split()])
    await annotate(kube, user, {REVOKE_ANNOTATION if revoke else ROTATE_ANNOTATION: value})
    end = time.monotonic() + seconds
    while (user.status.revoke if revoke else user.status.rotate) != value:
        if time.monotonic() >= end:
            typer.echo(unconfirmed(user, seconds, revoke=revoke), err=True)
            return 1
        await asyncio.sleep(_PAUSE)
        user = await one(kube, "User", user.namespace, user.name)
    typer.echo(outcome(user, cluster, revoke=revoke))
    return 0


async def _cluster(kube: Kube, user: User) -> Cluster | None:
    """The User's cluster; None if it is missing, or in a namespace that this person may not read."""
    key = cluster_key(user.spec.cluster_ref, user.namespace)
    try:
        body = await kube.get(API_VERSION, key.kind, key.namespace, key.name)
    except ForbiddenError:
        return None
    return None if body is None else parse(body, to_act=False)


def refusal(user: User, cluster: Cluster | None) -> str | None:
    """The reason that the operator would refuse the request, or None if none is known."""
    if user.paused:
        return f"the User is paused: remove its annotation {PAUSED_ANNOTATION} first"
    return None if cluster is None else unsupported(user, cluster)


def unconfirmed(user: User, seconds: float, *, revoke: bool) -> str:
    """The message for a request that the status hasn't confirmed."""
    ready = [one.message for one in user.status.conditions if one.type == ConditionType.READY.value and one.message]
    risk = ", so its credentials may still work" if revoke else ""
    why = f"The User says: {ready[0]}" if ready else "Check that the operator runs"
    return f"{user.name}: not confirmed within {seconds:g} s{risk}. The request stays, and Sluice keeps trying. {why}"


def outcome(user: User, cluster: Cluster | None, *, revoke: bool) -> str:
    """The message for a confirmed request: its result, and the remaining steps."""
    status = user.status
    new = f"Secret {status.secret_name} has the new login {status.login.name if status.login else ''}"
    if not revoke:
        former = named("login", [login.name for login in status.former_logins], "stay")
        stay = (
            f" The former {former} valid while in use: restart clients with the new Secret."
            if status.former_logins
            else ""
        )
        return f"{user.name}: {new}.{stay}"
    message = f"{user.name}: every broker that serves refuses its former logins. {new}: restart clients with it."
    if away := [node.name for node in (cluster.status.nodes if cluster else ()) if not node.ready]:
        message += (
            f"\nWarning: {named('node', away, 'are')} not ready. Such a node learns of this from the controllers."
        )
    return message
