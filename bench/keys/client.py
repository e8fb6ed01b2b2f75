"""The program of a client's pod: ``client.py KIND TOPIC RATE``. Its log has one JSON object a line.

``rereads`` creates its Kafka clients again when the mounted Secret changes, and ``restarted`` reads the Secret once.
Both write, read, and connect again every few seconds, since Kafka checks certificates only when a connection opens.
``idle`` only writes, and keeps its credentials until a broker refuses them.
"""

import json
import os
import signal
import sys
import threading
import time
from pathlib import Path
from typing import Any, Final

from confluent_kafka import OFFSET_END, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

MOUNT: Final = Path("/etc/kafka-user")
PARTITIONS: Final = 3
REREADS: Final = "rereads"
RESTARTED: Final = "restarted"
IDLE: Final = "idle"
_TICK: Final = 1.0
_CONNECT_EVERY: Final = 3.0
_DISCONNECTED: Final = (KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN, KafkaError._RESOLVE)
"""librdkafka reports these and connects again by itself."""


def say(event: str, **fields: Any) -> None:
    """Write a line of the log."""
    sys.stdout.write(json.dumps({"event": event, "at": time.time(), **fields}) + "\n")


class Session:
    """Kafka clients with the credentials that were mounted when it began."""

    def __init__(self, kind: str, topic: str) -> None:
        self.files = (MOUNT / "..data").resolve()
        self.login = (self.files / "username").read_text()
        self.failed = False
        self.counts = {"read": 0, "connections": 0, "disconnects": 0}
        self._topic, self._sent, self._unacknowledged = topic, range(0), set[int]()
        self._suffix = "-files.json" if kind == REREADS else ".json"
        self._config = self._read("librdkafka")
        self._producer = Producer(self._read("librdkafka-producer") | {"delivery.timeout.ms": 120_000})
        self._consumer, self._closing = None, threading.Event()
        self._connecting = threading.Thread(target=self._connect_again)
        if kind != IDLE:
            few_fetches = {"fetch.min.bytes": 100_000, "fetch.wait.max.ms": 1000}
            self._consumer = Consumer(self._config | few_fetches | {"group.id": topic, "enable.auto.commit": False})
            self._consumer.assign([TopicPartition(topic, number, OFFSET_END) for number in range(PARTITIONS)])
            self._connecting.start()
        say("opened", login=self.login)

    def work(self, pod: str, numbers: range) -> None:
        """Write these records, and read the records that have arrived."""
        for number in numbers:
            try:
                self._producer.produce(
                    self._topic, f"{pod} {number}", partition=number % PARTITIONS, on_delivery=self._delivered
                )
            except KafkaException as error:
                self._error(error.args[0])
        self._unacknowledged.update(numbers)
        self._sent = range(self._sent.start if self._sent else numbers.start, numbers.stop)
        self._producer.poll(0)
        for message in self._consumer.consume(10_000, 0) if self._consumer else ():
            if (problem := message.error()) is None:
                self.counts["read"] += 1
            else:
                self._error(problem)

    def close(self) -> None:
        """Wait for the records that are on their way, and log which were acknowledged."""
        self._closing.set()
        if self._producer.flush(5 if self.failed else 125):
            self._producer.purge()
            self._producer.flush(1)
        if self._consumer is not None:
            self._consumer.close()
            self._connecting.join()
        sent = [self._sent.start, self._sent.stop]
        say("closed", sent=sent, unacknowledged=sorted(self._unacknowledged), **self.counts)

    def _read(self, name: str) -> dict[str, Any]:
        config: dict[str, Any] = json.loads((self.files / f"{name}{self._suffix}").read_text())
        return config | {"error_cb": self._reported, "log_level": 0}

    def _connect_again(self) -> None:
        while not self._closing.wait(_CONNECT_EVERY):
            client = Producer(self._config)
            try:
                problem = client.list_topics(self._topic, timeout=30).topics[self._topic].error
            except KafkaException as error:
                problem = error.args[0]
            client.poll(0)
            if problem is None:
                self.counts["connections"] += 1
            else:
                self._error(problem)

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        if error is None:
            self._unacknowledged.discard(int((message.value() or b"").split()[1]))
        else:
            self._error(error)

    def _reported(self, error: KafkaError) -> None:
        if error.code() in _DISCONNECTED:
            self.counts["disconnects"] += 1
        else:
            self._error(error)

    def _error(self, error: KafkaError) -> None:
        self.failed = True
        say("error", login=self.login, text=f"{error.name()}: {error.str()}")


def main(kind: str, topic: str, rate: str) -> None:
    """Work until SIGTERM."""
    ending = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: ending.set())
    session, number, step = Session(kind, topic), 0, round(int(rate) * _TICK)
    while not ending.is_set():
        session.work(os.environ["HOSTNAME"], range(number, number + step))
        number += step
        changed = (MOUNT / "..data").resolve() != session.files
        if changed and (kind == REREADS or (kind == IDLE and session.failed)):
            session.close()
            session = Session(kind, topic)
        time.sleep(_TICK)
    session.close()
    say("ended")


if __name__ == "__main__":
    main(*sys.argv[1:])
