"""Names under which a cluster knows a client, by its connection settings.

Apart from the settings: replay workers have these too, and start faster without a library for certificates.
"""

from __future__ import annotations

from cryptography import x509
from cryptography.x509.oid import NameOID

from sluice.kafka.settings import ConnectionSettings


def own_names(settings: ConnectionSettings) -> frozenset[str]:
    """The user name; or the certificate's whole subject, as Kafka has it without mapping rules, and its common name, of
    which rules may change the letters."""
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
    except ValueError:  # said where it is used
        return None
