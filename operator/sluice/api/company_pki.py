"""Certificates and CAs of the company's PKI: from a Secret, or from an issuer of cert-manager."""

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import Model, SecretKeyReference, cel, pattern_message, rules
from sluice.api.duration import Duration, is_duration_in_cel, length_in_cel, milliseconds

_NAME: Final = r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$"


class IssuerReference(Model):
    """An issuer of cert-manager, as in a Certificate."""

    name: str = Field(min_length=1, max_length=253, description="Name of the issuer.")
    kind: str | None = Field(
        default=None,
        min_length=1,
        max_length=63,
        description="`Issuer` (in the cluster's namespace), `ClusterIssuer`, or the kind of an external issuer. Default: `Issuer`.",
    )
    group: str | None = Field(
        default=None, min_length=1, max_length=253, description="API group of an external issuer."
    )


class CertificateSource(Model):
    """Source of a certificate and its key: a Secret, or an issuer of cert-manager."""

    model_config = rules(
        cel(
            "has(self.secretName) != has(self.issuerRef)",
            "set either secretName (you provide the certificate) or issuerRef (cert-manager issues it)",
        ),
        cel(
            "!has(self.duration) || has(self.issuerRef)",
            "duration requires issuerRef, because Sluice doesn't renew a certificate in your own Secret: remove "
            "duration",
        ),
        cel(
            f"!has(self.duration) || !{is_duration_in_cel('self.duration')} || {length_in_cel('self.duration')} >= {milliseconds('1h')}",
            "duration has to be at least 1h, which is the shortest lifetime that cert-manager supports",
        ),
    )

    secret_name: str | None = Field(
        default=None,
        max_length=253,
        pattern=_NAME,
        json_schema_extra=pattern_message("secretName has to be the name of a Secret in the cluster's namespace"),
        description="Secret in the cluster's namespace with `tls.crt`, `tls.key` and optionally `ca.crt`, as PEM. Sluice reads it every minute, and never changes it.",
    )
    issuer_ref: IssuerReference | None = Field(
        default=None,
        description="The cert-manager issuer to use. Sluice creates the Certificate, and cert-manager renews it.",
    )
    duration: Duration | None = Field(
        default=None,
        description="With `issuerRef`: the certificate lifetime to request. Default: `90d` for a listener, `365d` for a CA.",
    )
    ca_secret_ref: SecretKeyReference | None = Field(
        default=None,
        description="Additional CA certificates, if the chain in `tls.crt` and `ca.crt` doesn't end at a root CA. You "
        "don't have to add public root CAs. If the Secret in `secretName` contains only `ca.key`, as Strimzi's does, "
        "this is the CA's own certificate.",
    )


class ListenerCertificate(CertificateSource):
    """The certificate that brokers present at a listener."""

    additional_names: list[
        Annotated[
            str,
            Field(
                max_length=253,
                pattern=r"^((\*\.)?[a-z0-9]([a-z0-9.-]*[a-z0-9])?|[0-9a-fA-F:]+)$",
                json_schema_extra=pattern_message(
                    "each name has to be a lowercase host name or an IP address, without a port"
                ),
            ),
        ]
    ] = Field(
        default_factory=list,
        max_length=50,
        json_schema_extra={"x-kubernetes-list-type": "set"},
        description="Other names by which clients reach the listener, such as an alias of the bootstrap host. The certificate has to be valid for them, too.",
    )
    switch_after: Duration | None = Field(
        default=None,
        description="Time that clients get to load a `ca.crt` with a new root, before brokers present a certificate from "
        "that root. Set it to `0s` if clients already trust the root. Default: `keys.caOverlap`.",
    )
