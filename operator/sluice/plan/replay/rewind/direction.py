"""The direction of a Rewind that the user confirms by its dry run.

The group keeps reading until its consumers stop, which can be days later. By then it may have passed the target, and
the same request would move it back. So a Rewind whose dry run moves nothing back is created with ``onlyForward``.
"""

from dataclasses import replace

from sluice.api.objects import ReplayJob
from sluice.api.replay_rewind import Edge, Rewind


def may_move_forward(rewind: Rewind) -> bool:
    """Whether a Rewind may move offsets forward, past records that the group hasn't read."""
    is_backward_goal = rewind.to.at is Edge.EARLIEST or (rewind.to.shift is not None and rewind.to.shift <= 0)
    return not (rewind.only_back or is_backward_goal)


def needs_only_forward(trial: ReplayJob) -> bool:
    """Whether ``trial`` is the dry run of a Rewind that moves nothing back, but could do so later."""
    plan = trial.status.rewind
    if plan is None or plan.backward:
        return False
    if plan.moved and not plan.forward:
        # The plan restores lost offsets. Consumers that start at the end in the meantime haven't read what is between.
        return False
    return may_move_forward(trial.spec.rewind) and not trial.spec.rewind.only_forward


def add_only_forward(trial: ReplayJob) -> ReplayJob:
    """The dry run with ``onlyForward``, which doesn't change a plan that moves nothing back."""
    rewind = trial.spec.rewind.model_copy(update={"only_forward": True})
    return replace(trial, spec=trial.spec.model_copy(update={"rewind_": rewind}))
