"""Keeps old request annotations from taking effect again on a MessagingCluster that was restored or reapplied.

An annotation stays after its request is done, and only the status records that. Backups and Git have the annotation
without the status. Last year's request to finalize would then rule out the way back from this week's upgrade.
"""

from dataclasses import replace
from typing import Final

from sluice.api.maintenance import ROLL_ANNOTATION
from sluice.api.objects import Cluster
from sluice.api.placement import REBALANCE_ANNOTATION
from sluice.api.upgrade import FINALIZE_ANNOTATION
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context

_ANNOTATIONS: Final = {"finalize": FINALIZE_ANNOTATION, "rebalance": REBALANCE_ANNOTATION, "roll": ROLL_ANNOTATION}
"""By the field of the status that has the value which was last acted on."""


async def record_past_requests(context: Context, cluster: Cluster) -> Cluster:
    """Record the annotations of a MessagingCluster whose status has no nodes yet as done. Returns the cluster then."""
    past = {
        field: value
        for field, annotation in _ANNOTATIONS.items()
        if (value := cluster.annotations.get(annotation)) and getattr(cluster.status, field) is None
    }
    if cluster.status.nodes or not past:
        return cluster
    await conditions.write_fields(context, cluster, past)
    return replace(cluster, status=cluster.status.model_copy(update=past))
