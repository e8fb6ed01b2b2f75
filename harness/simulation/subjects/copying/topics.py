"""Creates small source topics with every special case of a log, and targets that contain some of their records."""

import itertools
import json
from collections import defaultdict

from harness.replay_checks.copy_rules import COUNT, JOB, PLACE
from harness.simulation.kafka import NO_TIMESTAMP, NewRecord
from harness.simulation.subjects.copying.model import SOURCE_CLUSTER, SourceLog, TargetTopic

SOURCES = {"orders": 3, "refunds": 2, "invoices": 2}
"""The number of partitions, by topic."""
COMPACTED_SOURCE, FRAMED_SOURCE, LONG_SOURCE = "refunds", "invoices", "readings"
MISDATED_SOURCE = "prices"
TARGETS = {"copy": 3, "wide": 5, "narrow": 2, "latest": 3, "live": 3, "stamped": 3}
"""``latest`` is compacted, ``live`` has a writer, and ``stamped`` gives each record the broker's time."""
MINUTE_MS, HOUR_MS = 60_000, 3_600_000
_KEYS = (b"a", b"b", b"customer-7", b"customer-17", b"customer-8", "grün".encode(), b"", None)
_TENANTS = (b"acme", b"acme", b"acme-2", b"other", b"", None)
_ANY_TIME = {"retention.ms": "-1", "message.timestamp.after.max.ms": str(2**63 - 1)}
_TARGET_SETTINGS = {
    "latest": {"cleanup.policy": "compact", "min.compaction.lag.ms": str(10**13)},
    "stamped": {"message.timestamp.type": "LogAppendTime"},
}
_SPAN_MINUTES, _BATCHES = 180, 6
_LARGE_VALUE = bytes(600_000)
"""Two of them are more than the look-ahead of a plan."""


class CopiedTopics:
    """``kafkas`` has the source's Kafka, and perhaps another one. Each of them has all `TARGETS`."""

    def __init__(self, kafkas, chance):
        self._kafka, self._kafkas, self._chance = kafkas[0], kafkas, chance
        self._numbers = itertools.count(1)
        self._deleted = defaultdict(list)
        self._newest_ms = self._kafka.now_ms() // MINUTE_MS * MINUTE_MS
        for name, count in SOURCES.items():
            self._kafka.create_topic(name, count, _ANY_TIME)
            for partition in range(count):
                self._fill_source(name, partition)
        # Once only: later records mustn't remove any from a range that is being copied.
        self._kafka.set_config(COMPACTED_SOURCE, {"cleanup.policy": "compact", "delete.retention.ms": str(10**13)})
        self._kafka.clean()
        self._kafka.set_config(COMPACTED_SOURCE, {"cleanup.policy": "delete"})
        originals = [
            (name, log.index, one) for name in SOURCES for log in self.list_logs(name) for one in log.records()
        ]
        for kafka, name in itertools.product(kafkas, TARGETS):
            kafka.create_topic(name, TARGETS[name], _ANY_TIME)
            for partition in range(min(TARGETS[name], max(SOURCES.values()))):
                self._fill_target(kafka, name, partition, [one for one in originals if one[1] == partition])
            kafka.set_config(name, _TARGET_SETTINGS.get(name, {}))

    def list_logs(self, source):
        return self._kafka.topics[source].partitions

    def read_sources(self):
        names = [name for name in (*SOURCES, LONG_SOURCE, MISDATED_SOURCE) if name in self._kafka.topics]
        return {name: [self._read_source(log) for log in self.list_logs(name)] for name in names}

    def read_targets(self):
        return {
            (kafka is not self._kafka, name): TargetTopic(
                [log.records() for log in kafka.topics[name].partitions],
                is_compacted=name == "latest",
                has_writer=name == "live",
                has_append_time=name == "stamped",
            )
            for kafka, name in itertools.product(self._kafkas, TARGETS)
        }

    def write_late_records(self, source, partition, transaction=None):
        """Append two records whose timestamps lie among those of the log."""
        records = [self._draw_record(source, self._chance.random()) for _ in range(2)]
        self._kafka.produce(source, partition, *records, transaction=transaction)

    def write_as_application(self, kafka):
        """Write to the target ``live`` in transactions, of which the aborted one must supersede nothing."""
        for key, end in ((b"a", kafka.commit), (b"b", kafka.abort)):
            transaction = kafka.begin("shop-application")
            kafka.produce("live", 0, NewRecord(key, b"{}"), transaction=transaction)
            end(transaction)

    def delete_records(self, source, partition, before):
        log = self.list_logs(source)[partition]
        self._deleted[log.place] += [record for record in log.records() if record.offset < before]
        self._kafka.delete_records(source, partition, before)

    def create_long_source(self, stragglers):
        """Create a log that goes on for long after a time, which is returned.

        Three stretches follow that time, by 10 minutes, 2 hours and 7 hours. Each is longer than the look-ahead. A
        record from before that time lies in each of the stretches whose number is in ``stragglers``.
        """
        kafka, end_ms = self._kafka, self._newest_ms - 24 * HOUR_MS
        kafka.create_topic(LONG_SOURCE, 1, _ANY_TIME)
        kafka.produce(LONG_SOURCE, 0, *(NewRecord(b"a", b"%d" % n, (), end_ms - n * MINUTE_MS) for n in (3, 2, 1)))
        for stretch, delay_ms in enumerate((10 * MINUTE_MS, 2 * HOUR_MS, 7 * HOUR_MS)):
            records = [NewRecord(b"a", value, (), end_ms + delay_ms) for value in (*[_LARGE_VALUE] * 2, *[b"0"] * 30)]
            if stretch in stragglers:
                records.insert(self._chance.randrange(3, 30), NewRecord(b"b", b"late %d" % stretch, (), end_ms - 1))
            for record in records:
                kafka.produce(LONG_SOURCE, 0, record)
        return end_ms

    def create_misdated_source(self, older_batches):
        """Create a log in which compaction has emptied the batch with the latest timestamp, and return the time.

        The batch follows ``older_batches`` from ten minutes ago, and is followed by one from a minute ago.
        """
        kafka, now_ms = self._kafka, self._kafka.now_ms()
        [log] = kafka.create_topic(MISDATED_SOURCE, 1, _ANY_TIME).partitions
        for number in range(older_batches):
            kafka.produce(MISDATED_SOURCE, 0, NewRecord(b"old-%d" % number, b"{}", (), now_ms - 10 * MINUTE_MS))
        kafka.produce(MISDATED_SOURCE, 0, NewRecord(None, b"{}", (), now_ms + HOUR_MS))  # compaction needs a key
        kafka.produce(MISDATED_SOURCE, 0, NewRecord(b"new", b"{}", (), now_ms - MINUTE_MS))
        kafka.set_config(MISDATED_SOURCE, {"cleanup.policy": "compact"})
        kafka.clean()
        assert log.find_newest() is None
        return now_ms

    def _read_source(self, log):
        written = log.records(committed=False)
        return SourceLog(
            records=log.records() + [record for record in written if record.offset >= log.stable_end],
            start=log.start,
            first_ms=written[0].timestamp if written else None,
            deleted=list(self._deleted[log.place]),
            written=written,
        )

    def _fill_source(self, source, partition):
        chance, kafka = self._chance, self._kafka
        for batch in range(_BATCHES):
            size = chance.randint(1, 4)
            records = [self._draw_record(source, (batch + index / size) / _BATCHES) for index in range(size)]
            end = chance.choice((None, None, None, kafka.commit, kafka.commit, kafka.abort))
            transaction = end and kafka.begin("shop-checkout")
            codec = chance.choice(("none", "none", "lz4"))
            kafka.produce(source, partition, *records, transaction=transaction, compression=codec)
            if end:
                end(transaction)

    def _draw_record(self, source, progress):
        """A record of about the time at which this part of the source's span had passed."""
        chance, number = self._chance, next(self._numbers)
        in_order = self._newest_ms - round((1 - progress) * _SPAN_MINUTES) * MINUTE_MS
        anywhere = self._newest_ms - chance.randrange(_SPAN_MINUTES) * MINUTE_MS
        next_year = in_order + 365 * 24 * HOUR_MS
        [timestamp] = chance.choices((in_order, anywhere, NO_TIMESTAMP, next_year), (40, 8, 1, 1))
        order = chance.choice((number, number, f"o-{number}", 7, "7"))
        fields = {"n": number, "order": {"id": order}, "order-id": order, **({"odd": True} if number % 3 else {})}
        [value] = chance.choices((json.dumps(fields).encode(), None, b"{}", b"no JSON"), (20, 2, 1, 1))
        if value and source == FRAMED_SOURCE:
            value = b"\0\0\0\0\1" + value
        headers = [("tenant", chance.choice(_TENANTS)) for _ in range(chance.choice((0, 1, 1, 1, 1, 2)))]
        event_id = chance.choice((*[b"e%d" % number] * 6, b"e0", None))
        if number % 7 > 0:
            headers.append(("event-id", event_id))
        if number % 4 == 0:
            headers.append(("internal", b""))
        if chance.random() < 0.15:
            headers[:0] = [(JOB, b"shop/before"), (COUNT, b"2"), (PLACE, b"elsewhere/0/1")][chance.randrange(2) :]
        key = b"customer-%d" % chance.randrange(7, 30) if source == COMPACTED_SOURCE else chance.choice(_KEYS)
        if timestamp == NO_TIMESTAMP:  # whether its copy supersedes others depends on where a worker begins to read
            key = b"undated-%d" % number
        return NewRecord(key, value, tuple(headers), timestamp)

    def _fill_target(self, kafka, name, partition, originals):
        """Write some of the sources' records, of the same time or just later, marked as copies from either Kafka."""
        chance = self._chance
        if chance.random() < 0.5:
            # Kafka finds no record by time if the first segment that had such a record has lost it.
            kafka.produce(name, partition, NewRecord(b"a"), NewRecord(b"z", timestamp=1))
            kafka.delete_records(name, partition, 1)
        for source, _, record in chance.sample(originals, min(6, len(originals))):
            prefix = f"{SOURCE_CLUSTER}/" if (kafka is not self._kafka) != (chance.random() < 0.2) else ""
            headers = (*record.headers, (PLACE, f"{prefix}{source}/{partition}/{record.offset}".encode()))
            timestamp = max(0, record.timestamp + chance.choice((0, 0, 0, 1)))
            kafka.produce(name, partition, NewRecord(record.key, record.value, headers, timestamp))
        if chance.random() < 0.3:
            # Workers read a record without a timestamp only if it follows one that is late enough for their range.
            ahead = NewRecord(b"z", timestamp=self._newest_ms + 24 * HOUR_MS)
            kafka.produce(name, partition, ahead, NewRecord(b"customer-8", timestamp=NO_TIMESTAMP))
