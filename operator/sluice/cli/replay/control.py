"""Requests of ``sluice replay``: approve, suspend, resume, cancel, revoke or undo a replay.

An act is an annotation with a new token, under a field manager of its own, so a GitOps tool's apply doesn't remove it.
The annotation is merged rather than applied, because applying one annotation would remove the others.
"""

from typing import Final

import typer

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.objects import ReplayJob
from sluice.api.replay import ENDED, ReplayPhase
from sluice.api.replay_spec import Mode
from sluice.cli.kubernetes import annotate_resource, get_resource, new_request_token, with_kubernetes
from sluice.cli.plan_review import ApprovalFlags, approve_plan
from sluice.cli.replay.plan_output import describe_ready, format_plan
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.plan.replay.description.request import name_cluster
from sluice.plan.replay.suspend_resume_cancel import ControlAct, is_undo_pending

KIND: Final = "ReplayJob"
_EFFECTS: Final = {
    ControlAct.SUSPEND: (
        "the workers will stop and keep their positions. To continue, run kubectl sluice replay resume {name}"
    ),
    ControlAct.RESUME: "the workers will continue from their committed positions",
    ControlAct.CANCEL: "the workers will stop permanently, and records that were already copied remain in the target",
    ControlAct.REVOKE: (
        "the workers will lose all access to Kafka and stop permanently, and records that were already copied remain "
        "in the target"
    ),
    ControlAct.UNDO: (
        "the group will return to its previous offsets. To follow the progress, run kubectl sluice replay watch {name}"
    ),
}
_EFFECTS_ON_DISMISSAL: Final = {
    ControlAct.SUSPEND: "the dismissal will wait. To continue, run kubectl sluice replay resume {name}",
    ControlAct.RESUME: "the dismissal will continue",
    ControlAct.CANCEL: "the dead letters will continue to wait",
    ControlAct.REVOKE: "the dead letters will continue to wait",
}


def run_act(act: ControlAct, name: str, namespace: str | None, context: str | None, reason: str | None = None) -> int:
    """Annotate a ReplayJob to suspend, resume, cancel, revoke or undo it; return exit code 1 if that is refused."""
    text = new_request_token() if reason is None else reason.strip()
    if not text:
        return print_failure(f"set --reason, so that the audit log records why {name} was revoked")
    return _request_act(act, text, name, namespace, context)


@with_kubernetes
async def run_approve(kube: Kube, name: str, flags: ApprovalFlags, namespace: str) -> int:
    """Approve a replay's plan, or let it begin without approvals; return the exit code."""
    job: ReplayJob = await get_resource(kube, KIND, namespace, name)
    plan_hash = job.status.plan_hash
    if (refusal := explain_refused_approval(job, flags.plan)) is not None:
        return print_failure(refusal)
    await approve_plan(kube, job, plan_hash, flags, format_plan, _find_waiting_plan)
    if flags.break_glass is not None:
        typer.echo(
            f"{name}: break-glass override set. The replay starts without its required approvals, and the audit log "
            "records the override"
        )
    else:
        typer.echo(
            f"{name}: plan {plan_hash} approved. To follow the replay, run kubectl sluice replay watch {name} -n "
            f"{namespace}"
        )
    return 0


def _find_waiting_plan(job: ReplayJob) -> str | None:
    return job.status.plan_hash if explain_refused_approval(job, None) is None else None


@with_kubernetes
async def _request_act(kube: Kube, act: ControlAct, text: str, name: str, namespace: str) -> int:
    job: ReplayJob = await get_resource(kube, KIND, namespace, name)
    if (refusal := explain_needless_act(act, job)) is not None:
        return print_failure(refusal)
    await annotate_resource(kube, job, {act.annotation: text})
    effects = _EFFECTS_ON_DISMISSAL if job.spec.mode is Mode.DISMISS else _EFFECTS
    effect = effects[act].format(name=f"{name} -n {namespace}")
    if act is ControlAct.CANCEL and job.spec.mode is Mode.REWIND:
        effect = "the group will keep its present offsets"
    typer.echo(f"{name}: {act.value} requested; {effect}")
    return 0


def explain_needless_act(act: ControlAct, job: ReplayJob) -> str | None:
    """The reason that suspending, resuming, cancelling, revoking or undoing this replay has no effect, or None."""
    if act is ControlAct.REVOKE and job.spec.mode is Mode.REWIND:
        cancel = f"kubectl sluice replay cancel {job.name} -n {job.namespace}"
        return f"{job.name} is a Rewind, which has no credentials to revoke. To stop it, run {cancel}"
    if act is ControlAct.RESUME and job.paused and _explain_ended(job, act.value) is None:
        return (
            f"{job.name} is paused by an annotation. To continue, remove it: kubectl annotate replayjob.sluice.dev "
            f"{job.name} --namespace {job.namespace} {PAUSED_ANNOTATION}-"
        )
    if act is not ControlAct.UNDO and is_undo_pending(job) and not job.deleting:
        return None if act is ControlAct.CANCEL else f"the undo of {job.name} is waiting, and can only be cancelled"
    if act is not ControlAct.UNDO or job.deleting:
        return _explain_ended(job, act.value)
    if job.spec.mode is Mode.DISMISS:
        return _explain_final_dismissal(job)
    if job.spec.mode is not Mode.REWIND:
        return f"{job.name} copies records, and a copy can't be undone. Only a Rewind can be undone"
    phase = job.status.phase
    if phase is ReplayPhase.UNDONE:
        return f"{job.name} was already undone, and a Rewind can be undone only once"
    if phase not in (ReplayPhase.COMPLETED, ReplayPhase.ALREADY_COMPLETED):
        return (
            f"{job.name} hasn't completed (its phase is {phase.value if phase else 'Pending'}), so there is nothing to "
            "undo"
        )
    return None


def _explain_final_dismissal(job: ReplayJob) -> str:
    """The reason that a dismissal can't be undone, with the Redrive that sends exactly its dead letters."""
    place = f"-n {job.namespace}"
    redrive = (
        f"kubectl sluice replay create NAME --cluster {name_cluster(job.spec.cluster_ref)} --dead-letters-of "
        f"{job.spec.source.dead_letters_of} --partition PARTITION --from offset:START --to offset:END "
        f"--accept CopiedBefore {place}"
    )
    return (
        f"{job.name} is a dismissal, which can't be undone. To send its dead letters after all, look up their offsets "
        f"with kubectl sluice replay plan {job.name} {place}. Then, for each range of offsets that was given up, run "
        f"{redrive}"
    )


def _explain_ended(job: ReplayJob, act: str) -> str | None:
    if job.deleting:
        return f"{job.name} is being deleted, so there is nothing to {act}"
    if job.status.phase in ENDED:
        return f"{job.name} has already finished (its phase is {job.status.phase.value}), so there is nothing to {act}"
    if job.spec.dry_run:
        return f"{job.name} is a dry run, which changes nothing, so there is nothing to {act}"
    return None


def explain_refused_approval(job: ReplayJob, plan: str | None) -> str | None:
    """The reason to refuse an approval, or None. ``plan`` is the plan hash that the user named, if any."""
    status = job.status
    if (refusal := _explain_ended(job, "approve")) is not None:
        return refusal
    if status.plan_hash is None:
        plan = f"kubectl sluice replay plan {job.name} -n {job.namespace}"
        return f"{job.name} has no plan yet, so there is nothing to approve. To see why, run {plan}"
    if plan is not None and plan != status.plan_hash:
        return (
            f"you specified plan {plan}, but the plan of {job.name} is {status.plan_hash}. To review it, run kubectl "
            f"sluice replay plan {job.name}"
        )
    if status.phase is ReplayPhase.PENDING and status.approval is not None:
        return f"{job.name} is already approved. {describe_ready(job)}"
    if status.phase is ReplayPhase.PENDING:
        return f"{job.name} isn't waiting for approval at the moment. {describe_ready(job)}"
    if status.phase not in (ReplayPhase.PLANNED, ReplayPhase.AWAITING_APPROVAL, ReplayPhase.SUSPENDED):
        return f"{job.name} has already started, so there is nothing to approve"
    return None
