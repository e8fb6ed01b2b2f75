"""Reads the standby's part of a cluster's status, for code that otherwise doesn't depend on restores."""

from sluice.api.objects import Cluster
from sluice.api.standby import StandbyStatus


def get_standby_status(cluster: Cluster) -> StandbyStatus | None:
    """The status of a cluster that has started as a standby, even if it was promoted or abandoned since."""
    restore = cluster.status.restore
    if restore is None or restore.start_time is None or restore.kafka_id != cluster.status.cluster_id:
        return None
    return restore.standby
