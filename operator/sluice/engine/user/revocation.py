"""The first half of a revocation: the end of a User's logins and tokens, which needs neither its spec nor its Secret.

``status.nextLogin`` names the login that follows. `sluice.engine.user.logins` creates it when the User can be applied.
"""

import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.body import status_of
from sluice.api.keys import Cause, NextLogin
from sluice.api.objects import Cluster, User
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.user import acls_and_quotas
from sluice.engine.user.broker_propagation_check import LoginBrokers
from sluice.engine.user.external_revocation_records import record_in_acl
from sluice.engine.user.login_audit import audit_revocation
from sluice.engine.user.tokens import revoke_tokens
from sluice.engine.user.user_provided_password import record_revoked_passwords
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.text import name_items
from sluice.plan.user import external_rotation, login_names, rotation, user_provided_password
from sluice.plan.user.acl_and_quota_changes import ObservedUser, acl_changes, user_name
from sluice.plan.user.login_names import logins_in, logins_principal, revocations_in, revocations_principal

REVOKED: Final = "this User's previous credentials have been revoked"
_AGAIN_SECONDS: Final = 5.0


@dataclass(frozen=True, kw_only=True)
class UserRevocation:
    """A revocation whose credentials were deleted in Kafka, while the User waits for its next login.

    Attributes:
        successor: the login that the User gets next.
        ended: on an external cluster, the principals that this reconciliation has deleted.
    """

    context: Context
    cluster: Cluster
    admin: KafkaAdmin
    user: User
    successor: NextLogin
    ended: Sequence[str]

    @classmethod
    async def begin(
        cls, context: Context, cluster: Cluster, admin: KafkaAdmin, user: User, observed: ObservedUser, asked: str
    ) -> UserRevocation:
        """End all of a User's credentials for the request ``asked``, and name its next login. Safe to repeat.

        ``asked`` is the value of the revocation request. The next login, which is the ``successor``, only gets its name
        here, in ``status.nextLogin``. Its credentials are created when the User can be applied.
        """
        name = user_name(user)
        external = cluster.spec.external is not None
        login = rotation.find_successor(user, observed, asked, external=external)
        login = login or login_names.login_name(name, secrets.token_bytes(login_names.ID_BYTES))
        successor = rotation.build_next_login(user, login, Cause.REVOCATION)

        await read_fresh(context, user)
        if observed.subjects and user.status.tokens_revoke != asked:
            await revoke_tokens(context, admin, user, observed.subjects, asked)
        if external:
            await record_in_acl(context, admin, user, observed, login)
        else:
            await acls_and_quotas.record_revocation(admin, name, observed, login, context.clock())
        if successor != user.status.next_login:
            # Before the status is written: afterwards this request looks like the earlier one with that successor.
            if any(record.successor == login for record in user_provided_password.list_revoked(user)):
                await record_revoked_passwords(context, admin, user, observed, login, again=True)
            next_login = successor.model_dump(mode="json", by_alias=True)
            await conditions.write_fields(context, user, {"nextLogin": next_login})

        ended = []
        if external:
            ended = await _end_principals(admin, user, observed, login)
        elif observed.scram or observed.logins.keys() - {login}:
            await acls_and_quotas.end_logins(admin, name, {**observed.logins, name: observed.scram}, but=login)
        await record_revoked_passwords(context, admin, user, observed, login)
        return cls(context=context, cluster=cluster, admin=admin, user=user, successor=successor, ended=ended)

    async def report(self, result: Outcome | Exception) -> Outcome | Exception:
        """Confirm and audit the revocation of a User that is paused or can't be applied. Returns its new result.

        ``result`` is the result of the User's reconciliation so far. It is returned unchanged if the error is
        unexpected, or if a later reconciliation completes the revocation anyway.
        """
        context = self.context
        user = self.user
        if not isinstance(result, (Outcome, UserError, WaitingError, KafkaRefusedError)):
            return result
        is_progressing = isinstance(result, WaitingError) and result.reason is Reason.PROGRESSING
        if is_progressing or isinstance(result, ChangedError):
            return result  # its new login is on the way
        status = status_of(context.index.get(user.key) or {})
        if (status.get("nextLogin") or {}).get("name") != self.successor.name:
            return result  # the next reconciliation uses the newer status

        if not self.successor.others_ended:
            if behind := await LoginBrokers(self.admin).wait_for_all(self._has_ended):
                brokers = name_items("broker", [str(broker) for broker in behind], "have")
                message = f"{brokers} not yet confirmed the revocation, and may still accept the revoked credentials"
                return WaitingError(Reason.PROGRESSING, message, _AGAIN_SECONDS)
            await conditions.write_fields(context, user, {"nextLogin": {"othersEnded": True}})

        audit_error = await audit_revocation(context, self.cluster, self.admin, user, self.successor)
        retry_after = None if audit_error is None else _AGAIN_SECONDS
        if isinstance(result, Outcome):
            await conditions.write_paused(context, await read_fresh(context, user), stopped=REVOKED)
            return Outcome(retry_after)
        return _add_revocation(result, retry_after)

    async def _has_ended(self, node: int) -> bool:
        name = user_name(self.user)
        login = self.successor.name
        if self.cluster.spec.external is not None:
            return not self.ended or not await self.admin.describe_passwords(self.ended, node=node)
        recorded = revocations_in(name, await self.admin.describe_acls(revocations_principal(name), node=node))
        valid = logins_in(name, await self.admin.describe_acls(logins_principal(name), node=node))
        return any(record.successor == login for record in recorded) and set(valid) <= {login}


async def _end_principals(admin: KafkaAdmin, user: User, observed: ObservedUser, successor: str) -> list[str]:
    """On an external cluster, delete all of the User's principals except ``successor``, and return their names.

    First, ``successor`` gets the ACLs and quotas of the current login, but no usable password. Otherwise the User's
    topics would have no ACLs for a while, which opens them to everybody under ``allow.everyone.if.no.acl.found``.
    """
    principals = external_rotation.principals_of(user, observed)
    ending = {
        name: principal_state
        for name, principal_state in principals.items()
        if name != successor and external_rotation.has_leftovers(principal_state)
    }
    if not ending:
        return []
    keeps_denials = external_rotation.allows_everybody(await acls_and_quotas.all_acls(admin) or ())
    current_login = user.status.login.name if user.status.login else user_name(user)
    successor_state = principals.get(successor, external_rotation.ABSENT)
    try:
        await acls_and_quotas.set_placeholder(admin, successor, successor_state)
        if current_login in ending and not successor_state.has_password:
            await acls_and_quotas.apply_acl_changes(
                admin, acl_changes(external_rotation.acls_for(ending[current_login].acls or (), successor), set())
            )
            if ending[current_login].quotas:
                await admin.alter_user_quotas(successor, ending[current_login].quotas)
            await admin.alter_client_quotas(
                successor, await acls_and_quotas.describe_client_quotas(admin, current_login, observed)
            )
    except KafkaRefusedError:
        # The old credentials must be revoked even if Kafka rejects the copy.
        for name, principal_state in ending.items():
            await acls_and_quotas.end_principal(admin, name, principal_state, denials_stay=keeps_denials)
        raise
    for name, principal_state in ending.items():
        await acls_and_quotas.end_principal(admin, name, principal_state, denials_stay=keeps_denials)
    return list(ending)


def _add_revocation(error: UserError | WaitingError | KafkaRefusedError, retry_after: float | None) -> Exception:
    """An error of the same type, whose message also says that the revocation has succeeded."""
    message = f"{REVOKED}, but the User can't be applied: {error.message}"
    if isinstance(error, KafkaRefusedError):
        return KafkaRefusedError(error.reason, message, code=error.code)
    if isinstance(error, UserError):
        return UserError(error.reason, message, retry_after or error.retry_after)
    return WaitingError(error.reason, message, retry_after or error.retry_after)
