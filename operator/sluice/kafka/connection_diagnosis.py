"""The reason that a cluster can't be connected to. The client library only says "timed out"."""

import asyncio
import ssl
from typing import Final

from sluice.kafka.errors import NOT_ACCEPTED, KafkaError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings, with_port
from sluice.kafka.tokens import OAUTHBEARER
from sluice.kafka.wire.connection import Connection

DIAGNOSIS_SECONDS: Final = 3.0
"""For a connection or a handshake. A login has the time that `Connection.open` gives it."""
_LATE: Final = "accepts the connection now, but the previous attempt timed out"
_OF_LOGINS: Final = (NOT_ACCEPTED, "UNSUPPORTED_SASL_MECHANISM", "ILLEGAL_SASL_STATE")
_UNKNOWN_ISSUER: Final = (2, 18, 19, 20, 21)
"""OpenSSL's codes for a certificate that no trusted CA has signed."""


async def diagnose_connection(settings: ConnectionSettings) -> KafkaError:
    """Connect to each address again. Returns a broker's refusal of the login, or else what is wrong at each address."""
    answers = await asyncio.gather(*(_try_address(settings, server) for server in settings.bootstrap_servers))
    if (refusal := next((answer for answer in answers if isinstance(answer, KafkaError)), None)) is not None:
        return refusal
    reasons = (f"{server}: {why}" for server, why in zip(settings.bootstrap_servers, answers, strict=True))
    where = f"Kafka at {', '.join(settings.bootstrap_servers)}"
    return KafkaUnreachableError(f"{where} can't be reached: {'; '.join(reasons)}")


async def _try_address(settings: ConnectionSettings, server: str) -> KafkaError | str:
    """Find out why a server can't be used, by trying TCP, then TLS, and then Kafka's protocol with the credentials.

    Return Kafka's error if the authentication fails, and otherwise a phrase that describes the server.
    """
    host, _, port = with_port(server).rpartition(":")
    host = host.strip("[]")
    if settings.route is not None:
        return await _try_route(settings, host, int(port))
    if (failure := await _connect(host, port, None)) is not None:
        return _describe(failure)
    if settings.tls and (failure := await _connect(host, port, settings.ssl_context())) is not None:
        return _describe_tls_failure(failure)
    try:
        (await Connection.open(host, int(port), lambda: settings)).close()
    except Exception as error:  # noqa: BLE001 - whatever listens there may answer anything
        if isinstance(error, KafkaError) and error.code in _OF_LOGINS:
            return error
    else:
        return _LATE
    if not settings.tls and await _connect(host, port, settings.ssl_context(verify=False)) is None:
        return "expects TLS: set spec.external.tls (tls: {} trusts the system's CAs)"
    return _explain_silence(settings)


async def _try_route(settings: ConnectionSettings, host: str, port: int) -> KafkaError | str:
    try:
        (await Connection.open(host, port, lambda: settings)).close()
    except KafkaError as error:
        return error
    return _LATE


async def _connect(host: str, port: str, context: ssl.SSLContext | None) -> Exception | None:
    """Open a connection, and close it without a request. Returns the failure."""
    try:
        async with asyncio.timeout(DIAGNOSIS_SECONDS):
            _, writer = await asyncio.open_connection(host, int(port), ssl=context)
    except (OSError, ValueError) as error:
        return error
    writer.close()
    return None


def _describe(error: Exception) -> str:
    if isinstance(error, TimeoutError):
        return f"no answer within {DIAGNOSIS_SECONDS:g} s"
    return str(error) or type(error).__name__


def _describe_tls_failure(error: Exception) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        remedy = ": for an external cluster, specify its CA in spec.external.tls.caSecretRef"
        detail = f"certificate verify failed ({error.verify_message.rstrip('.')})"
        return detail + remedy if error.verify_code in _UNKNOWN_ISSUER else detail
    if isinstance(error, ssl.SSLError) and "ALERT" in (error.reason or ""):
        return f"rejects the TLS handshake ({error.reason}): it may expect a different client certificate"
    return f"accepts the connection, but the TLS handshake fails ({_describe(error)}): this port may not use TLS"


def _explain_silence(settings: ConnectionSettings) -> str:
    """Likely reason that a server accepts a connection and then stops (brokers hang up on unknown clients)."""
    closes = "accepts the connection, but then closes it: perhaps"
    if settings.sasl_mechanism == OAUTHBEARER:
        return f"{closes} it rejects the token, or this port doesn't accept tokens"
    if settings.sasl_mechanism:
        return f"{closes} it rejects the credentials, or this port doesn't accept passwords"
    if settings.cert_pem:
        return f"{closes} it rejects the client certificate"
    return "accepts the connection, but doesn't respond like a Kafka broker: perhaps it expects TLS or credentials"
