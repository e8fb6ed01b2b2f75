"""Connection settings of a Kafka cluster: addresses, trust and credentials, for each client library."""

import ipaddress
import os
import re
import socket
import ssl
import tempfile
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Final

from sluice.api.reasons import Reason
from sluice.kafka.errors import NOT_ACCEPTED, KafkaError, KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.tokens import OAUTHBEARER, Extensions, LibraryTokens, TokenProvider
from sluice.tls_trust import create_client_context

CLIENT_ID: Final = "sluice"
ADDRESS: Final = re.compile(r"(\[[^\[\]]+\]|[^:\[\]\s]+)(:(?P<port>[0-9]{1,5}))?")
DEFAULT_PORT: Final = 9092
"""Port that client libraries use for an address without one."""
_REFUSAL_ADVICE: Final = (
    "the token is not accepted; check that the brokers trust its issuer and audience, and that its principal is "
    "allowed to connect"
)
BrokerRoute = Callable[[str, int, "ConnectionSettings"], Awaitable[socket.socket]]
"""A way to a broker whose host and port can't be reached directly: a non-blocking connection, or ``OSError``.

TLS runs over it, from the client to the broker.
"""


@dataclass(frozen=True, kw_only=True)
class ConnectionSettings:
    """Addresses and credentials of a cluster. Secrets are not in its ``repr``.

    ``ca_pem`` are the certificates to trust (the system's if None); ``cert_pem`` and ``key_pem`` (PKCS#8) prove who we
    are under mTLS; ``sasl_mechanism`` is one of ``SCRAM-SHA-512``, ``SCRAM-SHA-256``, ``PLAIN``, with a password,
    or ``OAUTHBEARER``, with the newest of ``tokens`` and with ``extensions``. Clients of a
    ``read_only`` cluster refuse requests that change something (`sluice.kafka.read_only`).
    """

    bootstrap_servers: tuple[str, ...]
    tls: bool = False
    ca_pem: str | None = field(default=None, repr=False)
    cert_pem: str | None = field(default=None, repr=False)
    key_pem: str | None = field(default=None, repr=False)
    sasl_mechanism: str | None = None
    username: str | None = None
    password: str | None = field(default=None, repr=False)
    read_only: bool = False
    for_controllers: ConnectionSettings | None = None
    """Trust and credentials at the controllers' listener, if that has a CA of its own."""
    tokens: TokenProvider | None = field(default=None, repr=False)
    extensions: Extensions = ()
    route: BrokerRoute | None = field(default=None, repr=False)

    @property
    def security_protocol(self) -> str:
        """Kafka's name of the protocol: ``PLAINTEXT``, ``SSL``, ``SASL_PLAINTEXT`` or ``SASL_SSL``."""
        transport = "SSL" if self.tls else "PLAINTEXT"
        return f"SASL_{transport}" if self.sasl_mechanism else transport

    def ssl_context(self, *, verify: bool = True) -> ssl.SSLContext:
        """TLS as these settings ask for; at least 1.2, host names checked. Without ``verify``, any server is accepted.

        Raises:
            KafkaUnreachableError: certificate or key can't be used.
        """
        try:
            if verify:
                context = create_client_context(self.ca_pem)
            else:
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            context.minimum_version = ssl.TLSVersion.TLSv1_2
            if self.cert_pem and self.key_pem:
                _load_key(context, self.cert_pem, self.key_pem)
        except (ssl.SSLError, ValueError) as error:
            raise KafkaUnreachableError(
                f"the CA, certificate or key can't be used: {error}. Check that each Secret or file contains a"
                " complete certificate or key in PEM format"
            ) from error
        return context

    def kafka_python_config(self) -> dict[str, Any]:
        """Options of kafka-python's clients.

        Raises:
            KafkaRefusedError: an address isn't one.
            KafkaUnreachableError: certificate or key can't be used.
        """
        config: dict[str, Any] = {
            "bootstrap_servers": [_address(server) for server in self.bootstrap_servers],
            "client_id": CLIENT_ID,
            "security_protocol": self.security_protocol,
        }
        if self.tls:
            config["ssl_context"] = self.ssl_context()
        return config | self.build_sasl_options()

    def build_sasl_options(self) -> dict[str, Any]:
        """Options of kafka-python's SASL mechanisms, by which every connection logs in."""
        if not self.sasl_mechanism:
            return {}
        options: dict[str, Any] = {"sasl_mechanism": self.sasl_mechanism, "security_protocol": self.security_protocol}
        if (tokens := self._tokens_in_use) is not None:
            return options | {"sasl_oauth_token_provider": LibraryTokens(tokens, dict(self.extensions))}
        return options | {"sasl_plain_username": self.username, "sasl_plain_password": self.password}

    def require_valid_token(self) -> None:
        """Raise a `TokenError` if the login is by a token that has expired: brokers would only hang up."""
        if (tokens := self._tokens_in_use) is not None:
            tokens.require_valid()

    def report_refusal(self, error: KafkaError) -> KafkaError:
        """Report a refused token to its provider, and reword the error: add fitting advice, and remove the token."""
        if (tokens := self._tokens_in_use) is None or error.code != NOT_ACCEPTED:
            return error
        tokens.note_refusal()
        message = error.message
        if error.request is not None:
            message = f"{error.request}: {_REFUSAL_ADVICE} ({error.code}).{error.kafka_words}"
        return KafkaUnreachableError(message.replace(tokens.latest.value, "…"), code=error.code)

    @property
    def _tokens_in_use(self) -> TokenProvider | None:
        return self.tokens if self.sasl_mechanism == OAUTHBEARER else None


def with_port(server: str) -> str:
    """The address with the default port added if it has none, since Java clients require a port."""
    if ":" in server and _is_ip(server):
        return f"[{server}]:{DEFAULT_PORT}"
    match = ADDRESS.fullmatch(server)
    return server if match is None or match["port"] else f"{server}:{DEFAULT_PORT}"


def split_address(server: str) -> tuple[str, int]:
    """Host and port of an address.

    Raises:
        KafkaRefusedError: it isn't an address.
    """
    host, _, port = with_port(_address(server)).rpartition(":")
    return host.strip("[]"), int(port)


def _address(server: str) -> str:
    """Validate an address and return it unchanged. Client libraries fail obscurely on a malformed address."""
    match = ADDRESS.fullmatch(server)
    if not _is_ip(server) and (match is None or not 0 < int(match["port"] or DEFAULT_PORT) < 65536):
        meant = [part.strip().rpartition("://")[2] for part in server.split(",") if part.strip()]
        remedy = f"write [{', '.join(meant)}]" if meant not in ([], [server]) else "correct it"
        raise KafkaRefusedError(
            Reason.INVALID_SPEC, f"{server!r} isn't a single broker address in the form host:port: {remedy}"
        )
    return server


def _is_ip(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True


def _load_key(context: ssl.SSLContext, cert_pem: str, key_pem: str) -> None:
    """Give a context its certificate and key; the ``ssl`` module reads them only from a file, so it is gone at once."""
    descriptor, path = tempfile.mkstemp(prefix="sluice-")  # mode 0600
    try:
        with os.fdopen(descriptor, "w") as file:
            file.write(cert_pem.rstrip("\n") + "\n" + key_pem)
        context.load_cert_chain(path)
    finally:
        os.unlink(path)
