"""Fixed combinations of acts that coincide in production, but that random draws would rarely put close together."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.production.outages import EITHER, PATIENCE, list_brokers
from harness.simulation.subjects.production.pod_status import State


def _has_brokers_alone(episodes, **_):
    return episodes.simulation.cluster.layout.brokers.replicas > 1


def _is_recovering(simulation):
    return any(one.state is State.RECOVERING for one in simulation.cluster.nodes.processes.values())


class Episodes(Subject):
    name = "episodes"

    @action(0.8, node=list_brokers, recovery=("25m", "110m"))
    def roll_with_unclean_stop(self, node, recovery):
        simulation = self.simulation
        simulation.outages.make_next_stop_unclean(node=node, recovery=recovery, then=0)
        simulation.changes.change_pods(group=self._find_group(node), restarted=0, then=0)
        simulation.cluster.wait(time="15m", then=0)

    @action(0.8, restarted=(2, 3), time=("20m", "3h"))
    def lose_upgraded_machine(self, restarted, time):
        simulation = self.simulation
        simulation.changes.change_pods(group=int(_has_brokers_alone(self)), restarted=restarted, then=0)
        if upgraded := simulation.changes.list_restarted():
            simulation.outages.lose_machine(node=upgraded[0], time=time, then=0)
            simulation.cluster.wait(time="15m", then=0)

    @action(1, node=list_brokers, patience=PATIENCE)
    def drain_during_roll(self, node, patience):
        simulation = self.simulation
        simulation.changes.change_pods(group=self._find_group(node), restarted=1, then=0)
        simulation.outages.drain(node=node, machines=3, patience=patience, then=0)
        simulation.cluster.wait(time="30s", then=0)

    @action(0.8, patience=PATIENCE, is_tainted=EITHER)
    def drain_during_slow_roll(self, patience, is_tainted):
        """Each broker is away for 25 minutes, and the drain comes to one that has had its restart."""
        simulation = self.simulation
        brokers = simulation.cluster.list_brokers()
        for node in brokers[1:4]:
            simulation.outages.make_next_stop_unclean(node=node, recovery="25m", then=0)
        simulation.changes.change_static_setting(restarted=0, then=0)
        simulation.cluster.pass_time(900, until=lambda: _is_recovering(simulation))
        if restarted := [node for node in simulation.changes.list_restarted() if simulation.cluster.is_serving(node)]:
            drain = {"machines": 1, "patience": patience, "gives_up": True, "is_tainted": is_tainted}
            simulation.outages.drain(node=restarted[0], **drain, then=0)
            simulation.cluster.wait(time="2h", then=0)

    @action(0.6, patience=PATIENCE, when=_has_brokers_alone)
    def drain_replaced_pool(self, patience):
        simulation = self.simulation
        previous = [node for node in simulation.cluster.list_brokers() if self._find_group(node)]
        simulation.changes.replace_pool()
        if previous:
            simulation.outages.drain(node=previous[0], machines=3, patience=patience, then=0)
            simulation.cluster.wait(time="3m", then=0)

    @action(0.8, node=list_brokers)
    def lose_broker_for_hours(self, node):
        self.simulation.outages.lose_machine(node=node, time="3h", then=0)
        self.simulation.cluster.wait(time="2h", then=0)

    @action(0.5, key=("num.replica.fetchers", "num.io.threads"))
    def tune_and_add_broker(self, key):
        for _ in range(2):
            self.simulation.changes.tune(key=key, factor=2)
        self.simulation.changes.scale(by=1)

    def _find_group(self, node):
        process = self.simulation.cluster.nodes.processes.get(node)
        return int(process is not None and not process.is_controller)
