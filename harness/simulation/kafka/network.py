"""Connects the product's clients to a simulated Kafka cluster by its address, without sockets or threads."""

import asyncio
import math
from contextlib import ExitStack, contextmanager
from functools import lru_cache, partial
from types import SimpleNamespace
from unittest.mock import patch

from cryptography import x509
from kafka import errors as client_errors
from kafka.future import Future
from kafka.protocol.broker_version_data import BrokerVersionData
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.producer import ProduceRequest

from harness.simulation.kafka.answers import list_versions
from harness.simulation.kafka.answers.calls import HANDLERS
from harness.simulation.kafka.answers.records import is_worth_waiting
from harness.simulation.kafka.errors import CODES
from harness.simulation.kafka.open_listeners import ON_LISTENER
from harness.simulation.kafka.wire import encode_response
from sluice.browse import route
from sluice.kafka import settings as connection_settings
from sluice.kafka.admin import requests
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.requests import RawRequest, RawResponse
from sluice.kafka.errors import KafkaError, KafkaUnreachableError, error_from_code
from sluice.kafka.read_only import require_permitted
from sluice.kafka.record_errors import ReplayError
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.incoming import ConnectionLostError

_RAW_REQUESTS = {request.API_KEY: request for request in (FetchRequest, ProduceRequest)}


class Network:
    """Kafkas by their addresses."""

    def __init__(self):
        self._kafkas = {}

    def add(self, address, kafka):
        """Let ``host:port``, or every host that ends with ``address``, lead to a Kafka."""
        self._kafkas[address] = kafka

    def remove(self, address):
        del self._kafkas[address]

    def find(self, address):
        """The Kafka at ``host:port``, or None; and the broker, if the address is one broker's own."""
        host = address.rpartition(":")[0]
        for kafka in self._kafkas.values():
            for broker in kafka.brokers.values():
                if broker.host == host:
                    return kafka, broker.id
        known = address if address in self._kafkas else max(filter(host.endswith, self._kafkas), key=len, default=None)
        return self._kafkas.get(known), None

    def make_admin(self, settings, **options):
        """A ``KafkaAdmin`` that uses this network even if that isn't installed, while others use sockets."""
        return _Admin(self, settings, **options)

    @contextmanager
    def installed(self):
        """Have the product's connections go through this network."""

        async def connect_channel(channel):
            return await self._connect_channel(channel)

        async def open_connection(host, port, settings):
            await asyncio.sleep(0)
            address = f"{host}:{port}"
            return _Connection(self._log_in(settings, [address]), address, settings())

        async def connect_socket(host, port, _):
            kafka, _ = self.find(f"{host}:{port}")
            if kafka is None or kafka.unreachable:
                raise ConnectionRefusedError("no answer")
            return SimpleNamespace(close=lambda: None)

        async def shut(manager):
            manager.closed = True

        with ExitStack() as stack:
            stack.enter_context(patch.object(requests.RequestChannel, "_connect", connect_channel))
            stack.enter_context(patch.object(requests, "await_kafka_future", lambda awaitable: awaitable))
            stack.enter_context(patch.object(requests, "_shut", shut))
            stack.enter_context(patch.object(Connection, "open", staticmethod(open_connection)))
            stack.enter_context(patch.object(route, "connect_socket", connect_socket))
            yield self

    async def _connect_channel(self, channel):
        await asyncio.sleep(0)
        channel._manager = _Manager(self._log_in(lambda: channel.settings, channel.settings.bootstrap_servers))
        return channel._manager

    def _log_in(self, read_settings, servers):
        where = f"Kafka at {', '.join(servers)}"
        for server in servers:
            address = connection_settings.with_port(connection_settings._address(server))
            kafka, node = self.find(address)
            if kafka is None or kafka.unreachable:
                continue
            serving = [broker.id for broker in kafka.list_serving() if node in (None, broker.id)]
            if serving:
                authenticate = partial(_authenticate, kafka, read_settings, where, address)
                return _Session(self, address, kafka, serving[0], authenticate)
        raise KafkaUnreachableError(f"{where} can't be reached: no answer")


class _Admin(KafkaAdmin):
    def __init__(self, network, settings, **options):
        self._network = network
        super().__init__(settings, **options)

    async def close(self):
        self._manager = None
        await super().close()

    async def _connect(self):
        return await self._network._connect_channel(self)

    async def _await(self, manager, call, what):
        return await super()._await(SimpleNamespace(call_soon=_run_as_future), call, what)


def _run_as_future(call):
    """Run a coroutine function; its result is in a future of kafka-python."""
    future = Future()
    task = asyncio.create_task(call())
    task.add_done_callback(
        lambda _: future.failure(task.exception()) if task.exception() else future.success(task.result())
    )
    return future


def _authenticate(kafka, read_settings, where, address):
    """The principal, and the time at which the session ends."""
    settings = read_settings()
    kafka.check_client(settings, where)
    if listener := kafka.open_ports.get(int(address.rpartition(":")[2])):
        return f"{ON_LISTENER}{listener}", math.inf
    if settings.sasl_mechanism != "OAUTHBEARER":
        return _find_principal(kafka, settings, where), math.inf
    settings.require_valid_token()
    token = settings.tokens.latest.value
    name, expiry = kafka.tokens.get(token), kafka.token_expiries.get(token, math.inf)
    if name is None or expiry <= kafka.now():
        raise settings.report_refusal(error_from_code(CODES["SASL_AUTHENTICATION_FAILED"], where))
    return f"User:{name}", min(expiry, kafka.now() + kafka.longest_token_session)


def _find_principal(kafka, settings, where):
    if mechanism := settings.sasl_mechanism:
        if not kafka.accepts(settings.username, settings.password, None if mechanism == "PLAIN" else mechanism):
            raise error_from_code(CODES["SASL_AUTHENTICATION_FAILED"], where)
        return f"User:{kafka.map_login(settings.username)}"
    if settings.tls and settings.cert_pem:
        if not kafka.trusts(settings.cert_pem):
            raise KafkaUnreachableError(f"{where} can't be reached: it rejects the client certificate")
        return f"User:{_read_common_name(settings.cert_pem)}"
    return "User:ANONYMOUS"


@lru_cache(maxsize=256)
def _read_common_name(certificate_pem):
    subject = x509.load_pem_x509_certificate(certificate_pem.encode()).subject
    names = subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    return names[0].value if names else subject.rfc4514_string()


class _Session:
    """A client that has logged in. When its token has expired, it shows the next one or loses the connection."""

    def __init__(self, network, address, kafka, node, authenticate):
        self._network, self._address, self._authenticate = network, address, authenticate
        self.kafka, self.node = kafka, node
        self.principal, self._end = authenticate()
        self.versions = list_versions(kafka)

    def reaches(self, node):
        broker = self.kafka.brokers.get(node)
        if self.kafka.unreachable or broker is None or broker.fenced or node in self.kafka.closed_brokers:
            return False
        kafkas = self._network._kafkas
        return kafkas.get(self._address) is self.kafka or self.kafka in kafkas.values()

    async def ask(self, request, version, node):
        """A broker's reply. Raises OSError if the connection is lost."""
        kafka = self.kafka
        await asyncio.sleep(kafka.latency() if kafka.latency else 0)
        while HANDLERS[request.API_KEY].api in kafka.delayed_apis:  # noqa: ASYNC110 - tests change the set directly
            await asyncio.sleep(1)
        if request.API_KEY == FetchRequest.API_KEY and is_worth_waiting(kafka, request):
            await asyncio.sleep(request.max_wait_ms / 1000)
        if not self.reaches(node):
            raise ConnectionResetError("the connection was lost")
        if self._end <= kafka.now():
            try:
                self.principal, self._end = self._authenticate()
            except (KafkaError, ReplayError) as error:
                raise ConnectionResetError(str(error)) from error
        return kafka.answer(request, version, self.principal, node)


class _Manager:
    """Stands for kafka-python's connection manager, as far as `RequestChannel` uses it."""

    network = SimpleNamespace(has_crashed=False)
    _connection = SimpleNamespace(paused=False)
    controller = None

    def __init__(self, session):
        self._session = session
        self.closed = False
        self.cluster = self
        self.broker_version_data = self
        self.api_versions = session.versions

    api_version = BrokerVersionData.api_version

    def call_soon(self, call):
        if self.closed:
            raise RuntimeError("the connections are closed")
        return call()

    def brokers(self):
        return [SimpleNamespace(node_id=broker.id) for broker in self._session.kafka.list_serving()]

    async def refresh_metadata(self):
        await self.get_connection(self.least_loaded_node())

    def metadata_request(self):
        return MetadataRequest(topics=MetadataRequest.NO_TOPICS)

    def update_metadata(self, _response):
        """Nothing is cached: `brokers` always returns those that serve."""

    def least_loaded_node(self):
        return next((broker.id for broker in self._session.kafka.list_serving()), None)

    async def get_connection(self, node):
        if not self._session.reaches(node):
            raise client_errors.NodeNotReadyError(node)
        return self._connection

    async def send(self, request, node_id):
        raw = isinstance(request, RawRequest)
        message = request._request if raw else request
        version = message.API_VERSION = self.api_version(message)
        try:
            reply = await self._session.ask(message, version, node_id)
        except OSError as error:
            raise client_errors.KafkaConnectionError(str(error)) from error
        return RawResponse(encode_response(message.API_KEY, reply, version)) if raw else reply


class _Connection(Connection):
    """The connection of workers and of the journal, without its socket."""

    def __init__(self, session, address, settings):
        self.address = address
        self.api_versions = session.versions
        self.features = dict(session.kafka.features)
        self._session = session
        self._guarded = settings
        self._loop = asyncio.get_running_loop()
        self._throttled_until = 0.0
        self._lost = None
        self._waiting = ()
        self._turn = asyncio.Lock()
        self._unanswered = {}

    @property
    def in_flight(self):
        return len(self._unanswered)

    async def _exchange(self, request, version, *_, **__):
        return await self._start(request, version, raw=False)

    def send(self, api_key, version, parts, timeout, layout=None):
        require_permitted(self._guarded, api_key, self.address)
        return self._start(_RAW_REQUESTS[api_key].decode(b"".join(parts), version=version), version, raw=True)

    def _start(self, request, version, *, raw):
        future = self._loop.create_future()
        if self._lost is None:
            self._unanswered[future] = self._loop.create_task(self._ask(future, request, version, raw))
        else:
            future.set_exception(self._lost)
        return future

    async def _ask(self, future, request, version, raw):
        try:
            async with self._turn:
                reply = await self._session.ask(request, version, self._session.node)
            if raw:
                reply = memoryview(bytearray(encode_response(request.API_KEY, reply, version)))
            if not future.done():
                future.set_result(reply)
        except OSError as error:
            self._fail(ConnectionLostError(f"{self.address}: {error}"))
        except BaseException as error:
            if isinstance(error, asyncio.CancelledError | GeneratorExit):
                future.cancel()
                raise
            if not future.done():
                future.set_exception(error)
        finally:
            self._unanswered.pop(future, None)

    def _fail(self, error):
        """Requests that the broker hasn't begun are lost with the connection."""
        self._lost = self._lost or error
        unanswered, self._unanswered = self._unanswered, {}
        for future, task in unanswered.items():
            if not future.done():
                future.set_exception(error)
                future.exception()
            task.cancel()
