"""A Kafka consumer that bills each order once, however often Kafka delivers the order.

docs/guides/replay-safe-consumers.md explains the program. It needs Python 3.14 and the package confluent-kafka.
"""

import argparse
import hashlib
import json
import logging
import signal
import sqlite3
import sys
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

log = logging.getLogger("billing")

Headers = list[tuple[str, str | bytes | None]]

TABLES = """
CREATE TABLE IF NOT EXISTS processed (event_id TEXT PRIMARY KEY);
CREATE TABLE IF NOT EXISTS customers (name TEXT PRIMARY KEY, cents INTEGER, address TEXT, sequence INTEGER);
CREATE TABLE IF NOT EXISTS outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, event_id TEXT, key TEXT, value TEXT);
"""

# The consumer doesn't poll while it waits, so the sum must remain far below max.poll.interval.ms.
BACKOFF_SECONDS = (0.2, 0.4, 0.8)

REBALANCE_ERRORS = (
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError._ASSIGNMENT_LOST,
)


class InvalidOrder(Exception):
    """The record isn't an order, so a retry would fail in the same way."""


class UnknownArticle(Exception):
    """The price list doesn't include the article. A retry succeeds once the list has been updated."""


@dataclass(frozen=True)
class Order:
    customer: str
    sequence: int  # the producer numbers the orders of each customer
    article: str
    address: str


def parse_order(value: bytes | None) -> Order:
    """Reject every value that the database would reject, because such a record would block its partition."""
    try:
        fields = json.loads(value or b"")
        order = Order(fields["customer"], fields["sequence"], fields["article"], fields["address"])
    except (ValueError, TypeError, KeyError, RecursionError) as error:
        raise InvalidOrder("the value isn't a JSON object with the fields of an order") from error
    if not all(isinstance(text, str) and text.isprintable() for text in (order.customer, order.article, order.address)):
        raise InvalidOrder("customer, article and address must be printable strings")
    if not isinstance(order.sequence, int) or not 0 <= order.sequence < 2**63:
        raise InvalidOrder("sequence must be a whole number from 0 to 2^63 - 1")
    return order


def look_up_price(prices: Path, article: str) -> int:
    """Return a price in cents. The file is read each time, as a stand-in for a request to another service."""
    price_list: dict[str, int] = json.loads(prices.read_text(encoding="utf-8"))
    if article not in price_list:
        raise UnknownArticle(f"no price for {article!r}")
    return price_list[article]


def read_headers(record: Message) -> Headers:
    headers = record.headers() or []
    return list(headers.items() if isinstance(headers, dict) else headers)


def read_header(record: Message, name: str) -> str | None:
    value = dict(read_headers(record)).get(name)
    return value.decode(errors="backslashreplace") if isinstance(value, bytes) else value


def position_of(record: Message) -> str:
    """Return topic/partition/offset, the format of the header sluice-replay-source."""
    return f"{record.topic()}/{record.partition()}/{record.offset()}"


def event_id_of(record: Message) -> str:
    if event_id := read_header(record, "event-id"):
        return event_id
    position = read_header(record, "sluice-replay-source") or position_of(record)
    # After a restore, the same position can refer to a different record. Without
    # the hash, that record would be mistaken for a duplicate and never be billed.
    key, value = record.key() or b"", record.value() or b""
    content = hashlib.sha256(b"%d:%b%b" % (len(key), key, value)).hexdigest()
    return f"{position}#{content[:16]}"


def apply_once(db: sqlite3.Connection, prices: Path, event_id: str, value: bytes | None) -> bool:
    """Bill an order. Return False if the order has been billed before."""
    with db:  # one transaction, which an exception rolls back
        inserted = db.execute("INSERT INTO processed VALUES (?) ON CONFLICT DO NOTHING", (event_id,))
        if inserted.rowcount == 0:
            return False
        order = parse_order(value)
        cents = look_up_price(prices, order.article)
        update_customer(db, order, cents)
        invoice = json.dumps({"order": event_id, "cents": cents})
        db.execute(
            "INSERT INTO outbox (event_id, key, value) VALUES (?, ?, ?)",
            (f"invoice-for-{event_id}", order.customer, invoice),
        )
    return True


def update_customer(db: sqlite3.Connection, order: Order, cents: int) -> None:
    db.execute("INSERT INTO customers VALUES (?, 0, NULL, -1) ON CONFLICT DO NOTHING", (order.customer,))
    db.execute("UPDATE customers SET cents = cents + ? WHERE name = ?", (cents, order.customer))
    # An order that arrives late is billed, but must not replace a newer address.
    db.execute(
        "UPDATE customers SET address = ?, sequence = ? WHERE name = ? AND sequence < ?",
        (order.address, order.sequence, order.customer, order.sequence),
    )


def apply_with_retries(db: sqlite3.Connection, prices: Path, event_id: str, value: bytes | None) -> bool:
    for seconds in BACKOFF_SECONDS:
        try:
            return apply_once(db, prices, event_id, value)
        except UnknownArticle:
            time.sleep(seconds)
    return apply_once(db, prices, event_id, value)


def send(
    producer: Producer, topic: str, key: bytes | None, value: bytes | None, headers: Headers, timestamp: int = 0
) -> None:
    """Write one record, and return only after Kafka has acknowledged it. The timestamp 0 means the current time."""
    results: list[KafkaError | None] = []
    producer.produce(
        topic, value, key, headers=headers, timestamp=timestamp, on_delivery=lambda error, _: results.append(error)
    )
    # flush() also returns when the write has failed. Only the delivery report shows the result.
    while not results:
        producer.flush(1.0)
    if results[0] is not None:
        raise KafkaException(results[0])


def send_outbox(db: sqlite3.Connection, producer: Producer, topic: str) -> None:
    rows = db.execute("SELECT id, event_id, key, value FROM outbox ORDER BY id").fetchall()
    for row_id, event_id, key, value in rows:
        send(producer, topic, key.encode(), value.encode(), [("event-id", event_id)])
        with db:
            db.execute("DELETE FROM outbox WHERE id = ?", (row_id,))


def send_dead_letter(producer: Producer, topic: str, record: Message, error: Exception) -> None:
    # Keep the record's headers, because a Redrive counts its attempts in sluice-replay-count.
    headers = [header for header in read_headers(record) if not header[0].startswith("__connect.errors.")]
    if not read_header(record, "event-id"):
        # A Redrive overwrites sluice-replay-source, so the id needs a header of its own.
        headers.append(("event-id", event_id_of(record)))
    headers += [
        ("__connect.errors.topic", record.topic()),
        ("__connect.errors.partition", str(record.partition())),
        ("__connect.errors.offset", str(record.offset())),
        ("__connect.errors.exception.class.name", type(error).__name__),
        ("__connect.errors.exception.message", str(error)[:200]),
    ]
    _, timestamp = record.timestamp()
    send(producer, topic, record.key(), record.value(), headers, max(timestamp, 0))


def commit_offset(consumer: Consumer, record: Message) -> None:
    try:
        consumer.commit(message=record, asynchronous=False)
    except KafkaException as error:
        if error.args[0].code() not in REBALANCE_ERRORS:
            raise
        # The partition's next owner reads the record again, and finds its id in the database.
        log.warning("%s  offset not committed, because the group is rebalancing", position_of(record))


def consume(consumer: Consumer, producer: Producer, db: sqlite3.Connection, options: argparse.Namespace) -> None:
    while True:
        send_outbox(db, producer, options.invoices)
        record = consumer.poll(1.0)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        event_id = event_id_of(record)
        try:
            is_new = apply_with_retries(db, options.prices, event_id, record.value())
            result = "billed" if is_new else "skipped as a duplicate"
        except (InvalidOrder, UnknownArticle) as error:
            send_dead_letter(producer, options.dead_letters, record, error)
            result = f"dead letter: {error}"
        commit_offset(consumer, record)  # last, so that a crash repeats the record and never skips it
        log.info("%s  %s  %s", position_of(record), event_id, result)


def main() -> None:
    parser = argparse.ArgumentParser(description="Bill each order once.")
    parser.add_argument("--secret", type=Path, required=True, help="directory with the files of a User's Secret")
    parser.add_argument("--group", default="billing", help="id of the consumer group")
    parser.add_argument("--topics", nargs="+", default=["orders", "orders-replay"], help="topics that contain orders")
    parser.add_argument("--dead-letters", default="orders-dlq", help="topic for orders that can't be billed")
    parser.add_argument("--invoices", default="invoices", help="topic for invoices")
    parser.add_argument("--database", default="billing.db", help="SQLite file, which all members must share")
    parser.add_argument("--prices", type=Path, default="prices.json", help="JSON file with each article's price")
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(message)s", stream=sys.stdout)
    # Stopping is safe at any point. Exiting in this way closes the consumer, which then leaves its group immediately.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))

    consumer_config = json.loads((options.secret / "librdkafka.json").read_text(encoding="utf-8"))
    consumer_config |= {
        "group.id": options.group,
        "isolation.level": "read_committed",
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
    }
    producer_config = json.loads((options.secret / "librdkafka-producer.json").read_text(encoding="utf-8"))
    producer = Producer(producer_config | {"enable.idempotence": True, "acks": "all"})
    with closing(sqlite3.connect(options.database, timeout=30)) as db, closing(Consumer(consumer_config)) as consumer:
        db.executescript(TABLES)
        consumer.subscribe(options.topics)
        consume(consumer, producer, db, options)


if __name__ == "__main__":
    main()
