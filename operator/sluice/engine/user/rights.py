"""Rights of principals in Kafka: observing, granting and revoking them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Mapping, Sequence

from sluice.api.objects import Cluster, Key, User
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.changes import AclChanges, ObservedUser, acl_changes, by_permission, principal, user_name
from sluice.plan.user.login_names import login_acl, logins_in, logins_principal, revocation_acl

logger = logging.getLogger(__name__)


async def observe(admin: KafkaAdmin, users: Sequence[User], cluster: Cluster) -> dict[Key, ObservedUser]:
    """The state of each user in Kafka."""
    who = sorted({user_name(user) for user in users})
    acls, scram, quotas = await asyncio.gather(
        all_acls(admin, who[0] if len(who) == 1 else None),
        admin.describe_passwords(who),
        admin.describe_user_quotas(who),
    )
    if cluster.status.logins and acls is not None and len(who) == 1:
        acls = acls | await admin.describe_acls(logins_principal(who[0]))
    by_principal: dict[str, set[AclBinding]] = {}
    for acl in acls or ():
        by_principal.setdefault(acl.principal, set()).add(acl)
    logins = {name: logins_in(name, by_principal.get(logins_principal(name), ())) for name in who}
    if further := sorted({login for name in who for login in logins[name] if login != name}):
        scram = scram | await admin.describe_passwords(further)
    by_name = {
        name: ObservedUser(
            acls=None if acls is None else frozenset(by_principal.get(principal(name), ())),
            scram=scram.get(name, {}),
            quotas=quotas.get(name, {}),
            logins={login: scram.get(login, {}) for login in logins[name]},
            revoked=revocation_acl(name) in (acls or ()),
        )
        for name in who
    }
    return {user.key: by_name[user_name(user)] for user in users}


async def all_acls(admin: KafkaAdmin, user: str | None = None) -> set[AclBinding] | None:
    """ACLs of a user or of everybody; None if the cluster has no authorizer."""
    try:
        return await admin.describe_acls(None if user is None else principal(user))
    except KafkaRefusedError as error:
        if error.code == "SECURITY_DISABLED":
            return None
        raise


async def grant(admin: KafkaAdmin, rights: AclChanges) -> None:
    """Change ACLs without a gap: the new ones are complete before the first former one is deleted.

    Wherever this ends early, the next call goes on from what Kafka has by then.

    Raises:
        KafkaRefusedError: Kafka doesn't take one of the new ACLs; the former ones are still there.
    """
    try:
        for acls in by_permission(rights.create):
            await admin.create_acls(acls)
    except KafkaRefusedError as error:
        if not rights.delete:
            raise
        kept = "Until it does, the former ACLs that spec.acls no longer lists stay as well"
        raise KafkaRefusedError(error.reason, f"{error.message}. {kept}", code=error.code) from error
    for acls in by_permission(rights.delete):
        await admin.delete_acls(acls)


async def end_logins(
    admin: KafkaAdmin, name: str, passwords: Mapping[str, Collection[str]], *, but: str | None = None
) -> None:
    """End logins of a user, given with the mechanisms of their passwords. The ACLs go last: they tell what is left."""
    ending = sorted(passwords.keys() - {but})
    await asyncio.gather(*(admin.delete_scram(login, sorted(passwords[login])) for login in ending))
    await admin.delete_acls([login_acl(name, login) for login in ending])


async def take(admin: KafkaAdmin, name: str, observed: ObservedUser) -> None:
    """Take every right first, then the means to log in."""
    await grant(admin, acl_changes(set(), set(observed.acls or ())))
    await admin.delete_scram(name, sorted(observed.scram))
    if observed.logins:
        await end_logins(admin, name, observed.logins)
    if observed.quotas:
        await admin.alter_user_quotas(name, dict.fromkeys(observed.quotas))
    logger.info("user %s: rights, passwords and quotas removed", name)
