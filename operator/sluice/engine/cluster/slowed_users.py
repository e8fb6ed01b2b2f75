"""Keeps an external MessagingCluster that is being deleted until its slowed Users have their own quotas again.

Its Kafka runs on, and quotas don't expire. The Users' reconciler adds the finalizer, and changes the quotas.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Cluster, Key, key_of
from sluice.engine.runtime.finalizers import finalizer_of, remove_finalizer
from sluice.engine.runtime.reconciler import Context
from sluice.plan.read_only import is_read_only

LOOK_SECONDS: Final = 2.0
_LONGEST: Final = timedelta(seconds=30)
"""Kafka may be gone for ever. Users that are still slowed afterwards say how to end that."""


class SlowedUsers:
    """The finalizer of external clusters."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._since: dict[str, datetime] = {}
        """Start of the wait by the cluster's UID. The deletion may be older, if no operator ran."""

    def delay(self, cluster: Cluster) -> bool:
        """Whether the deletion of a cluster has to wait; the Users that it waits for are reconciled."""
        now = self._context.clock()
        users = self._slowed(cluster) if _held(cluster) and not is_read_only(cluster) else []
        if not users or now - self._since.setdefault(cluster.uid, now) >= _LONGEST:
            self._since.pop(cluster.uid, None)
            return False
        for key in users:
            self._context.enqueue(key)
        return True

    async def release(self, cluster: Cluster) -> None:
        """Remove the finalizer if no User is slowed."""
        if _held(cluster) and not self._slowed(cluster):
            await remove_finalizer(self._context, cluster)

    def _slowed(self, cluster: Cluster) -> list[Key]:
        users = self._context.index.of_cluster(cluster.key, "User")
        return [key_of(body) for body in users if "slowed" in (body.get("status") or ())]


def _held(cluster: Cluster) -> bool:
    return cluster.spec.external is not None and finalizer_of(cluster.key.kind) in cluster.finalizers
