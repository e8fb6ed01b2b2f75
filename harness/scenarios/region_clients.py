"""An application that runs beside both a primary and its standby, and the check of what it has written and read.

The clients keep trying while their cluster rejects them. So they notice if a standby opens too early, or if a primary
closes too late.
"""

import itertools
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Final, NamedTuple, Self

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

from harness.scenarios.kafka import Config, Read, producer_config, read_producer_error, serve

_TICK_SECONDS: Final = 0.25
_DELIVERY_SECONDS: Final = 10
_KEYS: Final = 50
_MOST_POLLED: Final = 10_000
_QUIET: Final = {"log_level": 0, "log.queue": True}
"""Rejections are expected. librdkafka logs the fatal ones at any level, so they go to a queue that nobody reads."""


class Acknowledgement(NamedTuple):
    """A record that Kafka has acknowledged, with the producer's ``time.monotonic``."""

    value: bytes
    time: float


class ConsumedBatch(NamedTuple):
    """The records of one poll. If their commit has failed, Kafka may still have stored it."""

    values: list[bytes]
    is_committed: bool


@dataclass
class RegionClients:
    """A producer, and a member of ``group``, at one cluster. They run during a ``with`` block.

    Attributes:
        name: the start of each value, which must differ between clusters.
        rate: the records produced per second.
        retry_seconds: the pause before a client that has failed is replaced.
        lags: whether the consumer is slower than the producer, so that a switchover finds it in the middle of the log.
        errors: the names of the errors that the producer has received.
    """

    config: Config
    name: str
    topic: str
    group: str
    rate: int = 200
    retry_seconds: float = 2.0
    lags: bool = True
    acknowledged: list[Acknowledgement] = field(default_factory=list)
    consumed: list[ConsumedBatch] = field(default_factory=list)
    errors: Counter[str] = field(default_factory=Counter)

    def __enter__(self) -> Self:
        self._numbers = itertools.count()
        self._stops_producing, self._stops_consuming = threading.Event(), threading.Event()
        self._threads = ThreadPoolExecutor(2)
        self._producing = self._keep_running(self._produce, self._stops_producing)
        self._consuming = self._keep_running(self._consume, self._stops_consuming)
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop_producing(self) -> None:
        """Stop the producer, and wait for its outstanding records."""
        self._stops_producing.set()
        self._producing.result()

    def stop_consuming(self) -> None:
        """Stop the consumer. Do this before its broker dies, because librdkafka waits for a commit without a limit."""
        self._stops_consuming.set()
        self._consuming.result()

    def stop(self) -> None:
        """Stop both clients."""
        self._stops_consuming.set()
        self.stop_producing()
        self.stop_consuming()
        self._threads.shutdown()

    def list_committed(self) -> list[bytes]:
        """The values that the consumer has read and committed."""
        return [value for batch in list(self.consumed) if batch.is_committed for value in batch.values]

    def is_working(self) -> bool:
        """Whether both clients have succeeded at least once."""
        return bool(self.acknowledged and self.list_committed())

    def has_caught_up(self) -> bool:
        """Whether the consumer has read everything that this producer has written."""
        seen = {value for batch in list(self.consumed) for value in batch.values}
        return all(value in seen for value, _ in list(self.acknowledged))

    def _keep_running(self, client: Callable[[], None], stops: threading.Event) -> Future[None]:
        def run() -> None:
            while not stops.is_set():
                client()
                stops.wait(self.retry_seconds)

        return self._threads.submit(run)

    def _produce(self) -> None:
        def note(error: KafkaError | None, message: Message) -> None:
            if error is None:
                self.acknowledged.append(Acknowledgement(message.value() or b"", time.monotonic()))
            else:
                self.errors[error.name()] += 1

        producer = Producer(producer_config(self.config) | _QUIET | {"delivery.timeout.ms": _DELIVERY_SECONDS * 1000})
        known_errors = self.errors.total()
        try:
            while not self._stops_producing.is_set() and self.errors.total() == known_errors:
                for number in itertools.islice(self._numbers, round(self.rate * _TICK_SECONDS)):
                    producer.produce(self.topic, f"{self.name} {number}", f"key-{number % _KEYS}", on_delivery=note)
                serve(producer, time.monotonic() + _TICK_SECONDS)
            if self.errors.total() != known_errors:
                producer.purge(in_flight=False)
            producer.flush(_DELIVERY_SECONDS)
        except (KafkaException, SystemError) as error:
            self.errors[read_producer_error(error).name()] += 1

    def _consume(self) -> None:
        settings = {"group.id": self.group, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
        consumer = Consumer(self.config | _QUIET | settings | {"isolation.level": "read_committed"})
        try:
            consumer.subscribe([self.topic])
            while not self._stops_consuming.wait(_TICK_SECONDS):
                most = max(1, round(self.rate * _TICK_SECONDS / 4)) if self.lags else _MOST_POLLED
                messages = consumer.consume(most, _TICK_SECONDS)
                if any(message.error() for message in messages):
                    return
                if messages:
                    values = [message.value() or b"" for message in messages]
                    self.consumed.append(ConsumedBatch(values, _commit(consumer)))
                    if not self.consumed[-1].is_committed:
                        return
        finally:
            consumer.close()


def _commit(consumer: Consumer) -> bool:
    try:
        return not any(partition.error for partition in consumer.commit(asynchronous=False))
    except KafkaException:
        return False


def measure_gap(old: RegionClients, new: RegionClients) -> float:
    """The seconds from the old cluster's last acknowledgement to the new cluster's first."""
    return new.acknowledged[0].time - old.acknowledged[-1].time


def count_violations(clients: Sequence[RegionClients], reads: Iterable[Read]) -> dict[str, int]:
    """The number of records that broke each promise of a switchover.

    ``clients`` are in the order in which their clusters were the primary, and ``reads`` is the last cluster's topic.
    """
    found = dict.fromkeys(("lost", "doubled", "out of order", "acknowledged too late", "skipped", "repeated"), 0)
    places: dict[bytes | None, tuple[int, int]] = {}
    lengths: Counter[int] = Counter()
    for read in reads:
        if read.value in places:
            found["doubled"] += 1
        else:
            places[read.value] = read.partition, lengths[read.partition]
            lengths[read.partition] += 1

    last: dict[int, int] = {}
    for value, _ in (one for region in clients for one in region.acknowledged):
        if value not in places:
            found["lost"] += 1
            continue
        partition, index = places[value]
        found["out of order"] += index < last.get(partition, 0)
        last[partition] = index
    for old, new in itertools.pairwise(clients):
        found["acknowledged too late"] += sum(one.time > new.acknowledged[0].time for one in old.acknowledged)

    # A group may continue anywhere from its last successful commit to the end of what it has read.
    committed: dict[int, int] = defaultdict(int)
    reached: dict[int, int] = defaultdict(int)
    for batch in (one for region in clients for one in region.consumed):
        for partition, index in (places[value] for value in batch.values if value in places):
            found["repeated"] += index < committed[partition]
            found["skipped"] += max(0, index - reached[partition])
            reached[partition] = max(reached[partition], index + 1)
            if batch.is_committed:
                committed[partition] = max(committed[partition], index + 1)
    return found
