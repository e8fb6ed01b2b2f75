"""The writer's time, which dates commits and restore points, and chooses the day's keys."""

from __future__ import annotations

import time

from sluice.archive.store import read_clock_ms
from sluice.plan.archive.clocks import MOST_SKEW_MS, describe_writer_behind


class WriterClock:
    """The node's clock, unless that is far behind the last commit. Then it counts on from that commit's time.

    The writer can't tell whether its own clock is wrong or the commit's was. It assumes the first, because keys of past
    days may be destroyed, until the operator says that the commit is dated in the future.
    """

    def __init__(self) -> None:
        self._last = (0, time.monotonic())
        self._counts_from_ms: int | None = None

    def read_ms(self) -> int:
        """The present time."""
        own, counted = read_clock_ms(), self._count()
        return counted if counted - own > MOST_SKEW_MS else own

    def note_commit(self, time_ms: int) -> None:
        """Take the time of the archive's last commit into account."""
        if (latest := max(time_ms, self._count())) - read_clock_ms() > MOST_SKEW_MS:
            self._last, self._counts_from_ms = (latest, time.monotonic()), self._counts_from_ms or time_ms
        else:
            self._last, self._counts_from_ms = (time_ms, time.monotonic()), None

    def is_overruled(self, future_ms: int) -> bool:
        """Whether it counts on from a time that the operator has found to be in the future."""
        return self._counts_from_ms is not None and self._counts_from_ms <= future_ms

    def explain_skew(self) -> str | None:
        """The sentence for users while the node's clock isn't used."""
        return describe_writer_behind(skew) if (skew := self._count() - read_clock_ms()) > MOST_SKEW_MS else None

    def _count(self) -> int:
        last_ms, noted = self._last
        return last_ms + int((time.monotonic() - noted) * 1000)
