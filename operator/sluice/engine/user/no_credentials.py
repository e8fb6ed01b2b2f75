"""A User with ``authentication: None``: it has ACLs and quotas, and nobody can log in as it.

Its only login is a placeholder without credentials. While a user has a login, brokers refuse all others, including
certificates for its plain name. In place of a Secret, the placeholder also shows that Sluice created the principal.
"""

from dataclasses import replace
from typing import Final

from sluice.api.keys import FormerLogin
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ClusterNotReadyError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, read_fresh
from sluice.engine.user.acls_and_quotas import allowed_acls, end_logins
from sluice.engine.user.adoption import record_principal
from sluice.engine.user.deletion import secrets_of
from sluice.engine.user.listener_marks import list_kept_listeners
from sluice.engine.user.login_audit import audit_logins
from sluice.engine.user.secret import delete_user_secret
from sluice.engine.user.step_values import CredentialsStrategy
from sluice.manifests.client_config import ClientAccess
from sluice.plan.login_classes import explain_missing_keys
from sluice.plan.text import name_items
from sluice.plan.user import rotation
from sluice.plan.user.acl_and_quota_changes import acl_changes, quota_changes, user_name
from sluice.plan.user.ineffective_acls import find_acl_problems
from sluice.plan.user.login_names import login_acl, placeholder_login, revocation_acl
from sluice.plan.user.old_login_removal import LoginVerdict
from sluice.plan.user.open_listeners import warn_of_no_listener

_WHY_ENDED: Final = "the User now has authentication: None"


class NoCredentials(CredentialsStrategy):
    """Ends the credentials that a User had before, and gives it no new ones."""

    async def provide(self) -> None:
        """Make the placeholder the User's only login, and then delete its Secret.

        Raises:
            WaitingError: the brokers don't support logins, or one hasn't confirmed the end of the old credentials.
        """
        user = self.user
        cluster = self.cluster
        name = user_name(self.user)
        if not cluster.status.logins:
            raise ClusterNotReadyError(cluster.namespace, cluster.name, self._explain_missing_logins())
        self.access = ClientAccess(user_name=name, bootstrap_servers="")
        await add_finalizer(self.context, user)
        placeholder = placeholder_login(name)
        secrets = [secret for secret in await secrets_of(self.context, user) if secret.body is not None]
        # A certificate for the plain name leaves no trace in Kafka.
        had_credentials = bool(secrets or user.status.secret_name or self._list_old_logins())
        if had_credentials or placeholder not in self.observed.logins:
            await read_fresh(self.context, user)
            await record_principal(self.work)
            await self.admin.create_acls([login_acl(name, placeholder)])
        if had_credentials:
            await self._end_credentials()
        for secret in secrets:
            await delete_user_secret(self.context, user, secret.name)

    async def grant_acls(self) -> None:
        """Apply the spec's ACLs and quotas to the principal."""
        user = self.user
        observed = self.observed
        changes = acl_changes(allowed_acls(self.cluster, user), set(observed.acls or ()))
        quotas = quota_changes(user.spec, observed.quotas)
        if changes.create or changes.delete or quotas:
            await read_fresh(self.context, user)
            await record_principal(self.work)
        await self._change_acls_and_quotas(user_name(user), changes, quotas)

    async def finish(self) -> None:
        """Fill in the status, and the warnings for the condition ``Ready``."""
        self._set_status()
        user = replace(self.user, status=self.work.status)
        cluster = self.cluster
        if not list_kept_listeners(self.context, cluster, user):
            self.work.notes.append(warn_of_no_listener(cluster, user))
        self.work.notes += [
            *find_acl_problems(user, cluster),
            rotation.describe_idle_requests(user, cluster),
        ]

    def _explain_missing_logins(self) -> str:
        why = explain_missing_keys(self.cluster)
        if self.user.status.secret_name is not None:
            return f"{why}. Until then, this User's previous credentials remain valid"
        return why

    def _list_old_logins(self) -> list[str]:
        """The User's logins in Kafka, apart from the placeholder."""
        name = user_name(self.user)
        logins = set(self.observed.logins) - {placeholder_login(name)}
        if self.observed.scram:
            logins.add(name)
        return sorted(logins)

    async def _end_credentials(self) -> None:
        name = user_name(self.user)
        observed = self.observed
        placeholder = placeholder_login(name)
        # This record outlasts the placeholder, so that old certificates for the plain name never become valid again.
        await self.admin.create_acls([revocation_acl(name)])
        await self._audit_ends()
        await end_logins(self.admin, name, {**observed.logins, name: observed.scram}, but=placeholder)
        behind = await self.work.scan.brokers.wait_for_login(name, placeholder, alone=True, password=False)
        if behind:
            brokers = name_items("broker", [str(broker) for broker in behind], "have")
            message = f"{brokers} not yet confirmed the end of this User's previous credentials, and may accept them"
            raise WaitingError(Reason.PROGRESSING, message, retry_after=1.0)

    async def _audit_ends(self) -> None:
        """Write the ends of the logins to the audit log. If that fails, they end anyway, and an Event reports it."""
        user = self.user
        now = self.context.clock()
        logins = set(self._list_old_logins())
        if user.status.login is not None:
            logins.add(user.status.login.name)
        ends = [LoginVerdict(FormerLogin(name=login, replaced_at=now), _WHY_ENDED, (), now) for login in sorted(logins)]
        if not ends:
            return
        error = await audit_logins(self.context, self.cluster, self.admin, user, [], ends)
        if error is not None:
            message = f"Sluice is ending {name_items('login', sorted(logins))} without an audit entry: {error}"
            self.context.events.publish(user, "Warning", Reason.LOGIN_ENDING, message)
