"""Producers of numbered records: an idempotent producer, and a transactional producer that sometimes aborts."""

import threading
import time
from collections.abc import Sequence
from typing import Any, Final

from confluent_kafka import KafkaError, KafkaException, Message, Producer

from harness.chaos.history import Journal
from harness.scenarios.kafka import Config, producer_config, serve

GIVE_UP_SECONDS: Final = 300
"""Longer than any fault: what is given up is no violation, but says nothing either."""
ABORTED_EVERY: Final = 7
_TICK: Final = 0.05
_NOTED_GAP: Final = 0.2
"""Seconds; what is shorter is how producers batch."""


class Gaps:
    """How long the partitions of a topic went without an acknowledgement."""

    def __init__(self) -> None:
        self._last: dict[int, float] = {}
        self._gaps: list[tuple[float, float]] = []

    def note(self, partition: int) -> None:
        """A record was acknowledged now."""
        now = time.monotonic()
        before = self._last.get(partition, now)
        if now - before > _NOTED_GAP:
            self._gaps.append((before, now))
        self._last[partition] = now

    def longest(self, since: float) -> float:
        """Seconds: the longest one since a moment of ``time.monotonic``; what was before that doesn't count."""
        now = time.monotonic()
        gaps = [*self._gaps, *((last, now) for last in self._last.values())]
        return max((end - max(start, since) for start, end in gaps), default=0.0)


class Events:
    """An idempotent producer: each record of each key is an event of its own."""

    def __init__(self, config: Config, topic: str, name: str, *, keys: int, rate: int) -> None:
        self.journals = [Journal((b"%s-%d" % (name.encode(), number),)) for number in range(keys)]
        self.gaps = Gaps()
        self._by_key = {journal.keys[0]: journal for journal in self.journals}
        self._topic = topic
        self._rate = rate
        self._producer = Producer(producer_config(config) | {"delivery.timeout.ms": GIVE_UP_SECONDS * 1000})
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop writing, and wait until every record is acknowledged or given up."""
        self._stop.set()
        self._thread.join()
        while self._producer.flush(10):
            pass

    def _run(self) -> None:
        turn, due = 0, time.monotonic()
        while not self._stop.is_set():
            for _ in range(int(self._rate * _TICK)):
                journal = self.journals[turn % len(self.journals)]
                turn += 1
                self._write(journal)
            due = max(due + _TICK, time.monotonic())
            serve(self._producer, due)

    def _write(self, journal: Journal) -> None:
        value = b"%d" % journal.sent
        while not self._stop.is_set():
            try:
                self._producer.produce(self._topic, value, journal.keys[0], on_delivery=self._answered)
            except BufferError:  # the queue is full while no leader answers
                self._producer.poll(0.1)
            else:
                journal.sent += 1
                return

    def _answered(self, error: KafkaError | None, message: Message) -> None:
        partition = message.partition()
        if error is None and partition is not None:
            self.gaps.note(partition)
        else:
            key, value = message.key(), message.value()
            assert key is not None
            assert value is not None
            self._by_key[key].unknown.add(int(value))


class Orders:
    """A transactional producer: each number is written to all keys in one transaction; every seventh is aborted."""

    def __init__(self, config: Config, topic: str, name: str, *, keys: int, rate: int) -> None:
        self.journal = Journal(tuple(b"%s-%d" % (name.encode(), number) for number in range(keys)))
        self.errors: list[str] = []
        self._topic = topic
        self._pause = 1 / rate
        self._config = producer_config(config) | {
            "transactional.id": name,
            "linger.ms": 0,
            "transaction.timeout.ms": 60_000,
        }
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """End with the transaction that is open."""
        self._stop.set()
        self._thread.join()

    def _run(self) -> None:
        producer: Producer | None = None
        while not self._stop.is_set():
            try:
                if producer is None:
                    producer = Producer(self._config)
                    _persist(producer.init_transactions)  # ends what its predecessor left open, this way or that
                self._transact(producer)
            except KafkaException as error:
                self.errors.append(str(error))
                producer = None
                self._stop.wait(self._pause)

    def _transact(self, producer: Producer) -> None:
        """One transaction. Raises KafkaException if the producer is of no use any more; its end is unknown then."""
        journal = self.journal
        number = journal.sent
        journal.unknown.add(number)
        journal.sent += 1
        try:
            producer.begin_transaction()
            for key in journal.keys:
                producer.produce(self._topic, b"%d" % number, key)
            self._stop.wait(self._pause)  # here, so that a fault nearly always meets an open transaction
            if number % ABORTED_EVERY == ABORTED_EVERY - 1:
                producer.flush(10)  # so that there is something in the log that must not be read
                _persist(producer.abort_transaction)
                journal.aborted.add(number)
            else:
                _persist(producer.commit_transaction)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            _persist(producer.abort_transaction)
            journal.aborted.add(number)
        journal.unknown.discard(number)


def _persist(call: Any) -> None:
    """Call again for as long as the library says that it may be, which it does when brokers don't answer in time."""
    while True:
        try:
            call(30)
        except KafkaException as error:
            if not error.args[0].retriable():
                raise
        else:
            return


def acknowledged(journals: Sequence[Journal]) -> int:
    """Records that must be there."""
    return sum(journal.acknowledged for journal in journals)
