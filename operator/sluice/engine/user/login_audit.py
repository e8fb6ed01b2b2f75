"""Rotations, revocations and ends of logins in the audit log and in Events."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final

from sluice.api.keys import Cause, NextLogin
from sluice.api.objects import Cluster, User
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.secret import UserSecret
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.standby.revocations import ON_STANDBY
from sluice.plan.standby.started import is_standby
from sluice.plan.times import format_time
from sluice.plan.user.acl_and_quota_changes import principal, user_name
from sluice.plan.user.old_login_removal import LoginVerdict
from sluice.plan.user.rotation import RotationAct, build_replacement

_SECONDS: Final = 3.0
"""Timeout of writes to the audit log, which must not delay a revocation."""


async def audit_logins(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    user: User,
    acts: Sequence[RotationAct],
    ending: Sequence[LoginVerdict],
) -> str | None:
    """Write rotations, revocations and ending logins to the audit log. Returns the error's text; None on success."""
    records = [_entry_for_act(user, act) for act in acts]
    records += [_entry_for_end(user, verdict, context.clock()) for verdict in ending]
    urgent = [act.cause is Cause.REVOCATION for act in acts] + [bool(verdict.login.in_use) for verdict in ending]
    return await _write(context, cluster, admin, user, records, urgent)


async def audit_revocation(
    context: Context, cluster: Cluster, admin: KafkaAdmin, user: User, successor: NextLogin
) -> str | None:
    """Audit, once, the revocation of a User that can't get its next login yet. Returns the error's text, or None."""
    asked = build_replacement(user, Cause.REVOCATION, successor.revoke or "")
    act = RotationAct(cause=asked.cause, login=successor.name, at=context.clock(), why=asked.why, by=asked.by)
    record = _entry_for_act(user, act, issued=False)
    is_new = context.audit.is_unwritten(user, record)
    return await _write(context, cluster, admin, user, [record], [True]) if is_new else None


async def audit_password(
    context: Context, cluster: Cluster, admin: KafkaAdmin, user: User, secret: UserSecret, login: str
) -> None:
    """Write to the audit log that Kafka is about to get a password which Sluice didn't generate."""
    source = user.spec.password_secret_ref or secret
    message = (
        f"Sluice is setting the password of login {login} to the password that was written into Secret {source.name}"
    )
    record = _make_entry(user, AuditFact.PASSWORD_CHANGED, context.clock(), login, message, None)
    record = replace(record, distinct=(secret.body or {})["metadata"]["resourceVersion"])
    await context.audit.try_write([(user, record)], cluster, admin)


async def _write(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    user: User,
    records: Sequence[AuditEntry],
    urgent: Sequence[bool],
) -> str | None:
    """Write the records to the audit log, and then publish an Event for each. Return the error message, if any.

    ``urgent`` specifies for each record whether its Event is a warning. No Events are published if the write fails.
    """
    if is_standby(cluster):  # so that the standby doesn't take its own revocations for the primary's
        records = [replace(r, detail={**r.detail, ON_STANDBY: cluster.status.cluster_id}) for r in records]
    try:
        async with asyncio.timeout(_SECONDS):
            await context.audit.write(user, cluster, admin, records)
    except (KafkaError, TimeoutError) as error:
        return str(error) or f"no response within {_SECONDS:g} s"
    for record, is_urgent in zip(records, urgent, strict=True):
        context.events.publish(user, "Warning" if is_urgent else "Normal", record.fact.value, record.detail["message"])
    return None


def _entry_for_act(user: User, act: RotationAct, *, issued: bool = True) -> AuditEntry:
    whose = principal(user_name(user))
    requested_by = f" at the request of {act.by}" if act.by else ""
    if act.cause is Cause.REVOCATION and user.spec.authentication.by_token:
        fact = AuditFact.LOGINS_REVOKED
        what = f"all tokens and logins of {whose} were revoked{requested_by}"
    elif act.cause is Cause.REVOCATION:
        successor = f", and Sluice issued the new login {act.login}" if issued else ""
        fact = AuditFact.LOGINS_REVOKED
        what = f"all logins of {whose} were revoked{requested_by}{successor}"
    else:
        fact = AuditFact.LOGIN_ROTATED
        what = f"{whose} received the new login {act.login}{requested_by}"
    return _make_entry(user, fact, act.at, act.login, f"{what}: {act.why}", act.by)


def _entry_for_end(user: User, verdict: LoginVerdict, now: datetime) -> AuditEntry:
    login = verdict.login.name
    message = f"the previous login {login} of {principal(user_name(user))} is no longer valid: {verdict.ends}"
    return _make_entry(user, AuditFact.LOGIN_ENDED, now, login, message, None)


def _make_entry(user: User, fact: AuditFact, at: datetime, login: str, message: str, by: str | None) -> AuditEntry:
    detail = {"userName": user_name(user), "login": login, "message": message}
    if by:
        detail["by"] = by
    return AuditEntry(fact=fact, detail=detail, distinct=login, at=format_time(at))
