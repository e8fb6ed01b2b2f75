"""Sick leaders, the faults that only look like them, and what people and Sluice do about them.

``broker`` is an index into the cluster's brokers. With ``death``, the operator dies after that number of writes, which
are counted from shortly before the stop.
"""

from contextlib import contextmanager

from harness.simulation.kubernetes.evictions import evict, may_evict
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.operations.probe import PROBE_TOPIC
from harness.simulation.subjects.production.requests import run_node_command
from harness.simulation.subjects.sickness.producers import TOPIC

SICK_OPTION = "-Drefuse.followers=true"
_BROKERS = (0, 1, 2)
_DEATHS = (None, None, None, *range(1, 6))
_MANY_PARTITIONS = 110
_OUTAGE_SECONDS = 200
_NOTICE_SECONDS = 150
"""Kafka's 30 seconds, a minute between reconciliations, and a minute for followers that have just started."""
_PATIENCE_SECONDS = 140
"""The manual's two minutes, and some reconciliations."""


def _has_option(process):
    return any(SICK_OPTION in one.get("value", "") for one in process.pod["spec"]["containers"][0]["env"])


class SickLeaders(Subject):
    name = "sick"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self._producers, self._stops = simulation.producers, simulation.stops
        self._changes = 0

    # A person acts

    @action(2, remedy=("none", "none", "revert", "fix"), death=_DEATHS)
    def upgrade_to_sick_canary(self, remedy, death):
        """The change makes brokers refuse their followers. The user may take it back, or fix it, before Sluice does."""
        with self.episode():
            group = self._find_group_of_brokers()
            before = dict(group.fields)
            self._stops.is_wanted = lambda _: True
            self._producers.makes_sick = _has_option
            self._set_option(group, SICK_OPTION)
            self._cluster.expect("a canary gets the change", lambda: self._kafka.refusing_leaders, 400)
            [canary] = self._kafka.refusing_leaders
            # The probe's failures may end the upgrade before the canary has dropped its followers.
            is_noticed = lambda: self.is_reported(canary) or not self._kafka.refusing_leaders  # noqa: E731
            self._cluster.expect("a sick leader is reported", is_noticed, 2 * _NOTICE_SECONDS)
            is_alone = bool(self._kafka.refusing_leaders)
            self.simulation.operator.writes_left = death
            if remedy == "fix":
                self._set_option(group, "-Drefuse.followers=false")
            elif remedy == "revert":
                group.fields = before
                self._cluster.apply()
            self._cluster.expect("a sick canary is rolled back", lambda: not self._kafka.refusing_leaders, 90)
            self._expect_writes(30)
            if is_alone:
                self._check_last_stop(canary, death)
            if remedy == "none":
                group.fields = before
                self._cluster.apply()

    @action(1.5, broker=_BROKERS, death=_DEATHS)
    def restart_sick_leader(self, broker, death):
        with self.episode():
            node = self.make_sick(broker)
            self._cluster.run_for(_PATIENCE_SECONDS)
            self.simulation.operator.writes_left = death
            self.request_restart(node)
            self._expect_writes(60)
            self._check_last_stop(node, death)

    @action(1, broker=_BROKERS)
    def evict_sick_leader(self, broker):
        with self.episode():
            node = self.make_sick(broker)
            self._cluster.expect("a sick leader may be evicted", lambda: node in self.list_evictable(), 30)
            if self.list_evictable() != [node]:
                self.simulation.violate("a sick leader's successors aren't evicted", self.list_evictable())
            self._stops.is_evicting = True
            evict(self.simulation.kubernetes, CLUSTER.namespace, self._cluster.nodes.processes[node].name)
            self._stops.is_evicting = False
            self._expect_writes(30)

    @action(1, broker=_BROKERS)
    def lack_eligible_replica(self, broker):
        """With a minimum of one, the leader goes on committing alone, so no follower is eligible."""
        with self.episode("Restart"):
            self._producers.create_topic("loose", min_isr=1)
            self._producers.topics.append("loose")
            node = self.make_sick(broker)
            self.request_restart(node)
            self._cluster.run_for(_PATIENCE_SECONDS)
            message = self.simulation.get_condition(CLUSTER)["message"]
            if node in self.list_evictable() or "delete its pod" not in message:
                self.simulation.violate("without an eligible replica, the message says what a person can do", message)
            self._producers.topics.remove("loose")
            self._kafka.delete_topic("loose")
            self._expect_writes(60)

    # Sluice acts

    @action(2, broker=_BROKERS, death=_DEATHS)
    def cure_by_restart(self, broker, death):
        with self.episode("Restart"):
            node = self.make_sick(broker)
            began = self._producers.refused_since
            self.await_unasked_stop(node, death)
            self._expect_writes(20)
            outage = self.simulation.now - began
            if death is None and self._cluster.has_probe and outage > _OUTAGE_SECONDS:
                self.simulation.violate("writes return within 200 seconds", f"after {outage:.0f} s")
            self._check_last_stop(node, death)

    @action(3, broker=_BROKERS, death=_DEATHS, end=("request", "spec", "need"))
    def relapse(self, broker, death, end):
        with self.episode("Restart"):
            node = self.keep_stopped(broker, death)
            if end == "request":
                self.request_restart(node)
            elif end == "spec":
                self._cluster.config["log.retention.hours"] = str(720 + self._count_change())
                self._cluster.apply()
            else:
                partition = next(one for one in self._kafka.topics[TOPIC].partitions if node in one.replicas)
                other = self._cluster.nodes.processes[partition.isr[-1]]
                self._cluster.nodes.hang(other.id)
                self._cluster.later(60, lambda: self._cluster.nodes.wake(other))
            promise = "a stopped broker starts on request, when the spec changes, and when it is needed"
            self._cluster.expect(promise, lambda: node in self._cluster.nodes.processes, 20)
            # It is still sick, and `Stops` reports a third stop.
            self._cluster.expect("a sick leader is reported", lambda: self.is_reported(node), 2 * _NOTICE_SECONDS)
            self._cluster.run_for(_PATIENCE_SECONDS)

    @action(1, broker=_BROKERS)
    def move_symptom(self, broker):
        with self.episode("Restart"):
            self.await_unasked_stop(self.make_sick(broker))
            self._cluster.expect("the cluster recovers", self._cluster.is_settled, 200)
            self.make_sick((broker + 1) % len(_BROKERS))
            self._cluster.run_for(_PATIENCE_SECONDS)

    @action(1, is_epilogue=True, broker=_BROKERS, death=_DEATHS)
    def cure_by_change(self, broker, death):
        """The spec changes long before Sluice would stop the sick leader by itself."""
        with self.episode("Restart"):
            cluster, stops = self._cluster, self._stops
            node = self.make_sick(broker)
            count = len(stops.all)
            self.simulation.operator.writes_left = death
            self.change_brokers()
            promise = "if Sluice may stop a sick leader, that broker is the first to get a change"
            cluster.expect(promise, lambda: len(stops.all) > count, 60)
            self._expect_writes(30)
            if stops.all[count].node != node:
                self.simulation.violate(promise, stops.all[count:])

    @action(1, is_epilogue=True, broker=_BROKERS)
    def serve_trickle(self, broker):
        """The followers' lag falls, but so slowly that they would need months."""
        with self.episode("Restart"):
            self._producers.trickles = True
            self.await_unasked_stop(self.make_sick(broker))
            self._expect_writes(20)

    @action(1, is_epilogue=True, broker=_BROKERS, brokers=(6, 9), newcomer=("idle", "empty"))
    def sicken_grown_cluster(self, broker, brokers, newcomer):
        """The cluster grows, and a new broker follows the sick leader. Under all other leaders it is idle, or empty.

        That follower can't show whose fault its lag is, and must not hide the followers that can. An idle one is the
        only follower of many partitions, which come before the one partition that has other followers.
        """
        cluster, producers = self._cluster, self._producers
        cluster.layout.brokers.replicas += brokers - cluster.layout.count_brokers()
        with self.episode("Restart"):
            cluster.expect("the cluster grows", lambda: len(self._kafka.brokers) == brokers and self._is_calm(), 900)
            *others, new = cluster.list_brokers()
            leader = others.pop(broker)
            if newcomer == "idle":
                placements = [*[[leader, new]] * _MANY_PARTITIONS, [leader, *others[:2]]]
            else:
                self._move_replicas_off(new, others)
                placements = [[leader, others[0], new]]
            placements.append([others[2], *others[:2]])
            topic = self._kafka.create_topic("clicks", config={"min.insync.replicas": 2}, placements=placements)
            producers.topics = [topic.name]
            self.await_unasked_stop(self.make_sick(broker))
            # A partition with two replicas accepts writes only when the stopped broker is back.
            producers.is_busy = lambda one: len(one.replicas) > one.min_isr
            self._expect_writes(20)
            producers.topics = [TOPIC]
            self._kafka.delete_topic(topic.name)

    def _move_replicas_off(self, node, targets):
        for partition in self._kafka.list_partitions(node):
            if partition.topic.name != PROBE_TOPIC:
                target = next(one for one in targets if one not in partition.replicas)
                self._kafka.reassign(*partition.place, [target if one == node else one for one in partition.replicas])
        self._kafka.finish_reassignments()

    # No leader is sick. `Stops` reports any stop, and any blame.

    @action(2, broker=_BROKERS, fault=("frozen", "stalled", "all stalled", "catching up"))
    def trouble_followers(self, broker, fault):
        """Only one partition is busy, and it has a single follower, so that its leader is alone in sync."""
        with self.episode("Restart"):
            kafka = self._kafka
            kafka.create_topic("misconfigured", len(kafka.brokers), {"min.insync.replicas": 2}, replicas=1)
            partition = kafka.topics[TOPIC].partitions[broker]
            replicas = list(partition.replicas)
            follower = next(node for node in replicas if node != partition.leader)
            kafka.reassign(*partition.place, [partition.leader, follower])
            self._producers.is_busy = lambda one: fault == "all stalled" or one is partition
            process = self._cluster.nodes.processes[follower]
            if fault == "frozen":
                self._cluster.nodes.hang(follower)
            elif fault == "catching up":
                before = partition.size
                for _ in range(100):
                    kafka.produce(*partition.place, "a record")
                kafka.fall_behind(follower, [partition.place], missing_bytes=partition.size - before)
                self._producers.backlogs[partition, follower] = (partition.size - before) // 50
            else:
                kafka.stalled_followers |= {follower} if fault == "stalled" else set(kafka.brokers)
            self._cluster.run_for(240)
            self._cluster.nodes.wake(process)
            kafka.delete_topic("misconfigured")
            kafka.reassign(*partition.place, replicas)

    # Steps

    @contextmanager
    def episode(self, policy=None):
        """Begins with a settled cluster whose earlier stops no longer count, and ends the faults afterwards."""
        cluster = self._cluster
        cluster.fields["failover"] = {"sickLeader": policy} if policy else {}
        cluster.apply()
        cluster.pass_time(3700, jumps=(3700,))
        self._producers.start()
        cluster.run_for(10)
        yield
        self.simulation.operator.writes_left = None
        self._producers.reset()
        cluster.expect("once the faults have ended, the cluster is ready", self._is_calm, 900)
        self._producers.stop()
        self._stops.is_wanted = lambda _: False

    def make_sick(self, broker, *, lasts=False):
        """Returns the broker's id when Sluice reports it. Unless the sickness ``lasts``, a restart cures it."""
        node = self._cluster.list_brokers()[broker]
        sick = self._cluster.nodes.processes[node]
        self._producers.makes_sick = lambda process: process.id == node if lasts else process is sick
        self._cluster.expect("a sick leader is reported", lambda: self.is_reported(node), _NOTICE_SECONDS)
        return node

    def keep_stopped(self, broker, death=None):
        """Let a broker relapse, and return its id when Sluice has kept it stopped for a while."""
        node = self.make_sick(broker, lasts=True)
        self.await_unasked_stop(node)
        self._expect_writes(20)
        self._cluster.expect("a sick leader is reported", lambda: self.is_reported(node), 2 * _NOTICE_SECONDS)
        self.await_unasked_stop(node, death)
        self._expect_writes(20)
        self.simulation.start_operator()
        self._cluster.run_for(90)
        ready = self.simulation.get_condition(CLUSTER)
        if node in self._cluster.nodes.processes or ready["reason"] != "SickLeader":
            self.simulation.violate("a broker that relapses is kept stopped, with an alert", ready)
        return node

    def await_unasked_stop(self, node, death=None):
        """An operator that dies watches the leader for two minutes again."""
        count = len(self._stops.automatic)
        self._cluster.run_for(100)
        self.simulation.operator.writes_left = death
        seconds = _PATIENCE_SECONDS * (1 if death is None else 2) - 100
        promise = "Sluice stops a sick leader if the spec allows it"
        self._cluster.expect(promise, lambda: [one.node for one in self._stops.automatic[count:]] == [node], seconds)

    def change_brokers(self):
        """Apply a harmless change that needs a rolling restart."""
        self._stops.is_wanted = lambda _: True
        self._set_option(self._find_group_of_brokers(), "-Drefuse.followers=false")

    def request_restart(self, node):
        process = self._cluster.nodes.processes.get(node)
        self._stops.is_wanted = lambda one: one is process
        run_node_command(self.simulation, "restart", node, "--timeout=10s", "--no-wait")

    def is_reported(self, node):
        ready = self.simulation.get_condition(CLUSTER)
        is_named = f"(broker {node}) is a sick leader" in ready["message"]
        return (ready["status"], ready["reason"]) == ("False", "SickLeader") and is_named

    def list_evictable(self):
        running = sorted(self._cluster.nodes.processes.items())
        return [node for node, one in running if may_evict(self.simulation.kubernetes, CLUSTER.namespace, one.name)]

    def _is_calm(self):
        is_in_sync = all(not partition.behind for partition in self._kafka.list_partitions())
        return is_in_sync and self._cluster.is_settled()

    def _expect_writes(self, seconds):
        self._cluster.expect("all partitions accept writes again", lambda: not self._producers.refused_since, seconds)

    def _check_last_stop(self, node, death):
        """An operator that dies right after the stop publishes no Event."""
        stop = next(one for one in reversed(self._stops.all) if one.node == node and one.at_stake is not None)
        if death is None:
            self._stops.check_event(stop)

    def _find_group_of_brokers(self):
        return next(group for group in self._cluster.layout.groups if "broker" in group.roles)

    def _set_option(self, group, option):
        group.fields = group.fields | {"jvm": {"options": [option, f"-Dchange={self._count_change()}"]}}
        self._cluster.apply()

    def _count_change(self):
        self._changes += 1
        return self._changes
