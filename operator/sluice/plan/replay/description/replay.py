"""The description of a ReplayJob of any mode. Whatever changes the hash of its plan also changes the description."""

from dataclasses import replace
from typing import Final

from sluice.api.objects import ReplayJob
from sluice.api.replay import ReplayPhase
from sluice.api.replay_spec import Mode
from sluice.plan.approval.plan_description import PlanDescription, PlanFact
from sluice.plan.replay.description.copy_and_redrive import describe_copy_or_redrive
from sluice.plan.replay.description.rewind import describe_rewind_plan
from sluice.plan.replay.description.selection import list_filters

_NO_ESTIMATE: Final = PlanFact(
    "Estimate",
    "none, because the number of matches would reveal the contents of records before the replay is approved. To count "
    "them with your own credentials, use kubectl sluice topic search --count",
    is_background=True,
)


def describe_replay(job: ReplayJob) -> PlanDescription:
    """Describe a replay's plan, or only its request if it has no plan. Warnings and the estimate aren't included."""
    if job.spec.mode is Mode.REWIND:
        return describe_rewind_plan(job.spec, job.status.rewind)
    description = describe_copy_or_redrive(job.spec, job.status.plan)
    if job.status.phase is ReplayPhase.AWAITING_APPROVAL and list_filters(job.spec):
        return replace(description, facts=(*description.facts, _NO_ESTIMATE))
    return description
