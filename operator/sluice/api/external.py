"""A Kafka that already exists: where it is, and how Sluice authenticates there."""

from typing import Annotated

from pydantic import Field

from sluice.api.base import Model, SecretKeyReference, cel, omit_default, pattern_message, rules
from sluice.api.choices import ExternalAuthenticationType as ExternalAuthenticationType
from sluice.api.tokens import HTTPS_URL

_ExtensionValue = Annotated[
    str,
    Field(
        max_length=500,
        pattern=r"^[ -~]+$",
        json_schema_extra=pattern_message("the value of an extension has to be one line of printable ASCII characters"),
    ),
]


class ExternalTls(Model):
    """Encryption to an external cluster."""

    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="PEM-encoded CA certificates for verifying the brokers. They replace the system's CAs. Default: the system's CAs.",
    )


class TokenEndpoint(Model):
    """An OAuth server that gives tokens for a client's ID and secret."""

    token_url: str = Field(
        max_length=500,
        pattern=HTTPS_URL,
        json_schema_extra=pattern_message(
            "tokenUrl must start with https://, because the client secret is sent to this URL"
        ),
        description="URL of the token endpoint: `token_endpoint` in `<issuer>/.well-known/openid-configuration`.",
    )
    scope: str | None = Field(
        default=None, max_length=1000, description="OAuth scopes to request, separated by spaces."
    )
    audience: str | None = Field(
        default=None, max_length=500, description="The `audience` parameter, for OAuth servers that require it."
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="PEM-encoded CA certificates for verifying `tokenUrl`. They replace the system's CAs. Default: the system's CAs.",
    )


class ExternalAuthentication(Model):
    """Credentials at an external cluster."""

    model_config = rules(
        cel(
            "has(self.secretName) || self.type == 'AWS_MSK_IAM'",
            "secretName is required for every type except AWS_MSK_IAM: set it to the name of the Secret that contains the credentials",
        ),
        cel(
            "self.type == 'OAUTHBEARER' || !(has(self.clientCredentials) || has(self.extensions))",
            "clientCredentials and extensions apply only to type OAUTHBEARER: set that type, or remove these fields",
        ),
        cel(
            "self.type == 'AWS_MSK_IAM' || !has(self.region)",
            "region applies only to type AWS_MSK_IAM: set that type, or remove region",
        ),
        cel(
            "!has(self.extensions) || self.extensions.all(name, name != 'auth' && name.matches('^[A-Za-z]+$'))",
            "names in extensions may contain only letters, as in logicalCluster, and Kafka doesn't accept the name auth",
        ),
    )

    type: ExternalAuthenticationType = Field(description="Authentication mechanism.")
    secret_name: str | None = Field(
        default=None,
        min_length=1,
        description="Name of the Secret that contains `username` and `password`, or `tls.crt` and `tls.key` for TLS."
        " You can use the Secret of a Strimzi KafkaUser unchanged. For OAUTHBEARER, it contains `token`,"
        " or `clientId` and `clientSecret` if you use `clientCredentials`. Add `username` if the token"
        " doesn't identify Sluice's principal. For AWS_MSK_IAM, it contains `AWS_ACCESS_KEY_ID` and"
        " `AWS_SECRET_ACCESS_KEY`. Without a Secret, Sluice uses the operator's IAM role, if the chart's"
        " `cloudIdentity.namespaces` allows it.",
    )
    client_credentials: TokenEndpoint | None = Field(
        default=None, description="For OAUTHBEARER: the OAuth server from which Sluice fetches and renews tokens."
    )
    extensions: dict[str, _ExtensionValue] | None = Field(
        default=None,
        max_length=20,
        description="For OAUTHBEARER: SASL extensions that are sent to the brokers with the token, such as Confluent"
        " Cloud's `logicalCluster` and `identityPoolId`.",
    )
    region: str | None = Field(
        default=None,
        max_length=40,
        pattern=r"^[a-z]+(-[a-z]+)+-[0-9]+$",
        json_schema_extra=pattern_message("region must be an AWS region code, such as eu-central-1"),
        description="For AWS_MSK_IAM: the cluster's region. Default: the region in the brokers' addresses.",
    )


class ExternalCluster(Model):
    """A Kafka that already exists and that Sluice doesn't run."""

    model_config = rules(
        cel(
            "!has(self.authentication) || self.authentication.type != 'TLS' || has(self.tls)",
            "TLS authentication requires an encrypted connection: set external.tls (tls: {} trusts the system's CAs)",
        ),
        cel(
            "!has(self.authentication) || self.authentication.type != 'PLAIN' || has(self.tls)",
            "without TLS, PLAIN would send the password unencrypted: set external.tls (tls: {} trusts the system's CAs), or use SCRAM",
        ),
        cel(
            "!has(self.authentication) || !(self.authentication.type in ['OAUTHBEARER', 'AWS_MSK_IAM']) || has(self.tls)",
            "without TLS, the token would be sent unencrypted: set external.tls (tls: {} trusts the system's CAs)",
        ),
    )

    bootstrap_servers: list[Annotated[str, Field(min_length=1, max_length=300)]] = Field(
        min_length=1, max_length=50, description="Addresses of one or more brokers, as `host:port`."
    )
    tls: ExternalTls | None = Field(
        default=None, description="Encrypt connections with TLS. Without this field, connections are unencrypted."
    )
    authentication: ExternalAuthentication | None = Field(
        default=None, description="Sluice's credentials. Without this field, Sluice doesn't authenticate."
    )
    read_only: bool = Field(
        default=False,
        description="Only read from this Kafka cluster. Sluice doesn't change any topic, configuration, ACL, quota,"
        " credential or committed offset. Instead, the `Ready` condition of each object that refers to the"
        " cluster reports what Sluice would change.",
        json_schema_extra=omit_default(),
    )
