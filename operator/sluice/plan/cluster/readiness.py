"""The decision on a cluster's ``Ready`` condition, from its own health, its restore and its closure."""

from dataclasses import dataclass

from sluice.api.reasons import Reason
from sluice.plan.handover.closure import ClusterClosure
from sluice.plan.problem import Problem
from sluice.plan.restore.result import RestoreResult
from sluice.plan.text import join_sentences


@dataclass(frozen=True)
class ClusterReadiness:
    """Whether a cluster is ready, and why.

    Attributes:
        is_stalled: the cluster isn't ready, and a person has to act.
        ongoing: work that a ready cluster reports in its ``Reconciling`` condition.
    """

    is_ready: bool
    reason: Reason
    message: str
    is_stalled: bool = False
    ongoing: Problem | None = None

    @classmethod
    def from_problem(cls, problem: Problem) -> ClusterReadiness:
        """A cluster that isn't ready because of this problem."""
        return cls(False, problem.reason, problem.message, is_stalled=not problem.waiting)


def decide_readiness(own: ClusterReadiness, restore: RestoreResult, closure: ClusterClosure) -> ClusterReadiness:
    """Combine the steps' results. ``own`` is the readiness of the nodes and of Kafka, whose problems come first."""
    if not own.is_ready:
        return own
    if restore.problem is not None:
        return ClusterReadiness.from_problem(restore.problem)
    if closure.problem is not None:
        return ClusterReadiness.from_problem(closure.problem)
    reason = Reason.FOLLOWING if restore.is_following else own.reason
    return ClusterReadiness(True, reason, join_sentences([own.message, *restore.notes]), ongoing=own.ongoing)
