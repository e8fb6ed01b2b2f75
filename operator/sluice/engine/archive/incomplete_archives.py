"""The check that an archive is complete, before another Kafka cluster continues it.

New objects in an incomplete copy could take the names of objects that have yet to arrive, and their restore points
could never be restored. The check relies on the bucket and on the restore's result in Kafka, so it has the same
outcome after the Archive object was applied again.
"""

from sluice.archive.errors import DamagedArchiveError
from sluice.archive.repository import ArchiveRepository
from sluice.engine.archive.step_values import ArchiveScan
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.generations import TimelineRefusal


async def find_missing_object(scan: ArchiveScan, chosen: NewTimeline | TimelineRefusal) -> str | None:
    """The name of an object that is missing from the bucket, so that no new archive generation may start; or None.

    ``chosen`` is the generation that this cluster would start, or the refusal to start one. After a refusal, the bucket
    is checked only if the cluster was restored from this archive.
    """
    repository = scan.repository
    restore = scan.cluster.status.restore
    if restore is not None and restore.archive_id != repository.identity.archive_id:
        restore = None
    if restore is None and isinstance(chosen, TimelineRefusal):
        return None
    try:
        await repository.catalog.topics()
        await repository.missing.require_last_amendment()
    except DamagedArchiveError as error:
        return error.name
    if restore is None or restore.newest_commit is None:
        return None
    return await _find_cause_of_early_end(repository, restore.newest_commit)


async def _find_cause_of_early_end(repository: ArchiveRepository, restored: int) -> str | None:
    """The name of a missing object between the commit ``restored``, which a restore used, and the next restore point.

    Such an object may be the reason why the restore didn't use a later restore point. Missing objects before
    ``restored`` are ordinary damage, with which an archive continues.
    """
    catalog = repository.catalog
    if catalog.head is None or restored < catalog.amendments.expiry.first_commit:
        return None
    for number in range(restored + 1, catalog.head.point_commit + 1):
        incomplete = await repository.missing.check_commit(number)
        if incomplete is not None:
            return incomplete.name
        if (await catalog.read_commit(number)).point is not None:
            break
    return None
