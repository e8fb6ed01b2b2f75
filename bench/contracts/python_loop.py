"""A Python loop with confluent-kafka and its Avro serializers, which copies each record at least once.

Usage: ``python -m bench.contracts.python_loop migrate|select <bootstrap> <registry> <from> <to>``
"""

import json
import sys

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from bench.contracts.orders import (
    CURRENT_ID,
    DEFINITIONS,
    LEAST_AMOUNT,
    PARTITIONS,
    PRODUCER,
    note_end,
    open_consumer,
    produce,
)


def copy_topic(task: str, bootstrap: str, registry_url: str, source: str, target: str) -> None:
    """Migrate or select all records. A selection resolves no versions, and writes the bytes that it has read."""
    migrates, current = task == "migrate", json.dumps(DEFINITIONS[CURRENT_ID])
    registry, context = SchemaRegistryClient({"url": registry_url}), SerializationContext(source, MessageField.VALUE)
    # By default they ask the registry for the subject of each topic.
    config = {"subject.name.strategy.type": "TOPIC"}
    read = AvroDeserializer(registry, current if migrates else None, conf=config)
    write = AvroSerializer(registry, current, conf=config)
    consumer, producer = open_consumer(bootstrap, source), Producer({**PRODUCER, "bootstrap.servers": bootstrap})
    ended: set[int] = set()
    while len(ended) < PARTITIONS:
        for message in consumer.consume(10_000, 0.05):
            if message.error():
                note_end(message, ended)
                continue
            order = read(value := message.value(), context)
            if migrates:
                value = write(order, context)
            elif order["amount"] <= LEAST_AMOUNT:
                continue
            place = {"partition": message.partition(), "timestamp": message.timestamp()[1]}
            produce(producer, target, key=message.key(), value=value, headers=message.headers(), **place)
        producer.poll(0)
    if producer.flush(300):
        raise RuntimeError("not everything was acknowledged")
    consumer.close()


if __name__ == "__main__":
    copy_topic(*sys.argv[1:])
