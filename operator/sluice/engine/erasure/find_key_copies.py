"""Finds where an erased key may have been copied to, from ReplayJobs, ConsumerGroups, audit logs and ledgers."""

import asyncio
import logging
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.body import status_of
from sluice.api.erasure import Copy
from sluice.api.objects import Erasure, Key, cluster_key, clusters_of, key_of, with_source_topic
from sluice.engine.erasure.stray_folders import find_stray_copies
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.errors import ClusterStandbyError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit import AuditLog
from sluice.journal.audit_entries import AuditFact
from sluice.journal.ledger import KnownReplay, Ledger, UnreadableEntry
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.erasure.archives import list_previous_archives
from sluice.plan.erasure.key_copy_locations import (
    MOST_COPIES,
    ClusterTopic,
    CopyingReplay,
    CopyRoute,
    dead_letter_routes,
    list_unread_clusters,
    may_use,
    trace_copies,
    truncate_copies,
)

logger = logging.getLogger(__name__)

_READ_SECONDS: Final = 30.0
"""Timeout for reading the audit log and the ledger of one cluster."""
_AT_ONCE: Final = 4
_OF_ARCHIVES: Final = (
    AuditFact.ARCHIVE_CREATED,
    AuditFact.TIMELINE_BEGUN,
    AuditFact.ARCHIVE_TAKEN_OVER,
    AuditFact.COMMIT_SEEN,
)
"""The audit entries which show that a Kafka was archived."""


@dataclass(frozen=True)
class _DeclaredRoutes:
    """The routes from the erased topic that Kubernetes objects declare; ``names`` is from `_canonical_clusters`."""

    start: ClusterTopic
    clusters: list[Key]
    names: Mapping[str, str]
    replays: list[CopyingReplay]
    of_groups: list[CopyRoute]


def _read_declared(context: Context, erasure: Erasure) -> _DeclaredRoutes:
    """Collect the cached ReplayJobs and the groups' dead-letter routes, along which a key may have been copied.

    Several MessagingClusters may refer to one Kafka cluster. The result uses one name for all of them.
    """
    own = cluster_key(erasure.spec.cluster_ref, erasure.namespace)
    canonical = _canonical_clusters(context, erasure)
    names = {_name(cluster): _name(first) for cluster, first in canonical.items()}
    replays = [replay for body in context.index.list("ReplayJob") for replay in _parse_replay(body, names)]
    of_groups = [
        way
        for cluster, first in canonical.items()
        for body in context.index.of_cluster(cluster, "ConsumerGroup")
        for way in dead_letter_routes(body, _name(first))
    ]
    return _DeclaredRoutes(
        ClusterTopic(_name(own), erasure.spec.topic), sorted(set(canonical.values())), names, replays, sorted(of_groups)
    )


def has_new_copies(context: Context, erasure: Erasure) -> bool:
    """Whether cached objects name a copy of the key that the status doesn't list yet, and has room for."""
    declared = _read_declared(context, erasure)
    known = {copy.where for copy in erasure.status.copies}
    places = trace_copies(declared.start, declared.replays, None, declared.of_groups)
    return len(erasure.status.copies) <= MOST_COPIES and any(copy.where not in known for copy in places)


async def find_copies(context: Context, erasure: Erasure, topic_id: str, key: bytes | None) -> list[Copy]:
    """List the other places that may contain the key: topics that it was copied to, previous archives, and disks.

    A cluster whose past replays can't be read is listed too. ``key`` is None after the key's Secret was deleted.
    """
    declared = _read_declared(context, erasure)
    previous_archives = list[Copy]()

    # Returns the past replays into a cluster. The Erasure's own cluster also adds to ``previous_archives``.
    async def read(cluster: Key) -> list[CopyingReplay]:
        async with asyncio.timeout(_READ_SECONDS):
            _, admin = await context.clusters.connect_for_cleanup(cluster)
            kinds = (AuditFact.PLANNED, AuditFact.STARTED, *_OF_ARCHIVES)
            facts = await AuditLog(admin, context.fence).read_kinds(kinds)
            if _name(cluster) == declared.start.cluster:
                archived = [fact for fact in facts if fact["fact"] in _OF_ARCHIVES]
                previous_archives.extend(list_previous_archives(archived, _find_known_archives(context, erasure)))
            return await _read_recorded(context, admin, _name(cluster), facts, declared, topic_id)

    clusters = declared.clusters
    replays = [*declared.replays]
    unread = []
    for cluster, answer in zip(clusters, await call_each(clusters, read, _AT_ONCE), strict=True):
        if isinstance(answer, ClusterStandbyError):
            continue  # no replay has run there
        if isinstance(answer, Exception):
            logger.warning("%s: the replays of %s aren't known: %r", erasure.key, cluster, answer)
            unread.append(_list_same_kafka(context, erasure, cluster))
        else:
            replays += answer
    own = _list_same_kafka(context, erasure)
    unknown = list_unread_clusters(erasure.namespace, own, unread)
    strays = await find_stray_copies(context, list(map(key_of, own)), erasure.spec.topic)
    traced = trace_copies(declared.start, replays, key, declared.of_groups)
    return truncate_copies([*unknown, *previous_archives, *strays, *traced])


def _list_same_kafka(context: Context, erasure: Erasure, cluster: Key | None = None) -> list[Mapping[str, Any]]:
    """The MessagingClusters that lead to the same Kafka as ``cluster``, by default the Erasure's, which comes first."""
    canonical = _canonical_clusters(context, erasure)
    wanted = canonical.get(cluster or cluster_key(erasure.spec.cluster_ref, erasure.namespace))
    bodies = (context.index.get(key) for key, first in canonical.items() if first == wanted)
    return [body for body in bodies if body is not None]


def _find_known_archives(context: Context, erasure: Erasure) -> set[str | None]:
    """The ids of the archives that `ErasureArchives` reaches, or reports by itself."""
    own = cluster_key(erasure.spec.cluster_ref, erasure.namespace)
    siblings = map(key_of, _list_same_kafka(context, erasure))
    restore = status_of(context.index.get(own) or {}).get("restore") or {}
    return {
        *(archive.status.archive_id for cluster in siblings for archive in context.archives.of_cluster(cluster)),
        *(entry.archive_id for entry in erasure.status.archives),
        restore.get("archiveId") if "startTime" in restore else None,
    }


def _canonical_clusters(context: Context, erasure: Erasure) -> dict[Key, Key]:
    """Map all MessagingClusters that point to the same Kafka to one of them, whose name the certificate may show.

    That is the Erasure's own, or else preferably one that its namespace may use.
    """
    own = cluster_key(erasure.spec.cluster_ref, erasure.namespace)
    bodies = sorted(context.index.list(own.kind), key=lambda body: (not may_use(erasure.namespace, body), key_of(body)))
    ids = {key_of(body): status_of(body).get("clusterId") for body in bodies}
    first: dict[object, Key] = {}
    return {key: first.setdefault(ids.get(key) or key, key) for key in (own, *ids)}


def _name(cluster: Key) -> str:
    return f"{cluster.namespace}/{cluster.name}"


def _parse_replay(body: Mapping[str, Any], names: Mapping[str, str]) -> Iterator[CopyingReplay]:
    """Yield a ReplayJob with its source and target cluster, which ``names`` maps to their canonical names."""
    clusters = [names.get(_name(key), _name(key)) for key in clusters_of(body)]
    spec = with_source_topic(body)
    status = status_of(body)
    begun = "startTime" in status and not spec.get("dryRun")
    copying = begun or not (spec.get("dryRun") or "completionTime" in status)
    if clusters:
        yield CopyingReplay(
            job=_name(key_of(body)),
            source=clusters[0],
            target=clusters[-1],
            spec=spec,
            begun=begun,
            copying=copying,
            exists=True,
        )


async def _read_recorded(
    context: Context,
    admin: KafkaAdmin,
    here: str,
    facts: Sequence[dict[str, Any]],
    declared: _DeclaredRoutes,
    topic_id: str,
) -> list[CopyingReplay]:
    """List the past replays into the cluster named ``here``, from ``facts``, which are the entries of its audit log.

    The ledger adds the replays from the erased topic (``topic_id``) that the audit log has lost.
    """
    start = declared.start
    started_runs = {fact["run"] for fact in facts if fact["fact"] == AuditFact.STARTED}
    replays = []
    for fact in facts:
        if fact["fact"] == AuditFact.PLANNED and "source" in fact:
            source = fact.get("sourceCluster", here)
            source_name = declared.names.get(source, source)
            has_started = fact["run"] in started_runs
            replays.append(
                CopyingReplay(
                    job=fact["job"], source=source_name, target=here, spec=fact, begun=has_started, copying=has_started
                )
            )

    unaudited = await _find_unaudited(context, admin, topic_id, {replay.job for replay in replays})
    if not unaudited:
        return replays
    topics = await admin.describe_topics()
    names_by_id = {topic.id: name for name, topic in topics.items()}
    for job, target_id in sorted(unaudited):
        if target_id in names_by_id:
            detail = {"source": {"topic": start.topic}, "target": {"topic": names_by_id[target_id]}}
            replays.append(CopyingReplay(job=job, source=start.cluster, target=here, spec=detail))
    return replays


async def _find_unaudited(
    context: Context, admin: KafkaAdmin, topic_id: str, audited_jobs: Collection[str]
) -> set[tuple[str, str]]:
    """The job and the target's id of each replay from this topic that only the ledger knows."""
    found: set[tuple[str, str]] = set()
    async with aclosing(Ledger(admin, context.fence).find_replays([topic_id])) as entries:
        async for entry in entries:
            if isinstance(entry, UnreadableEntry):
                raise ValueError(f"the ledger's entry {entry.key} can't be read")
            if entry.begun and _job_name(entry) not in audited_jobs:
                found |= {(_job_name(entry), target) for target in _target_ids(entry, topic_id)}
    return found


def _job_name(known: KnownReplay) -> str:
    return "/".join(known.entry.key.split("/")[:2])


def _target_ids(known: KnownReplay, topic_id: str) -> set[str]:
    """Ids of the topics to which a replay in the ledger wrote records of the topic ``topic_id``."""
    plan = known.entry.plan
    target_ids = {route.target_id for route in plan.topics or () if route.source_id == topic_id}
    if plan.source_topic_id == topic_id:
        target_ids |= {plan.target_topic_id, *(route.target_id for route in plan.destinations or ())}
    return {*target_ids, plan.dead_letter_topic_id or ""} if target_ids else set()
