"""Kafka clients for scenarios, which use librdkafka on this computer and the credentials in a User's Secret.

It is another implementation than the operator's and the replay worker's, so what it reads is an independent witness.
"""

import base64
import json
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, ConfigResource

from harness.scenarios.kubectl import Body, Kubectl
from harness.waiting import PATIENCE

Config = dict[str, Any]
Headers = tuple[tuple[str, bytes | None], ...]
Content = tuple[bytes | None, bytes | None, int, Headers]

_BATCH: Final = 10_000


@dataclass(frozen=True, slots=True)
class Read:
    """A record as a client read it; ``timestamp`` in milliseconds since 1970."""

    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    timestamp: int
    headers: Headers

    @property
    def content(self) -> Content:
        """What a replay must not change."""
        return self.key, self.value, self.timestamp, self.headers


@dataclass(frozen=True, slots=True)
class Write:
    """A record to produce; Kafka's clock is used without ``timestamp`` (milliseconds since 1970)."""

    key: bytes | None
    value: bytes
    timestamp: int | None = None
    headers: tuple[tuple[str, bytes], ...] = ()


_NOT_ALLOWED: Final = (KafkaError.TOPIC_AUTHORIZATION_FAILED, KafkaError.CLUSTER_AUTHORIZATION_FAILED)


class ProduceError(Exception):
    """Records weren't acknowledged; the text has the broker's words and how many.

    ``unheard``: none was, as the broker allows it (not yet, perhaps).
    """

    def __init__(self, text: str, *, unheard: bool = False) -> None:
        super().__init__(text)
        self.unheard = unheard


class ReadError(Exception):
    """A topic couldn't be read to its end."""


def secret(kubectl: Kubectl, name: str) -> Mapping[str, str]:
    """A Secret's data, decoded.

    Raises:
        LookupError: there is no such Secret.
    """
    body = kubectl.get("secret", name)
    if body is None:
        raise LookupError(f"Secret {kubectl.namespace}/{name} doesn't exist")
    return decoded(body)


def decoded(body: Body) -> Mapping[str, str]:
    """The data of a Secret that was read before."""
    return {key: base64.b64decode(value).decode() for key, value in body.get("data", {}).items()}


def bootstrap_servers(cluster: Body, listener: str) -> str:
    """Where clients connect at a listener, as the cluster's status says."""
    found = {entry["name"]: entry["bootstrapServers"] for entry in cluster["status"]["listeners"]}
    return str(found[listener])


def client_config(kubectl: Kubectl, user_secret: str, servers: str) -> Config:
    """The librdkafka configuration that a User's Secret has ready, with a listener's addresses."""
    config: Config = json.loads(secret(kubectl, user_secret)["librdkafka.json"])
    return config | {"bootstrap.servers": servers, "log_level": 3}  # nothing below an error


def producer_config(config: Config) -> Config:
    """A producer that keeps order, repeats nothing, and places keys as Java clients do."""
    return config | {
        "enable.idempotence": True,
        # With more, librdkafka may write a record twice when leaders change: https://github.com/confluentinc/librdkafka/issues/4953
        "max.in.flight": 1,
        "partitioner": "murmur2_random",
        "linger.ms": 20,
        "compression.type": "lz4",
        "queue.buffering.max.messages": 200_000,
    }


def serve(producer: Producer, until: float) -> None:
    """Let a producer report until a moment of ``time.monotonic``: its own ``poll`` returns with the first report."""
    while (left := until - time.monotonic()) > 0:
        producer.poll(left)


def read_producer_error(error: KafkaException | SystemError) -> KafkaError:
    """The error of Kafka that has made a call of a producer fail.

    The library goes on calling delivery callbacks while it raises a fatal error. Python then reports a SystemError,
    which has the fatal error as its cause, unless the library has overwritten that too. A SystemError with any other
    cause, such as a defect in a callback, is raised again.
    """
    cause = error.__cause__ if isinstance(error, SystemError) else error
    if isinstance(cause, KafkaException):
        found: KafkaError = cause.args[0]
        return found
    if cause is not None:
        raise error
    return KafkaError(KafkaError._FATAL, str(error))


def produce(
    config: Config, topic: str, records: Iterable[Write], *, progress: Callable[[int], None] = lambda acknowledged: None
) -> int:
    """Produce all records in order and wait until every one is acknowledged; return how many.

    Raises:
        ProduceError: one wasn't.
    """
    acknowledged = 0
    failures: list[str] = []
    refused = False

    def delivered(error: KafkaError | None, message: Message) -> None:
        nonlocal acknowledged, refused
        if error is None:
            acknowledged += 1
        else:
            refused = refused or error.code() in _NOT_ALLOWED
            failures.append(f"{error.str()} (key {message.key()!r})")

    producer = Producer(producer_config(config))
    sent = 0
    try:
        for record in records:
            _hand_over(producer, topic, record, delivered)
            sent += 1
            if sent % _BATCH == 0:
                producer.poll(0)
                progress(acknowledged)
            if failures:
                break
        unsent = producer.flush(PATIENCE)
    except (
        KafkaException,
        SystemError,
    ) as error:  # such as a permission that an idempotent producer needs at its start
        cause = read_producer_error(error)
        text = f"{topic}: {acknowledged:,} of {sent:,} records were acknowledged: {cause}"
        raise ProduceError(text, unheard=not acknowledged and cause.code() in _NOT_ALLOWED) from error
    if failures or unsent or acknowledged != sent:
        raise ProduceError(
            f"{topic}: {acknowledged:,} of {sent:,} records were acknowledged"
            + (f", {len(failures):,} refused, first: {failures[0]}" if failures else ""),
            unheard=not acknowledged and refused,
        )
    progress(acknowledged)
    return acknowledged


def _hand_over(
    producer: Producer, topic: str, record: Write, delivered: Callable[[KafkaError | None, Message], None]
) -> None:
    """Give a record to the producer, as soon as it has room."""
    while True:
        try:
            producer.produce(
                topic,
                key=record.key,
                value=record.value,
                timestamp=record.timestamp or 0,
                headers=list(record.headers),
                on_delivery=delivered,
            )
            return
        except BufferError:
            producer.poll(0.1)


def read_topic(
    config: Config,
    topic: str,
    *,
    timeout: float = PATIENCE,
    progress: Callable[[int], None] = lambda count: None,
) -> list[Read]:
    """Everything that is committed in a topic, from its beginning to its end as it is now.

    Raises:
        ReadError: nothing more came for ``timeout`` seconds, and it wasn't the end; or the broker refused.
    """
    found: list[Read] = []
    for messages in read_in_batches(config, topic, timeout=timeout):
        found += map(_read, messages)
        progress(len(found))
    return found


def read_in_batches(
    config: Config, topic: str, *, timeout: float = PATIENCE, starts: Mapping[int, int] | None = None
) -> Iterator[list[Message]]:
    """The same, some messages at a time as the library gives them: for topics that don't fit into memory as records."""
    # librdkafka wants a group's name even when no group is used.
    consumer = Consumer(
        config
        | {
            "group.id": "unused",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "isolation.level": "read_committed",
            "fetch.wait.max.ms": 50,
        }
    )
    try:
        ends = _ends(consumer, topic, timeout)
        consumer.assign(
            [TopicPartition(topic, number, starts[number] if starts else OFFSET_BEGINNING) for number in ends]
        )
        yield from _until(consumer, ends, topic, timeout)
    finally:
        consumer.close()


def _partitions(consumer: Consumer, topic: str, timeout: float = 30) -> list[int]:
    metadata = consumer.list_topics(topic, timeout=min(timeout, 30)).topics[topic]
    if metadata.error is not None:
        raise ReadError(f"{topic}: {metadata.error.str()}")
    return sorted(metadata.partitions)


def _ends(consumer: Consumer, topic: str, timeout: float = 30) -> dict[int, int]:
    """The end of each partition, as its leader knows it.

    A new leader tells it once it has heard of all that the one before has acknowledged (KIP-207). Until then, who reads
    from it comes to an earlier end.
    """
    ends: dict[int, int] = {}
    deadline = time.monotonic() + timeout
    for partition in _partitions(consumer, topic, timeout):
        while partition not in ends:
            try:
                ends[partition] = consumer.get_watermark_offsets(TopicPartition(topic, partition), timeout=10)[1]
            except KafkaException as error:
                if time.monotonic() > deadline:
                    raise ReadError(f"{topic}: partition {partition} has no end: {error}") from error
                time.sleep(0.1)
    return ends


def _until(consumer: Consumer, ends: Mapping[int, int], topic: str, timeout: float) -> Iterator[list[Message]]:
    open_partitions = set(ends)
    count = 0
    last = time.monotonic()
    while open_partitions:
        if time.monotonic() - last > timeout:
            left = f"{count:,} records came, and then none for {timeout:g} s"
            raise ReadError(f"{topic}: partitions {sorted(open_partitions)} weren't read to the end: {left}")
        known = len(open_partitions)
        found = []
        for message in consumer.consume(_BATCH, timeout=0.2):
            error = message.error()
            if error is None:
                found.append(message)
            elif error.code() == KafkaError._PARTITION_EOF:
                partition, offset = message.partition(), message.offset()
                assert partition is not None
                assert offset is not None
                if offset >= ends[partition]:
                    open_partitions.discard(partition)
            elif error.code() != KafkaError.GROUP_AUTHORIZATION_FAILED and not error.retriable():
                # librdkafka asks for the coordinator of the group that isn't used: a user needs no permission to it.
                raise ReadError(f"{topic}: {error.str()}")
        if found or known != len(open_partitions):
            last = time.monotonic()
        count += len(found)
        yield found


def _read(message: Message) -> Read:
    return Read(
        partition=message.partition(),
        offset=message.offset(),
        key=message.key(),
        value=message.value(),
        timestamp=message.timestamp()[1],
        headers=tuple(message.headers() or ()),
    )


def consume_as_group(config: Config, group: str, topic: str, count: int, *, timeout: float = PATIENCE) -> int:
    """Consume ``count`` records as a member of a group, commit, leave; return how many came."""
    consumer = Consumer(
        config
        | {
            "group.id": group,
            "enable.auto.commit": False,
            "enable.auto.offset.store": False,
            "isolation.level": "read_committed",
        }
    )
    taken = 0
    deadline = time.monotonic() + timeout
    try:
        consumer.subscribe([topic])
        while taken < count and time.monotonic() < deadline:
            for message in consumer.consume(min(_BATCH, count - taken), timeout=1.0):
                error = message.error()
                if error is None:
                    consumer.store_offsets(message)
                    taken += 1
                elif not error.retriable():
                    raise ReadError(f"{topic}: {error.str()}")
        if taken:
            consumer.commit(asynchronous=False)
    finally:
        consumer.close()
    return taken


def committed_offsets(config: Config, group: str) -> dict[tuple[str, int], int]:
    """Committed offsets of a group by topic and partition."""
    admin = AdminClient(config)
    answer = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result(30)
    return {(found.topic, found.partition): found.offset for found in answer.topic_partitions if found.offset >= 0}


def broker_config(config: Config, broker: int, name: str) -> str | None:
    """The value that a broker itself says it goes by."""
    admin = AdminClient(config)  # held: without it, what it was asked ends
    resource = ConfigResource(ConfigResource.Type.BROKER, str(broker))
    found = admin.describe_configs([resource])[resource].result(30)
    return found[name].value if name in found else None


def end_offsets(config: Config, topic: str) -> dict[int, int]:
    """The end of each partition: what ``read_committed`` consumers reach."""
    consumer = Consumer(config | {"group.id": "unused"})
    try:
        return _ends(consumer, topic)
    finally:
        consumer.close()


def astray(config: Config, topic: str) -> dict[int, tuple[int, list[int]]]:
    """Partitions that another than the first of their replicas leads: who does, and the replicas."""
    found = AdminClient(config).list_topics(topic, timeout=30).topics[topic].partitions.values()
    return {one.id: (one.leader, list(one.replicas)) for one in found if one.leader != one.replicas[0]}


def replicas_of(config: Config, broker: int) -> int:
    """How many partitions of all topics have a replica on a broker."""
    topics = AdminClient(config).list_topics(timeout=30).topics.values()
    return sum(broker in partition.replicas for topic in topics for partition in topic.partitions.values())
