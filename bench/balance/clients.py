"""Clients of librdkafka that write and read all the time, and keep account of each record. They use none of Sluice."""

import heapq
import os
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Final

from confluent_kafka import Consumer, KafkaError, Message, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from bench.balance.workload import PARTITIONS, LoadedPartition, Place
from harness.scenarios.kafka import Config, producer_config, read_in_batches, serve
from harness.waiting import PATIENCE, wait_until

RecordId = tuple[str, int, int]
"""Topic, partition, and the number that is a record's key."""
TOPICS: Final = sorted({one.place[0] for one in PARTITIONS})
_NOISE: Final = os.urandom(max(one.record_bytes for one in PARTITIONS))


def create_topics(config: Config) -> None:
    """Create the topics with their uneven placement."""
    admin = AdminClient(config)
    placed = {topic: [list(one.replicas) for one in PARTITIONS if one.place[0] == topic] for topic in TOPICS}
    topics = [NewTopic(topic, len(replicas), replica_assignment=replicas) for topic, replicas in placed.items()]
    for answer in admin.create_topics(topics).values():
        answer.result(PATIENCE)


class Witness:
    """A producer with ``acks=all`` and a member of a consumer group."""

    def __init__(self, config: Config) -> None:
        self.errors: list[str] = []
        """Everything that either client has reported, be it about a record or about a connection."""
        self.acknowledged: set[RecordId] = set()
        self.consumed: Counter[RecordId] = Counter()
        self._config = config
        self._acknowledged_bytes: Counter[Place] = Counter()
        self._sent: Counter[Place] = Counter()
        reporting = config | {"error_cb": lambda error: self.errors.append(error.str())}
        self._producer = Producer(producer_config(reporting) | {"compression.type": "none", "linger.ms": 5})
        self._consumer = Consumer(reporting | {"group.id": "witness", "auto.offset.reset": "earliest"})
        self._threads = ThreadPoolExecutor(2)
        self._stop_writing, self._stop_reading = threading.Event(), threading.Event()
        self._writing: Future[None] | None = None
        self._reading: Future[None] | None = None

    def fill(self, wanted_bytes: Callable[[LoadedPartition], float]) -> None:
        """Give each partition a history of its usual records."""
        for partition in PARTITIONS:
            for _ in range(int(wanted_bytes(partition) / partition.record_bytes)):
                self._produce(partition)
            self._flush()

    def start(self) -> None:
        """Start to write and read, and wait until the consumer has read the history."""
        history = len(self.acknowledged)
        self._writing, self._reading = self._threads.submit(self._write), self._threads.submit(self._read)
        wait_until(lambda: len(self.consumed) >= history or bool(self.errors), "the consumer has caught up", every=0.5)

    def read_acknowledged_bytes(self) -> dict[Place, int]:
        """The size of the values that each partition has acknowledged so far."""
        return dict(self._acknowledged_bytes)

    def finish(self) -> None:
        """Stop writing, and let the consumer read the rest. Raises whatever has ended a client early."""
        assert self._writing is not None
        assert self._reading is not None
        self._stop_writing.set()
        self._writing.result()
        self._flush()
        deadline = time.monotonic() + 60  # records that haven't arrived by then count as lost
        while len(self.consumed) < len(self.acknowledged) and time.monotonic() < deadline:
            time.sleep(0.2)
        self._stop_reading.set()
        self._reading.result()

    def close(self) -> None:
        """Stop both clients, without waiting for records."""
        self._stop_writing.set()
        self._stop_reading.set()
        self._threads.shutdown()
        self._consumer.close()

    def read_stored(self) -> Counter[RecordId]:
        """All records of the topics, read again from the beginning: new replicas must have the history, too."""
        batches = (batch for topic in TOPICS for batch in read_in_batches(self._config, topic))
        return Counter(_identify(message) for batch in batches for message in batch)

    def _write(self) -> None:
        # Partitions take turns within their interval, so that any period has nearly the same traffic.
        began = time.monotonic()
        due = [(began + one.interval * (index % 16) / 16, index) for index, one in enumerate(PARTITIONS)]
        heapq.heapify(due)
        while not self._stop_writing.is_set():
            moment, index = due[0]
            serve(self._producer, moment)
            self._produce(PARTITIONS[index])
            heapq.heapreplace(due, (moment + PARTITIONS[index].interval, index))

    def _produce(self, partition: LoadedPartition) -> None:
        topic, number = partition.place
        key, value = b"%d" % self._sent[partition.place], _NOISE[: partition.record_bytes]
        self._producer.produce(topic, value, key, partition=number, on_delivery=self._note_delivery)
        self._sent[partition.place] += 1

    def _note_delivery(self, error: KafkaError | None, message: Message) -> None:
        if error is not None:
            self.errors.append(error.str())
            return
        record = _identify(message)
        self.acknowledged.add(record)
        self._acknowledged_bytes[record[:2]] += len(message)

    def _flush(self) -> None:
        if unsent := self._producer.flush(PATIENCE):
            raise RuntimeError(f"{unsent} records were neither acknowledged nor given up")

    def _read(self) -> None:
        self._consumer.subscribe(TOPICS)
        while not self._stop_reading.is_set():
            for message in self._consumer.consume(10_000, timeout=0.2):
                if (error := message.error()) is None:
                    self.consumed[_identify(message)] += 1
                else:
                    self.errors.append(error.str())


def count_lost(acknowledged: Iterable[RecordId], *readings: Counter[RecordId]) -> int:
    """The number of acknowledged records that are missing from any of the readings."""
    return sum(any(record not in reading for reading in readings) for record in acknowledged)


def count_repeated(*readings: Counter[RecordId]) -> int:
    """The number of records that any of the readings has more than once."""
    return len({record for reading in readings for record, count in reading.items() if count > 1})


def _identify(message: Message) -> RecordId:
    topic, partition, key = message.topic(), message.partition(), message.key()
    assert topic is not None
    assert partition is not None
    assert key is not None
    return topic, partition, int(key)
