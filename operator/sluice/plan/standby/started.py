"""Whether a cluster is a standby, for the reconcilers of the objects that refer to it."""

from __future__ import annotations

from sluice.api.objects import Cluster
from sluice.api.standby import StandbyState, StandbyStatus
from sluice.plan.restore.objects_waiting_for_restore import ENDED, waits_for_restore


def get_standby_status(cluster: Cluster) -> StandbyStatus | None:
    """The status of a cluster that has started as a standby, even if it was promoted or abandoned since."""
    restore = cluster.status.restore
    if restore is None or restore.start_time is None or restore.kafka_id != cluster.status.cluster_id:
        return None
    return restore.standby


def is_standby(cluster: Cluster) -> bool:
    """Whether the cluster has started to follow an archive, and hasn't been promoted or abandoned."""
    restore = cluster.status.restore
    return restore is not None and restore.phase not in ENDED and get_standby_status(cluster) is not None


def is_being_filled(cluster: Cluster) -> bool:
    """Whether a restore or a standby is copying old records, so that the disks' growth doesn't predict anything."""
    standby = get_standby_status(cluster)
    return waits_for_restore(cluster) and (standby is None or standby.state is StandbyState.FILLING)
