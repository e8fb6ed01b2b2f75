"""The limits that users set on a worker's writes: records and bytes a second, the original timing, and pauses.

The limits are in a file that may change while the worker runs.
"""

import json
import logging
import math
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

from sluice.plan.replay.position.pause import WorkerPause
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.pauses import LagRule, PauseGate
from sluice.worker.pace.records_and_bytes_limiter import PORTION_SECONDS, MaximumRate

log = logging.getLogger(__name__)

_REREAD_SECONDS: Final = 1.0
"""Interval at which the file is read again."""
_OVERLAP_SECONDS: Final = 0.5
"""Time before a commit that counts towards the wait after it: writing and committing take time, too."""


@dataclass(frozen=True, slots=True)
class Rates:
    """A replay's pace: limits per second (None: unlimited), the ``original`` rhythm, and the reasons to pause."""

    records: float | None = None
    bytes: float | None = None
    lag: LagRule | None = None
    throttled: bool = False
    original: Rhythm | None = None

    def to_json(self) -> str:
        """Serialize the pace for the file that workers read, without fields that aren't set."""
        return json.dumps({name: value for name, value in asdict(self).items() if value})

    @classmethod
    def from_json(cls, text: str) -> Rates:
        """Parse the pace file. Raises `ValueError` if it is malformed."""
        value = json.loads(text)
        if not isinstance(value, dict) or not value.keys() <= {"records", "bytes", "lag", "throttled", "original"}:
            raise ValueError(
                "the pace must be an object with only the fields records, bytes, lag, throttled and original: "
                f"{text[:200]}"
            )
        limits = {name: float(value[name]) for name in ("records", "bytes") if name in value}
        lag = LagRule.read(value["lag"]) if "lag" in value else None
        rhythm = Rhythm.read(value["original"]) if "original" in value else None
        rates = cls(**limits, lag=lag, throttled=value.get("throttled", False) is True, original=rhythm)
        if any(limit is not None and not limit > 0 for limit in (rates.records, rates.bytes)):
            raise ValueError(f"rate limits must be above zero: {text[:200]}")
        return rates

    def share_maximum_rate(self, part: float) -> MaximumRate | None:
        """The limits for ``part`` (0 to 1) of the work; None if records and bytes are unlimited."""
        records, size = (None if limit is None else limit * part for limit in (self.records, self.bytes))
        return None if records is None and size is None else MaximumRate(records, size)


class RateLimit:
    """One worker's share of the replay's pace, which it keeps up to date from a file.

    With a maximum rate, a transaction has at most one portion, and the next one waits for the time that this portion
    takes. That time counts from the commit, so a slow broker or a pause saves nothing up. In ``t`` seconds, consumers
    get at most two portions and what the maximum rate allows in ``t + _OVERLAP_SECONDS``.

    Attributes:
        maximum_rate: the limits of the present session, for which its batches are split.
        is_full: whether the open transaction has to be committed before more is written.
    """

    def __init__(
        self, file: Path | None = None, part: float = 1.0, clock: Callable[[], float] = time.monotonic
    ) -> None:
        """``file`` has the whole replay's `Rates`, of which this worker has ``part``; None: no limit."""
        self._file = file
        self._part = part
        self._clock = clock
        self._rates = Rates()
        self._ready_at = -math.inf
        self._taken_seconds = 0.0
        self.is_full = False
        self.gate = PauseGate(part)
        self._read_file(clock())
        self.maximum_rate = self._next_maximum_rate = self._rates.share_maximum_rate(part)

    @property
    def has_new_maximum_rate(self) -> bool:
        """Whether the limits have changed, so that another session has to split the batches for them."""
        return self._next_maximum_rate != self.maximum_rate

    def begin_session(self) -> None:
        """Adopt the latest limits. The previous session's last transaction counts, since it may have been committed."""
        self.end_transaction()
        now = self._clock()
        self._ready_at = max(self._ready_at, now)  # a worker that has just been replaced may have used the time before
        self._read_file(now)
        if self.has_new_maximum_rate:
            self.maximum_rate = self._next_maximum_rate
            self._ready_at = min(self._ready_at, now + PORTION_SECONDS)

    def wait(self) -> float:
        """Seconds until a batch may be written; 0: now."""
        now = self._clock()
        if now >= self._read_at:
            self._read_file(now)
        return max(self._ready_at - now, self.gate.wait(now))

    def has_room(self, seconds: float, planned: float = 0.0) -> bool:
        """Whether the open transaction has room for batches with these ``pace_seconds``, after ``planned`` more."""
        taken = self._taken_seconds + planned
        return not (seconds and taken) or taken + seconds <= PORTION_SECONDS

    def admit(self, seconds: float) -> bool:
        """Count batches with these ``pace_seconds`` into the open transaction; False if it has no room for them."""
        if has_room := self.has_room(seconds):
            self._taken_seconds += seconds
        self.is_full = self.is_full or not has_room or self._taken_seconds >= PORTION_SECONDS
        return has_room

    def end_transaction(self) -> None:
        """Begin the wait for what the transaction has written."""
        if self._taken_seconds:
            self._ready_at = max(self._ready_at, self._clock() - _OVERLAP_SECONDS) + self._taken_seconds
        self._taken_seconds, self.is_full = 0.0, False

    @property
    def rhythm(self) -> Rhythm | None:
        """The rhythm that each partition keeps; None: none."""
        return self._rates.original

    def grain_ms(self) -> int | None:
        """Maximum span of timestamps among records that are sent together; None: unlimited."""
        return self._rates.original.grain_ms if self._rates.original is not None else None

    def throttled(self, milliseconds: int) -> None:
        """Record the throttle time of a broker of the target."""
        self.gate.throttled(milliseconds, self._clock())

    def pause(self) -> WorkerPause | None:
        """The reason to wait, apart from rate limits, or None."""
        return self.gate.pause(self._clock())

    def _read_file(self, now: float) -> None:
        self._read_at = now + _REREAD_SECONDS
        if self._file is None:
            return
        try:
            rates = Rates.from_json(self._file.read_text())
        except FileNotFoundError:
            rates = Rates()
        except (OSError, ValueError, TypeError) as error:
            log.warning("the pace can't be read, so the previous pace remains in effect: %s", error)
            return
        if rates != self._rates:
            self._rates, self._next_maximum_rate = rates, rates.share_maximum_rate(self._part)
            self.gate.change(rates.lag, throttled=rates.throttled)
            log.info("pace of the whole replay: %s; this worker's share is %.0f%%", rates.to_json(), 100 * self._part)
