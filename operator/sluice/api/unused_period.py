"""The evidence that no client uses a previous login or an open listener."""

from typing import Final

from pydantic import Field

from sluice.api.base import Model, Timestamp

MOST_CLIENTS: Final = 20


class UnusedPeriod(Model):
    """The time in which the brokers have reported no connection. It continues when a broker restarts."""

    since: Timestamp = Field(
        description="Start of the period, to the minute. A broker forgets its clients when it restarts, so each restart "
        "moves the start forward by the time that the broker hadn't reported yet."
    )
    checked_at: Timestamp = Field(
        description="When all brokers last reported. Updated every half hour. If a broker starts more than an hour "
        "after the last reports, the period begins again."
    )
