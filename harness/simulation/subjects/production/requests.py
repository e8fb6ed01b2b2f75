"""The commands for single nodes; and the checks that a requested restart happens once, and that requests are audited.

`Outages` checks every stop of a node against the partitions and the quorum, `Changes` counts the other restarts,
and `BrokerDrains` checks the drains.
"""

import json
from collections import Counter
from dataclasses import dataclass

from harness.simulation import processes
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.machines import ZONES
from harness.simulation.subjects.production.outages import list_brokers

RESTART, DRAIN = "sluice.dev/restart", "sluice.dev/drain"
_AUDIT = "sluice-replay-audit"
_USER = "nora"
_ONCE = "a requested restart happens once"


def _list_nodes(requests):
    return requests.simulation.cluster.list_nodes()


def run_node_command(simulation, verb, node, *flags, user=_USER, **options):
    words = "node", verb, f"{CLUSTER.namespace}/{CLUSTER.name}", str(node), *flags
    return simulation.command(*words, user=user, **options)


def read_audit(kafka):
    """The entries of the audit log, each id once."""
    entries = {}
    if _AUDIT in kafka.topics:
        for record in kafka.topics[_AUDIT].partitions[0].records():
            entry = json.loads(record.value)
            entries.setdefault(entry["id"], entry)
    return list(entries.values())


@dataclass
class _Restart:
    """A request, with the node's process at that time and the number of Sluice's stops for it.

    ``was_cancelled``: the user has tried to withdraw it. ``is_withdrawn``: the command has confirmed that.
    """

    node: int
    process: object
    stops: int = 0
    was_cancelled: bool = False
    is_withdrawn: bool = False
    has_begun: bool = False


class NodeRequests(Subject):
    name = "node_requests"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._restarts = {}
        """By the value of the annotation."""
        self._drained = frozenset()
        self._asked, self._due, self._unseen = Counter(), Counter(), {}
        """This user's drains and undrains by fact and broker: all, those that the operator has seen, and the rest."""
        self._is_typing = False

    def prepare(self):
        self.simulation.kubernetes.watch(self._note_cluster, {CLUSTER.kind})
        self._cluster.nodes.on_stop.append(self._check_stop)
        self._cluster.after_reconciliation.append(self._note_seen)

    def run(self, verb, node, *flags):
        """Run ``kubectl sluice node`` as this subject's user."""
        self._is_typing = True
        try:
            return run_node_command(self.simulation, verb, node, *flags)
        finally:
            self._is_typing = False

    # Acts

    @action(2.5, node=_list_nodes, waits=(False, False, True), death=(None, None, *range(1, 8)))
    def restart(self, node, waits, death):
        before, running = set(self._restarts), self._cluster.nodes.processes
        process = running.get(node)
        if death is not None:
            self.simulation.operator.writes_left = death
        flags = ["--timeout=45s"] if waits else ["--timeout=10s", "--no-wait"]
        result = self.run("restart", node, *flags)
        if waits and result.exit_code == 0 and set(self._restarts) != before and running.get(node) is process:
            self.simulation.violate("the command succeeds only if the node has restarted", result.output)

    @action(0.7, when=lambda requests: requests._read_record().get("state") == "Waiting")
    def cancel_restart(self):
        record = self._read_record()
        restart = self._restarts[record["request"]]
        restart.was_cancelled = True
        restart.is_withdrawn |= self.run("restart", restart.node, "--cancel", "--timeout=10s").exit_code == 0

    @action(0.7, when=lambda requests: bool(requests._restarts))
    def put_old_request_back(self):
        """As a GitOps tool does, if the first request was made in Git."""
        self.simulation.annotate(CLUSTER, {RESTART: next(iter(self._restarts))}, user="argo")

    @action(0.8, node=_list_nodes, restarted=(1, 2))
    def restart_during_roll(self, node, restarted):
        self.simulation.changes.change_static_setting(restarted=restarted, then=0)
        self.restart(node=node, waits=False, death=None, then=0)
        self._cluster.wait(time="3m", then=0)

    @action(0.6, node=_list_nodes, zone=ZONES)
    def restart_without_zone(self, node, zone):
        self.simulation.outages.lose_zone(zone=zone, time="20m", is_deleted=False, then=0)
        self.restart(node=node, waits=False, death=None, then=0)
        self._cluster.wait(time="15m", then=0)

    @action(1, node=list_brokers, verb=("drain", "drain", "remove"))
    def drain(self, node, verb):
        spec = self.simulation.get(CLUSTER)["spec"]
        self.run(verb, node, "--no-wait", "--timeout=10s")
        if self.simulation.get(CLUSTER)["spec"] != spec:
            self.simulation.violate("no command changes the spec", f"node {verb} has")

    @action(1, node=lambda requests: sorted(requests._drained))
    def undrain(self, node):
        self.run("undrain", node, "--no-wait")

    def heal(self):
        if self._restarts:
            self._cluster.settle()
            self._cluster.pass_time(
                3600, until=lambda: self._read_record().get("state") not in ("Waiting", "Restarting")
            )

    # Checks

    def is_requested(self, process):
        """Whether the status has a waiting request for this node, which a stop by Sluice fulfils."""
        record = self._read_record()
        return record.get("state") == "Waiting" and record.get("node") == process.id

    def _read_record(self):
        return self.simulation.get_status(CLUSTER).get("restart", {})

    def _note_cluster(self, _, body):
        annotations = body["metadata"].get("annotations", {})
        if (value := annotations.get(RESTART)) and value not in self._restarts:
            node = int(value.split()[0])
            self._restarts[value] = _Restart(node, self._cluster.nodes.processes.get(node))
        record = body.get("status", {}).get("restart", {})
        if record.get("state") in ("Restarting", "Restarted"):
            self._restarts[record["request"]].has_begun = True
        drained = frozenset(int(word) for word in annotations.get(DRAIN, "").split(",") if word.strip().isdigit())
        if self._is_typing and drained != self._drained:
            self.simulation.drains.follow_annotation(drained)
        states = {one["id"]: one.get("drain", {}).get("state") for one in body.get("status", {}).get("nodes", ())}
        for broker in drained ^ self._drained:
            self._unseen.pop(broker, None)
            if self._is_typing:
                fact = "DrainRequested" if broker in drained else "UndrainRequested"
                self._asked[fact, broker] += 1
                # An undrain that comes before the operator has seen the drain changes nothing.
                known = body.get("status", {}).get("nodeAudit", {}).get("drained", ())
                if (broker in known) != (broker in drained) and states.get(broker) != "Ignored":
                    self._unseen[broker] = fact, self._cluster.begun
        self._drained = drained

    def _note_seen(self):
        for broker, (fact, number) in list(self._unseen.items()):
            if self._cluster.finished > number:
                self._due[fact, broker] += broker in self._cluster.nodes.processes
                del self._unseen[broker]

    def _check_stop(self, process):
        is_sluice = processes.CURRENT.get() is not None and not self.simulation.outages.is_evicting
        pod = self.simulation.kubernetes.peek("Pod", CLUSTER.namespace, process.name)
        if is_sluice and self.is_requested(process) and (pod is None or "deletionTimestamp" in pod["metadata"]):
            restart = self._restarts[self._read_record()["request"]]
            restart.stops += 1
            if restart.stops > 1:
                self._cluster.report(_ONCE, f"{process.name} is stopped again")

    def check_calm(self):
        violate, record = self.simulation.violate, self._read_record()
        if record.get("state") in ("Waiting", "Restarting"):
            violate("once the faults have ended, a requested restart finishes", record)
        for value, restart in self._restarts.items():
            is_same = restart.process is not None and self._cluster.nodes.processes.get(restart.node) is restart.process
            if restart.has_begun and is_same:
                violate(_ONCE, f"the status reports the restart {value}, but the process still runs")
            if restart.is_withdrawn and restart.has_begun:
                violate("a withdrawn restart doesn't happen", value)
            if is_same and not restart.was_cancelled:
                violate("no request for a restart is lost", value)
        entries = [entry for entry in read_audit(self.simulation.kafka) if entry.get("by") == _USER]
        written = Counter((entry["fact"], entry["node"]) for entry in entries)
        begun = Counter(("NodeRestarted", one.node) for one in self._restarts.values() if one.has_begun)
        if not begun + self._due <= written <= begun + self._asked:
            details = f"the log has {dict(written)} for {dict(begun + self._asked)}"
            violate("each restart, drain and undrain has one audit entry, with its user", details)
