"""Producers with ``acks=all`` and ``acks=1``, and the followers that copy their records if they can."""

from harness.simulation.kafka.errors import RefusalError
from harness.simulation.subject import Subject
from harness.simulation.subjects.sickness.cluster import STEP_SECONDS

TOPIC = "orders"
IDLE_TOPIC = "idle"
_TRICKLE_BACKLOG = 1_000_000
"""Records. Followers that gain one in each step would need two months for them."""


class Producers(Subject):
    """Writes to the ``topics`` in each step of time.

    Attributes:
        is_busy: a function of a partition that tells whether producers write to it.
        makes_sick: a function of a process that tells whether it refuses its followers.
        refuses_operator: a broker that refuses its followers refuses all other connections too.
        trickles: a sick leader has many records that its followers lack, and gives them a few in each step.
        backlogs: the bytes that a follower copies in each step, by partition and follower.
        refused_since: the time of the first refused write of the present outage; None while all writes succeed.
    """

    name = "producers"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self.topics = [TOPIC]
        self.reset()
        self._timer = None

    def reset(self):
        self.is_busy = lambda _: True
        self.makes_sick = lambda _: False
        self.refuses_operator = False
        self.trickles = False
        self.backlogs = {}
        self.refused_since = None
        self._kafka.stalled_followers.clear()

    def prepare(self):
        self._cluster.nodes.on_change.append(lambda _: self._find_sick())

    def begin(self):
        self.create_topic(TOPIC, min_isr=2)
        self.create_topic(IDLE_TOPIC, min_isr=2)

    def create_topic(self, name, min_isr):
        """Each broker leads one partition."""
        kafka, brokers = self._kafka, sorted(self._kafka.brokers)
        for partition in kafka.create_topic(
            name, len(brokers), {"min.insync.replicas": min_isr}, replicas=3
        ).partitions:
            kafka.reassign(*partition.place, (brokers * 2)[partition.index :][:3])
            kafka.finish_reassignments()
            kafka.elect(partition, preferred=True)

    def start(self):
        self._step()

    def stop(self):
        if self._timer is not None:
            self._timer.cancel()

    def heal(self):
        self.stop()

    def _find_sick(self):
        self._kafka.refusing_leaders = {
            process.id for process in self._cluster.nodes.processes.values() if self.makes_sick(process)
        }
        self._kafka.closed_brokers = self._kafka.refusing_leaders if self.refuses_operator else set()

    def _drop_late_followers(self):
        """As on real brokers, an idle partition loses a follower that hadn't fetched before its leader fell sick."""
        for partition in self._kafka.topics[IDLE_TOPIC].partitions:
            is_whole = len(partition.isr) == len(partition.replicas)
            if is_whole and partition.leader in self._kafka.refusing_leaders:
                follower = next(node for node in partition.isr if node != partition.leader)
                self._kafka.fall_behind(follower, [partition.place], missing_bytes=0)

    def _step(self):
        kafka = self._kafka
        self._find_sick()
        kafka.shrink_isrs()
        self._drop_late_followers()
        self._copy()
        if self.trickles:
            self._trickle()
        busy = [one for name in self.topics for one in kafka.topics[name].partitions if self.is_busy(one)]
        if all([self._write(partition) for partition in busy]):  # noqa: C419 - each partition gets its write
            self.refused_since = None
        elif self.refused_since is None:
            self.refused_since = self.simulation.now
        self._timer = self._cluster.later(STEP_SECONDS, self._step)

    def _copy(self):
        self._kafka.finish_reassignments()
        for (partition, node), size in list(self.backlogs.items()):
            partition.behind[node] -= size
            if partition.behind[node] <= 0:
                del self.backlogs[partition, node]
        behind = {node for _, node in self.backlogs}
        for process in self._cluster.nodes.processes.values():
            if process.timer is None and process.id not in behind:
                self._kafka.catch_up(process.id)

    def _trickle(self):
        for partition in self._kafka.topics[TOPIC].partitions:
            if partition.leader in self._kafka.refusing_leaders and partition.isr == [partition.leader]:
                partition.unreplicated = max(partition.unreplicated, _TRICKLE_BACKLOG)
                partition.trickled += 2  # one more than the leader gets

    def _write(self, partition):
        self._kafka.produce_without_waiting(partition)
        try:
            self._kafka.produce(*partition.place, "a record")
        except RefusalError:
            return False
        return True
