"""Brokers that stay away, lost volumes, unclean elections, and restarts while no new pod can start."""

import re

import yaml

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.cluster import DEATHS, NO_SOAKS, has_no_racks
from harness.simulation.subjects.operations.nodes import Behavior
from harness.simulation.subjects.production.machines import find_claim_name

_NOTICE_SECONDS = 120
"""Time in which Kubernetes and the operator notice that a machine is lost."""
_REASON = "the disk is lost, INC-4711"


class Failovers(Subject):
    name = "failovers"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._nodes, self._kafka = simulation.cluster, simulation.cluster.nodes, simulation.kafka

    @action(2, patience=("10m", "4h", "Never"), death=DEATHS, when=has_no_racks)
    def lose_broker(self, patience, death):
        cluster, moves = self._cluster, self.simulation.moves
        broker = self._begin(death)
        had = moves.list_partitions(broker.id)
        cluster.apply(failover={"replaceAfter": patience})
        self._nodes.lose_machine(broker.machine)
        promise = "a broker's replicas go to other brokers after replaceAfter, and no sooner"
        cluster.pass_time(60, jumps=(45,))
        cluster.pass_time(to_seconds(patience.replace("Never", "9d")) - 70, jumps=(4000, 86_400 * 9))
        cluster.pass_time(5)
        is_untouched = moves.list_partitions(broker.id) == had and not any(one.moving for one in had)
        cluster.require(promise, is_untouched, "they move early")
        if patience != "Never":
            cluster.expect(promise, lambda: not moves.list_partitions(broker.id), seconds=400, jump=100)
        self._nodes.restore_machine(broker.machine)
        self._await_return(broker)
        cluster.require("a broker that returns has its replicas again", moves.list_partitions(broker.id) == had)

    @action(1, after_upgrade=(False, True), when=has_no_racks)
    def fail_upgrade_without_broker(self, after_upgrade):
        """A broker's machine is dead, and others have its replicas. One upgrade may complete before the next fails."""
        cluster = self._cluster
        broker = self._begin()
        self._nodes.lose_machine(broker.machine)
        cluster.pass_time(2 * 3600, until=lambda: not self.simulation.moves.list_partitions(broker.id), jumps=(1900,))
        if after_upgrade:
            cluster.change_revision()
            cluster.apply(upgrade=NO_SOAKS)
            cluster.pass_time(1)
            promise = "an upgrade goes on without a node that is away and has no replicas"
            cluster.expect(promise, lambda: cluster.read_upgrade().get("phase") == "Complete", seconds=120)
        proven = {name: pool.get("jvm", {}) for name, pool in cluster.pools.items()}
        put_back = cluster.change_revision(Behavior(busy=0.99))
        cluster.apply(upgrade={})
        promise = "a failing canary is rolled back, also while a node without replicas is away"
        cluster.expect(promise, lambda: cluster.read_reason() == "UpgradeRolledBack", seconds=200, jump=32)
        self._nodes.restore_machine(broker.machine)
        cluster.expect("a node returns with its machine", lambda: cluster.is_serving(broker.id))
        for name, jvm in proven.items():
            for process in cluster.list_pool(name):
                cluster.check_java(process, jvm)
        put_back()
        self._await_return(broker)

    @action(1.5, policy=("Retain", "Replace", "Replace"), death=DEATHS, when=has_no_racks)
    def lose_local_volume(self, policy, death):
        cluster, server = self._cluster, self.simulation.kubernetes
        broker = self._begin(death)

        def read_volume():
            claim = server.peek("PersistentVolumeClaim", CLUSTER.namespace, find_claim_name(broker.pod))
            return claim and claim["spec"].get("volumeName")

        volume = read_volume()
        zonal = server.peek("PersistentVolume", None, volume)["spec"]
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [broker.machine]}]}
        local = {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
        server.put({"kind": "PersistentVolume", "metadata": {"name": volume}, "spec": local})
        cluster.apply(failover={"lostVolume": policy})
        self._nodes.lose_machine(broker.machine, is_deleted=True)
        promise = "a volume that is lost with its machine is kept or replaced, as lostVolume says"
        if policy == "Replace":
            cluster.expect(promise, lambda: cluster.is_serving(broker.id), seconds=_NOTICE_SECONDS, jump=30)
        else:
            cluster.pass_time(1800, jumps=(6, 1800))
            cluster.require(promise, cluster.read_reason() == "MachineLost")
        cluster.require(promise, (read_volume() == volume) == (policy == "Retain"), read_volume())
        self._nodes.restore_machine(broker.machine)
        server.put({"kind": "PersistentVolume", "metadata": {"name": volume}, "spec": zonal})
        self._await_return(broker)

    @action(2, mistake=("topicId", "leaderEpoch", "abandon"), death=DEATHS, when=has_no_racks)
    def lose_last_replica(self, mistake, death):
        """The owner follows the manual, but at first gets one line of the confirmation wrong."""
        simulation, cluster, kafka = self.simulation, self._cluster, self._kafka
        broker, since = self._begin(death), simulation.now
        topic = kafka.create_topic("departures", 2, {"min.insync.replicas": 1}, placements=[[broker.id, 0]] * 2)
        other, partition = topic.partitions
        kafka.fall_behind(0, [other.place, partition.place])
        self._nodes.lose_machine(broker.machine)

        def allow(confirmation):
            entry = {"topic": topic.name, "partition": partition.index, "reason": _REASON, **confirmation}
            cluster.apply(failover={"uncleanElection": [entry]})

        def read_confirmation():
            message = simulation.get_condition(CLUSTER).get("message", "")
            lines = re.search(r"topicId: \S+, leaderEpoch: \d+, abandon: \[[\d, ]+\]", message)
            return lines and yaml.safe_load(f"{{{lines[0]}}}")

        allow({})
        cluster.expect("the condition has the lines that allow an unclean election", read_confirmation, _NOTICE_SECONDS)
        confirmation = read_confirmation()
        wrong = {"topicId": "3kD1Zq0nQ0eZc3s1lJ3cYw", "leaderEpoch": confirmation["leaderEpoch"] + 1, "abandon": []}
        allow(confirmation | {mistake: wrong[mistake]})
        cluster.pass_time(10)
        promise = "an unclean election happens with a consent that names it exactly, and only then"
        cluster.require(promise, partition.leader is None, f"{mistake} was wrong")
        allow(confirmation)
        cluster.expect(promise, lambda: partition.leader == 0)
        cluster.require(promise, other.leader is None, "another partition has a leader too")

        def is_recorded():
            records = simulation.get_status(CLUSTER).get("uncleanElections", ())
            told = [one.text for one in simulation.find_notices(CLUSTER, since) if one.reason == "UncleanElection"]
            is_audited = any(one["topicId"] == topic.id and one.get("audited") for one in records)
            return is_audited and all(text.endswith(_REASON) for text in told if "Reason given" in text)

        cluster.expect("an unclean election is recorded with its reason", is_recorded, seconds=90, jump=30)
        cluster.apply(failover={})
        self._nodes.restore_machine(broker.machine)
        self._await_return(broker)
        kafka.delete_topic(topic.name)

    @action(0.5, cause=("rollback", "certificates"), when=has_no_racks)
    def restart_without_machines(self, cause):
        """From now on, no machine has room for a new pod of the pool ``brokers``."""
        cluster = self._cluster
        cluster.begin_episode(brokers=3)
        brokers = [process.id for process in cluster.list_pool("brokers")]
        if cause == "rollback":
            put_back = cluster.change_revision(pools=["brokers"])
            cluster.apply(upgrade=NO_SOAKS | {"soakSeconds": 3600})
            promise = "an upgrade goes on as soon as no soak is left"
            cluster.expect(promise, lambda: sum(one.back is not None for one in cluster.restarts) == 3, seconds=90)
            self._nodes.without_machine.update(brokers)
            put_back()
        else:
            self._nodes.without_machine.update(brokers)
            # Nodes reload all their other certificates without a restart.
            self.simulation.annotate(CLUSTER, {"sluice.dev/rotate-quorum-ca": str(self.simulation.now)})
        cluster.pass_time(5 * 3600, jumps=(70, 3700))
        away = [node for node in brokers if not cluster.is_serving(node)]
        promise = "restarts go on without one node that doesn't come back, and wait at the second"
        cluster.require(promise, len(away) == 2, f"{away} are away")
        self._nodes.without_machine.clear()
        self._nodes.play_soon()
        cluster.end_episode()

    def _begin(self, death=None):
        """Begin an episode; returns the process of a broker that has replicas, and is no controller."""
        cluster = self._cluster
        cluster.begin_episode(brokers=max(1, cluster.pools["brokers"]["replicas"]), death=death)
        cluster.apply()
        return cluster.list_pool("brokers")[0]

    def _await_return(self, broker):
        self._cluster.expect("a node returns with its machine", lambda: self._cluster.is_serving(broker.id))
        self._cluster.end_episode()
