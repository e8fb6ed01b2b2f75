"""Whether a broker that isn't ready is recovering its logs and making progress, or hangs.

A broker loads its logs before it opens its listeners. After an unclean stop that can take hours, and it begins again if
it is interrupted. Kafka has two gauges only during that time, of the logs and segments that remain. Its `BrokerState`
doesn't help: that stays at STARTING.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.plan.text import format_count

_TIME_TO_TELL: Final = timedelta(minutes=1)
"""Time for a broker to show a recovery in its metrics, after it or the operator has started."""
_SLOW_START: Final = timedelta(minutes=3)
"""Time after which a failure to read a broker's metrics is reported. Every broker begins with that port closed."""


@dataclass(frozen=True)
class LogRecovery:
    """The logs that a broker has yet to load, and the segments that remain of the logs that it is working on."""

    logs: int
    segments: int


@dataclass(frozen=True)
class RecoveryProgress:
    """The progress of a broker whose process runs, but isn't ready.

    Attributes:
        at: the time of its latest progress. Without any, the time at which this operator began to watch it: the broker
            may have made progress while no operator was running.
        remaining: the broker's latest report; None if it hasn't been seen to load logs.
        recovering: it has loaded logs, and made progress within the deadline.
        error: why the latest attempt to read its metrics failed; empty if it didn't.
    """

    at: datetime
    remaining: LogRecovery | None = None
    recovering: bool = False
    error: str = ""

    def is_worth_waiting_for(self, now: datetime) -> bool:
        """Whether the broker is recovering, or has been watched too briefly to tell."""
        return self.recovering or now - self.at < _TIME_TO_TELL

    def describe(self, now: datetime) -> str:
        """The state of the recovery, as a clause for conditions; empty if there is nothing to say."""
        if self.remaining is None:
            if not self.error or now - self.at < _SLOW_START:
                return ""
            return f"Sluice can't read its metrics to check whether it is recovering its logs: {self.error}"
        left = f"{format_count(self.remaining.logs, 'log')} left"
        if self.recovering:
            return f"it is recovering its logs ({left})"
        return f"its log recovery is making no progress ({left})"


def track_recovery(
    before: RecoveryProgress | None, report: LogRecovery | None, now: datetime, deadline: timedelta, error: str = ""
) -> RecoveryProgress:
    """A broker's progress in recovering its logs, after another look at its metrics.

    ``report`` is None if the broker isn't loading logs, or if its metrics couldn't be read, which ``error`` then
    explains. The broker counts as recovering until it has made no progress for the ``deadline``. Any change is
    progress, because the number of segments rises whenever the broker starts with another log.
    """
    progress_at, remaining = (now, None) if before is None else (before.at, before.remaining)
    if report is None and remaining is not None and not error:
        report = LogRecovery(0, 0)  # it has loaded all logs, and is about to be ready
    if report is not None and report != remaining:
        progress_at, remaining = now, report
    return RecoveryProgress(progress_at, remaining, remaining is not None and now - progress_at <= deadline, error)
