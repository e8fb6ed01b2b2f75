"""Whether Kafka accepts the password in a User's Secret, found out by logging in with it.

Only a login tells whether an external Kafka accepts the password in a Secret, which may be from a backup. Sluice tries
each password that it hasn't set since its start, one at a time and in the background, so that no revocation waits for
thousands of logins.
"""

import asyncio
import dataclasses
import logging
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.reasons import Reason
from sluice.api.user import AuthenticationType
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.secret import UserSecret, password_digest, trusted_ca
from sluice.engine.user.step_values import UserWork
from sluice.kafka.errors import NOT_ACCEPTED, KafkaError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.errors import KubeError
from sluice.plan.cluster.listeners.listener_choice import find_listener_status, listener_for
from sluice.plan.user.external_rotation import ABSENT, principals_of
from sluice.plan.user.scram import SCRAM, is_set_by_sluice

logger = logging.getLogger(__name__)
_AGAIN_SECONDS: Final = 60.0


async def accepts_password(context: Context, cluster: Cluster, secret: UserSecret) -> bool:
    """Whether a login with the password in a Secret succeeds.

    Raises:
        KafkaUnreachableError: Kafka doesn't answer.
    """
    login = await _build_login(context, cluster, secret.data)
    if login is None:
        return False
    try:
        async with context.clusters.open_client(login) as client:
            await client.describe_cluster()
    except KafkaError as error:
        if isinstance(error, KafkaUnreachableError) and error.code != NOT_ACCEPTED:
            await _check_reachable(context, cluster)
        logger.info("%s can't log in with the password in Secret %s: %s", login.username, secret.name, error.message)
        return False
    return True


async def _check_reachable(context: Context, cluster: Cluster) -> None:
    """Log in as Sluice, to tell a wrong password from an outage: brokers often just hang up on a wrong password.

    Raises:
        KafkaUnreachableError: Sluice itself can't log in either.
    """
    async with context.clusters.open_client(await context.clusters.settings_of(cluster)) as own:
        await own.describe_cluster()


async def _build_login(context: Context, cluster: Cluster, data: Mapping[str, str]) -> ConnectionSettings | None:
    """Settings to log in with the password in a Secret; None if there is no password, or no listener for it."""
    if not data.get("password"):
        return None
    if cluster.spec.external is not None:
        where = await context.clusters.settings_of(cluster)
    else:
        entry = find_listener_status(cluster, listener_for(cluster, AuthenticationType.SCRAM_SHA_512))
        if entry is None:
            return None
        # Without TLS, SCRAM still doesn't reveal the password, and this login only asks for the brokers.
        ca_pem = await trusted_ca(context, cluster) if entry.uses_tls else None
        where = ConnectionSettings(
            bootstrap_servers=tuple(entry.bootstrap_servers.split(",")), tls=entry.uses_tls, ca_pem=ca_pem
        )
    return dataclasses.replace(
        where,
        cert_pem=None,
        key_pem=None,
        sasl_mechanism=SCRAM,
        username=data.get("username"),
        password=data["password"],
    )


@dataclass
class _Trial:
    """A test login with the password that has this digest. ``works`` is None until the result is known."""

    digest: str
    works: bool | None
    task: asyncio.Task[None] | None = None


class PasswordTrials:
    """Tests in the background whether an external Kafka accepts the passwords in Users' Secrets; caches the results."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._trials: dict[Key, _Trial] = {}
        self._turns: dict[Key, asyncio.Lock] = context.index.make_cluster_cache()

    def cancel(self, key: Key) -> None:
        """Cancel the User's trial and drop its result, when the User is gone or its password may change."""
        if (trial := self._trials.pop(key, None)) is not None and trial.task is not None:
            trial.task.cancel()

    async def check_password(self, work: UserWork) -> None:
        """Step: set ``work.password_refusal`` if Kafka is known to refuse the password, and start a trial if due.

        A trial is a test login in the background. It runs only on an external cluster to which Sluice itself logs in
        with SCRAM. A password that this reconciliation has just set needs no trial.
        """
        user = work.user
        secret = work.secret
        access = work.credentials.access
        cluster = work.scan.cluster
        cluster_id = work.scan.cluster_id
        operator_login = cluster.spec.external and cluster.spec.external.authentication
        if not access.password or not operator_login or operator_login.type.value != SCRAM:
            return

        digest = password_digest(access, cluster_id)
        # ``work.observed`` is from before this reconciliation's changes. A password that it lacks has just been set.
        passwords = principals_of(user, work.observed).get(access.user_name, ABSENT).scram
        was_in_kafka = secret.kafka_has_password(access, cluster_id) and is_set_by_sluice(access.user_name, passwords)
        trial = self._trials.get(user.key)
        if not was_in_kafka or trial is None or trial.digest != digest:
            self.cancel(user.key)
            trial = _Trial(digest, works=None if was_in_kafka else True)
            self._trials[user.key] = trial

        # Until a trial has ended, the User's status says whether the password is refused.
        was_refused = any(entry.reason == Reason.PASSWORD_REFUSED for entry in user.status.conditions)
        is_refused = was_refused if trial.works is None else not trial.works
        is_running = trial.task is not None and not trial.task.done()
        if not trial.works and not is_running:
            attempt = self._try_password(cluster, user.key, secret, trial, was_refused=is_refused)
            trial.task = asyncio.create_task(attempt, name=f"password of {user.key}")
        if not is_refused:
            return

        effect = "have Sluice set this password in Kafka again" if secret.own_password else "get a new password"
        work.password_refusal = (
            f"Kafka refuses the password in Secret {secret.name}. This can happen if the Secret was restored from a "
            "backup and the password was changed after that backup. Restore the Secret's latest version, or delete "
            f"the Secret to {effect}"
        )

    async def _try_password(
        self, cluster: Cluster, key: Key, secret: UserSecret, trial: _Trial, *, was_refused: bool
    ) -> None:
        """Log in once with the Secret's password. Unless that works, the User's next reconciliation tries again."""
        if trial.works is False:
            await asyncio.sleep(_AGAIN_SECONDS)
        try:
            async with self._turns.setdefault(cluster.key, asyncio.Lock()):
                trial.works = await accepts_password(self._context, cluster, secret)
        except (KafkaError, KubeError, UserError, WaitingError) as error:
            logger.info("%s: its password will be tested at the next reconciliation: %s", key, error)
        else:
            if was_refused or not trial.works:
                self._context.enqueue(key)
