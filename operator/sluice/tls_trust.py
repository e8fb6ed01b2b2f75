"""The checks of the certificates of the servers that Sluice connects to."""

import ssl
from functools import cache


def accept_older_certificates(context: ssl.SSLContext) -> ssl.SSLContext:
    """Switch off Python's strict checks of RFC 5280. The signature, the validity and the host name are still checked.

    The strict checks reject many private CAs that Kafka's clients and kubectl accept, for example because a certificate
    has no Authority Key Identifier, or a CA has no key usage.
    """
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def create_client_context(ca_pem: str | None = None) -> ssl.SSLContext:
    """A context that trusts the CAs in ``ca_pem``, or else the system's. It raises what `ssl` raises for a bad CA."""
    return accept_older_certificates(ssl.create_default_context(cadata=ca_pem))


@cache
def get_system_context() -> ssl.SSLContext:
    """A context that trusts the system's CAs. It is shared, because loading them takes time, so don't change it."""
    return create_client_context()
