"""The workers of a restore: their start positions, assignment, credentials, options and Job."""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from sluice.api.objects import Cluster, Key
from sluice.api.pods import WorkerPodTemplate
from sluice.api.replay_progress import ReplayOutage
from sluice.api.resources import LEAST_WORKER_MEMORY, USUAL_WORKER_RESOURCES, WorkerResources, parse_quantity
from sluice.engine.restore.archive_access import ArchiveAccessKeeper
from sluice.engine.restore.step import JOURNAL, RESTORE_WORKERS, RestorePass, block_restore, require_same_archive
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.credentials import WorkerCredentials, revoke_credentials
from sluice.engine.workers.jobs import WorkerJobs, delete_grant, delete_worker_job, explain_refusals, find_worker_job
from sluice.engine.workers.listener_choice import AccessRoutes, find_routes
from sluice.engine.workers.worker_set import WorkerCluster, WorkerPlan, WorkerSet
from sluice.journal.replay_positions import commit_starts, end_transactions
from sluice.journal.restore_record import RestoreRecord
from sluice.kafka.admin.client import KafkaAdmin
from sluice.manifests.workers import with_default_resources
from sluice.plan.hold.deny_acls import EVERYBODY, topic_deny_acls
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.progress import find_outage
from sluice.plan.replay.worker_progress import read_worker_progress
from sluice.plan.restore.compaction_limits import count_trackable_keys
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.progress import Positions, list_bookmarks
from sluice.plan.restore.superseded import COMPACTION_LAG, DELETE_RETENTION, choose_compaction_limits
from sluice.plan.restore.targets import BATCH_LIMIT
from sluice.plan.text import format_count
from sluice.plan.workers.pods import JobState, worker_state
from sluice.worker.assignment import ArchiveReading, Assignment, KafkaAccess, Slice, TopicRoute, WorkerLimits
from sluice.worker.compressed_assignment import compress_assignment
from sluice.worker.pace.rate import Rates
from sluice.worker.restore.options import RestoreOptions

LARGEST_ASSIGNMENT: Final = 1_000_000
"""A ConfigMap holds 1 MiB."""
_EPOCH: Final = 1
"""Names the ConfigMap with the assignment, which running workers mount."""
RESTORE_LIMITS: Final = WorkerLimits(buffer_bytes=32 * 1024 * 1024)
"""A smaller buffer than a replay's, since the source holds records too."""


def build_assignment(
    plan: RestorePlan, name: str, run: str, access: KafkaAccess, ids: Mapping[str, str], limits: Mapping[str, int]
) -> Assignment:
    """The workers' assignment. ``ids`` and ``limits`` of batches are those of the new topics, by name."""
    ranges = plan.ranges
    shards = plan.assign_shards()
    bookmarks = list_bookmarks(plan)
    topics = [topic for topic in plan.topics if any(place in ranges for place in topic.places)]
    numbers = {topic.name: number for number, topic in enumerate(topics)}
    commits = tuple(plan.newest_commit if topic.is_journal else plan.commit for topic in topics)
    routes = [
        TopicRoute(
            source=topic.name,
            source_id=topic.source_id,
            target=topic.name,
            target_id=ids[topic.name],
            positions=topic.name,
            max_batch_bytes=limits[topic.name],
        )
        for topic in topics
    ]
    slices = [
        Slice(topic=numbers[place.topic], partition=place.partition, start=start, end=end, shard=shards[place])
        for place, (start, end) in ranges.items()
    ]
    return Assignment(
        name=name,
        source=access,
        target=access,
        group=run,
        transactional_id_prefix=run,
        routes=tuple(routes),
        slices=tuple(slices),
        skip_expired=True,  # the plan tells the gaps, and the result any further ones
        limits=RESTORE_LIMITS,
        archive=ArchiveReading(plan.archive_id, commits=commits),
        bookmarks=tuple(bookmarks[place] for place in ranges),
    )


def encode_assignment(assignment: Assignment) -> str:
    """The workers' file, which is compressed only if it wouldn't fit otherwise."""
    text = assignment.to_json()
    return text if len(text) <= LARGEST_ASSIGNMENT else compress_assignment(text)


def require_room(plan: RestorePlan) -> None:
    """Raise `UserError` if the workers' assignment won't fit into a ConfigMap."""
    # The new ids will be as random as these, and no repetition that compression could remove.
    ids = {topic.name: topic.source_id[::-1] for topic in plan.topics}
    sample = build_assignment(plan, "", "", KafkaAccess(()), ids, dict.fromkeys(ids, 2**30))
    if len(encode_assignment(sample)) > LARGEST_ASSIGNMENT:
        raise block_restore(
            f"{format_count(len(sample.routes), 'topic')} with {format_count(len(sample.slices), 'partition')} are too"
            " many for one restore. Remove spec.restoreFrom, and copy the topics with ReplayJobs that use"
            " source.archive"
        )


def _name_template(message: str) -> str:
    return message.replace("spec.template", "the Archive's spec.template")


def explain_worker_failure(state: JobState) -> str:
    """The message of failed workers, without the advice that applies only to a ReplayJob."""
    message = state.failure[1] if state.failure else ""
    return _name_template((state.cause or message).rstrip("."))


async def allow_journal_writes(current: RestorePass) -> None:
    """Let the workers write to Sluice's own topics, which an entry in the audit log may have closed."""
    if current.cluster.spec.external is None:
        denials = {acl for topic in JOURNAL for acl in topic_deny_acls(topic, ["Write"])}
        if closed := denials & await current.admin.describe_acls(EVERYBODY):
            await current.admin.delete_acls(sorted(closed))


@dataclass
class _PreparedWorkers:
    work: WorkerPlan
    renew_at: datetime
    configs: Mapping[str, Mapping[str, str]]
    """Settings of the new topics, by name."""


class RestoreWorkers:
    """Runs the workers of restores, which are those of replays."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._jobs = WorkerJobs(context)
        self._credentials = WorkerCredentials(context)
        self._access = ArchiveAccessKeeper(context)
        self._prepared: dict[Key, _PreparedWorkers] = {}
        self._moved: dict[Key, tuple[object, datetime, ReplayOutage | None]] = {}

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's workers."""
        self._prepared.pop(key, None)
        self._moved.pop(key, None)
        self._jobs.forget(key)
        self._access.forget(key)

    async def commit_starts(self, current: RestorePass, plan: RestorePlan) -> None:
        """Commit the start positions, after removing what a restore has left whose topics were deleted."""
        self.forget(current.cluster.key)
        await self.pause(current)
        await current.admin.delete_group(current.run_name)
        ranges = plan.ranges
        starts: dict[int, dict[TopicPartition, int]] = defaultdict(dict)
        for place, shard in plan.assign_shards().items():
            starts[shard][place] = ranges[place][0]
        await commit_starts(current.admin, self._context.fence, current.run_name, starts)

    async def keep_running(
        self,
        current: RestorePass,
        record: RestoreRecord,
        name: str,
        positions: Positions,
        skipped: Collection[str] = (),
    ) -> str:
        """Start a restore's workers or keep them running, and return why they aren't advancing, or an empty string.

        ``name`` is the name of the Archive. ``skipped`` are the objects, and directories of objects, whose offsets the
        workers skip if they are damaged. Raise `UserError` if the workers have failed, or if the Archive now refers to
        another archive.
        """
        context = self._context
        key = current.cluster.key
        plan = record.plan
        archive = context.archives.find(key.namespace, name)
        repository = await context.archives.open(archive, tuple(skipped))
        require_same_archive(archive, repository.identity.archive_id, plan.archive_id, "restore")
        # Workers use the archive writer's pod template, because its ServiceAccount may give access to the bucket.
        workers = replace(current.describe_workers(plan), template=archive.spec.template)
        await allow_journal_writes(current)
        prepared = self._prepared.get(key)
        if prepared is None or context.clock() >= prepared.renew_at:
            prepared = self._prepared[key] = await self._prepare(current, record, workers)
        state = await self._jobs.observe(workers, prepared.work)
        if state.failure is not None:
            raise block_restore(
                f"{explain_worker_failure(state)}. After you have fixed this, delete Job"
                f" {workers.objects.job}. New workers will then continue after the last restored record"
            )
        compacted = choose_compaction_limits(plan, prepared.configs, all_held_topics(context.index).within(key))
        options = RestoreOptions(tuple(sorted(skipped)), compacted, self._count_keys(workers.template))
        await self._access.keep(workers, archive, repository, options)
        if not state.exist:
            await self._jobs.start(workers, prepared.work)
        return self._explain_delay(key, positions) or self._explain_failure(key, positions, plan.assign_shards)

    async def pause(self, current: RestorePass) -> None:
        """Delete the workers and their copy of the root key. `keep_running` starts new ones."""
        objects = RESTORE_WORKERS.objects(current.cluster)
        await self._access.withdraw(objects)
        await delete_worker_job(self._context.kube, objects)

    async def withdraw_unused_key(self, cluster: Cluster) -> None:
        """Delete the copy of the root key, unless workers may still run."""
        objects = RESTORE_WORKERS.objects(cluster)
        job = await find_worker_job(self._context.kube, objects)
        if job is None or worker_state(job, ()).failure is not None or job.get("status", {}).get("completionTime"):
            await self._access.withdraw(objects)

    def _count_keys(self, template: WorkerPodTemplate | None) -> int:
        """The keys that a worker has memory for."""
        template = with_default_resources(template, self._context.settings.worker_resources)
        resources = (template and template.resources) or WorkerResources()
        memory = (resources.lay_over(USUAL_WORKER_RESOURCES).limits or {})["memory"]
        return count_trackable_keys(int(parse_quantity(memory) - parse_quantity(LEAST_WORKER_MEMORY)))

    def _explain_delay(self, key: Key, positions: Positions) -> str:
        delay = self._jobs.pods.explain_delay(key, self._context.clock(), has_other_cause=False)
        return _name_template(delay or self._explain_outage(key, positions))

    def _explain_failure(
        self, key: Key, positions: Positions, list_shards: Callable[[], Mapping[TopicPartition, int]]
    ) -> str:
        """Describe the failure of a worker that has made no progress since, if any."""
        failure = self._jobs.pods.explain_failure(
            key, lambda worker: read_worker_progress(positions, list_shards(), worker)
        )
        return _name_template(failure or "")

    def _explain_outage(self, key: Key, positions: Positions) -> str:
        """Describe the outage because of which a worker has exited since the ``positions`` last changed, if any."""
        known = self._moved.get(key)
        progress = {place: (at.offset, at.note) for place, at in positions.items()}
        moved_at, outage = known[1:] if known and known[0] == progress else (self._context.clock(), None)
        outage = find_outage(self._jobs.pods.last_observation(key).exits, outage, moved_at)
        self._moved[key] = progress, moved_at, outage
        return f"the workers are retrying: {outage.message}" if outage else ""

    async def _prepare(self, current: RestorePass, record: RestoreRecord, workers: WorkerSet) -> _PreparedWorkers:
        """Grant the workers their credentials and build their assignment, which are valid until ``renew_at``.

        Existing workers are removed if their route to Kafka has changed.
        """
        await self._jobs.prepare(workers)
        present = await self._jobs.read_accesses(workers, _EPOCH)
        routes = await find_routes(self._context, workers, present)
        if present not in (None, routes.accesses):
            await self._jobs.remove_for_new_route(workers, _EPOCH)
        renew_at = await self._grant(current, workers, routes)
        settings = BATCH_LIMIT, COMPACTION_LAG, DELETE_RETENTION
        found = await current.admin.describe_topic_configs(dict.fromkeys(record.topic_ids, settings))
        configs = {
            name: {key: setting.value for key, setting in reported.items() if setting.value}
            for name, reported in found.items()
        }
        limits = {name: int(config.get(BATCH_LIMIT, 0)) for name, config in configs.items()}
        name = f"{current.cluster.namespace}/{current.cluster.name}"
        assignment = build_assignment(record.plan, name, current.run_name, routes.target, record.topic_ids, limits)
        shards = len({part.shard for part in assignment.slices})
        return _PreparedWorkers(WorkerPlan(encode_assignment(assignment), shards, _EPOCH), renew_at, configs)

    async def _grant(self, current: RestorePass, workers: WorkerSet, routes: AccessRoutes) -> datetime:
        """Give the workers their credentials and their pace. Returns the time at which to call this again."""

        async def connect(_: WorkerCluster) -> KafkaAdmin:
            return current.admin

        with explain_refusals():
            granted = await self._credentials.grant(workers, connect, routes)
            await self._jobs.set_pace(workers, Rates().to_json())
        return granted.renew_at

    async def stop(self, current: RestorePass, plan: RestorePlan, written: Collection[str]) -> None:
        """Take the workers' ACLs, delete them, and end their transactions in the ``written`` topics.

        Afterwards, all positions are final.
        """
        await self.remove(current, plan)
        await end_transactions(current.admin, self._context.fence, current.run_name, plan.parallelism, written)

    async def remove(self, current: RestorePass, plan: RestorePlan) -> None:
        """Take the workers' ACLs, and delete the workers. Their transactions may remain open."""
        kube = self._context.kube
        objects = current.describe_workers(plan).objects
        self.forget(current.cluster.key)
        await self.pause(current)
        await delete_grant(kube, objects)
        secret = await kube.get("v1", "Secret", objects.namespace, objects.secret)
        await revoke_credentials(current.admin, current.run_name, current.cluster, secret)
        await kube.delete("v1", "Secret", objects.namespace, objects.secret)
        for name in (objects.plan(_EPOCH - 1), objects.plan(_EPOCH), objects.pace):
            await kube.delete("v1", "ConfigMap", objects.namespace, name)
