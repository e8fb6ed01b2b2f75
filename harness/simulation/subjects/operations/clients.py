"""Producers and consumer groups, as offsets that grow and as events that brokers count.

The clock jumps, so the clients make up for the time that has passed whenever anybody is about to look or to act.
"""

import math
from collections import Counter
from dataclasses import dataclass
from itertools import count
from typing import NamedTuple

from harness.simulation.subject import Subject
from harness.simulation.subjects.operations.metrics_page import OVER_LIMIT, Sign

PAYMENTS = "payments"
PRODUCERS, MEMBERS, CONSUMERS = "producers", "members", "consumers"
_OFFSETS = "__consumer_offsets"
_RECORDS_PER_SECOND = 6
_RECORD_AGE_MS = 5000
_CONNECTIONS = 4
"""The producers' connections to each broker, which all come from one address."""
_SUCCESSES = (Sign("NONE", 20, "Produce"), Sign("NONE", 40, "Fetch"))
"""Brokers count responses without an error in the same metric."""


class Refusal(NamedTuple):
    """The way in which brokers with a revision refuse clients, from the moment at which they lead.

    Attributes:
        sign: the events that the broker counts, if any.
        stops: `PRODUCERS`; `MEMBERS`, of the groups that it coordinates; or `CONSUMERS`, which can't fetch from it
            either. None for a client that no offset shows, such as one of a topic's producers, or a new group.
    """

    sign: Sign | None
    stops: str | None = None


@dataclass
class Producer:
    """A producer that ``stalls`` writes nothing while one partition refuses it, as a synchronous one does.

    Attributes:
        shares: the weight of the partitions that each broker is meant to lead, where it isn't 1.
        burst_seconds: if set, it writes all records of such a period at the period's end.
        patience: the seconds for which it bears a refusal. It then exits, so that brokers have nothing to refuse.
    """

    topic: str
    listener: str = "TLS"
    stalls: bool = False
    shares: dict | None = None
    burst_seconds: int | None = None
    patience: float = math.inf
    batch_bytes: int = 1000


@dataclass
class Consumer:
    """The members of a group that reads `PAYMENTS`."""

    group: str
    listener: str = "TLS"
    silent_until: float = 0


class Clients(Subject):
    """``noise`` has pairs of a `Sign` and the brokers that count it with any revision; None stands for all."""

    name = "clients"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self.producers, self.consumers, self.noise = [], [], []
        self._topics, self._unwritten = [], Counter()
        self._played_until = simulation.now
        self._connected = {}  # the start time of the process that has the connections, by broker

    def prepare(self):
        self._cluster.followers_of_time.append(self._play)

    def start(self, *, leaders=None, **producer):
        """Start a producer and groups. Each broker, or each of ``leaders``, leads a partition and has a group."""
        kafka, leaders = self._kafka, leaders or self._cluster.list_brokers()
        self.add_producer(PAYMENTS, leaders, **producer)
        if _OFFSETS in kafka.topics:
            kafka.delete_topic(_OFFSETS)
        # Every broker leads a partition of the offsets, or Sluice would move a coordinator to the one that doesn't.
        placements = self._place(self._cluster.list_brokers())
        kafka.create_topic(_OFFSETS, config={"cleanup.policy": "compact"}, placements=placements)
        for broker in leaders:
            names = (f"billing-{number}" for number in count())
            group = next(name for name in names if kafka.find_coordinator(name) == broker)
            kafka.join(group, PAYMENTS)
            self.consumers.append(Consumer(group))

    def add_producer(self, topic, leaders, config=None, **fields):
        self._cluster.follow_time()
        self._kafka.create_topic(topic, config=config, placements=self._place(leaders))
        self._topics.append(topic)
        self.producers.append(Producer(topic, **fields))

    def add_idle_topics(self, number):
        """Add empty topics whose names come before those of the producers' topics, which get a size."""
        for producer in self.producers:
            self._kafka.topics[producer.topic].partitions[0].extra_bytes = 2**20
        brokers = self._cluster.list_brokers()
        for index in range(number):
            self._kafka.create_topic(f"idle-{index}", placements=self._place([brokers[index % len(brokers)]]))
            self._topics.append(f"idle-{index}")

    def find_consumer(self, coordinator):
        return next(one for one in self.consumers if self._kafka.find_coordinator(one.group) == coordinator)

    def stop(self):
        """Stop all clients, and delete their groups and topics."""
        for consumer in self.consumers:
            self._kafka.leave(consumer.group)
            self._kafka.delete_group(consumer.group)
        for topic in self._topics:
            if topic in self._kafka.topics:
                self._kafka.delete_topic(topic)
        self.producers, self.consumers, self.noise, self._topics = [], [], [], []

    def _place(self, leaders):
        brokers = self._cluster.list_brokers()
        return [[brokers[(brokers.index(leader) + step) % len(brokers)] for step in range(3)] for leader in leaders]

    # The passing of time

    def _play(self):
        since, now = self._played_until, self.simulation.now
        if now - since < 0.5:
            return
        self._played_until = now
        for producer in self.producers:
            self._produce(producer, since, now)
        self.producers = [producer for producer in self.producers if producer.patience > 0]
        for consumer in self.consumers:
            if now > consumer.silent_until:
                self._commit(consumer)
        for broker in self._kafka.list_serving():
            self._cluster.nodes.find_counters(broker.id).count_signs(self._list_signs(broker.id), now - since)

    def _produce(self, producer, since, now):
        if producer.topic not in self._kafka.topics:
            return
        partitions = self._kafka.topics[producer.topic].partitions
        available = [one for one in partitions if len(one.isr) >= one.min_isr]
        writable = [one for one in available if self._serves(one.leader, producer, PRODUCERS)]
        writable = [one for one in writable if self._meet_limits(producer, one) is None]
        if writable != available:
            producer.patience -= now - since
        if producer.stalls and writable != partitions:
            return
        seconds = now - since
        if period := producer.burst_seconds:
            seconds = period * (now // period - since // period)
        for partition in writable:
            share = (producer.shares or {}).get(partition.replicas[0], 1)
            self._unwritten[partition.place], whole = math.modf(
                self._unwritten[partition.place] + seconds * _RECORDS_PER_SECOND * share
            )
            partition.end += int(whole)

    def is_any_limited(self):
        """Whether a limit of any leader refuses a producer."""
        return any(self._meet_limits(producer, one) is not None for producer, one in self._list_targets())

    def _list_targets(self):
        topics = self._kafka.topics
        return [
            (one, target) for one in self.producers if one.topic in topics for target in topics[one.topic].partitions
        ]

    def _meet_limits(self, producer, partition):
        """The signs with which the leader's limits refuse a producer; None if they don't. Open connections remain."""
        broker = partition.leader
        if broker not in self._cluster.nodes.processes:
            return None
        started = self._cluster.nodes.processes[broker].started
        if self._connected.get(broker) != started:
            if int(self._kafka.setting("max.connections", broker)) < _CONNECTIONS:
                return []  # the broker stops accepting, and counts nothing
            if int(self._kafka.setting("max.connections.per.ip", broker)) < _CONNECTIONS:
                return [Sign(OVER_LIMIT, 7)]
            self._connected[broker] = started
        if producer.batch_bytes > partition.find_limit("max.message.bytes"):
            return [Sign("MESSAGE_TOO_LARGE", 10, "Produce")]
        if partition.find_limit("message.timestamp.before.max.ms") < _RECORD_AGE_MS:
            return [Sign("INVALID_TIMESTAMP", 2, "Produce")]
        return None

    def _commit(self, consumer):
        kafka = self._kafka
        if any(one.leader is None for one in kafka.topics[_OFFSETS].partitions):
            return
        if not self._serves(kafka.find_coordinator(consumer.group), consumer, MEMBERS, CONSUMERS):
            return
        group = kafka.groups[consumer.group]
        partitions = kafka.topics[PAYMENTS].partitions if PAYMENTS in kafka.topics else ()
        read = {one.place: max(0, one.end - 1) for one in partitions if self._serves(one.leader, consumer, CONSUMERS)}
        news = {place: offset for place, offset in read.items() if group.offsets.get(place) != offset}
        kafka.commit_offsets(group.id, news, member=next(iter(group.members)))

    def _serves(self, broker, client, *kinds):
        nodes = self._cluster.nodes
        if broker is None or client.listener not in nodes.list_listeners(broker):
            return False
        refusal = nodes.find_behavior(broker).refusal
        return refusal is None or refusal.stops not in kinds

    def _list_signs(self, broker):
        signs = [sign for sign, brokers in self.noise if brokers is None or broker in brokers]
        for producer, partition in self._list_targets():
            if partition.leader == broker:
                signs += self._meet_limits(producer, partition) or ()
        payments = self._kafka.topics.get(PAYMENTS)
        if self.producers and payments and any(one.leader == broker for one in payments.partitions):
            refusal = self._cluster.nodes.find_behavior(broker).refusal
            signs += [*_SUCCESSES, refusal.sign] if refusal and refusal.sign else _SUCCESSES
        return signs
