"""Three topics and their producers, and the comparison of a copy with what Kafka had."""

import asyncio
import base64
import itertools
import math
import random

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject
from harness.simulation.subjects.archives.model import KafkaHistory, list_values_between, read_content
from harness.simulation.subjects.cluster import ExternalCluster

HOUR, DAY = 3600, 86_400
ORDERS, LEDGER, CUSTOMERS = "orders", "ledger", "customers"
GROUP = "billing"
TOMBSTONE_SECONDS = 16 * HOUR
_LIVE_KEYS = 4
_UPDATES = 10
_BURST_UPDATES = 150
_FETCH_SECONDS = 2
_FIRST_KEYS = 14
_LARGE_BYTES = 100_000
_PADDING = b"." * 400
"""Makes the updates of ``customers`` the largest part of the archive, as those of a changelog are."""


def write_ms(seconds):
    return str(seconds * 1000)


class OneBroker(ExternalCluster):
    """Replication is no matter of age, and each broker costs connections. It has no act, since each act is a day."""

    restrict_as_a_service = None

    def prepare(self):
        super().prepare()
        kafka = self.simulation.kafka
        for node in list(kafka.brokers)[1:]:
            del kafka.brokers[node], kafka.voters[node]
        kafka.compares_epochs = True
        kafka.limit_disks(2**30)


class AgedTraffic(Subject):
    """``orders`` keeps records for two days, the ledger keeps them for ever, and ``customers`` is compacted.

    Each record has a number of its own in its only header. A key of ``customers`` stays in its partition.

    Attributes:
        ledger: the name of the ledger's topic.
        keys: the customers who are active.
        decided: when each `WrittenRecord` became readable for a consumer of committed records.
        added: when each partition was created that its topic didn't have from the start.
    """

    name = "traffic"

    def prepare(self):
        kafka = self.simulation.kafka
        chance = random.Random(f"traffic {self.simulation.seed}")  # noqa: S311 - it has to be repeatable
        self._history = KafkaHistory()
        self._history.follow(kafka)
        self._numbers, self._by_number, self._transaction = itertools.count(1), {}, None
        self.decided, self.added, self._elections = {}, {}, []
        self._sizes = []
        self.keys = [self._make_key() for _ in range(_LIVE_KEYS)]
        self.ledger = chance.choice((LEDGER, LEDGER, LEDGER, LEDGER, "__connect-ledger"))
        self.compaction_lag = chance.choice((0, 9 * HOUR, 9 * HOUR))
        compaction = {
            "cleanup.policy": "compact",
            "delete.retention.ms": write_ms(TOMBSTONE_SECONDS),
            "min.compaction.lag.ms": write_ms(self.compaction_lag),
        }
        if chance.random() < 0.2:
            compaction |= {"cleanup.policy": "compact,delete", "retention.ms": write_ms(5 * DAY)}
        kafka.create_topic(ORDERS, 1, {"retention.ms": write_ms(2 * DAY)})
        kafka.create_topic(self.ledger, 1, {"retention.ms": "-1"})
        kafka.create_topic(CUSTOMERS, chance.choice((1, 1, 2)), compaction)
        self.names = ORDERS, self.ledger, CUSTOMERS
        self._quiet_keys = [self._make_key() for _ in range(_FIRST_KEYS)]
        self._write(CUSTOMERS, [(key, b"an address") for key in self._quiet_keys])
        self.produce(chance)

    def produce(self, chance):
        """The records of some hours. Now and then a long quiet customer is deleted, and a group commits."""
        updates = [(chance.choice(self.keys), None if chance.random() < 0.1 else _PADDING) for _ in range(_UPDATES)]
        if len(self._quiet_keys) > 1 and chance.random() < 0.6:
            updates.append((self._quiet_keys.pop(), None))
        self._write(CUSTOMERS, updates)
        self._note_size()
        if chance.random() < 0.8:
            self._write(self.ledger, [(key, b"an entry") for key in (self.keys[0], chance.choice(self.keys))])
        if self._transaction is None and (outcome := chance.choice((None, "commit", "commit", "abort"))):
            self.begin_transaction()
            self.end_transaction(outcome)
        if chance.random() < 0.4:
            partitions = [self.simulation.kafka.find_partition(*place) for place in self.list_places()]
            offsets = {one.place: max(0, one.stable_end - chance.choice((0, 1, 5, 20))) for one in partitions}
            self.simulation.kafka.commit(GROUP, offsets)

    def update_often(self, chance):
        """The active customers get many updates. The writer copies them all, and Kafka compacts them immediately."""
        simulation = self.simulation
        self._write(CUSTOMERS, [(chance.choice(self.keys), _PADDING) for _ in range(_BURST_UPDATES)])
        self._write(CUSTOMERS, [(key, _PADDING) for key in self.keys])  # Kafka doesn't compact the newest batch
        simulation.run(asyncio.sleep(_FETCH_SECONDS))
        simulation.kafka.clean()
        self._note_size()

    def find_largest_size(self, since):
        """The most bytes that ``customers`` has had in Kafka since a time."""
        return max(list_values_between(self._sizes, since, math.inf))

    def write_backlog(self, chance, size):
        """Write about so many bytes to ``orders``, in a few large records."""
        for _ in range(size // _LARGE_BYTES):
            self._write(ORDERS, [(chance.choice(self.keys), base64.b64encode(chance.randbytes(_LARGE_BYTES * 3 // 4)))])

    def begin_transaction(self):
        """Write to ``orders``, in a transaction that may stay open for a quarter of an hour."""
        self._transaction = self.simulation.kafka.begin("shop", timeout_ms=900_000)
        self._write(ORDERS, [(key, b"an order") for key in self.keys[:2]], self._transaction)

    def end_transaction(self, outcome):
        getattr(self.simulation.kafka, outcome)(self._transaction)
        self._transaction = None
        self._note_decided(ORDERS)

    def elect_unclean(self, batches):
        """The ledger's first partition loses its last batches."""
        partition = self.simulation.kafka.topics[self.ledger].partitions[0]
        if partition.batches:
            partition.elect_unclean(partition.batches[-batches:][0].base)
            self._history.note_election(partition)
            self._elections.append((partition.place, self.simulation.now))

    def add_partition(self):
        count = len(self.simulation.kafka.topics[ORDERS].partitions)
        self.simulation.kafka.add_partitions(ORDERS, count + 1)
        self.added[ORDERS, count] = self.simulation.now

    def retire_key(self):
        """The key of a customer who leaves. No producer writes it again."""
        self.keys.append(self._make_key())
        return self.keys.pop(0)

    def choose_topic(self, name):
        """The topic for a hold or an Erasure. These refuse a name with two underscores, so ``orders`` stands in."""
        return ORDERS if name == LEDGER and self.ledger != LEDGER else name

    def list_places(self):
        return [one.place for name in self.names for one in self.simulation.kafka.topics[name].partitions]

    def list_written(self, name, partition, time=None):
        """All records that producers have committed to a partition. An Erasure's tombstones aren't among them.

        Of the logs before and after an unclean election, the one counts that Kafka had at ``time``, or else now.
        """
        time = time or self.simulation.now
        until = min((at for place, at in self._elections if place == (name, partition) and at > time), default=math.inf)
        written = self._history.find(self.simulation.kafka, name).written[partition]
        return [one for one in written if one in self.decided and one.lost > time and one.record.appended < until]

    def list_group_offsets(self, place, first, last):
        """The offsets that the group had in a partition between two times. None stands for no offset."""
        changes = self._history.find(self.simulation.kafka, place[0]).offsets[GROUP, place[1]]
        return list_values_between(changes, first, last)

    def note_archived(self):
        """The writer has taken a restore point, so the archive has the committed records that Kafka has."""
        for one in self.decided:
            if one.removed == math.inf:
                one.archived = min(one.archived, self.simulation.now)

    def identify(self, what, place, contents, hidden=None):
        """The `WrittenRecord` of each copy, given as by `read_content`. It checks their order, and erased keys.

        ``hidden`` has the erased topics and keys, if they aren't those of the live archive.
        """
        simulation, copied = self.simulation, []
        hidden = simulation.erasures.hidden if hidden is None else hidden
        for content in contents:
            key, _, headers, _ = content
            if (place[0], key) in hidden:
                simulation.violate("no reader gets an erased key", f"{what} has {key}")
            if b"sluice-erasure" in dict(headers):
                continue
            at, one = self._by_number.get(dict(headers).get(b"n"), (None, None))
            if at != place or one not in self.decided or read_content(one.record) != content:
                simulation.violate("a copy has only committed records", f"{what} has {content} in {place}")
            elif copied and one.record.offset <= copied[-1].record.offset:
                simulation.violate("a copy has each record once and in order", f"{what} has {one} after {copied[-1]}")
            else:
                copied.append(one)
        return copied

    def find_lack(self, due, copied, excused=()):
        """The first of the records that are ``due`` which a copy lacks. ``excused`` are ranges of offsets."""
        copied = set(copied)
        return next((one for one in due if one not in copied and not self._is_excused(one, excused)), None)

    def find_wrong_key(self, written, copied, excused=()):
        """A key whose state in a copy of a compacted partition isn't that after ``written``, in words; or None."""
        wanted, got = ({one.record.key: one for one in of} for of in (written, copied))
        for key, last in wanted.items():
            found = got.get(key)
            is_deleted = last.record.value is None and (found is None or found.record.value is None)
            if found is not last and not is_deleted and not self._is_excused(last, excused):
                return f"ends {key} with {found}, but Kafka with {last}"
        return None

    def _is_excused(self, one, excused):
        is_within = any(first <= one.record.offset < end for first, end in excused)
        name, _ = self._by_number[one.record.headers[0][1]][0]
        return is_within or (name, one.record.key) in self.simulation.erasures.requested

    def _note_size(self):
        partitions = self.simulation.kafka.topics[CUSTOMERS].partitions
        self._sizes.append((self.simulation.now, sum(partition.size for partition in partitions)))

    def _make_key(self):
        return b"customer-%d" % next(self._numbers)

    def _write(self, name, pairs, transaction=None):
        kafka = self.simulation.kafka
        partitions = kafka.topics[name].partitions
        for partition in partitions:
            records = [
                NewRecord(key, value, (("n", b"n%d" % next(self._numbers)),))
                for key, value in pairs
                if key[-1] % len(partitions) == partition.index
            ]
            if records:
                kafka.produce(*partition.place, *records, transaction=transaction)
                for one in self._history.find(kafka, name).written[partition.index][-len(records) :]:
                    self._by_number[one.record.headers[0][1]] = partition.place, one
        self._note_decided(name)

    def _note_decided(self, name):
        for one in self._history.find(self.simulation.kafka, name).list_all():
            if one.record.headers[0][0] == "n":
                self.decided.setdefault(one, self.simulation.now)
