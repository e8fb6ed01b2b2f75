"""A TLS handshake with a listener, which shows its certificate and whether it trusts a client's CA."""

import asyncio
import ssl
import struct
from dataclasses import dataclass
from typing import Final

from sluice.kafka.settings import ConnectionSettings

_SECONDS: Final = 3.0
_API_VERSIONS: Final = struct.pack(">ihhih", 10, 18, 0, 0, -1)
"""The request that every listener answers, also before a SASL login."""


@dataclass(frozen=True)
class Handshake:
    """The result of a handshake.

    Attributes:
        certificate: the listener's (PEM); None if the handshake didn't get that far.
        failure: why the listener didn't answer a request afterwards; empty if it did.
    """

    certificate: str | None
    failure: str = ""


async def shake_hands(host: str, port: int, cert_pem: str, key_pem: str) -> Handshake:
    """Connect with this client certificate.

    The listener's certificate isn't verified: the caller compares it with the one that it expects, and an expired one
    is an answer too. Nothing secret is sent. With TLS 1.3, only a request shows that the client was accepted.
    """
    context = ConnectionSettings(bootstrap_servers=(), tls=True, cert_pem=cert_pem, key_pem=key_pem).ssl_context(
        verify=False
    )
    certificate = None
    try:
        async with asyncio.timeout(_SECONDS):
            reader, writer = await asyncio.open_connection(host, port, ssl=context)
            try:
                presented = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
                certificate = ssl.DER_cert_to_PEM_cert(presented)
                writer.write(_API_VERSIONS)
                await reader.readexactly(struct.unpack(">i", await reader.readexactly(4))[0])
            finally:
                writer.close()
    except TimeoutError:
        return Handshake(certificate, f"no answer within {_SECONDS:g} s")
    except (OSError, EOFError, ValueError) as error:
        return Handshake(certificate, str(error) or type(error).__name__)
    return Handshake(certificate)
