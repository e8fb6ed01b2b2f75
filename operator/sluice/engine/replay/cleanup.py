"""Cleanup after a replay: its workers, credentials, open transactions and object. Every step can be repeated."""

import logging
from collections.abc import Mapping
from functools import partial

from sluice.api.base import API_VERSION
from sluice.api.objects import Key, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED, Mode, ReplayPhase, ReplayProgress
from sluice.api.replay_plan import Place
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.clusters import worker_clusters
from sluice.engine.replay.identity import ledger_key_of, objects_of, positions_of, run_name_of
from sluice.engine.replay.outcomes import enter_stop
from sluice.engine.runtime.deletion import Errors, try_last_cleanup
from sluice.engine.runtime.finalizers import finalizer_of, is_gone_or_deleting, remove_finalizer
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.credentials import revoke_credentials
from sluice.engine.workers.jobs import delete_grant, delete_worker_job, has_running_sidecars
from sluice.engine.workers.passwords import login_of
from sluice.engine.workers.worker_set import WorkerCluster, run_on_clusters
from sluice.journal.ledger import LedgerState
from sluice.journal.replay_positions import end_transactions
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.read_only import says_read_only
from sluice.plan.replay.parallelism_change import producer_count
from sluice.plan.replay.progress import CommittedPosition, final_progress
from sluice.plan.replay.suspend_resume_cancel import apply_control_tokens, wanted_state
from sluice.plan.replay.time_to_live import outlives_ttl
from sluice.plan.times import format_time
from sluice.plan.workers.logins import generation_of

logger = logging.getLogger(__name__)


async def clean_up_ended(context: Context, job: ReplayJob) -> None:
    """Delete the credentials of a replay that has ended, unless the target is read-only now."""
    if finalizer_of(job.key.kind) not in job.finalizers:
        return
    await _end_archive_access(context, job)
    if not _is_read_only(context, job, worker_clusters(job)[0]):
        if job.status.phase in (ReplayPhase.FAILED, ReplayPhase.CANCELLED) or await has_running_sidecars(
            context.kube, objects_of(job)
        ):
            await delete_worker_job(context.kube, objects_of(job))
        await _revoke_everywhere(context, job)
        await remove_finalizer(context, job)


async def clean_up_deleted(context: Context, job: ReplayJob) -> None:
    """Clean up after an object that is being deleted, and remove its finalizer."""
    if finalizer_of(job.key.kind) not in job.finalizers:
        return
    await delete_worker_job(context.kube, objects_of(job))
    await _end_archive_access(context, job)
    # A cleanup that fails must not keep the namespace from being deleted, so this is only a last attempt.
    if await is_gone_or_deleting(context, "v1", Key("Namespace", "", job.namespace)):

        async def undo(_: list[ReplayJob]) -> Errors:
            await _revoke_everywhere(context, job)
            return {}

        for error in (await try_last_cleanup([job], undo)).values():
            raise error
    else:
        await _revoke_everywhere(context, job)
    await remove_finalizer(context, job)


async def delete_if_expired(context: Context, job: ReplayJob) -> float | None:
    """Delete the object if its TTL is over. Returns the seconds left; None if it is kept."""
    if outlives_ttl(job.spec, job.status.phase):
        return None
    now = context.clock()
    ttl = job.spec.ttl_seconds_after_finished
    ended = job.status.completion_time
    left = None if ttl is None or ended is None or job.paused else ttl - (now - ended).total_seconds()
    if left is not None and left <= 0:
        await context.kube.delete(API_VERSION, job.key.kind, job.namespace, job.name, uid=job.uid)
    return left


async def _end_archive_access(context: Context, job: ReplayJob) -> None:
    if job.spec.archive is not None:
        await delete_grant(context.kube, objects_of(job))


async def _revoke_everywhere(context: Context, job: ReplayJob) -> None:
    """Revoke the workers' credentials in each cluster, then delete the Secrets that record them."""
    for secret in await run_on_clusters(worker_clusters(job), partial(_revoke_in_cluster, context, job)):
        if secret is not None:
            await context.kube.delete("v1", "Secret", job.namespace, secret)


async def _revoke_in_cluster(context: Context, job: ReplayJob, side: WorkerCluster) -> str | None:
    """In one cluster, revoke the workers' access and then abort their transactions, so that no new one can begin.

    ``side.commits`` is true for the target cluster, which has the replay's transactions and ledger. Return the name of
    the Secret to delete, or None if the cluster itself is gone or being deleted.
    """
    key = cluster_key(side.cluster, job.namespace)
    if await is_gone_or_deleting(context, API_VERSION, key):
        message = (
            "%s: %s was deleted. If that Kafka cluster is still running, delete the ACLs and credentials of all its "
            "users whose names start with %s"
        )
        logger.warning(message, job.key, key, run_name_of(job))
        return None
    secret_name = side.secret(objects_of(job))
    if _is_read_only(context, job, side):
        await _warn_of_kept_login(context, job, side)
        return secret_name
    cluster, admin = await context.clusters.connect_for_cleanup(key)
    is_unfinished = side.commits and job.status.phase not in ENDED
    if is_unfinished:
        # The cancellation is recorded first. If the namespace is being deleted, the later steps may never run.
        await _enter_cancelled(context, job, admin, None, {})
    secret = await context.kube.get("v1", "Secret", job.namespace, secret_name)
    try:
        await revoke_credentials(admin, run_name_of(job), cluster, secret)
    except KafkaRefusedError as error:
        if secret is not None or job.status.start_time is not None:
            raise
        # If Sluice may not create credentials, it may not list them either; that must not block the deletion.
        message = (
            "%s: Kafka refused the request to delete the workers' credentials. The ReplayJob is deleted anyway, "
            "because no credentials were ever created for it: %s"
        )
        logger.info(message, job.key, error.message)
    if side.commits and job.status.phase is not ReplayPhase.COMPLETED:
        shards = producer_count(job.status.plan) if job.status.plan else job.spec.parallelism
        await end_transactions(admin, context.fence, run_name_of(job), shards, side.writes)
        if is_unfinished:
            await _record_deletion(context, job, admin)
    return secret_name


def _is_read_only(context: Context, job: ReplayJob, side: WorkerCluster) -> bool:
    return says_read_only(context.index.get(cluster_key(side.cluster, job.namespace)))


async def _warn_of_kept_login(context: Context, job: ReplayJob, side: WorkerCluster) -> None:
    """Warn that the workers' own login stays in a read-only cluster, if they have one there."""
    secret = await context.kube.get("v1", "Secret", job.namespace, side.secret(objects_of(job)))
    login = login_of(secret)
    if login is None or generation_of(run_name_of(job), login.user) is None:
        return
    cluster = cluster_key(side.cluster, job.namespace)
    message = (
        f"{cluster} is read-only, so Sluice can't remove user {login.user}, which this replay's workers used, or its "
        "ACLs. Remove them with Kafka's own tools"
    )
    logger.warning("%s: %s", job.key, message)
    context.events.publish(job, "Warning", Reason.READ_ONLY, message)


async def _record_deletion(context: Context, job: ReplayJob, admin: KafkaAdmin) -> None:
    """Write the last ledger and audit log entries of a ReplayJob that is deleted before its replay has ended.

    The entries include the final progress, so they are written only now that no worker advances it.
    """
    measured = None
    positions: Mapping[Place, CommittedPosition] = {}
    if job.status.plan is not None:
        positions = await positions_of(admin, job)
        measured = final_progress(job.status.plan, positions, context.clock())
    await _enter_cancelled(context, job, admin, measured, positions)
    if job.spec.mode is Mode.REDRIVE and measured is not None:
        ledger = context.ledgers.open(admin)
        entry = await ledger.read(ledger_key_of(job))
        if entry is not None:
            await enter_stop(ledger, entry.with_handled(positions), measured)
    await ReplayAudit(context).record_deletion(job, measured or job.status.progress)


async def _enter_cancelled(
    context: Context,
    job: ReplayJob,
    admin: KafkaAdmin,
    measured: ReplayProgress | None,
    positions: Mapping[Place, CommittedPosition],
) -> None:
    """Record a deleted object's requested cancellation in the ledger, so that the replay can't be started again.

    A first call has no ``measured`` progress yet. A second call, after the workers were fenced, adds it to the entry.
    """
    if not wanted_state(apply_control_tokens(job.annotations, job.status.control)).gives_up:
        return
    ledger = context.ledgers.open(admin)
    entry = await ledger.read(ledger_key_of(job))
    if entry is None:
        return
    needs_counts = measured is not None and entry.state is LedgerState.CANCELLED and entry.uid == job.uid
    if needs_counts or entry.state in (LedgerState.PLANNED, LedgerState.STARTED):
        at = format_time(context.clock())
        if measured is not None:
            entry = entry.with_handled(positions)
        await ledger.write(entry.with_outcome(LedgerState.CANCELLED, job.uid, at, measured))
