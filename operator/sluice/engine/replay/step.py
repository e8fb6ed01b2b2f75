"""The interface of a step in the reconciliation of a Copy or a Redrive."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from sluice.api.objects import ReplayJob
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import Ledger, LedgerEntry
from sluice.plan.replay.status_messages import ReplayReport

type ReplayJobStep[PassT] = Callable[[ReplayJob, PassT], Awaitable[ReplayReport | None]]
"""A step gets the job with all reports that were stored so far. If it returns None, the next step runs."""


@dataclass(kw_only=True)
class ReplayPass:
    """The values that the steps of one reconciliation share.

    Attributes:
        entry: the replay's entry in the ledger, as the last step has left it; with an empty plan if there is none.
        never_began: the ledger has the plan of a deleted object that copied nothing, which doesn't count.
        takes_over: another object has begun the replay, and left something to copy.
    """

    context: Context
    kafkas: ReplayClusters
    ledger: Ledger
    entry: LedgerEntry
    never_began: bool = False
    takes_over: bool = False
