"""The admission policy by which the API server refuses to delete clusters and namespaces that are held or protected.

Deletions are refused while no operator runs, and no request waits for the operator.
"""

import asyncio
from typing import Final

from sluice.api.body import MutableBody
from sluice.api.objects import Key, key_of
from sluice.engine.runtime.bulk import cluster_key_of, get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.kube.namespaces import find_namespace_problem
from sluice.manifests import labels
from sluice.manifests.hold_policy import API_VERSION, KIND, hold_policy
from sluice.plan.hold.deletion_guard import find_hold_protected, find_protected, find_retaining
from sluice.plan.hold.release import find_hold_end
from sluice.plan.read_only import says_read_only

_SUFFIX: Final = "-held"
_OF_NODES: Final = {labels.MANAGED_BY: "sluice", labels.CLUSTER: "*"}


class DeletionPolicyGuard:
    """Maintains the admission policy that forbids deleting held or protected clusters and namespaces."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._writing = asyncio.Lock()
        self._retaining: dict[Key, str] | None = None

    async def sync(self, *, reads_claims: bool = False) -> KubeError | None:
        """Write the admission policy if it differs, or delete it if nothing is held or protected.

        Every cluster's holds call this twice a minute, so claims are listed again only with ``reads_claims``.
        Returns Kubernetes' error instead of raising it, because Kafka can keep records without this policy.
        """
        try:
            await self._write_policy(reads_claims=reads_claims)
        except KubeError as error:
            return error
        return None

    async def _write_policy(self, *, reads_claims: bool) -> None:
        settings = self._context.settings
        kube = self._context.kube
        name = f"{settings.webhook_configuration or settings.lease}{_SUFFIX}"  # as the chart's binding names it
        async with self._writing:  # holds of another cluster may have changed since they were read
            # Clusters are read first: one with deletionPolicy: Delete may vanish after its claims were listed.
            clusters = self._context.index.list("MessagingCluster")
            if reads_claims or self._retaining is None:
                self._retaining = find_retaining(await self._list_claims(), clusters)
            holds = (body for body in self._context.index.list("RetentionHold") if not self._is_stuck(body))
            if messages := self._retaining | find_protected(clusters) | find_hold_protected(holds):
                await kube.ensure(hold_policy(name, messages))
            elif await kube.get(API_VERSION, KIND, None, name) is not None:
                await kube.delete(API_VERSION, KIND, None, name)

    async def _list_claims(self) -> list[MutableBody]:
        """The claims of Kafka nodes in all watched namespaces, including those whose MessagingCluster is gone."""
        kube = self._context.kube
        claims: list[MutableBody] = []
        for namespace in self._context.settings.watch_namespaces or (None,):
            try:
                claims += await kube.list("v1", "PersistentVolumeClaim", namespace, _OF_NODES)
            except ForbiddenError:
                # A watched namespace is deleted together with the operator's Role in it.
                if namespace is None or await find_namespace_problem(kube, namespace) is None:
                    raise
        return claims

    def _is_stuck(self, body: MutableBody) -> bool:
        """Whether a hold is over, and still has its topics only because its cluster is read-only or gone."""
        cluster = self._context.index.get(cluster_key_of(body))
        if cluster is not None and not says_read_only(cluster):
            return False
        hold = get_readable(self._context, key_of(body))
        return hold is not None and find_hold_end(hold, self._context.clock()) is not None
