"""Finds the leftover data on the disks of a Topic's cluster, which matters for a maximum retention."""

from sluice.api.objects import Cluster, key_of
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.reconciler import Context
from sluice.plan.topic.leftover_data import LeftoverData, find_leftover_data


def read_leftover_data(context: Context, cluster: Cluster) -> LeftoverData:
    """The leftover data of a cluster. An external cluster may lead to a Kafka cluster that Sluice runs."""
    if cluster.spec.external is None:
        return find_leftover_data(cluster.status, context.clock())
    for body in context.index.list(cluster.key.kind):
        other: Cluster | None = get_readable(context, key_of(body))
        if other is None or other.spec.external is not None:
            continue
        if other.status.cluster_id is not None and other.status.cluster_id == cluster.status.cluster_id:
            return find_leftover_data(other.status, context.clock())
    return LeftoverData()
