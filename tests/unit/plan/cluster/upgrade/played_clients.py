"""Three brokers with clients whose offsets and failures follow the time. Broker n leads partition n of each topic."""

import math
from dataclasses import dataclass, field

from sluice.plan.cluster.upgrade.client_counters import ClientCounters, ClientFailure, FailureKind
from sluice.plan.cluster.upgrade.client_samples import ClientSample, WatchedOffset
from sluice.plan.cluster.upgrade.load_analysis import LoadCounters
from sluice.plan.kafka_types import TopicPartition

BROKERS = (0, 1, 2)
CLOSED = ClientFailure(FailureKind.CLOSED, "tls")
LOGINS = ClientFailure(FailureKind.LOGIN, "tls")
TOO_LARGE = ClientFailure(FailureKind.ERROR, "Produce", "MESSAGE_TOO_LARGE")
DENIED = ClientFailure(FailureKind.ERROR, "Produce", "TOPIC_AUTHORIZATION_FAILED")


def ends(topic, *partitions):
    return [WatchedOffset(TopicPartition(topic, number)) for number in partitions or BROKERS]


def commits(group, topic, *partitions):
    return [WatchedOffset(TopicPartition(topic, number), group) for number in partitions or BROKERS]


@dataclass
class PlayedClients:
    """A producer writes to `orders`, which the group `billing` reads. Broker 1 coordinates the group."""

    offsets: list = field(default_factory=lambda: [*ends("orders"), *commits("billing", "orders")])
    coordinators: dict = field(default_factory=lambda: {"billing": 1})
    stops: dict = field(default_factory=dict)
    failures: list = field(default_factory=list)
    unread: set = field(default_factory=set)
    busy: dict = field(default_factory=dict)
    error: str = ""

    def stop(self, offsets, since, until=math.inf):
        self.stops |= dict.fromkeys(offsets, (since, until))

    def fail(self, broker, failure, since, until=math.inf, every=1.0):
        self.failures.append((broker, failure, since, until, every))

    def sample(self, at):
        nodes = {broker: self._read(broker, at) for broker in BROKERS if broker not in self.unread}
        if self.error:
            return ClientSample(at=at, nodes=nodes, error=self.error)
        offsets = {offset: self._find_offset(offset, at) for offset in self.offsets}
        leaders = {offset.place: offset.place.partition for offset in self.offsets}
        return ClientSample(at=at, nodes=nodes, offsets=offsets, leaders=leaders, coordinators=self.coordinators)

    def _find_offset(self, offset, at):
        since, until = self.stops.get(offset, (math.inf, math.inf))
        own = int(since if since <= at < until else at)
        return min(own, self._find_offset(WatchedOffset(offset.place), at)) if offset.group else own

    def _read(self, broker, at):
        counts = {}
        for on, failure, since, until, every in self.failures:
            if on == broker and at > since:
                counts[failure] = counts.get(failure, 0) + (min(at, until) - since) // every
        idle = at * (1 - self.busy.get(broker, 0.1))
        return LoadCounters(
            at=at,
            started=0,
            idle=idle,
            collecting=0,
            offline=0,
            clients=ClientCounters(counts, created={"tls": 3, "unused": 0}),
        )
