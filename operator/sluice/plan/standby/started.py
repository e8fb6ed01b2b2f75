"""Whether a cluster is a standby, for the reconcilers of the objects that refer to it."""

from collections.abc import Mapping
from typing import Any

from sluice.api.body import status_of
from sluice.api.objects import Cluster
from sluice.api.restore import ENDED_PHASES
from sluice.api.standby import StandbyState
from sluice.plan.restore.objects_waiting_for_restore import waits_for_restore
from sluice.plan.stored_standby_status import get_standby_status


def is_standby(cluster: Cluster) -> bool:
    """Whether the cluster has started to follow an archive, and hasn't been promoted or abandoned."""
    restore = cluster.status.restore
    return restore is not None and restore.phase not in ENDED_PHASES and get_standby_status(cluster) is not None


def reports_standby(body: Mapping[str, Any]) -> bool:
    """Like `is_standby`, for an unparsed cluster, whose spec may be invalid. It doesn't compare the Kafka ids."""
    restore = status_of(body).get("restore") or {}
    return "standby" in restore and "startTime" in restore and restore.get("phase") not in ENDED_PHASES


def is_being_filled(cluster: Cluster) -> bool:
    """Whether a restore or a standby is copying old records, so that the disks' growth doesn't predict anything."""
    standby = get_standby_status(cluster)
    return waits_for_restore(cluster) and (standby is None or standby.state is StandbyState.FILLING)
