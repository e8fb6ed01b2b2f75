"""Keys: how long credentials live, and the logins by which a principal has several credentials at a time."""

from enum import StrEnum
from typing import Final

from pydantic import Field
from pydantic.config import JsonDict

from sluice.api.base import GROUP, Model, Timestamp, cel, rules
from sluice.api.company_pki import CertificateSource
from sluice.api.duration import Duration, is_duration_in_cel, length_in_cel, milliseconds
from sluice.api.unused_period import MOST_CLIENTS as MOST_CLIENTS
from sluice.api.unused_period import UnusedPeriod as UnusedPeriod

ROTATE_ANNOTATION: Final = f"{GROUP}/rotate"
"""On a User: a new value gives it a new login. What follows the first space is the reason, for the audit log."""
REVOKE_ANNOTATION: Final = f"{GROUP}/revoke"
"""On a User: likewise, and all other logins end at once."""
ASKED_BY: Final = {ROTATE_ANNOTATION: f"{GROUP}/rotated-by", REVOKE_ANNOTATION: f"{GROUP}/revoked-by"}
"""Annotations in which admission records who has set those two."""


def _between(field: str, shortest: str, longest: str, why: str) -> JsonDict:
    length = f"({length_in_cel(f'self.{field}')})"
    within = f"{length} >= {milliseconds(shortest)} && {length} <= {milliseconds(longest)}"
    return cel(
        f"!has(self.{field}) || !{is_duration_in_cel(f'self.{field}')} || ({within})",
        f"{field} has to be between {shortest} and {longest}, because {why}",
    )


class UserKeys(Model):
    """Rotation policy of a User: when it gets a new login, and when its previous logins end."""

    model_config = rules(
        _between("passwordLifetime", "10m", "3650d", "clients need time to read a new password"),
        _between(
            "certificateLifetime",
            "10m",
            "240d",
            "certificates are valid for a year and are always renewed after eight months",
        ),
        _between("unusedFor", "10m", "3650d", "credentials have to remain valid while a client restarts"),
        _between(
            "maxOverlap",
            "1m",
            "3650d",
            "clients need time to switch. To invalidate credentials immediately, run kubectl sluice revoke user",
        ),
    )

    password_lifetime: Duration | None = Field(
        default=None, description="Age at which a password is replaced, such as `30d`. Default: only on request."
    )
    certificate_lifetime: Duration | None = Field(
        default=None,
        description="Age at which a client certificate is rotated, such as `30d`. By default, Sluice only renews it after "
        "about eight months, and the previous certificate remains valid until it expires.",
    )
    unused_for: Duration | None = Field(
        default=None,
        description="After a rotation, the previous credentials become invalid once no client has been connected with "
        "them for this long. On an external cluster, they remain valid until the next rotation. Default: "
        "`1d`.",
    )
    max_overlap: Duration | None = Field(
        default=None,
        description="Maximum time for which the previous credentials remain valid after a rotation, even if clients "
        "still use them. Default: no limit.",
    )
    in_maintenance_windows: bool | None = Field(
        default=None,
        description="If true, credentials that reach their lifetime are rotated in one of the cluster's "
        "`maintenanceWindows`. Default: false.",
    )


class ClusterKeys(Model):
    """Rotation and revocation of a cluster's keys."""

    model_config = rules(
        _between("certificateLifetime", "3m", "3650d", "brokers need a minute to load a new certificate"),
        _between("caLifetime", "30m", "3650d", "clients need time to read a new CA"),
        _between("caOverlap", "10s", "365d", "clients need time to read a new CA"),
        _between("clientsCaLifetime", "30m", "3650d", "clients need time to read a new certificate"),
        _between("quorumCaLifetime", "1d", "3650d", "each replacement of the quorum's CA restarts all Kafka nodes"),
        cel(
            f"!has(self.caLifetime) || !has(self.caOverlap) || !{is_duration_in_cel('self.caLifetime')} || "
            f"!{is_duration_in_cel('self.caOverlap')} || "
            f"({length_in_cel('self.caOverlap')}) * 4 <= ({length_in_cel('self.caLifetime')})",
            "caOverlap can be at most a quarter of caLifetime, because the overlap has to end before the previous CA "
            "expires",
        ),
        cel(
            "!(has(self.ca) && has(self.caLifetime)) && !(has(self.clientsCa) && has(self.clientsCaLifetime))",
            "Sluice doesn't renew a CA that you provide: remove caLifetime if keys.ca is set, and remove "
            "clientsCaLifetime if keys.clientsCa is set",
        ),
    )

    certificate_lifetime: Duration | None = Field(
        default=None,
        description="Validity of the brokers' certificates, such as `24h`. Sluice renews them after two thirds of this time, without a restart. Default: `365d`.",
    )
    ca_lifetime: Duration | None = Field(
        default=None,
        description="Validity of the listeners' CA, which clients trust. Sluice replaces it after two thirds of this time, without a restart. Default: ten years, and replaced only on request.",
    )
    ca_overlap: Duration | None = Field(
        default=None,
        description="Time that clients get to load the new `ca.crt`, before the listeners' new CA begins to sign certificates. Default: `7d`, or a quarter of `caLifetime` if that is less.",
    )
    clients_ca_lifetime: Duration | None = Field(
        default=None,
        description="Validity of the CA that signs Users' certificates. Sluice replaces it after two thirds of this time, without a restart. Default: ten years, and replaced only on request.",
    )
    quorum_ca_lifetime: Duration | None = Field(
        default=None,
        description="Validity of the CA and the certificates for connections to the controllers. Sluice replaces them after two thirds of this time, which restarts each node once. Default: ten years.",
    )
    in_maintenance_windows: bool | None = Field(
        default=None,
        description="Whether renewals of the cluster's certificates and CAs wait for one of the `maintenanceWindows`. A "
        "renewal waits for at most half of the remaining validity. Default: false.",
    )
    ca: CertificateSource | None = Field(
        default=None,
        description="Your own CA for listeners and replication. Anybody with a certificate from this CA can be a super user, so use the CA for this cluster only.",
    )
    clients_ca: CertificateSource | None = Field(
        default=None,
        description="Your own CA for Users' certificates. Anybody with a certificate from this CA can be a super user, so use the CA for this cluster only.",
    )
    users: UserKeys | None = Field(default=None, description="Defaults for `spec.keys` of the cluster's Users.")


class Cause(StrEnum):
    """The reason for a User's new login."""

    FIRST = "First"
    ROTATION = "Rotation"
    REVOCATION = "Revocation"


class Login(Model):
    """The login in a User's Secret."""

    name: str = Field(description="User name for SCRAM, or common name of the certificate.")
    since: Timestamp = Field(description="When the login's credentials were created.")
    rotate_at: Timestamp | None = Field(default=None, description="When Sluice will replace the login.")


class NextLogin(Model):
    """A login that Sluice is creating."""

    name: str = Field(description="Name of the login.")
    cause: Cause = Field(description="Why the login is being created.")
    revoke: str | None = Field(
        default=None, description=f"Value of `{REVOKE_ANNOTATION}` when Sluice began to create the login."
    )
    others_ended: bool | None = Field(
        default=None,
        description="True if all serving brokers have confirmed a revocation. Set only while the User is paused or can't "
        "be applied.",
    )


MOST_MEMBERS: Final = 100


class FormerMember(Model):
    """A member that was in one of a User's groups when a principal was replaced, and still is."""

    group: str = Field(description="The member's consumer group.")
    id: str = Field(description="The member's id.")
    host: str = Field(description="The member's address, as the broker sees it.")


class FormerClient(Model):
    """A client that has used a previous login."""

    address: str = Field(description="The client's address, as brokers see it.")
    last_used: Timestamp = Field(description="When the client was last connected with this login, to the minute.")


class FormerLogin(Model):
    """A login that was replaced, and is still valid."""

    name: str = Field(description="Name of the login.")
    replaced_at: Timestamp = Field(description="When the login was replaced.")
    renewed: bool | None = Field(
        default=None,
        description="True if only renewals have replaced the login, so that it remains valid until its certificate expires.",
    )
    in_use: bool | None = Field(
        default=None,
        description="Whether a broker has had a connection with this login in the last ten minutes. Missing if that isn't known.",
    )
    last_used: Timestamp | None = Field(
        default=None, description="When a connection with this login was last seen, to the minute."
    )
    last_client: str | None = Field(
        default=None, description="Address of the client that was last connected with this login."
    )
    clients: list[FormerClient] | None = Field(
        default=None,
        description=f"Clients that were connected with this login within `keys.unusedFor`. Lists at most {MOST_CLIENTS}, "
        "the most recent first. Missing on an external cluster.",
    )
    more_clients: bool | None = Field(
        default=None, description="True if brokers have seen more clients within `keys.unusedFor` than `clients` lists."
    )
    unused: UnusedPeriod | None = Field(
        default=None,
        description="The time that counts towards `keys.unusedFor`. Missing while the login is in use, and on an "
        "external cluster.",
    )
    members: list[FormerMember] | None = Field(
        default=None,
        description=f"On an external cluster: at most {MOST_MEMBERS} group members that haven't been restarted since the login was replaced. On such a cluster, Kafka shows no other sign that a login is in use.",
    )
    certificate_not_after: Timestamp | None = Field(default=None, description="When the login's certificate expires.")
    ends_at_latest: Timestamp | None = Field(
        default=None,
        description="When the login stops being valid even if it is in use: after `maxOverlap`, or when its certificate "
        "expires.",
    )
