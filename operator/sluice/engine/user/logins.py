"""A User's logins on a cluster whose brokers understand them: creates new ones, and ends previous ones.

A new login is made in this order: its name in the status, its ACL, the end of the others if they are revoked, its
password, a confirmation by every broker, the Secret. Until the Secret has it, each reconciliation repeats all that.
"""

import secrets
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any

from pydantic import ValidationError

from sluice.api.keys import REVOKE_ANNOTATION, ROTATE_ANNOTATION, Cause, FormerLogin, Login
from sluice.api.reasons import Reason
from sluice.api.user import AuthenticationType
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, read_fresh
from sluice.engine.user.acls_and_quotas import (
    allowed_acls,
    end_logins,
    find_old_certificate,
    record_old_certificate,
    record_revocation,
)
from sluice.engine.user.adoption import record_principal
from sluice.engine.user.login_audit import audit_logins, audit_password
from sluice.engine.user.secret import (
    LOGIN_ANNOTATION,
    UserSecret,
    access_of,
    certificate_of,
    password_digest,
)
from sluice.engine.user.step_values import CredentialsStrategy, UserWork
from sluice.engine.user.user_provided_password import REREAD_SECONDS
from sluice.manifests.client_config import ClientAccess
from sluice.plan.cluster.keys.certificates import why_renew
from sluice.plan.text import name_items
from sluice.plan.times import describe_duration
from sluice.plan.user import old_login_removal, rotation, user_provided_password
from sluice.plan.user.acl_and_quota_changes import acl_changes, quota_changes, user_name
from sluice.plan.user.ineffective_acls import find_acl_problems
from sluice.plan.user.login_names import ID_BYTES, is_login_of, login_acl, login_name
from sluice.plan.user.old_login_removal import LoginVerdict, find_previous_login, login_expiry
from sluice.plan.user.previous_certificates import accepts_previous_certificates
from sluice.plan.user.rotation import FoundCredentials, IssuedLogin, LoginReplacement, read_key_request
from sluice.plan.user.scram import SCRAM, is_set_by_sluice
from sluice.plan.user.unused_period import choose_stored_period


@dataclass(frozen=True)
class CurrentLogin:
    """The login that a User's Secret has.

    Attributes:
        issued: its record in the Secret's annotation.
        access: the Secret's credentials and connection settings.
        times: renewal and expiry time of its certificate; None without one.
        previous: the other logins that are valid.
        repairs: rotations in a row for a Secret that somebody else had changed.
    """

    issued: IssuedLogin
    access: ClientAccess
    times: tuple[datetime, datetime] | None
    previous: Sequence[str]
    repairs: int


def read_issued_login(work: UserWork) -> IssuedLogin | None:
    """The login in the User's Secret; None if it isn't one of this User's, since others may write the Secret."""
    login = work.secret.data.get("username")
    body = work.secret.body
    if body is None or login is None or not is_login_of(user_name(work.user), login):
        return None
    if login in work.observed.lookalikes:
        return None
    try:
        issued = IssuedLogin.model_validate_json(work.secret.annotation(LOGIN_ANNOTATION) or "")
    except ValidationError:
        issued = None
    if issued is not None and issued.login == login and issued.since.tzinfo is not None:
        return issued
    return IssuedLogin(login=login, since=work.secret.since or work.context.clock().replace(microsecond=0))


class RotatingCredentials(CredentialsStrategy):
    """Base class of credentials with rotation: chooses the next login, and records it in status and Secret."""

    _present: CurrentLogin
    _noun: str
    """The word for a login in messages."""
    _audit_retry: timedelta
    """Time until the next attempt to write to the audit log."""

    @property
    def _now(self) -> datetime:
        return self.context.clock().replace(microsecond=0)

    async def _decide_replacement(self, found: FoundCredentials) -> tuple[FoundCredentials, LoginReplacement | None]:
        """Decide whether a new login is due. Returns the (possibly repaired) credentials, and the replacement or None.

        A User with ``spec.passwordSecretRef`` brings its own password, which a new login would reuse. So it can't be
        rotated while that password may be a revoked one.

        Raises:
            UserError: the User brings the password of a login that has ended.
        """
        user = self.user
        secret = self.secret
        observed = self.observed
        replacement = rotation.forced_replacement(user, found)
        if replacement is None and found.issued:
            replacement = await self._find_due_rotation(found.issued)
        if secret.own_password is None:
            return found, replacement

        # The User brings its own password.
        rotates = replacement and not replacement.ends_others
        may_be_revoked = user_provided_password.has_login_ended(found)
        if found.issued and (successor := self._find_followed_successor(found)):
            # The password may already be the new one. Only the primary's fingerprints can show that.
            may_be_revoked = successor not in secret.own_password.revocations
        if rotates and may_be_revoked and not secret.is_outdated:
            raise UserError(Reason.PASSWORD_REVOKED, user_provided_password.describe_revoked(user), REREAD_SECONDS)

        passwords = {name: state.scram for name, state in observed.principals.items()}
        passwords |= {**observed.logins, user_name(user): observed.scram}
        with_password = [name for name in passwords if passwords[name]]
        return user_provided_password.keep_login(user, found, replacement, with_password, self._now)

    def _find_followed_successor(self, found: FoundCredentials) -> str | None:
        return user_provided_password.find_followed_successor(self.user, self.cluster, found, self.observed)

    async def _name_login(self, found: FoundCredentials, replacement: LoginReplacement) -> str:
        """Choose the name of the User's next login.

        By default, this is the name from an interrupted attempt, or a new random one. A first login gets the plain user
        name if clients may already have credentials for that name: an own password, or an earlier certificate. With an
        own password, a standby uses the name that the primary chose in a revocation.

        Raises:
            WaitingError: the User brings a password, and the revocation has yet to record which ones it ends.
        """
        user = self.user
        plain_name = user_name(self.user)
        own_password = self.secret.own_password
        login = rotation.find_interrupted_login(user, found, replacement) or login_name(
            plain_name, secrets.token_bytes(ID_BYTES)
        )
        if own_password is None:
            wants_name = replacement.cause is Cause.FIRST and accepts_previous_certificates(user, self.cluster)
            return plain_name if wants_name and await self._is_name_free(found, was_revoked=False) else login
        if replacement.cause is not Cause.REVOCATION and self.cluster.spec.external is None:
            login = self._find_followed_successor(found) or login  # the name that clients use on the primary
        if replacement.cause is Cause.FIRST:
            return plain_name if await self._is_name_free(found, was_revoked=bool(own_password.revocations)) else login
        if replacement.cause is Cause.REVOCATION and login not in own_password.revocations:
            await self._begin_login(replacement, login, ())  # so the next reconciliation revokes first
            raise WaitingError(Reason.PROGRESSING, "Sluice is revoking this User's password", retry_after=1.0)
        return login

    async def _is_name_free(self, found: FoundCredentials, *, was_revoked: bool) -> bool:
        """Whether the plain name can be the first login, without making an earlier User's credentials work again."""
        if self.cluster.status.logins and await find_old_certificate(self.admin, user_name(self.user), self._now):
            return False
        return user_provided_password.may_have_own_name(self.user, found, self.observed, was_revoked=was_revoked)

    async def _set_password(self, access: ClientAccess, issued: IssuedLogin) -> None:
        """Set an existing login's password in Kafka. A new one goes to the Secret first, for revocations."""
        if self.secret.is_outdated:
            if self.secret.body is not None:
                await audit_password(self.context, self.cluster, self.admin, self.user, self.secret, issued.login)
            record = issued.model_dump_json(exclude_defaults=True)
            await self._store_secret(self.secret, access, None, record)
        await self.admin.upsert_scram(issued.login, access.password or "", SCRAM)

    async def _find_due_rotation(self, issued: IssuedLogin) -> LoginReplacement | None:
        """The rotation needed because the Secret's credentials are too old, missing or of the wrong kind; or None."""
        user = self.user
        now = self.context.clock()
        if user.spec.authentication is AuthenticationType.TLS:
            certificate = await certificate_of(self.context, self.cluster, self.secret)
            if flaw := why_renew(certificate, issued.login, (), now):
                why = f"a new certificate was needed, because {flaw}"
                if certificate is None or certificate.common_name != issued.login:
                    return rotation.plan_repair(user, why)
                keeps_name = issued.login == user_name(user) and accepts_previous_certificates(user, self.cluster)
                if not keeps_name:  # otherwise `access_of` renews the certificate for the same login
                    return LoginReplacement(Cause.ROTATION, why, renews=certificate.not_after)
        elif user.spec.authentication.by_token:
            if self.secret.data.keys() & {"password", "user.crt"}:
                return rotation.plan_repair(user, "the User now logs in with tokens")
        elif not self.secret.data.get("password"):
            return rotation.plan_repair(user, "the Secret had no password")
        due = rotation.rotation_time(user, self.cluster, issued.since, now)
        if due is not None and now >= due:
            return LoginReplacement(Cause.ROTATION, f"its credentials were {describe_duration(now - issued.since)} old")
        return None

    async def _check_password(self, access: ClientAccess, *, revoked: bool) -> None:
        """Audit a foreign password in the Secret. After a revocation, refuse it: it may be the leaked one."""
        if not access.password or self.secret.own_password or self.secret.password_is_applied:
            return
        if revoked:
            raise UserError(Reason.CONFLICT, rotation.describe_foreign_password(self.user, self.secret.name))
        if self.secret.applied is not None:  # without it, Sluice was interrupted before it had set its own
            await audit_password(self.context, self.cluster, self.admin, self.user, self.secret, access.user_name)

    async def _begin_login(self, replacement: LoginReplacement, login: str, valid: Collection[str]) -> int:
        """Write ``status.nextLogin``. Returns the number of consecutive repairs of the Secret, including this one.

        A repair is a rotation that is needed because somebody else has changed the Secret. ``valid`` are the User's
        existing logins. A retry of the same ``login`` doesn't count as another repair.

        Raises:
            UserError: somebody keeps changing the Secret.
        """
        user = self.user
        begun = rotation.build_next_login(self.user, login, replacement.cause)
        repairs = (user.status.secret_repairs or 0) if replacement.repair else 0
        if replacement.repair and begun != user.status.next_login:
            repairs = rotation.count_repairs(user, valid) + 1
        if repairs > rotation.MOST_REPAIRS:
            message = rotation.describe_endless_repairs(user, self.cluster, self.secret.name, replacement.why)
            raise UserError(Reason.CONFLICT, message)
        fields = {"nextLogin": begun.model_dump(mode="json", by_alias=True), "secretRepairs": repairs or None}
        await self._write_claim(fields)
        return repairs

    async def _claim_login(self, issued: IssuedLogin) -> None:
        """Record in the status that the Secret's login stays, and that no request to revoke is open."""
        revoke = read_key_request(self.user, REVOKE_ANNOTATION) or issued.revoke
        await self._write_claim({"nextLogin": None, "revoke": revoke})

    async def _write_claim(self, fields: Mapping[str, Any]) -> None:
        """Add the finalizer and record the principal in the status, with ``fields``, before Kafka is changed."""
        await add_finalizer(self.context, self.user)
        await read_fresh(self.context, self.user)
        origin = self.work.origin
        claim = {"userName": user_name(self.user), "clusterId": self.cluster_id, "origin": origin and origin.value}
        await write_fields(self.context, self.user, {**claim, **fields})

    async def _store_login(self, present: CurrentLogin, *, again: bool = False) -> None:
        """Write credentials and `IssuedLogin` to the Secret at once. ``again``: this pass has written it before."""
        await add_finalizer(self.context, self.user)
        secret = UserSecret(self.secret.name, None) if again else self.secret
        applied = password_digest(present.access, self.cluster_id) if present.access.password else None
        record = present.issued.model_dump_json(exclude_defaults=True)
        await self._store_secret(secret, present.access, applied, record)
        self._present = present
        self.access = present.access

    async def _mark_audited(self) -> None:
        issued = self._present.issued.model_copy(update={"unaudited": []})
        await self._store_login(replace(self._present, issued=issued), again=True)

    def _report_logins(
        self, previous: list[FormerLogin], rotate_at: datetime | None, audit_error: str | None, **fields: Any
    ) -> None:
        """Fill in the status fields about logins. ``audit_error``: why the audit log can't be written."""
        user = self.user
        issued = self._present.issued
        fields.setdefault("rotate", read_key_request(user, ROTATE_ANNOTATION) or issued.rotate)
        self._set_status(
            login=Login(name=issued.login, since=issued.since, rotate_at=rotate_at),
            former_logins=previous,
            revoke=read_key_request(user, REVOKE_ANNOTATION) or issued.revoke,
            secret_repairs=self._present.repairs or None,
            **fields,
        )
        if audit_error is not None:
            waits = f"until it succeeds, each previous {self._noun} remains valid"
            self.work.notes.append(f"Sluice can't write to the audit log, and will retry; {waits}: {audit_error}")
            self.work.check_times.append(self.context.clock() + self._audit_retry)


class UserLogins(RotatingCredentials):
    """Rotating credentials in a cluster that Sluice runs: brokers map all logins of a User to its one principal."""

    _noun, _audit_retry = "login", timedelta(seconds=5)

    async def provide(self) -> None:
        """Keep the login in the Secret, or create a new one if a rotation or revocation is due.

        Raises:
            WaitingError: a broker hasn't confirmed the new login, so the Secret doesn't have it yet.
            UserError: somebody else writes the Secret.
        """
        user = self.user
        name = user_name(self.user)
        ours = self.work.ours
        adopting = bool(self.observed.traces) and not ours
        last = max(self.observed.revocations, default=None)
        found = FoundCredentials(
            issued=read_issued_login(self.work),
            listed=self.observed.logins.keys(),
            ours=ours,
            adopting=adopting,
            revoked=self.observed.revoked,
            last_revocation=last,
        )
        found, replacement = await self._decide_replacement(found)
        if replacement is None and found.issued is not None:
            await self._keep_login(found, found.issued)
            return
        assert replacement is not None  # noqa: S101 - a User without a login is given one
        login = await self._name_login(found, replacement)
        repairs = await self._begin_login(replacement, login, found.listed)
        previous = await self._make_valid(found, replacement, login)
        if replacement.cause is Cause.REVOCATION:
            await record_revocation(self.admin, name, self.observed, login, self._now)
        if replacement.ends_others:
            await end_logins(self.admin, name, {**self.observed.logins, name: self.observed.scram}, but=login)
            previous = []
        access, times = await access_of(self.context, self.cluster, user, self.secret, login, renewed=True)
        if access.password:
            await self.admin.upsert_scram(login, access.password, SCRAM)
        await self._confirm_login(login, replacement, password=bool(access.password))
        issued = rotation.build_issued_login(user, found.issued, replacement, login, self._now)
        await self._store_login(CurrentLogin(issued, access, times, previous, repairs))

    async def grant_acls(self) -> None:
        """Apply the spec's ACLs and quotas to the principal, which all logins share."""
        user = self.user
        observed = self.observed
        changes = acl_changes(allowed_acls(self.cluster, user), set(observed.acls or ()))
        quotas = quota_changes(user.spec, observed.quotas)
        if changes.create or changes.delete or quotas:
            await read_fresh(self.context, user)
            await record_principal(self.work, self._present.issued.revoke)
        await self._change_acls_and_quotas(user_name(user), changes, quotas)

    async def finish(self) -> None:
        """Write the audit log, end previous logins whose time is over, and fill in the status and the warnings."""
        user = self.user
        present = self._present
        issued = present.issued
        now = self.context.clock()
        verdicts = await self._assess_previous_logins(now)

        # A login ends only after its audit entry has been written.
        ending = [verdict for verdict in verdicts if verdict.ends]
        audit_error = None
        if issued.unaudited or ending:
            audit_error = await audit_logins(self.context, self.cluster, self.admin, user, issued.unaudited, ending)
        if audit_error is None and ending:
            await self._end_previous_logins([verdict.login.name for verdict in ending])
            verdicts = [verdict for verdict in verdicts if not verdict.ends]
        if audit_error is None and issued.unaudited:
            await self._mark_audited()

        # The next login is due at the scheduled rotation, or earlier if a certificate has to be renewed.
        renew_at, expires_at = present.times or (None, None)
        scheduled_at = rotation.rotation_time(user, self.cluster, issued.since, now)
        rotate_at = min(filter(None, [scheduled_at, renew_at]), default=None)

        self.work.notes.append(user_provided_password.warn_of_name(user, issued.login))
        self.work.notes += [verdict.note for verdict in verdicts]
        self.work.check_times += [rotate_at, *(verdict.check_at for verdict in verdicts)]
        remaining_logins = [verdict.login for verdict in verdicts]
        self._report_logins(remaining_logins, rotate_at, audit_error, certificate_not_after=expires_at)
        self.work.notes += [rotation.describe_idle_requests(user, self.cluster), *find_acl_problems(user, self.cluster)]

    async def _assess_previous_logins(self, now: datetime) -> list[LoginVerdict]:
        """Decide for each previous login whether it ends now, from the brokers' reports on its use."""
        user = self.user
        previous = self._present.previous
        policy = rotation.key_policy(user, self.cluster)
        reports = await self.work.scan.brokers.read_reports(user_name(user)) if previous else {}
        memory = self.work.scan.unused_periods
        renewed = self._present.issued.renewed
        verdicts = []
        periods = {}
        for name in previous:
            before = find_previous_login(user, name)
            stored = before.unused if before else None
            if before is not None:
                before = before.model_copy(update={"unused": memory.recall(user.key, name, stored)})
            expiry = renewed.get(name) or login_expiry(user, name)
            verdict = old_login_removal.assess_previous_login(
                name, before, reports, policy, now, expiry, is_renewed=name in renewed
            )
            periods[name] = verdict.login.unused
            login = verdict.login.model_copy(update={"unused": choose_stored_period(stored, periods[name])})
            verdicts.append(replace(verdict, login=login))
        memory.remember(user.key, periods)
        return verdicts

    async def _end_previous_logins(self, logins: Sequence[str]) -> None:
        name = user_name(self.user)
        passwords = {**self.observed.logins, name: self.observed.scram}
        if name in logins:
            await record_old_certificate(self.admin, self.user)
        await end_logins(self.admin, name, {login: passwords.get(login, {}) for login in logins})

    async def _keep_login(self, found: FoundCredentials, issued: IssuedLogin) -> None:
        """Keep the login in the Secret, and correct its password and ACL in Kafka."""
        login = issued.login
        name = user_name(self.user)
        access, times = await access_of(self.context, self.cluster, self.user, self.secret, login)
        await self._check_password(access, revoked=bool(found.revoked or issued.revoke or self.user.status.revoke))

        passwords = self.observed.scram if login == name else self.observed.logins.get(login, {})
        is_in_kafka = is_set_by_sluice(login, passwords) and self.secret.kafka_has_password(access, self.cluster_id)
        needs_password = bool(access.password) and not is_in_kafka
        unwanted_mechanisms = set(passwords)
        if access.password:
            unwanted_mechanisms.discard(SCRAM)
        # Kafka may still have a password for the principal's own name, although that login has ended.
        stray_mechanisms = self.observed.scram if login != name and name not in found.listed else {}

        if (
            needs_password
            or unwanted_mechanisms
            or stray_mechanisms
            or rotation.logins_needing_acl(self.user, found, None, login)
        ):
            await self._claim_login(issued)
        previous = await self._make_valid(found, None, login)
        if needs_password:
            await self._set_password(access, issued)
        await self.admin.delete_scram(login, sorted(unwanted_mechanisms))
        await self.admin.delete_scram(name, sorted(stray_mechanisms))
        repairs = rotation.count_repairs(self.user, previous)
        await self._store_login(CurrentLogin(issued, access, times, previous, repairs))

    async def _make_valid(self, found: FoundCredentials, replacement: LoginReplacement | None, login: str) -> list[str]:
        """Create the ACL by which brokers accept a login. Returns the User's other valid logins."""
        missing = rotation.logins_needing_acl(self.user, found, replacement, login)
        for name in missing:  # one at a time: Kafka promises no order within a request
            await self.admin.create_acls([login_acl(user_name(self.user), name)])
        return sorted({*found.listed, *missing} - {login})

    async def _confirm_login(self, login: str, replacement: LoginReplacement, *, password: bool) -> None:
        alone = replacement.ends_others
        if behind := await self.work.scan.brokers.wait_for_login(
            user_name(self.user), login, alone=alone, password=password
        ):
            brokers = name_items("broker", [str(broker) for broker in behind], "have")
            risk = ", and may still accept the revoked credentials" if replacement.cause is Cause.REVOCATION else ""
            raise WaitingError(
                Reason.PROGRESSING,
                f"{brokers} not yet confirmed the new login {login}{risk}. Sluice updates the Secret when all running "
                "brokers have confirmed the login",
                retry_after=1.0,
            )
