"""Derives from a client's connection settings the principal names that a Kafka cluster may give that client.

Apart from the settings: replay workers have these too, and start faster without a library for certificates.
"""

from typing import Final

from cryptography import x509
from cryptography.x509.oid import NameOID

from sluice.kafka.settings import ConnectionSettings

_NAMING_CLAIMS: Final = ("sub", "client_id", "azp", "preferred_username")


def own_names(settings: ConnectionSettings) -> frozenset[str]:
    """The principal names that a cluster may derive from these credentials.

    With a password, the user name. With a certificate, its subject, and its common name in each case that mapping rules
    may give it. With a token, also the claims that brokers may use, and Confluent Cloud's identity pool.
    """
    if settings.tokens is not None:
        claims = settings.tokens.latest.claims
        names = (settings.username, *map(claims.get, _NAMING_CLAIMS), dict(settings.extensions).get("identityPoolId"))
        return frozenset(name for name in names if isinstance(name, str))
    if settings.username:
        return frozenset({settings.username})
    subject = _subject(settings.cert_pem) if settings.cert_pem else None
    if subject is None:
        return frozenset()
    common = [str(attribute.value) for attribute in subject.get_attributes_for_oid(NameOID.COMMON_NAME)][:1]
    return frozenset(
        {subject.rfc4514_string(), *(way for name in common for way in (name, name.lower(), name.upper()))}
    )


def _subject(cert_pem: str) -> x509.Name | None:
    try:
        return x509.load_pem_x509_certificate(cert_pem.encode()).subject
    except ValueError:  # reported when the certificate is used
        return None
