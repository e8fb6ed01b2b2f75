"""Serves the brokers of a `Kafka` on local ports, with scripted faults, for tests of the worker's own sockets."""

import asyncio
import contextlib
import struct
from collections import defaultdict, deque
from collections.abc import Awaitable
from enum import Enum
from functools import partial

from kafka.protocol.consumer import FetchRequest
from kafka.protocol.metadata import ApiVersionsRequest
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from harness.simulation.kafka.answers.calls import HANDLERS, Reply
from harness.simulation.kafka.answers.records import is_worth_waiting
from harness.simulation.kafka.errors import CODES
from harness.simulation.kafka.wire import encode_response

_HEADER = struct.Struct(">hhih")
_SASL = {request.API_KEY: request for request in (SaslHandshakeRequest, SaslAuthenticateRequest)}


class Lost(Enum):
    """When a connection breaks: before or after the request was done; or never, but there is no answer either."""

    BEFORE = "before"
    AFTER = "after"
    NEVER = "never"


class Listeners:
    """``async with Listeners(kafka)``: each broker has a port. Clients that log in use PLAIN."""

    def __init__(self, kafka):
        self.kafka = kafka
        self.session_ms = 0
        """After this long, clients have to log in again."""
        self.asked = defaultdict(list)
        """Every request, by its class."""
        self._faults = defaultdict(deque)
        self._servers = []
        self._writers = set()

    async def __aenter__(self):
        for broker in self.kafka.brokers.values():
            server = await asyncio.start_server(partial(self._serve, broker.id), "127.0.0.1", 0)
            broker.host, broker.port = server.sockets[0].getsockname()
            self._servers.append(server)
        return self

    async def __aexit__(self, *_):
        for server in self._servers:
            server.close()
        self.disconnect()

    @property
    def port(self):
        return self.kafka.list_serving()[0].port

    def disconnect(self):
        """End all connections. Requests that a broker has begun are done all the same."""
        for writer in self._writers:
            writer.close()

    def script(self, request, *faults):
        """Have each of the next requests of a class meet one of ``faults``.

        A fault is None, a `Lost`, the name of an error, or a function of the request that returns one, and may wait.
        """
        self._faults[request].extend(faults)

    async def _serve(self, node, reader, writer):
        self._writers.add(writer)
        session = Reply(node=node, principal="User:ANONYMOUS", proving=False)
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError, asyncio.CancelledError):
            while True:
                data = await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
                writer.write(await self._answer(session, data))
                await writer.drain()
        writer.close()
        self._writers.discard(writer)

    async def _answer(self, session, data):
        key, version, correlation, name_length = _HEADER.unpack_from(data)
        kind = _SASL.get(key) or HANDLERS[key].request
        if session.proving and kind is not SaslAuthenticateRequest:
            raise ConnectionResetError("brokers take no other request in the middle of a login")
        flexible = kind.flexible_version_q(version)
        request = kind.decode(data[_HEADER.size + name_length + flexible :], version=version)
        self.asked[kind].append(request)
        fault = self._faults[kind].popleft() if self._faults[kind] else None
        fault = fault(request) if callable(fault) else fault
        fault = await fault if isinstance(fault, Awaitable) else fault
        if fault is Lost.BEFORE:
            raise ConnectionResetError
        if fault is Lost.NEVER:
            return b""
        if kind is FetchRequest and is_worth_waiting(self.kafka, request):
            await asyncio.sleep(request.max_wait_ms / 1000)
        reply = self._log_in(session, request) if key in _SASL else self._ask(session, request, version, fault)
        if fault is Lost.AFTER:
            raise ConnectionResetError
        if kind is ApiVersionsRequest:
            reply.api_keys += [Reply(api_key=k, min_version=0, max_version=one.max_version) for k, one in _SASL.items()]
        tags = b"\0" if flexible and kind is not ApiVersionsRequest else b""
        response = correlation.to_bytes(4) + tags + encode_response(key, reply, version)
        return len(response).to_bytes(4) + response

    def _ask(self, session, request, version, fault):
        refuses = self.kafka.refuses
        if isinstance(fault, str):
            self.kafka.refuses = {HANDLERS[request.API_KEY].api: fault}
        try:
            return self.kafka.answer(request, version, session.principal, session.node)
        finally:
            self.kafka.refuses = refuses

    def _log_in(self, session, request):
        session.proving = request.API_KEY == SaslHandshakeRequest.API_KEY
        if session.proving:
            return Reply(error_code=0, mechanisms=["PLAIN"])
        _, name, password = bytes(request.auth_bytes).decode().split("\0")
        if not self.kafka.accepts(name, password):
            return Reply(error_code=CODES["SASL_AUTHENTICATION_FAILED"], auth_bytes=b"")
        session.principal = f"User:{self.kafka.map_login(name)}"
        return Reply(error_code=0, auth_bytes=b"", session_lifetime_ms=self.session_ms)
