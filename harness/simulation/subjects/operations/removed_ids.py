"""The removal of a chosen broker, mistakes in ``removedIds`` with and without the webhook, and the broker's return."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS, has_no_racks


class ChosenRemovals(Subject):
    name = "chosen_removals"

    @action(1.5, brokers=(2, 2, 3), mistake=(None, "position", "typo", "taken out"), death=DEATHS, when=has_no_racks)
    def remove_chosen_broker(self, brokers, mistake, death):
        """The last broker but one is removed. In the end it returns, so that other episodes find no gap."""
        cluster = self.simulation.cluster
        cluster.begin_episode(brokers=brokers, death=death)
        pool, before = cluster.pools["brokers"], cluster.list_pool("brokers")
        chosen = before[-2]
        if mistake in ("position", "typo"):
            self._try_mistake(replicas=brokers - 1, removedIds=[chosen.id % 100 if mistake == "position" else 150])
        pool |= {"replicas": brokers - 1, "removedIds": [chosen.id]}
        cluster.apply()
        cluster.end_episode()
        promise = "the broker in removedIds is removed, and all other nodes keep running"
        cluster.require(promise, cluster.list_pool("brokers") == [one for one in before if one is not chosen])
        cluster.require(promise, {restart.node for restart in cluster.restarts} <= {chosen.id}, cluster.restarts)
        if mistake == "taken out":
            self._try_mistake(removedIds=[])
        pool["replicas"] = brokers
        del pool["removedIds"]
        cluster.apply()
        cluster.end_episode()
        ids = [[one.id for one in processes] for processes in (before, cluster.list_pool("brokers"))]
        cluster.require("an id that is taken out of removedIds is used again", ids[0] == ids[1], ids)

    def _try_mistake(self, **fields):
        simulation, cluster = self.simulation, self.simulation.cluster
        running, right = cluster.list_pool("brokers"), cluster.spec["nodePools"]
        pools = [pool | fields if pool["name"] == "brokers" else pool for pool in right]
        promise = "a mistake in removedIds is rejected, and removes no broker if it is stored all the same"
        cluster.require(promise, simulation.apply(*CLUSTER, cluster.spec | {"nodePools": pools}) is None, fields)
        simulation.kubernetes.merge(*CLUSTER, {"spec": {"nodePools": pools}})
        cluster.expect(promise, lambda: cluster.read_reason() == "ScaleDownRefused")
        cluster.pass_time(300)
        is_moving = any(node.get("transfer") for node in simulation.get_status(CLUSTER)["nodes"])
        cluster.require(promise, cluster.list_pool("brokers") == running and not is_moving, fields)
        simulation.kubernetes.merge(*CLUSTER, {"spec": {"nodePools": right}})
