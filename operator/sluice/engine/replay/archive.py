"""Opens the Archive that a replay reads from: finds the topics, checks who may read them, and gives workers access.

Functions that open the archive raise `ArchiveError`.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from sluice.api.objects import Archive, Key, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay_plan import Place, PlannedArchive, ReplayPlan
from sluice.archive.errors import ForeignBucketError
from sluice.archive.reading.replay_read_grants import GrantTooLargeError, WantedRanges, require_one_grant
from sluice.engine.archive.grants import GrantKeeper
from sluice.engine.replay.clusters import ReplayClusters, workers_of
from sluice.engine.replay.planning.archived_log import ArchivedLog
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import name_cluster_in_errors
from sluice.plan.archive.commits import Gap, GapCause, PartitionId
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from sluice.plan.replay.planning.archive import (
    choose_incarnation,
    describe_missing_topic,
    describe_unrecorded_loss,
    explain_denied_topic,
    find_seam_gaps,
)
from sluice.plan.replay.planning.frozen_plan import topic_plans
from sluice.plan.replay.planning.plan_input import Incarnation, SourceInArchive
from sluice.plan.replay.planning.residency import TopicRegions
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.window.lookup import DeletionWindows, find_open_window
from sluice.worker.assignment import ArchiveReading

if TYPE_CHECKING:
    from sluice.archive.catalog.offsets_and_chunks import Catalog, PartitionExtent
    from sluice.archive.format.summaries import ArchivedTopic
    from sluice.archive.repository import ArchiveRepository

_DENIED_SECONDS: Final = 60.0
_BEHIND_SECONDS: Final = 10.0


@dataclass(frozen=True)
class OpenedSource:
    """An archived topic as input of a plan. ``regions`` stand in for the residency of a topic that is gone."""

    topic: TopicDescription
    log: ArchivedLog
    source: SourceInArchive
    regions: TopicRegions | None


async def find_archived_source(context: Context, kafkas: ReplayClusters, job: ReplayJob) -> OpenedSource | None:
    """The topic that a job with one source reads from its Archive; None if it names no Archive.

    An archive can have several topics that have had the same name, which are called its incarnations. The chosen one
    may still exist in Kafka, where it is called the live topic.

    Raises:
        WaitingError: the Archive or the topic is missing, or the job's namespace may not read the topic.
    """
    reference = job.spec.archive
    if reference is None:
        return None
    archive = _find_archive(context, job, reference.name)
    name = job.spec.source.topic

    # Kafka first: what it has deleted by then is in the catalog, or is lost.
    with name_cluster_in_errors(kafkas.source_label):
        admin = await kafkas.source()
        live = (await admin.describe_topics([name])).get(name)
        live_starts = await admin.earliest_offsets(_list_requested_partitions(job, live))
    live_id = live.id if live else None

    repository = await context.archives.open(archive)
    await repository.missing.require_last_amendment()
    catalog = repository.catalog
    archived = {topic.topic_id: topic for topic in await catalog.topics() if topic.name == name}
    topic_id = choose_incarnation(list(archived), reference.topic_id, live_id)
    if topic_id is None:
        missing = describe_missing_topic(archive.key, name, reference.topic_id, list(archived))
        raise WaitingError(Reason.TOPIC_NOT_FOUND, missing)
    denial = _explain_denial(context, job, archive.key, name, topic_id, is_live=topic_id == live_id)
    if denial is not None:
        raise WaitingError(Reason.CLUSTER_REFUSES_NAMESPACE, denial, _DENIED_SECONDS)

    regions = None
    if live is not None and live.id == topic_id:
        description = live
    else:  # only the archive still has this topic
        description = _describe_deleted_topic(name, topic_id, archived[topic_id].partitions)
        live_starts = {}
        regions = TopicRegions(name, tuple(archive.spec.regions or ()), str(archive.key), "spec.regions")

    # An extent is the range of offsets that the archive has of a partition. Find the gaps in and around these.
    extents_by_id = {id_: await catalog.extents(id_) for id_ in archived}
    extents = {TopicPartition(name, number): extent for number, extent in extents_by_id[topic_id].items()}
    gaps, after_end = await _find_all_gaps(context, catalog, archived[topic_id], extents, live_starts)

    incarnations = await _describe_incarnations(catalog, extents_by_id)
    is_still_archived = catalog.head is not None and topic_id in catalog.head.names
    source = SourceInArchive(
        archive=PlannedArchive(name=archive.name, id=repository.identity.archive_id),
        chosen=incarnations[topic_id],
        since_ms=archived[topic_id].first_ms,
        numbers=frozenset(place.partition for place, extent in extents.items() if extent.covered),
        others=[incarnations[id_] for id_ in archived if id_ != topic_id],
        live_id=live_id,
        gaps=gaps,
        stranded=() if is_still_archived else after_end,  # otherwise the archive writer will record these gaps
    )
    log = ArchivedLog(repository, {name: topic_id}, extents, admin, live_starts)
    return OpenedSource(description, log, source, regions)


def _list_requested_partitions(job: ReplayJob, live: TopicDescription | None) -> list[TopicPartition]:
    """The partitions of the job's source that exist in Kafka and are in its range."""
    if live is None:
        return []
    requested = job.spec.source.range.partitions
    numbers = [partition.id for partition in live.partitions if not requested or partition.id in requested]
    return [TopicPartition(job.spec.source.topic, number) for number in numbers]


def _describe_deleted_topic(name: str, topic_id: str, partition_count: int) -> TopicDescription:
    partitions = tuple(
        PartitionDescription(id=number, leader=None, leader_epoch=-1, replicas=(), isr=())
        for number in range(partition_count)
    )
    return TopicDescription(name, topic_id, partitions)


async def _describe_incarnations(
    catalog: Catalog, extents_by_id: Mapping[str, Mapping[int, PartitionExtent]]
) -> dict[str, Incarnation]:
    """For each archived topic of one name, the times of its records and of the restore that replaced it."""
    restores = await _list_restores(catalog) if len(extents_by_id) > 1 else {}
    incarnations = {}
    for topic_id, extents in extents_by_id.items():
        times = {number: (extent.min_ms, extent.max_ms) for number, extent in extents.items() if extent.max_ms >= 0}
        incarnations[topic_id] = Incarnation(topic_id, times, restores.get(topic_id))
    return incarnations


async def require_same_log(kafkas: ReplayClusters, archived: OpenedSource, numbers: Iterable[int]) -> None:
    """Raise `WaitingError` while the archive has other records than Kafka at the same offsets of these partitions."""
    name = archived.topic.name
    with name_cluster_in_errors(kafkas.source_label):
        replaced = await archived.log.find_replaced([TopicPartition(name, number) for number in numbers])
    if replaced:
        message = describe_unrecorded_loss(archived.source.archive.name, name, [p.partition for p in replaced])
        raise WaitingError(Reason.ARCHIVE_BEHIND, message, _BEHIND_SECONDS)


async def _find_all_gaps(
    context: Context,
    catalog: Catalog,
    topic: ArchivedTopic,
    extents: Mapping[TopicPartition, PartitionExtent],
    live_starts: Mapping[TopicPartition, int],
) -> tuple[list[Gap], list[Gap]]:
    """Return the result of `_list_gaps`, with the ranges that may lack tombstones added to its first list."""
    gaps, after_end = _list_gaps(topic.topic_id, extents, live_starts)
    gaps += await catalog.compaction.find_missed_tombstones(topic)
    if live_starts:
        gaps += await catalog.compaction.find_stale_ends(topic, context.archives.read_clock_ms())
    return gaps, after_end


def _list_gaps(
    topic_id: str, extents: Mapping[TopicPartition, PartitionExtent], live_starts: Mapping[TopicPartition, int]
) -> tuple[list[Gap], list[Gap]]:
    """List the offset ranges of a topic that a replay can read neither from the archive nor from Kafka.

    ``extents`` are the archived ranges, and ``live_starts`` are the first offsets in Kafka. Return all gaps, and
    separately those between the archive's end and Kafka's start, where the archive is behind.
    """
    gaps: list[Gap] = []
    behind: list[Gap] = []
    for place, extent in extents.items():
        key = PartitionId(topic_id, place.partition)
        gaps += [Gap(key, *hole, GapCause.EXPIRED) for hole in extent.missing(extent.start, extent.end)]
        gaps += [gap for gap in extent.gaps if gap.cause is GapCause.COMPACTED]
        if place in live_starts:
            before, after = find_seam_gaps(key, extent.start, extent.end, live_starts[place])
            gaps += before
            if extent.covered:
                behind += after
    return [*gaps, *behind], behind


async def _list_restores(catalog: Catalog) -> dict[str, int]:
    """The time of the restore point from which a topic was restored last, by its previous id."""
    numbers = [t.restored_commit for t in catalog.amendments.timelines if t.restored_commit is not None]
    commits = [await catalog.read_commit(number) for number in numbers if number >= catalog.first_commit]
    return {topic_id: commit.point.time_ms for commit in commits if commit.point for topic_id in commit.names}


def _find_archive(context: Context, job: ReplayJob, name: str) -> Archive:
    cluster = cluster_key(job.spec.cluster_ref, job.namespace)
    archive = context.archives.find(cluster.namespace, name)
    archived_cluster = cluster_key(archive.spec.cluster_ref, archive.namespace)
    if archived_cluster != cluster:
        raise WaitingError(
            Reason.ARCHIVE_NOT_FOUND,
            f"{archive.key} belongs to {archived_cluster}. Create a ReplayJob with that cluster in spec.clusterRef,"
            " and with the target's cluster in spec.target.clusterRef",
        )
    return archive


async def _open_planned(context: Context, job: ReplayJob, planned: PlannedArchive) -> ArchiveRepository:
    archive = _find_archive(context, job, planned.name)
    repository = await context.archives.open(archive)
    found = repository.identity.archive_id
    if found != planned.id:
        raise ForeignBucketError(
            f"the replay was planned for archive {planned.id}, but the bucket of {archive.key} now contains archive"
            f" {found}. Change the Archive's spec.storage back, or cancel the replay"
        )
    return repository


def _explain_denial(
    context: Context, job: ReplayJob, archive: Key, name: str, topic_id: str, *, is_live: bool
) -> str | None:
    cluster = cluster_key(job.spec.cluster_ref, job.namespace)
    window = find_open_window(DeletionWindows(context.index.list("DeletedTopic")).of(cluster, name, topic_id))
    return explain_denied_topic(archive, job.namespace, name, is_live=is_live and window is None)


def _list_topic_ids(job: ReplayJob, plan: ReplayPlan) -> dict[str, str]:
    return {topic.source: topic.source_id for topic in topic_plans(job.spec, plan)}


async def find_gone_sources(kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan) -> set[str]:
    """The names of a plan's sources that only its archive has; none for a plan without an archive."""
    if plan.archive is None:
        return set()
    ids = _list_topic_ids(job, plan)
    with name_cluster_in_errors(kafkas.source_label):
        live = await (await kafkas.source()).describe_topics(sorted(ids))
    return {name for name, topic_id in ids.items() if name not in live or live[name].id != topic_id}


async def open_source_log(
    context: Context, kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan
) -> KafkaAdmin | ArchivedLog:
    """Return the log from which a plan's records can be sampled: Kafka itself, or the archive joined with Kafka.

    Raise `WaitingError` if the job may no longer read the archived topics.
    """
    admin = await kafkas.source()
    if plan.archive is None:
        return admin
    why = await explain_lost_access(context, kafkas, job, plan)
    if why is not None:
        raise WaitingError(Reason.CLUSTER_REFUSES_NAMESPACE, why, _DENIED_SECONDS)
    ids = _list_topic_ids(job, plan)
    gone = await find_gone_sources(kafkas, job, plan)
    places = [TopicPartition(p.topic or job.spec.sources[0], p.partition) for p in plan.partitions]
    starts = await admin.earliest_offsets([place for place in places if place.topic not in gone])
    repository = await _open_planned(context, job, plan.archive)
    extents_by_topic = {name: await repository.catalog.extents(topic_id) for name, topic_id in ids.items()}
    extents = {
        TopicPartition(name, n): extent for name in extents_by_topic for n, extent in extents_by_topic[name].items()
    }
    return ArchivedLog(repository, ids, extents, admin, starts)


async def explain_lost_access(context: Context, kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan) -> str | None:
    """The reason that a job may no longer read what it has planned to read from an archive, or None."""
    namespace = cluster_key(job.spec.cluster_ref, job.namespace).namespace
    if plan.archive is None or namespace == job.namespace:
        return None
    gone = await find_gone_sources(kafkas, job, plan)
    archive = Key("Archive", namespace, plan.archive.name)
    for name, topic_id in _list_topic_ids(job, plan).items():
        why = _explain_denial(context, job, archive, name, topic_id, is_live=name not in gone)
        if why is not None:
            return why
    return None


async def describe_reading(kafkas: ReplayClusters, job: ReplayJob, plan: ReplayPlan) -> ArchiveReading | None:
    """The part of the workers' assignment that has them read the plan's archive; None without one."""
    if plan.archive is None:
        return None
    gone = await find_gone_sources(kafkas, job, plan)
    return ArchiveReading(
        plan.archive.id, tuple(id_ for name, id_ in _list_topic_ids(job, plan).items() if name not in gone)
    )


def _list_wanted(job: ReplayJob, plan: ReplayPlan, positions: Mapping[Place, CommittedPosition]) -> WantedRanges:
    ids = _list_topic_ids(job, plan)
    first = job.spec.sources[0]
    ranges = {}
    for part in plan.partitions:
        position = positions.get(part.place)
        start = position.offset if position else part.start
        ranges[PartitionId(ids[part.topic or first], part.partition)] = (start, part.end)
    return WantedRanges(ranges, whole=job.spec.select is not None and job.spec.select.latest_per_key)


async def explain_large_scan(context: Context, job: ReplayJob, plan: ReplayPlan) -> str | None:
    """The reason to refuse a plan whose workers read their ranges twice, if these don't fit in one grant; or None."""
    if plan.archive is None or not (wanted := _list_wanted(job, plan, {})).whole:
        return None
    try:
        await require_one_grant(await _open_planned(context, job, plan.archive), wanted.ranges)
    except GrantTooLargeError as error:
        by_time = plan.to_time is not None and job.spec.source.range.read_to_end is not False
        shorter = ". A range by time is read to the end of the partitions, unless you set readToEnd to false"
        return f"with spec.select.latestPerKey, {error}{shorter if by_time else ''}"
    return None


async def keep_grant(
    context: Context,
    keeper: GrantKeeper,
    job: ReplayJob,
    plan: ReplayPlan,
    positions: Mapping[Place, CommittedPosition],
) -> None:
    """Let the workers read the plan's archive from their committed positions on, if it has one."""
    if plan.archive is not None:
        repository = await _open_planned(context, job, plan.archive)
        await keeper.keep(workers_of(job), repository, _list_wanted(job, plan, positions))
