"""Delays an external cluster's deletion until the Users that Argo CD deletes with it have lost their access.

Argo CD deletes all objects of an Application at the same time, and the Kafka cluster keeps running. Without the
MessagingCluster, Sluice couldn't connect to it.
"""

import asyncio
from typing import Final, NamedTuple

from sluice.api.body import Body
from sluice.api.objects import Cluster, Key
from sluice.engine.runtime.bulk import cluster_key_of
from sluice.engine.runtime.finalizers import add_finalizer, keeps_cluster_for_users
from sluice.engine.runtime.index import IndexChange
from sluice.engine.runtime.reconciler import Context
from sluice.plan.read_only import is_read_only
from sluice.plan.renames import GRACE, is_tracked_by_argo_cd

_LONGEST_DELAY_SECONDS: Final = 120.0
"""Kafka may be gone for ever. Users that are left afterwards report the logins that remain."""


class _FewestUsers(NamedTuple):
    """The lowest number of Users that a deleted cluster has had, and the time at which it was reached."""

    users: int
    since: float


class TrackedUsers:
    """Gives an external cluster a finalizer while Argo CD tracks one of its Users, and delays its deletion."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._fewest: dict[Key, _FewestUsers] = context.index.make_cluster_cache()
        context.index.subscribe(self._note_user_change)

    def _note_user_change(self, key: Key, _: IndexChange, before: Body | None, after: Body | None) -> None:
        if key.kind != "User" or after is None or not is_tracked_by_argo_cd(after):
            return
        if before is not None and is_tracked_by_argo_cd(before):
            return
        cluster = self._context.index.get(cluster_key_of(after))
        if cluster is not None and "external" in cluster["spec"] and not keeps_cluster_for_users(cluster):
            self._context.enqueue(cluster_key_of(after))

    def need_finalizer(self, cluster: Cluster) -> bool:
        """Whether the cluster has Users whose access must be ended before it is deleted."""
        return bool(self._list_users(cluster))

    async def protect(self, cluster: Cluster) -> None:
        """Add the cluster's finalizer, if its Users need it."""
        if self.need_finalizer(cluster):
            await add_finalizer(self._context, cluster)

    def delays_deletion(self, cluster: Cluster) -> bool:
        """Whether a deleted cluster waits for Users that are being deleted, or whose deletion may still follow.

        The wait starts again whenever a User is gone, because deleting thousands takes longer than any fixed time.
        """
        users = self._list_users(cluster)
        if not users:
            return False
        now = asyncio.get_running_loop().time()
        fewest = self._fewest.get(cluster.key)
        if fewest is None or len(users) < fewest.users:
            fewest = _FewestUsers(len(users), now)
            self._fewest[cluster.key] = fewest
        waited = now - fewest.since
        if any("deletionTimestamp" in user["metadata"] for user in users):
            return waited < _LONGEST_DELAY_SECONDS
        return waited < GRACE.total_seconds()

    def _list_users(self, cluster: Cluster) -> list[Body]:
        if cluster.spec.external is None or is_read_only(cluster):
            return []
        return [user for user in self._context.index.of_cluster(cluster.key, "User") if is_tracked_by_argo_cd(user)]
