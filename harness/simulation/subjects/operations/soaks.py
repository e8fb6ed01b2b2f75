"""Soaks of brokers that catch up for minutes, soaks in which nodes restart, and brokers that were always different."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS, PROMPTLY, SAMPLING
from harness.simulation.subjects.operations.nodes import Behavior

_HOUR = 3600
_AWAY = 100
"""Seconds that a node needs to start, after somebody else has stopped it."""
_SKEWS = {
    "busier": ({"busy": 0.15}, {"busy": 0.55}, {"busy": 0.97}),
    "nearly full": ({"busy": 0.4}, {"busy": 0.92}, {"busy": 0.995}),
    "more garbage": ({"collecting": 0.02}, {"collecting": 0.12}, {"collecting": 0.5}),
    "slower": ({"latency": 0.03}, {"latency": 0.15}, {"latency": 1.2}),
}
"""The load of most brokers, of one broker that is different, and of that broker after a bad change."""
_UPGRADES = {
    "default": {},
    "no canary soak": {"canary": {"soakSeconds": 0}},
    "no check of clients": {"analysis": {"clients": {"enabled": False}}},
    "only the probe": {"analysis": {"clients": {"enabled": False}, "load": {"enabled": False}}},
}


class Soaks(Subject):
    name = "soaks"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._upgrades = simulation.cluster, simulation.upgrades

    @action(3, is_epilogue=True, catch_up=(70, 320), soak=(60, 300), death=DEATHS)
    def catch_up_slowly(self, catch_up, soak, death=None):
        cluster = self._cluster
        cluster.begin_episode(death=death)
        cluster.change_revision(Behavior(catch_up=catch_up))
        steps = [{"count": 1, "soakSeconds": soak}]
        cluster.apply(upgrade={"canary": {"soakSeconds": soak, "steps": steps}, "soakSeconds": soak})
        self._upgrades.follow()
        cluster.end_episode()

    @action(1.5, is_epilogue=True, catch_up=(0, 320), death=DEATHS)
    def degrade_after_catching_up(self, catch_up, death=None):
        """Garbage piles up from a minute after the canary leads again."""
        cluster, behavior = self._cluster, Behavior(catch_up=catch_up)
        cluster.begin_episode(death=death)
        put_back = cluster.change_revision(behavior)
        cluster.apply(upgrade={"canary": {"soakSeconds": 300}})
        self._await_leader(0)
        cluster.pass_time(60, jumps=(20,))
        behavior.collecting = 0.6
        promise = "a failed change reaches only the canary, which is rolled back"
        cluster.expect(promise, lambda: cluster.read_reason() == "UpgradeRolledBack", seconds=600, jump=20)
        cluster.require(promise, len({one.node for one in cluster.restarts}) == 1, cluster.restarts)
        put_back()
        cluster.end_episode()

    @action(2, is_epilogue=True, is_canary=(False, True), death=DEATHS)
    def restart_in_canary_soak(self, is_canary, death=None):
        """The time in which the canary is away doesn't count. The time in which another node is away does."""
        cluster, soak = self._cluster, 600
        cluster.begin_episode(death=death)
        cluster.change_revision(Behavior())
        cluster.apply(upgrade={"canary": {"soakSeconds": soak}, "soakSeconds": 0})
        canary = self._await_leader(0)
        cluster.pass_time(250, jumps=(50,))
        self._evict(canary.node if is_canary else next(one for one in cluster.list_brokers() if one != canary.node))
        self._require_end(canary.leads + soak, lambda: len(cluster.restarts) > 1, absences=int(is_canary))
        self._upgrades.follow(passed=1)
        cluster.end_episode()

    @action(1.5, is_epilogue=True, death=DEATHS)
    def restart_in_long_last_soak(self, death=None):
        """The machines of the nodes are replaced more often than once in a soak."""
        cluster, soak = self._cluster, 24 * _HOUR
        cluster.begin_episode(death=death)
        cluster.change_revision(Behavior())
        cluster.apply(upgrade={"canary": {"soakSeconds": 0}, "soakSeconds": soak})
        last = self._await_leader(len(cluster.nodes.processes) - 1)
        for node in cluster.list_brokers()[:3]:
            cluster.pass_time(7 * _HOUR, jumps=(70, 4 * _HOUR))
            self._evict(node)
        self._require_end(last.leads + soak, lambda: cluster.read_upgrade()["phase"] != "Progressing", absences=3)
        cluster.require("an eviction rolls nothing back", cluster.read_upgrade()["phase"] == "Complete")
        cluster.end_episode()

    @action(
        5,
        when=lambda _, skew, upgrade="default", **__: skew == "slower" or upgrade != "only the probe",
        is_epilogue=True,
        skew=_SKEWS,
        node=(0, 1, 100),
        is_bad=(False, False, True),
        upgrade=_UPGRADES,
        is_new_operator=(False, True),
    )
    def upgrade_skewed_broker(self, skew, node, is_bad, upgrade="default", is_new_operator=False):
        """A bad change makes the broker much worse than it was, and leaves the other brokers as they were.

        A new operator has measured nothing when it sees the change, as after an upgrade of Sluice.
        """
        cluster, probe, (usual, before, worse) = self._cluster, self.simulation.probe, _SKEWS[skew]
        cluster.begin_episode(brokers=1)
        cluster.nodes.usual = Behavior(**usual, skew={node: before})
        if "latency" in usual:
            probe.turn_on()
        cluster.pass_time(60, jumps=(6 if "latency" in usual else 60,))
        put_back = cluster.change_revision(Behavior(**usual, skew={node: worse if is_bad else before}))
        if is_new_operator:
            self.simulation.start_operator()
        cluster.apply(upgrade=_UPGRADES[upgrade])
        cluster.pass_time(1)
        promise = "a broker is compared with itself before the change"
        cluster.expect(promise, lambda: cluster.read_upgrade()["phase"] in ("Complete", "RolledBack"), 600, jump=10)
        cluster.require(promise, cluster.read_upgrade()["phase"] == ("RolledBack" if is_bad else "Complete"))
        if "latency" in usual:
            probe.turn_off()
        if is_bad:
            put_back()
        cluster.end_episode()

    def _await_leader(self, index):
        """Returns the restart with this index, when its node leads again."""
        cluster, restarts = self._cluster, self._cluster.restarts
        seconds = SAMPLING + PROMPTLY * (index + 1)
        cluster.expect("a change goes to a canary", lambda: len(restarts) > index and restarts[index].back, seconds)
        self._upgrades.await_leading(restarts[index])
        self._upgrades.await_reconciliation()
        return restarts[index]

    def _evict(self, node):
        cluster = self._cluster
        cluster.nodes.find_behavior(node).first_start = _AWAY
        self.simulation.outages.note_failure(node)
        name = cluster.nodes.processes[node].name
        self.simulation.kubernetes.delete("Pod", CLUSTER.namespace, name, gracefully=True)
        cluster.pass_time(_AWAY + PROMPTLY, jumps=(10,))

    def _require_end(self, end, has_ended, absences):
        """Each absence of an upgraded node postpones the end. The operator notices its start and its end a bit late."""
        cluster = self._cluster
        earliest = end + absences * (_AWAY - PROMPTLY) - 3
        cluster.pass_time(earliest - self.simulation.now, until=has_ended, jumps=(50, 50, 50, _HOUR))
        cluster.require("each soak lasts as long as the spec says", not has_ended())
        promise = "a soak is longer only by the time in which upgraded nodes were away"
        cluster.expect(promise, has_ended, seconds=PROMPTLY + absences * 2 * PROMPTLY, jump=10)
