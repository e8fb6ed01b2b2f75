"""The metrics of a standby.

The delay is reported as a time and not as an age, so that it keeps growing while reconciliations fail.
"""

from datetime import datetime

from sluice.api.objects import Key
from sluice.api.restore import RestorePhase
from sluice.api.standby import PreviousPrimaryState, StandbyState, StandbyStatus
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.reconciler import Context


def measure_standby(context: Context, key: Key, standby: StandbyStatus | None) -> None:
    """Set the metrics of a standby, or of a promoted one. None removes them."""
    complete_until = is_filling = has_lost = may_be_open = None
    if standby is not None and standby.state is StandbyState.PROMOTED:
        previous = standby.previous_primary
        may_be_open = previous is None or previous.state is PreviousPrimaryState.MAY_BE_OPEN
    elif standby is not None:
        is_filling = standby.state is StandbyState.FILLING or bool(standby.filling)
        has_lost = bool(standby.lost_on_primary)
        if standby.complete_until is not None:
            complete_until = datetime.fromisoformat(standby.complete_until).timestamp()
    metrics = context.metrics
    for gauge, value in (
        (metrics.standby_complete_until, complete_until),
        (metrics.standby_filling, is_filling),
        (metrics.standby_lost_on_primary, has_lost),
        (metrics.previous_primary_open, may_be_open),
    ):
        metrics.replace(key, gauge, {} if value is None else {(key.namespace, key.name): float(value)})


def measure_stored_standby(context: Context, key: Key) -> None:
    """Set missing metrics from the cluster's status, because a new leader may never reach the standby's steps."""
    cluster = get_readable(context, key)
    metrics = context.metrics
    if cluster is None or (restore := cluster.status.restore) is None or restore.standby is None:
        return
    is_over = cluster.spec.restore_from is None and restore.standby.state is StandbyState.PROMOTED
    if is_over or restore.phase in (RestorePhase.ABANDONED, RestorePhase.REFUSED):
        measure_standby(context, key, None)
    elif not metrics.has(key, metrics.standby_filling) and not metrics.has(key, metrics.previous_primary_open):
        measure_standby(context, key, restore.standby)
