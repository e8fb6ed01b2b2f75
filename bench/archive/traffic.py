"""librdkafka's clients that write while faults happen: plain records, transactions, aborts, and groups' offsets."""

import random
import threading
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from bench.archive.programs import PATIENCE_SECONDS

_GROUPS: Final = 3


@dataclass
class MixedTraffic:
    """Writes to topics with so many ``partitions``. ``offsets`` has all that groups have tried to commit."""

    bootstrap: str
    partitions: Mapping[str, int]
    chance: random.Random
    stop: threading.Event = field(default_factory=threading.Event)
    groups: tuple[str, ...] = field(default_factory=lambda: tuple(uuid.uuid4().hex for _ in range(_GROUPS)))
    offsets: set[tuple[str, str, int, int]] = field(default_factory=set)
    last_offsets: dict[tuple[str, str, int], int] = field(default_factory=dict)
    commits: int = 0
    aborts: int = 0
    _records: int = 0
    _ends: dict[tuple[str, int], int] = field(default_factory=dict)

    def run(self) -> None:
        """Write until ``stop`` is set. Then no transaction is open, and ``last_offsets`` are those of the groups."""
        common = {"bootstrap.servers": self.bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 500}
        plain = Producer(common | {"enable.idempotence": True, "compression.type": "zstd"})
        readers = {group: Consumer(common | {"group.id": group, "enable.auto.commit": False}) for group in self.groups}
        settings = common | {"transactional.id": self.groups[0], "compression.type": "lz4", "retry.backoff.ms": 10}
        transactional = None
        while not self.stop.wait(0.05):
            try:
                transactional = transactional or _begin_transactions(settings)
                self._write_transaction(transactional, plain)
                self._commit_offset(readers, self.chance.choice(self.groups))
            except KafkaException:  # a broker was killed; the next producer ends the transaction
                transactional = None
        _begin_transactions(settings)
        if plain.flush(PATIENCE_SECONDS):
            raise RuntimeError("Kafka hasn't acknowledged all records")
        places = [TopicPartition(*place) for place in self._ends]
        for group, reader in readers.items():
            found = reader.committed(places, PATIENCE_SECONDS)
            self.last_offsets |= {(group, at.topic, at.partition): at.offset for at in found if at.offset >= 0}
            reader.close()

    def _write_transaction(self, transactional: Producer, plain: Producer) -> None:
        transactional.begin_transaction()
        for producer in (transactional, plain, transactional):
            self._write_records(producer)
            producer.flush(PATIENCE_SECONDS)
        if self.chance.random() < 0.3:
            transactional.abort_transaction(PATIENCE_SECONDS)
            self.aborts += 1
        else:
            transactional.commit_transaction(PATIENCE_SECONDS)
            self.commits += 1

    def _write_records(self, producer: Producer) -> None:
        chance = self.chance
        topic = chance.choice(list(self.partitions))
        partition = chance.randrange(self.partitions[topic])
        for _ in range(chance.randint(1, 60)):
            self._records += 1
            key = None if chance.random() < 0.05 else b"key-%d" % chance.randrange(50)
            value = None if chance.random() < 0.05 else chance.randbytes(chance.randint(0, 400))
            headers = [("number", b"%d" % self._records), ("none", None)]
            producer.produce(topic, value, key, partition, on_delivery=self._note_end, headers=headers)

    def _note_end(self, error: object, message: Any) -> None:
        if error is None and message.offset() is not None:
            place = message.topic(), message.partition()
            self._ends[place] = max(self._ends.get(place, 0), message.offset() + 1)

    def _commit_offset(self, readers: Mapping[str, Consumer], group: str) -> None:
        """Commit any offset that exists, which may be that of a marker or of an aborted record."""
        if self._ends:
            place, end = self.chance.choice(list(self._ends.items()))
            offset = self.chance.choice((end, self.chance.randint(0, end)))
            self.offsets.add((group, *place, offset))
            readers[group].commit(offsets=[TopicPartition(*place, offset)], asynchronous=False)


def _begin_transactions(settings: Mapping[str, object]) -> Producer:
    producer = Producer(settings)
    producer.init_transactions(PATIENCE_SECONDS)
    return producer
