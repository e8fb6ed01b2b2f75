"""The state machine of a restore, which maps its current and its desired state to the next action."""

from collections.abc import Mapping
from enum import Enum, StrEnum, auto
from typing import Final

from sluice.api.cluster import MessagingClusterSpec
from sluice.api.restore import ENDED_PHASES, RestorePhase, RestoreStatus
from sluice.plan.restore.frozen_plan import RestorePlan
from sluice.plan.restore.progress import Positions


class RestoreState(StrEnum):
    """The state of a restore. It is read from the status, then from its record in Kafka, and then from the positions.

    The status can be lost, or be a step behind, so only the record decides what is written.
    """

    UNKNOWN = "unknown"
    """The status names no restore of this Kafka."""
    OPEN = "open"
    """The status names a restore of this Kafka without an end, so the record decides."""
    REFUSED = "refused"
    """The status says that this Kafka is in use."""
    ENDED = "ended"
    """The status says that the restore was completed or abandoned."""
    NEW = "new"
    """Kafka has no record, and the cluster's other objects may have used it."""
    RESERVED = "reserved"
    """Kafka has no record, and the other objects wait: phases Pending and AwaitingApproval."""
    FROZEN = "frozen"
    """The record has the plan. Topics may exist, and no worker has run."""
    STARTED = "started"
    """The record says that start positions are committed, so the positions decide."""
    STANDBY = "standby"
    """Kafka has the record of a standby, which `sluice.engine.standby` runs until it has a result."""
    FINISHED = "finished"
    """The record has the result."""
    COPYING = "copying"
    """A position is before the end of its range."""
    COPIED = "copied"
    """All positions are at the ends of their ranges."""
    LOST = "lost"
    """A committed position is gone, so the progress is unknown."""


class RestoreWish(StrEnum):
    """The desired state of a restore."""

    RESTORE = "Restore"
    """The cluster has ``spec.restoreFrom``."""
    NONE = "None"


class RestoreAction(Enum):
    """The next thing to do. `sluice.engine.restore` has the steps of each."""

    KEEP_STATUS = auto()
    LOOK_FOR_UNFINISHED = auto()
    """Report a restore that another object has left unfinished in this Kafka, and leave it alone."""
    READ_RECORD = auto()
    RESERVE = auto()
    """Make the other objects wait, or refuse a Kafka that is in use."""
    WITHDRAW = auto()
    """Let the other objects go on. Nothing was written."""
    PLAN = auto()
    """Freeze a plan, once it has its confirmations, room on the disks, and its approvals."""
    BEGIN = auto()
    """Create the topics, and commit the start positions."""
    READ_POSITIONS = auto()
    COPY = auto()
    """Keep the workers running while the disks have room, and report their progress."""
    COMPLETE = auto()
    """Stop the workers, make the topics ready for use, and record the result."""
    ABANDON = auto()
    """Do the same with the records that are restored so far."""
    FOLLOW = auto()
    """Keep a standby up to date, and promote it on request. Without ``restoreFrom``, open it."""
    SHOW_LOST = auto()
    SHOW_RESULT = auto()


_S, _A = RestoreState, RestoreAction
_NOT_READ: Final = "without restoreFrom, Sluice acts only on a restore that the status names"
_NO_POSITIONS: Final = "a restore is abandoned wherever its positions are"

# fmt: off
_ACTIONS: Final[Mapping[RestoreState, tuple[RestoreAction | str, ...]]] = {
    #             RESTORE            NONE
    _S.UNKNOWN:  (_A.READ_RECORD,    _A.LOOK_FOR_UNFINISHED),
    _S.OPEN:     (_A.READ_RECORD,    _A.READ_RECORD),
    _S.REFUSED:  (_A.KEEP_STATUS,    _A.LOOK_FOR_UNFINISHED),
    _S.ENDED:    (_A.KEEP_STATUS,    _A.KEEP_STATUS),
    _S.NEW:      (_A.RESERVE,        _NOT_READ),
    _S.RESERVED: (_A.PLAN,           _A.WITHDRAW),
    _S.FROZEN:   (_A.BEGIN,          _A.ABANDON),
    _S.STARTED:  (_A.READ_POSITIONS, _A.ABANDON),
    _S.STANDBY:  (_A.FOLLOW,         _A.FOLLOW),
    _S.FINISHED: (_A.SHOW_RESULT,    _A.SHOW_RESULT),
    _S.COPYING:  (_A.COPY,           _NO_POSITIONS),
    _S.COPIED:   (_A.COMPLETE,       _NO_POSITIONS),
    _S.LOST:     (_A.SHOW_LOST,      _NO_POSITIONS),
}
# fmt: on


def next_restore_action(state: RestoreState, wish: RestoreWish) -> RestoreAction:
    """The next action for a restore in ``state`` whose desired state is ``wish``.

    Raises:
        ValueError: the combination can't occur; the text says why.
    """
    action = _ACTIONS[state][tuple(RestoreWish).index(wish)]
    if isinstance(action, str):
        raise ValueError(f"a restore in state {state} can't get the wish {wish}: {action}")
    return action


def find_restore_wish(spec: MessagingClusterSpec) -> RestoreWish:
    """The desired state of a cluster's restore."""
    return RestoreWish.NONE if spec.restore_from is None else RestoreWish.RESTORE


def find_state_in_status(status: RestoreStatus | None) -> RestoreState:
    """The state by ``status.restore`` alone, which must not be that of another Kafka."""
    if status is not None and status.phase in ENDED_PHASES:
        return RestoreState.REFUSED if status.phase is RestorePhase.REFUSED else RestoreState.ENDED
    return RestoreState.UNKNOWN if status is None or status.kafka_id is None else RestoreState.OPEN


def find_state_without_record(status: RestoreStatus | None) -> RestoreState:
    """The state of a restore of which Kafka has no record."""
    return RestoreState.RESERVED if find_state_in_status(status) is RestoreState.OPEN else RestoreState.NEW


def find_state_of_copy(plan: RestorePlan, positions: Positions) -> RestoreState:
    """The state of a restore that has started. Committed positions alone decide it, and not the workers' pods."""
    ranges = plan.ranges
    if not ranges.keys() <= positions.keys():
        return RestoreState.LOST
    is_copied = all(positions[place].offset >= end for place, (_, end) in ranges.items())
    return RestoreState.COPIED if is_copied else RestoreState.COPYING
