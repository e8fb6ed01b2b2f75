"""Connections to the brokers of a Kafka cluster, with the leaders and coordinators that they report."""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any, Final

from kafka.protocol.metadata import CoordinatorType, FindCoordinatorRequest, MetadataRequest

from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError, code_name
from sluice.kafka.record_errors import DeniedError, DoubtError, MissingPermissionError
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.plan.topic_partition import TopicPartition, format_kafka_id

TRANSACTION: Final = CoordinatorType.TRANSACTION
GROUP: Final = CoordinatorType.GROUP

_AUTHORIZATION: Final = frozenset({29, 30, 31, 53})
"""Codes of missing permissions on a topic, a group, the cluster and a transactional id."""
_UNKNOWN_TOPIC: Final = frozenset({3, 17, 100, 103})


class BrokerConnections:
    """Connections to one cluster's brokers, opened on demand. Each session of a worker has its own."""

    def __init__(
        self,
        settings: Callable[[], ConnectionSettings],
        role: str,
        connecting: Callable[[int | None], AbstractContextManager[None]] = lambda _: nullcontext(),
    ) -> None:
        """
        Args:
            settings: called for each connection, because credentials are renewed.
            role: the word for the cluster in errors.
            connecting: may replace the error of a failed connection to a broker, or with None, to all brokers.
        """
        self._connecting = connecting
        self._settings = settings
        self._role = role
        self._addresses: dict[int, tuple[str, int]] = {}
        self._connections: dict[tuple[int, str], Connection] = {}
        self._bootstrap: Connection | None = None
        self._coordinators: dict[tuple[int, str], int] = {}
        self._opening: dict[tuple[int, str], asyncio.Lock] = defaultdict(asyncio.Lock)
        self.leaders: dict[TopicPartition, int] = {}
        self.sizes: dict[str, int] = {}
        """Partitions of each topic, with a leader or without."""
        self.ids: dict[str, str] = {}

    @property
    def features(self) -> Mapping[str, int]:
        """Finalised feature levels, as the first broker told them."""
        return self._bootstrap.features if self._bootstrap else {}

    async def start(self, opened: Connection | None = None) -> None:
        """Connect to the first bootstrap server that answers, or take over a connection that was ``opened`` to one.

        Raises:
            KafkaUnreachableError: none does.
            KafkaRefusedError: the credentials aren't accepted.
        """
        if opened is not None:
            self._bootstrap = opened
            return
        problems = []
        for server in self._settings().bootstrap_servers:
            host, _, port = server.rpartition(":")
            try:
                self._bootstrap = await Connection.open(host.strip("[]"), int(port), self._settings)
            except KafkaUnreachableError as error:
                problems.append(str(error))
            else:
                return
        with self._connecting(None):
            raise KafkaUnreachableError(f"the {self._role} cluster can't be reached: " + "; ".join(problems))

    async def load(self, topics: Iterable[tuple[str, str]]) -> None:
        """Learn the leaders of ``topics``, given as names and ids (empty: whichever topic has that name).

        Raises:
            DeniedError: a topic doesn't exist, has another id than planned, or may not be seen.
            DoubtError: a partition has no leader now.
        """
        ids = dict(topics)
        request = MetadataRequest(
            topics=[MetadataRequest.MetadataRequestTopic(name=name) for name in ids], allow_auto_topic_creation=False
        )
        response = await self._first().call(request)
        self._addresses |= {broker.node_id: (broker.host, broker.port) for broker in response.brokers}
        for topic in response.topics:
            what = f"topic {topic.name} of the {self._role} cluster"
            if topic.error_code in _UNKNOWN_TOPIC:
                raise DeniedError(f"{what} doesn't exist (any more)")
            raise_session_error(topic.error_code, what)
            if ids[topic.name] and format_kafka_id(topic.topic_id) != ids[topic.name]:
                raise DeniedError(
                    f"{what} was deleted and created again since the plan was made, or restored from an archive: its"
                    f" id changed from {ids[topic.name]} to {format_kafka_id(topic.topic_id)}",
                    advice="To copy the whole range, delete this ReplayJob and apply it with another spec.runId",
                )
            self.ids[topic.name] = format_kafka_id(topic.topic_id)
            self.sizes[topic.name] = len(topic.partitions)
            for partition in topic.partitions:
                if partition.leader_id >= 0:
                    self.leaders[TopicPartition(topic.name, partition.partition_index)] = partition.leader_id

    def leader(self, partition: TopicPartition) -> int:
        """Leader of ``partition``.

        Raises:
            DoubtError: the partition has no leader now.
        """
        try:
            return self.leaders[partition]
        except KeyError:
            raise DoubtError(f"{partition} of the {self._role} cluster has no leader") from None

    def group_by_leader(self, partitions: Iterable[TopicPartition]) -> dict[int, list[TopicPartition]]:
        """The ``partitions`` that each broker leads. Raises as `leader`."""
        by_leader = defaultdict(list)
        for partition in partitions:
            by_leader[self.leader(partition)].append(partition)
        return by_leader

    def _first(self) -> Connection:
        if self._bootstrap is None:
            raise RuntimeError("start() comes first")
        return self._bootstrap

    async def broker(self, node: int, purpose: str) -> Connection:
        """The connection to a broker; requests of different ``purpose`` don't wait for one another."""
        async with self._opening[node, purpose]:
            connection = self._connections.get((node, purpose))
            if connection is None or connection.closed:
                if node not in self._addresses:
                    raise DoubtError(f"broker {node} of the {self._role} cluster has no address")
                with self._connecting(node):
                    connection = await Connection.open(*self._addresses[node], self._settings)
                self._connections[node, purpose] = connection
            return connection

    async def coordinator(self, kind: CoordinatorType, key: str) -> Connection:
        """The connection to the broker that coordinates a group or transactional id.

        Raises:
            DoubtError: it isn't known now.
            DeniedError: a permission is missing.
        """
        node = self._coordinators.get((kind, key))
        if node is None:
            request = FindCoordinatorRequest(key=key, key_type=kind, coordinator_keys=[key])
            response = await self._first().call(request)
            coordinator = response.coordinators[0] if response.coordinators else response
            raise_session_error(coordinator.error_code, f"the coordinator of {key}")
            node = coordinator.node_id
            self._addresses[node] = (coordinator.host, coordinator.port)
            self._coordinators[kind, key] = node
        return await self.broker(node, "coordinator")

    def forget_coordinator(self, kind: CoordinatorType, key: str) -> None:
        """Drop the cached coordinator of ``key``, so that it is looked up again."""
        self._coordinators.pop((kind, key), None)

    def close(self) -> None:
        """End all connections."""
        for connection in (self._bootstrap, *self._connections.values()):
            if connection is not None:
                connection.close()


def raise_session_error(code: int, what: str) -> None:
    """Raise `MissingPermissionError` for an authorization error code, and `DoubtError` for any other error code."""
    if not code:
        return
    if code in _AUTHORIZATION:
        raise MissingPermissionError(what, code)
    raise DoubtError(f"{what}: Kafka returned {code_name(code)}")


@contextmanager
def as_session_errors() -> Iterator[None]:
    """Raise a connection's errors as those that a worker acts on: `DeniedError` and `DoubtError`."""
    try:
        yield
    except KafkaRefusedError as error:
        raise DeniedError(error.message) from error
    except KafkaUnreachableError as error:
        raise DoubtError(error.message) from error


Response = Any
"""A response of one of kafka-python's generated classes, which have no static types."""
