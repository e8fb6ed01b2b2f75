"""The topics, the groups and their User, all from the smallest manifests, and the orders that producers write."""

import itertools
import random
from typing import NamedTuple
from unittest.mock import patch

from harness.replay_checks.dead_letters import write_dead_letter
from harness.simulation.kafka import NewRecord, Record
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.careless.topics import DAY
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.consumers import METADATA_SECONDS
from harness.simulation.subjects.contracts.model import HASHES
from harness.simulation.subjects.replays.episodes import DEATHS
from sluice.api.objects import Key

ORDERS, PARCELS, LETTERS = "orders", "parcels", "dead-letters"
USER = Key("User", "shop", "services")
CAUSES = ("shop.NoStock", "shop.BadCard")
"""The reasons for which an order can fail. Half of all orders have one in their ``flaw`` header."""
CUSTOMERS = 12


class Team(NamedTuple):
    """A consumer group, the topic that it reads, and its dead-letter topic."""

    name: str
    origin: str
    letters: str

    @property
    def key(self):
        return Key("ConsumerGroup", "shop", self.name)


_BILLING = Team("billing", ORDERS, LETTERS)
_NEIGHBOURS = {
    None: (),
    "shares the dead-letter topic": (Team("shipping", PARCELS, LETTERS),),
    "shares both topics": (Team("shipping", ORDERS, LETTERS),),
    "shares the origin": (Team("shipping", ORDERS, "shipping-letters"),),
}


def list_teams(subject):
    return subject.simulation.shop.teams


def is_open(subject, **_):
    return bool(list_teams(subject))


class Shop(Subject):
    """The first act of each history opens the shop. ``teams`` has each `Team` by its name."""

    name = "shop"

    def prepare(self):
        self.teams = {}
        self._numbers = itertools.count(1)
        self.simulation.kafka.rolls_every_batch = False  # Kafka deletes whole segments, which protects older records

    @action(
        always=True,
        when=lambda shop, **_: not shop.teams,
        neighbour=(None, "shares the dead-letter topic", *_NEIGHBOURS),
        format=("Connect", "Connect", "Spring", "Spring", "Streams", "SmallRye"),
        in_transactions=(False, False, True),
        retention=(None, "30d", "forever"),
        start=(None, None, None, "Latest"),
        client=("librdkafka", "java"),
        speed=("fast", "fast", "slow"),
        has_little_room=(False, False, False, True),
    )
    def open(
        self,
        neighbour=None,
        format="Connect",
        in_transactions=False,
        retention=None,
        start=None,
        client="java",
        speed="fast",
        has_little_room=False,
    ):
        """The origins have orders of many days before the groups start, and get more right afterwards.

        ``has_little_room``: a few ranges of sent dead letters already exceed what a worker can record.
        """
        simulation = self.simulation
        if has_little_room:
            simulation.keep(patch("sluice.plan.replay.position.handled_offsets.MOST_BYTES", 12))
        self.format, self.in_transactions, self.client = format, in_transactions, client
        teams = (_BILLING, *_NEIGHBOURS[neighbour])
        self.origins = sorted({team.origin for team in teams})
        config = {"config": {"retention.ms": retention}} if retention else {}
        topics = dict.fromkeys(self.origins, config) | {team.letters: {} for team in teams}
        self._apply({Key("Topic", "shop", name): {"partitions": 2, **fields} for name, fields in topics.items()})
        for age in (10 * DAY if retention else 6 * DAY, 20 * 3600, 9 * 3600, 3 * 3600):
            self.write_orders(5, age)
        if start:
            simulation.bookmarks.start_at_end(teams)
        acls = [{"resource": resource, "name": "*", "operations": ["Read"]} for resource in ("Topic", "Group")]
        groups = {team.key: self._write_group(team, start) for team in teams}
        self._apply(groups | {USER: {"authentication": "SCRAM-SHA-512", "acls": acls}})
        self.teams = {team.name: team for team in teams}
        self.write_orders(8)
        for team in teams:
            simulation.consumers.add(team.name, team.origin, commit_seconds=60)
            simulation.consumers.start(group=team.name, speed=speed, then=5)

    @action(4, always=True, when=is_open, count=(3, 8), hours=(0, 0, 1, 7, 30))
    def take_orders(self, count, hours=0):
        """The orders arrive after so many ``hours``."""
        if hours:
            self.simulation.skip(hours * 3600, looks=1)
        self.write_orders(count)
        self.simulation.wait(5)

    @action(2, when=is_open, topic=(ORDERS, ORDERS, LETTERS), dies_after=DEATHS)
    def add_partition(self, topic, dies_after=None):
        """Producers find the new partition before the running consumers do."""
        simulation, key = self.simulation, Key("Topic", "shop", topic)
        count = len(simulation.kafka.topics[topic].partitions) + 1
        simulation.operator.writes_left = dies_after
        simulation.edit(key, {"partitions": count, "allowPartitions": count})
        self._await(key)
        self.write_orders(CUSTOMERS)
        simulation.skip(METADATA_SECONDS, looks=1)
        simulation.requests.await_operator()

    def write_orders(self, count, age=0):
        """An order's value is its number."""
        kafka = self.simulation.kafka
        for origin, _ in itertools.product(self.origins, range(count)):
            number = next(self._numbers)
            chance = random.Random(f"order {self.simulation.seed} {number}")  # noqa: S311 - it has to be repeatable
            key, flaw = b"customer-%d" % chance.randrange(CUSTOMERS), chance.choice((*CAUSES, None, None))
            headers = (("flaw", flaw),) if flaw else ()
            if chance.random() < 0.15:  # its producer has passed on the headers of a cart that once failed
                cart = Record(7, key, b"", headers, 0, 0)
                _, _, headers, _ = write_dead_letter(self.format, "carts", 0, cart, group="checkout")
            order = NewRecord(key, b"%d" % number, headers, kafka.now_ms() - age * 1000)
            kafka.produce(origin, self.place_key(origin, key), order)

    def place_key(self, topic, key):
        return HASHES["Murmur2"](key) % len(self.simulation.kafka.topics[topic].partitions)

    def _write_group(self, team, start):
        """With a limit of 0, the group's condition shows whether any dead letter waits."""
        spec = {"topics": [team.origin], "deadLetters": {"topic": team.letters, "format": self.format, "maxRecords": 0}}
        return spec | ({"startPosition": {"from": start}} if start else {})

    def _apply(self, specs):
        for key, spec in specs.items():
            if not self.simulation.apply(*key, {"clusterRef": CLUSTER_REF, **spec}):
                self.simulation.violate("a valid object is accepted", self.simulation.notices[-1].text)
        self._await(*specs)

    def _await(self, *keys):
        self.simulation.requests.wait_until(lambda: all(map(self.simulation.is_ready, keys)))
        self.simulation.expect_ready(*keys)
