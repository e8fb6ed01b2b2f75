"""Replays that a cluster no longer allows: it is read-only, or refuses their namespace or names.

Their workers are stopped, and go on from their committed positions once the cluster allows them again.
"""

from dataclasses import dataclass
from typing import Final

from sluice.api.objects import Key, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay import Mode
from sluice.engine.replay.clusters import worker_clusters
from sluice.engine.replay.identity import objects_of
from sluice.engine.replay.suspend_resume_cancel import fence_workers, revoke_replay
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.tenants import find_tenant_error
from sluice.engine.user.access_removal import confirm_refusal, find_namespace_refusal
from sluice.engine.workers.jobs import delete_worker_job
from sluice.kafka.errors import KafkaError
from sluice.plan.read_only import says_read_only
from sluice.plan.replay.planning.target import destination_cluster

_RETRY_SECONDS: Final = 15.0
_READ_ONLY_SECONDS: Final = 60.0


@dataclass(frozen=True)
class ClusterStop:
    """The error that stops a replay in a cluster; unless ``is_complete``, its workers may still have their ACLs."""

    error: WaitingError | UserError
    is_complete: bool = True


async def stop_if_read_only(context: Context, job: ReplayJob) -> ClusterStop | None:
    """Stop a replay whose target is read-only; None if it may go on.

    A dry run only reads, so it goes on. A target that is missing or refuses the namespace is dealt with elsewhere.
    """
    if job.spec.dry_run:
        return None
    reference = job.spec.cluster_ref if job.spec.mode is Mode.REWIND else destination_cluster(job.spec)
    key = cluster_key(reference, job.namespace)
    # By the raw object: workers must also stop while the cluster is being deleted, or its spec can't be read.
    if not says_read_only(context.index.get(key)) or find_namespace_refusal(context, reference, job.namespace):
        return None
    stopped = await delete_worker_job(context.kube, objects_of(job))
    if stopped or job.status.start_time is not None:
        state = (
            "The workers are stopped, and Kafka keeps their committed positions for a limited time "
            "(offsets.retention.minutes, 7 days by default). The replay continues from those positions"
        )
    else:
        state = "The replay starts"
    message = (
        f"{key} is read-only, so this replay can't write to it. {state} when you set the cluster's "
        "spec.external.readOnly to false. To see the plan in the meantime, create a ReplayJob with spec.dryRun: true"
    )
    return ClusterStop(WaitingError(Reason.READ_ONLY, message, _READ_ONLY_SECONDS))


class RefusedNamespaces:
    """Revokes the access of replays whose namespace or names a cluster refuses, once for each replay."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._without_permissions: dict[Key, str] = context.index.make_cache("ReplayJob")
        """The UIDs of the replays whose access has been revoked."""

    async def stop(self, job: ReplayJob) -> ClusterStop | None:
        """Revoke the workers' access for a replay that has begun and may no longer use a cluster.

        Returns None if it may go on, or hasn't begun.
        """
        refusals = [
            (side.cluster, error)
            for side in worker_clusters(job)
            if (error := find_namespace_refusal(self._context, side.cluster, job.namespace)) is not None
        ]
        # A cluster that doesn't allow the namespace takes precedence over a tenant's restrictions.
        refused = refusals[0][1] if refusals else find_tenant_error(self._context, job)
        if refused is None or job.status.start_time is None:
            self._without_permissions.pop(job.key, None)
            return None

        # The access is revoked only once for each ReplayJob. A failed attempt is repeated.
        if self._without_permissions.get(job.key) != job.uid:
            try:
                if refusals:
                    await confirm_refusal(self._context, cluster_key(refusals[0][0], job.namespace), [job.namespace])
                await self._revoke_and_fence(job)
            except (KafkaError, WaitingError) as error:
                refused.message += (
                    ". The replay's workers may still have their ACLs in Kafka, and Sluice keeps trying to remove "
                    f"them: {error.message}"
                )
                refused.retry_after = _RETRY_SECONDS
                return ClusterStop(refused, is_complete=False)
            self._without_permissions[job.key] = job.uid
            message = f"the replay's workers were stopped and their ACLs were removed, because {refused.message}"
            self._context.events.publish(job, "Warning", refused.reason, message)
        refused.message += (
            ". Until then, this replay has no workers and no access to Kafka. Afterwards it continues from its "
            "committed positions, unless Kafka has deleted them, in which case it fails. Kafka deletes them after "
            "offsets.retention.minutes (by default 90 days in clusters that Sluice runs, and 7 days elsewhere)"
        )
        return ClusterStop(refused)

    async def _revoke_and_fence(self, job: ReplayJob) -> None:
        await revoke_replay(self._context, job)
        if job.status.plan is not None:
            _, admin = await self._context.clusters.connect_for_cleanup(
                cluster_key(worker_clusters(job)[0].cluster, job.namespace)
            )
            await fence_workers(self._context, job, admin, job.status.plan)  # else readers of the target would wait
