"""The regions, the topics, and the groups that share the dead-letter topic. The seed chooses the groups."""

from typing import NamedTuple
from unittest.mock import patch

from harness.simulation.kafka import NewRecord
from harness.simulation.subjects.archives.storage import ARCHIVE
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.replays.episodes import KEEP
from harness.simulation.subjects.standby.sites import Sites
from sluice.api.objects import Key

ORDERS = "shop-orders"
REFUNDS = "shop-refunds"
LETTERS = "shop-dead-letters"
PARTITIONS = 2
NAMESPACE = CLUSTER.namespace
"""Only the groups in the cluster's namespace may see why records have failed."""
_EXPIRED = 5
"""Records that each partition has lost before the history begins, so that a recovery changes all offsets."""


class Group(NamedTuple):
    """A consumer group, and the topic that it reads."""

    name: str
    origin: str

    @property
    def key(self):
        return Key("ConsumerGroup", NAMESPACE, self.name)


BILLING = Group("shop-billing", ORDERS)
_NEIGHBOURS = ((), (Group("shop-mailing", ORDERS),), (Group("shop-refunding", REFUNDS),))


class TriageSites(Sites):
    """The ``standby`` is also the cluster that a restore fills.

    Attributes:
        groups: each `Group` by its name.
        has_names: whether the dead letters' headers name the group that has failed.
        has_little_room: whether a few ranges of handled offsets already exceed what a worker can record.
    """

    first_kinds = (("external", "external"),)
    broker_counts = (1,)
    may_use_vault = False

    def prepare(self):
        super().prepare()
        neighbours = _NEIGHBOURS[self.simulation.seed % len(_NEIGHBOURS)]
        self.groups = {group.name: group for group in (BILLING, *neighbours)}
        self.has_names = self.simulation.seed % 4 >= 2
        self.has_little_room = self.simulation.seed % 5 == 0
        if self.has_little_room:
            self.simulation.keep(patch("sluice.plan.replay.position.handled_offsets.MOST_BYTES", 8))
        kafka = self.primary.kafka
        for topic in (ORDERS, REFUNDS, LETTERS):
            kafka.create_topic(topic, PARTITIONS, KEEP)
        for partition in range(PARTITIONS):
            kafka.produce(LETTERS, partition, *[NewRecord(None, b"expired")] * _EXPIRED)
            kafka.delete_records(LETTERS, partition, _EXPIRED)

    def list_owners(self, failed):
        """The groups to which a dead letter of the group ``failed`` may belong, by its headers."""
        return [failed] if self.has_names else [one for one in self.groups.values() if one.origin == failed.origin]

    def list_accepted(self):
        """The risks that a team has to accept to take all its dead letters."""
        return ["SharedDeadLetters"] if len(self.list_owners(BILLING)) > 1 else []

    def begin(self):
        super().begin()
        self._add_manifests(self.primary)
        self.await_objects()

    def add_standby(self, **fields):
        super().add_standby(**fields)
        self._add_manifests(self.standby)

    def await_objects(self):
        self.await_ready(self.primary, *(group.key for group in self.groups.values()), ARCHIVE)

    def wait_patiently(self, is_done):
        """Only replays meet faults here, so nothing else waits for a back-off."""
        return self.wait_until(is_done, 100)

    def run_for_group(self, verb, group, *flags):
        return self.primary.region.command("group", verb, group.name, *flags, "-n", NAMESPACE, ctrl_c=120)

    def _add_manifests(self, site):
        region = site.region
        region.workers.namespace = NAMESPACE
        for group in self.groups.values():
            spec = {"clusterRef": CLUSTER_REF, "topics": [group.origin]}
            spec["deadLetters"] = {"topic": LETTERS, "format": "Spring"}
            assert region.apply(*group.key, spec), region.notices[-1]
