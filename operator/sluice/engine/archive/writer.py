"""The writer of an Archive: its topics, keys, credentials and Job, for as long as the Archive may write."""

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.archive import WRITER_GROUPS
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, Key
from sluice.api.reasons import Reason
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.finalizers import add_finalizer
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_policies
from sluice.engine.workers.credentials import WorkerCredentials, revoke_workers
from sluice.engine.workers.jobs import WorkerJobs, delete_worker_job, explain_refusals, find_worker_job
from sluice.engine.workers.listener_choice import AccessRoutes, find_routes
from sluice.engine.workers.pods import list_worker_pods
from sluice.engine.workers.worker_set import WorkerCluster, WorkerKind, WorkerPlan, WorkerSet, epoch_of_digest
from sluice.journal import audit, group_snapshots, ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.errors import NotFoundError
from sluice.manifests import archives as manifests
from sluice.manifests.labels import FILES_CHANGED_ANNOTATION
from sluice.manifests.workers import WorkerObjects, is_controlled_by, plan_digest_of, sha256
from sluice.plan.archive.clock_skew import find_future_time
from sluice.plan.archive.commits import WRITER_CLOCK
from sluice.plan.archive.expiry import find_keep_in_force, find_longest_keep
from sluice.plan.archive.health import WriterTrouble, read_time
from sluice.plan.archive.repairs import list_repairs
from sluice.plan.archive.topic_selection import PreviousSelection, select_topics
from sluice.plan.archive.writer_capacity import count_excess_topics, count_key_days, leave_out_excess_topics
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.pod_start_problems import has_ended
from sluice.plan.times import format_time
from sluice.plan.warnings.warning_codes import list_texts
from sluice.plan.workers.pods import worker_exits, worker_state
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.errors import BadPlanError, ExitCode

ARCHIVE_WORKERS: Final = WorkerKind("Archive", "archive", lambda archive: f"{archive.namespace}/{archive.name}")
OWN_TOPICS: Final = (ledger.TOPIC, audit.TOPIC, group_snapshots.TOPIC)
_RESTART_AFTER: Final = timedelta(seconds=30)
"""Pause after a failure. Kubernetes' own would grow to several minutes."""
_RETRIES: Final = 1_000_000
"""Kubernetes restarts the writer also while no operator runs."""


def writer_group(archive: Archive) -> str:
    """The consumer group with a copy of the writer's positions."""
    return f"{WRITER_GROUPS}{archive.namespace}.{archive.name}"


def describe_writer(archive: Archive, topics: Iterable[str] = ()) -> WorkerSet:
    """The writer, with the ACLs to read these topics."""
    names = tuple(sorted(topics))
    acls = (
        *(("Topic", name, "DescribeConfigs") for name in names),
        ("Topic", "*", "Describe"),
        ("Group", writer_group(archive), "Read"),
        ("Group", "*", "Describe"),
        ("TransactionalId", "*", "Describe"),
        ("Cluster", "kafka-cluster", "Describe"),
    )
    cluster = WorkerCluster(cluster=archive.spec.cluster_ref, reads=names, commits=False, further_acls=acls)
    return WorkerSet(
        kind=ARCHIVE_WORKERS,
        owner=archive,
        clusters=(cluster,),
        has_started=archive.status.writer_since is not None,
        template=archive.spec.template,
        backoff_limit=_RETRIES,
        quota=None,
    )


async def select_archived_topics(scan: ArchiveScan) -> None:
    """Step: choose among Kafka's topics."""
    index = scan.context.index
    key = scan.cluster.key
    in_kafka = await scan.admin.describe_topics()
    if ledger.TOPIC not in in_kafka:  # or else a point could have the records of the first replay, and no ledger
        with suppress(KafkaRefusedError):  # then no replay begins either
            in_kafka[ledger.TOPIC] = await ledger.Ledger(scan.admin, scan.context.fence).create_topic()
    bodies = [*index.of_cluster(key, "Topic"), *index.of_cluster(key, "DeletedTopic")]
    so_far = await _recall_selection(scan, in_kafka)
    policies = find_policies(scan.context, scan.cluster, in_kafka, lambda policy: policy.residency)
    scan.selection = select_topics(scan.archive.spec, scan.cluster, in_kafka, bodies, policies, OWN_TOPICS, so_far)


async def limit_archived_topics(scan: ArchiveScan) -> None:
    """Step: leave out the new topics for which the writer's Secret has no room, so that the others go on."""
    if count_excess_topics(scan.selection):
        known = await _read_topics(scan.context, scan.archive) or scan.repository.catalog.head
        scan.selection = leave_out_excess_topics(scan.selection, set(known.names.values() if known else ()))


async def _recall_selection(scan: ArchiveScan, in_kafka: Mapping[str, TopicDescription]) -> PreviousSelection:
    """Return the ids of the topics that have been archived so far, and of those that have been left out.

    They come from the archive writer's Secret, and from the last commit for topics that the Secret doesn't list. After
    a change of ``spec.topics``, both sets are empty, so that the selection starts again.
    """
    in_secret = await _read_topics(scan.context, scan.archive)
    head = scan.repository.catalog.head
    if in_secret is not None and in_secret.chosen_by != _hash_topics(scan.archive):
        return PreviousSelection()
    in_secret = in_secret or WriterTopics()
    committed = head.names if head else {}
    if head and head.timeline < scan.timeline.number and scan.timeline.restored_commit is not None:
        # A restore gives the topics new ids, so those of the previous archive generation are matched by name.
        committed = {in_kafka[name].id: name for name in committed.values() if name in in_kafka}
    return PreviousSelection(in_secret.names.keys() | (committed.keys() - in_secret.others), in_secret.others)


def _hash_topics(archive: Archive) -> str:
    return sha256(json.dumps(archive.spec.topics.manifest(), sort_keys=True))


async def _read_topics(context: Context, archive: Archive) -> WriterTopics | None:
    objects = ARCHIVE_WORKERS.objects(archive)
    found = await context.kube.get("v1", "Secret", archive.namespace, manifests.topics_secret_name(objects))
    try:
        return WriterTopics.from_bytes(manifests.read_topics_file(objects, found))
    except BadPlanError:
        return None


async def revoke_writer(context: Context, archive: Archive) -> None:
    """Take away the writer's ACLs, its Job and its keys."""
    keys = manifests.topics_secret_name(ARCHIVE_WORKERS.objects(archive))
    await context.kube.delete("v1", "Secret", archive.namespace, keys)
    await revoke_workers(context, describe_writer(archive))


async def stop_writer(scan: ArchiveScan) -> None:
    """Stop the writer of an Archive that may no longer write, if it has one."""
    if scan.archive.status.writer_since is not None:
        await revoke_writer(scan.context, scan.archive)
        await scan.store({"writerSince": None})


@dataclass
class _WriterState:
    """``keys_for`` is what the keys in ``topics`` were made for, and ``syncs`` are still to ask of the kubelet."""

    topics: WriterTopics = field(default_factory=WriterTopics)
    keys_for: object = None
    syncs: int = 0
    failure: WriterTrouble | None = None
    notes: set[str] = field(default_factory=set)


class ArchiveWriters:
    """Step: run the writer. It is started again after any failure, and replaced for another image or assignment."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._jobs = WorkerJobs(context)
        self._credentials = WorkerCredentials(context)
        self._states: dict[Key, _WriterState] = {}

    def forget(self, key: Key) -> None:
        """Drop what is remembered about an Archive."""
        self._jobs.forget(key)
        self._states.pop(key, None)

    async def __call__(self, scan: ArchiveScan) -> None:
        """Run the step. ACLs come before the file that names a topic, and both before the Job."""
        state = self._states.setdefault(scan.archive.key, _WriterState())
        workers = describe_writer(scan.archive, scan.selection.names.values())
        await add_finalizer(self._context, scan.archive)
        await self._jobs.prepare(workers)
        routes = await self._grant(workers, scan.admin)
        if not workers.has_started:
            await scan.store({"writerSince": format_time(self._context.clock())})
        with explain_refusals():
            await self._write_topics(scan, state, workers.objects)
        scan.has_writer_keys = True
        await self._run_job(workers, await self._plan(scan, workers.objects, routes), state)
        delay = self._jobs.pods.explain_delay(
            scan.archive.key, scan.archive.created, has_other_cause=bool(state.failure)
        )
        scan.trouble = (
            WriterTrouble(Reason.WORKERS_NOT_STARTED, delay, self._context.clock()) if delay else state.failure
        )
        scan.has_writer = True

    async def renew_credentials(self, archive: Archive) -> None:
        """Keep a running writer connected to Kafka while the operator can't open the archive."""
        if (
            archive.status.writer_since is not None
            and (given := await _read_topics(self._context, archive)) is not None
        ):
            admin = await self._context.clusters.connect(archive.spec.cluster_ref, archive.namespace)
            await self._grant(describe_writer(archive, given.names.values()), admin)

    async def _grant(self, workers: WorkerSet, admin: KafkaAdmin) -> AccessRoutes:
        """Give the writer its credentials and ACLs, publish each new warning once, and return how it reaches Kafka."""

        async def connect(_: WorkerCluster) -> KafkaAdmin:
            return admin

        routes = await find_routes(self._context, workers, None)
        with explain_refusals():
            grant = await self._credentials.grant(workers, connect, routes)
        state = self._states.setdefault(workers.owner.key, _WriterState())
        notes = {*list_texts(grant.notes), *(route.note.text for _, route in routes.by_cluster if route.note)}
        for note in sorted(notes - state.notes):
            workers.publish_event(self._context, "Warning", note)
        state.notes = notes
        return routes

    async def _write_topics(self, scan: ArchiveScan, state: _WriterState, objects: WorkerObjects) -> None:
        """Give the writer its topics and their encryption keys, in the Secret that it mounts."""
        repository = scan.repository
        selection = scan.selection
        head = repository.catalog.head
        keys = state.topics.keys
        index_keys = state.topics.index_keys
        days = _list_key_days(scan, self._context.clock())
        keyrings = await repository.keyrings.poll_fingerprints(days)
        # The keys are read from the bucket again only when one of these values has changed.
        keys_for = (repository.identity, repository.catalog.amendments.count, set(selection.names), days, keyrings)
        if keys_for != state.keys_for:
            keys = await repository.keyrings.ensure(selection.names, days)
            index_keys = await repository.keyrings.index_keys()

        before = await _read_topics(self._context, scan.archive)
        topics = WriterTopics.update(before, selection.names, selection.all_ids, keys, index_keys)
        future_ms = find_future_time(head, self._context.archives.read_clock_ms())
        state.topics = _add_instructions(replace(topics, future_ms=future_ms), scan)
        state.keys_for = keys_for
        if state.topics == before:
            return

        await self._context.kube.apply(manifests.topics_secret(objects, state.topics.to_bytes()))
        waits_for_clock = future_ms and head and WRITER_CLOCK in head.stuck
        if before is not None and (before.keys != keys or waits_for_clock):
            # The writer needs the new file soon, so `_follow_job` asks its kubelet to update the mounted Secret.
            state.syncs = 2

    async def _plan(self, scan: ArchiveScan, objects: WorkerObjects, routes: AccessRoutes) -> WorkerPlan:
        """Build the archive writer's assignment and program. Both are identified by the assignment's hash."""
        archive = scan.archive
        spec = scan.archive.spec
        bucket = await self._context.archives.read_bucket(archive, for_pod=True)
        assignment = WriterAssignment(
            name=f"{archive.namespace}/{archive.name}",
            kafka=routes.source,
            kafka_id=scan.kafka_id,
            group=writer_group(archive),
            archive_id=scan.repository.identity.archive_id,
            timeline=scan.timeline.number,
            url=spec.storage.url,
            keep_seconds=milliseconds(find_longest_keep(archive)) // 1000,
            lock_seconds=milliseconds(find_keep_in_force(archive)) // 1000,
            endpoint=spec.storage.endpoint,
            region=spec.storage.region,
            ca=bucket.ca,
            server_side_encryption=bucket.server_side_encryption,
            kms_key_id=bucket.kms_key_id,
            lock=spec.lock.value if spec.lock else None,
        ).to_json()
        digest = sha256(assignment)
        program = manifests.writer_program(objects, epoch_of_digest(digest), digest, spec.storage.secret_name)
        return WorkerPlan(assignment, 1, epoch_of_digest(digest), program)

    async def _run_job(self, workers: WorkerSet, plan: WorkerPlan, state: _WriterState) -> None:
        """Look after the writer's Job, and start one if there is none afterwards."""
        now = self._context.clock()
        job = await find_worker_job(self._context.kube, workers.objects)
        if job is not None:
            await self._follow_job(workers, plan, state, job, now)
        observed = await self._jobs.observe(workers, plan)
        if not observed.exist:
            await self._jobs.start(workers, plan)

    async def _follow_job(
        self, workers: WorkerSet, plan: WorkerPlan, state: _WriterState, job: Mapping[str, Any], now: datetime
    ) -> None:
        """Report a failure, and delete the Job if it is outdated or has stopped. Otherwise, refresh its pods' files."""
        kube = self._context.kube
        objects = workers.objects
        listed = await list_worker_pods(kube, objects.namespace, objects.job)  # also those of previous Jobs
        pods = [pod for pod in listed if is_controlled_by(pod, job["metadata"]["uid"])]

        known_failure = state.failure
        state.failure = _find_failure(job, pods, known_failure, now)
        if state.failure and state.failure != known_failure:  # Ready reports it only once the restore point is old
            workers.publish_event(self._context, "Warning", state.failure.message, Reason.WORKER_FAILED)

        running = [pod for pod in pods if not has_ended(pod)]
        if not manifests.runs_program(job, self._context.settings.operator_image, plan.program):
            digest = plan_digest_of(job)
            if digest is not None and digest != sha256(plan.assignment):
                await kube.delete("v1", "ConfigMap", objects.namespace, objects.plan(epoch_of_digest(digest)))
            await delete_worker_job(kube, objects)
        elif not running and _is_restart_due(job, pods, now):
            await delete_worker_job(kube, objects)
        elif state.syncs:  # twice, since a kubelet may sync before it has heard of the new Secret
            await self._request_sync(objects.namespace, running, f"{format_time(now)}.{state.syncs}")
            state.syncs -= 1

    async def _request_sync(self, namespace: str, pods: Iterable[Mapping[str, Any]], token: str) -> None:
        """Change an annotation of the pods, so that their kubelets update the mounted files."""
        patch = {"metadata": {"annotations": {FILES_CHANGED_ANNOTATION: token}}}
        for pod in pods:
            with suppress(NotFoundError):
                await self._context.kube.patch("v1", "Pod", namespace, pod["metadata"]["name"], patch)


def _list_key_days(scan: ArchiveScan, now: datetime) -> list[str]:
    """The days for which the writer gets encryption keys."""
    count = count_key_days(scan.selection)
    days = _list_days(now, count)
    head = scan.repository.catalog.head
    if scan.is_writer_behind and head is not None:  # it may be the operator's clock that is wrong
        by_writer_clock = _list_days(read_time(head.time_ms), 2)
        return sorted({*by_writer_clock, *days[: count - 2]})
    return days


def _add_instructions(topics: WriterTopics, scan: ArchiveScan) -> WriterTopics:
    """Add what the writer has to know about its topics apart from their names and keys."""
    names = scan.selection.names
    residency = scan.selection.residency
    connect_topics = scan.archive.spec.topics.connect_offsets or ()
    return replace(
        topics,
        chosen_by=_hash_topics(scan.archive),
        repairs=list_repairs(scan.damage),
        connect_offsets=frozenset(topic_id for topic_id, name in names.items() if name in connect_topics),
        has_standby=scan.handover is not None,
        residency={topic_id: residency[name] for topic_id, name in names.items() if name in residency},
    )


def _is_restart_due(job: Mapping[str, Any], pods: Sequence[Mapping[str, Any]], now: datetime) -> bool:
    """Whether a Job without a running pod has to be replaced now."""
    last_exit = max((end.at for end in worker_exits(pods) if end.at), default=None)
    if last_exit is None:
        return worker_state(job, ()).failure is not None
    return abs(now - last_exit) >= _RESTART_AFTER


def _list_days(first: datetime, number: int) -> list[str]:
    return [f"{first + timedelta(days=ahead):%Y-%m-%d}" for ahead in range(number)]


def _find_failure(
    job: Mapping[str, Any], pods: Iterable[Mapping[str, Any]], known: WriterTrouble | None, now: datetime
) -> WriterTrouble | None:
    """The archive writer's newest failure. If the Job and its pods show none, the ``known`` failure is kept."""
    pods = list(pods)
    last = next((end for end in worker_exits(pods) if end.exit_code not in (0, ExitCode.STOPPED)), None)
    if last is None:
        failure = worker_state(job, pods).failure
        return WriterTrouble(Reason.WORKER_FAILED, failure[1], now) if failure else known
    cause = last.error or f"its exit code was {last.exit_code}" + (
        ". If it ran out of memory, increase spec.template.resources.limits.memory" if last.exit_code == 137 else ""
    )
    message = f"the archive writer failed, and Sluice is restarting it: {cause}"
    return WriterTrouble(Reason.WORKER_FAILED, message, last.at or now)
