"""Whether a cluster is closed for a standby."""

from dataclasses import dataclass

from sluice.api.archive import HandoverStatus
from sluice.api.base import ConditionType
from sluice.api.objects import Cluster, find_condition
from sluice.api.reasons import Reason
from sluice.plan.handover.acceptance import SWITCHING
from sluice.plan.problem import Problem
from sluice.plan.standby.handover import Handover, HandoverStage


@dataclass(frozen=True)
class ClusterClosure:
    """The result of the closure step in a cluster's reconciliation.

    Attributes:
        problem: the reason why the cluster is closed. None: it is open.
        is_demoted: a standby has replaced the cluster.
    """

    problem: Problem | None = None
    is_demoted: bool = False


def describe_closure(stage: str | None, message: str) -> ClusterClosure:
    """The closure of a primary at this stage of a promotion."""
    if stage == HandoverStage.PROMOTED:
        return ClusterClosure(Problem(Reason.DEMOTED, message), is_demoted=True)
    if stage in SWITCHING:
        return ClusterClosure(Problem(Reason.SWITCHING_OVER, message, waiting=True))
    return ClusterClosure()


def is_behind_status(handover: Handover, shown: HandoverStatus | None) -> bool:
    """Whether the agreement of a closed primary is older than the one in its status.

    The bucket has then lost its newest objects, or is an old copy, and may be missing the standby's takeover too.
    """
    if shown is None or shown.stage not in (*SWITCHING, HandoverStage.PROMOTED) or handover.promoted:
        return False
    if shown.stage == HandoverStage.PROMOTED:
        return True
    if handover.request is not None and handover.request.id == shown.id:
        return handover.stage not in (shown.stage, HandoverStage.CLOSED)
    return handover.find_cancellation(shown.id or "") is None


def was_demoted(cluster: Cluster) -> bool:
    """Whether the stored status records that a standby has replaced the cluster."""
    # Release 0.4.0 recorded a demotion only in the condition.
    ready = find_condition(cluster, ConditionType.READY)
    return bool(cluster.status.demoted) or (ready is not None and ready.reason == Reason.DEMOTED)
