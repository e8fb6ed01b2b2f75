"""Checks whether new ACLs would lock clients out of an external cluster that allows access where no ACL exists."""

import asyncio
import logging
from collections.abc import Collection
from collections.abc import Set as AbstractSet
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Key
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, TOPIC_OR_GROUP_DENIED, KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_and_quota_changes import principal
from sluice.plan.user.acl_lockout import SETTING, ExistingAcls, list_resources, lockout_warning, name_without_acls

logger = logging.getLogger(__name__)

_LIFETIME: Final = timedelta(minutes=10)
"""Time for which an answer is cached. Kafka is always asked again before new ACLs are created."""
_DENIED: Final = (*TOPIC_OR_GROUP_DENIED, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED")


class OpenAccess:
    """Finds out whether external clusters have ``allow.everyone.if.no.acl.found=true``, and caches the answers."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._answers: dict[Key, tuple[datetime, bool]] = context.index.make_cluster_cache()
        self._asking = asyncio.Lock()

    async def find_lockouts(
        self, cluster: Key, admin: KafkaAdmin, login: ConnectionSettings, wanted: AbstractSet[AclBinding]
    ) -> set[AclBinding] | None:
        """The ``wanted`` ACLs that would lock other clients out; None if new ACLs lock nobody out in this cluster.

        Args:
            cluster: the MessagingCluster.
            admin: its client, which may see all ACLs.
            login: addresses and credentials of the user that ``wanted`` is for; it must not be a super user.
            wanted: all ACLs of that user.

        Raises:
            KafkaUnreachableError: the user can't log in, so that it isn't known.
        """
        user = login.username or ""
        # `known` is whether Kafka allows everybody on resources without ACLs, or None without a recent result.
        known = self._recall_answer(cluster)
        try:
            if known is False and wanted <= await admin.describe_acls(principal(user)):
                return None
            acls = await admin.describe_acls()
        except KafkaRefusedError as error:
            if error.code in NO_ACLS:
                return None
            raise
        if not (known or await self._ask(cluster, login, acls, wanted)):
            return None
        return ExistingAcls(acls).find_first_acls(wanted)

    async def warn_of_lockout(
        self,
        cluster: Key,
        user: str,
        login: ConnectionSettings | None,
        wanted: AbstractSet[AclBinding],
        existing: ExistingAcls,
    ) -> str:
        """A warning if a user's ``wanted`` ACLs lock other clients out, or may do so; otherwise empty.

        ``login`` as in `find_lockouts`; None if the user can't log in at the addresses that Sluice knows. ``existing``
        are the cluster's ACLs.
        """
        first_acls = existing.find_first_acls(wanted)
        if not first_acls:
            return ""
        # The first ACL on a resource locks others out only if Kafka allows everybody without ACLs. None means unknown.
        async with self._asking:  # one user's answer is good for all
            allows_everybody = self._recall_answer(cluster)
            if allows_everybody is None and login is not None:
                try:
                    allows_everybody = await self._ask(cluster, login, existing.acls | wanted, wanted)
                except KafkaUnreachableError as error:
                    logger.info(
                        "%s: can't find out whether ACLs of %s lock others out: %s", cluster, user, error.message
                    )
        return "" if allows_everybody is False else lockout_warning(first_acls, certain=bool(allows_everybody))

    def _recall_answer(self, cluster: Key) -> bool | None:
        cached = self._answers.get(cluster)
        return cached[1] if cached is not None and self._context.clock() - cached[0] < _LIFETIME else None

    async def _ask(
        self, cluster: Key, login: ConnectionSettings, acls: Collection[AclBinding], wanted: AbstractSet[AclBinding]
    ) -> bool:
        """Return whether the cluster allows everybody to use resources that have no ACLs, and remember the result.

        To find out, log in as the user and describe a resource that none of the ``acls`` covers.

        Raises:
            KafkaUnreachableError: the request was neither allowed nor denied, for example because the login failed.
        """
        topic = name_without_acls("Topic", acls)
        group = name_without_acls("Group", acls)
        wants_all_ids = any(acl.resource == "TransactionalId" and acl.name == "*" for acl in wanted)
        transactional_id = name_without_acls("TransactionalId", acls) if wants_all_ids else None
        if topic is None and group is None and transactional_id is None:
            return False  # all of these resources have ACLs, so that no further one locks anybody out
        error: KafkaError | None = None
        try:
            async with self._context.clusters.open_client(login) as user:
                if topic is not None:
                    error = (await user.each_topic([topic])).errors.get(topic)
                elif group is not None:
                    error = (await user.each_group([group])).errors.get(group)
                elif transactional_id is not None:
                    await user.require_all_transactions_visible(transactional_id)
        except KafkaError as problem:
            error = problem
        if error is None or error.code in _DENIED:
            self._answers[cluster] = self._context.clock(), error is None
            return error is None
        raise KafkaUnreachableError(
            f"no ACLs were created for {principal(login.username or '')}. If this Kafka cluster has {SETTING}=true, "
            f"the ACLs would lock all other clients out of {list_resources(wanted)}. To check that setting, Sluice "
            f"has to log in as this user, but the login failed ({error.message}). Make sure that users can log in "
            f"with {login.sasl_mechanism} at {', '.join(login.bootstrap_servers)}",
            code=error.code,
        ) from error
