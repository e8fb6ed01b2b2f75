"""The time between a change and the first restart, in which Sluice observes the clients and chooses the canary."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.operations.cluster import SAMPLE_INTERVAL, SAMPLING
from harness.simulation.subjects.operations.nodes import Behavior
from harness.simulation.subjects.operations.verdicts import DEATHS, PASSED

_IMMEDIATELY = 8
"""Seconds, fewer than one interval between samples."""
_LONGEST_WAITS = {
    "long soak": SAMPLING + SAMPLE_INTERVAL,
    "short soak": 30 + SAMPLE_INTERVAL,
    "idle": 2 * SAMPLE_INTERVAL,
    "no soak": _IMMEDIATELY,
    "no check": _IMMEDIATELY,
}
_SOAKS = {"long soak": 300, "short soak": 30, "no soak": 0}


class Sampling(Subject):
    name = "sampling"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._clients, self._verdicts = simulation.cluster, simulation.clients, simulation.verdicts

    @action(2, is_epilogue=True, case=_LONGEST_WAITS)
    def start_and_cancel(self, case):
        """The owner restores the previous spec as soon as the canary is back."""
        cluster = self._cluster
        self._verdicts.begin_episode()
        if case == "idle":
            self._clients.producers.clear()
        put_back = cluster.change_revision()
        analysis = {"clients": {"enabled": False}} if case == "no check" else {}
        cluster.apply(upgrade={"canary": {"soakSeconds": _SOAKS.get(case, 60)}, "analysis": analysis})
        promise = "sampling delays a change by a minute at most, and only if it is of use"
        cluster.expect(promise, lambda: cluster.restarts, _LONGEST_WAITS[case], jump=5)
        cluster.expect("an upgraded broker leads again", lambda: cluster.restarts[0].back)
        put_back()
        promise = "no sampling delays a rollback"
        cluster.expect(promise, lambda: cluster.read_upgrade()["phase"] == "Reverted" and cluster.is_whole())
        self._end_episode()

    @action(1.5, is_epilogue=True, node=(0, 1, 100), is_sampling=(False, True))
    def repair_broken_node(self, node, is_sampling):
        """A node runs out of memory at each start, before the change that repairs it or while that one waits."""
        cluster = self._cluster
        self._verdicts.begin_episode(brokers=1)
        repaired = Behavior()
        if is_sampling:
            self._verdicts.apply_change(repaired)
            cluster.pass_time(SAMPLE_INTERVAL / 2)
        self.simulation.outages.note_failure(node)
        cluster.follow_time()
        cluster.nodes.break_down(node)
        if not is_sampling:
            cluster.pass_time(120, jumps=(40,))
            self._verdicts.apply_change(repaired)
        promise = "no sampling delays the repair of a broken cluster"
        cluster.expect(promise, lambda: cluster.nodes.find_behavior(node) is repaired)
        cluster.expect(promise, lambda: cluster.read_upgrade()["phase"] == "Complete", 300, jump=SAMPLE_INTERVAL)
        self._end_episode()

    @action(2, is_epilogue=True, rank=(0, 1), rival=("idle", "without groups"), death=DEATHS)
    def choose_canary(self, rank, rival, death=None):
        """Of the nodes that may go first, only one both leads a busy partition and coordinates a group."""
        cluster = self._cluster
        candidates = cluster.list_candidates()
        best, other = candidates[rank], candidates[1 - rank]
        self._verdicts.begin_episode(death, leaders=[one for one in cluster.list_brokers() if one != other])
        if rival == "without groups":
            self._clients.add_producer("clicks", [other])
        canary = self._verdicts.start(Behavior())
        promise = "the canary is a broker that leads busy partitions and coordinates groups"
        cluster.require(promise, canary == best, f"it is {canary}, not {best}")
        self._verdicts.require_verdict(PASSED)
        self._verdicts.finish_upgrade(may_have_paused=False)

    def _end_episode(self):
        self._clients.stop()
        self._cluster.end_episode()
