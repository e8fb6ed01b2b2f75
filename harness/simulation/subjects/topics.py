"""Topics and their producers."""

from harness.simulation.kafka import NO_TIMESTAMP, NewRecord, RefusalError
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from sluice.api.objects import Key

ORDERS, CUSTOMERS = "orders", "customers"
NAMES = (ORDERS, CUSTOMERS)
PRODUCER = "User:producer"
_AGES = {"now": 0, "late": 3 * 86_400, "very late": 30 * 86_400, "ahead": -3000}


def to_topic_key(name):
    return Key("Topic", "shop", name)


class Topics(Subject):
    """``orders`` keeps records for a week, and ``customers`` is compacted. Each record has a value of its own."""

    name = "topics"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._count = 0

    def prepare(self):
        for name in NAMES:
            self.simulation.kafka.add_acl(PRODUCER, "Write", "Topic", name)

    def begin(self):
        for name, config in ((ORDERS, {"retention.ms": "604800000"}), (CUSTOMERS, {"cleanup.policy": "compact"})):
            spec = {"clusterRef": CLUSTER_REF, "partitions": 2, "replicas": 3, "config": config}
            self.simulation.apply(*to_topic_key(name), spec)
        self.simulation.wait(2)
        self.simulation.expect_ready(*map(to_topic_key, NAMES))

    def write(self, name, partition, key, age="now", transaction=None):
        """Write a record as a producer without special permissions does; returns it, or None if Kafka refuses."""
        kafka = self.simulation.kafka
        if name not in kafka.topics or not kafka.allows(PRODUCER, "Write", "Topic", name):
            return None
        self._count += 1
        timestamp = NO_TIMESTAMP if age == "undated" else int((self.simulation.now - _AGES[age]) * 1000)
        record = NewRecord(key, f"value {self._count}".encode(), (), timestamp)
        try:
            return kafka.produce(name, partition % len(kafka.topics[name].partitions), record, transaction=transaction)[
                0
            ]
        except RefusalError:
            return None

    @action(6, always=True, name=NAMES, age=("now",) * 6 + (*_AGES, "undated"), keys=(True,) * 7 + (False,))
    def produce(self, name, age, keys):
        """Four records, two for each key."""
        for number in (0, 1, 0, 1):
            self.write(name, number, f"key {number}".encode() if keys else None, age)

    @action(0.5, name=NAMES, partitions=(3, 4))
    def grow(self, name, partitions):
        self.simulation.edit(to_topic_key(name), {"partitions": partitions})
