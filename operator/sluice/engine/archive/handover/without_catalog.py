"""Opens the handover agreement when the archive's commits or amendments are unreadable, as it needs neither."""

import copy
from contextlib import suppress

from sluice.archive.errors import ArchiveKeyError, DamagedArchiveError, NewerFormatError
from sluice.engine.archive.bucket import connect_archived_cluster, refuse_second_archive
from sluice.engine.archive.handover.agreement import PrimaryAgreement
from sluice.engine.archive.step_values import ArchiveScan
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.generations import is_opened_clone
from sluice.plan.handover.closure import is_behind_status


def find_own_generation(scan: ArchiveScan) -> NewTimeline | None:
    """The newest archive generation that this Kafka cluster has started. None if there is none, or for a clone."""
    archive = scan.archive
    generations = scan.repository.catalog.amendments.timelines
    generation = next((each for each in reversed(generations) if each.kafka_id == scan.kafka_id), None)
    if generation is None:
        return None
    # A clone has the Kafka id of the real primary, and must not respond in its name.
    if archive.status.handover is None and is_opened_clone(archive, generation, scan.cluster.status.restore):
        return None
    return generation


async def open_own_agreement(failed: ArchiveScan) -> PrimaryAgreement | None:
    """Read this cluster's agreement after a step has failed. None if it has none, or the bucket's is outdated.

    This repeats the checks that decide whether the Archive may act for its cluster, and raises as they do.
    """
    scan = copy.copy(failed)  # the reconciler still has to see whether the archive could be opened
    archive = scan.archive
    if archive.spec.cluster_ref.namespace not in (None, archive.namespace):
        return None
    await connect_archived_cluster(scan)
    if scan.found is None:
        scan.found = await scan.context.archives.open_without_catalog(archive)
        with suppress(DamagedArchiveError, ArchiveKeyError, NewerFormatError):  # the status then has the generation
            await scan.found.catalog.refresh_amendments()
    timeline = _find_generation_number(scan)
    if timeline is None:
        return None
    handover = await scan.repository.handovers.read(timeline)
    if handover.number == 0 or is_behind_status(handover, archive.status.handover):
        return None
    await scan.store({"archiveId": scan.repository.identity.archive_id})
    await refuse_second_archive(scan)
    return PrimaryAgreement(scan, timeline, handover)


def _find_generation_number(scan: ArchiveScan) -> int | None:
    if scan.repository.catalog.amendments.timelines:
        generation = find_own_generation(scan)
        return generation.number if generation else None
    # The status of a clone has the same generation and Kafka id, but has never had a writer or a standby.
    status = scan.archive.status
    has_been_primary = status.handover is not None or status.checked_generation is not None
    return status.timeline if has_been_primary and status.kafka_id == scan.kafka_id else None
