"""Sending requests to a cluster: connects lazily, retries, classifies errors and fences writes."""

import asyncio
import itertools
import logging
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from kafka import errors as client_errors
from kafka.protocol.admin import DescribeQuorumRequest
from kafka.protocol.api_key import ApiKey
from kafka.protocol.api_message import ApiMessage
from kafka.protocol.metadata import ApiVersionsRequest, CoordinatorType, FindCoordinatorRequest

from sluice.kafka.admin.connection_manager import ConnectionManager
from sluice.kafka.admin.routed_connections import RoutedManager
from sluice.kafka.connection_attempt import ConnectionAttempt
from sluice.kafka.connection_diagnosis import diagnose_connection
from sluice.kafka.errors import (
    BrokerStartingError,
    KafkaError,
    KafkaUnreachableError,
    ResultsByKey,
    ThrottledError,
    classify_error,
    error_from_code,
)
from sluice.kafka.read_only import find_coordinator_error, require_permitted
from sluice.kafka.settings import CLIENT_ID, ConnectionSettings

# Every failure reaches us as an exception, with its text. The library's own log would repeat each one at every attempt,
# and its debug level prints whole requests, SCRAM credentials among them.
logging.getLogger("kafka").setLevel(logging.CRITICAL)

BOOTSTRAP_SECONDS: Final = 10.0
REQUEST_SECONDS: Final = 30.0
"""Timeout of one request, from the call to the response."""
THROTTLED_SECONDS: Final = 20.0
"""Longest time that a request waits for brokers that throttle us because a quota is used up."""
_RECHECK_SECONDS: Final = 0.05
"""Interval between checks whether the throttling has ended."""
ATTEMPTS: Final = 3
"""Times a request is tried that was not sent, or that is harmless to send twice."""
COORDINATORS_KEPT_SECONDS: Final = 3600.0
ATTEMPT_PAUSE_SECONDS: Final = 0.2
COORDINATOR_ATTEMPTS: Final = 6
MOVING: Final = frozenset({"NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS"})
"""Error codes while a group's coordinator is starting, or is moving to another broker."""
NAMES_PER_REQUEST: Final = 1_000
"""Things described or changed in one request."""
RECORDS_PER_REQUEST: Final = 9_000
"""Metadata records that one request may cause: Kafka refuses it as a whole above 10,000, as a breach of a policy."""
NOT_CONTROLLER: Final = 41


@dataclass(frozen=True)
class RawResponse:
    """The body of an answer, as received."""

    payload: bytes


class RawRequest:
    """Wraps a request so that kafka-python returns its response as bytes, which can be hashed without decoding."""

    def __init__(self, request: ApiMessage) -> None:
        self._request = request
        self.name: str = request.name

    def __getattr__(self, name: str) -> Any:
        return getattr(self._request, name)

    @property
    def API_VERSION(self) -> int | None:
        """Version that the connection has chosen."""
        version: int | None = self._request.API_VERSION
        return version

    @API_VERSION.setter
    def API_VERSION(self, version: int) -> None:
        self._request.API_VERSION = version

    @property
    def header(self) -> _Header:
        """The request's header, as the connection remembers it until the answer comes."""
        return _Header(self._request.header)


class _Header:
    def __init__(self, header: Any) -> None:
        self._header = header
        self.correlation_id: int = header.correlation_id

    def get_response_class(self) -> _Decoder:
        return _Decoder(self._header.get_response_class())


class _Decoder:
    def __init__(self, response: Any) -> None:
        self._response = response

    def parse_header(self, data: Any) -> Any:
        return self._response.parse_header(data)

    def decode(self, data: Any) -> RawResponse:
        return RawResponse(data.read())


def batch_by_weight[T](items: Iterable[T], records: Callable[[T], int]) -> Iterator[list[T]]:
    """``items`` in batches, each for one request; ``records`` says how many metadata records an item causes.

    An item that is too large for any request is in a batch of its own: Kafka refuses it alone.
    """
    batch: list[T] = []
    weight = 0
    for item in items:
        more = records(item)
        if batch and (weight + more > RECORDS_PER_REQUEST or len(batch) == NAMES_PER_REQUEST):
            yield batch
            batch, weight = [], 0
        batch.append(item)
        weight += more
    if batch:
        yield batch


class RequestChannel:
    """Sends requests to a cluster. Connects when first used, and again after the cluster was out of reach.

    kafka-python's connection manager runs in a thread of its own; here its futures become awaitable. All methods may be
    used by any number of tasks of one event loop at a time.
    """

    def __init__(
        self,
        settings: ConnectionSettings,
        *,
        fence: Callable[[], None] = lambda: None,
        on_request: Callable[[str], None] = lambda _: None,
    ) -> None:
        """
        Args:
            settings: where and as whom to connect.
            fence: called before each write; raises if we may not write (any more).
            on_request: called with the type of each request sent, such as ``CreateTopics``.
        """
        self.settings = settings
        self.on_connect: Callable[[KafkaUnreachableError | None], None] = lambda _: None
        """Called after each attempt to connect to the cluster, with the error if no broker could be reached."""
        self.explain_start: Callable[[int | None], str | None] = lambda _: None
        """Returns a message if a start explains a failed connection to this broker, or with None, to any broker."""
        self._fence = fence
        self._on_request = on_request
        self._manager: ConnectionManager | None = None
        self._connecting = ConnectionAttempt(self._connect_and_report)
        self._coordinators: dict[tuple[int, str], int] = {}
        self._used_coordinators: set[tuple[int, str]] = set()
        self._prune_coordinators_at: float | None = None

    async def close(self) -> None:
        """Close every connection and end the thread. The channel may be used again: it reconnects."""
        await self._connecting.stop()
        manager, self._manager = self._manager, None
        self._coordinators.clear()
        if manager is not None:
            await _shut(manager)

    @contextmanager
    def expecting_start(self, node: int | None) -> Iterator[None]:
        """Raise `BrokerStartingError` if the block can't reach ``node`` (None: any broker) because that is starting."""
        try:
            yield
        except KafkaUnreachableError as error:
            # An error with a code is a broker's response.
            why = self.explain_start(node) if error.code is None else None
            if why is None:
                raise
            starting = BrokerStartingError(why)
            starting.is_logged = error.is_logged
            raise starting from error

    async def read(
        self, request: ApiMessage, what: str, *, node: int | None = None, to_controller: bool = False
    ) -> Any:
        """Send a request that changes nothing, to broker ``node`` or any, or to the controller (as `write` does).

        Raises:
            KafkaUnreachableError: nobody answered.
            KafkaRefusedError: the cluster doesn't accept us, or doesn't know the request.
        """
        return await self._send(request, what, node, again=True, to_controller=to_controller)

    async def read_raw(self, request: ApiMessage, what: str) -> bytes:
        """Send a request to any broker and return the undecoded response, to detect changes cheaply."""
        answer: bytes = (await self._send(RawRequest(request), what, None, again=True)).payload
        return answer[4:]  # without throttle_time_ms, with which every answer starts

    async def read_body(self, request: ApiMessage, what: str, *, node: int | None = None) -> tuple[bytes, int]:
        """Send a request as `read` does, and return the undecoded response and its version."""
        response: RawResponse = await self._send(RawRequest(request), what, node, again=True)
        return response.payload, request.API_VERSION

    async def write(self, request: ApiMessage, what: str, *, node: int | None = None) -> Any:
        """Send a request that changes something, to broker ``node`` or the controller (KRaft brokers forward).

        Raises:
            KafkaUnreachableError: nobody answered; whether the change was made is not known.
            KafkaRefusedError: the cluster doesn't accept us, or doesn't know the request.
        """
        self._fence()
        return await self._send(request, what, node, again=False, to_controller=node is None)

    async def version_of(self, request: type[ApiMessage]) -> int:
        """The highest version of a request that the cluster and the library both know."""
        manager = await self._connected()
        try:
            return int(manager.broker_version_data.api_version(request))
        except client_errors.KafkaError as error:
            raise classify_error(error, request.__name__) from error

    async def list_versions(self) -> dict[str, int]:
        """The highest version of each request that the cluster has, by the request's name."""
        offered = (await self._connected()).broker_version_data.api_versions
        return {key.name: offered[key.value][1] for key in ApiKey if key.value in offered}

    async def renew_versions(self) -> None:
        """Reconnect if brokers were upgraded, since the library caches the request versions of its first connection."""
        request = ApiVersionsRequest(client_software_name=CLIENT_ID, client_software_version="1")
        response = await self.read(request, "supported API versions")
        known = (await self._connected()).broker_version_data.api_versions
        if any(api.max_version > known.get(api.api_key, (0, -1))[1] for api in response.api_keys):
            await self.close()

    async def offers(self, request: type[ApiMessage]) -> bool:
        """Whether the cluster has a request, in any version."""
        return request.API_KEY in (await self._connected()).broker_version_data.api_versions

    async def broker_ids(self) -> list[int]:
        """Brokers as of the last metadata response."""
        manager = await self._connected()
        return sorted(broker.node_id for broker in manager.cluster.brokers())

    async def refresh_brokers(self) -> None:
        """Learn addresses of brokers that joined since the last metadata response."""
        manager = await self._connected()
        with self.expecting_start(None):
            await self._call_unthrottled(manager, partial(_refresh_metadata, manager), "metadata", again=True)

    async def coordinators(self, keys: Sequence[str], kind: CoordinatorType = CoordinatorType.GROUP) -> dict[str, int]:
        """Broker that coordinates each group or transactional id. Remembered until `forget_coordinators`."""
        return (await self.each_coordinator(keys, kind)).all()

    async def each_coordinator(
        self, keys: Sequence[str], kind: CoordinatorType = CoordinatorType.GROUP
    ) -> ResultsByKey[str, int]:
        """The broker that coordinates each group or transactional id, or the key's own error."""
        self._note_use_of_coordinators(keys, kind)
        errors: dict[str, KafkaError] = {}
        for attempt in range(1, COORDINATOR_ATTEMPTS + 1):
            unknown = [key for key in keys if (int(kind), key) not in self._coordinators]
            errors = await self._find_coordinators(unknown, kind) if unknown else {}
            # Normal for a moment in a new cluster, whose internal topics are made when first asked for.
            is_starting = any(error.code == "COORDINATOR_NOT_AVAILABLE" for error in errors.values())
            if not is_starting or attempt == COORDINATOR_ATTEMPTS:
                break
            await asyncio.sleep(ATTEMPT_PAUSE_SECONDS * attempt)
        answers: ResultsByKey[str, int] = ResultsByKey(errors=errors)
        for key in keys:
            if (node := self._coordinators.get((int(kind), key))) is not None:
                answers.found[key] = node
            elif key not in errors:  # another task has found out meanwhile that it has moved
                errors[key] = KafkaUnreachableError(f"the coordinator of {key} is moving to another broker")
        return answers

    def _note_use_of_coordinators(self, keys: Sequence[str], kind: CoordinatorType) -> None:
        """Once an hour, drop the coordinators that nobody has asked for: each replay has new groups and ids."""
        self._used_coordinators.update((int(kind), key) for key in keys)
        now = asyncio.get_running_loop().time()
        if self._prune_coordinators_at is None:
            self._prune_coordinators_at = now + COORDINATORS_KEPT_SECONDS
        elif now >= self._prune_coordinators_at:
            self._coordinators = {
                key: node for key, node in self._coordinators.items() if key in self._used_coordinators
            }
            self._used_coordinators = {(int(kind), key) for key in keys}
            self._prune_coordinators_at = now + COORDINATORS_KEPT_SECONDS

    async def _find_coordinators(self, keys: Sequence[str], kind: CoordinatorType) -> dict[str, KafkaError]:
        """Look up and cache the coordinators of ``keys``. Returns the errors of the keys that failed."""
        has_found_one = any(of_kind == int(kind) for of_kind, _ in self._coordinators)
        if not has_found_one and (refusal := await find_coordinator_error(self, kind)) is not None:
            return dict.fromkeys(keys, refusal)
        errors: dict[str, KafkaError] = {}
        batched = await self.version_of(FindCoordinatorRequest) >= 4  # KIP-699
        for chunk in itertools.batched(keys, NAMES_PER_REQUEST if batched else 1, strict=False):
            for key, coordinator in await self._ask_for_coordinators(chunk, kind, batched=batched):
                if coordinator.error_code:
                    what = f"coordinator of {key}"
                    errors[key] = error_from_code(coordinator.error_code, what, coordinator.error_message)
                else:
                    self._coordinators[int(kind), key] = coordinator.node_id
        return errors

    async def _ask_for_coordinators(
        self, keys: Sequence[str], kind: CoordinatorType, *, batched: bool
    ) -> list[tuple[str, Any]]:
        """Each key with its part of the response. Unless ``batched``, there must be exactly one key."""
        if batched:
            request = FindCoordinatorRequest(key_type=int(kind), coordinator_keys=list(keys), min_version=4)
            response = await self.read(request, "coordinators")
            return [(coordinator.key, coordinator) for coordinator in response.coordinators]
        request = FindCoordinatorRequest(key_type=int(kind), key=keys[0], max_version=3)
        return [(keys[0], await self.read(request, "coordinators"))]

    def forget_coordinators(self, keys: Sequence[str], kind: CoordinatorType = CoordinatorType.GROUP) -> None:
        """Drop the cached coordinators of ``keys``, as after ``NOT_COORDINATOR``."""
        for key in keys:
            self._coordinators.pop((int(kind), key), None)

    async def _send(
        self, request: ApiMessage | RawRequest, what: str, node: int | None, *, again: bool, to_controller: bool = False
    ) -> Any:
        """Send a request to the broker ``node``, or to any broker if it is None, and return the response.

        ``what`` describes the request in error messages. ``again`` means that it is harmless to send the request twice.
        Without it, only a request that was never sent, or that reached the wrong controller, is repeated.
        """
        name = request.name.removesuffix("Request")
        refreshed = False
        for attempt in range(1, ATTEMPTS + 1):
            manager = await self._connected()
            require_permitted(self.settings, request.API_KEY, what)
            self._on_request(name)
            # Under KRaft the target for the controller is None, because every broker forwards the request.
            target = _controller_of(manager) if to_controller else node
            try:
                response = await self._call_unthrottled(
                    manager, partial(_deliver, manager, request, target), what, again=again
                )
                may_redirect = to_controller and target is not None and not refreshed
                if not may_redirect or not _is_not_from_controller(response.to_dict()):
                    return response
                # Another broker has become the controller. This one has done nothing, so the request is sent again.
                refreshed = True
                await self.refresh_brokers()
            except KafkaUnreachableError as error:
                if not await self._prepare_retry(error, manager, node, attempt, again=again):
                    with self.expecting_start(target):
                        raise
        raise AssertionError("the last attempt returns or raises")

    async def _prepare_retry(
        self, error: KafkaUnreachableError, manager: ConnectionManager, node: int | None, attempt: int, *, again: bool
    ) -> bool:
        """Clean up after a failed attempt. Return True, after a pause, if the request should be sent again.

        ``node`` is the broker that the request was for, or None for any broker. ``again`` means that it is harmless to
        send the request twice.
        """
        if isinstance(error.__cause__, ThrottledError):
            return False  # the attempt has already waited for the quota, and the connections still work
        is_harmless = again or isinstance(error.__cause__, _NotSentError)
        if attempt == ATTEMPTS or not is_harmless:
            if node is None:  # any broker would have done: the addresses that we know may be out of date
                await self._drop(manager)
            return False
        if node is not None:
            await self.refresh_brokers()
        await asyncio.sleep(ATTEMPT_PAUSE_SECONDS * attempt)
        return True

    async def _call_unthrottled(
        self, manager: ConnectionManager, call: Callable[[], Any], what: str, *, again: bool
    ) -> Any:
        """Run a call, and retry it for up to `THROTTLED_SECONDS` while the brokers throttle this client.

        ``again`` is False for a write. Before a write is retried, ``_fence`` checks that we may still write.
        """
        deadline = time.monotonic() + THROTTLED_SECONDS
        while True:
            try:
                return await self._await(manager, call, what)
            except KafkaUnreachableError as error:
                if not isinstance(error.__cause__, ThrottledError) or time.monotonic() >= deadline:
                    raise
            await asyncio.sleep(_RECHECK_SECONDS)
            if not again:
                self._fence()

    async def _await(self, manager: ConnectionManager, call: Callable[[], Any], what: str) -> Any:
        """Run a call in the manager's thread, and wait for it here."""
        try:
            async with asyncio.timeout(REQUEST_SECONDS):
                return await await_kafka_future(manager.call_soon(call))
        except TimeoutError as error:
            raise KafkaUnreachableError(f"{what}: no answer within {REQUEST_SECONDS:g} s") from error
        except client_errors.KafkaError as error:
            cause = error.cause if isinstance(error, _NotSentError) else error
            if isinstance(cause, client_errors.SaslAuthenticationFailedError):
                await self._drop(manager)  # it never tries a broker again that refused the credentials
            raise self.settings.report_refusal(classify_error(cause, what)) from error
        except RuntimeError as error:  # closed by another task while this one was about to send
            raise KafkaUnreachableError(f"{what}: {error}") from error

    async def _connected(self) -> ConnectionManager:
        self.settings.require_valid_token()
        if self._manager is not None and self._manager.network.has_crashed:
            self._manager = None  # its thread has died
        with self.expecting_start(None):
            return self._manager or await self._connecting.result()

    async def _connect_and_report(self) -> ConnectionManager:
        try:
            manager = await self._connect()
        except KafkaUnreachableError as error:
            self.on_connect(error)
            raise
        self.on_connect(None)
        return manager

    async def _connect(self) -> ConnectionManager:
        """Start a connection manager in its own thread, connect it to a bootstrap server, and store it."""
        settings = self.settings
        config: Mapping[str, Any] = settings.kafka_python_config() | {
            "request_timeout_ms": int(REQUEST_SECONDS * 1000),
            "receive_message_max_bytes": 100_000_000,
            # The library refuses what exceeds this, and pauses at it; we would rather queue in the broker.
            "max_in_flight_requests_per_connection": 1_000,
            "reconnect_backoff_max_ms": 5_000,
            "socket_connection_setup_timeout_ms": 5_000,
        }
        route = settings.route
        manager = RoutedManager(route, settings, **config) if route else ConnectionManager(**config)
        manager.network.start()
        try:
            await await_kafka_future(manager.bootstrap_async(timeout_ms=BOOTSTRAP_SECONDS * 1000))
        except client_errors.KafkaError as error:
            await _shut(manager)
            failure = classify_error(error, f"Kafka at {', '.join(settings.bootstrap_servers)}")
            if isinstance(failure, KafkaUnreachableError):
                raise await diagnose_connection(settings) from error
            raise failure from error
        except asyncio.CancelledError:
            await _shut(manager)
            raise
        self._manager = manager
        return manager

    async def _drop(self, manager: ConnectionManager) -> None:
        """Forget a manager that can't reach the cluster, unless another task has done so."""
        if self._manager is manager:
            await self.close()


class _NotSentError(client_errors.KafkaError):  # type: ignore[misc] # the library ships no types
    """There was no connection, so the request wasn't sent."""

    def __init__(self, cause: client_errors.KafkaError) -> None:
        super().__init__(str(cause))
        self.cause = cause


async def _deliver(manager: ConnectionManager, request: ApiMessage | RawRequest, node: int | None) -> Any:
    """Connect to ``node``, or to any reachable node, and send the request. This runs in the manager's thread.

    Raises:
        _NotSentError: no node could be reached.
        ThrottledError: every node that could be reached is throttling this client.
    """
    target = node if node is not None else manager.least_loaded_node()
    tried: set[int | None] = set()
    throttled = False
    while True:
        try:
            connection = await manager.get_connection(target)
            if connection.paused:  # the library would say that nobody can be reached
                throttled = True
                raise ThrottledError
        except client_errors.KafkaError as error:
            tried.add(target)
            target = _another(manager, tried) if node is None else None
            if target is None:
                raise ThrottledError if throttled else _NotSentError(error) from error
        else:
            return await manager.send(request, node_id=target)


async def _refresh_metadata(manager: ConnectionManager) -> None:
    """Update the manager's metadata. Runs in the manager's thread, and raises like `_deliver`."""
    try:
        await manager.cluster.refresh_metadata()
    except client_errors.NodeNotReadyError:  # the library also raises this if the brokers only throttle us
        manager.cluster.update_metadata(await _deliver(manager, manager.cluster.metadata_request(), None))


def _another(manager: ConnectionManager, tried: Collection[int | None]) -> int | None:
    """A broker that wasn't tried; None if all were. The library would choose a dead one again and again."""
    return next((broker.node_id for broker in manager.cluster.brokers() if broker.node_id not in tried), None)


def _controller_of(manager: ConnectionManager) -> int | None:
    """The controller, where only it takes changes: under ZooKeeper. KRaft's brokers forward them, so any will do."""
    forwards = DescribeQuorumRequest.API_KEY in manager.broker_version_data.api_versions
    controller = manager.cluster.controller
    return None if forwards or controller is None else int(controller.node_id)


def _is_not_from_controller(answer: Any) -> bool:
    """Whether the broker says, of the request or of a part of it, that it isn't the controller."""
    if isinstance(answer, Mapping):
        return answer.get("error_code") == NOT_CONTROLLER or any(map(_is_not_from_controller, answer.values()))
    return isinstance(answer, list | tuple) and any(map(_is_not_from_controller, answer))


async def _shut(manager: ConnectionManager) -> None:
    await await_kafka_future(manager.call_soon(manager.close))
    await asyncio.to_thread(manager.network.stop)
    manager.network.close()


async def await_kafka_future(future: Any) -> Any:
    """Wait in this event loop for a future that kafka-python completes in its own thread, and return its result."""
    loop = asyncio.get_running_loop()
    asyncio_future: asyncio.Future[Any] = loop.create_future()

    def resolve() -> None:
        if asyncio_future.done():  # timed out or cancelled meanwhile
            return
        if future.exception is not None:
            asyncio_future.set_exception(future.exception)
        else:
            asyncio_future.set_result(future.value)

    def hand_over(_: object) -> None:
        if not loop.is_closed():
            loop.call_soon_threadsafe(resolve)

    future.add_both(hand_over)
    return await asyncio_future
