"""Runs the clients, regularly and between the requests of the archive writer, and notes what they have committed."""

import itertools
import math
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import partial

from harness.simulation.kafka import NewRecord, RefusalError
from harness.simulation.kafka.transactions import Transaction
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.applications import clients
from harness.simulation.subjects.applications.sites import CLICKS, PAYMENTS, PRICES
from harness.simulation.subjects.applications.streams import WindowCounter, look_up_prices
from harness.simulation.subjects.standby.sites import DAY

_TURN_SECONDS = 2.3
_TURN_CHANCES = {
    "OffsetFetch": 0.3,
    "ListOffsets": 0.5,
    "DescribeProducers": 0.3,
    "ListTransactions": 0.3,
    "DescribeTransactions": 0.3,
    "DescribeLogDirs": 0.5,
    "Fetch": 0.03,
}
"""How likely it is that the clients get a turn just before Kafka answers such a request."""


@dataclass(eq=False)
class Work:
    """A transaction, or a record without one.

    Attributes:
        decided: when the coordinator decided to commit it.
        ended: when all partitions and groups had learned of the commit.
        handled: the names of the clicks and of the closed windows that it has processed.
    """

    began: float
    transaction: Transaction | None = None
    decided: float = math.inf
    ended: float = math.inf
    handled: list[str] = field(default_factory=list)

    @property
    def is_committed(self):
        return self.decided < math.inf


@dataclass
class _Client:
    """``steps`` has the numbers of requests that it may send in one turn."""

    start: Callable
    steps: tuple[int, ...]
    running: Iterator | None = None


class Workload(Subject):
    """Each record has a number of its own in its only header.

    Attributes:
        works: by that number, the `Work` that wrote each record.
        transactions: each `Work` with a transaction in the present primary.
        last_request: the name of the last request that the primary has answered.
    """

    name = "workload"
    last_request = None
    _timer = None

    def prepare(self):
        self._sites = self.simulation.sites
        self._numbers = itertools.count(1)
        self.chance = random.Random(f"workload {self.simulation.seed}")  # noqa: S311 - it has to be repeatable
        self.works = {}
        self.counter = WindowCounter(self)

    def begin(self):
        self.move_to_primary()
        month_ago = self.kafka.now_ms() - 30 * DAY * 1000
        for item in ("apple", "pear", "apple"):
            self.write(PRICES, 0, item, timestamp=month_ago)
        self.start()
        self.simulation.wait(12)

    @property
    def kafka(self):
        return self._sites.primary.kafka

    @property
    def is_running(self):
        return self._timer is not None

    @action(4, always=True, seconds=(3, 8, 14, 25))
    def wait(self, seconds):
        self.simulation.wait(seconds)

    @action(1.5, when=lambda workload: len(workload.kafka.topics[PAYMENTS].partitions) < 3)
    def add_partition(self):
        partition = len(self.kafka.topics[PAYMENTS].partitions)
        self.kafka.add_partitions(PAYMENTS, partition + 1)
        self.write(PAYMENTS, partition)

    # Running the clients

    def move_to_primary(self):
        """All clients start again, and know only what this Kafka cluster contains."""
        self.transactions = []
        self._counting = _Client(self.counter.run, (0, 1, 3, 8, 20, 40))
        self._source = _Client(partial(clients.send_rows, self), (0, 0, 1))
        self._clients = [
            _Client(partial(clients.produce, self), (0, 1, 2)),
            self._counting,
            self._source,
            _Client(partial(clients.read_in_parallel, self), (0, 1)),
            _Client(partial(clients.send_mails, self), (0, 0, 1)),
            _Client(partial(clients.bill, self), (0, 0, 1)),
            _Client(partial(look_up_prices, self), (0, 1)),
        ]
        self.kafka.before_request = partial(self._meet_request, self.kafka.before_request)
        for client in self._clients:
            self._advance(client, 1)

    def start(self):
        self._timer = self.simulation.loop.call_later(_TURN_SECONDS, self.start)
        self._take_turn()

    def stop(self):
        if self._timer:
            self._timer.cancel()
        self._timer = None

    def end_transactions(self):
        """Do what the coordinators do without the clients: finish the decided transactions, and abort the others."""
        for work in self.transactions:
            transaction = work.transaction
            if transaction.open:
                self.kafka.abort(transaction)
            elif work.is_committed and work.ended == math.inf:
                for participant in (*transaction.partitions, *transaction.offsets):
                    self.kafka.write_marker(transaction, participant)
                work.ended = self.simulation.now

    def send_rows(self):
        """Let the source send a row to each partition, and store its progress."""
        self._advance(self._source, 4)

    def catch_up(self):
        """Let the counter process all clicks, which include new ones, and let the source send a few rows."""
        self.send_rows()
        for partition in (0, 0, 1, 1):  # with consecutive numbers, they reach both partitions of the state
            self.write(CLICKS, partition)
        for _ in range(1000):
            self._advance(self._counting, 1)
            if self.counter.is_idle:
                return
        self.simulation.violate("an application can continue", self._sites.describe())

    def _meet_request(self, hook, call):
        hook(call)
        if self.is_running and call.kafka is self.kafka:
            if self.chance.random() < _TURN_CHANCES.get(call.api, 0):
                self._take_turn()
            self.last_request = call.api

    def _take_turn(self):
        if not self.kafka.unreachable:
            for client in self._clients:
                self._advance(client, self.chance.choice(client.steps))

    def _advance(self, client, steps):
        """A client that Kafka refuses starts again in its next turn."""
        try:
            for _ in range(steps):
                client.running = client.running or client.start(self.kafka)
                next(client.running)
        except RefusalError:
            client.running = None

    # The clients' requests

    def may(self, operation):
        return self._sites.primary.allows(operation, CLICKS)

    def require(self, operation):
        if not self.may(operation):
            raise RefusalError("TOPIC_AUTHORIZATION_FAILED")

    def begin_transaction(self, transactional_id, *, timeout_seconds):
        transaction = self.kafka.begin(transactional_id, timeout_ms=timeout_seconds * 1000)
        self.transactions.append(Work(self.simulation.now, transaction))
        return self.transactions[-1]

    def write(self, topic, partition, key=None, *, value="a value", work=None, timestamp=None):
        """Without a ``key``, the record gets one that no other record has."""
        self.require("Write")
        now = self.simulation.now
        number = next(self._numbers)
        work = work or Work(now, decided=now, ended=now)
        self.works[number] = work
        record = NewRecord(key or f"key-{number}", value, (("number", str(number)),), timestamp)
        self.kafka.produce(topic, partition, record, transaction=work.transaction)
