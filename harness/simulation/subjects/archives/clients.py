"""The archived topics with their producers and groups, and what Kafka does to them."""

import itertools

from harness.simulation.kafka import NewRecord
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.archives.model import KafkaHistory
from harness.simulation.subjects.cluster import CLUSTER_REF
from sluice.api.objects import Key

ORDERS, CUSTOMERS, CLICKS = NAMES = "orders", "customers", "clicks"
CONNECT_OFFSETS = "__connect_offsets"
GROUPS = ("billing", "mail")
LABELS = {"archive": "yes"}
MOST_PARTITIONS = 3
VALUE_PREFIX = b"a customer's value "
KEYS = (b"key a", b"key b", b"key c")
_DAY_MS = 86_400_000
_DECLARED = {ORDERS: {"retention.ms": str(2 * _DAY_MS)}, CUSTOMERS: {"cleanup.policy": "compact"}}


def _is_open(clients, name=ORDERS, **_):
    return name in clients.simulation.kafka.topics and not clients.are_stopped


class ArchivedClients(Subject):
    """``orders`` keeps records for two days, ``customers`` is compacted, and ``clicks`` has no Topic.

    Attributes:
        history: the `KafkaHistory`.
        transaction: the last one, which may be open.
        are_stopped: clients stay away from a cluster until it is restored.
    """

    name = "clients"
    are_stopped = False

    def prepare(self):
        self.history = KafkaHistory()
        self._numbers = itertools.count(1)
        self.transaction = None
        self.adopt(self.simulation.kafka)

    def adopt(self, kafka):
        kafka.compares_epochs = True
        self.history.follow(kafka)

    def begin(self):
        for name, config in _DECLARED.items():
            spec = {"clusterRef": CLUSTER_REF, "partitions": 2, "replicas": 3, "config": config}
            self.simulation.apply(*Key("Topic", "shop", name), spec, labels=LABELS)
        self.simulation.wait(2)
        for name in _DECLARED:
            self.produce(name=name, kind="plain", age="0s", then=0)
        self.consume(group=GROUPS[0], name=ORDERS, back=1, then=0)

    @action(
        16,
        always=True,
        when=_is_open,
        name=NAMES,
        kind=("plain", "plain", "tombstones", "committed", "aborted", "open"),
        age=("0s", "0s", "0s", "1d", "3d"),
    )
    def produce(self, name, kind, age):
        """A batch of two records for each partition. Every record has a header of its own."""
        kafka = self.simulation.kafka
        self._end_transaction()
        transaction = None if kind in ("plain", "tombstones") else kafka.begin(f"shop-{next(self._numbers)}")
        self.write_batches(name, transaction=transaction, are_tombstones=kind == "tombstones", age=age)
        self.transaction = transaction
        if kind == "aborted":
            kafka.abort(transaction)
        elif kind == "committed":
            kafka.commit(transaction)

    def write_batches(self, name, *, transaction=None, are_tombstones=False, age="0s"):
        kafka, timestamp = self.simulation.kafka, int((self.simulation.now - to_seconds(age)) * 1000)
        for partition in kafka.topics[name].partitions:
            records = [
                NewRecord(KEYS[n % 3], None if are_tombstones else VALUE_PREFIX + b"%d" % n, (("n", b"%d" % n),))
                for n in itertools.islice(self._numbers, 2)
            ]
            if partition.leader is not None:
                dated = [record._replace(timestamp=timestamp) for record in records]
                kafka.produce(name, partition.index, *dated, transaction=transaction)

    @action(4, when=_is_open, group=GROUPS, name=NAMES, back=(0, 1, 3, 100))
    def consume(self, group, name, back):
        """Commit ``back`` offsets before the ends."""
        partitions = self.simulation.kafka.topics[name].partitions
        self.simulation.kafka.commit(group, {one.place: max(0, one.stable_end - back) for one in partitions})

    @action(4, always=True, when=lambda clients: not clients.are_stopped and not _is_open(clients, CLICKS))
    def create_clicks(self):
        self.simulation.kafka.create_topic(CLICKS, 1, {"retention.ms": str(5 * _DAY_MS)})
        self.produce(name=CLICKS, kind="plain", age="0s", then=0)

    @action(1, when=lambda clients: not clients.are_stopped and not _is_open(clients, CONNECT_OFFSETS))
    def start_connector(self):
        """Its topic has a name like Kafka's internal ones."""
        self.simulation.kafka.create_topic(CONNECT_OFFSETS, 1, {"retention.ms": str(5 * _DAY_MS)})
        self.write_batches(CONNECT_OFFSETS)

    @action(1.5, when=lambda clients, again: _is_open(clients, CLICKS), again=(False, True))
    def delete_clicks(self, again):
        self._end_transaction()
        self.simulation.kafka.delete_topic(CLICKS)
        if again:
            self.create_clicks(then=0)

    @action(1.5, when=_is_open, name=NAMES)
    def grow(self, name):
        if name in _DECLARED:
            self.simulation.edit(Key("Topic", "shop", name), {"partitions": MOST_PARTITIONS})
        elif len(self.simulation.kafka.topics[name].partitions) < MOST_PARTITIONS:
            self.simulation.kafka.add_partitions(name, MOST_PARTITIONS)

    @action(1.5, when=lambda clients, left: _is_open(clients, CLICKS), left=(0, 1))
    def trim_clicks(self, left):
        for one in self.simulation.kafka.topics[CLICKS].partitions:
            self.simulation.kafka.delete_records(*one.place, max(0, one.stable_end - left))

    @action(1.5, when=_is_open, name=NAMES, batches=(1, 2))
    def elect_unclean(self, name, batches):
        """Partition 0 loses its last batches. A replica that lacks a batch can't have compacted others by it."""
        self._end_transaction()
        partition = self.simulation.kafka.topics[name].partitions[0]
        first = max(partition.start, partition.compacted_to)
        starts = [one.base for one in partition.batches if not one.control and one.base >= first]
        if starts:
            partition.elect_unclean(starts[-batches:][0])
            self.history.note_election(partition)

    def heal(self):
        self._end_transaction()

    def _end_transaction(self):
        if self.transaction is not None and self.transaction.open:
            self.simulation.kafka.commit(self.transaction)
        self.transaction = None
