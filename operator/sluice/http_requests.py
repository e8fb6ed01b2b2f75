"""The HTTP request that Sluice sends to token endpoints, registries, Vault, signed URLs, Prometheus and its own pods.

Three rules hold for all of them, so they are written here:

- The body of a response is read only up to a limit, so that a wrong or hostile server can't exhaust the memory.
- Redirects aren't followed, because the credentials of a request are meant for its URL alone.
- An error contains neither headers nor the proxy's password. aiohttp's exceptions can, so they are never passed on.

Each caller chooses its CAs, its timeout, its limit, and whether it uses the proxy. These differ, and they are released
behaviour: docs/reference/outgoing-connections.md lists them.
"""

import os
import ssl
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from enum import Enum, auto
from typing import Any, Final, NamedTuple

import aiohttp
from yarl import URL

from sluice.proxies import describe_proxy_error, proxy_for
from sluice.tls_trust import get_system_context

KIB: Final = 1024
MIB: Final = 1024 * KIB


class HttpFailure(Enum):
    """The reason that a request got no complete response. Callers choose their advice by it."""

    TIMEOUT = auto()
    """The server didn't respond in time."""
    PROXY = auto()
    """The proxy can't be reached, or refuses the connection."""
    CERTIFICATE = auto()
    """The server's certificate isn't trusted."""
    TLS = auto()
    """The TLS handshake failed for another reason."""
    PORT_CLOSED = auto()
    """The host refuses the connection, because nothing listens at the port."""
    CONNECT_TIMEOUT = auto()
    """No connection was established within the session's timeout for connecting."""
    UNREACHABLE = auto()
    """No connection was established for another reason, such as an unknown host name."""
    OTHER = auto()
    """The URL is invalid, the connection broke, or the response isn't valid HTTP."""


class HttpRequestError(Exception):
    """A request got no complete response.

    The text may be shown to users. It leaves out details that differ with each attempt, which would rewrite a status.
    """

    def __init__(self, failure: HttpFailure, reason: str) -> None:
        super().__init__(reason)
        self.failure = failure


class ResponseTooLargeError(Exception):
    """The body of a response exceeds its limit. ``status`` is the response's, which is often enough for the caller."""

    def __init__(self, status: int, limit: int) -> None:
        self.status = status
        self.limit = _format_limit(limit)
        """The limit as messages write it, such as ``16 MiB``."""
        super().__init__(f"the response is larger than {self.limit}")


class HttpResponse(NamedTuple):
    """A complete response."""

    status: int
    headers: Mapping[str, str]
    body: bytes


def open_session(seconds: float) -> aiohttp.ClientSession:
    """A session in which each request may take ``seconds``, including its body. It reuses connections until closed."""
    connector = aiohttp.TCPConnector(ssl=get_system_context())
    return aiohttp.ClientSession(connector=connector, timeout=aiohttp.ClientTimeout(total=seconds))


async def send_request(
    session: aiohttp.ClientSession,
    method: str,
    url: str | URL,
    *,
    limit: int,
    environment: Mapping[str, str] = os.environ,
    **options: Any,
) -> HttpResponse:
    """Send a request, and read a body of at most ``limit`` bytes. The other arguments are those of `open_response`.

    Raises:
        HttpRequestError: there is no complete response.
        ResponseTooLargeError: the body exceeds the limit.
    """
    async with open_response(session, method, url, environment=environment, **options) as response:
        return HttpResponse(response.status, response.headers, await read_body(response, limit))


@asynccontextmanager
async def open_response(
    session: aiohttp.ClientSession,
    method: str,
    url: str | URL,
    *,
    environment: Mapping[str, str] = os.environ,
    tls: ssl.SSLContext | bool = True,
    **options: Any,
) -> AsyncIterator[aiohttp.ClientResponse]:
    """Send a request, and yield the response before its body is read. Read it with `read_body` or `read_part`.

    Args:
        environment: the variables that may specify a proxy. Pass ``{}`` for a server that is always reached directly.
        tls: the context with the CAs to trust. True stands for that of the session, by default the system's CAs.
        options: aiohttp's ``headers``, ``params``, ``data`` or ``json``.

    Raises:
        HttpRequestError: there is no response, or the connection fails while the body is read.
    """
    proxy = proxy_for(str(url), environment)
    try:
        async with session.request(method, url, ssl=tls, proxy=proxy, allow_redirects=False, **options) as response:
            yield response
    except (aiohttp.ClientError, OSError, ValueError) as error:
        raise _explain_failure(error, proxy, session.timeout) from None


async def read_body(response: aiohttp.ClientResponse, limit: int) -> bytes:
    """The whole body; raises `ResponseTooLargeError` as soon as it is known to exceed ``limit`` bytes.

    The limit applies after decompression. ``response.read()`` would decompress everything at once, whereas this loop
    lets aiohttp decompress one buffer at a time.
    """
    if (response.content_length or 0) > limit:
        raise ResponseTooLargeError(response.status, limit)
    pieces = []
    size = 0
    async for piece in response.content.iter_any():
        size += len(piece)
        if size > limit:
            raise ResponseTooLargeError(response.status, limit)
        pieces.append(piece)
    return b"".join(pieces)  # one copy, and none if the body arrived in one piece


async def read_part(response: aiohttp.ClientResponse, start: int, size: int) -> bytes:
    """``size`` bytes of the body from ``start`` on, or fewer if it ends before. The rest isn't kept in memory."""
    pieces = []
    position = 0
    end = start + size
    async for piece in response.content.iter_any():
        pieces.append(piece[max(0, start - position) : end - position])
        position += len(piece)
        if position >= end:
            break
    return b"".join(pieces)


def _explain_failure(error: Exception, proxy: str | None, timeout: aiohttp.ClientTimeout) -> HttpRequestError:
    # The order matters: aiohttp's errors about proxies and certificates are connector errors too.
    if (reason := describe_proxy_error(error, proxy)) is not None:
        return HttpRequestError(HttpFailure.PROXY, reason)
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        reason = getattr(error.certificate_error, "verify_message", None) or "unknown reason"
        return HttpRequestError(HttpFailure.CERTIFICATE, reason)
    if isinstance(error, aiohttp.ClientSSLError):
        return HttpRequestError(HttpFailure.TLS, str(error.os_error))
    if isinstance(error, aiohttp.ClientConnectorError):
        is_closed = isinstance(error.os_error, ConnectionRefusedError)
        return HttpRequestError(HttpFailure.PORT_CLOSED if is_closed else HttpFailure.UNREACHABLE, str(error.os_error))
    if isinstance(error, aiohttp.ConnectionTimeoutError):
        return HttpRequestError(HttpFailure.CONNECT_TIMEOUT, "the attempt to connect timed out")
    if isinstance(error, TimeoutError):
        return HttpRequestError(HttpFailure.TIMEOUT, f"no answer within {timeout.total or timeout.sock_read:g} s")
    return HttpRequestError(HttpFailure.OTHER, type(error).__name__)


def _format_limit(limit: int) -> str:
    for unit, size in (("MiB", MIB), ("KiB", KIB)):
        if limit % size == 0:
            return f"{limit // size} {unit}"
    return f"{limit:,} bytes"
