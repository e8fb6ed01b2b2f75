"""A Kafka that already exists: where it is, and how Sluice authenticates there."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from pydantic import Field

from sluice.api.base import Model, SecretKeyReference, cel, omit_default, pattern_message, rules
from sluice.api.tokens import HTTPS_URL


class ExternalTls(Model):
    """Encryption to an external cluster."""

    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="CA certificates in PEM that are trusted for the brokers, instead of the system's CAs. Default: the system's CAs.",
    )


class ExternalAuthenticationType(StrEnum):
    """Mechanism by which Sluice authenticates to an external cluster."""

    TLS = "TLS"
    SCRAM_SHA_512 = "SCRAM-SHA-512"
    SCRAM_SHA_256 = "SCRAM-SHA-256"
    PLAIN = "PLAIN"
    OAUTHBEARER = "OAUTHBEARER"
    AWS_MSK_IAM = "AWS_MSK_IAM"

    @property
    def by_token(self) -> bool:
        """Whether Sluice authenticates with a token: OAUTHBEARER or AWS_MSK_IAM."""
        return self in (ExternalAuthenticationType.OAUTHBEARER, ExternalAuthenticationType.AWS_MSK_IAM)


class TokenEndpoint(Model):
    """An OAuth server that gives tokens for a client's ID and secret."""

    token_url: str = Field(
        max_length=500,
        pattern=HTTPS_URL,
        json_schema_extra=pattern_message(
            "tokenUrl has to be a URL that begins with https://, since it gets the secret"
        ),
        description="URL of the token endpoint: `token_endpoint` in `<issuer>/.well-known/openid-configuration`.",
    )
    scope: str | None = Field(default=None, max_length=1000, description="Scopes to ask for, separated by spaces.")
    audience: str | None = Field(
        default=None, max_length=500, description="Parameter `audience`, for servers that need it."
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="CA certificates in PEM that are trusted for `tokenUrl`, instead of the system's CAs. Default: the system's CAs.",
    )


class ExternalAuthentication(Model):
    """Credentials at an external cluster."""

    model_config = rules(
        cel(
            "has(self.secretName) || self.type == 'AWS_MSK_IAM'",
            "set secretName to the Secret with the credentials; only AWS_MSK_IAM works without one",
        ),
        cel(
            "self.type == 'OAUTHBEARER' || !(has(self.clientCredentials) || has(self.extensions))",
            "clientCredentials and extensions are for type OAUTHBEARER: set that type, or remove them",
        ),
        cel(
            "self.type == 'AWS_MSK_IAM' || !has(self.region)",
            "region is for type AWS_MSK_IAM: set that type, or remove it",
        ),
        cel(
            "!has(self.extensions) || self.extensions.all(name, name != 'auth' && name.matches('^[A-Za-z]+$'))",
            "Kafka only takes extensions whose names are letters, such as logicalCluster, and none named auth",
        ),
    )

    type: ExternalAuthenticationType = Field(description="Mechanism.")
    secret_name: str | None = Field(
        default=None,
        min_length=1,
        description="Secret with `username` and `password`, or with `tls.crt` and `tls.key` for TLS. The Secret of a"
        " Strimzi KafkaUser works as it is. For OAUTHBEARER it has a `token`, or `clientId` and `clientSecret` with"
        " `clientCredentials`, and `username` if the token doesn't name Sluice's principal."
        " For AWS_MSK_IAM it has `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`; without a"
        " Secret, Sluice uses the operator's IAM role, if the chart's `cloudIdentity.namespaces` allows it.",
    )
    client_credentials: TokenEndpoint | None = Field(
        default=None, description="For OAUTHBEARER: get tokens from an OAuth server, and renew them."
    )
    extensions: dict[str, Annotated[str, Field(max_length=500, pattern=r"^[ -~]+$")]] | None = Field(
        default=None,
        max_length=20,
        description="For OAUTHBEARER: SASL extensions that brokers get with the token, such as Confluent Cloud's"
        " `logicalCluster` and `identityPoolId`.",
    )
    region: str | None = Field(
        default=None,
        max_length=40,
        pattern=r"^[a-z]+(-[a-z]+)+-[0-9]+$",
        json_schema_extra=pattern_message("region has to be the code of an AWS region, such as eu-central-1"),
        description="For AWS_MSK_IAM: the cluster's region. Default: the one in the brokers' addresses.",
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
        cel(
            "!has(self.authentication) || !(self.authentication.type in ['OAUTHBEARER', 'AWS_MSK_IAM']) || has(self.tls)",
            "a token would be sent unencrypted: set external.tls too (tls: {} trusts the system's CAs)",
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
        json_schema_extra=omit_default(),
    )
