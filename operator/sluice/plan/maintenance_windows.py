"""Maintenance windows: whether one is open, when the next one opens, and whether somebody said not to wait for it."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from cronsim import CronSim, CronSimError

from sluice.api.maintenance import ROLL_ANNOTATION, MaintenanceWindow


@dataclass(frozen=True)
class RestartPermission:
    """Whether pods may be restarted now for maintenance: a window is open, or a user has asked not to wait.

    Attributes:
        open: a window is open.
        forced: the roll annotation has a new value, which asks for the restart at once.
        opens: when the next window opens; None if there is none.
    """

    open: bool
    forced: bool = False
    opens: datetime | None = None

    @property
    def granted(self) -> bool:
        """Whether a restart may begin now."""
        return self.open or self.forced

    def describe_next_chance(self) -> str:
        """The next opportunity for maintenance, in words."""
        now = f"when you run kubectl sluice upgrade roll (which sets the annotation {ROLL_ANNOTATION} to a new value)"
        if self.opens is None:
            return f"only {now}, because no maintenance window is scheduled in spec.maintenanceWindows"
        return f"in the maintenance window that opens at {self.opens:%Y-%m-%dT%H:%MZ}, or {now}"


ALWAYS: Final = RestartPermission(open=True)


_REPEATED: Final = timedelta(hours=2)
"""More than the hour that clocks repeat when summer time ends. A search that began in that hour would take the second
half past one for the first, and a window would close and open again."""


def maintenance_permission(
    windows: Sequence[MaintenanceWindow], token: str | None, used: str | None, now: datetime
) -> RestartPermission:
    """Evaluate maintenance windows at ``now``. An invalid window never opens; `list_window_errors` reports it.

    ``token`` is the roll annotation's value, and ``used`` the last value that was acted on.
    """
    windows = [window for window in windows if _find_window_error(window) is None]
    return RestartPermission(
        open=any(_is_open(window, now) for window in windows),
        forced=token is not None and token != used,
        opens=min(filter(None, (_next_opening(window, now) for window in windows)), default=None),
    )


def list_window_errors(windows: Sequence[MaintenanceWindow], field: str = "maintenanceWindows") -> Iterator[str]:
    """Validation errors of the windows, window by window."""
    for number, window in enumerate(windows):
        if (why := _find_window_error(window)) is not None:
            yield f"spec.{field}[{number}].{why}"


def _find_window_error(window: MaintenanceWindow) -> str | None:
    try:
        ZoneInfo(window.time_zone)
    except ZoneInfoNotFoundError, ValueError, OSError:  # (America/Argentina is a folder of the database)
        return f"timeZone {window.time_zone} is unknown: use an IANA name, such as Europe/Berlin"
    try:
        if _next_opening(window, datetime.now(UTC)) is None:
            return f"schedule {window.schedule} never occurs: correct the day or the month"
    except CronSimError as error:
        return f"schedule {window.schedule} is invalid: {str(error).lower()}"
    return None


def _is_open(window: MaintenanceWindow, now: datetime) -> bool:
    opened = next((time for time in _list_openings(window, now + _REPEATED, reverse=True) if time <= now), None)
    return opened is not None and now < opened + timedelta(minutes=window.duration_minutes)


def _next_opening(window: MaintenanceWindow, now: datetime) -> datetime | None:
    return next((time for time in _list_openings(window, now - _REPEATED, reverse=False) if time > now), None)


def _list_openings(window: MaintenanceWindow, start: datetime, *, reverse: bool) -> Iterator[datetime]:
    """Openings after ``start``, or those before it, the latest first."""
    for occurrence in CronSim(window.schedule, start.astimezone(ZoneInfo(window.time_zone)), reverse=reverse):
        yield occurrence.astimezone(UTC)
