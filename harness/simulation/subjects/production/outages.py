"""Drains and faults; and the checks that partitions and the quorum stay available, and that drains can go on."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from harness.simulation import processes
from harness.simulation.kubernetes.evictions import evict, may_evict
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.machines import ZONES, find_claim_name, find_zone, measure_claim
from harness.simulation.subjects.production.pod_status import State

PATIENCE = range(0, 40, 2)
"""A reconciliation makes about thirty requests."""
EITHER = (False, True)
_RECOVERIES = ("5m", "25m", "25m", "110m", "4h")
_GRACE_SECONDS = 420
"""The manual's five minutes after which an absent node without replicas blocks nothing, and two reconciliations."""
_DRAIN_SECONDS = 3600
"""GKE respects a budget for so long, and then deletes the pod."""
_RETRY_SECONDS = 10
"""Karpenter and the cluster autoscaler repeat a refused eviction after so long at most, and kubectl sooner."""


def list_brokers(outages):
    return outages.simulation.cluster.list_brokers()


def _list_nodes(outages):
    return outages.simulation.cluster.list_nodes()


def _is_serving(outages, node, **_):
    return outages.simulation.cluster.is_serving(node)


@dataclass
class _Drain:
    """Machines that are cordoned. ``patience``: how many of the operator's requests pass before an allowed eviction."""

    machines: list
    patience: int
    waited: int = 0
    version: int = 0
    allowed: Sequence = ()
    """The processes that may be evicted, as of this resource version."""
    deadline: Any = None
    """The timer of a drain that gives up. Such a drain also repeats its evictions by the clock."""
    refused_at: float = 0
    passed_over: list = field(default_factory=list)
    """The pods that a rolling restart has stopped since the drain's last eviction, when the drain could have gone."""


class Outages(Subject):
    """Faults end after their ``time``, or with the history."""

    name = "outages"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._nodes = simulation.cluster, simulation.cluster.nodes
        self._drain, self.is_evicting = None, False
        self._ends = {}
        self._failed_in = {}
        """By node: the number of the latest reconciliation that had begun when the node failed, or was evicted."""
        self._evicted = set()
        self._lost = set()
        """The nodes that have lost their machine, and haven't opened their logs since."""
        self._returned_in = {}
        """By node: the number of the latest reconciliation that had begun when such a node opened its logs."""
        self._blocked_since = None
        self.list_pinned = list
        """Lists the nodes that wouldn't come back from an eviction with their data."""
        self.controls_budget = lambda: True
        """Returns false while Kubernetes keeps Sluice from deciding which evictions are granted."""

    def prepare(self):
        cluster = self._cluster
        cluster.before_request.append(self._continue_drain)
        cluster.after_reconciliation.append(self._check_drains)
        cluster.nodes.on_stop += [self._check_stop, self._note_restart]
        cluster.nodes.on_change.append(self._note_return)

    # Drains

    @action(2, node=_list_nodes, machines=(1, 2, 3, 4), patience=PATIENCE, gives_up=EITHER, is_tainted=EITHER)
    def drain(self, node, machines, patience, gives_up=False, is_tainted=False):
        """Drain the machines of a node and of the following ones at once, as an upgrade of a node group does.

        ``gives_up``: it deletes the remaining pods after an hour. ``is_tainted``: a taint takes the cordon's place.
        """
        self._end_drain()
        ids = self._cluster.list_nodes()
        chosen = [*(one for one in ids if one >= node), *(one for one in ids if one < node)][:machines]
        self._drain = _Drain(list(dict.fromkeys(self._nodes.processes[one].machine for one in chosen)), patience)
        for machine in self._drain.machines:
            (self._nodes.machines.taint if is_tainted else self._nodes.machines.cordon)(machine)
        if gives_up:
            self._drain.deadline = self._cluster.later(_DRAIN_SECONDS, self._give_up_drain)
            self._drain.refused_at = self.simulation.now
        self._continue_drain()

    @action(0.4, node=_list_nodes, time=("20m", "6h"))
    def cordon_without_draining(self, node, time):
        def release():
            if machine not in self._list_draining():
                self._nodes.machines.release(machine)

        machine = self._nodes.processes[node].machine
        self._nodes.machines.cordon(machine)
        self.end_after(time, release)

    def _continue_drain(self):
        if (drain := self._drain) is None:
            return
        server, running = self.simulation.kubernetes, list(self._nodes.processes.values())
        for machine in [one for one in drain.machines if all(process.machine != one for process in running)]:
            drain.machines.remove(machine)
            self._nodes.machines.release(machine)
        left = [one for one in running if one.machine in drain.machines and not one.is_stopping]
        if drain.version != server.version:
            drain.version = server.version
            drain.allowed = [one for one in left if may_evict(server, CLUSTER.namespace, one.name)]
        drain.waited = drain.waited + 1 if drain.allowed else 0
        if not drain.allowed:
            drain.refused_at = self.simulation.now
        is_retried = drain.deadline is not None and self.simulation.now - drain.refused_at >= _RETRY_SECONDS
        if drain.waited > drain.patience or is_retried:
            self.is_evicting, drain.waited = True, 0
            drain.passed_over.clear()
            for process in drain.allowed:
                evict(server, CLUSTER.namespace, process.name)
            self.is_evicting = False
        if not drain.machines:
            self._end_drain()

    def _give_up_drain(self):
        waiting = self._list_awaiting_eviction()
        # The first restart may have been decided before the drain began.
        if waiting and len(restarted := self._drain.passed_over) > 1:
            details = f"a drain deletes {waiting[0].name} after an hour, in which Sluice has restarted {restarted}"
            self._cluster.report("a rolling restart lets a waiting drain go first", details)
        for process in waiting:
            self.note_failure(process.id)
            self.simulation.kubernetes.delete("Pod", CLUSTER.namespace, process.name, gracefully=True)
        self._drain.deadline = None

    def _list_draining(self):
        return self._drain.machines if self._drain else []

    def _list_awaiting_eviction(self):
        machines = self._list_draining()
        return [one for one in self._nodes.processes.values() if one.machine in machines and not one.is_stopping]

    def _end_drain(self):
        for machine in self._list_draining():
            self._nodes.machines.release(machine)
        if self._drain and self._drain.deadline:
            self._drain.deadline.cancel()
        self._drain = None

    # Faults

    @action(
        1,
        zone=ZONES,
        time=("3m", "20m", "3h"),
        is_deleted=(False, True),
        when=lambda outages, **_: not outages._nodes.machines.lost,
    )
    def lose_zone(self, zone, time, is_deleted):
        self._lose([one for one in self._nodes.machines.names if find_zone(one) == zone], time, is_deleted=is_deleted)

    @action(1.5, node=_list_nodes, time=("3m", "20m", "3h"), when=_is_serving)
    def lose_machine(self, node, time):
        """The cloud takes a spot machine back, and has no room for the node's next pod."""

        def find_room():
            self._nodes.without_machine.discard(node)
            self._nodes.play_soon()

        self._nodes.without_machine.add(node)
        self._lose([self._nodes.processes[node].machine], "1m", is_deleted=True)
        self.end_after(time, find_room)

    @action(1, node=list_brokers, recovery=_RECOVERIES, when=_is_serving)
    def reboot_machine(self, node, recovery):
        self._nodes.recoveries[node] = to_seconds(recovery)
        self._lose([self._nodes.processes[node].machine], "30s", is_deleted=False)

    @action(1.5, node=list_brokers, recovery=_RECOVERIES, when=_is_serving)
    def make_next_stop_unclean(self, node, recovery):
        """The broker has grown so large that its grace period doesn't suffice for closing its logs."""
        self._nodes.recoveries[node] = to_seconds(recovery)

    @action(1.5, node=list_brokers, time=("90s", "8m"), when=_is_serving)
    def lag(self, node, time):
        if node not in self._nodes.lagging:
            self._failed_in[node] = self._cluster.begun
            self._nodes.lagging.add(node)
            self.simulation.kafka.fall_behind(node, missing_bytes=2**20)
            self.end_after(time, lambda: self._nodes.let_catch_up(node))

    @action(0.6, node=list_brokers, time=("10m", "2h"), when=_is_serving)
    def fill_disk(self, node, time):
        """After that time, somebody grows the volume."""
        claim = find_claim_name(self._nodes.processes[node].pod)
        self._failed_in[node] = self._cluster.begun
        self._nodes.fill_disk(node)
        self.end_after(time, lambda: self._grow(claim))

    @action(0.4, node=list_brokers, when=_is_serving)
    def grow_volume(self, node):
        """As an autoscaler of volumes does."""
        self._grow(find_claim_name(self._nodes.processes[node].pod))

    def lose_all_machines(self, time):
        self._lose(sorted({process.machine for process in self._nodes.processes.values()}), time, is_deleted=False)

    def _grow(self, name):
        server = self.simulation.kubernetes
        if claim := server.peek("PersistentVolumeClaim", CLUSTER.namespace, name):
            patch = {"spec": {"resources": {"requests": {"storage": f"{measure_claim(claim) // 2**30 + 30}Gi"}}}}
            server.merge("PersistentVolumeClaim", CLUSTER.namespace, name, patch, manager="autoresizer")

    def _lose(self, machines, time, *, is_deleted):
        def restore():
            for machine in machines:
                self._nodes.restore_machine(machine)

        for process in self._nodes.processes.values():
            if process.machine in machines:
                self._failed_in[process.id] = self._cluster.begun
                self._lost.add(process.id)
        for machine in machines:
            self._nodes.lose_machine(machine, is_deleted=is_deleted)
        self.end_after(time, restore)

    def note_failure(self, node):
        """Sluice isn't expected to know of this node's failure before it has reconciled."""
        self._failed_in[node] = self._cluster.begun

    def end_after(self, time, end):
        """Call ``end`` after that time, or when the history ends."""

        def call():
            del self._ends[end]
            end()

        self._ends[end] = self._cluster.later(to_seconds(time), call)

    def heal(self):
        self._end_drain()
        for end, timer in self._ends.items():
            timer.cancel()
            end()
        self._ends.clear()

    # Checks

    def _note_return(self, process):
        if process.id in self._lost and process.state in (State.RECOVERING, State.SERVING):
            self._lost.remove(process.id)
            self._returned_in[process.id] = self._cluster.begun

    def _check_stop(self, process):
        """A node is told to stop: by Sluice, or by an eviction that Sluice's budget allows."""
        cluster, kafka = self._cluster, self.simulation.kafka
        if process.state is State.OFF or not (self.is_evicting or processes.CURRENT.get()):
            return
        if self.is_evicting and not self.controls_budget():
            self.note_failure(process.id)
            return
        who = f"an eviction of {process.name}" if self.is_evicting else f"Sluice's stop of {process.name}"
        unforeseen = self._list_unforeseen()
        # A node without a machine may be evicted, and Sluice needs a reconciliation to see that it is back.
        is_state_known = process.id not in unforeseen and self._returned_in.get(process.id, -1) < cluster.finished
        if self.is_evicting and process.state is State.RECOVERING and is_state_known:
            cluster.report("a broker that recovers its logs is left alone", f"{who} is granted")
        going = {one.id for one in self._nodes.processes.values() if one.is_stopping} - unforeseen | {process.id}
        others = self._describe_circumstances(process)
        for partition in self._list_protected(process.id):
            adding = partition.moving[0] if partition.moving else ()
            left = {*partition.isr, *(unforeseen.intersection(partition.replicas).difference(adding))} - going
            if process.id in partition.isr and len(left) < partition.min_isr:
                details = f"{who} leaves {partition.place} on {partition.replicas} with {sorted(left)}{others}"
                cluster.report("Sluice never takes a partition below its minimum of in-sync replicas", details)
        voters = kafka.list_running_voters()
        left = {*voters, *unforeseen.intersection(kafka.voters)} - going
        if process.id in voters and len(left) <= len(kafka.voters) // 2:
            details = f"{who} leaves {sorted(left)} of the voters {sorted(kafka.voters)}{others}"
            cluster.report("Sluice never takes the quorum below its majority", details)
        if self.is_evicting:
            self._evicted.add(process.id)
            self._failed_in[process.id] = cluster.begun
        else:
            self._failed_in.pop(process.id, None)

    def _note_restart(self, process):
        """Note that Sluice stops a working node at a moment at which the drain could have evicted one instead."""
        if self._drain is None or self._drain.deadline is None or self.is_evicting or not processes.CURRENT.get():
            return
        pod = self.simulation.kubernetes.peek("Pod", CLUSTER.namespace, process.name)
        is_restart = pod is None or "deletionTimestamp" in pod["metadata"]
        is_requested = self.simulation.get_status(CLUSTER).get("restart", {}).get("state") == "Waiting"
        waiting = {one.id for one in self._list_awaiting_eviction()}.difference(self.list_pinned())
        is_healthy = self._is_in_sync() and all(map(self._cluster.is_serving, self._nodes.processes))
        if is_restart and not is_requested and waiting and is_healthy and self.controls_budget():
            self._drain.passed_over.append(process.name)

    def _is_in_sync(self):
        kafka = self.simulation.kafka
        is_whole = all(len(one.isr) == len(one.replicas) for one in kafka.list_partitions())
        return is_whole and len(kafka.list_running_voters()) == len(kafka.voters)

    def _list_protected(self, node):
        """The partitions of a broker that have to stay writable when it stops."""
        return self.simulation.kafka.list_partitions(node)

    def _describe_circumstances(self, process):
        pools = {pool["name"] for pool in self.simulation.get(CLUSTER)["spec"]["nodePools"]}
        is_left = process.pod["metadata"]["labels"]["sluice.dev/pool"] not in pools
        details = "; its pool has left the spec" if is_left else ""
        if self._evicted:
            details += f"; just evicted: {sorted(self._evicted)}"
        return details

    def _list_unforeseen(self):
        """The nodes whose failure Sluice can't know of yet. They count as if they were there.

        Sluice's own stop follows from the reconciliation that runs, and a budget from the latest one that has ended.
        Sluice has to allow for evictions at any moment. But until it has reconciled, Kubernetes alone may grant another
        eviction as soon as the evicted node is ready again.
        """
        cluster = self._cluster
        known = cluster.finished if self.is_evicting else cluster.begun
        unforeseen = {node for node, number in self._failed_in.items() if number >= known}
        self._evicted &= {node for node, number in self._failed_in.items() if number >= cluster.finished}
        return {
            node for node in unforeseen if node not in self._evicted or (self.is_evicting and cluster.is_serving(node))
        }

    def _list_unevictable(self):
        """The pods whose eviction is refused. Beside a pinned node, those on drained machines only take turns."""
        pinned = self.list_pinned()
        free = [one for one in self._nodes.processes.values() if self._cluster.is_serving(one.id)]
        free = [one for one in free if one.id not in pinned]
        refused = [one for one in free if not may_evict(self.simulation.kubernetes, CLUSTER.namespace, one.name)]
        if pinned:
            refused = [one for one in refused if one.machine in self._list_draining()] if refused == free else []
        return [one.name for one in refused]

    def _check_drains(self):
        cluster, now = self._cluster, self.simulation.now
        is_starting = any(
            one.state in (State.STARTING, State.RECOVERING) or (one.is_stopping and one.state is not State.OFF)
            for one in self._nodes.processes.values()
        )
        is_excused = is_starting or not self._is_in_sync() or not self.controls_budget()
        if is_excused or not (blocked := self._list_unevictable()):
            self._blocked_since = None
        elif self._blocked_since is None:
            self._blocked_since = now, cluster.finished
        elif now - self._blocked_since[0] <= _GRACE_SECONDS:
            # The clock may jump past the grace. Only later reconciliations can act on its end.
            self._blocked_since = self._blocked_since[0], cluster.finished
        elif cluster.finished > self._blocked_since[1] + 3:
            message = self.simulation.get_condition(CLUSTER).get("message")
            check = "while all replicas are in sync and all voters run, drains can go on"
            cluster.report(check, f"{blocked[0]} can't be evicted: {message}")

    def check_calm(self):
        if blocked := self._list_unevictable():
            self.simulation.violate("once the faults have ended, drains can go on", f"{blocked[0]} can't be evicted")
