"""Maintenance windows: times when nodes may be restarted for an unrequested change, such as a new Sluice release."""

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import GROUP, SPACES, Model, pattern_message

ROLL_ANNOTATION: Final = f"{GROUP}/roll"
"""A new token in it (``now``, say) lets nodes be restarted at once that wait for a maintenance window."""

Schedule = Annotated[
    str,
    Field(
        pattern=rf"^[{SPACES}]*([^{SPACES}]+[{SPACES}]+){{4}}[^{SPACES}]+[{SPACES}]*$",
        max_length=100,
        json_schema_extra=pattern_message(
            "schedule must be a cron expression with five fields: minute, hour, day of month, month, day of week"
        ),
    ),
]


class MaintenanceWindow(Model):
    """A recurring time in which Sluice may restart nodes."""

    schedule: Schedule = Field(
        description="When the window opens, as a cron expression (minute, hour, day of month, month, day of week), "
        "such as `0 2 * * 6`.",
    )
    duration_minutes: int = Field(ge=1, le=10_080, description="How long the window is open, in minutes.")
    time_zone: str = Field(
        default="UTC",
        min_length=1,
        max_length=64,
        description="Time zone of `schedule` as an IANA name, such as `Europe/Berlin`.",
    )
