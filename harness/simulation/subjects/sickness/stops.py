"""The checks of every stop of a broker by Sluice or an eviction, and of the broker that the Ready condition blames."""

import re
from typing import NamedTuple

from harness.simulation import processes
from harness.simulation.subject import Subject
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.pod_status import State

_PATIENCE_SECONDS = 120
_HOUR = 3600
_BLAMED = re.compile(r"\(broker (\d+)\) is a sick leader")
_AT_STAKE = re.compile(r"puts (\d+) unreplicated record")


class Stop(NamedTuple):
    """``at_stake``: the records that only this broker had; None if it was alone in no partition."""

    node: int
    time: float
    at_stake: int | None


class Stops(Subject):
    """``is_wanted``: a function of a process that tells whether a person has caused its stop."""

    name = "stops"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self.is_wanted = lambda _: False
        self.is_evicting = False
        self.all, self.automatic = [], []
        self._alone_since = {}

    def prepare(self):
        self._cluster.nodes.on_stop.append(self._check_stop)
        self._cluster.before_request.append(self._note_alone)
        self._cluster.after_reconciliation.append(self._check_blame)

    def list_alone(self, node):
        return [one for one in self._kafka.list_partitions(node) if one.isr == [node] and len(one.replicas) > 1]

    def check_event(self, stop):
        """Records keep arriving between the count and the stop, so the Event may lack those of one step."""
        notices = self.simulation.find_notices(CLUSTER, since=stop.time - 1)
        told = [int(found[1]) for notice in notices if (found := _AT_STAKE.search(notice.text))]
        if not any(0 < number <= stop.at_stake <= number + len(self._kafka.brokers) for number in told):
            self.simulation.violate("the Event says how many records are at stake", f"{told} for {stop}")

    def _note_alone(self):
        alone = {one.isr[0] for one in self._kafka.list_partitions() if len(one.isr) == 1 < len(one.replicas)}
        self._alone_since = {node: self._alone_since.get(node, self.simulation.now) for node in alone}

    def _check_blame(self):
        message = self.simulation.get_condition(CLUSTER).get("message", "")
        for node in map(int, _BLAMED.findall(message)):
            if self.list_alone(node) and node not in self._kafka.refusing_leaders:
                self._cluster.report("only a leader that doesn't serve its followers is called sick", message)

    def _check_stop(self, process):
        if process.state is not State.SERVING or (processes.CURRENT.get() is None and not self.is_evicting):
            return
        alone = self.list_alone(process.id)
        stop = Stop(process.id, self.simulation.now, sum(one.unreplicated for one in alone) if alone else None)
        self.all.append(stop)
        for partition in self._kafka.list_partitions(process.id):
            self._check_partition(partition, process.id)
        voters = [node for node in self._kafka.list_running_voters() if node != process.id]
        if len(voters) <= len(self._kafka.voters) // 2:
            self._cluster.report("the quorum can spare a node that stops", f"{process.name} leaves {voters}")
        if not (self.is_evicting or self.is_wanted(process)):
            self._check_unasked(stop)

    def _check_partition(self, partition, node):
        if partition.isr == [node]:
            if not any(map(self._kafka.is_serving, partition.eligible)):
                check = "the only in-sync replica stops only if an eligible replica can lead"
                self._cluster.report(check, f"broker {node} leaves {partition.place} without a leader")
        elif partition.leader == node and node in self._kafka.refusing_leaders:
            # No write to this partition succeeds now. Its followers can get in sync only under another leader.
            serving = [one for one in partition.replicas if one != node and self._kafka.is_serving(one)]
            if len(serving) < partition.min_isr < len(partition.replicas):
                self._cluster.report("no other partition falls below its minimum", f"{partition.place} has {serving}")
        elif node in partition.isr and len(partition.isr) <= partition.min_isr < len(partition.replicas):
            check = "no other partition falls below its minimum"
            self._cluster.report(check, f"broker {node} stops while {partition.place} is on {partition.isr}")

    def _check_unasked(self, stop):
        report = self._cluster.report
        if self._cluster.fields.get("failover", {}).get("sickLeader") != "Restart":
            report("Sluice stops no broker unasked unless the spec allows it", stop)
        if self._kafka.refusing_leaders != {stop.node}:
            report("Sluice stops only the one leader that is sick", f"{stop}, with {self._kafka.refusing_leaders}")
        if stop.time - self._alone_since.get(stop.node, stop.time) < _PATIENCE_SECONDS:
            report("Sluice stops a leader only after two minutes of sickness", stop)
        recent = [one for one in self.automatic if stop.time - one.time < _HOUR]
        if len(recent) > 1 or any(one.node != stop.node for one in recent):
            report("in an hour, Sluice stops only one broker unasked, and at most twice", [*recent, stop])
        self.automatic.append(stop)
