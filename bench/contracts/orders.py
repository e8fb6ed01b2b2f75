"""The input orders in three schema versions, and the expected result of each task. It uses none of Sluice's code."""

import random
from array import array
from collections import defaultdict
from collections.abc import Mapping, Sequence
from io import BytesIO
from itertools import zip_longest
from typing import Any, Final

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from fastavro import parse_schema, schemaless_writer

PARTITIONS: Final = 3
CURRENT_ID: Final = 3
ID_SHIFT: Final = 100
"""The versions have the ids 1 to 3. In the other registry, their ids are higher by this number."""
LEAST_AMOUNT: Final = 500.0
"""Half of all amounts are above it, and nearly all differ."""
PRODUCER: Final = {
    "enable.idempotence": True,
    "compression.type": "lz4",
    "linger.ms": 50,
    "batch.size": 1_000_000,
    "batch.num.messages": 100_000,
    "queue.buffering.max.messages": 1_000_000,
}
_FIRST_MS: Final = 1_790_000_000_000

Digests = Mapping[int, Sequence[int]]
"""By partition, a hash of each record's key, value and time."""


def _define(version: int) -> dict[str, Any]:
    """Version 2 inserts a symbol and adds a field. Version 3 widens a number, swaps two fields, and adds another."""
    states = ["NEW", "SHIPPED"] if version == 1 else ["NEW", "CANCELLED", "SHIPPED"]
    line = [{"name": "sku", "type": "string"}, {"name": "count", "type": "int"}]
    types = {
        "id": "long" if version == 3 else "int",
        **dict.fromkeys(("city", "customer") if version == 3 else ("customer", "city"), "string"),
        "state": {"type": "enum", "name": "State", "symbols": states},
        "lines": {"type": "array", "items": {"type": "record", "name": "Line", "fields": line}},
        "amount": "double",
        "note": "string",
    }
    added = [
        {"name": "coupon", "type": ["null", "string"], "default": None},
        {"name": "currency", "type": "string", "default": "EUR"},
    ]
    fields = [{"name": name, "type": of} for name, of in types.items()] + added[: version - 1]
    return {"type": "record", "name": "Order", "fields": fields}


DEFINITIONS: Final = {version: _define(version) for version in (1, 2, 3)}
_PARSED: Final = {version: parse_schema(definition) for version, definition in DEFINITIONS.items()}


def _draw_order(chance: random.Random, number: int, version: int) -> dict[str, Any]:
    noise = chance.randbytes(48).hex()
    return {
        "id": number,
        "customer": noise[:32],
        "city": chance.choice(("Zürich", "Lisbon", "Buenos Aires", "Nairobi")),
        "state": chance.choice(("NEW", "SHIPPED")),
        "lines": [{"sku": "sku-" + noise[at : at + 8], "count": number % 9} for at in (32, 40, 48)[: 1 + number % 3]],
        "amount": chance.random() * 2 * LEAST_AMOUNT,
        "note": "Leave the parcel with a neighbour if nobody opens the door. Code: " + noise[56:],
        "coupon": "SPRING" if version > 1 and number % 2 else None,
        "currency": "CHF" if version > 2 else "EUR",
    }


def _encode(order: Mapping[str, Any], version: int) -> bytes:
    written = BytesIO()
    schemaless_writer(written, _PARSED[version], order)
    return written.getvalue()


def _frame(schema_id: int) -> bytes:
    return b"\0" + schema_id.to_bytes(4)


def produce(producer: Producer, topic: str, **record: Any) -> None:
    """Produce a record, as soon as the producer has room for it."""
    while True:
        try:
            producer.produce(topic, **record)
            return
        except BufferError:
            producer.poll(0.05)


def fill_topic(bootstrap: str, topic: str, records: int) -> tuple[dict[str, Digests], float]:
    """Write orders, with all versions in each batch. Returns the right result of each task, and a value's mean size."""
    producer, chance = Producer({**PRODUCER, "bootstrap.servers": bootstrap}), random.Random(1)  # noqa: S311
    wanted: dict[str, dict[int, array[int]]] = defaultdict(lambda: defaultdict(lambda: array("q")))
    size = 0
    for number in range(records):
        version, partition = chance.randint(1, 3), number % PARTITIONS
        order, key, time = _draw_order(chance, number, version), b"order-%d" % number, _FIRST_MS + number
        payload = _encode(order, version)
        value = _frame(version) + payload
        produce(producer, topic, key=key, value=value, partition=partition, timestamp=time)
        size += len(value)
        results = {
            "migrate": _frame(CURRENT_ID) + (payload if version == CURRENT_ID else _encode(order, CURRENT_ID)),
            "translate": _frame(version + ID_SHIFT) + payload,
            "opened": value,
            **({"select": value} if order["amount"] > LEAST_AMOUNT else {}),
        }
        for task, result in results.items():
            wanted[task][partition].append(hash((key, result, time)))
    if producer.flush(300):
        raise RuntimeError(f"{topic} could not be filled")
    return dict(wanted), size / records


def open_consumer(bootstrap: str, topic: str) -> Consumer:
    """A consumer of all committed records, which also reports each partition's end."""
    config = {"group.id": "bench", "enable.auto.commit": False, "isolation.level": "read_committed"}
    # By default, it pauses for a second whenever its queue is full.
    config |= {"fetch.queue.backoff.ms": 10, "enable.partition.eof": True}
    consumer = Consumer({**config, "bootstrap.servers": bootstrap})
    consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in range(PARTITIONS)])
    return consumer


def note_end(message: Any, ended: set[int]) -> None:
    """Note the partition whose end a message reports; raises RuntimeError for any other error."""
    if message.error().code() != KafkaError._PARTITION_EOF:
        raise RuntimeError(str(message.error()))
    ended.add(message.partition())


def count_misread(bootstrap: str, topic: str, wanted: Digests) -> int:
    """The places in a copy whose record differs from the right one, is missing, or is one too many."""
    consumer, ended = open_consumer(bootstrap, topic), set[int]()
    found = {number: array("q") for number in range(PARTITIONS)}
    while len(ended) < PARTITIONS:
        for message in consumer.consume(10_000, 0.2):
            if message.error():
                note_end(message, ended)
            else:
                found[message.partition()].append(hash((message.key(), message.value(), message.timestamp()[1])))
    consumer.close()
    return sum(a != b for number, digests in found.items() for a, b in zip_longest(digests, wanted.get(number, ())))
