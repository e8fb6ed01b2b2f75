"""Delays an external cluster's deletion until the Users that are deleted with it have lost their access.

The Kafka cluster keeps running, and Sluice couldn't connect to it without the MessagingCluster. The Users that stay use
the same time to remove the quotas of backpressure.
"""

from sluice.api.body import Body
from sluice.api.objects import Cluster, Key
from sluice.engine.runtime.bulk import cluster_key_of
from sluice.engine.runtime.deletion_wait import DeletionWait
from sluice.engine.runtime.finalizers import add_finalizer, keeps_cluster_for_users, remove_finalizer
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context
from sluice.plan.read_only import is_read_only


class AwaitedUsers:
    """Gives an external cluster a finalizer while it has Users, and delays its deletion."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._wait = DeletionWait(context, "MessagingCluster")
        context.index.subscribe(self._note_user_change)

    def _note_user_change(self, key: Key, _: IndexChange, before: Body | None, after: Body | None) -> None:
        if key.kind != "User" or after is None or before is not None:
            return
        cluster = self._context.index.get(cluster_key_of(after))
        if cluster is not None and "external" in cluster["spec"] and not keeps_cluster_for_users(cluster):
            self._context.enqueue(cluster_key_of(after))

    async def update_finalizer(self, cluster: Cluster) -> None:
        """Add or remove an external cluster's finalizer, depending on whether it has Users to wait for."""
        if self._list_users(cluster):
            await add_finalizer(self._context, cluster)
        elif cluster.spec.external is not None:
            await remove_finalizer(self._context, cluster)

    def delays_deletion(self, cluster: Cluster) -> bool:
        """Whether a deleted cluster still waits for its Users."""
        return self._wait.continues(cluster.key, self._list_users(cluster))

    def _list_users(self, cluster: Cluster) -> list[Body]:
        if cluster.spec.external is None or is_read_only(cluster):
            return []
        return list(self._context.index.of_cluster(cluster.key, "User"))
