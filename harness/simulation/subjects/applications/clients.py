"""Producers, a source connector and plain consumer groups. Each is a generator that yields after each request."""

import itertools
import json

from harness.simulation.kafka import Commit
from harness.simulation.subjects.applications.sites import (
    BILLING,
    CLICKS,
    CONNECT_OFFSETS,
    CUSTOMERS,
    LOGS,
    MAILER,
    PARALLEL,
    PAYMENTS,
    ROWS,
)

_CONNECTOR = '["orders",{"server":"shop"}]'
_PRODUCED = (CLICKS, CLICKS, CLICKS, CLICKS, CUSTOMERS, CUSTOMERS, PAYMENTS, LOGS)
_MAILER_LAG = 6


def read_number(record):
    return int(dict(record.headers)["number"])


def find_offset(kafka, group, place):
    return kafka.groups[group].offsets.get(place) if group in kafka.groups else None


def name_row(row):
    return f"row-{row}"


def read_stored_row(kafka):
    """The last row that the source connector counts as sent."""
    stored = kafka.find_partition(CONNECT_OFFSETS, 0).records()
    return json.loads(stored[-1].value)["row"] if stored else 0


def store_row(workload, row):
    workload.write(CONNECT_OFFSETS, 0, _CONNECTOR, value=json.dumps({"row": row}))


def produce(workload, kafka):
    chance = workload.chance
    while True:
        log = chance.choice(kafka.topics[chance.choice(_PRODUCED)].partitions)
        key = f"customer-{chance.randrange(3)}" if log.topic.name == CUSTOMERS else None
        workload.write(*log.place, key)
        yield


def send_rows(workload, kafka):
    """A source connector stores its progress in a topic, after Kafka has acknowledged the rows."""
    for row in itertools.count(read_stored_row(kafka) + 1):
        workload.write(ROWS, row % 2, name_row(row))
        if workload.chance.random() < 0.3:
            yield
        store_row(workload, row)
        yield


def read_in_parallel(workload, kafka):
    """This client keeps offsets in its metadata. It also reads past open transactions, as consumers do by default."""
    while True:
        workload.require("Read")
        logs = (*kafka.topics[CLICKS].partitions, *kafka.topics[ROWS].partitions)
        offsets = {log.place: Commit(log.end, json.dumps({"done": [log.end + 1]})) for log in logs}
        kafka.commit(PARALLEL, offsets)
        yield


def send_mails(workload, kafka):
    """This group acts on each update of a compacted topic, and is always behind."""
    log = kafka.find_partition(CUSTOMERS, 0)
    while True:
        workload.require("Read")
        before = find_offset(kafka, MAILER, log.place) or 0
        kafka.commit(MAILER, {log.place: max(before, log.stable_end - _MAILER_LAG)})
        yield


def bill(workload, kafka):
    """The group of a ConsumerGroup object. Its member never gets around to committing in an added partition."""
    member = kafka.join(BILLING, [PAYMENTS], "member")
    log = kafka.find_partition(PAYMENTS, 0)
    while True:
        workload.require("Read")
        kafka.commit(BILLING, {log.place: log.stable_end}, member=member)
        yield
