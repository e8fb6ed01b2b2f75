"""Connects to a replay's source and target cluster, and describes its workers for `sluice.engine.workers`."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial

from sluice.api.base import ClusterReference
from sluice.api.capabilities import Capability
from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.identity import REPLAY_WORKERS
from sluice.engine.replay.worker_quota import worker_quota
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.worker_set import WorkerCluster, WorkerSet
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import name_cluster_in_errors
from sluice.kafka.feature_support import require_support
from sluice.manifests.workers import SOURCE_FOLDER, TARGET_FOLDER
from sluice.plan.external_kafka.required_requests import REPLAY_SOURCES
from sluice.plan.replay.planning.target import commits_in_target, destination_cluster, is_cross_cluster
from sluice.plan.replay.planning.topics import extra_read_topics, watched_group, written_topics


def worker_clusters(job: ReplayJob, plan: ReplayPlan | None = None) -> tuple[WorkerCluster, ...]:
    """List the clusters that the workers of a Copy or a Redrive use, with the topics to read and write in each.

    The target cluster is first. The source cluster follows only if it is a different one. ``plan`` is the
    ledger's plan, which the status of a ReplayJob that continues an earlier one doesn't contain at first.
    """
    spec = job.spec
    target = destination_cluster(job.spec)
    sources = tuple(spec.sources)
    others = extra_read_topics(spec, plan or job.status.plan)
    writes = tuple(written_topics(spec))
    if not commits_in_target(spec):
        return (WorkerCluster(cluster=target, reads=(*sources, *others), writes=writes, watched=watched_group(spec)),)
    # Positions are committed under the targets' names, and Kafka requires permission to read a topic for that.
    reads = tuple(dict.fromkeys((*spec.targets, *others)))
    if not is_cross_cluster(spec):
        return (
            WorkerCluster(
                cluster=target,
                reads=tuple(dict.fromkeys((*sources, *reads))),
                writes=writes,
                watched=watched_group(spec),
            ),
        )
    target_label = _label("target", target, job)
    source_label = _label("source", spec.cluster_ref, job)
    return (
        WorkerCluster(
            cluster=target,
            reads=reads,
            writes=writes,
            watched=watched_group(spec),
            folder=TARGET_FOLDER,
            label=target_label,
        ),
        WorkerCluster(cluster=spec.cluster_ref, reads=sources, commits=False, folder=SOURCE_FOLDER, label=source_label),
    )


def _label(role: str, cluster: ClusterReference, job: ReplayJob) -> str:
    key = cluster_key(cluster, job.namespace)
    return f"the {role} cluster, {key.kind} {key.namespace}/{key.name}"


async def connect_kafkas(context: Context, job: ReplayJob) -> ReplayClusters:
    """Admin clients of the clusters of a Copy or a Redrive.

    Raises what `KafkaClients.connect` raises; and, as long as nothing is planned, KafkaRefusedError if one is too old.
    """
    target = (clusters := worker_clusters(job))[0]
    source = clusters[-1]

    async def connect_to(side: WorkerCluster) -> KafkaAdmin:
        admin = await context.clusters.connect(side.cluster, job.namespace)
        if job.status.plan is None:
            with name_cluster_in_errors(side.label):
                await require_support(admin, Capability.REPLAYS if side.commits else REPLAY_SOURCES)
        return admin

    label = source.label if source is not target else None
    return ReplayClusters(await connect_to(target), partial(connect_to, source), label)


@dataclass(frozen=True)
class ReplayClusters:
    """Admin clients for a replay's target and source cluster, which may be the same.

    The source is connected on demand, since a replay can end without it. ``source_label`` names it in errors, and is
    None within one cluster.
    """

    target: KafkaAdmin
    source: Callable[[], Awaitable[KafkaAdmin]]
    source_label: str | None = None

    async def connect(self, side: WorkerCluster) -> KafkaAdmin:
        """The admin client of the target or the source cluster, whichever ``side`` is."""
        return self.target if side.commits else await self.source()

    async def find_shared_kafka_id(self) -> str | None:
        """Kafka's cluster id if the two MessagingClusters of a replay are in fact the same Kafka; else None."""
        if self.source_label is None:
            return None
        with name_cluster_in_errors(self.source_label):
            source = (await (await self.source()).describe_cluster()).cluster_id
        return source if (await self.target.describe_cluster()).cluster_id == source else None


def workers_of(job: ReplayJob, plan: ReplayPlan | None = None) -> WorkerSet:
    """Describe the workers of a Copy or a Redrive: their clusters, pod template, retries and quota."""
    return WorkerSet(
        kind=REPLAY_WORKERS,
        owner=job,
        clusters=worker_clusters(job, plan),
        has_started=job.status.start_time is not None,
        template=job.spec.template,
        backoff_limit=job.spec.backoff_limit,
        quota=worker_quota(job.spec),
        reads_archive=job.spec.archive is not None,
    )
