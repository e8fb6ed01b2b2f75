"""A Kafka that already exists: where it is, and how Sluice authenticates there."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from pydantic import Field

from sluice.api.base import Model, SecretKeyReference, cel, rules, unwritten


class ExternalTls(Model):
    """Encryption to an external cluster."""

    ca_secret_ref: SecretKeyReference | None = Field(
        default=None, description="PEM certificates to trust. Default: those of the system."
    )


class ExternalAuthenticationType(StrEnum):
    """Mechanism by which Sluice authenticates to an external cluster."""

    TLS = "TLS"
    SCRAM_SHA_512 = "SCRAM-SHA-512"
    SCRAM_SHA_256 = "SCRAM-SHA-256"
    PLAIN = "PLAIN"


class ExternalAuthentication(Model):
    """Credentials at an external cluster."""

    type: ExternalAuthenticationType = Field(description="Mechanism.")
    secret_name: str = Field(
        min_length=1,
        description="Secret with `username` and `password`, or with `tls.crt` and `tls.key` for TLS. The Secret of a"
        " Strimzi KafkaUser works as it is.",
    )


class ExternalCluster(Model):
    """A Kafka that already exists and that Sluice doesn't run."""

    model_config = rules(
        cel(
            "!has(self.authentication) || self.authentication.type != 'TLS' || has(self.tls)",
            "authentication by TLS needs external.tls: clients can't show a certificate without encryption (tls: {} trusts the system's authorities)",
        ),
        cel(
            "!has(self.authentication) || self.authentication.type != 'PLAIN' || has(self.tls)",
            "PLAIN sends the password unencrypted: set external.tls too (tls: {} trusts the system's CAs), or use SCRAM",
        ),
    )

    bootstrap_servers: list[Annotated[str, Field(min_length=1, max_length=300)]] = Field(
        min_length=1, max_length=50, description="`host:port` of some brokers."
    )
    tls: ExternalTls | None = Field(
        default=None, description="Encrypt connections. Without this field, they are plain text."
    )
    authentication: ExternalAuthentication | None = Field(default=None, description="Credentials; none if left out.")
    read_only: bool = Field(
        default=False,
        description="Only read from this Kafka. Sluice changes nothing in it: no topic, configuration, ACL, quota,"
        " credential or committed offset. Each object that refers to the cluster reports in its condition `Ready` what Sluice would change.",
        json_schema_extra=unwritten(),
    )
