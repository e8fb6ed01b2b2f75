"""Pauses of a worker: while a consumer group lags, or while brokers throttle the worker."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from sluice.plan.replay.position.pause import PauseReason, WorkerPause

STALE_SECONDS: Final = 15.0
"""Age after which a measured lag counts as unknown."""
_AGAIN_SECONDS: Final = 0.2
"""Interval at which a paused worker checks whether it may resume."""
_LEAST_THROTTLE_SECONDS: Final = 2.0
"""Minimum pause after a throttle: a request that follows at once is throttled again."""


@dataclass(frozen=True, slots=True)
class LagRule:
    """Pause when the lag of ``group`` in ``topics`` exceeds ``above`` records, until it has fallen to ``resume``."""

    group: str
    topics: tuple[str, ...]
    above: int
    resume: int

    @classmethod
    def read(cls, value: Any) -> LagRule:
        """Parse a lag rule from the pace's JSON. Raises `ValueError` if it is malformed."""
        try:
            rule = cls(**{**value, "topics": tuple(map(str, value["topics"]))})
        except (TypeError, KeyError) as error:
            raise ValueError(f"invalid rule for a group's lag: {value}") from error
        if not (isinstance(rule.group, str) and rule.group and rule.topics and 0 <= rule.resume <= rule.above):
            raise ValueError(f"invalid rule for a group's lag: {rule}")
        return rule


class PauseGate:
    """Decides whether a worker pauses, for a consumer group's lag or for throttling.

    The worker also pauses while the lag is unknown, and once it has written its share of the records that would
    bring the lag above the limit if the group read nothing.
    """

    def __init__(self, part: float = 1.0) -> None:
        """``part`` of what all workers write is this one's."""
        self._part = part
        self.rule: LagRule | None = None
        self.wanted = asyncio.Event()
        """Set when the lag should be measured before its time."""
        self.taken = 0
        """Records written in all."""
        self.in_flight: Callable[[], int] = lambda: 0
        """Number of written records that the target hasn't acknowledged yet: a lag may or may not include them."""
        self._heeds_throttle = False
        self._throttled_until = 0.0
        self._throttle_ms = 0
        self._forget()

    def _forget(self) -> None:
        self._lag: int | None = None
        self._room = 0.0
        self._measured_at = 0.0
        self._measured_arrived = 0
        self._behind = False
        self._committed = True
        self._failure: str | None = None
        self.wanted.set()

    def change(self, rule: LagRule | None, *, throttled: bool) -> None:
        """Set the lag rule, and whether throttling by brokers causes a pause."""
        self._heeds_throttle = throttled
        if rule != self.rule:
            self.rule = rule
            self._forget()

    @property
    def arrived(self) -> int:
        """Number of records that the target has acknowledged, which any later measurement of the lag includes."""
        return self.taken - self.in_flight()

    def note_lag(self, lag: int, partitions: int, arrived: int, now: float, *, committed: bool = True) -> None:
        """Record a measurement of the group's ``lag``, summed over ``partitions`` partitions.

        ``arrived`` is the number of this worker's records that the target had acknowledged before the measurement.
        ``committed`` is false if the group has no committed offset in any of the partitions.
        """
        if self.rule is None:
            return
        # A lag of one per partition is always allowed, because a transaction marker follows the last record.
        above = max(self.rule.above, partitions)
        resume = max(self.rule.resume, partitions)
        self._behind = lag > (resume if self._behind else above)
        self._lag, self._measured_arrived, self._measured_at = lag, arrived, now
        # This worker's share of the records that can be written before the lag could exceed the limit.
        self._room = (above - lag) * self._part
        self._failure, self._committed = None, committed
        # If the worker has used up that share already, the request for an early measurement remains.
        if self._behind or not self._overdrawn:
            self.wanted.clear()

    def note_failure(self, reason: str) -> None:
        """Record why the lag can't be measured. The worker pauses until it can."""
        self._failure = reason
        self.wanted.clear()

    def note_sent(self, records: int) -> None:
        """Count ``records`` as sent, and ask for an early measurement if they exceed the room left by the lag."""
        self.taken += records
        if self._lag is not None and self._overdrawn:
            self.wanted.set()

    @property
    def _overdrawn(self) -> bool:
        return self.taken - self._measured_arrived > self._room

    def throttled(self, milliseconds: int, now: float) -> None:
        """Record a broker's throttle time."""
        if milliseconds > 0:
            self._throttle_ms = milliseconds
            self._throttled_until = max(self._throttled_until, now + max(milliseconds / 1000, _LEAST_THROTTLE_SECONDS))

    def wait(self, now: float) -> float:
        """Seconds to wait before checking again; 0 if the worker needn't pause."""
        if self.rule is not None and (self._lag is None or self._overdrawn):
            return _AGAIN_SECONDS
        return _AGAIN_SECONDS if self.pause(now) is not None else 0.0

    def pause(self, now: float) -> WorkerPause | None:
        """The known reason to wait, or None. The brief wait for a measurement isn't reported."""
        if self.rule is not None:
            lag_pause = self._find_lag_pause(now)
            if lag_pause is not None:
                return lag_pause
        if self._heeds_throttle and now < self._throttled_until:
            return WorkerPause(PauseReason.THROTTLED, str(self._throttle_ms))
        return None

    def _find_lag_pause(self, now: float) -> WorkerPause | None:
        if self._failure is not None:
            return WorkerPause(PauseReason.UNREAD, self._failure)
        if self._lag is None:
            return None
        age = now - self._measured_at
        if age > STALE_SECONDS:
            return WorkerPause(PauseReason.UNREAD, f"it was last measured {age:.0f} s ago")
        if not self._behind:
            return None
        return WorkerPause(PauseReason.LAG if self._committed else PauseReason.UNCOMMITTED, str(self._lag))
