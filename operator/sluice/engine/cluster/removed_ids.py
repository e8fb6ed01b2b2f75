"""Accepts or refuses changes of the pools' ``removedIds``, and records the accepted ids in the status."""

from collections.abc import Collection, Mapping

from sluice.api.node_requests import DRAIN_ANNOTATION
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.plan.cluster.nodes.removed_ids import AcceptedPools, accept_pools


async def accept_removed_ids(
    context: Context, cluster: Cluster, firsts: Mapping[str, int], existing: Collection[int]
) -> AcceptedPools:
    """The pools to act on. The ids are recorded before any node is added or removed because of them."""
    drain = cluster.annotations.get(DRAIN_ANNOTATION)
    accepted = accept_pools(cluster.spec.node_pools or [], firsts, existing, cluster.status, drain)
    for warning in accepted.replacements:
        context.events.publish(cluster, "Warning", Reason.REASSIGNING, warning)
    if accepted.removed_ids != cluster.status.removed_ids:
        await conditions.write_fields(context, cluster, {"removedIds": accepted.removed_ids or None})
    return accepted
