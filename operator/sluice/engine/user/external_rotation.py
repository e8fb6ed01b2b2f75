"""A User's principals on an external cluster: gives them equal ACLs, creates the next one, and ends previous ones.

A new principal is made in this order: its name in the status, its ACLs and quotas, the end of the others if they are
revoked, its password, a confirmation by every broker, the Secret. Until the Secret has it, each reconciliation repeats
all that.
"""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Final

from sluice.api.keys import Cause, FormerMember
from sluice.api.objects import Cluster, User
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.acls_and_quotas import describe_client_quotas, end_principal, set_placeholder, wanted_acls
from sluice.engine.user.external_revocation_records import record_in_acl
from sluice.engine.user.login_audit import audit_logins
from sluice.engine.user.logins import CurrentLogin, RotatingCredentials, read_issued_login
from sluice.engine.user.secret import access_of
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NOT_ACCEPTED, KafkaError
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests.client_config import ClientAccess
from sluice.plan.kafka_types import AclBinding
from sluice.plan.read_only import describe_pending_changes, is_read_only, user_changes
from sluice.plan.text import name_items
from sluice.plan.user import external_rotation, rotation, user_provided_password
from sluice.plan.user.acl_and_quota_changes import (
    AclChanges,
    ObservedUser,
    acl_changes,
    principal,
    quota_changes,
    user_name,
    warn_of_unread_quotas,
)
from sluice.plan.user.external_rotation import ABSENT, PresentMembers, PrincipalVerdict, joinable_groups
from sluice.plan.user.ineffective_acls import find_acl_problems
from sluice.plan.user.rotation import FoundCredentials, IssuedLogin, LoginReplacement
from sluice.plan.user.scram import SCRAM, has_placeholder, is_set_by_sluice, warn_of_other_listener

_AGAIN: Final = timedelta(minutes=1)
"""Retry interval for problems that a person has to solve: a missing permission, or ``readOnly``."""


class UserPrincipals(RotatingCredentials):
    """For passwords on an external cluster, with ``spec.keys`` or after a revocation: each login is a principal."""

    _noun, _audit_retry = "principal", _AGAIN
    manages_subjects = False

    async def provide(self) -> None:
        """End expired principals, then keep or replace the principal in the Secret, with its ACLs and quotas.

        Raises:
            WaitingError: the cluster is read-only, or the new principal's ACLs aren't confirmed.
        """
        self.acls = wanted_acls(self.cluster, self.user, self.observed)
        found, valid = self._find_credentials()
        # `replacement` is the decision to create a new principal, or None. Each verdict is about one previous
        # principal, and specifies whether that principal ends now.
        found, replacement = await self._decide_replacement(found)
        issued = found.issued
        previous_names = valid - {issued.login} if issued else valid
        verdicts = [] if replacement and replacement.ends_others else await self._assess_previous(previous_names)

        has_password = bool(self.secret.data.get("password"))
        # A rotation can be postponed while the Secret's principal works, but it needs the previous principals to end
        # first.
        can_wait = external_rotation.may_defer(self.user, found, replacement, has_password=has_password)
        wait_reason = None
        if can_wait:
            wait_reason, verdicts = self._make_room_for_rotation(verdicts)
        if is_read_only(self.cluster):
            await self._insist_on_no_change(found, None if wait_reason else replacement, verdicts)
        verdicts, self._audit_error = await self._end_previous(verdicts)
        if can_wait and wait_reason is None and verdicts:
            wait_reason = "the previous principal has to be removed first"

        staying_names = [verdict.login.name for verdict in verdicts]
        if issued is not None and (replacement is None or wait_reason):
            await self._remove_left_over({issued.login, *valid})
            await self._keep_principal(issued, staying_names)
        else:
            assert replacement is not None  # noqa: S101 - a User without a login is given one
            await self._replace_principal(found, replacement, staying_names, compare=can_wait)
            verdicts = await self._assess_previous(self._present.previous)
        self._verdicts = verdicts
        self._rotation_wait = wait_reason

    def _find_credentials(self) -> tuple[FoundCredentials, set[str]]:
        """The User's credentials in its Secret and in Kafka, and the names of its valid principals."""
        issued = read_issued_login(self.work)
        ours = self.work.ours
        valid = external_rotation.valid_principals(self.user, self.observed, issued.login if issued else None)
        all_ended = external_rotation.may_be_revoked(self.user, self.observed, issued.login if issued else None)
        has_foreign_traces = bool(self.observed.traces) and not ours
        return FoundCredentials(
            issued=issued, listed=valid, ours=ours, adopting=has_foreign_traces, all_ended=all_ended
        ), valid

    def _make_room_for_rotation(self, verdicts: list[PrincipalVerdict]) -> tuple[str | None, list[PrincipalVerdict]]:
        """The reason why a rotation has to wait. Without one, the returned verdicts end all previous principals."""
        policy = rotation.key_policy(self.user, self.cluster)
        staying = [verdict.login for verdict in verdicts if not verdict.ends]
        waits = external_rotation.explain_rotation_wait(staying, policy, self._now)
        if waits is not None:
            return waits, verdicts
        return None, [
            replace(old, ends=old.ends or external_rotation.describe_displacement(policy)) for old in verdicts
        ]

    async def grant_acls(self) -> None:
        """Do nothing: `provide` grants the ACLs before it writes a principal to the Secret."""

    async def finish(self) -> None:
        """Write the audit log, and fill in the status and the warnings for ``Ready``."""
        user = self.user
        cluster = self.cluster
        work = self.work
        verdicts = self._verdicts
        wait_reason = self._rotation_wait
        issued = self._present.issued
        now = self.context.clock()
        audit_error = self._audit_error
        if issued.unaudited and audit_error is None and not is_read_only(cluster):
            audit_error = await audit_logins(self.context, cluster, self.admin, user, issued.unaudited, ())
            if audit_error is None:
                await self._mark_audited()

        rotate_at = rotation.rotation_time(user, cluster, issued.since, now)
        work.notes.append(f"the rotation is postponed: {wait_reason}" if wait_reason else "")
        work.notes += [verdict.note for verdict in verdicts]
        work.notes += [
            user_provided_password.warn_of_name(user, issued.login),
            external_rotation.describe_lookalikes(self.observed),
        ]
        work.check_times.append(None if wait_reason else rotate_at)
        work.check_times += [verdict.check_at for verdict in verdicts]
        names = [principal(name) for name in (issued.login, *self._present.previous)]
        # A postponed rotation keeps the old value of `status.rotate`, so that the request remains open.
        unanswered = {"rotate": user.status.rotate} if wait_reason else {}
        self._report_logins([old.login for old in verdicts], rotate_at, audit_error, principals=names, **unanswered)
        work.notes += [
            warn_of_unread_quotas(self.observed),
            warn_of_other_listener(user, cluster),
            rotation.describe_idle_requests(user, cluster),
            await self._warn_of_lockout(self.acls),
            *find_acl_problems(user, cluster),
        ]

    def _state(self, login: str) -> ObservedUser:
        return external_rotation.principals_of(self.user, self.observed).get(login, ABSENT)

    def _changes_of(self, login: str) -> tuple[AclChanges, Mapping[str, float | None]]:
        state = self._state(login)
        acls = acl_changes(external_rotation.acls_for(self.acls, login), set(state.acls or ()))
        return acls, quota_changes(self.user.spec, state.quotas)

    def _lacks_password(self, access: ClientAccess) -> bool:
        marked = is_set_by_sluice(access.user_name, self._state(access.user_name).scram)
        return not (marked and self.secret.kafka_has_password(access, self.cluster_id))

    async def _access_of(self, login: str, *, renewed: bool = False) -> ClientAccess:
        return (await access_of(self.context, self.cluster, self.user, self.secret, login, renewed=renewed))[0]

    async def _assess_previous(self, names: Collection[str]) -> list[PrincipalVerdict]:
        if not names:
            return []
        members = await members_of(self.admin, self.acls)
        policy = rotation.key_policy(self.user, self.cluster)
        return [
            external_rotation.assess_previous_principal(self.user, name, members, policy, self.context.clock())
            for name in sorted(names)
        ]

    async def _insist_on_no_change(
        self, found: FoundCredentials, replacement: LoginReplacement | None, verdicts: Sequence[PrincipalVerdict]
    ) -> None:
        """On a read-only cluster, raise a `WaitingError` that lists the pending changes, if there are any."""
        changes = [f"remove the principal {verdict.login.name}" for verdict in verdicts if verdict.ends]
        if replacement is not None or found.issued is None:
            if replacement is not None and replacement.cause is Cause.REVOCATION:
                changes.append("revoke all principals of this User")
            changes.append("create a principal with a new password (SCRAM-SHA-512) and this User's ACLs")
        else:
            login = found.issued.login
            changes += [f"finish removing {name}" for name in self._list_left_over({login, *found.listed})]
            staying = [verdict.login.name for verdict in verdicts if not verdict.ends]
            for name in [login, *staying]:
                changes += await self._list_pending_changes(name, is_current=name == login)
        if changes:
            raise WaitingError(Reason.READ_ONLY, describe_pending_changes(changes), _AGAIN.total_seconds())

    async def _list_pending_changes(self, login: str, *, is_current: bool) -> list[str]:
        """The changes that one principal needs. Only the current principal's passwords are corrected."""
        lacks_password = False
        unwanted: set[str] = set()
        if is_current:
            lacks_password = self._lacks_password(await self._access_of(login))
            unwanted = self._state(login).scram.keys() - {SCRAM}
        acls, quotas = self._changes_of(login)
        changes = user_changes(acls, quotas, self._state(login).quotas, password=lacks_password, unwanted=unwanted)
        return [f"{change} for {login}" for change in changes]

    async def _end_previous(self, verdicts: Sequence[PrincipalVerdict]) -> tuple[list[PrincipalVerdict], str | None]:
        """Audit and delete the principals that are due. Returns the others, and the audit log's error or None."""
        ending = [verdict for verdict in verdicts if verdict.ends]
        if not ending:
            return list(verdicts), None
        why = await audit_logins(self.context, self.cluster, self.admin, self.user, (), ending)
        if why is not None:
            return list(verdicts), why
        for verdict in ending:
            await end_principal(self.admin, verdict.login.name, self._state(verdict.login.name))
        return [verdict for verdict in verdicts if not verdict.ends], None

    def _list_left_over(self, but: Collection[str]) -> list[str]:
        everybody = external_rotation.principals_of(self.user, self.observed)
        return [name for name, state in everybody.items() if name not in but and external_rotation.has_leftovers(state)]

    async def _remove_left_over(self, but: Collection[str]) -> None:
        """Delete half-created principals, and ACLs that somebody gave to ended ones; spare those in ``but``."""
        for name in self._list_left_over(but):
            await end_principal(self.admin, name, self._state(name))

    async def _equalize_acls(self, logins: Sequence[str]) -> None:
        for login in logins:
            await self._change_acls_and_quotas(login, *self._changes_of(login))

    async def _keep_principal(self, issued: IssuedLogin, previous: Sequence[str]) -> None:
        """Keep the principal in the Secret. Correct its password, its ACLs, and those of the ``previous`` ones."""
        login = issued.login
        access = await self._access_of(issued.login)
        was_revoked = bool(issued.revoke or self.user.status.revoke or self.observed.revocations)
        await self._check_password(access, revoked=was_revoked)
        lacks_password = self._lacks_password(access)
        other_mechanisms = sorted(self._state(login).scram.keys() - {SCRAM})
        changes = map(self._changes_of, [login, *previous])
        if lacks_password or other_mechanisms or any(acls.create or acls.delete or quotas for acls, quotas in changes):
            await self._claim_login(issued)
        if lacks_password:
            await self._set_password(access, issued)
        await self.admin.delete_scram(login, other_mechanisms)
        await self._equalize_acls([login, *previous])
        await self._store_login(
            CurrentLogin(issued, access, None, previous, rotation.count_repairs(self.user, previous))
        )

    async def _replace_principal(
        self, found: FoundCredentials, replacement: LoginReplacement, previous: Sequence[str], *, compare: bool
    ) -> None:
        """Create a new principal with the User's ACLs and quotas, and put it into the Secret when all brokers have it.

        ``previous`` are the earlier principals that are still valid. They remain valid after a rotation, and are
        deleted for any other ``replacement``. With ``compare``, the Secret is changed only if the new principal is
        allowed everything that the old one is.
        """
        user = self.user
        login = await self._name_login(found, replacement)
        old_logins = set(previous)
        if found.issued and found.issued.login in found.listed:
            old_logins.add(found.issued.login)

        # An interrupted rotation may have begun with another name.
        abandoned = user.status.next_login.name if user.status.next_login else None
        if abandoned is not None and abandoned not in {login, *found.listed}:
            await end_principal(self.admin, abandoned, self._state(abandoned))
        repairs = await self._begin_login(replacement, login, old_logins)
        if replacement.cause is Cause.REVOCATION:
            await record_in_acl(self.context, self.admin, user, self.observed, login)

        staying = [] if replacement.ends_others else sorted(old_logins - {login})
        ending = self._list_left_over({login}) if replacement.ends_others else []
        source = _find_predecessor(user, found)
        try:
            if ending:
                await set_placeholder(self.admin, login, self._state(login))
            # ACLs first: with allow.everyone.if.no.acl.found, the User's topics would be open in between.
            await self._equalize_acls([*staying, login])
            quotas = await self._copy_quotas(source, login)
        except KafkaError:  # the old principals have to end even if the new one can't be set up
            await self._end_replaced(ending, replacement)
            raise
        await self._end_replaced(ending, replacement)

        access = await self._access_of(login, renewed=True)
        await self.admin.upsert_scram(login, access.password or "", SCRAM)
        await self._confirm_acls(login, staying, ending, quotas)
        if compare:
            await self._compare_permissions(await self._access_of(source), access)
        issued = rotation.build_issued_login(user, found.issued, replacement, login, self._now)
        await self._store_login(CurrentLogin(issued, access, None, staying, repairs))

    async def _compare_permissions(self, previous: ClientAccess, new: ClientAccess) -> None:
        if self._lacks_password(previous):
            return
        why = await explain_unequal_permissions(self.context, self.cluster, previous, new)
        if why is not None:
            raise WaitingError(
                Reason.RIGHTS_DIFFER,
                f"Sluice hasn't rotated the credentials in the Secret: {why}",
                _AGAIN.total_seconds(),
            )

    async def _end_replaced(self, names: Sequence[str], replacement: LoginReplacement) -> None:
        existing = self.work.scan.existing.acls
        denials_stay = replacement.cause is Cause.REVOCATION and external_rotation.allows_everybody(existing)
        for name in names:
            await end_principal(self.admin, name, self._state(name), denials_stay=denials_stay)

    async def _copy_quotas(self, source: str, login: str) -> dict[str, float]:
        """Copy quotas from ``source`` to ``login``, also those that a spec can't set. Returns the user-level quotas."""
        state = self._state(source).quotas
        wanted = external_rotation.merge_quotas(state, quota_changes(self.user.spec, state))
        if wanted:
            await self.admin.alter_user_quotas(login, wanted)
        await self.admin.alter_client_quotas(login, await describe_client_quotas(self.admin, source, self.observed))
        return wanted

    async def _confirm_acls(
        self, login: str, staying: Sequence[str], ended: Sequence[str], quotas: Mapping[str, float]
    ) -> None:
        """Wait until every running broker has the new principal ``login``, and raise `WaitingError` if one doesn't.

        The principal needs its password and ``quotas``. It and the ``staying`` principals need the User's ACLs, and the
        ``ended`` principals must have no password and no Allow ACL.
        """
        uses_acls = self.observed.acls is not None

        async def has_caught_up(node: int) -> bool:
            passwords = await self.admin.describe_passwords([login, *ended], node=node)
            if passwords.keys() != {login} or has_placeholder(passwords[login]):
                return False
            if uses_acls and not await self._has_acls(node, [login, *staying], ended):
                return False
            if not quotas:
                return True
            described = await self.admin.describe_user_quotas([login])
            return quotas.items() <= described.get(login, {}).items()

        if behind := await self.work.scan.brokers.wait_for_all(has_caught_up):
            brokers = name_items("broker", [str(broker) for broker in behind], "have")
            risk = ", and may still accept the previous principals" if ended else ""
            raise WaitingError(
                Reason.PROGRESSING,
                f"{brokers} not yet confirmed the password, ACLs and quotas of the new principal {login}{risk}. "
                "Sluice updates the Secret when all running brokers have confirmed them",
                retry_after=2.0,
            )

    async def _has_acls(self, node: int, valid: Sequence[str], ended: Sequence[str]) -> bool:
        """Whether a broker gives the User's ACLs to the ``valid`` principals, and allows the ``ended`` ones nothing."""
        for name in [*valid, *ended]:
            acls = await self.admin.describe_acls(principal(name), node=node)
            if name in ended:
                is_correct = not external_rotation.allowing_acls(replace(ABSENT, acls=frozenset(acls)))
            else:
                is_correct = acls == external_rotation.acls_for(self.acls, name)
            if not is_correct:
                return False
        return True


def _find_predecessor(user: User, found: FoundCredentials) -> str:
    """The principal whose quotas a new one takes over: the one in the Secret or in the status, if it is valid."""
    if found.issued and found.issued.login in found.listed:
        return found.issued.login
    if user.status.login and user.status.login.name in found.listed:
        return user.status.login.name
    return user_name(user)


async def members_of(admin: KafkaAdmin, acls: Collection[AclBinding]) -> PresentMembers:
    """Read the current members of the consumer groups that these ACLs allow a client to join."""
    if not any(acl.resource == "Group" for acl in acls):
        return PresentMembers()
    try:
        # Kafka lists only the groups that Sluice may describe: asking by name brings a missing permission to light.
        by_name = {acl.name for acl in acls if (acl.resource, acl.pattern) == ("Group", "Literal")} - {"*"}
        groups = await admin.describe_groups(joinable_groups(acls, {*await admin.list_groups(), *by_name}))
        members = await asyncio.gather(*(admin.group_members(group) for group in groups.values()))
    except KafkaError as error:
        return PresentMembers(error=error.message)
    return PresentMembers(
        {
            FormerMember(group=group, id=member.member_id, host=member.host.lstrip("/"))
            for group, of_group in zip(groups, members, strict=True)
            for member in of_group
        }
    )


async def explain_unequal_permissions(
    context: Context, cluster: Cluster, previous: ClientAccess, new: ClientAccess
) -> str | None:
    """Log in as both principals, and compare what Kafka lets them do: ACLs don't show super users or other authorizers.

    Returns the difference with its remedy. None if there is none, if Sluice's address isn't one for such passwords,
    or if Kafka refuses the previous password: a restored Secret may have one that was changed since.

    Raises:
        KafkaError: Kafka doesn't answer, or the new one can't log in.
    """
    external = cluster.spec.external
    if external is None or external.authentication is None or external.authentication.type.value != SCRAM:
        return None
    own = await context.clusters.settings_of(cluster)
    try:
        before = await _read_abilities(context, replace(own, username=previous.user_name, password=previous.password))
    except KafkaError as error:
        if error.code == NOT_ACCEPTED:
            return None
        raise
    after = await _read_abilities(context, replace(own, username=new.user_name, password=new.password))
    # Each result is a pair: whether the user may alter the cluster's configuration, and the topics that it sees.
    lost = ["alter the cluster's configuration"] if before[0] and not after[0] else []
    if topics := sorted(before[1] - after[1]):
        lost.append(f"describe {name_items('topic', topics)}")
    if not lost:
        return None
    return (
        f"{principal(previous.user_name)} may {' and '.join(lost)}, but the new principal {principal(new.user_name)} "
        "may not. These permissions come from super.users or another authorizer. Grant them to the new principal "
        "too, or add them to spec.acls"
    )


async def _read_abilities(context: Context, login: ConnectionSettings) -> tuple[bool, set[str]]:
    """Log in, and return whether the user may alter the cluster's configuration, and the topics that it sees."""
    async with context.clusters.open_client(login) as client:
        return (await client.describe_cluster()).may_alter_configs, set(await client.describe_topics())
