"""An Archive's first steps: open the bucket, connect to Kafka, and decide whether the Archive may write there."""

from typing import Final

from sluice.api.objects import Archive, cluster_key
from sluice.api.reasons import Reason
from sluice.archive.errors import ArchiveKeyError
from sluice.archive.keys.root_keys import RootKey, SecretRootKey
from sluice.archive.repository import ArchiveRepository
from sluice.archive.store.bucket_check import check_bucket
from sluice.engine.archive.agreement import describe_claims, record_takeover
from sluice.engine.archive.incomplete_archives import find_missing_object
from sluice.engine.archive.read_check import check_readers
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.archive.writer import ARCHIVE_WORKERS, stop_writer
from sluice.engine.runtime.archives import NoArchiveError
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import ClusterNotFoundError, UserError, WaitingError
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.jobs import delete_worker_job
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.generations import TimelineRefusal, choose_timeline, choose_writing_archive, is_restore_pending
from sluice.plan.archive.health import read_time
from sluice.plan.archive.incomplete_archives import refuse_to_continue
from sluice.plan.archive.spec_checks import list_archive_mistakes
from sluice.plan.read_only import is_read_only
from sluice.plan.standby.started import is_standby

AGAIN_SECONDS: Final = 10.0
NO_TOPICS: Final = dict.fromkeys(("topics", "topicNames", "ownTopics", "internalTopics", "unlistedConnectOffsets"))


async def check_spec(scan: ArchiveScan) -> None:
    """Step: report what admission would have refused."""
    if mistakes := list(list_archive_mistakes(scan.archive.spec, scan.archive.namespace)):
        raise UserError(Reason.INVALID_SPEC, "; ".join(mistakes))


async def open_archive(scan: ArchiveScan) -> None:
    """Step: open the archive if there is one, and remember its id. A restore needs that before the cluster exists."""
    try:
        scan.found = await scan.context.archives.open(scan.archive, thorough=False)  # the next pass follows soon
    except NoArchiveError:
        return
    await scan.store({"archiveId": scan.found.identity.archive_id})


async def connect_archived_cluster(scan: ArchiveScan) -> None:
    """Step: connect to the Archive's cluster, and set ``scan.cluster``, ``scan.admin`` and ``scan.kafka_id``.

    If the cluster is missing, isn't restored yet, is a standby or is read-only, the archive writer is stopped and
    `WaitingError` is raised.
    """
    context = scan.context
    archive = scan.archive
    no_archive_note = "" if scan.found else f". {archive.spec.storage.url} doesn't contain an archive yet"
    try:
        scan.cluster = context.clusters.resolve(archive.spec.cluster_ref, archive.namespace)
    except ClusterNotFoundError as error:
        await stop_writer(scan)
        readable = no_archive_note or ". The archive can be read, so a cluster can be restored from it"
        raise WaitingError(error.reason, error.message + readable, AGAIN_SECONDS) from error
    if is_restore_pending(context.index.get(scan.cluster.key) or {}):
        await stop_writer(scan)
        if is_standby(scan.cluster):
            message = f"{scan.cluster.key} is a standby, so Sluice only reads the archive until it is promoted"
            raise WaitingError(Reason.STANDBY, message, AGAIN_SECONDS)
        message = f"Sluice doesn't write to the archive until {scan.cluster.key} has been restored{no_archive_note}"
        raise WaitingError(Reason.CLUSTER_NOT_READY, message, AGAIN_SECONDS)
    if is_read_only(scan.cluster):
        await delete_worker_job(context.kube, ARCHIVE_WORKERS.objects(archive))
        message = (
            f"{scan.cluster.key} is read-only, but the archive writer has to commit offsets to Kafka. To archive this"
            " cluster, remove external.readOnly"
        )
        raise WaitingError(Reason.READ_ONLY, message)
    scan.admin = await context.clusters.connect(archive.spec.cluster_ref, archive.namespace)
    scan.kafka_id = (await scan.admin.describe_cluster()).cluster_id


async def create_archive(scan: ArchiveScan) -> None:
    """Step: test the bucket and create the archive, if there is none."""
    if scan.found is not None:
        return
    archives = scan.context.archives
    archive = scan.archive
    _refuse_empty_archive(scan.context, archive)
    access = await archives.read_access(archive)
    store = archives.get_store(archive, access)
    root_key = archives.make_root_key(access)
    _require_confirmation(root_key)
    await require_unchanged(scan.context, archive)
    await check_readers(scan.context, archive, store, await check_bucket(store, archives.read_clock_ms()))
    await ArchiveRepository.create(store, root_key, archives.read_clock_ms)
    await open_archive(scan)


async def check_before_writing(scan: ArchiveScan) -> None:
    """Step: require a confirmed root key, and test the bucket with each spec: it may name another server or lock."""
    _require_confirmation(scan.repository.keyrings.root_key)
    if scan.archive.status.checked_generation != scan.archive.generation or scan.archive.status.writer_since is None:
        await check_bucket(scan.repository.store, scan.context.archives.read_clock_ms())
        await scan.store({"checkedGeneration": scan.archive.generation})


def _refuse_empty_archive(context: Context, archive: Archive) -> None:
    """A mistyped URL must not become an empty archive, from which a cluster would then be restored."""
    for body in context.index.list("MessagingCluster"):
        meta = body["metadata"]
        source = (body["spec"].get("restoreFrom") or {}).get("archive") or {}
        if (meta["namespace"], source.get("name")) == (archive.namespace, archive.name) and is_restore_pending(body):
            raise WaitingError(
                Reason.ARCHIVE_NOT_FOUND,
                f"{archive.spec.storage.url} doesn't contain an archive, but MessagingCluster {meta['name']} is"
                " waiting to be restored from it. Correct spec.storage, or remove that cluster's restoreFrom to start"
                " an empty archive",
            )


def _require_confirmation(root_key: RootKey) -> None:
    try:
        if isinstance(root_key, SecretRootKey):
            root_key.check_confirmed()
    except ArchiveKeyError as error:
        raise UserError(Reason.KEY_NOT_CONFIRMED, str(error), AGAIN_SECONDS) from error


async def refuse_second_archive(scan: ArchiveScan) -> None:
    """Step: stop this Archive if another Archive object writes the same Kafka cluster to the same archive.

    Archives of different Kafka clusters aren't compared here, because `follow_timeline` decides between those.
    """
    context = scan.context
    archive = scan.archive
    rivals = [archive]
    for key in context.index.keys("Archive"):
        other = get_readable(context, key)
        if other is not None and key != archive.key and other.status.archive_id == archive.status.archive_id:
            cluster = get_readable(context, cluster_key(other.spec.cluster_ref, other.namespace))
            if cluster is not None and (cluster.key == scan.cluster.key or cluster.status.cluster_id == scan.kafka_id):
                rivals.append(other)
    writing = choose_writing_archive(rivals)
    if writing != archive.key:
        await stop_writer(scan)
        message = (
            f"{writing} already archives this Kafka cluster to the same bucket and prefix. Delete this Archive, or use"
            " another prefix"
        )
        raise UserError(Reason.CONFLICT, message, 60.0)


def choose_scan_timeline(scan: ArchiveScan) -> NewTimeline | TimelineRefusal:
    """The archive generation in which this Kafka cluster may be archived."""
    catalog = scan.repository.catalog
    return choose_timeline(
        scan.archive,
        catalog.amendments.timelines,
        scan.kafka_id,
        scan.cluster.status.restore,
        claims=describe_claims(scan.newest_handover),
        last_commit=read_time(catalog.head.time_ms) if catalog.head else None,
        last_point=scan.point,
        now=scan.context.clock(),
    )


async def follow_timeline(scan: ArchiveScan) -> None:
    """Step: set ``scan.timeline`` to the archive generation that this Kafka cluster may write, new or existing.

    If the cluster may not write to the archive, stop the archive writer and raise an error. A refusal that ``passes``
    is temporary, so it raises `WaitingError`.
    """
    timelines = scan.repository.catalog.amendments.timelines
    chosen = choose_scan_timeline(scan)
    takes_over = isinstance(chosen, NewTimeline) and timelines and chosen != timelines[-1]
    if takes_over and scan.cluster.status.cluster_id != scan.kafka_id:
        chosen = TimelineRefusal(
            f"Sluice is still checking whether {scan.cluster.key} has an unfinished restore", passes=True
        )
    if chosen not in timelines and (missing := await find_missing_object(scan, chosen)) is not None:
        chosen = TimelineRefusal(refuse_to_continue(missing))
    if isinstance(chosen, TimelineRefusal):
        await stop_writer(scan)
        newest = {"timeline": timelines[-1].number, "kafkaId": timelines[-1].kafka_id} if timelines else {}
        await scan.store({**newest, **NO_TOPICS})
        if chosen.passes:
            raise WaitingError(Reason.PROGRESSING, chosen.message, AGAIN_SECONDS)
        raise UserError(Reason.OTHER_TIMELINE, chosen.message, AGAIN_SECONDS)
    scan.timeline = chosen


async def begin_timeline(scan: ArchiveScan) -> None:
    """Step: if the archive generation ``scan.timeline`` is new, record it in the audit log and then in the bucket.

    A takeover without a restore requires its audit entry, while other new generations start even if the entry fails.
    """
    catalog = scan.repository.catalog
    timeline = scan.timeline
    if timeline not in (timelines := catalog.amendments.timelines):
        await require_unchanged(scan.context, scan.archive)
        entry = _describe_timeline(scan.archive, timeline, timelines[-1].kafka_id if timelines else None)
        if entry.fact is AuditFact.ARCHIVE_TAKEN_OVER:
            await scan.context.audit.write(
                scan.archive, scan.cluster, scan.admin, [entry], "this cluster can't take over the archive"
            )
        else:
            await scan.try_audit(entry)
        await record_takeover(scan)
        await catalog.amend(timeline)
        scan.context.events.publish(scan.archive, "Normal", entry.fact.value, entry.detail["message"], action="Archive")
    else:
        await record_takeover(scan)
    await scan.store({"timeline": timeline.number, "kafkaId": timeline.kafka_id})


def _describe_timeline(archive: Archive, timeline: NewTimeline, previous: str | None) -> AuditEntry:
    """The audit entry for a new archive generation. ``previous`` is the id of the last one's Kafka cluster, if any."""
    place = f"archive {archive.status.archive_id} in {archive.spec.storage.url}"
    if previous is None:
        fact = AuditFact.ARCHIVE_CREATED
        message = f"{place} was created for Kafka cluster {timeline.kafka_id}"
    else:
        is_restored = timeline.restored_commit is not None
        fact = AuditFact.TIMELINE_BEGUN if is_restored else AuditFact.ARCHIVE_TAKEN_OVER
        why = (
            f"after a restore from archive commit {timeline.restored_commit}"
            if is_restored
            else "as spec.allowTakeoverFrom allows"
        )
        message = (
            f"{place} is now written from Kafka cluster {timeline.kafka_id} instead of {previous}, {why}. This starts"
            f" archive generation {timeline.number}"
        )
    detail = {"message": message, "archiveId": archive.status.archive_id, "timeline": timeline.number}
    return AuditEntry(fact=fact, detail=detail, distinct=f"{archive.status.archive_id}/{timeline.number}")
