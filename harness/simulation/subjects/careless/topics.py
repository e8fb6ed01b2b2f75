"""The source and the target of one situation, and the book of all records that their producers have written."""

from typing import NamedTuple

from harness.simulation.kafka import NO_TIMESTAMP, NewRecord, Record
from harness.simulation.subjects.careless.values import choose_values
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import HASHES
from harness.simulation.subjects.contracts.registries import OTHER_CLUSTER
from sluice.api.objects import Key

DAY = 86_400
SLOTS, START_SLOT, END_SLOT = 12, 3, 9
"""Records are written at twelve evenly spaced times. A chosen start and a chosen end are just before these two."""
_RECORDS_IN_SLOT = 5
_AGES = {
    "hours": (DAY / 2, 3600),
    "days": (6.2 * DAY, 0.7 * DAY),
    "minutes short of a week": (7 * DAY - 100, 7 * DAY - 210),
    "ten days": (10.3 * DAY, 0.4 * DAY),
    "months": (60 * DAY, 38 * DAY),
}
"""The seconds since the first and the last slot."""
_CONFIGS = {
    "7d": {},
    **{time: {"retention.ms": time} for time in ("1d", "30d", "forever")},
    "compacted": {"cleanup.policy": "compact"},
    "stamped": {"message.timestamp.type": "LogAppendTime"},
}
_PAUSES = {"active": 5, "paused for minutes": 600, "paused for days": 2 * DAY}
_GROWTH_SLOTS = {None: 0, "before the start": 2, "in the middle": 6, "after the last record": SLOTS}
_UNDATED_SLOTS = {None: None, "first": 0, "in the middle": 5}
_DELETED_SLOTS = {"before the start": 2, "beyond the start": 5}
_COUNTRIES = ("SE", "NO", "DK")
_LARGE_NOTE = "x" * 600_000
_NUMBER = "number"
"""The header by which the book recognizes a record, even if its value is missing or was converted."""


class Original(NamedTuple):
    """A record as its producer wrote it. ``time`` is that of its event, even if the record has no timestamp."""

    number: int
    topic: str
    partition: int
    record: Record
    time: float
    order: dict | None
    is_committed: bool


class Entry(NamedTuple):
    """A committed record that a topic has or had. ``removal`` is the `Change` that has removed it, or None."""

    partition: int
    record: Record
    original: Original
    removal: object


class TopicPair:
    """Creates both topics, except for what the situation leaves to the commit with the ReplayJob."""

    def __init__(self, simulation, name, situation, chance):
        self._simulation, self._situation, self._chance = simulation, situation, chance
        self.source, self.target = name, f"{name}-copy"
        self.is_elsewhere = situation.schema in ("other registry", "undeclared ids", "other cluster")
        self.target_kafka = simulation.registries.other_kafka if self.is_elsewhere else simulation.kafka
        self.values = choose_values(situation.schema, simulation.registries, self.source, self.target)
        self.book = []
        self._transaction = None
        self._is_table = "compacted" in (situation.source, situation.target)
        self._keys = situation.keys or (40 if self._is_table else 0)
        count = situation.partitions
        counts = {"as many": count, "twice as many": 2 * count, "one more": count + 1, "one": 1}
        self.target_count = counts[situation.target_partitions]
        self.target_partitioner = situation.partitioner
        if situation.other_partitioner:
            self.target_partitioner = "CRC32" if situation.partitioner == "Murmur2" else "Murmur2"
        self._apply_topics()
        self._filled = simulation.now
        self._fill_source()
        self._fill_target()

    def find_time(self, slot):
        oldest, newest = _AGES[self._situation.age]
        return self._filled - oldest + (oldest - newest) * slot / (SLOTS - 1)

    def apply_target(self, config=None, **fields):
        situation = self._situation
        fields = {"partitions": self.target_count, **self.values.target_fields, **fields}
        if self.is_elsewhere:
            fields["clusterRef"] = OTHER_CLUSTER
        if situation.approval:
            fields["replayPolicy"] = {"approvals": 1}
        if "target" in situation.declared:
            fields["partitioner"] = self.target_partitioner
        final = "forever" if situation.commit == "raises the retention" else situation.target
        return self._apply(self.target, config or final, fields)

    def grow_target(self):
        self.target_count += 1
        self._await(self.apply_target(allowPartitions=self.target_count))

    def write_to_target(self, time):
        """Have the target's own producer write each of its keys."""
        first = 100 if self._situation.other_keys else 0
        for customer in range(first, first + (self._keys or 10)):
            key = b"customer-%d" % customer if self._keys else None
            partition = self.place_key(key) if key else customer % self.target_count
            self._write(self.target, partition, customer, time)

    def place_key(self, key):
        """The partition in which the target's producers put a key."""
        return HASHES[self.target_partitioner](key) % self.target_count

    def end_transaction(self):
        if self._transaction:
            kafka = self._simulation.kafka
            (kafka.commit if self._situation.transaction == "commits later" else kafka.abort)(self._transaction)
            self._transaction = None

    def list_target_ends(self):
        topic = self.target_kafka.topics.get(self.target)
        return {log.index: log.end for log in topic.partitions if log.end} if topic else {}

    def list_entries(self, topic):
        """All committed records that the topic has ever had, by partition and offset."""
        kafka = self._find_kafka(topic)
        found = [(log.index, record, None) for log in kafka.topics[topic].partitions for record in log.records()]
        for change in kafka.journal:
            if change.kind == "remove" and change.subject[0] == topic:
                found += [(change.subject[1], record, change) for record in change.records]
        found.sort(key=lambda one: (one[0], one[1].offset))
        return [
            Entry(partition, record, self.book[int(dict(record.headers)[_NUMBER])], removal)
            for partition, record, removal in found
        ]

    def _find_kafka(self, topic):
        return self._simulation.kafka if topic == self.source else self.target_kafka

    def _apply(self, name, config, fields):
        key, settings = Key("Topic", "shop", name), {"config": _CONFIGS[config]} if _CONFIGS[config] else {}
        if not self._simulation.apply(*key, {"clusterRef": CLUSTER_REF, **settings, **fields}):
            self._simulation.violate("a valid Topic is accepted", self._simulation.notices[-1].text)
        return key

    def _await(self, *keys):
        for _ in range(20):
            self._simulation.wait(0.5)
            if all(map(self._simulation.is_ready, keys)):
                return
        self._simulation.expect_ready(*keys)

    def _apply_topics(self):
        situation = self._situation
        if self.is_elsewhere:
            self._simulation.registries.add_other_cluster()
        fields = {"partitions": situation.partitions, **self.values.source_fields}
        if "source" in situation.declared:
            fields["partitioner"] = situation.partitioner
        keys = [self._apply(self.source, situation.source, fields)]
        if situation.commit != "creates the target":
            keys.append(self.apply_target("7d" if situation.commit else None))
        self._await(*keys)

    def _fill_source(self):
        situation, kafka = self._situation, self._simulation.kafka
        for slot in range(SLOTS):
            if slot == SLOTS // 2 and situation.transaction:
                self._transaction = kafka.begin(self.source, timeout_ms=600_000)
                for _ in range(3):
                    self._write_to_source(slot, is_in_transaction=True)
                if situation.transaction == "aborted":
                    self.end_transaction()
            for index in range(_RECORDS_IN_SLOT):
                is_tombstone = self._is_table and slot > 0 and self._chance.random() < 0.2
                is_dated = (slot, index) != (_UNDATED_SLOTS[situation.undated], 1)
                self._write_to_source(slot, is_tombstone=is_tombstone, is_dated=is_dated)
        self._write_late_records()
        logs = kafka.topics[self.source].partitions
        if situation.source == "compacted":
            for log in logs:
                log.roll()
        elif situation.deleted:
            cut = self.find_time(_DELETED_SLOTS[situation.deleted] - 0.5)
            for log in logs:
                kept = [one.record.offset for one in self.book if one.partition == log.index and one.time > cut]
                kafka.delete_records(self.source, log.index, min(kept, default=log.end))
        kafka.clean()

    def _write_late_records(self):
        """Append a record that belongs into the middle. Behind large records, only a reader of all data finds it."""
        padding = (_LARGE_NOTE, _LARGE_NOTE, *[None] * 12) if self._situation.late == "behind large records" else ()
        if self._situation.late:
            for note in padding:
                self._write_to_source(SLOTS - 1, customer=1, note=note)
            self._write_to_source(SLOTS - 1, customer=1, delay=SLOTS // 2)
            for note in padding:
                self._write_to_source(SLOTS - 1, customer=1, note=note)

    def _write_to_source(self, slot, customer=None, delay=0, **options):
        situation = self._situation
        customer = self._chance.randrange(self._keys or 40) if customer is None else customer
        count = situation.partitions
        if slot < _GROWTH_SLOTS[situation.grown]:
            count = max(1, count * 2 // 3)
        code = HASHES[situation.partitioner](b"customer-%d" % customer) if self._keys else customer
        self._write(self.source, code % count, customer, self.find_time(slot - delay), **options)

    def _fill_target(self):
        situation, kafka = self._situation, self.target_kafka
        if situation.producer and situation.commit != "creates the target":
            is_retired = situation.producer == "retired"
            config = kafka.topics[self.target].config
            # The records were written earlier, so they can't get the broker's present time.
            kafka.set_config(self.target, {"message.timestamp.type": None})
            self.write_to_target(self.find_time(-1) if is_retired else self._filled - _PAUSES[situation.producer])
            kafka.set_config(self.target, config)
            kafka.clean()
        has_records = self.list_target_ends() and any(not one.removal for one in self.list_entries(self.target))
        if not has_records and "target" not in situation.declared:
            # A topic without records or a declaration gets the source's producers.
            self.target_partitioner = situation.partitioner

    def _write(
        self, topic, partition, customer, time, *, note=None, is_tombstone=False, is_dated=True, is_in_transaction=False
    ):
        number, country = len(self.book), _COUNTRIES[customer % len(_COUNTRIES)]
        order = None if is_tombstone else {"id": number, "amount": 1000 + number, "country": country, "note": note}
        headers = ((_NUMBER, str(number)), *([("country", country)] if order else ()))
        key = b"customer-%d" % customer if self._keys else None
        new = NewRecord(key, order and self.values.write(order), headers, time * 1000 if is_dated else NO_TIMESTAMP)
        transaction = self._transaction if is_in_transaction else None
        [record] = self._find_kafka(topic).produce(topic, partition, new, transaction=transaction)
        is_committed = not is_in_transaction or self._situation.transaction == "commits later"
        self.book.append(Original(number, topic, partition, record, time, order, is_committed))
