"""Consumers that commit what they have read, and the final read of a topic after the faults are undone."""

import threading
import time
from array import array
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from confluent_kafka import Consumer, KafkaException, Message, TopicPartition

from harness.chaos.history import Began, Committed, GroupEvent, Span
from harness.scenarios import kafka

_COMMIT_SECONDS: Final = 1.0


@dataclass
class Log:
    """What is committed in a topic: numbers by key in their order, and the offsets that have a record, by partition."""

    numbers: dict[bytes, array[int]] = field(default_factory=dict)
    offsets: dict[int, array[int]] = field(default_factory=dict)

    @classmethod
    def read(cls, config: kafka.Config, topic: str) -> Log:
        """Read a topic to its end.

        Raises:
            kafka.ReadError: it can't be.
        """
        log = cls()
        for messages in kafka.read_in_batches(config, topic):
            for message in messages:
                key, value, partition, offset = _parts(message)
                if (numbers := log.numbers.get(key)) is None:
                    numbers = log.numbers[key] = array("I")
                numbers.append(int(value))
                if (offsets := log.offsets.get(partition)) is None:
                    offsets = log.offsets[partition] = array("Q")
                offsets.append(offset)
        return log


def _parts(message: Message) -> tuple[bytes, bytes, int, int]:
    key, value, partition, offset = message.key(), message.value(), message.partition(), message.offset()
    assert isinstance(key, bytes)
    assert value is not None
    assert partition is not None
    assert offset is not None
    return key, value, partition, offset


class Group:
    """Members of one consumer group, which notes what they were given and what they committed."""

    def __init__(self, config: kafka.Config, topic: str, name: str, *, members: int = 2) -> None:
        self.events: list[GroupEvent] = []
        self._config = config
        self._topic = topic
        self._name = name
        self._passed: dict[int, int] = {}
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._run, daemon=True) for _ in range(members)]
        for thread in self._threads:
            thread.start()

    def wait_for(self, ends: dict[int, int], timeout: float) -> None:
        """Wait until the group was given the record at each of these offsets, by partition; or for so long."""
        _until(lambda: all(self._passed.get(partition, -1) >= last for partition, last in ends.items()), timeout)

    def stop(self) -> None:
        """Let all members leave, with their last commits."""
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def stored(self) -> dict[int, int]:
        """The group's positions, as Kafka has them."""
        return {
            partition: offset for (_, partition), offset in kafka.committed_offsets(self._config, self._name).items()
        }

    def _run(self) -> None:
        consumer = Consumer(
            self._config
            | {
                "group.id": self._name,
                "enable.auto.commit": False,
                "isolation.level": "read_committed",
                # A position that is gone mustn't be taken for a new group's.
                "auto.offset.reset": "error",
                "session.timeout.ms": 10_000,
            }
        )
        positions: dict[int, int] = {}  # not yet committed

        def begin(consumer: Consumer, partitions: list[TopicPartition]) -> None:
            positions.clear()  # another member may have been further since
            self._begin(consumer, partitions)

        consumer.subscribe([self._topic], on_assign=begin)
        due = time.monotonic() + _COMMIT_SECONDS
        while not self._stop.is_set():
            self._note(consumer.consume(10_000, timeout=0.2), positions)
            if time.monotonic() > due:
                self._commit(consumer, positions)
                due = time.monotonic() + _COMMIT_SECONDS
        self._commit(consumer, positions)
        consumer.close()

    def _begin(self, consumer: Consumer, partitions: list[TopicPartition]) -> None:
        """Begin where the group is, and note where that was."""
        while partitions and not self._stop.is_set():
            try:
                found = consumer.committed(partitions, timeout=10)
            except KafkaException:
                continue  # the coordinator is away: nothing can be said before it answers
            if any(place.error for place in found):
                continue
            begun = [(place.partition, max(place.offset, 0)) for place in found]
            self.events += [Began(partition, offset) for partition, offset in begun]
            consumer.assign([TopicPartition(self._topic, partition, offset) for partition, offset in begun])
            return

    def _note(self, messages: list[Message], positions: dict[int, int]) -> None:
        given: dict[int, list[int]] = {}
        for message in messages:
            if message.error() is None:
                _, _, partition, offset = _parts(message)
                given.setdefault(partition, []).append(offset)
        for partition, offsets in given.items():
            self.events.append(Span(partition, offsets[0], offsets[-1], len(offsets)))
            positions[partition] = offsets[-1] + 1
            self._passed[partition] = max(offsets[-1], self._passed.get(partition, -1))

    def _commit(self, consumer: Consumer, positions: dict[int, int]) -> None:
        """Commit what was given; what can't be is committed the next time."""
        if not positions:
            return
        places = [TopicPartition(self._topic, partition, offset) for partition, offset in positions.items()]
        try:
            answers = consumer.commit(offsets=places, asynchronous=False) or []
        except KafkaException:
            return
        for place in answers:
            if place.error is None:
                self.events.append(Committed(place.partition, place.offset))
                del positions[place.partition]


def _until(condition: Callable[[], bool], timeout: float) -> None:
    deadline = time.monotonic() + timeout
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.1)
