"""Tokens: the OIDC issuer that a listener trusts, and what a User's status says about its tokens."""

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, SecretKeyReference, Timestamp, list_map_keys, omit_default, pattern_message

HTTPS_URL: Final = r"^https://[a-zA-Z0-9._:\[\]-]+(/[!-~]*)?$"
LONGEST_SUBJECT: Final = 255
"""Limit of the claim ``sub`` in OpenID Connect Core 1.0, section 2."""


class NamespaceSubjects(Model):
    """The subjects that Users of one namespace may name."""

    namespace: str = Field(
        max_length=63,
        pattern=r"^[a-z0-9]([a-z0-9-]*[a-z0-9])?$",
        json_schema_extra=pattern_message("namespace has to be the name of one namespace, without a wildcard"),
        description="The namespace, which must also be in `allowedNamespaces`.",
    )
    subjects: list[Annotated[str, Field(min_length=1, max_length=LONGEST_SUBJECT)]] = Field(
        min_length=1,
        max_length=200,
        description="Subjects that Users of this namespace may set in `spec.subject`. `*` matches any characters, as in "
        "`shop-*` or `*@shop.example.com`.",
    )


class Oidc(Model):
    """An issuer of tokens (JWT) that brokers trust."""

    issuer: str = Field(
        max_length=500,
        pattern=HTTPS_URL,
        json_schema_extra=pattern_message(
            "issuer has to be a URL that begins with https://, exactly as it appears in the tokens' iss claim"
        ),
        description="URL of the issuer, exactly as in the tokens' `iss` claim.",
    )
    audience: str = Field(
        max_length=253,
        pattern=r"^[!-+\--~]+$",
        json_schema_extra=pattern_message(
            "audience has to be a single value of the aud claim, without spaces or commas"
        ),
        description="Value that a token's `aud` claim has to contain. Choose a value that no other service accepts.",
    )
    subject_claim: str = Field(
        default="sub",
        max_length=253,
        pattern=r"^[!-~]+$",
        json_schema_extra={
            **pattern_message("subjectClaim has to be the name of one claim, without spaces"),
            **omit_default(),
        },
        description="Claim that a User's `spec.subject` is compared with. Use a claim that clients can't set themselves.",
    )
    jwks_uri: str | None = Field(
        default=None,
        max_length=500,
        pattern=HTTPS_URL,
        json_schema_extra=pattern_message("jwksUri has to be a URL that begins with https://"),
        description="URL of the issuer's public keys. Default: `jwks_uri` of `<issuer>/.well-known/openid-configuration`.",
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="CA certificates in PEM that are trusted for `issuer` and `jwksUri`, instead of the system's CAs. Default: the system's CAs.",
    )
    namespaces: list[NamespaceSubjects] = Field(
        default_factory=list,
        max_length=500,
        json_schema_extra=list_map_keys("namespace"),
        description="Subjects that Users in other namespaces may use. Users in the cluster's own namespace may use any "
        "subject.",
    )


class UserTokens(Model):
    """The tokens that log in as a User."""

    subject: str = Field(description="Subject of the tokens.")
    audience: str = Field(description="Audience that the tokens have to be issued for.")
    listener: str = Field(description="Listener whose issuer signs the tokens.")
    not_before: Timestamp | None = Field(
        default=None, description="Brokers refuse tokens that were issued before this time."
    )
