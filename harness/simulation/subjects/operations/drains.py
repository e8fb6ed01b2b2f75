"""A broker that is drained while the probe runs and the cluster is upgraded, and is then undrained."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS, has_no_racks
from harness.simulation.subjects.production.drains import ANNOTATION

_SOAK = 30


class DrainedUpgrades(Subject):
    name = "drains"

    @action(1, node=(0, 1, 2, 100), death=DEATHS, when=has_no_racks)
    def upgrade_beside_drained_broker(self, node, death):
        simulation = self.simulation
        cluster, kafka = simulation.cluster, simulation.kafka
        cluster.begin_episode(brokers=1, death=death)
        simulation.probe.turn_on(intervalSeconds=2)
        simulation.annotate(CLUSTER, {ANNOTATION: str(node)})
        promise = "a drained broker keeps running without replicas, also of the probe, and the cluster is ready"
        cluster.expect(promise, lambda: self._is_drained(node) and cluster.is_settled(), seconds=3600, jump=30)
        cluster.require(promise, cluster.is_serving(node) and not kafka.list_partitions(node))

        cluster.change_revision()
        cluster.apply(upgrade={"canary": {"soakSeconds": _SOAK}, "soakSeconds": 0})
        promise = "a drained broker is upgraded with the others, but isn't the canary"
        cluster.expect(promise, lambda: len(cluster.restarts) == 4 and cluster.is_settled(), seconds=1800)
        cluster.require(promise, cluster.restarts[0].node != node, cluster.restarts)
        cluster.require("a broker stays drained in an upgrade", not kafka.list_partitions(node))

        simulation.probe.turn_off()
        simulation.annotate(CLUSTER, {ANNOTATION: None})
        promise = "an undrained broker loses its cordon, and gets its share of the replicas"
        cluster.expect(promise, lambda: simulation.moves.list_partitions(node), seconds=3600, jump=30)
        cluster.end_episode()
        cluster.require(promise, not kafka.brokers[node].is_cordoned)

    def _is_drained(self, node):
        nodes = self.simulation.get_status(CLUSTER)["nodes"]
        return any(one["id"] == node and one.get("drain", {}).get("state") == "Drained" for one in nodes)
