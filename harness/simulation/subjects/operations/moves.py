"""Brokers that are added and removed, the copying of their replicas, and the checks of its rate and of disks."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS, has_no_racks
from harness.simulation.subjects.production.layout import DISK_GIB
from harness.simulation.subjects.production.machines import find_claim_name

TOPIC = "orders"
_PARTITIONS = 4
_MIB, _GIB = 2**20, 2**30
_RATES = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
_FORECAST_SECONDS = 6 * 3600
"""For so long, the forecast of a disk that has received replicas keeps changing."""


def _may_grow(moves, **_):
    return has_no_racks(moves) and moves.simulation.cluster.pools["brokers"]["replicas"] in (1, 2)


class Moves(Subject):
    name = "moves"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self._copying = None
        self._has_moved = False

    def prepare(self):
        self._kafka.after_change = lambda change: change.kind == "replicas" and self._copy_soon()
        self._cluster.nodes.on_change.append(lambda _: self._copy_soon())

    def begin(self):
        self._kafka.create_topic(TOPIC, _PARTITIONS, replicas=3)
        self._resize(_GIB)

    def list_partitions(self, node):
        return [one for one in self._kafka.topics[TOPIC].partitions if node in one.replicas]

    @action(2.5, policy=("Fill", "Leave"), rate=(5 * _MIB, 200 * _MIB), death=DEATHS, when=_may_grow)
    def add_broker(self, policy, rate, death):
        cluster = self._cluster
        cluster.begin_episode(death=death)
        before = {node: self.list_partitions(node) for node in cluster.list_brokers()}
        cluster.pools["brokers"]["replicas"] += 1
        cluster.apply(rebalance={"newBrokers": policy} | ({"bytesPerSecond": rate} if policy == "Fill" else {}))
        cluster.end_episode()
        [new] = set(cluster.list_brokers()) - before.keys()
        count, share = len(self.list_partitions(new)), 3 * _PARTITIONS / (len(before) + 1)
        promise = "a new broker gets its share of the replicas, or none, as newBrokers says"
        cluster.require(promise, abs(count - share) <= 1 if policy == "Fill" else count == 0, f"it has {count}")
        has_gained = any(set(self.list_partitions(node)) - set(had) for node, had in before.items())
        cluster.require("nothing moves between the other brokers when one is added", not has_gained)

    @action(2, fits=(False, True, True), policy=("Retain", "Delete", "Delete"), death=DEATHS, when=has_no_racks)
    def remove_broker(self, fits, policy, death):
        """The three other brokers would be fuller than the default limit but below the spec's, or the reverse."""
        cluster, server = self._cluster, self.simulation.kubernetes
        cluster.begin_episode(brokers=1, death=death)
        [broker] = cluster.list_pool("brokers")
        percent, limit = (88, 92) if fits else (66, 60)
        self._resize(DISK_GIB * _GIB * percent // 100 // _PARTITIONS)
        cluster.pools["brokers"]["replicas"] = 0
        cluster.apply(rebalance={"diskLimitPercent": limit}, **({"deletionPolicy": policy} if fits else {}))
        promise = "a broker is removed if its replicas fit below diskLimitPercent, and stays otherwise"
        if fits:
            cluster.expect(promise, cluster.is_settled, seconds=3600, jump=300)
            claim = server.peek("PersistentVolumeClaim", CLUSTER.namespace, find_claim_name(broker.pod))
            is_kept = claim is not None and "deletionTimestamp" not in claim["metadata"]
            cluster.require("volumes stay or go as deletionPolicy says", is_kept == (policy == "Retain"), policy)
        else:
            cluster.expect(promise, lambda: cluster.read_reason() == "ScaleDownRefused")
            cluster.require(promise, cluster.is_serving(broker.id))
            cluster.pools["brokers"]["replicas"] = 1
            cluster.apply()
        self._resize(_GIB)
        cluster.end_episode()

    def heal(self):
        if self._has_moved:
            self.simulation.skip(_FORECAST_SECONDS, looks=1)

    def _resize(self, size):
        self._has_moved = self._has_moved or size != _GIB
        for partition in self._kafka.topics[TOPIC].partitions:
            partition.extra_bytes = size

    # Copying

    def _list_copying(self):
        moving = (one for one in self._kafka.list_partitions() if one.moving and one.leader is not None)
        return [one for one in moving if all(map(self._kafka.is_serving, one.moving[0]))]

    def _copy_soon(self):
        if self._copying is None and (copying := self._list_copying()):
            rate = int(self._kafka.default_config.get(_RATES[1], _GIB))
            self._copying = self._cluster.later(1 + sum(one.size for one in copying) / rate, self._finish_moves)

    def _finish_moves(self):
        for partition in self._list_copying():
            receivers = partition.moving[0]
            self._kafka.finish_reassignment(partition)
            if partition.extra_bytes:
                self._has_moved = True
                self._check_move(receivers)
        self._copying = None

    def _check_move(self, receivers):
        kafka, rebalance = self._kafka, self._cluster.spec.get("rebalance", {})
        rates = {kafka.default_config.get(key) for key in _RATES}
        if rates != {str(rebalance.get("bytesPerSecond", 50 * _MIB))}:
            self._cluster.report("replicas are copied at the rate of bytesPerSecond", f"the throttles are {rates}")
        for node in receivers:
            percent = 100 * kafka.count_used_bytes(node) / kafka.brokers[node].disk_bytes
            if percent > rebalance.get("diskLimitPercent", 85):
                self._cluster.report("no move fills a disk beyond the limit", f"broker {node} is {percent:.0f} % full")
