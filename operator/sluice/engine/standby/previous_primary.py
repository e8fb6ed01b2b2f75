"""Keeps the status of a promoted cluster current: the state of the previous primary, and that of the archive."""

import asyncio
import logging
from typing import Final

from sluice.api.objects import Cluster
from sluice.api.restore import RestoreStatus
from sluice.archive.errors import ArchiveError
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.plan.standby.status import doubt_previous_primary, show_agreement, update_standby

logger = logging.getLogger(__name__)

_PATIENCE_SECONDS: Final = 5.0
"""The cluster is in use now, so a slow bucket must not delay the care of its brokers."""


async def follow_previous_primary(context: Context, cluster: Cluster, status: RestoreStatus) -> RestoreStatus:
    """Update the ``status`` of a promoted standby with the state of its previous primary, which is in the bucket.

    The status also reports whether the archive has a restore point of this cluster yet. If the bucket can't be read, it
    reports that the state is in doubt. The status of an ordinary restore is returned unchanged.
    """
    standby = status.standby
    if standby is None:
        return status
    try:
        own = context.archives.of_cluster(cluster.key)
        archive = next((found for found in own if found.status.archive_id == status.archive_id), None)
        if archive is None:
            # After the loss of its bucket, the cluster starts a new archive.
            if any(found.status.kafka_id == status.kafka_id and found.status.restore_point for found in own):
                status = update_standby(status, has_restore_point=True)
            # An Archive that has no id yet may turn out to be the right one.
            is_opening = any(found.status.archive_id is None for found in own)
            return status if is_opening else doubt_previous_primary(status, "this cluster has no Archive to check that")
        async with asyncio.timeout(_PATIENCE_SECONDS):
            repository = await context.archives.open(archive, thorough=False)
            handover = await repository.handovers.read(standby.timeline)
            point = None if standby.has_restore_point else await repository.catalog.find_point()
    except (ArchiveError, UserError, WaitingError, TimeoutError) as error:  # the Archive's conditions report the cause
        logger.warning("%s: can't read the state of the previous primary: %r", cluster.key, error)
        return doubt_previous_primary(status, "Sluice can't read its state from the archive's bucket now")
    return update_standby(
        show_agreement(status, handover, repository.catalog.amendments.timelines),
        has_restore_point=bool(standby.has_restore_point or (point and point.kafka_id == status.kafka_id)),
    )
