"""Producers, consumers and their dead letters. Consumers work in batches, so that time passes cheaply."""

import itertools
import json
import struct

from harness.simulation.kafka import NewRecord, RefusalError
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.archives.model import KafkaHistory
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.shared.topics import CUSTOMERS, LETTERS, NAMES, NAMESPACE, ORDERS, draw_richness
from sluice.api.objects import Key

SOURCES = (ORDERS, CUSTOMERS)
RECORD_KEYS = (b"key a", b"key b", b"key c", b"key d")
GROUPS = ("billing", "mail")
SHARE_GROUP = "thumbnails"
USER = Key("User", NAMESPACE, "storefront")
_PRODUCER = "User:producer"


def _write_spring_letter(topic, partition, record):
    origin = {
        "topic": topic.encode(),
        "partition": struct.pack(">i", partition),
        "offset": struct.pack(">q", record.offset),
        "timestamp": struct.pack(">q", record.timestamp),
    }
    headers = (*record.headers, *((f"kafka_dlt-original-{name}", value) for name, value in origin.items()))
    return NewRecord(record.key, record.value, headers)


def _write_pointer(topic, partition, record):
    origin = {"topic": topic, "partition": partition, "offset": record.offset, "group": SHARE_GROUP}
    return NewRecord(None, None, tuple((f"__dlq.errors.{name}", str(value).encode()) for name, value in origin.items()))


class SharedClients(Subject):
    """Each record that a producer writes has a value of its own.

    Attributes:
        history: the `KafkaHistory`.
        letter_format: of this history's dead letters.
        written: the `WrittenRecord` objects that these clients wrote.
        originals: by dead letter, the name of the topic in which a record failed, and that record.
    """

    name = "clients"

    def prepare(self):
        simulation = self.simulation
        self.history = KafkaHistory()
        self.history.follow(simulation.kafka)
        self.letter_format = "ShareGroup" if simulation.seed % 3 == 2 else "Spring"
        self.written, self.originals = set(), {}
        self._numbers = itertools.count(1)
        for name in NAMES:
            simulation.kafka.add_acl(_PRODUCER, "Write", "Topic", name)

    def begin(self):
        for name in SOURCES:
            self._write_records(name, "0s", is_valid=True)
            self._write_letter(name, 0)
        if draw_richness(self.simulation.seed):
            self.apply_user(then=0)

    def find_history(self, name):
        """The history of the last topic of this name."""
        return self.history.find(self.simulation.kafka, name)

    def _has_topic(self, name, **_):
        return name in self.simulation.kafka.topics

    @action(0.3)
    def apply_user(self):
        acls = [{"resource": "Topic", "name": name, "operations": ["Write"]} for name in NAMES]
        self.simulation.apply(*USER, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})

    @action(6, always=True, when=_has_topic, name=SOURCES, age=("0s", "0s", "0s", "4d"), valid=(True, True, False))
    def produce(self, name, age="0s", valid=True):
        """A record of each key. An invalid one lacks a field that the schema requires."""
        self._write_records(name, age, is_valid=valid)

    @action(2, when=_has_topic, name=SOURCES, partition=(0, 1))
    def fail(self, name, partition):
        """A consumer can't process the last record of a partition."""
        self._write_letter(name, partition)

    @action(4, always=True, group=GROUPS, left=(0, 0, 1, 3))
    def consume(self, group, left=0):
        """Read on, until only ``left`` offsets are left in each partition."""
        kafka = self.simulation.kafka
        known = kafka.groups.get(group)
        offsets, member = (known.offsets, next(iter(known.members), None)) if known else ({}, None)
        logs = [log for name in SOURCES if name in kafka.topics for log in kafka.topics[name].partitions]
        if ends := {log.place: max(log.start, log.stable_end - left, offsets.get(log.place, 0)) for log in logs}:
            kafka.commit(group, ends, member=member)

    def list_joined(self):
        groups = self.simulation.kafka.groups
        return [name for name in GROUPS if name in groups and groups[name].members]

    @action(0.7, group=GROUPS, when=lambda clients, group: group not in clients.list_joined())
    def join(self, group):
        self.simulation.kafka.join(group, SOURCES)

    @action(3, always=True, when=list_joined)
    def leave(self):
        self.heal()

    def heal(self):
        for group in self.list_joined():
            self.simulation.kafka.leave(group)

    def _write_records(self, name, age, *, is_valid):
        timestamp = int((self.simulation.now - to_seconds(age)) * 1000)
        for index, key in enumerate(RECORD_KEYS):
            number = next(self._numbers)
            value = {"id": number} | ({"amount": number} if is_valid or index else {})
            self._write(name, index % 2, NewRecord(key, json.dumps(value).encode(), (), timestamp))

    def _write_letter(self, name, partition):
        candidates = [one for one in self.find_history(name).list_committed(partition) if one.cause is None]
        if candidates and (record := candidates[-1].record).value:
            write = _write_spring_letter if self.letter_format == "Spring" else _write_pointer
            if letter := self._write(LETTERS, partition, write(name, partition, record)):
                self.originals[letter] = name, candidates[-1]

    def _write(self, name, partition, record):
        """The `WrittenRecord`, or None if Kafka refuses it."""
        kafka = self.simulation.kafka
        if name not in kafka.topics or not kafka.allows(_PRODUCER, "Write", "Topic", name):
            return None
        try:
            kafka.produce(name, partition, record)
        except RefusalError:  # too old for a minimum retention, or without a key for compaction
            return None
        self.written.add(written := self.find_history(name).written[partition][-1])
        return written
