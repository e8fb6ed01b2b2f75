"""Logins and ACLs that workers have left in Kafka, because their owner was deleted while Kafka or Sluice was away.

That happens when a namespace goes with a Kafka that doesn't answer, and when an owner is deleted after Sluice was
uninstalled, or without its finalizer. Only in Sluice's own clusters: others may have another operator's workers.
"""

import logging
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Cluster, InvalidSpecError, Key, key_of, parse
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_sibling_clusters
from sluice.engine.workers.passwords import revoke_logins
from sluice.engine.workers.worker_set import WorkerKind
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.user.acl_and_quota_changes import principal
from sluice.plan.workers.logins import find_run_name, run_prefix

logger = logging.getLogger(__name__)

_EVERY: Final = timedelta(minutes=10)
"""Time between sweeps, and before the first one: by then the index has all owners."""


class OrphanedCredentials:
    """Periodically deletes the SCRAM users and ACLs that workers of one kind have left in Kafka without an owner."""

    def __init__(self, context: Context, kind: WorkerKind) -> None:
        self._kind = kind
        self._context = context
        self._next: dict[Key, datetime] = context.index.make_cluster_cache()

    async def sweep(self, cluster: Cluster, admin: KafkaAdmin) -> None:
        """Delete workers' logins and ACLs that have no owner, if a sweep is due. May raise `KafkaUnreachableError`."""
        now = self._context.clock()
        kind = self._kind
        if now < self._next.setdefault(cluster.key, now + _EVERY):
            return
        self._next[cluster.key] = now + _EVERY
        try:
            known = await admin.describe_scram_of(run_prefix(kind.noun))
            allowed = {acl.principal.removeprefix(principal("")) for acl in await admin.describe_acls()}
            runs = self._list_runs(cluster)
            users = sorted({*known, *allowed})
            left = [user for user in users if (run := find_run_name(kind.noun, user)) and run not in runs]
            await revoke_logins(admin, left, known)
        except (KafkaRefusedError, InvalidSpecError) as error:  # an owner that can't be read may have any run name
            message = "%s: can't remove the leftover credentials of deleted %ss, and will try again: %s"
            logger.warning(message, cluster.key, kind.noun, error)
            return
        if left:
            message = "%s: deleted the credentials and ACLs of %s, left by deleted %ss"
            logger.info(message, cluster.key, ", ".join(left), kind.noun)

    def _list_runs(self, cluster: Cluster) -> set[str]:
        """Run names of the owners in this Kafka, also of those that reach it through another MessagingCluster."""
        keys = [cluster.key, *map(key_of, find_sibling_clusters(self._context, cluster))]
        owners = [body for key in keys for body in self._context.index.of_cluster(key, self._kind.kind)]
        return {self._kind.run_name(parse(body)) for body in owners}
