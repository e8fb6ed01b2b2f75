"""An application with librdkafka, which runs as its own process. `clients` describes its task and its output."""

import json
import sys
import threading
import time
from functools import partial
from pathlib import Path
from typing import Any, Final

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

_CLOSING_SECONDS: Final = 2.0
_RETRY_SECONDS: Final = 2.0
_STOPPING: Final = threading.Event()


class _Application:
    def __init__(self, name: str, task: dict[str, Any], settings: dict[str, Any]) -> None:
        self._name = name
        self._task = task
        self._settings = settings | {"error_cb": self._report_error, "log_level": 0}
        self._number = 0

    def keep_trying(self) -> None:
        """Start a new client whenever the previous one has finished or failed, as Kubernetes does with a pod."""
        work = {"produce": self._produce, "consume": self._consume}[self._task["work"]]
        while not _STOPPING.is_set():
            try:
                work(time.monotonic() + self._task["lifetime"])
            except KafkaException as error:
                self._report_error(error.args[0])
                _STOPPING.wait(_RETRY_SECONDS)

    def _produce(self, end: float) -> None:
        producer = Producer(self._settings)
        keys = self._task["keys"]
        while _is_running(end):
            for _ in range(self._task["burst"]):
                record_id = f"{self._name}-{self._number}"
                key = keys[self._number % len(keys)]
                self._number += 1
                value = record_id.encode().ljust(self._task["size"], b"\0")
                producer.produce(self._task["topic"], value, key, on_delivery=partial(self._report_delivery, record_id))
            pause_end = time.monotonic() + self._task["pause"]
            while _is_running(pause_end):
                producer.poll(min(0.5, max(0.0, pause_end - time.monotonic())))
        producer.flush(_CLOSING_SECONDS)

    def _consume(self, end: float) -> None:
        group = {"group.id": self._name, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
        consumer = Consumer(self._settings | group)
        try:
            consumer.subscribe([self._task["topic"]])
            while _is_running(end):
                messages = consumer.consume(10_000, timeout=self._task["pause"])
                errors = [message.error() for message in messages if message.error()]
                for error in errors:
                    self._report_error(error)
                if records := [message for message in messages if not message.error()]:
                    self._commit(consumer, records)
        finally:
            consumer.close()

    def _commit(self, consumer: Consumer, records: list[Message]) -> None:
        topic, metadata = self._task["topic"], self._task["metadata"]
        ends = {record.partition(): record.offset() + 1 for record in records}
        offsets = [TopicPartition(topic, partition, end, metadata) for partition, end in ends.items()]
        try:
            partitions = consumer.commit(offsets=offsets, asynchronous=False)
        except KafkaException as error:  # a consumer continues after a commit that a rebalance has interrupted
            self._report_error(error.args[0])
            return
        if not any(partition.error for partition in partitions):
            _report("committed", self._name, "")

    def _report_delivery(self, record_id: str, error: KafkaError | None, message: Message) -> None:
        if error is None:
            _report("acknowledged", f"{self._name}/{message.partition()}", record_id)
        else:
            self._report_error(error)

    def _report_error(self, error: KafkaError) -> None:
        _report("error", self._name, error.name())


def _is_running(end: float) -> bool:
    return not _STOPPING.is_set() and time.monotonic() < end


def _report(event: str, stream: str, detail: str) -> None:
    sys.stdout.write(f"{event}\t{int(time.time() * 1000)}\t{stream}\t{detail}\n")
    sys.stdout.flush()


def _stop_at_end_of_input() -> None:
    sys.stdin.read()
    _STOPPING.set()


def main() -> None:
    """Run the task until the standard input ends. The arguments are the files with the task and the settings."""
    task, settings = (json.loads(Path(file).read_text()) for file in sys.argv[1:])
    (name,) = task["names"]
    threading.Thread(target=_stop_at_end_of_input, daemon=True).start()
    _Application(name, task, settings).keep_trying()


if __name__ == "__main__":
    main()
