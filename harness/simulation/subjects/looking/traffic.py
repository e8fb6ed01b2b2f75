"""Simulates ordinary activity in a Kafka cluster, between commands or during a command."""

import itertools
import json
from contextlib import suppress

from harness.simulation.kafka import NO_TIMESTAMP, NewRecord, RefusalError
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.replays.workers import ENDED
from harness.simulation.subjects.topics import NAMES, ORDERS

HISTORY = "history"
EVENTS = ("records", "commit", "deletion", "compaction", "broker", "no leader", "new topic", "no right")
_AGES = {"now": 0, "late": 2 * 3600, "very late": 3 * 86_400, "ahead": -3000, "undated": None}


class Traffic(Subject):
    """Values are JSON with a number of their own. Every sixth record is a tombstone."""

    name = "traffic"

    def prepare(self):
        self._numbers = itertools.count()
        self._open, self._copies = [], []
        self.simulation.kafka.create_topic(HISTORY, 2, {"retention.ms": "-1"})

    def begin(self):
        for name in NAMES:
            self._write(name, "now")
        self._write(HISTORY, "very late")

    def _write(self, name, age, transaction=None):
        kafka = self.simulation.kafka
        time = NO_TIMESTAMP if _AGES[age] is None else kafka.now_ms() - _AGES[age] * 1000
        for partition in kafka.topics[name].partitions:
            numbers = list(itertools.islice(self._numbers, 3))
            records = [
                NewRecord(
                    f"key {n % 4}",
                    json.dumps({"n": n}) if n % 6 else None,
                    [("carrier", "HA" if n % 2 else "UA")],
                    time,
                )
                for n in numbers
            ]
            compression = "gzip" if numbers[0] % 4 == 0 else "none"
            with suppress(RefusalError):
                kafka.produce(name, partition.index, *records, transaction=transaction, compression=compression)

    @action(10, always=True, name=NAMES, age=("now",) * 6 + (*_AGES,), end=(None, None, "commit", "abort", "open"))
    def write(self, name, age, end):
        """A batch for each partition. ``end``: that of their transaction, if they have one."""
        kafka = self.simulation.kafka
        transaction = kafka.begin(timeout_ms=900_000) if end else None
        self._write(name, age, transaction)
        if end == "open":
            self._open.append(transaction)
        elif end:
            getattr(kafka, end)(transaction)

    @action(1, when=lambda traffic: not traffic._copies or traffic._copies[-1].phase in ENDED)
    def replay_into_orders(self):
        """Old records, between markers of today."""
        spec = {"source": {"topic": HISTORY}, "target": {"topic": ORDERS}, "ordering": "AcceptReordering"}
        if self._copies:  # the same history again
            spec["accept"] = ["CopiedBefore"]
        if attempt := self.simulation.workers.create(f"history-{len(self._copies)}", spec):
            self._copies.append(attempt)

    @action(4, name=NAMES, event=EVENTS)
    def happen(self, name, event):
        self.cause(name, event)

    def cause(self, name, event):
        """Have an event happen at once, also in the middle of a request."""
        kafka = self.simulation.kafka
        topic = kafka.topics[name]
        first = topic.partitions[0]
        if event == "records":
            self._write(name, "now")
        elif event == "commit":
            for transaction in (one for one in self._open if one.open):
                kafka.commit(transaction)
        elif event == "deletion" and name == ORDERS:
            kafka.delete_records(name, 0, (first.start + first.stable_end + 1) // 2)
        elif event == "compaction":
            self._write(name, "now")
            kafka.clean()
        elif event == "broker":
            self._start_brokers()
            kafka.stop_broker(first.elected)
        elif event == "no leader":
            kafka.offline.add(first.place)
        elif event == "new topic":
            kafka.delete_topic(name)
            kafka.create_topic(name, len(topic.partitions), dict(topic.config), replicas=len(kafka.list_serving()))
            self._write(name, "now")
        elif event == "no right":
            kafka.add_acl(self.simulation.person.principal, "All", "Topic", name, permission="Deny")

    def is_calm(self):
        """Whether nothing keeps a person from reading and writing."""
        kafka = self.simulation.kafka
        is_led = all(one.leader is not None for topic in kafka.topics.values() for one in topic.partitions)
        return is_led and not self._list_denials()

    @action(12, always=True, when=lambda traffic: not traffic.is_calm())
    def mend(self):
        self.heal()

    def heal(self):
        kafka = self.simulation.kafka
        kafka.offline.clear()
        self._start_brokers()
        for acl in self._list_denials():
            kafka.remove_acl(acl)

    def _list_denials(self):
        """Those of prefixes are no fault: they keep a User's ``*`` away from internal names."""
        return [acl for acl in self.simulation.kafka.acls if (acl.permission, acl.pattern) == ("Deny", "Literal")]

    def _start_brokers(self):
        for broker in self.simulation.kafka.brokers.values():
            if broker.fenced:
                self.simulation.kafka.start_broker(broker.id)
