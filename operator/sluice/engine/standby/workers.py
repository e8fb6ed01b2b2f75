"""The workers of a standby. They are those of a restore, but run until the promotion."""

from collections.abc import Collection
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Key
from sluice.engine.restore.step import RESTORE_WORKERS, RestorePass, block_restore
from sluice.engine.restore.worker_setup import (
    LARGEST_ASSIGNMENT,
    RESTORE_LIMITS,
    RestoreWorkers,
    allow_journal_writes,
    encode_assignment,
    explain_worker_failure,
)
from sluice.engine.runtime.reconciler import Context
from sluice.engine.standby.step import StandbyPass
from sluice.engine.workers.jobs import find_worker_job
from sluice.engine.workers.listener_choice import find_routes
from sluice.engine.workers.worker_set import WorkerPlan, WorkerSet, epoch_of_digest
from sluice.journal.replay_positions import end_transactions
from sluice.manifests.names import OFFSET_MAP_TOPIC
from sluice.manifests.pods import container_of
from sluice.manifests.workers import WORKER_CONTAINER, plan_digest_of, sha256
from sluice.plan.restore.missing_records_confirmation import list_allowed_objects
from sluice.plan.restore.superseded import choose_compaction_limits
from sluice.plan.restore.targets import BATCH_LIMIT
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.topics import has_positions
from sluice.plan.text import format_count
from sluice.worker.assignment import ArchiveReading, Assignment, KafkaAccess, Slice, StandbyCopy, TopicRoute
from sluice.worker.restore.options import RestoreOptions

_RESTART_AFTER: Final = timedelta(seconds=30)
"""Nobody watches a standby, so failed workers are started again without a person."""


@dataclass(frozen=True)
class _StandbyWork:
    record: StandbyRecord
    unassigned: frozenset[str]
    access: KafkaAccess
    plan: WorkerPlan
    renew_at: datetime


def list_unassigned_topics(step: StandbyPass) -> frozenset[str]:
    """The topics that the workers don't get, because one partition that can't be written stops all of its worker's."""
    without_positions = (name for name, topic in step.record.topics.items() if not has_positions(topic, step.positions))
    return frozenset({*step.given_up, *without_positions})


def build_standby_assignment(
    record: StandbyRecord,
    name: str,
    run: str,
    access: KafkaAccess,
    limits: dict[str, int],
    unassigned: Collection[str] = (),
) -> Assignment:
    """Build the assignment that tells the workers which partitions to copy from the archive into the standby.

    ``run`` is the workers' group id and transactional id prefix. ``limits`` are the largest batches that the topics
    accept, by name. The topics in ``unassigned`` are left out. Each topic becomes a route, and each partition becomes a
    slice that refers to its route by index.
    """
    topics = [topic for _, topic in sorted(record.topics.items()) if topic.name not in unassigned]
    routes = []
    slices = []
    for route, topic in enumerate(topics):
        routes.append(
            TopicRoute(
                source=topic.name,
                source_id=topic.source_id,
                target=topic.name,
                target_id=topic.target_id,
                positions=topic.name,
                max_batch_bytes=limits[topic.name],
            )
        )
        slices += [
            Slice(topic=route, partition=number, start=fill.start, end=fill.end, shard=fill.shard)
            for number, fill in enumerate(topic.fills)
        ]
    fills = [fill for topic in topics for fill in topic.fills]  # in the order of the slices
    return Assignment(
        name=name,
        source=access,
        target=access,
        group=run,
        transactional_id_prefix=run,
        routes=tuple(routes),
        slices=tuple(slices),
        skip_expired=True,
        limits=RESTORE_LIMITS,
        archive=ArchiveReading(record.archive_id, commits=tuple(topic.fills[0].commit for topic in topics)),
        bookmarks=tuple((fill.start,) for fill in fills),
        standby=StandbyCopy(
            timeline=record.timeline,
            map_topic_id=record.map_topic_id,
            commits=tuple(fill.commit for fill in fills),
            state_routes=tuple(route for route, topic in enumerate(topics) if topic.ends_at_point),
            last_commit=record.last_commit,
            tail_commit=record.tail_commit,
        ),
    )


def require_fitting_assignment(record: StandbyRecord) -> None:
    """Raise `UserError` if the workers' assignment wouldn't fit into a ConfigMap."""
    sample = build_standby_assignment(record, "", "", KafkaAccess(()), dict.fromkeys(record.topics, 2**30))
    if len(encode_assignment(sample)) > LARGEST_ASSIGNMENT:
        raise block_restore(
            f"{format_count(len(record.topics), 'topic')} with {format_count(len(record.fills), 'partition')} are too"
            " many for a standby, so it doesn't add the new ones. Select fewer topics in the primary's Archive"
        )


class StandbyWorkers(RestoreWorkers):
    """Runs the workers, and replaces them after a failure, for other partitions, and for another release."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._work: dict[Key, _StandbyWork] = {}
        self._failed_at: dict[Key, datetime] = {}

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's workers."""
        super().forget(key)
        self._work.pop(key, None)
        self._failed_at.pop(key, None)

    async def pause(self, current: RestorePass) -> None:
        """Delete the workers, their assignment and their copy of the root key."""
        kube = self._context.kube
        objects = RESTORE_WORKERS.objects(current.cluster)
        job = await find_worker_job(kube, objects)
        if job is not None and (digest := plan_digest_of(job)):
            await kube.delete("v1", "ConfigMap", objects.namespace, objects.plan(epoch_of_digest(digest)))
        await super().pause(current)

    async def fence(self, current: RestorePass, record: StandbyRecord) -> None:
        """Delete the workers, and make sure that those whose pods are still running can't commit anything more."""
        await self.pause(current)
        await end_transactions(current.admin, self._context.fence, current.run_name, record.parallelism, ())

    async def keep_following(self, step: StandbyPass) -> str:
        """Keep the workers running with the current assignment, credentials and access to the archive.

        Their Job is replaced if the assignment or the image has changed, or a while after it has failed. Returns the
        reason why the workers don't advance, or an empty string if none is known.
        """
        context = self._context
        current = step.current
        key = step.current.cluster.key
        step.known.warnings.pop("workers", None)
        unassigned = list_unassigned_topics(step)
        if unassigned.issuperset(step.record.topics):
            await self.pause(current)
            return ""
        workers = current.describe_workers(step.record.plan, OFFSET_MAP_TOPIC)
        workers = replace(workers, template=step.archive.spec.template)
        now = context.clock()
        work = self._work.get(key)
        if work is None or work.record is not step.record or work.unassigned != unassigned or now >= work.renew_at:
            work = self._work[key] = await self._prepare_work(step, workers, unassigned)
        job = await find_worker_job(context.kube, workers.objects)
        if job is not None:
            running = plan_digest_of(job), container_of(job, WORKER_CONTAINER).get("image")
            is_restart_due = abs(now - self._failed_at.get(key, now)) >= _RESTART_AFTER
            if is_restart_due or running != (sha256(work.plan.assignment), context.settings.operator_image):
                await self.pause(current)
        state = await self._jobs.observe(workers, work.plan)
        if state.failure is not None:
            self._failed_at.setdefault(key, now)
            del self._work[key]  # their credentials may be the cause
            return f"{explain_worker_failure(state)}. Sluice is restarting the workers"
        self._failed_at.pop(key, None)
        # The plan's time is 0, so a fill keeps all tombstones, and all records of a topic with a compaction lag.
        compacted = choose_compaction_limits(
            step.record.plan, dict.fromkeys(step.record.topics, step.known.defaults), ()
        )
        skipped = list_allowed_objects(current.restore_from)
        options = RestoreOptions(skipped, compacted, self._count_keys(workers.template))
        await self._access.keep(workers, step.archive, step.repository, options)
        if not state.exist:
            await self._jobs.start(workers, work.plan)
        # Only a warning, because a worker that is being restarted mustn't block a promotion.
        failure = self._explain_failure(
            key, step.positions, lambda: {place: fill.shard for place, fill in step.record.fills.items()}
        )
        if failure:
            step.known.warnings["workers"] = [failure]
        return self._explain_delay(key, step.positions)

    async def _prepare_work(self, step: StandbyPass, workers: WorkerSet, unassigned: frozenset[str]) -> _StandbyWork:
        """Grant the workers their access to Kafka, and build their assignment unless the previous one still applies."""
        current = step.current
        record = step.record
        await self._jobs.prepare(workers)
        await allow_journal_writes(current)
        routes = await find_routes(self._context, workers, None)
        renew_at = await self._grant(current, workers, routes)
        before = self._work.get(current.cluster.key)
        if (
            before is not None
            and before.record is record
            and (before.unassigned, before.access) == (unassigned, routes.target)
        ):
            return replace(before, renew_at=renew_at)  # with many partitions, an assignment takes a second to build
        if BATCH_LIMIT in step.known.lifted:
            limits = dict.fromkeys(record.topics, int(step.known.lifted[BATCH_LIMIT]))
        else:
            found = await current.admin.describe_topic_configs(dict.fromkeys(record.topics, (BATCH_LIMIT,)))
            limits = {
                name: int(found[name][BATCH_LIMIT].value or 0) if found.get(name) else 0 for name in record.topics
            }
        name = f"{current.cluster.namespace}/{current.cluster.name}"
        assignment = build_standby_assignment(record, name, current.run_name, routes.target, limits, unassigned)
        text = encode_assignment(assignment)
        plan = WorkerPlan(text, record.parallelism, epoch_of_digest(sha256(text)))
        return _StandbyWork(record, unassigned, routes.target, plan, renew_at)
