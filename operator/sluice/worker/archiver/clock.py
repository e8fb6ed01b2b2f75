"""The writer's time, which dates commits and restore points, and chooses the day's keys."""

import time
from typing import Final

from sluice.archive.store.interface import read_clock_ms
from sluice.plan.archive.clock_skew import MOST_SKEW_MS, describe_writer_skew

_DOUBT_SECONDS: Final = 60.0
"""A clock that jumps ahead is believed after this time: it also does so when a suspended machine resumes."""


class WriterClock:
    """The node's clock, unless that is far behind the last commit or has just jumped ahead. Then it counts on.

    The writer can't tell whether its clock is behind or the commit's was ahead. It assumes the first, because keys of
    past days may be destroyed, until the operator says that the commit is dated in the future.
    """

    def __init__(self) -> None:
        self._last = (read_clock_ms(), time.monotonic())
        self._behind_since_ms: int | None = None
        self._jumped_at: float | None = None

    def read_ms(self) -> int:
        """The present time."""
        own, now = read_clock_ms(), time.monotonic()
        counted = self._last[0] + int((now - self._last[1]) * 1000)
        if own - counted <= MOST_SKEW_MS:
            self._jumped_at = None
            return counted if counted - own > MOST_SKEW_MS else own
        self._jumped_at = now if self._jumped_at is None else self._jumped_at
        return counted if now - self._jumped_at < _DOUBT_SECONDS else own

    def may_be_backdating(self) -> bool:
        """Whether it doubts a jump ahead. If the jump is right, a restore point would be newer than its date."""
        return read_clock_ms() - self.read_ms() > MOST_SKEW_MS

    def note_commit(self, time_ms: int) -> None:
        """Take the time of the archive's last commit into account."""
        present = max(time_ms, self.read_ms())
        self._last = (present, time.monotonic())
        is_behind = present - read_clock_ms() > MOST_SKEW_MS
        self._behind_since_ms = (self._behind_since_ms or time_ms) if is_behind else None

    def is_overruled(self, future_ms: int) -> bool:
        """Whether it counts on from a time that the operator has found to be in the future."""
        return self._behind_since_ms is not None and self._behind_since_ms <= future_ms

    def explain_skew(self) -> str | None:
        """The sentence for users while the node's clock isn't used."""
        skew_ms = read_clock_ms() - self.read_ms()
        return describe_writer_skew(skew_ms) if abs(skew_ms) > MOST_SKEW_MS else None
