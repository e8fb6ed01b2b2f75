"""The reason why a worker pauses, which it commits with its position, and the message about it."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from sluice.plan.text import format_count

if TYPE_CHECKING:
    from sluice.api.replay_pace import Pace

_LONGEST: Final = 300


class PauseReason(StrEnum):
    """The reasons for which a worker pauses (``spec.pace.holdWhile``), the most serious first."""

    UNREAD = "unread"
    UNCOMMITTED = "uncommitted"
    LAG = "lag"
    THROTTLED = "throttled"


@dataclass(frozen=True, slots=True)
class WorkerPause:
    """A worker's pause. ``detail`` is why the lag can't be read, the lag in records, or the throttle time in ms.

    ``UNCOMMITTED`` is the lag of a group that has committed no offset, perhaps because its name is misspelt.
    """

    why: PauseReason
    detail: str

    @property
    def note(self) -> str:
        """The pause as text for offset metadata, without semicolons."""
        return f"{self.why}:{self.detail.replace(';', ',')[:_LONGEST]}"

    @classmethod
    def read(cls, note: str) -> WorkerPause | None:
        """Parse a `note`; None if it is empty, or has a reason that this release doesn't know."""
        why, _, detail = note.partition(":")
        return cls(PauseReason(why), detail) if why and why in set(PauseReason) else None

    @property
    def number(self) -> int:
        """The lag in records or the throttle time in milliseconds; 0 if the detail is no number."""
        return int(self.detail) if self.detail.isdecimal() else 0


def describe_pauses(pace: Pace | None, pauses: Iterable[WorkerPause | None]) -> str | None:
    """The most serious of the workers' ``pauses``, in words, or None.

    A pause that ``pace`` no longer asks for is ignored, even if its worker hasn't cleared it yet.
    """
    hold_while = pace.hold_while if pace else None
    if hold_while is None:
        return None
    group = hold_while.consumer_group
    still_requested = [
        pause
        for pause in pauses
        if pause is not None and (hold_while.throttled if pause.why is PauseReason.THROTTLED else group is not None)
    ]
    if not still_requested:
        return None
    worst = min(still_requested, key=lambda pause: (list(PauseReason).index(pause.why), -pause.number))
    if worst.why is PauseReason.THROTTLED or group is None:
        return f"the target's brokers are throttling the replay by {worst.number:,} ms"
    if worst.why is PauseReason.UNREAD:
        return f"the lag of group {group.group} can't be read, so the replay waits: {worst.detail}"
    behind = (
        f"group {group.group} is {format_count(worst.number, 'offset')} behind; the replay continues when the lag is"
        f" {group.resume:,} or less"
    )
    if worst.why is PauseReason.LAG:
        return behind
    return (
        f"{behind}. The group hasn't committed any offsets in these topics yet: start its consumers, or correct its "
        "name in spec.pace.holdWhile.consumerGroup.group"
    )
