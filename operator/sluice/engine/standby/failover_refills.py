"""Lets a failover begin a refill only if it can finish, because the topic might otherwise open without its records."""

from sluice.engine.restore.step import RESTORE_WORKERS
from sluice.engine.standby.refill_verification import RefillFindings
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.workers import StandbyWorkers, list_unassigned_topics
from sluice.engine.workers.jobs import find_worker_job
from sluice.engine.workers.pods import list_worker_pods
from sluice.manifests.workers import is_controlled_by
from sluice.plan.standby.progress import assess_progress
from sluice.plan.standby.refill_obstacles import NO_WORKERS
from sluice.plan.workers.pods import worker_state_in


def is_about_to_open(step: StandbyPass) -> bool:
    """Whether a failover or an opening is requested, or the standby has taken over and only waits for an Erasure."""
    return step.is_failing_over or step.current.is_opening or step.record.has_late_erasure


async def limit_refills_in_failover(
    step: StandbyPass, workers: StandbyWorkers, findings: RefillFindings
) -> RefillFindings:
    """The ``findings`` without the verified topics for which a failover or an opening can't start workers yet.

    A refill needs new pods, and a disaster may have taken their image or their Kubernetes nodes away.
    """
    if not is_about_to_open(step):
        step.known.checks.has_replaced_workers = False
        return findings
    if not findings.verified:
        return findings
    if list_unassigned_topics(step).issuperset(step.record.topics):
        return RefillFindings(set(), findings.obstacles | dict.fromkeys(findings.verified, NO_WORKERS))
    if not step.known.checks.has_replaced_workers:
        await _replace_workers(step, workers)
    elif await _have_workers_started(step):
        return findings
    return RefillFindings(set(), findings.obstacles)


async def _replace_workers(step: StandbyPass, workers: StandbyWorkers) -> None:
    """Delete the workers, so that the reconciliation starts new ones, once they have copied what a failover needs."""
    approved = step.record.promotion
    needed = step.record.last_commit or (approved.commit if approved else step.seen_commit)
    applied = assess_progress(step.record, {}, step.positions, step.given_up).commit
    if applied is None or applied >= needed:
        await workers.pause(step.current)
        step.known.checks.has_replaced_workers = True


async def _have_workers_started(step: StandbyPass) -> bool:
    kube = step.current.context.kube
    job = await find_worker_job(kube, RESTORE_WORKERS.objects(step.current.cluster))
    if job is None:
        return False
    meta = job["metadata"]
    pods = await list_worker_pods(kube, meta["namespace"], meta["name"])
    # The pods of the previous Job have the same label until they have stopped.
    new_pods = [pod for pod in pods if is_controlled_by(pod, meta["uid"])]
    running = [pod for pod in new_pods if worker_state_in(pod, "running") is not None]
    return len(running) >= step.record.parallelism
