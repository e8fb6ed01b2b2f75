"""Writes a replay's plan to the audit log and checks its approvals, before the replay changes anything."""

from collections.abc import Iterable

from sluice.api.objects import ReplayJob
from sluice.api.replay import Mode
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_rewind import RewindStatus
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.runtime.approval_bypass_reporting import report_broken_glass
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import approvals_for
from sluice.plan.approval.approvers import decide_approval
from sluice.plan.replay.planning.redrive import origin_topics
from sluice.plan.replay.planning.target import destination_cluster
from sluice.plan.replay.status_messages import ReplayReport, report_approved, report_awaiting_approval


async def check_approvals(
    context: Context,
    job: ReplayJob,
    planned: str,
    topics: Iterable[str],
    why: str = "",
    **plan: ReplayPlan | RewindStatus,
) -> ReplayReport | None:
    """Report that a replay waits for approvals, or has just got them; None if it may begin as it is.

    An object whose replay has begun is never checked again, whatever becomes of policies.

    Args:
        planned: the plan in words.
        topics: Kafka's names of the topics that are written to, or in which a group is moved.
        why: a prefix for the waiting message, if the need for approvals is surprising.
        plan: the plan, under the name of its status field.

    Raises:
        KafkaUnreachableError, KafkaRefusedError: the audit log can't be written, so nothing begins.
    """
    (plan_hash,) = (frozen.hash for frozen in plan.values())
    await ReplayAudit(context).record_approvals(job, plan_hash)
    needed = count_needed_approvals(context, job, topics)
    ruling = decide_approval(job.name, job.annotations, needed, plan_hash, job.status.approval)
    if ruling.waits is not None:
        return report_awaiting_approval(job, planned, why + ruling.waits, **plan)
    if ruling.approval is not None and ruling.approval != job.status.approval:
        report_broken_glass(context, job, ruling.approval)
        return report_approved(ruling.approval)
    return None


def count_needed_approvals(context: Context, job: ReplayJob, topics: Iterable[str]) -> int:
    """The number of approvals that a replay to these topics needs, counting the topics that it reads.

    The policy of a source topic counts because workers may read that topic, while the requester perhaps may not.
    """
    cluster, source = (
        context.clusters.resolve(named, job.namespace)
        for named in (destination_cluster(job.spec), job.spec.cluster_ref)
    )
    # ``pointed`` are the topics from which a Redrive fetches the records that its dead letters point to.
    read, pointed = ((), ()) if job.spec.mode is Mode.REWIND else (job.spec.sources, origin_topics(job.spec))
    return max(approvals_for(context, cluster, (*topics, *pointed)), approvals_for(context, source, read))
