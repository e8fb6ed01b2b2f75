"""Credentials that aren't rotated: a password or certificate for the principal's own name, or none from Sluice."""

import logging
from datetime import datetime
from typing import Final

from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ClusterNotReadyError, UserError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, read_fresh
from sluice.engine.user.acls_and_quotas import find_old_certificate, record_old_certificate, wanted_acls
from sluice.engine.user.adoption import record_principal
from sluice.engine.user.secret import access_of, password_digest, record_applied
from sluice.engine.user.step_values import CredentialsStrategy
from sluice.manifests.client_config import ClientAccess
from sluice.plan.login_classes import check_image, explain_missing_keys
from sluice.plan.read_only import describe_pending_changes, is_read_only, user_changes
from sluice.plan.tenant.prefixes import explain_refused_external
from sluice.plan.times import format_time
from sluice.plan.user import acl_and_quota_changes, rotation
from sluice.plan.user.acl_and_quota_changes import user_name
from sluice.plan.user.adoption import warn_of_unread_passwords
from sluice.plan.user.ineffective_acls import find_acl_problems
from sluice.plan.user.login_names import is_login_of
from sluice.plan.user.scram import SCRAM, is_set_by_sluice, scram_mechanisms, warn_of_other_listener

logger = logging.getLogger(__name__)

READ_ONLY_SECONDS: Final = 60.0
"""Interval of the checks what a User would change in a read-only cluster."""


class FixedCredentials(CredentialsStrategy):
    """Credentials without rotation: for clusters without keys, and Users with ``authentication: External``."""

    _times: tuple[datetime, datetime] | None = None

    async def provide(self) -> None:
        """Write the credentials to the Secret, then set the password in Kafka, then record that in the Secret.

        This also computes the changes of ACLs and quotas, which `grant_acls` applies later. On a read-only cluster, any
        pending change raises a `WaitingError`.
        """
        context = self.context
        user = self.user
        secret = self.secret
        observed = self.observed
        name = user_name(user)
        has_external_credentials = acl_and_quota_changes.has_external_credentials(user.spec)
        self._check_no_login()
        await self._check_no_old_certificate()
        self.access = ClientAccess(user_name=name, bootstrap_servers="")
        if not has_external_credentials:
            self.access, self._times = await access_of(context, self.cluster, user, secret)

        self._acls = wanted_acls(self.cluster, user, observed)
        changes = acl_and_quota_changes.acl_changes(self._acls, set(observed.acls or ()))
        quotas = acl_and_quota_changes.quota_changes(user.spec, observed.quotas)
        self._acl_changes = changes
        self._quotas = quotas
        is_in_kafka = self._is_password_in_kafka(self.access)
        sets_password = bool(self.access.password) and not is_in_kafka
        unwanted_mechanisms = set() if has_external_credentials else observed.scram.keys() - scram_mechanisms(user.spec)
        if is_read_only(self.cluster):
            pending = user_changes(
                changes, quotas, observed.quotas, password=sets_password, unwanted=unwanted_mechanisms
            )
            if pending:
                raise WaitingError(Reason.READ_ONLY, describe_pending_changes(pending), READ_ONLY_SECONDS)

        await add_finalizer(context, user)
        if self._times is None and self.cluster.spec.external is None:  # the status may be about to lose a certificate
            await record_old_certificate(self.admin, user)
        changes_kafka = sets_password or unwanted_mechanisms or changes.create or changes.delete or quotas
        if changes_kafka:
            await read_fresh(context, user)
            await record_principal(self.work)

        # The Secret records the digest of the password that Kafka has, so a new digest is recorded only once it is set.
        digest = password_digest(self.access, self.cluster_id)
        if not has_external_credentials:
            applied_digest = digest if is_in_kafka else secret.applied
            await self._store_secret(secret, self.access, applied_digest)
        if sets_password:
            await self.admin.upsert_scram(name, self.access.password or "", SCRAM)
            await record_applied(context, user, secret, digest)
        await self.admin.delete_scram(name, sorted(unwanted_mechanisms))

    def _is_password_in_kafka(self, access: ClientAccess) -> bool:
        """Whether Sluice has set the Secret's password in Kafka, and nobody has changed it since."""
        scram = self.observed.scram
        if not (self.work.ours and SCRAM in scram and self.secret.kafka_has_password(access, self.cluster_id)):
            return False
        if is_set_by_sluice(user_name(self.user), scram):
            return True
        logger.warning(
            "%s: the password was changed in Kafka, so Sluice resets it to the password in the Secret", self.user.key
        )
        return False

    async def grant_acls(self) -> None:
        """Apply the changes of ACLs and quotas that `provide` has computed."""
        await self._change_acls_and_quotas(user_name(self.user), self._acl_changes, self._quotas)

    async def finish(self) -> None:
        """Fill in the status, and the warnings for the condition ``Ready``."""
        user = self.user
        cluster = self.cluster
        observed = self.observed
        why = explain_refused_external(cluster, user.namespace, user.spec)
        self.work.notes += [
            await self._warn_of_lockout(self._acls),
            *find_acl_problems(user, cluster),
            f"this User keeps working, but a new User with the same spec would be rejected: {why}" if why else "",
            warn_of_unread_passwords(user, observed, self.work.origin),
            acl_and_quota_changes.warn_of_unread_quotas(observed),
            warn_of_other_listener(user, cluster),
            rotation.describe_idle_requests(user, cluster),
            rotation.describe_leftover_logins(user, observed.logins, revoked=observed.revoked),
        ]
        renewal, expiry = self._times or (None, None)
        self.work.check_times.append(renewal)
        self._set_status(certificate_not_after=expiry)

    async def _check_no_old_certificate(self) -> None:
        """Raise a `UserError` if a new User's ACLs would also serve the certificate of an earlier User of its name."""
        name = user_name(self.user)
        cluster = self.cluster
        has_had_name = self.work.ours or name in (self.user.status.user_name, self.secret.origin.user_name)
        if has_had_name or cluster.spec.external is not None or self.observed.acls is None:
            return
        if expiry := await find_old_certificate(self.admin, name, self.context.clock()):
            other = ", or let Sluice issue the credentials"
            if not cluster.status.logins:
                other = f". Sluice could lock that certificate out, but {explain_missing_keys(cluster)}"
            raise UserError(
                Reason.CONFLICT,
                f"a deleted User had a certificate for the name {name}, which would get this User's ACLs until it "
                f"expires at {format_time(expiry)}. Choose another userName{other}",
            )

    def _check_no_login(self) -> None:
        """Raise `ClusterNotReadyError` if the Secret has a rotated login, but the cluster's status shows no logins.

        The status may merely be lost, and brokers would refuse credentials for the plain name. A new Kafka that
        gets keys is about to understand the login, so clients can keep it.
        """
        cluster = self.cluster
        name = user_name(self.user)
        login = self.secret.origin.user_name
        gets_keys = cluster.spec.keys is not None if cluster.spec.external else check_image(cluster) is not False
        stays = self.secret.origin.cluster_id == self.cluster_id or gets_keys
        if stays and login != name and is_login_of(name, login):
            why = f"this User uses the login {login}, but {explain_missing_keys(cluster)}"
            if cluster.spec.external is not None:
                why = (
                    f"this User uses the principal {login} from a rotation, which requires spec.keys. Set keys: "
                    f"{{}} in the MessagingCluster"
                )
            raise ClusterNotReadyError(cluster.namespace, cluster.name, why)
