"""The state machine of a Copy or a Redrive, which maps its current and its desired state to the next action."""

from collections.abc import Mapping
from enum import Enum, StrEnum, auto
from typing import Final

from sluice.api.objects import ReplayJob
from sluice.api.replay import ENDED
from sluice.plan.replay.suspend_resume_cancel import wanted_state


class ReplayState(StrEnum):
    """The state that a replay is in. `OPEN` and `ENDED` are read from the object, the others from the ledger."""

    OPEN = "open"
    """The status has no end, so the ledger decides."""
    ENDED = "ended"
    """The status says how the replay ended, or has the plan of a dry run."""
    NEW = "new"
    """The ledger has no entry."""
    PLANNED = "planned"
    """The plan is frozen, and no worker has run: phases Planned, AwaitingApproval, and Suspended before the start."""
    STARTED = "started"
    """Start positions are committed: phases Running and Suspended."""
    CANCELLED = "cancelled"
    LOST = "lost"
    """A committed position was lost, so the replay's progress is unknown."""
    COMPLETED = "completed"


class ReplayWish(StrEnum):
    """The desired state of a replay: set by annotations (`Wanted`), by ``spec.dryRun``, or by deleting the object."""

    RUN = "Run"
    SUSPEND = "Suspend"
    CANCEL = "Cancel"
    REVOKE = "Revoke"
    DRY_RUN = "DryRun"
    DELETE = "Delete"
    UNDO = "Undo"


class ReplayAction(Enum):
    """The next thing to do. The reconciler has the steps of each."""

    READ_LEDGER = auto()
    """Handle annotations, stop workers that shouldn't run, then decide again by the ledger."""
    LEAVE = auto()
    """Stop the workers, delete their credentials, and remove the finalizer."""
    TIDY_UP = auto()
    """Delete the workers' credentials, and the object after its TTL."""
    PLAN = auto()
    """Freeze a plan, or refuse the replay."""
    BEGIN = auto()
    """Start the workers, once the replay is approved and if its plan still holds."""
    CONTINUE = auto()
    """Start or resume the workers, from the committed positions."""
    POSTPONE = auto()
    """Report that the replay was suspended before its start."""
    SUSPEND = auto()
    """Keep the workers suspended, and their positions from expiring."""
    CANCEL = auto()
    """Fence the workers, and record the cancellation in the ledger."""
    SHOW_PLAN = auto()
    """Report the frozen plan of the replay that a dry run is about."""
    SHOW_CANCEL = auto()
    SHOW_LOST = auto()
    SHOW_DONE = auto()


_S, _A = ReplayState, ReplayAction
_GONE: Final = "Sluice reads no ledger for an object that is being deleted"
_COPY: Final = "only a Rewind can be undone, so the annotation isn't heeded"

# fmt: off
_ACTIONS: Final[Mapping[ReplayState, tuple[ReplayAction | str, ...]]] = {
    #             RUN             SUSPEND         CANCEL          REVOKE          DRY_RUN         DELETE    UNDO
    _S.OPEN:     (_A.READ_LEDGER, _A.READ_LEDGER, _A.READ_LEDGER, _A.READ_LEDGER, _A.READ_LEDGER, _A.LEAVE, _COPY),
    _S.ENDED:    (_A.TIDY_UP,     _A.TIDY_UP,     _A.TIDY_UP,     _A.TIDY_UP,     _A.TIDY_UP,     _A.LEAVE, _COPY),
    _S.NEW:      (_A.PLAN,        _A.PLAN,        _A.CANCEL,      _A.CANCEL,      _A.PLAN,        _GONE,    _COPY),
    _S.PLANNED:  (_A.BEGIN,       _A.POSTPONE,    _A.CANCEL,      _A.CANCEL,      _A.SHOW_PLAN,   _GONE,    _COPY),
    _S.STARTED:  (_A.CONTINUE,    _A.SUSPEND,     _A.CANCEL,      _A.CANCEL,      _A.SHOW_PLAN,   _GONE,    _COPY),
    _S.CANCELLED:(_A.SHOW_CANCEL, _A.SHOW_CANCEL, _A.CANCEL,      _A.CANCEL,      _A.SHOW_CANCEL, _GONE,    _COPY),
    _S.LOST:     (_A.SHOW_LOST,   _A.SHOW_LOST,   _A.SHOW_LOST,   _A.SHOW_LOST,   _A.SHOW_LOST,   _GONE,    _COPY),
    _S.COMPLETED:(_A.SHOW_DONE,   _A.SHOW_DONE,   _A.SHOW_DONE,   _A.SHOW_DONE,   _A.SHOW_DONE,   _GONE,    _COPY),
}
# fmt: on


def next_action(state: ReplayState, wish: ReplayWish) -> ReplayAction:
    """The reconciler's next action for a replay in ``state`` whose desired state is ``wish``.

    Raises:
        ValueError: the combination can't occur; the text says why.
    """
    action = _ACTIONS[state][tuple(ReplayWish).index(wish)]
    if isinstance(action, str):
        raise ValueError(f"a replay in state {state} can't get the wish {wish}: {action}")
    return action


def state_of(job: ReplayJob) -> ReplayState:
    """The replay's state by its status alone: ENDED, or OPEN if the ledger has to be read."""
    ended = job.status.phase in ENDED or (job.spec.dry_run and job.status.plan is not None)
    return ReplayState.ENDED if ended else ReplayState.OPEN


def wish_of(job: ReplayJob) -> ReplayWish:
    """The desired state of a replay. Deletion comes first, and a dry run can't be suspended or cancelled."""
    if job.deleting:
        return ReplayWish.DELETE
    return ReplayWish.DRY_RUN if job.spec.dry_run else ReplayWish(wanted_state(job.status.control, paused=job.paused))
