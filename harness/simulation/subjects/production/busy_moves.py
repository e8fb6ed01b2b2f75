"""Replicas move while producers write so much that the throttle suffices only for one partition on each leader."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.production.balancing import BUSY_TOPIC
from harness.simulation.subjects.production.outages import list_brokers

THROTTLE = 100_000
"""It is low because no retention is played: traffic that competes with the default would fill the disks."""
_CAUSES = ("pool", "pool", "more brokers", "fewer brokers", "drain", "loss")
_JUMPS = (100,)


class BusyMoves(Subject):
    name = "busy_moves"

    @action(1.2, cause=_CAUSES, node=list_brokers, traffic_begins=("before", "later"))
    def move_busy_partitions(self, cause, node, traffic_begins):
        cluster = self.simulation.cluster
        usual = cluster.fields.get("rebalance", {})
        self.set_throttle({"bytesPerSecond": THROTTLE})
        if traffic_begins == "before":
            self.start_producers()
            cluster.pass_time(300, jumps=_JUMPS)
        self.cause_moves(cause, node)
        if cluster.pass_time(3600, until=self._is_moving):
            self.start_producers()
            cluster.pass_time(1000, jumps=_JUMPS)
        self.simulation.balancing.set_rates({})
        self.set_throttle(usual)

    def set_throttle(self, rebalance):
        cluster = self.simulation.cluster
        cluster.fields["rebalance"] = rebalance
        if not cluster.apply():
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)

    def start_producers(self):
        """One move leaves a quarter of its leader's throttle. With two, the in-sync followers use all of it."""
        partitions = self.simulation.kafka.topics[BUSY_TOPIC].partitions
        self.simulation.balancing.set_rates({partition.place: THROTTLE // 4 for partition in partitions})

    def cause_moves(self, cause, node):
        simulation = self.simulation
        if cause == "pool":
            simulation.changes.replace_pool(then=0)
        elif cause == "more brokers":
            simulation.changes.scale(by=1, then=0)
        elif cause == "fewer brokers":
            simulation.changes.scale(by=-1, then=0)
        elif cause == "drain":
            simulation.drains.drain_broker(node=node, then=0)
        else:
            simulation.outages.lose_machine(node=node, time="3h", then=0)

    def _is_moving(self):
        return any(partition.moving for partition in self.simulation.kafka.list_partitions())
