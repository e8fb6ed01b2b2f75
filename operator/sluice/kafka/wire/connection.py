"""One connection to a broker, which sends requests and returns the responses in order without copying records.

Small requests use kafka-python's generated classes. Fetch and Produce go through ``send`` as raw parts, so that a batch
travels from the socket it came from to the socket it leaves by in the same memory.
"""

import asyncio
import contextlib
import math
import socket
import ssl
import struct
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

from kafka.errors import KafkaError as ClientLibraryError
from kafka.net.sasl import get_sasl_mechanism
from kafka.protocol.metadata import ApiVersionsRequest
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError, classify_error, error_from_code
from sluice.kafka.read_only import require_permitted
from sluice.kafka.record_errors import ReplayError
from sluice.kafka.settings import BrokerRoute, ConnectionSettings
from sluice.kafka.wire.incoming import ConnectionLostError, Layout, ResponseReader
from sluice.kafka.wire.socket_writer import Part, SendQueue

CLIENT_ID: Final = "sluice-replay"
_CLIENT_ID_BYTES: Final = CLIENT_ID.encode()
_REQUEST_HEADER: Final = struct.Struct(">ihhih")
CONNECT_SECONDS: Final = 10.0
REQUEST_SECONDS: Final = 30.0
_REAUTHENTICATE_AT: Final = 0.8
_PATIENCE_SECONDS: Final = 0.5
"""Longest wait for the rest of a response before the socket is read anyway."""

_WOULD_BLOCK: Final = (BlockingIOError, InterruptedError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


@dataclass(slots=True)
class _PendingRequest:
    correlation: int
    flexible: bool
    """Whether the response's header ends with (empty) tagged fields."""
    future: asyncio.Future[memoryview]
    timeout: float
    layout: Layout | None
    deadline: float = math.inf


class Connection:
    """An authenticated connection. Requests are answered in the order they were sent."""

    def __init__(
        self,
        sock: socket.socket,
        address: str,
        settings: Callable[[], ConnectionSettings],
        now: ConnectionSettings | None = None,
    ) -> None:
        """``now`` is the current result of ``settings``, if the caller has it already."""
        self.address = address
        self._settings = settings
        # The settings by which `require_permitted` rejects writes to a read-only cluster.
        self._guarded = now or settings()
        self.api_versions: Mapping[int, tuple[int, int]] = {}
        self.features: Mapping[str, int] = {}
        self._throttled_until = 0.0
        self._socket = sock
        self._loop = asyncio.get_running_loop()
        # The requests that have no response yet, oldest first.
        self._waiting: deque[_PendingRequest] = deque()
        self._deferred: deque[tuple[_PendingRequest, Sequence[Part]]] | None = None
        """Requests that wait until reauthentication has finished."""
        self._outgoing = SendQueue(sock)
        self._incoming = ResponseReader(sock, address, self._next_layout)
        self._writing = False
        self._watched = False
        """Whether `_read_anyway` is scheduled."""
        self._correlation = 0
        # The reason that the connection has ended, or None while it is open.
        self._lost: KafkaUnreachableError | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._reauthentication: asyncio.TimerHandle | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    @property
    def closed(self) -> bool:
        """Whether the connection was closed or lost."""
        return self._lost is not None

    @property
    def in_flight(self) -> int:
        """Requests that are not answered yet."""
        return len(self._waiting) + len(self._deferred or ())

    @property
    def throttled(self) -> float:
        """Seconds until the broker stops throttling this connection."""
        return max(0.0, self._throttled_until - self._loop.time())

    def throttle(self, milliseconds: int) -> None:
        """Note a response's throttle time (KIP-219), and extend the deadlines of pending requests by it."""
        if milliseconds <= 0:
            return
        self._throttled_until = max(self._throttled_until, self._loop.time() + milliseconds / 1000)
        for waiting in self._waiting:
            waiting.deadline = max(waiting.deadline, self._throttled_until + waiting.timeout)

    # -- opening ------------------------------------------------------------------------------------------------------

    @classmethod
    async def open(cls, host: str, port: int, settings: Callable[[], ConnectionSettings]) -> Connection:
        """Connect, encrypt, learn the broker's versions and authenticate, as ``settings`` say.

        ``settings`` are asked again whenever credentials must be presented, since they may have been renewed.

        Raises:
            KafkaUnreachableError: nobody answers, or not as Kafka.
            KafkaRefusedError: the credentials aren't accepted.
        """
        address = f"{host}:{port}"
        now = settings()
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                sock = await connect_socket(host, port, now)
                connection = cls(sock, address, settings, now)
                connection._loop.add_reader(sock.fileno(), connection._on_readable)
                try:
                    await connection._learn_versions()
                    if now.sasl_mechanism:
                        await connection._authenticate(now)
                except BaseException:
                    connection.close()
                    raise
                return connection
        except TimeoutError as error:
            raise KafkaUnreachableError(f"{address} didn't respond within {CONNECT_SECONDS:g} s") from error
        except OSError as error:
            raise KafkaUnreachableError(f"{address}: {error}") from error

    async def _learn_versions(self) -> None:
        request = ApiVersionsRequest(client_software_name="sluice", client_software_version="1")
        # Version 3 tells the features; version 4 those with minimum 0 too, which isn't needed.
        response = await self._exchange(request, 3, header_flexible=False)
        if response.error_code:
            raise error_from_code(response.error_code, f"{self.address}: requesting the supported API versions")
        self.api_versions = {key.api_key: (key.min_version, key.max_version) for key in response.api_keys}
        self.features = {feature.name: feature.max_version_level for feature in response.finalized_features or ()}

    async def _authenticate(self, settings: ConnectionSettings) -> None:
        """Authenticate with SASL, and schedule the next authentication if the broker limits the session's lifetime.

        ``proof`` lets these requests pass while all others wait for the authentication.
        """
        settings.require_valid_token()
        mechanism = settings.sasl_mechanism
        handshake = await self._exchange(SaslHandshakeRequest(mechanism=mechanism), 1, proof=True)
        if handshake.error_code:
            raise error_from_code(handshake.error_code, f"{self.address}: authenticating with {mechanism}")
        sasl = get_sasl_mechanism(mechanism)(**settings.build_sasl_options())
        what = f"{self.address}: authenticating {f'as {settings.username}' if settings.username else 'with a token'}"
        lifetime = 0
        while not sasl.is_done():
            request = SaslAuthenticateRequest(auth_bytes=sasl.auth_bytes())
            response = await self._exchange(request, self.version(SaslAuthenticateRequest), proof=True)
            if response.error_code:
                raise settings.report_refusal(error_from_code(response.error_code, what, response.error_message))
            lifetime = response.session_lifetime_ms or 0
            try:
                sasl.receive(bytes(response.auth_bytes))
            except (ValueError, ClientLibraryError) as error:
                raise classify_error(error, what) from error
        if lifetime:
            # KIP-368: the broker closes a session past its lifetime, so the proof is renewed before.
            self._reauthentication = self._loop.call_later(lifetime / 1000 * _REAUTHENTICATE_AT, self._reauthenticate)

    def _reauthenticate(self) -> None:
        task = self._loop.create_task(self._authenticate_again())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _authenticate_again(self) -> None:
        """Reauthenticate. New requests wait meanwhile, since the broker would close the connection on them.

        What was asked before needs no waiting for: brokers take one request of a connection after the other.
        """
        self._deferred = deque()
        try:
            await self._authenticate(self._settings())
        except (KafkaUnreachableError, KafkaRefusedError, ReplayError) as error:
            self._fail(ConnectionLostError(f"{self.address}: {error}"))
            return
        deferred, self._deferred = self._deferred, None
        for waiting, parts in deferred:
            self._post(waiting, parts)

    # -- asking -------------------------------------------------------------------------------------------------------

    def version(self, request: Any, highest: int | None = None) -> int:
        """The newest version of ``request`` (class or message) that client and broker know, at most ``highest``.

        Raises:
            KafkaRefusedError: the broker is too old.
        """
        low, high = self.api_versions.get(request.API_KEY, (0, -1))
        version: int = min(high, request.max_version if highest is None else highest)
        if version < low or version < 0:
            raise error_from_code(35, f"{self.address}: {request.name}")
        return version

    async def call(self, request: Any, highest: int | None = None) -> Any:
        """Send a generated ``request`` and return its decoded response.

        Raises:
            ConnectionLostError: whether it was done isn't known.
            KafkaRefusedError: the cluster is read-only, and the request changes something.
        """
        require_permitted(self._guarded, request.API_KEY, self.address)
        return await self._exchange(request, self.version(request, highest))

    async def _exchange(
        self, request: Any, version: int, header_flexible: bool | None = None, *, proof: bool = False
    ) -> Any:
        """Send a request in this ``version``, and return its decoded response.

        ``header_flexible`` overrides whether the response's header has tagged fields. ``proof`` marks a request that is
        part of the authentication, and so isn't delayed while the connection authenticates again.
        """
        self._correlation += 1
        request.with_header(self._correlation, CLIENT_ID)
        data = request.encode(version=version, header=True, framed=True)
        flexible = request.flexible_version_q(version) if header_flexible is None else header_flexible
        body = await self._enqueue(self._correlation, flexible, (data,), REQUEST_SECONDS, proof=proof)
        response_class = request.header.get_response_class()
        response = response_class.decode(body)
        self.throttle(getattr(response, "throttle_time_ms", None) or 0)
        return response

    def send(
        self, api_key: int, version: int, parts: Sequence[Part], timeout: float, layout: Layout | None = None
    ) -> asyncio.Future[memoryview]:
        """Send a flexible request given as raw ``parts``; the future is the response's body.

        ``parts`` must not change until the response is there. ``layout`` says what of the response may stay in pipes;
        only connections without encryption can do that.

        Raises:
            KafkaRefusedError: the cluster is read-only, and the request changes something.
        """
        require_permitted(self._guarded, api_key, self.address)
        self._correlation += 1
        # The size excludes its own 4 bytes, and includes the byte that ends the header (no tagged fields).
        size = sum(map(len, parts)) + _REQUEST_HEADER.size - 4 + len(_CLIENT_ID_BYTES) + 1
        head = _REQUEST_HEADER.pack(size, api_key, version, self._correlation, len(_CLIENT_ID_BYTES))
        return self._enqueue(self._correlation, True, (head + _CLIENT_ID_BYTES + b"\x00", *parts), timeout, layout)

    def _enqueue(
        self,
        correlation: int,
        flexible: bool,
        parts: Sequence[Part],
        timeout: float,
        layout: Layout | None = None,
        *,
        proof: bool = False,
    ) -> asyncio.Future[memoryview]:
        """Send a request's ``parts``, and return a future for the response's body.

        While the connection authenticates again, only the authentication's own requests (``proof``) are sent, and the
        others wait in ``_deferred``. ``flexible`` means that the response's header has tagged fields, and ``layout``
        specifies which parts of the response are read into pipes.
        """
        future: asyncio.Future[memoryview] = self._loop.create_future()
        if self._lost is not None:
            future.set_exception(self._lost)
            return future
        waiting = _PendingRequest(correlation, flexible, future, timeout, layout)
        if self._deferred is not None and not proof:
            self._deferred.append((waiting, parts))
        else:
            self._post(waiting, parts)
        return future

    def _post(self, waiting: _PendingRequest, parts: Sequence[Part]) -> None:
        waiting.deadline = self._loop.time() + self.throttled + waiting.timeout
        self._waiting.append(waiting)
        self._watch_deadline(waiting.deadline)
        self._outgoing.add(parts)
        if not self._writing:
            self._on_writable()

    def _watch_deadline(self, deadline: float) -> None:
        """Schedule a check of the deadlines for this time, unless an earlier check is scheduled."""
        if self._timer is not None:
            if self._timer.when() <= deadline:
                return
            self._timer.cancel()
        self._timer = self._loop.call_at(deadline, self._check_deadline)

    def _check_deadline(self) -> None:
        self._timer = None
        if self._waiting:
            left = self._waiting[0].deadline - self._loop.time()
            if left <= 0:
                self._fail(ConnectionLostError(f"{self.address} didn't respond to a request in time"))
            else:
                self._timer = self._loop.call_later(left, self._check_deadline)

    # -- socket -------------------------------------------------------------------------------------------------------

    def _on_writable(self) -> None:
        """Send the queued bytes. ``_writing`` is set while the event loop watches the socket for room for the rest."""
        try:
            self._outgoing.flush()
        except _WOULD_BLOCK:
            if not self._writing:
                self._writing = True
                self._loop.add_writer(self._socket.fileno(), self._on_writable)
            return
        except OSError as error:
            self._fail(ConnectionLostError(f"{self.address}: {error}"))
            return
        if self._writing:
            self._writing = False
            self._loop.remove_writer(self._socket.fileno())

    def _on_readable(self) -> None:
        """Read the available bytes, and pass each complete response to the request that waits for it.

        Kafka responds in the order of the requests, so a response always belongs to the oldest waiting request.
        """
        try:
            for correlation, body in self._incoming.receive():
                if not self._waiting or self._waiting[0].correlation != correlation:
                    raise ConnectionLostError(f"{self.address} sent a response that doesn't match any request")
                waiting = self._waiting.popleft()
                if not waiting.future.done():
                    # A flexible version's header ends with one more byte, the number of tagged fields.
                    waiting.future.set_result(body[1:] if waiting.flexible else body)
        except ConnectionLostError as error:
            self._fail(error)
        except OSError as error:
            self._fail(ConnectionLostError(f"{self.address}: {error}"))
        else:
            if isinstance(self._socket, ssl.SSLSocket) and self._socket.pending():
                self._loop.call_soon(self._on_readable)  # decrypted bytes don't make the socket readable
            elif self._incoming.waits and not self._watched:
                # A response is incomplete, and the kernel may never signal its remaining bytes.
                self._watched = True
                self._loop.call_later(_PATIENCE_SECONDS, self._read_anyway, self._incoming.received)

    def _read_anyway(self, received: int) -> None:
        """Read a partial response below the socket's low-water mark: old kernels don't always signal the rest."""
        self._watched = False
        if self._lost is None and self._incoming.waits:
            before = self._incoming.received
            self._on_readable()
            if before == received < self._incoming.received:
                self._incoming.wait_for_less()

    def _next_layout(self) -> Layout | None:
        return self._waiting[0].layout if self._waiting else None

    def _fail(self, error: KafkaUnreachableError) -> None:
        """Close the connection, and fail all sent and deferred requests with ``error``. Only the first call counts."""
        if self._lost is not None:
            return
        self._lost = error
        self._loop.remove_reader(self._socket.fileno())
        self._loop.remove_writer(self._socket.fileno())
        for timer in (self._timer, self._reauthentication):
            if timer is not None:
                timer.cancel()
        with contextlib.suppress(OSError):
            self._socket.close()
        self._outgoing.clear()
        lost = [*self._waiting, *(waiting for waiting, _ in self._deferred or ())]
        self._waiting.clear()
        self._deferred = None
        for waiting in lost:
            future = waiting.future
            if not future.done():
                future.set_exception(error)
                future.exception()  # marks it as retrieved, in case no task awaits it

    def close(self) -> None:
        """End the connection; requests in flight fail with ``ConnectionLostError``."""
        self._fail(ConnectionLostError(f"the connection to {self.address} was closed"))


async def connect_socket(host: str, port: int, settings: ConnectionSettings) -> socket.socket:
    """A connection to the first address of ``host`` that takes it, or by the settings' route.

    Raises:
        OSError: none does.
    """
    if settings.route is not None:
        return await _connect_by_route(settings.route, host, port, settings)
    loop = asyncio.get_running_loop()
    last: OSError = OSError(f"{host} has no address")
    for family, kind, protocol, _, address in await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM):
        sock = socket.socket(family, kind, protocol)
        try:
            sock.setblocking(False)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await loop.sock_connect(sock, address)
            return await _encrypt(sock, host, settings) if settings.tls else sock
        except OSError as error:
            sock.close()
            last = error
        except BaseException:
            sock.close()
            raise
    raise last


async def _connect_by_route(route: BrokerRoute, host: str, port: int, settings: ConnectionSettings) -> socket.socket:
    """Try twice: only the handshake shows that nobody listens, and the route then has another bootstrap server."""
    for _ in range(2):
        sock = await route(host, port, settings)
        if not settings.tls:
            return sock
        # Closing has no effect once TLS has taken the socket over.
        with sock, contextlib.suppress(ssl.SSLEOFError, ssl.SSLZeroReturnError, ConnectionError):
            return await _encrypt(sock, host, settings)
    raise ConnectionError("the broker isn't accepting connections; it may be restarting")


async def _encrypt(sock: socket.socket, host: str, settings: ConnectionSettings) -> ssl.SSLSocket:
    loop = asyncio.get_running_loop()
    wrapped = _context(settings).wrap_socket(sock, server_hostname=host, do_handshake_on_connect=False)
    while True:
        try:
            wrapped.do_handshake()
        except ssl.SSLWantReadError:
            await _ready(loop.add_reader, loop.remove_reader, wrapped.fileno())
        except ssl.SSLWantWriteError:
            await _ready(loop.add_writer, loop.remove_writer, wrapped.fileno())
        except BaseException:
            wrapped.close()
            raise
        else:
            return wrapped


@lru_cache(maxsize=4)
def _context(settings: ConnectionSettings) -> ssl.SSLContext:
    """One for all connections of these settings: to read certificates takes longer than to connect."""
    return settings.ssl_context()


async def _ready(add: Callable[..., None], remove: Callable[[int], bool], descriptor: int) -> None:
    future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    add(descriptor, lambda: None if future.done() else future.set_result(None))
    try:
        await future
    finally:
        remove(descriptor)
