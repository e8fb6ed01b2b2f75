"""A cluster's own certificates and CAs: requests to replace them, and their status."""

from enum import StrEnum
from typing import Final

from pydantic import Field

from sluice.api.base import GROUP, Model, Timestamp


class Subject(StrEnum):
    """A part of a cluster's keys that is replaced by itself. The value is the flag of ``rotate cluster``."""

    CERTIFICATES = "certificates"
    CA = "ca"
    CLIENTS_CA = "clients-ca"
    QUORUM_CA = "quorum-ca"

    @property
    def annotation(self) -> str:
        """The MessagingCluster annotation in which a new value requests this rotation; a reason may follow a space."""
        return f"{GROUP}/rotate-{self.value}"

    @property
    def asked_by(self) -> str:
        """The annotation in which admission records who has set the request."""
        return f"{self.annotation}-by"

    @property
    def field(self) -> str:
        """Name of the attribute of `KeysStatus` for this certificate or CA."""
        return self.value.replace("-", "_")


NOUNS: Final = {
    Subject.CERTIFICATES: "the brokers' certificates",
    Subject.CA: "the listeners' CA",
    Subject.CLIENTS_CA: "the clients' CA",
    Subject.QUORUM_CA: "the quorum's CA",
}


class KeyStatus(Model):
    """The age of a CA or of the oldest broker certificate, and the state of its replacement."""

    since: Timestamp | None = Field(
        default=None, description="When the CA or certificate was created, or when it replaced the previous one."
    )
    expires: Timestamp | None = Field(default=None, description="When the CA or certificate expires.")
    renew_at: Timestamp | None = Field(
        default=None,
        description="When Sluice will replace the CA or certificate. Missing if it is replaced only on request.",
    )
    under_way: str | None = Field(
        default=None, description="The current step of a replacement, and what that step is waiting for."
    )
    signs_at: Timestamp | None = Field(
        default=None,
        description="When the listeners' new CA begins to sign certificates, or when brokers begin to present a certificate from a new root CA. Clients must have loaded the new `ca.crt` by then.",
    )
    former_trusted_until: Timestamp | None = Field(
        default=None, description="Nodes accept certificates from a previous CA until this time at the latest."
    )
    rotations: int | None = Field(
        default=None, description="Number of replacements of the CA or certificate that the audit log has recorded."
    )
    request: str | None = Field(
        default=None,
        description="The last replacement request that Sluice has processed: the value of an annotation such as "
        "`sluice.dev/rotate-ca`.",
    )
    refused: str | None = Field(
        default=None, description="Why Sluice rejected the replacement request that the `request` field shows."
    )


class FirstExpiry(Model):
    """The certificate of a cluster that expires first."""

    certificate: str = Field(description="Which certificate it is, in words.")
    expires: Timestamp = Field(description="When the certificate expires, unless it is renewed before then.")


class KeysStatus(Model):
    """The certificates and CAs of a cluster that Sluice runs."""

    certificates: KeyStatus = Field(default=KeyStatus(), description="Certificates of the brokers' listeners.")
    ca: KeyStatus = Field(
        default=KeyStatus(), description="The CA that signs the listeners' certificates, and that clients trust."
    )
    clients_ca: KeyStatus = Field(default=KeyStatus(), description="The CA that signs Users' certificates.")
    quorum_ca: KeyStatus = Field(default=KeyStatus(), description="The CA that secures connections to the controllers.")

    def of(self, subject: Subject) -> KeyStatus:
        """The rotation status of one CA, or of the brokers' certificates."""
        status: KeyStatus = getattr(self, subject.field)
        return status
