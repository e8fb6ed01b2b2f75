"""Keys: how long credentials live, and the logins by which a principal has several credentials at a time."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from pydantic import Field
from pydantic.config import JsonDict

from sluice.api.base import GROUP, Model, Timestamp, cel, rules
from sluice.api.duration import DURATION, Duration, length_in_cel, milliseconds

ROTATE_ANNOTATION: Final = f"{GROUP}/rotate"
"""On a User: a new value gives it a new login. What follows the first space is the reason, for the audit log."""
REVOKE_ANNOTATION: Final = f"{GROUP}/revoke"
"""On a User: likewise, and all other logins end at once."""
ASKED_BY: Final = {ROTATE_ANNOTATION: f"{GROUP}/rotated-by", REVOKE_ANNOTATION: f"{GROUP}/revoked-by"}
"""Annotations in which admission records who has set those two."""

_PATTERN: Final = DURATION.replace("\\", "\\\\")


def _between(field: str, shortest: str, longest: str, why: str) -> JsonDict:
    length = f"({length_in_cel(f'self.{field}')})"
    within = f"{length} >= {milliseconds(shortest)} && {length} <= {milliseconds(longest)}"
    return cel(
        f"!has(self.{field}) || !self.{field}.matches('{_PATTERN}') || ({within})",
        f"{field} has to be between {shortest} and {longest}: {why}",
    )


class UserKeys(Model):
    """Rotation policy of a User: when it gets a new login, and when its former logins end."""

    model_config = rules(
        _between("passwordLifetime", "10m", "3650d", "clients need time to read a new password"),
        _between("certificateLifetime", "10m", "240d", "certificates are always renewed after two thirds of a year"),
        _between("unusedFor", "10m", "3650d", "a client that restarts is without a connection for a while"),
        _between("maxOverlap", "1m", "3650d", "to end logins at once, run kubectl sluice revoke user"),
    )

    password_lifetime: Duration | None = Field(
        default=None, description="Age at which a password is replaced, such as `30d`. Default: only on request."
    )
    certificate_lifetime: Duration | None = Field(
        default=None,
        description="Age at which a client certificate is replaced, such as `30d`. Default: two thirds of a year.",
    )
    unused_for: Duration | None = Field(
        default=None,
        description="A former login ends when no broker has had a connection with it for this long. Default: `1d`.",
    )
    max_overlap: Duration | None = Field(
        default=None,
        description="A former login ends this long after it was replaced, even if clients still use it. Default: no limit.",
    )
    in_maintenance_windows: bool | None = Field(
        default=None,
        description="Whether credentials that have reached their lifetime wait for one of the cluster's `maintenanceWindows`. Default: false.",
    )


class ClusterKeys(Model):
    """Rotation and revocation of a cluster's keys."""

    users: UserKeys | None = Field(default=None, description="Defaults for `spec.keys` of the cluster's Users.")


class Cause(StrEnum):
    """The reason for a User's new login."""

    FIRST = "First"
    ROTATION = "Rotation"
    REVOCATION = "Revocation"


class Login(Model):
    """The login in a User's Secret."""

    name: str = Field(description="User name for SCRAM, or common name of the certificate.")
    since: Timestamp = Field(description="When its credentials were created.")
    rotate_at: Timestamp | None = Field(default=None, description="When Sluice replaces it.")


class NextLogin(Model):
    """A login that Sluice is creating."""

    name: str = Field(description="Its name.")
    cause: Cause = Field(description="Why it is created.")
    revoke: str | None = Field(default=None, description=f"Value of `{REVOKE_ANNOTATION}` when this began.")


class FormerLogin(Model):
    """A login that was replaced, and is still valid."""

    name: str = Field(description="Its name.")
    replaced_at: Timestamp = Field(description="When it was replaced.")
    in_use: bool | None = Field(
        default=None,
        description="Whether a broker has had a connection with it in the last ten minutes. Not set if that isn't known.",
    )
    last_used: Timestamp | None = Field(default=None, description="Last minute in which a connection was seen.")
    last_client: str | None = Field(default=None, description="Address from which that connection came.")
    ends_at_latest: Timestamp | None = Field(
        default=None, description="When it ends even if it is in use, by `maxOverlap`."
    )
