"""A standby at a glance, from the status of its MessagingCluster."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import PreviousPrimaryState, StandbyState
from sluice.plan.browse.object_views import JsonView
from sluice.plan.text import name_items
from sluice.plan.times import format_duration, format_time

STALE_AFTER: Final = timedelta(minutes=3)
"""A working operator writes a standby's status several times within this time."""


@dataclass(frozen=True, kw_only=True)
class StandbySummary(JsonView):
    """A standby, or a promoted one.

    Attributes:
        delay_seconds: as the operator measured it. If the status is ``stale``, the current age of ``complete_until``.
        measured_at: when the operator measured the delay.
        lost_on_primary: the topics whose copies it keeps, because the primary has lost records of them.
        warnings: those before the promotion, which include the time until which each such copy is complete.
    """

    state: StandbyState
    delay_seconds: int | None = None
    complete_until: datetime | None = None
    measured_at: datetime | None = None
    stale: bool = False
    previous_primary: PreviousPrimaryState | None = None
    lost_on_primary: Sequence[str] = ()
    warnings: Sequence[str] = ()

    def describe_delay(self) -> str:
        """The delay for the terminal."""
        if self.delay_seconds is None or self.measured_at is None:
            return "unknown"
        delay = format_duration(self.delay_seconds)
        if self.stale:
            return f"up to {delay}, because the status hasn't been updated since {format_time(self.measured_at)}"
        return delay

    def describe(self) -> str:
        """State and delay in one line."""
        if self.state is not StandbyState.PROMOTED:
            kept = f", with {describe_kept_copies(self.lost_on_primary)}" if self.lost_on_primary else ""
            return f"{self.state}, delay {self.describe_delay()}{kept}"
        is_closed = self.previous_primary is PreviousPrimaryState.CLOSED
        return f"{self.state}, and the previous primary {'is closed' if is_closed else 'may still accept writes'}"


def summarise_standby(restore: RestoreStatus | None, now: datetime) -> StandbySummary | None:
    """Summarise ``status.restore``; None unless the cluster is a standby, or was promoted."""
    if restore is None or restore.standby is None or restore.phase in (RestorePhase.ABANDONED, RestorePhase.REFUSED):
        return None
    standby = restore.standby
    if standby.state is StandbyState.PROMOTED:
        previous = standby.previous_primary.state if standby.previous_primary else PreviousPrimaryState.MAY_BE_OPEN
        return StandbySummary(state=standby.state, previous_primary=previous)
    summary = StandbySummary(
        state=standby.state, lost_on_primary=standby.lost_on_primary or (), warnings=restore.warnings
    )
    if standby.complete_until is None or standby.delay_seconds is None:
        return summary
    complete_until = datetime.fromisoformat(standby.complete_until)
    measured_at = complete_until + timedelta(seconds=standby.delay_seconds)
    is_stale = now - measured_at > STALE_AFTER
    delay = int((now - complete_until).total_seconds()) if is_stale else standby.delay_seconds
    return replace(summary, delay_seconds=delay, complete_until=complete_until, measured_at=measured_at, stale=is_stale)


def describe_kept_copies(topics: Sequence[str]) -> str:
    """The noun phrase for the topics in ``lostOnPrimary``."""
    return f"an outdated copy of {name_items('topic', topics)}, of which the primary has lost records"
