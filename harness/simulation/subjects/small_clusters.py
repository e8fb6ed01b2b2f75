"""A cluster of up to three brokers, whose defaults and internal topics depend on the number of its brokers."""

import random

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.cluster import ProductionCluster
from harness.simulation.subjects.production.copying import Copying
from harness.simulation.subjects.production.layout import Group

OFFSETS = "__consumer_offsets"
_PARTITION_BYTES = 2**33
"""A move takes minutes, so that other things happen while a broker is leaving."""
_FORECAST_SECONDS = 6 * 3600
"""For so long, the forecast of a disk that has received replicas keeps changing."""


class SmallCluster(Subject):
    """One node is a controller and a broker. Up to two further brokers are in a pool that users replace and scale."""

    name = "small"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._kafka = simulation.kafka
        chance = random.Random(f"small {simulation.seed}")  # noqa: S311 - it has to be repeatable
        layout = self._cluster.layout
        layout.has_racks = False
        layout.uses_zones = True  # without racks, this writes one plain pool for each group
        layout.groups = [
            Group("nodes", ("controller", "broker"), 1),
            Group("brokers", ("broker",), chance.choice((1, 1, 2))),
        ]
        self._layout = layout
        self._edits = 0

    def begin(self):
        brokers = self._layout.count_brokers()
        self._kafka.create_topic(OFFSETS, 3, replicas=brokers)
        for partition in self._kafka.create_topic("orders", 4, replicas=1).partitions:
            partition.extra_bytes = _PARTITION_BYTES

    @action(2, always=True, is_audited=(False, True), when=lambda small, **_: small._layout.brokers.replicas > 0)
    def replace_pool(self, is_audited):
        """With ``is_audited``, Sluice needs its audit log while the old and the new brokers are running."""
        before = self._read_configuration()
        old = set(self._cluster.list_brokers()) - {0}
        self._edits += 1
        self._layout.brokers.name = f"brokers{self._edits}"
        self._apply()
        self._cluster.pass_time(600, until=lambda: any(one.moving for one in self._kafka.list_partitions()))
        if is_audited:
            self.simulation.command("node", "restart", CLUSTER.name, "0", "-n", CLUSTER.namespace, "--no-wait")
            self._cluster.pass_time(10)
        if (after := self._read_configuration()) != before:
            self.simulation.violate("replacing a pool changes no defaults", f"{before} became {after}")
        for partition in self._kafka.list_partitions():
            if partition.moving and old.intersection(partition.moving[0]):
                self.simulation.violate("a leaving broker gets no replicas", f"{partition.place} is moving to {old}")
        self._settle()

    @action(1, always=True, brokers=(1, 2, 3))
    def scale(self, brokers):
        self._layout.brokers.replicas = brokers - 1
        self._apply()
        self._settle()

    @action(1, always=True, when=lambda small, **_: small._layout.brokers.replicas > 0)
    def scale_down_by_mistake(self):
        """A topic has a replica on every broker, so the removal is refused until the user reverts the edit."""
        before = self._read_configuration()
        replicas = self._layout.brokers.replicas
        self._kafka.create_topic("everywhere", 1, replicas=self._layout.count_brokers())
        self._layout.brokers.replicas = 0
        self._apply()
        self._cluster.pass_time(300, jumps=(60,))
        if (after := self._read_configuration()) != before:
            self.simulation.violate("a refused removal changes no defaults", f"{before} became {after}")
        self._layout.brokers.replicas = replicas
        self._apply()
        self._settle()
        self._kafka.delete_topic("everywhere")

    def heal(self):
        self._cluster.settle()
        self.simulation.skip(_FORECAST_SECONDS, looks=1)

    def check_calm(self):
        brokers = self._layout.count_brokers()
        if len(self._kafka.brokers) != brokers:
            self.simulation.violate("the cluster has the spec's brokers", sorted(self._kafka.brokers))
        for partition in self._kafka.list_partitions():
            is_internal = partition.topic.name.startswith(("__", "sluice-"))
            if is_internal and (len(partition.replicas), partition.min_isr) != (brokers, max(1, brokers - 1)):
                details = f"{partition.place} is on {partition.replicas} and needs {partition.min_isr} in sync"
                self.simulation.violate("internal topics follow the number of brokers in the spec", details)

    def _apply(self):
        if not self._cluster.apply():
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)

    def _settle(self):
        self._cluster.settle()
        self._cluster.require_settled()
        self._cluster.pass_time(200, jumps=(60,))
        self.check_calm()

    def _read_configuration(self):
        """The minimum of in-sync replicas, and the file that the node outside the pool is to run with."""
        template = self.simulation.kubernetes.peek("StatefulSet", CLUSTER.namespace, f"{CLUSTER.name}-nodes-0")
        volumes = template["spec"]["template"]["spec"]["volumes"]
        file = next(one["configMap"]["name"] for one in volumes if one["name"] == "config")
        return self._kafka.default_config["min.insync.replicas"], file


SMALL = (ProductionCluster, SmallCluster, Copying)
