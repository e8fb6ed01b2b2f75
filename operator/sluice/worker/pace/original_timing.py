"""Replays records with their original timing, so that they are sent as far apart as their timestamps are."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

_GRAIN_SECONDS: Final = 0.1
"""Interval within which due records may be sent together, when the last of them is due."""
_CATCH_UP_SECONDS: Final = 1.0
"""Most delay that a late partition catches up. Any further delay shifts all later records."""


Grain = Callable[[], int | None]
"""Maximum span of timestamps, in milliseconds, among records that are written together; None: unlimited."""


def no_grain() -> None:
    """The `Grain` of a replay without a rhythm: records of any timestamps may be sent together."""


@dataclass(frozen=True, slots=True)
class Rhythm:
    """Replay at ``factor`` times the original speed, shortening gaps to at most ``longest_gap`` seconds."""

    factor: float = 1.0
    longest_gap: float | None = None

    @classmethod
    def read(cls, value: Any) -> Rhythm:
        """Parse a rhythm from the pace's JSON. Raises `ValueError` if it is malformed."""
        try:
            rhythm = cls(**value)
            fit = rhythm.factor > 0 and (rhythm.longest_gap is None or rhythm.longest_gap > 0)
        except TypeError as error:
            raise ValueError(f"invalid settings for the original pace: {value}") from error
        if not fit:
            raise ValueError(f"the factor and the longest gap of the original pace must both be above zero: {value}")
        return rhythm

    @property
    def grain_ms(self) -> int:
        """Maximum span of timestamps among records that are sent together."""
        return int(_GRAIN_SECONDS * 1000 * self.factor)


class EventClock:
    """Event time of one partition, according to its records' timestamps (Unix milliseconds).

    The clock starts at the timestamp of the first record, which is due at once. The clock's reading is
    committed with positions, so that another worker can resume in the middle of a gap.
    """

    __slots__ = ("_at", "_factor", "_shown", "_top", "due_at")

    def __init__(self, reached: int | None = None) -> None:
        """``reached`` is the event time that was last committed."""
        self._shown = self._top = None if reached is None else float(reached)
        """The clock's reading at ``_at``, and the latest timestamp that has been due."""
        self._at: float | None = None
        self._factor = 1.0
        self.due_at = 0.0
        """Due time of the next records, on the same clock as ``now``."""

    def early(self, timestamp: int, rhythm: Rhythm, now: float) -> bool:
        """Return whether records whose latest timestamp is ``timestamp`` have to wait, and if so set ``due_at``.

        The clock shows an event time that runs ``rhythm.factor`` times as fast as ``now``, which is in seconds. Records
        are due once it shows their timestamp. The clock jumps forward to shorten a long gap.
        """
        if timestamp < 0:  # records without a timestamp are due at once, and don't set the clock to 1970
            self.due_at = 0.0
            return False
        shown = self._show(timestamp, rhythm, now)
        wait = (timestamp - shown) / 1000 / rhythm.factor
        if rhythm.longest_gap is not None and wait > rhythm.longest_gap:
            wait = rhythm.longest_gap
            self._shown = timestamp - wait * 1000 * rhythm.factor
        if wait > 0:
            self.due_at = now + wait
            return True
        # `_top` is the latest timestamp that has been due. The clock may be only slightly ahead of it, so that a late
        # partition doesn't catch up in a burst.
        self.due_at, self._top = 0.0, max(timestamp, self._top or 0.0)
        self._shown = min(shown, self._top + _CATCH_UP_SECONDS * 1000 * rhythm.factor)
        return False

    def forget(self) -> None:
        """Reset the clock, since the replay no longer keeps the original rhythm."""
        self._shown = self._top = self._at = None
        self.due_at = 0.0

    def reached(self, now: float) -> int | None:
        """Return the event time to commit with the position, in Unix milliseconds; None if the clock hasn't started.

        This is the clock's reading at ``now``, but it never runs far ahead of the records. If no records are waiting,
        it stops shortly after the last due timestamp (``_top``). Otherwise it stops when the waiting records are due.
        """
        if self._shown is None or self._top is None:
            return None
        if self._at is None:
            return int(self._shown)
        shown = self._shown + (now - self._at) * 1000 * self._factor
        if not self.due_at:
            shown = min(shown, self._top + _CATCH_UP_SECONDS * 1000 * self._factor)
        elif now > self.due_at:
            shown -= (now - self.due_at) * 1000 * self._factor
        return int(shown)

    def _show(self, timestamp: int, rhythm: Rhythm, now: float) -> float:
        if self._shown is None:
            self._shown = self._top = float(timestamp)
        elif self._at is not None:
            self._shown += (now - self._at) * 1000 * self._factor
        self._at, self._factor = now, rhythm.factor
        return self._shown
