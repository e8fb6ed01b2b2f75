"""Reading the agreement for a standby, which replaces a damaged newest entry if the user confirms that."""

from collections.abc import Collection
from dataclasses import replace

from sluice.api.reasons import Reason
from sluice.archive.errors import NameTakenError
from sluice.archive.format.handovers import DamagedHandoverError
from sluice.archive.repository import ArchiveRepository
from sluice.engine.restore.step import RestorePass
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.plan.handover.acceptance import SWITCHING
from sluice.plan.handover.closing import DENY_READ, DENY_WRITE
from sluice.plan.standby.handover import Handover


async def read_agreement(
    current: RestorePass, repository: ArchiveRepository, timeline: int, allowed: Collection[str]
) -> Handover:
    """Read the agreement between the primary and its standbys for the archive generation ``timeline``.

    If its newest entry is damaged, and ``allowed`` (the objects in ``allowMissing``) includes that entry, write a
    replacement and return it. Otherwise, raise the `DamagedHandoverError` with advice for the user.
    """
    try:
        return await repository.handovers.read(timeline)
    except DamagedHandoverError as error:
        newest = repository.catalog.amendments.timelines[-1]
        if newest.number != timeline:
            error.offer(
                f"Kafka cluster {newest.kafka_id} has replaced this standby's primary, so the standby can't be"
                " promoted. If you need its records, remove spec.restoreFrom to open it as an independent copy"
            )
            raise
        if error.name not in allowed:
            error.offer(
                "The object may be another standby's promotion, in which case a failover results in two primaries. If"
                f' you are sure that no other standby was promoted, you can instead add "{error.name}" to'
                " spec.restoreFrom.allowMissing. Sluice then continues without the object, and cancels any switchover",
                error.name,
            )
            raise
        name = error.name
        repaired = _assume_the_worst(error)
    context = current.context
    cluster = current.cluster
    await require_unchanged(context, cluster)
    context.fence()
    try:
        written = await repository.handovers.write(timeline, repaired)
    except NameTakenError as error:
        raise ChangedError(str(cluster.key)) from error
    message = f"the damaged object {name} was skipped, as spec.restoreFrom.allowMissing allows"
    context.events.publish(cluster, "Warning", Reason.ARCHIVE_DAMAGED, message)
    return written


def _assume_the_worst(damage: DamagedHandoverError) -> Handover:
    """The lost entries may have reopened a closed primary, or may have listed ACLs that closed it."""
    earlier = damage.last_readable
    may_have_acls = earlier.stage in SWITCHING or damage.lost > 1  # one entry starts the closing, and the next has ACLs
    if may_have_acls and earlier.primary is not None and not earlier.primary.stop_clients_because:
        earlier = replace(earlier, denied=tuple(sorted({*earlier.denied, DENY_READ, DENY_WRITE})))
    return earlier.cancel(f"the object {damage.name} in the bucket was damaged") if earlier.request else earlier
