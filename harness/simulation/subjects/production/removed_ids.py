"""Removals of brokers from the middle of a pool, and the check that each pool has exactly the brokers of the spec."""

from itertools import count, islice

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.machines import ZONES
from harness.simulation.subjects.production.outages import PATIENCE

_POSITIONS = range(4)


def list_wanted_ids(pool, running):
    """The ids that a pool's manifest asks for. One of its ``running`` ids shows the pool's hundred."""
    unlisted = (node for node in count(min(running) // 100 * 100) if node not in pool.get("removedIds", ()))
    return list(islice(unlisted, pool["replicas"]))


def _may_remove(subject, **_):
    return bool(subject.list_removable())


class RemovedIds(Subject):
    name = "removed_ids"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._layout = simulation.cluster, simulation.cluster.layout

    @action(1.5, position=_POSITIONS, when=_may_remove)
    def remove_broker(self, position):
        self._remove(position)

    @action(0.5, position=_POSITIONS, restarted=(1, 2), when=_may_remove)
    def remove_broker_during_roll(self, position, restarted):
        self.simulation.changes.change_pods(group=1, restarted=restarted, then=0)
        self._remove(position)

    @action(0.5, position=_POSITIONS, zone=ZONES, when=_may_remove)
    def remove_broker_while_zone_is_lost(self, position, zone):
        self.simulation.outages.lose_zone(zone=zone, time="3h", is_deleted=False, then=0)
        self._remove(position)
        self._cluster.wait(time="15m", then=0)

    @action(0.5, position=_POSITIONS, patience=PATIENCE, when=_may_remove)
    def remove_broker_while_its_machine_is_drained(self, position, patience):
        if (broker := self._remove(position)) in self._cluster.nodes.processes:
            self.simulation.outages.drain(node=broker, machines=2, patience=patience, then=0)
            self._cluster.wait(time="3m", then=0)

    def list_removable(self):
        """Pools and ids of brokers that can go. The first three that remain, which scaling keeps, span all zones."""
        layout, body = self._layout, self.simulation.get(CLUSTER)
        if layout.count_brokers() <= 3 or body["status"].get("observedGeneration") != body["metadata"]["generation"]:
            return []
        pools = layout.write_pools_of(layout.brokers)
        # With a pool for each rack, the layout decides which of them shrinks.
        pool = pools[(layout.brokers.replicas - 1) % len(pools)] if pools else None
        if pool is None or pool["replicas"] < 2 or not (running := self._list_running(pool)):
            return []
        wanted, zones = list_wanted_ids(pool, running), {one["id"]: one.get("zone") for one in body["status"]["nodes"]}

        def keeps_zones(broker):
            kept = [zones.get(other) for other in wanted if other != broker][: len(ZONES)]
            return "zones" not in pool or len(set(kept)) == len(kept)

        return [(pool["name"], broker) for broker in wanted[:-1] if broker in running and keeps_zones(broker)]

    def _remove(self, position):
        if not (removable := self.list_removable()):
            return None
        pool, broker = removable[position % len(removable)]
        self._layout.removed_ids.setdefault(pool, []).append(broker)
        self._layout.brokers.replicas -= 1
        if not self._cluster.apply():
            self.simulation.violate("a valid change is accepted", self.simulation.notices[-1].text)
        # If the operator saw this and a further decrease as one change, it would ask for both ids.
        if not self._cluster.pass_time(600, until=lambda: broker in self._read_accepted_ids()):
            self.simulation.violate("a listed broker is removed", self.simulation.get_condition(CLUSTER))
        return broker

    def _read_accepted_ids(self):
        return self.simulation.get_status(CLUSTER).get("removedIds", ())

    def _list_running(self, pool):
        processes = self._cluster.nodes.processes.values()
        return sorted(one.id for one in processes if one.pod["metadata"]["labels"]["sluice.dev/pool"] == pool["name"])

    def check_calm(self):
        for pool in self._layout.write_pools():
            if not (running := self._list_running(pool)) or running != list_wanted_ids(pool, running):
                self.simulation.violate("a pool has its lowest ids that removedIds doesn't list", f"{pool}: {running}")
