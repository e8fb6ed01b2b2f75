"""Carries out the original cluster's revocations on a restored cluster or a standby.

A revocation ends all of the user's logins here too, because their credentials may be copies of the primary's, or may
have leaked together with them. The User reconciler then issues a new login. The audit entry is written last, and keeps
the same revocation from ending that new login.
"""

from collections.abc import Collection, Mapping
from typing import Any

from sluice.api.body import status_of
from sluice.api.keys import Cause
from sluice.api.objects import key_of
from sluice.engine.restore.step import RestorePass
from sluice.engine.user.acls_and_quotas import all_acls, end_logins, end_principal, record_revocation, set_placeholder
from sluice.journal.audit import AuditLog
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.journal.internal_topic import InternalTopicCursor
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.principal_names import own_names
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.revocation_and_hold_acls import UNRECORDED_PASSWORDS, can_revoke, choose_revocation_acls
from sluice.plan.standby.revocations import ON_STANDBY, find_unfollowed, list_missing_markers, warn_of_unenforced
from sluice.plan.user.acl_and_quota_changes import ObservedUser, principal
from sluice.plan.user.login_names import is_login_of, logins_in, logins_principal, revocations_in, revocations_principal
from sluice.plan.user.scram import has_own_mark


class AuditedRevocations:
    """The entries about revocations in a standby's audit log. That log only grows, so each part is read once."""

    def __init__(self) -> None:
        self._cursor = InternalTopicCursor()
        self._by_id: dict[str, dict[str, Any]] = {}

    async def read(self, current: RestorePass) -> list[dict[str, Any]]:
        """Read the new entries, and return all of them, oldest first. Raises `KafkaError`."""
        log = AuditLog(current.admin, current.context.fence)
        for fact in await log.read_kinds([AuditFact.LOGINS_REVOKED, AuditFact.REVOCATION_FOLLOWED], self._cursor):
            self._by_id.setdefault(fact["id"], fact)
        return list(self._by_id.values())


async def follow_revocations(
    current: RestorePass, plan: RestorePlan, known: AuditedRevocations | None = None
) -> list[str]:
    """Revoke the users that the plan's ACLs or the copied audit log show as revoked on the original cluster.

    Return the warnings. The call is safe to repeat. ``known`` caches the audit entries between calls, and without it
    the whole audit log is read. Each revoked user has a ``successor``, which is the login that follows the revoked
    ones.
    """
    context = current.context
    cluster = current.cluster
    audited = await (known or AuditedRevocations()).read(current)
    # The fingerprints come first, so that no User sets a revoked password for its next login.
    warnings = await _copy_markers(current, plan)
    # A worker's open transaction hides the newest entries from the read, but this process knows which it has written.
    due = {
        user: successor
        for user, successor in find_unfollowed(plan, _leave_out_copied(audited, current), current.kafka_id).items()
        if context.audit.is_unwritten(cluster, _make_entry(current, user, successor))
    }
    if due and not can_revoke(cluster):
        return [*warnings, warn_of_unenforced(cluster, due)]
    for user, successor in due.items():
        await _follow(current, user, successor)
    return warnings


def _leave_out_copied(audited: list[dict[str, str]], current: RestorePass) -> list[dict[str, str]]:
    """Drop the entries with which earlier standbys followed a revocation. They repeat it with a later time."""
    return [f for f in audited if f["fact"] == AuditFact.LOGINS_REVOKED or f.get(ON_STANDBY) == current.kafka_id]


async def _copy_markers(current: RestorePass, plan: RestorePlan) -> list[str]:
    """Create the ACLs that record revoked passwords, tokens and user names."""
    wanted = choose_revocation_acls(plan, with_logins=bool(current.cluster.status.logins))
    if not wanted:
        return []
    present = await all_acls(current.admin)
    if present is None:
        return [UNRECORDED_PASSWORDS]
    if missing := list_missing_markers(wanted, present):
        await current.admin.create_acls(missing)
        _wake_users(current, {acl.principal.partition(":")[2] for acl in missing})
    return []


async def _follow(current: RestorePass, user: str, successor: str) -> None:
    cluster = current.cluster
    async with current.context.clusters.logins_lock(cluster.key):
        if not _is_being_revoked(current, user):
            end = _end_logins if cluster.spec.external is None else _end_principals
            await end(current, user, successor)
    await current.context.audit.write(cluster, cluster, current.admin, [_make_entry(current, user, successor)])
    _wake_users(current, [user])


def _is_being_revoked(current: RestorePass, user: str) -> bool:
    """Whether the standby's User is in a revocation of its own, as when Git requests one in both clusters.

    If that revocation lost its record, it would start again, and revoke the new password too.
    """
    return any(
        (status.get("nextLogin") or {}).get("cause") == Cause.REVOCATION for status in _list_statuses(current, user)
    )


async def _end_logins(current: RestorePass, user: str, successor: str) -> None:
    """Revoke a user in a cluster that Sluice runs, as of now, so that no Secret can bring an ended login back."""
    admin = current.admin
    recorded = revocations_in(user, await admin.describe_acls(revocations_principal(user)))
    observed = ObservedUser(acls=frozenset(), scram={}, quotas={}, revocations=recorded)
    await record_revocation(admin, user, observed, successor, current.context.clock())
    logins = sorted({user, *logins_in(user, await admin.describe_acls(logins_principal(user)))})
    passwords = await admin.describe_passwords(logins)
    await end_logins(admin, user, {login: passwords.get(login, {}) for login in logins}, but=successor)


async def _end_principals(current: RestorePass, user: str, successor: str) -> None:
    """Revoke a user's logins in an external cluster, except for the new login ``successor``.

    A principal of that name may belong to somebody else there, so only logins that Sluice has created are ended. The
    operator's own user is never revoked.
    """
    admin = current.admin
    if any(is_login_of(user, own) for own in own_names(admin.settings)):
        return
    passwords = await admin.all_passwords()
    await set_placeholder(
        admin, successor, ObservedUser(acls=frozenset(), scram=passwords.get(successor, {}), quotas={})
    )
    for login, scram in sorted(passwords.items()):
        is_ours = has_own_mark(login, scram) and (login != user or _is_managed(current, user))
        if is_ours and login != successor and is_login_of(user, login):
            await end_principal(admin, login, await _observe_principal(admin, login, scram))


def _is_managed(current: RestorePass, user: str) -> bool:
    """Whether Sluice has given a User of this name its credentials in this Kafka cluster."""
    return any("secretName" in status or "nextLogin" in status for status in _list_statuses(current, user))


def _list_statuses(current: RestorePass, user: str) -> list[Mapping[str, Any]]:
    bodies = current.context.index.claiming(current.cluster.key, "User", [user])
    return [body["status"] for body in bodies if status_of(body).get("clusterId") == current.kafka_id]


async def _observe_principal(admin: KafkaAdmin, login: str, scram: Mapping[str, int]) -> ObservedUser:
    acls = frozenset(await all_acls(admin, login) or ())
    try:
        return ObservedUser(acls=acls, scram=scram, quotas=(await admin.describe_user_quotas([login])).get(login, {}))
    except KafkaRefusedError as error:
        return ObservedUser(acls=acls, scram=scram, quotas={}, quotas_unread=error.message)


def _wake_users(current: RestorePass, names: Collection[str]) -> None:
    for body in current.context.index.claiming(current.cluster.key, "User", names):
        current.context.enqueue(key_of(body))


def _make_entry(current: RestorePass, user: str, successor: str) -> AuditEntry:
    message = f"the logins of {principal(user)} were revoked on this standby, because they were revoked on the primary"
    detail = {"userName": user, "login": successor, ON_STANDBY: current.kafka_id, "message": message}
    return AuditEntry(fact=AuditFact.REVOCATION_FOLLOWED, detail=detail, distinct=f"{current.kafka_id} {successor}")
