"""The phases of a ReplayJob."""

from enum import StrEnum
from typing import Final


class ReplayPhase(StrEnum):
    """Phase of a replay, for display only: the conditions are authoritative."""

    PENDING = "Pending"
    PLANNED = "Planned"
    AWAITING_APPROVAL = "AwaitingApproval"
    RUNNING = "Running"
    SUSPENDED = "Suspended"
    COMPLETED = "Completed"
    ALREADY_COMPLETED = "AlreadyCompleted"
    FAILED = "Failed"
    CANCELLED = "Cancelled"
    REFUSED = "Refused"
    UNDONE = "Undone"


ENDED: Final = frozenset(
    {
        ReplayPhase.COMPLETED,
        ReplayPhase.ALREADY_COMPLETED,
        ReplayPhase.FAILED,
        ReplayPhase.CANCELLED,
        ReplayPhase.REFUSED,
        ReplayPhase.UNDONE,
    }
)
"""Phases that nothing follows by itself; a completed Rewind may still be undone."""
UNDO_WAITING: Final = "UndoWaiting"
"""Shown in place of the phase of a completed Rewind while its undo waits."""
