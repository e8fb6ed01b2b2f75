"""The result of the restore step in a cluster's reconciliation."""

from collections.abc import Sequence
from dataclasses import dataclass

from sluice.api.base import Condition
from sluice.api.restore import RestoreStatus
from sluice.plan.problem import Problem


@dataclass(frozen=True)
class RestoreResult:
    """The new ``status.restore``, and its effect on the cluster's ``Ready`` condition.

    Attributes:
        problem: the reason why clients can't use the cluster yet.
        is_following: the cluster is a standby that has caught up, which counts as ready.
        notes: sentences for the condition of a cluster that is ready.
        conditions: the cluster's other conditions that result from the restore.
    """

    status: RestoreStatus | None
    problem: Problem | None = None
    is_following: bool = False
    notes: Sequence[str] = ()
    conditions: Sequence[Condition] = ()
