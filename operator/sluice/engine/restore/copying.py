"""The workers of a restore: their start positions, assignment, credentials, grant and Job."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from sluice.api.objects import Key
from sluice.api.replay_progress import ReplayOutage
from sluice.archive.catalog import OffsetRanges
from sluice.archive.grants import WantedRanges
from sluice.engine.archive.grants import GrantKeeper
from sluice.engine.restore.step import JOURNAL, RestorePass, block_restore
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.credentials import WorkerCredentials, revoke_credentials
from sluice.engine.workers.jobs import WorkerJobs, delete_grant, delete_worker_job, explain_refusals
from sluice.engine.workers.routes import find_routes
from sluice.engine.workers.worker_set import WorkerCluster, WorkerPlan, WorkerSet
from sluice.journal.positions import commit_starts, end_transactions
from sluice.journal.restore_record import RestoreRecord
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.hold.deny_acls import EVERYBODY, topic_deny_acls
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.progress import find_outage
from sluice.plan.restore.consent import list_allowed_objects
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.progress import Positions, choose_next_ranges, list_bookmarks
from sluice.plan.restore.targets import BATCH_LIMIT
from sluice.plan.text import format_count
from sluice.worker.assignment import ArchiveReading, Assignment, KafkaAccess, Slice, TopicRoute
from sluice.worker.pace.rate import Rates

_LARGEST_ASSIGNMENT: Final = 1_000_000
"""A ConfigMap holds 1 MiB."""


def build_assignment(
    plan: RestorePlan, name: str, run: str, access: KafkaAccess, ids: Mapping[str, str], limits: Mapping[str, int]
) -> Assignment:
    """The workers' assignment. ``ids`` and ``limits`` of batches are those of the new topics, by name."""
    ranges, shards, bookmarks = plan.ranges, plan.assign_shards(), list_bookmarks(plan)
    topics = [topic for topic in plan.topics if any(place in ranges for place in topic.places)]
    numbers = {topic.name: number for number, topic in enumerate(topics)}
    return Assignment(
        name=name,
        source=access,
        target=access,
        group=run,
        transactional_id_prefix=run,
        routes=tuple(TopicRoute(t.name, t.source_id, t.name, ids[t.name], t.name, limits[t.name]) for t in topics),
        slices=tuple(Slice(numbers[at.topic], at.partition, *span, shards[at]) for at, span in ranges.items()),
        skip_expired=True,  # the plan tells the gaps, and the result any further ones
        archive=ArchiveReading(plan.archive_id),
        bookmarks=tuple(bookmarks[place] for place in ranges),
    )


def require_room(plan: RestorePlan) -> None:
    """Raise `UserError` if the workers' assignment won't fit into a ConfigMap."""
    ids = {topic.name: topic.source_id for topic in plan.topics}
    sample = build_assignment(plan, "", "", KafkaAccess(()), ids, dict.fromkeys(ids, 2**30))
    if len(sample.to_json()) > _LARGEST_ASSIGNMENT:
        raise block_restore(
            f"one restore can't copy {format_count(len(sample.routes), 'topic')} with"
            f" {format_count(len(sample.slices), 'partition')}."
            " Remove spec.restoreFrom, and copy the topics by ReplayJobs with source.archive"
        )


def _name_template(message: str) -> str:
    return message.replace("spec.template", "the Archive's spec.template")


@dataclass
class _PreparedWorkers:
    work: WorkerPlan
    renew_at: datetime


class RestoreWorkers:
    """Runs the workers of restores, which are those of replays."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._jobs = WorkerJobs(context)
        self._credentials = WorkerCredentials(context)
        self._grants = GrantKeeper(context)
        self._prepared: dict[Key, _PreparedWorkers] = {}
        self._moved: dict[Key, tuple[OffsetRanges, datetime, ReplayOutage | None]] = {}

    def forget(self, key: Key) -> None:
        """Drop what is remembered of a cluster's workers."""
        self._prepared.pop(key, None)
        self._moved.pop(key, None)
        self._jobs.forget(key)
        self._grants.forget(key)

    async def commit_starts(self, current: RestorePass, plan: RestorePlan) -> None:
        """Commit the start positions, after removing what a restore has left whose topics were deleted."""
        self.forget(current.cluster.key)
        await delete_worker_job(self._context.kube, current.describe_workers(plan).objects)
        await current.admin.delete_group(current.run_name)
        ranges = plan.ranges
        starts: dict[int, dict[TopicPartition, int]] = defaultdict(dict)
        for place, shard in plan.assign_shards().items():
            starts[shard][place] = ranges[place][0]
        await commit_starts(current.admin, self._context.fence, current.run_name, starts)

    async def keep_running(self, current: RestorePass, record: RestoreRecord, name: str, positions: Positions) -> str:
        """Give the workers what they need, from the Archive ``name``. Returns why they don't advance, if known.

        Raises:
            UserError: they have failed, or the Archive leads to another archive now.
        """
        context, key, plan = self._context, current.cluster.key, record.plan
        archive = context.archives.find(key.namespace, name)
        repository = await context.archives.open(archive, list_allowed_objects(current.restore_from))
        if (found := repository.identity.archive_id) != plan.archive_id:
            raise block_restore(
                f"{archive.key} leads to archive {found}, but the restore began with archive {plan.archive_id}."
                " Correct spec.restoreFrom.archive, or the Archive's spec.storage"
            )
        # The writer's ServiceAccount may have access to the bucket.
        template = archive.spec.template and archive.spec.template.model_copy(update={"service_account_name": None})
        workers = replace(current.describe_workers(plan), template=template)
        if current.cluster.spec.external is None:  # an entry in the audit log may close the journal at any time
            denials = {acl for topic in JOURNAL for acl in topic_deny_acls(topic, ["Write"])}
            if closed := denials & await current.admin.describe_acls(EVERYBODY):
                await current.admin.delete_acls(sorted(closed))
        prepared = self._prepared.get(key)
        if prepared is None or context.clock() >= prepared.renew_at:
            prepared = self._prepared[key] = await self._prepare(current, record, workers)
        ranges, commit = choose_next_ranges(plan, positions)
        await self._grants.keep(workers, repository, WantedRanges(ranges, as_of=commit, newest_copy=True))
        state = await self._jobs.observe(workers, prepared.work)
        if state.failure is not None:
            cause, *remedies = state.failure[1].rstrip(".").split(". ")
            why = ". ".join([cause, *(remedy for remedy in remedies if "ReplayJob" not in remedy)])
            raise block_restore(
                f"{_name_template(why)}. Once that is mended, delete Job {workers.objects.job}: new workers"
                " continue after the last restored record"
            )
        if not state.exist:
            await self._jobs.start(workers, prepared.work)
        delay = self._jobs.pods.explain_delay(key, context.clock(), has_other_cause=False)
        return _name_template(delay or self._explain_outage(key, ranges))

    def _explain_outage(self, key: Key, left: OffsetRanges) -> str:
        """The cause for which a worker has given up waiting, since the ranges that are ``left`` last changed."""
        known = self._moved.get(key)
        moved, outage = known[1:] if known and known[0] == left else (self._context.clock(), None)
        outage = find_outage(self._jobs.pods.last_observation(key).exits, outage, moved)
        self._moved[key] = left, moved, outage
        return f"the workers keep trying: {outage.message}" if outage else ""

    async def _prepare(self, current: RestorePass, record: RestoreRecord, workers: WorkerSet) -> _PreparedWorkers:
        async def connect(_: WorkerCluster) -> KafkaAdmin:
            return current.admin

        await self._jobs.prepare(workers)
        present = await self._jobs.read_accesses(workers, 0)
        routes = await find_routes(self._context, workers, present)
        if present not in (None, routes.accesses):
            await self._jobs.remove_for_new_route(workers, 0)
        with explain_refusals():
            granted = await self._credentials.grant(workers, connect, routes)
            await self._jobs.set_pace(workers, Rates().to_json())
        configs = await current.admin.describe_topic_configs(dict.fromkeys(record.topic_ids, (BATCH_LIMIT,)))
        limits = {name: int(config[BATCH_LIMIT].value or 0) for name, config in configs.items()}
        name = f"{current.cluster.namespace}/{current.cluster.name}"
        assignment = build_assignment(record.plan, name, current.run_name, routes.target, record.topic_ids, limits)
        shards = len({one.shard for one in assignment.slices})
        return _PreparedWorkers(WorkerPlan(assignment.to_json(), shards), granted.renew_at)

    async def stop(self, current: RestorePass, plan: RestorePlan) -> None:
        """Take the workers' rights, delete them, and end their transactions, so that all positions are final."""
        kube, objects = self._context.kube, current.describe_workers(plan).objects
        self.forget(current.cluster.key)
        await delete_worker_job(kube, objects)
        await delete_grant(kube, objects)
        secret = await kube.get("v1", "Secret", objects.namespace, objects.secret)
        await revoke_credentials(current.admin, current.run_name, current.cluster, secret)
        await kube.delete("v1", "Secret", objects.namespace, objects.secret)
        for name in (objects.plan(0), objects.pace):
            await kube.delete("v1", "ConfigMap", objects.namespace, name)
        written = sorted({place.topic for place in plan.ranges})
        await end_transactions(current.admin, self._context.fence, current.run_name, plan.parallelism, written)
