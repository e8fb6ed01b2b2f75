"""The status of a cluster's open listeners: whether they allow anything, and which clients still use them."""

from pydantic import Field

from sluice.api.base import Model, Timestamp
from sluice.api.unused_period import MOST_CLIENTS, UnusedPeriod


class OpenListenerClient(Model):
    """A client that has connected to an open listener."""

    address: str = Field(description="The client's address, as brokers see it.")
    last_used: Timestamp | None = Field(
        default=None,
        description="When the client was last connected, to the minute. Missing if that was in the last ten minutes. "
        "If brokers no longer report the client, this is the time at which Sluice noticed that.",
    )


class OpenListenerStatus(Model):
    """A listener without authentication, and its use."""

    name: str = Field(description="Name of the listener.")
    user: str = Field(description="The User object that the listener names.")
    closed: str | None = Field(
        default=None, description="The reason that the listener allows nothing. Missing while the User's ACLs apply."
    )
    served_since: Timestamp | None = Field(
        default=None,
        description="Since when all brokers are known to have the listener. Missing on a standby and during a restore, "
        "because the clients use another cluster then.",
    )
    clients: list[OpenListenerClient] | None = Field(
        default=None,
        description=f"Clients that were connected in the last week. Lists at most {MOST_CLIENTS}, the most recent "
        "first.",
    )
    more_clients: bool | None = Field(
        default=None, description="True if brokers have seen more clients in the last week than `clients` lists."
    )
    unused_since: Timestamp | None = Field(
        default=None,
        description="No broker has reported a client since this time. It is never earlier than `servedSince`. Missing "
        "while the listener is in use, and while a broker doesn't respond.",
    )
    unused: UnusedPeriod | None = Field(
        default=None,
        description="The record from which `unusedSince` continues after a broker was unavailable or has restarted. "
        "Missing while the listener is in use.",
    )
    confirmed_at: Timestamp | None = Field(
        default=None,
        description="When all brokers last confirmed that the listener has been unused for a week. Updated every "
        "hour. Missing if it hasn't been unused for that long.",
    )
